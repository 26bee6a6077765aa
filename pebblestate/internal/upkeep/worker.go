package upkeep

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/delay"
)

// Store is what the upkeep needs of a store.
type Store struct {
	Pebble    *pebble.DB
	Layout    Layout
	CacheSize *CacheSize
	Logger    hclog.Logger
	// Guard runs a function that calls Pebble. If the store fails meanwhile, it returns before the function does.
	Guard func(func() error) error
	// HasRoom reports whether the device can take further bytes.
	HasRoom func(bytes int64) bool
	// ShardsCanServe reports whether resident shards can take over the reads of rows with this size on disk.
	ShardsCanServe func(bytes int64) bool
	// ShardsWanted reports whether there has been a reason to call LoadShards since the last call. Unless all is set,
	// both consider only the states that need resident shards even in a backlog.
	ShardsWanted func(all bool) bool
	LoadShards   func(_ context.Context, all bool) error
}

// worker is the goroutine of an Upkeep. It is a separate type, because an Upkeep must not refer to Pebble's types, even
// indirectly: see pebblestate/hidden.go.
type worker struct {
	*Upkeep
	store Store
}

// Start begins the goroutine of an upkeep.
func Start(u *Upkeep, s Store) {
	ctx, stop := context.WithCancel(context.Background())
	u.stop = stop
	w := &worker{Upkeep: u, store: s}
	go func() {
		defer close(u.stopped)
		// A failure of the database is reported by its writes.
		_ = w.run(ctx)
	}()
}

// run ends with ctx, or when the database has failed.
func (w *worker) run(ctx context.Context) error {
	var grace, pause <-chan time.Time
	var graceAfter uint64 = endless // the end of the backlog for which grace was started
	for {
		switch end := w.backlogEnd.Load(); {
		case end == endless || end != w.reached.Load():
			grace, graceAfter = nil, endless
		case end != graceAfter:
			grace, graceAfter = time.After(BacklogGrace), end
		}
		caughtUp := graceAfter != endless && grace == nil
		if err := w.compactScanned(ctx, caughtUp); err != nil {
			return err
		}
		size, busy, err := w.compactIfPaid(ctx, caughtUp, w.store.ShardsCanServe)
		if err != nil {
			return err
		}
		// Compacted tables are loaded faster. The caches grow last, so that the loads do not fill them with blocks.
		calm := caughtUp && !busy
		if w.hasPlanner.Load() && pause == nil && w.store.ShardsWanted(calm) {
			if err := w.store.LoadShards(ctx, calm); err != nil {
				return err
			}
			pause = time.After(loadPause * time.Duration(1+size/bytesPerPause))
		}
		w.store.CacheSize.grow(size, calm)
		select {
		case <-w.wake:
		case <-grace:
			grace = nil
		case <-pause:
			pause = nil
		case done := <-w.requests:
			done <- w.finishCompactions(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// compactIfPaid starts a compaction of level 0 if that costs less than it saves. It returns the size of all tables,
// and whether a compaction runs.
func (w *worker) compactIfPaid(
	ctx context.Context, caughtUp bool, shardsCanServe func(bytes int64) bool,
) (size int64, busy bool, _ error) {
	tables, busy, err := w.survey()
	if err != nil {
		return 0, false, err
	}
	s := shapeOf(tables, w.store.Layout)
	due := priceOf(s.cost, caughtUp)
	expectedToPay := caughtUp && s.expected >= due
	postponed := expectedToPay && s.tombstones < due && shardsCanServe(s.rowBytes)
	if postponed {
		due /= postponedDiscount
	}
	if was := w.postponed.Swap(postponed); postponed && !was && w.store.HasRoom(s.cost) {
		if err := w.store.Guard(w.startFlush); err != nil {
			return 0, false, err
		}
	}
	w.due.Store(due)
	if w.excess.Swap(s.excess) > s.excess { // level 0 has been compacted
		w.wasted.Store(0)
	}
	pays := w.wasted.Load() >= due || expectedToPay && !postponed
	// The new tables exist before the old ones are removed.
	if busy || s.excess == 0 || !pays || !w.store.HasRoom(2*s.cost) {
		return s.size, busy, nil
	}
	w.wasted.Store(0)
	w.store.Logger.Debug("compacting for reads", "bytes", s.cost, "depth", s.excess, "caught_up", caughtUp)
	return s.size, true, w.compactLevel0(ctx)
}

// startFlush writes the end of a backlog to a table, as the postponed compaction would have. Otherwise the next batches
// would insert their rows among those, and a restart would replay them.
func (w *worker) startFlush() error {
	_, err := w.store.Pebble.AsyncFlush()
	return err
}

// Between two compactions, Pebble's metrics show that one is due although none is running. survey then retries.
const (
	surveyAttempts = 8
	surveyDelay    = time.Millisecond // it doubles each time
)

// survey returns the SSTables by level, and whether a compaction is changing them. The end of that compaction wakes
// the upkeep.
func (w *worker) survey() (_ [][]pebble.SSTableInfo, busy bool, _ error) {
	type result struct {
		levels [][]pebble.SSTableInfo
		busy   bool
	}
	found := make(chan result, 1) // Guard may return before its function does
	err := w.store.Guard(func() error {
		busy := w.running.Load() > 0
		pauses := delay.Doubling(surveyDelay, surveyDelay<<surveyAttempts)
		for i := 0; i < surveyAttempts && !busy && CallsForCompaction(w.store.Pebble.Metrics()); i++ {
			time.Sleep(pauses.NextBackOff())
			busy = w.running.Load() > 0
		}
		// List the SSTables last. If busy is false, they then include the result of every earlier compaction.
		levels, err := w.store.Pebble.SSTables()
		if err != nil {
			return err
		}
		found <- result{levels, busy}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	r := <-found
	return r.levels, r.busy, nil
}

// CallsForCompaction reports whether a compaction runs or is due.
func CallsForCompaction(m *pebble.Metrics) bool {
	outgrown := func(level pebble.LevelMetrics) bool { return level.Score > 0 }
	return m.Compact.NumInProgress > 0 || slices.ContainsFunc(m.Levels[:len(m.Levels)-1], outgrown)
}

// compactLevel0 flushes the memtable, and returns when a compaction has begun.
//
// Pebble's Compact would continue through all levels, and so rewrite the whole store. Cancelling it drops the later
// steps, and lets the one that has begun finish.
func (w *worker) compactLevel0(ctx context.Context) error {
	untilBegun, begun := context.WithCancel(ctx)
	defer begun()
	w.begun.Store(&begun)
	defer w.begun.Store(nil)
	rows := w.store.Layout.rows()
	err := w.store.Guard(func() error { return w.store.Pebble.Compact(untilBegun, rows.first, rows.last, false) })
	if errors.Is(err, context.Canceled) {
		return ctx.Err()
	}
	return err
}

// finishCompactions compacts as at the end of a backlog, until no compaction is left to do.
func (w *worker) finishCompactions(ctx context.Context) error {
	noShards := func(int64) bool { return false } // the next process starts without them
	for {
		_, busy, err := w.compactIfPaid(ctx, true, noShards)
		if err != nil || !busy {
			return err
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
