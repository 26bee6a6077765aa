// Package upkeep adapts a store to a pipeline that has caught up (ADR 0042).
//
// Pebble's own thresholds suit a backlog: level 0 grows deep, so that each row is rewritten only a few times. The
// upkeep compacts the rows of level 0, or a state that is full of deleted rows, when the savings for reads exceed the
// cost. It also makes shards resident, and lets the caches grow. It runs only after SSTables have changed, reads have
// added up, or a backlog has ended.
package upkeep

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// BacklogGrace is how long after the end of a backlog the upkeep waits, in case the source has only paused.
const BacklogGrace = 200 * time.Millisecond

// Two rounds of loading shards are at least loadPause apart. Each round lists all tables, so the pause is that much longer
// for every bytesPerPause of the store.
const (
	loadPause     = 100 * time.Millisecond
	bytesPerPause = 2 << 30
)

// backlogMarkup multiplies the price of a compaction during a backlog, when further tables are about to undo its
// effect.
const backlogMarkup = 4

// priceOf returns what reads must have wasted before a compaction with the given cost starts.
func priceOf(cost int64, caughtUp bool) int64 {
	if caughtUp {
		return cost
	}
	return cost * backlogMarkup
}

// postponedDiscount divides the price of a compaction that has been postponed in favour of resident shards. Reads that
// waste this fraction of the price show that those shards do not serve them.
const postponedDiscount = 4

// endless is Upkeep.backlogEnd while the end is not known.
const endless = math.MaxUint64

// Upkeep receives the events of a store, and passes them to the goroutine that Start begins. Its methods are safe for
// concurrent use, and only Compact and Stop block.
type Upkeep struct {
	wake     chan struct{}   // has room for one signal
	requests chan chan error // requests of Compact
	stop     context.CancelFunc
	stopped  chan struct{}

	backlogEnd atomic.Uint64 // the txid of the last batch of the latest backlog
	reached    atomic.Uint64 // equals backlogEnd once that batch has committed
	hasPlanner atomic.Bool   // backlogs are reported; otherwise, as in a replay, no shards are loaded

	// wasted is the extra cost of reads due to the depth of level 0, since it was last compacted. A compaction is
	// worthwhile when wasted reaches due. excess is the current shape.excess.
	wasted, due, excess atomic.Int64

	// postponed is set while level 0 would be compacted if there were no resident shards.
	postponed atomic.Bool

	scans scanWaste

	running atomic.Int64                       // the number of running compactions
	begun   atomic.Pointer[context.CancelFunc] // called when a compaction begins
}

// New returns an upkeep that assumes a backlog. It takes events before it is started.
func New() *Upkeep {
	u := &Upkeep{wake: make(chan struct{}, 1), requests: make(chan chan error), stopped: make(chan struct{})}
	u.backlogEnd.Store(endless)
	u.reached.Store(endless)
	return u
}

// Stop ends the goroutine, if it was started. It leaves a compaction that has begun to Pebble.
func (u *Upkeep) Stop() {
	if u.stop != nil {
		u.stop()
		<-u.stopped
	}
}

// Wake makes the upkeep inspect the store.
func (u *Upkeep) Wake() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

// NoteReads counts seeks in Pebble.
func (u *Upkeep) NoteReads(n int64) {
	waste := n * u.excess.Load() * ProbeBytes
	if waste == 0 {
		return
	}
	if total, due := u.wasted.Add(waste), u.due.Load(); total >= due && total-waste < due {
		u.Wake()
	}
}

// stepsPerSeek is how many steps of a scan lose as much to a further table as one seek does.
const stepsPerSeek = 8

// NoteScan counts a scan towards a postponed compaction. Resident shards do not serve scans.
func (u *Upkeep) NoteScan(seeks, steps int64) {
	if u.postponed.Load() {
		u.NoteReads(seeks + steps/stepsPerSeek)
	}
}

// NoteCommitted ends the backlog if its last batch has committed.
func (u *Upkeep) NoteCommitted(txid batch.Txid) {
	if end := u.backlogEnd.Load(); uint64(txid) >= end && u.reached.Swap(end) != end {
		u.Wake()
	}
}

// NoteCompactionBegun is called when Pebble begins a compaction.
func (u *Upkeep) NoteCompactionBegun() {
	u.running.Add(1)
	if begun := u.begun.Load(); begun != nil {
		(*begun)()
	}
}

// NoteCompactionEnded is called when Pebble ends a compaction.
func (u *Upkeep) NoteCompactionEnded() { u.running.Add(-1) }

// BeginBacklog notes a backlog whose end is not known.
func (u *Upkeep) BeginBacklog() {
	u.hasPlanner.Store(true)
	u.backlogEnd.Store(endless)
}

// EndBacklog notes the last batch of the current backlog, if there is one.
func (u *Upkeep) EndBacklog(last batch.Txid) {
	u.hasPlanner.Store(true)
	u.backlogEnd.CompareAndSwap(endless, uint64(last))
}

// InBacklog reports whether there is a backlog whose end is not known.
func (u *Upkeep) InBacklog() bool { return u.backlogEnd.Load() == endless }

// ErrStopped means that the upkeep has ended, because its store was closed or has failed.
var ErrStopped = errors.New("the upkeep has stopped")

// Compact compacts as at the end of a backlog, and waits until no compaction is left to do.
func (u *Upkeep) Compact(ctx context.Context) error {
	done := make(chan error, 1)
	select {
	case u.requests <- done:
	case <-u.stopped:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
