package pebblestate

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
)

// Pebble's own thresholds suit a backlog: level 0 grows deep, so that each row is rewritten only a few times. The
// upkeep adapts the store to a pipeline that has caught up. It compacts level 0 when that costs less than it saves
// reads, makes shards resident, and lets the caches grow (ADR 0042). It runs only after tables have changed, reads have
// added up, or a backlog has ended.

// backlogGrace is how long after the end of a backlog the upkeep waits, in case the source has only paused.
const backlogGrace = 200 * time.Millisecond

// loadPause is the least time between two rounds of loading shards.
const loadPause = 100 * time.Millisecond

// backlogMarkup multiplies the price of a compaction during a backlog, when further tables are about to undo its
// effect.
const backlogMarkup = 4

// endless is upkeep.backlogEnd while the end is not known.
const endless = math.MaxUint64

type upkeep struct {
	wake     chan struct{}   // has room for one signal; nil in a read-only database
	requests chan chan error // requests of CompactForReads
	stop     context.CancelFunc
	stopped  chan struct{}

	backlogEnd atomic.Uint64 // the txid of the last batch of the latest backlog
	reached    atomic.Uint64 // equals backlogEnd once that batch has committed

	// wasted is what reads have paid for the depth of level 0 since it was last compacted, and due is the amount at
	// which they have paid for a compaction. excess is that of the current shape.
	wasted, due, excess atomic.Int64

	running atomic.Int64                       // compactions
	begun   atomic.Pointer[context.CancelFunc] // is called when one begins
}

func (u *upkeep) signal() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

// noteReads counts seeks in Pebble.
func (u *upkeep) noteReads(n int64) {
	waste := n * u.excess.Load() * probeBytes
	if waste == 0 {
		return
	}
	if total, due := u.wasted.Add(waste), u.due.Load(); total >= due && total-waste < due {
		u.signal()
	}
}

// noteCommitted ends the backlog if its last batch has committed.
func (u *upkeep) noteCommitted(txid batch.Txid) {
	if end := u.backlogEnd.Load(); uint64(txid) >= end && u.reached.Swap(end) != end {
		u.signal()
	}
}

func (u *upkeep) noteCompactionBegun() {
	u.running.Add(1)
	if begun := u.begun.Load(); begun != nil {
		(*begun)()
	}
}

// NoteBacklog says whether the batch that is planned as txid is part of a backlog. A database assumes a backlog until
// the batches before one that is not have committed. The caller must not make concurrent calls.
func (db *DB) NoteBacklog(txid batch.Txid, backlog bool) {
	u := &db.upkeep
	if backlog {
		u.backlogEnd.Store(endless)
		return
	}
	u.backlogEnd.CompareAndSwap(endless, uint64(txid-1))
	if v := db.current.Load(); v != nil {
		u.noteCommitted(v.txid)
	}
}

// CompactForReads does at once the compaction that follows a backlog, and waits until no compaction is left to do. A
// run that is about to end calls it, so that the next one reads quickly. It is only an optimization.
func (db *DB) CompactForReads(ctx context.Context) error {
	if db.opts.ReadOnly {
		return nil
	}
	done := make(chan error, 1)
	select {
	case db.upkeep.requests <- done:
	case <-db.upkeep.stopped:
		return ErrClosed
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

// init precedes the opening of Pebble, whose events reach the upkeep.
func (u *upkeep) init() {
	u.wake, u.requests, u.stopped = make(chan struct{}, 1), make(chan chan error), make(chan struct{})
	u.backlogEnd.Store(endless)
	u.reached.Store(endless)
}

func (db *DB) startUpkeep() {
	ctx, stop := context.WithCancel(context.Background())
	db.upkeep.stop = stop
	go func() {
		defer close(db.upkeep.stopped)
		// A failure of the database is reported by its writes.
		_ = db.keepUp(ctx)
	}()
}

// stopUpkeep leaves a compaction that has begun to Pebble.
func (db *DB) stopUpkeep() {
	if u := &db.upkeep; u.stop != nil {
		u.stop()
		<-u.stopped
	}
}

// keepUp is the goroutine of the upkeep. It ends with ctx, or when the database has failed.
func (db *DB) keepUp(ctx context.Context) error {
	u := &db.upkeep
	var grace, pause <-chan time.Time
	var graceAfter uint64 = endless // the end of the backlog for which grace was started
	for {
		switch end := u.backlogEnd.Load(); {
		case end == endless || end != u.reached.Load():
			grace, graceAfter = nil, endless
		case end != graceAfter:
			grace, graceAfter = time.After(backlogGrace), end
		}
		caughtUp := graceAfter != endless && grace == nil
		size, busy, err := db.compactIfPaid(ctx, caughtUp)
		if err != nil {
			return err
		}
		// Compacted tables are loaded faster. The caches grow last, so that the loads do not fill them with blocks.
		calm := caughtUp && !busy
		if calm && pause == nil && db.residency.wanted.Swap(false) {
			if err := db.loadShards(ctx); err != nil {
				return err
			}
			pause = time.After(loadPause)
		}
		db.cacheSize.grow(size, calm)
		select {
		case <-u.wake:
		case <-grace:
			grace = nil
		case <-pause:
			pause = nil
		case done := <-u.requests:
			done <- db.finishCompactions(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// compactIfPaid starts a compaction of level 0 if that costs less than it saves. It returns the size of all tables,
// and whether a compaction runs.
func (db *DB) compactIfPaid(ctx context.Context, caughtUp bool) (size int64, busy bool, _ error) {
	u := &db.upkeep
	s, busy, err := db.survey()
	if err != nil {
		return 0, false, err
	}
	due := s.cost
	if !caughtUp {
		due *= backlogMarkup
	}
	u.due.Store(due)
	if u.excess.Swap(s.excess) > s.excess { // level 0 has been compacted
		u.wasted.Store(0)
	}
	pays := u.wasted.Load() >= due || caughtUp && s.expected >= due
	// The new tables exist before the old ones are removed.
	if busy || s.excess == 0 || !pays || checkFree(&db.opts, 2*s.cost) != nil {
		return s.size, busy, nil
	}
	u.wasted.Store(0)
	db.opts.Logger.Debug("compacting for reads", "bytes", s.cost, "depth", s.excess, "caught_up", caughtUp)
	return s.size, true, db.compactLevel0(ctx)
}

// Between two compactions, Pebble's metrics call for one although none has begun. survey then looks again, a few times.
const (
	surveyAttempts = 8
	surveyDelay    = time.Millisecond // it doubles each time
)

// survey returns the shape of the tables, and whether a compaction is changing it. The end of that wakes the upkeep.
func (db *DB) survey() (_ shape, busy bool, _ error) {
	type result struct {
		shape shape
		busy  bool
	}
	found := make(chan result, 1) // background may return before its function does
	err := db.background(func() error {
		busy := db.upkeep.running.Load() > 0
		for i := 0; i < surveyAttempts && !busy && callsForCompaction(pebbleOf(db).Metrics()); i++ {
			time.Sleep(surveyDelay << i)
			busy = db.upkeep.running.Load() > 0
		}
		// The tables come last, so that an idle database cannot have the shape from before a compaction.
		levels, err := pebbleOf(db).SSTables()
		if err != nil {
			return err
		}
		found <- result{shapeOf(levels, db.opts.baseLevelBytes), busy}
		return nil
	})
	if err != nil {
		return shape{}, false, err
	}
	r := <-found
	return r.shape, r.busy, nil
}

func callsForCompaction(m *pebble.Metrics) bool {
	outgrown := func(level pebble.LevelMetrics) bool { return level.Score > 0 }
	return m.Compact.NumInProgress > 0 || slices.ContainsFunc(m.Levels[:len(m.Levels)-1], outgrown)
}

// compactLevel0 flushes the memtable, and returns when a compaction has begun.
//
// Pebble's Compact would continue through all levels, and so rewrite the whole store. Cancelling it drops the later
// steps, and lets the one that has begun finish.
func (db *DB) compactLevel0(ctx context.Context) error {
	untilBegun, begun := context.WithCancel(ctx)
	defer begun()
	db.upkeep.begun.Store(&begun)
	defer db.upkeep.begun.Store(nil)
	err := db.background(func() error { return pebbleOf(db).Compact(untilBegun, []byte{0}, []byte{0xff}, false) })
	if errors.Is(err, context.Canceled) {
		return ctx.Err()
	}
	return err
}

// finishCompactions compacts as at the end of a backlog, until no compaction is left to do.
func (db *DB) finishCompactions(ctx context.Context) error {
	for {
		_, busy, err := db.compactIfPaid(ctx, true)
		if err != nil || !busy {
			return err
		}
		select {
		case <-db.upkeep.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
