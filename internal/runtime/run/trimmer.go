package run

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
)

// trimEvery is the time between two passes over the ledger.
const trimEvery = 5 * time.Second

// trimmer applies the ledger's retention in a goroutine of the current term. No commit does any of this work.
type trimmer struct {
	plan   func() *plan.Plan // returns the current plan
	input  func() heldInput
	store  *Store
	log    hclog.Logger
	status atomic.Pointer[LedgerStatus] // nil until a pass has seen an entry
}

// start begins the passes and returns the function that stops them. However short the term, one pass is made. stop
// waits up to CloseGrace for the pass in progress. If finish is set, that time limit begins only when hurry is closed.
//
// In a cluster, start returns once the first pass has fixed the txid of its base, if one is due. A base for a change of
// the pipeline is thus at that change, although it is copied while batches continue.
func (t *trimmer) start(ctx context.Context, hurry <-chan struct{}) (stop func(finish bool)) {
	ctx, cancel := context.WithCancel(ctx)
	last, ended := make(chan struct{}), make(chan struct{})
	begun := make(chan struct{})
	go func() {
		defer close(ended)
		t.run(ctx, last, sync.OnceFunc(func() { close(begun) }))
	}()
	if db, err := t.store.current(); err == nil && db.Placement().Seeded {
		<-begun
	}
	return func(finish bool) {
		close(last)
		if finish {
			select {
			case <-ended:
			case <-hurry:
			}
		}
		expires(CloseGrace, ended)
		cancel()
		<-ended
	}
}

// run makes passes until last is closed or ctx ends. It calls begun at the latest when the first pass has ended.
func (t *trimmer) run(ctx context.Context, last <-chan struct{}, begun func()) {
	r := &retention{
		limits: t.plan().Ledger.WithDefaults(), log: t.log, now: time.Now, every: baseEvery,
		held: newHoldings(t.plan(), t.store.Dir(), t.log).needing, baseBegun: begun, reach: replayReach{input: t.input},
	}
	t.thinBases(ctx)
	tick := time.NewTicker(trimEvery)
	defer tick.Stop()
	for failing := false; ; {
		db, err := t.store.current()
		if err == nil {
			if w := t.store.filling.Load(); w == nil || !w.reload.ReadsLedger() {
				err = r.pass(ctx, db)
			}
			if seen := r.seen; seen.First > 0 {
				t.status.Store(&seen)
			}
			err = errors.Join(err, db.CompactJournal(ctx))
		}
		begun()
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			failing = false
		case errors.Is(err, pebblestate.ErrClosed), errors.Is(err, errReopening): // commits report a failing store
		case !failing:
			failing = true
			t.log.Warn("the ledger can't be trimmed; trying again", "error", err)
		}
		select {
		case <-tick.C:
		case <-last:
			return
		case <-ctx.Done():
			return
		}
	}
}

// thinBases removes the bases that are no longer needed, because a start with another plan has added one.
func (t *trimmer) thinBases(ctx context.Context) {
	db, err := t.store.current()
	if err != nil { // the first pass finds that too
		return
	}
	if err := replay.ThinBases(ctx, t.plan(), db); err != nil && ctx.Err() == nil {
		t.log.Warn("earlier base snapshots cannot be removed", "error", err)
	}
}
