package server

import (
	"context"
	"net/http"

	"github.com/tridentd/tridentd/batch"
)

// DiskUsage is the space that the store of one process takes.
type DiskUsage struct {
	// StoreBytes is the size of the states and the ledger, without recent writes.
	StoreBytes int64 `json:"store_bytes"`
	// Bases is the number of base snapshots.
	Bases int `json:"bases"`
	// BaseBytes is the size of the files that only base snapshots keep.
	BaseBytes int64 `json:"base_bytes"`
}

// Reclaimed is the result of Client.Reclaim.
type Reclaimed struct {
	// Bytes is the space that has been freed, less what batches have written meanwhile.
	Bytes int64 `json:"bytes"`
	// Base is the txid of the remaining base snapshot, or 0 if the store has none.
	Base batch.Txid `json:"base_txid"`
}

// diskOwner is a Backend with a data directory.
type diskOwner interface {
	DiskUsage() (DiskUsage, error)
	Reclaim(context.Context) (Reclaimed, error)
}

func diskUsage(_ context.Context, d diskOwner, p *params) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	return d.DiskUsage()
}

func reclaim(ctx context.Context, d diskOwner, p *params) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	return d.Reclaim(ctx)
}

// DiskUsage returns the space that the daemon's store takes.
func (c *Client) DiskUsage(ctx context.Context) (usage DiskUsage, err error) {
	err = c.getJSON(ctx, "/api/v1/disk", &usage)
	return usage, err
}

// Reclaim makes the daemon free the space of removed views, and waits for that. The daemon replaces its base snapshots by
// one of the present txid, so earlier txids may then need a savepoint to be replayed or queried.
func (c *Client) Reclaim(ctx context.Context) (result Reclaimed, err error) {
	err = c.withoutTimeout().callJSON(ctx, http.MethodPost, "/api/v1/reclaim", &result)
	return result, err
}
