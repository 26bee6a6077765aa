package upkeep

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// DelayCompactions keeps the database that is opened with the options from compacting until start is called. Opening
// flushes the log, which may call for a compaction, and would wait for the end of that: seconds in a large store.
func DelayCompactions(o *pebble.Options) (start func()) {
	c := new(compactions)
	o.Experimental.CompactionScheduler = c
	return c.start
}

// compactions is a scheduler that allows as many concurrent compactions as Pebble's own, but none until start is
// called.
//
// A refused compaction is not lost, because waiting ones are scheduled by start and whenever a compaction ends.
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

// grant starts the waiting compactions. REQUIRES: none of Pebble's locks is held.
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
