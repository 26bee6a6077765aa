package server

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"path/filepath"

	"github.com/tridentd/tridentd/batch"
)

// Checkpointer is a Backend that can copy its store.
type Checkpointer interface {
	Backend
	// Checkpoint copies the store to dir, which must not exist, and returns the txid that the copy holds.
	Checkpoint(ctx context.Context, dir string) (batch.Txid, error)
}

// placedCheckpointer is a Checkpointer that can leave out the rows of a cluster's slots.
type placedCheckpointer interface {
	CheckpointPlaced(ctx context.Context, dir string) (batch.Txid, error)
}

// checkpointed is the answer to POST /api/v1/checkpoint.
type checkpointed struct {
	Txid batch.Txid `json:"txid"`
}

func (s *Server) checkpoint(c Checkpointer, w http.ResponseWriter, r *http.Request) {
	dir := r.URL.Query().Get("dir")
	if !filepath.IsAbs(dir) {
		s.fail(w, batch.NewError(batch.Permanent, batch.CodeConfiguration, "checkpoint",
			errors.New("dir isn't an absolute path"), "pass the full path of the directory to create"))
		return
	}
	copyStore := c.Checkpoint
	if p, ok := c.(placedCheckpointer); ok && r.URL.Query().Get("placed") == "true" {
		copyStore = p.CheckpointPlaced
	}
	var txid batch.Txid
	err := s.within(s.costs.copy, w, r, func(ctx context.Context) (err error) {
		txid, err = copyStore(ctx, dir)
		return err
	})
	if err != nil {
		s.fail(w, err)
		return
	}
	s.log.Info("copied the store", "dir", dir, "txid", uint64(txid))
	s.writeJSON(w, http.StatusOK, checkpointed{txid})
}

// Checkpoint makes the daemon copy its store to dir, an absolute path that must not exist, and returns the copy's txid.
// It waits until ctx ends, because the copy of a cluster's store takes time in proportion to its size.
func (c *Client) Checkpoint(ctx context.Context, dir string) (batch.Txid, error) {
	return c.checkpoint(ctx, url.Values{"dir": {dir}})
}

// CheckpointPlaced is like Checkpoint, but lets a cluster leave out the rows of its slots. Reading those states from the
// copy then fails.
func (c *Client) CheckpointPlaced(ctx context.Context, dir string) (batch.Txid, error) {
	return c.checkpoint(ctx, url.Values{"dir": {dir}, "placed": {"true"}})
}

func (c *Client) checkpoint(ctx context.Context, query url.Values) (batch.Txid, error) {
	var answer checkpointed
	path := "/api/v1/checkpoint?" + query.Encode()
	err := c.withoutTimeout().callJSON(ctx, http.MethodPost, path, &answer)
	return answer.Txid, err
}
