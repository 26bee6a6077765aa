package server

import (
	"context"
	"errors"
	"net/http"

	"github.com/tridentd/tridentd/batch"
)

// Reloader is a Backend whose pipeline may come from a file.
type Reloader interface {
	// File compares the file with the version that runs. It returns nil if the pipeline has no file.
	File() *FileStatus
	// Reload rereads the file, and returns once the new version runs. After an error, the previous version keeps
	// running. The reload continues if ctx ends.
	Reload(ctx context.Context) (Reload, error)
}

// FileStatus describes the file of a running pipeline.
type FileStatus struct {
	Path string `json:"path"`
	// Differs is true if the file has been edited since the running version was read from it.
	Differs bool `json:"differs"`
	// Reloading describes the current step of a reload, if one is in progress.
	Reloading string `json:"reloading,omitempty"`
	// Error is why the last reload has failed. It is absent once the file is the running version.
	Error *ErrorStatus `json:"error,omitempty"`
}

// Warning returns what users must know about a file that differs from the running version, or "".
func (f *FileStatus) Warning() string {
	switch {
	case f == nil || !f.Differs:
		return ""
	case f.Reloading != "":
		return f.Path + " differs from what runs, and is being reloaded: " + f.Reloading
	case f.Error != nil:
		return f.Path + " differs from what runs, and its last reload has failed; tridentd reload shows why"
	}
	return f.Path + " differs from what runs; tridentd reload applies it"
}

// Reload is the result of a reload.
type Reload struct {
	// Txid is that of the change's ledger entry. It is 0 if the pipeline computes the same as before, or has not committed
	// a batch yet.
	Txid batch.Txid `json:"txid"`
	// Changes says what has changed, in a line each.
	Changes []string `json:"changes"`
	// Stalled is why the new version could not open its sources or sinks at the first attempt. It keeps trying.
	Stalled *ErrorStatus `json:"stalled,omitempty"`
}

func reload(ctx context.Context, r Reloader, p *params) (any, error) {
	if p.request.ContentLength != 0 || p.request.URL.RawQuery != "" {
		return nil, invalid(errors.New("a reload takes no body and no parameter"), "edit the pipeline's file where the daemon runs")
	}
	result, err := r.Reload(ctx)
	if code := batch.CodeOf(err); code == batch.CodePlanChanged || code == batch.CodeBadRecord {
		err = &statusError{http.StatusConflict, err}
	}
	result.Changes = append([]string{}, result.Changes...)
	return result, err
}

// Reload makes the daemon read its pipeline's file again, and returns when the new version runs. Status shows the
// progress meanwhile. After an error, the previous version keeps running.
func (c *Client) Reload(ctx context.Context) (result Reload, err error) {
	err = c.withoutTimeout().callJSON(ctx, http.MethodPost, "/api/v1/reload", &result)
	return result, err
}
