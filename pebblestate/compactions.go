package pebblestate

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Behind reports whether Options.MaxSublevels are waiting for compaction. A caller that then holds back further batches
// avoids a write stall in Commit, and with it a wait in Close. If the result is true, again is called when it is worth
// checking again, and must not block. Behind is cheap, and is not safe for concurrent use.
func (db *DB) Behind(again func()) bool {
	db.again.Store(&again)
	// Loop, because a change that happened before behind was stored did not trigger the callback.
	for db.reshaped.Swap(false) {
		err := db.background(func() error {
			db.behind.Store(int64(pebbleOf(db).Metrics().Levels[0].Sublevels) >= db.opts.MaxSublevels)
			return nil
		})
		if err != nil {
			return false // the next write tells of it
		}
	}
	return db.behind.Load() && db.Err() == nil
}

// reshape notes that tables have come or gone: the answer of Behind and the shape may have changed, and probes may hold
// obsolete files. Pebble's mutex may be held.
func (db *DB) reshape() {
	db.reshaped.Store(true)
	db.upkeep.signal()
	if v, err := db.acquire(); err == nil {
		db.discardProbes(v)
	}
	if db.behind.Load() {
		(*db.again.Load())()
	}
}

// compactions lets as many run as Pebble's own scheduler would, but none before start. Opening flushes the log, which may call for a
// compaction, and would wait for the end of that: seconds in a large store, before the first batch.
//
// One that was refused is asked for again by start or by the end of one that runs, so none is forgotten.
type compactions struct {
	db       pebble.DBForCompaction
	started  atomic.Bool
	running  atomic.Int64
	granting sync.Mutex // taken before Pebble's locks
}

func (c *compactions) start() {
	c.started.Store(true)
	c.grant()
}

func (c *compactions) room() bool {
	return c.started.Load() && c.running.Load() < int64(c.db.GetAllowedWithoutPermission())
}

// grant begins those that wait. REQUIRES: no lock of Pebble's is held.
func (c *compactions) grant() {
	c.granting.Lock()
	defer c.granting.Unlock()
	for c.room() {
		if waiting, _ := c.db.GetWaitingCompaction(); !waiting || !c.db.Schedule(c) {
			return
		}
		c.running.Add(1)
	}
}

// The methods of pebble.CompactionScheduler.

func (c *compactions) Register(_ int, db pebble.DBForCompaction) { c.db = db }

func (c *compactions) Unregister() {
	c.granting.Lock()
	defer c.granting.Unlock()
	c.started.Store(false)
}

func (c *compactions) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	if !c.room() {
		return false, nil
	}
	c.running.Add(1)
	return true, c
}

func (c *compactions) UpdateGetAllowedWithoutPermission() {
	if c.room() && c.running.Load() > 0 {
		go c.grant()
	}
}

// The methods of pebble.CompactionGrantHandle.

func (c *compactions) Done() {
	c.running.Add(-1)
	c.grant()
}

func (*compactions) Started()                                          {}
func (*compactions) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*compactions) CumulativeStats(pebble.CompactionGrantHandleStats) {}
