package server

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/txstate"
)

// keyDeleter is a Backend that can delete keys from states.
type keyDeleter interface {
	DeleteKeys(ctx context.Context, state string, d KeyDeletion) (DeletedKeys, error)
}

// KeyDeletion is a request to delete keys from a state.
type KeyDeletion struct {
	// Keys has a text for each key column of each key, as a query takes them.
	Keys [][]string `json:"keys"`
	// DryRun checks the request, and deletes nothing.
	DryRun bool `json:"dry_run,omitempty"`
}

// DeletedKeys is the result of a KeyDeletion.
type DeletedKeys struct {
	// Txid is that of the batch that has deleted the keys. It is 0 after a dry run.
	Txid batch.Txid `json:"txid"`
	// Absent lists the keys that had no row shortly before. Their timers and earlier versions are deleted all the same.
	Absent [][]string `json:"absent,omitempty"`
	// Views names the other views and sinks in SQL that use the same groups, and so lose them too.
	Views []string `json:"views,omitempty"`
}

// deletedKeysOf returns LedgerEntry.DeletedKeys.
func deletedKeysOf(e *txstate.Entry) map[string][]string {
	if len(e.Deleted) == 0 {
		return nil
	}
	all := map[string][]string{}
	for _, d := range e.Deleted {
		name := d.State
		if len(d.Names) > 1 && d.Names[1].Columns != nil {
			name = d.Names[1].Of
		}
		for _, key := range d.Keys {
			all[name] = append(all[name], value.KeyText([]byte(key)))
		}
	}
	return all
}

// maxKeyDeletion limits the bytes of a KeyDeletion in JSON.
const maxKeyDeletion = 1 << 20

func deleteKeys(ctx context.Context, b keyDeleter, p *params) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	remedy := `send at most 1 MiB of JSON, such as {"keys": [["ann"], ["bob"]], "dry_run": true}`
	if p.Has("dry_run") {
		return nil, invalid(fmt.Errorf("dry_run=%s is in the URL, but belongs in the body", p.Get("dry_run")), remedy)
	}
	body := json.NewDecoder(http.MaxBytesReader(nil, p.request.Body, maxKeyDeletion))
	body.DisallowUnknownFields()
	var d KeyDeletion
	if err := body.Decode(&d); err != nil {
		return nil, invalid(fmt.Errorf("the body is not valid: %w", err), remedy)
	}
	return b.DeleteKeys(ctx, p.text("name"), d)
}

// DeleteKeys deletes keys from a state, as the command state delete does, and waits until that has committed. If ctx
// ends first, the deletion may still commit.
func (c *Client) DeleteKeys(ctx context.Context, state string, d KeyDeletion) (result DeletedKeys, _ error) {
	body, err := json.Marshal(d)
	if err != nil {
		return result, fmt.Errorf("server: %w", err)
	}
	path := "/api/v1/states/" + url.PathEscape(state) + "/delete"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.base+path, bytes.NewReader(body))
	if err != nil {
		return result, fmt.Errorf("server: %w", err)
	}
	req.Header.Set("Content-Type", jsonType)
	req.Header.Set("Accept", jsonType)
	resp, err := c.withoutTimeout().send(req)
	if err != nil {
		return result, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&result); err != nil {
		return result, cutOff(err)
	}
	return result, nil
}
