package compute

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Config configures stages.
type Config struct {
	Program *Program
	// Store returns the committed state. It is called for each use, because a store can be reopened.
	Store func() Store
	// Exchange transports task outputs between stages. If it is nil, they stay where they are.
	Exchange exchange.Exchange
	// Procs limits how many tasks, and how many shards, run at once.
	Procs int
	// Slots is the number of a cluster's slots, all of which one process may run at once. It is 0 without a cluster.
	Slots int
	// Pages configures the pages of operators.
	Pages paging.Config
	// Now is the clock for durations. No result depends on it.
	Now func() time.Time
	// Notices may be nil.
	Notices Notices
	// Watermark, if set, overrides the watermark that a batch leaves for a source. It must never lower one.
	Watermark func(txid batch.Txid, source string, own int64) int64
	// WholeRows makes batches write long lists whole, not as merge operands.
	WholeRows bool
}

// Store is the part of a pebblestate.DB that computing a batch reads.
type Store interface {
	Snapshot() (*pebblestate.Snapshot, error)
	State(name string) (state.Reader, error)
	ShortQueueHead(ctx context.Context, name string, prefix, from, to []byte, limit int) (keys [][]byte, next []byte, _ error)
	Store() txstate.Store
}
