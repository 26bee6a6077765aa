package exec

import (
	"cmp"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"

	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
)

// Budget divides a memory limit, in bytes. Cached values, cached table blocks, memtables, prefetched records and raw
// records in flight each get a sixteenth, but no more than their defaults. Only the caches can grow beyond their
// defaults, up to the whole sixteenth. At worst, a record in flight is in memory about seven times: as a row, a delta
// and a value, and in the store's batches and log.
//
// Two more fractions limit numbers instead of sizes: a quarter for records in flight, and an eighth for SSTables that
// wait for compaction. The intermediate results of batches spill to disk once they exceed a fifth. Resident shards get
// an eighth of the amount by which the limit exceeds smallLimit. The indexes of pages get a sixteenth of the limit, and
// the newest pages half as much.
type Budget struct {
	Limit     int64 // 0 means no limit, and the other fields have their defaults
	Cache     int64 // the size of the value cache, and also of the block cache
	MaxCache  int64 // see pebblestate.Options.MaxCacheBytes
	Resident  int64 // see pebblestate.Options.ResidentBytes
	Pages     paging.Config
	MemTable  int64
	Sublevels int64 // see pebblestate.Options.MaxSublevels
	Fetched   int64 // the limit on prefetched bytes, over all sources
	InFlight  int64
	Backlog   int64 // see Limits.BacklogBytes
	Records   int64 // the limit on records in flight; 0 means no limit
	Spill     spill.Limits
	live      int64 // the size of the live heap above which batches wait for each other
}

const (
	defaultCache  = 48 << 20  // holds about half a million small values
	smallLimit    = 512 << 20 // up to this limit, batches need all memory that the caches leave
	minMemTable   = 64 << 10  // the smallest memtable that a store accepts
	rowBytes      = 512       // the overhead of a record in flight, beyond its own bytes and their copies
	sublevelBytes = 128 << 10 // the memory per sublevel for compaction buffers and the index of level 0
)

// NewBudget divides a limit. cache and inFlight are the requested sizes, or 0 for the defaults.
func NewBudget(limit, cache, inFlight int64) Budget {
	b := Budget{
		Limit: limit, Cache: cmp.Or(cache, defaultCache), MemTable: pebblestate.DefaultMemTableBytes,
		Sublevels: pebblestate.DefaultMaxSublevels, InFlight: cmp.Or(inFlight, plan.DefaultMaxBytes),
	}
	if inFlight == 0 {
		b.Backlog = 2 * plan.DefaultMaxBytes
	}
	if limit == 0 {
		return b
	}
	b.Cache = min(b.Cache, limit/16)
	if cache == 0 {
		b.MaxCache, b.Resident = limit/16, max(limit-smallLimit, 0)/8
	}
	b.InFlight, b.Backlog = min(b.InFlight, limit/16), min(b.Backlog, limit/16)
	b.MemTable = min(b.MemTable, max(limit/16/pebblestate.MemTables, minMemTable))
	b.Sublevels = min(b.Sublevels, max(limit/8/sublevelBytes, 16))
	b.Fetched = limit / 16
	b.Pages = paging.Config{IndexBytes: limit / 16, RecentBytes: limit / 32}
	b.Records = limit / 4 / rowBytes
	b.Spill = spill.Limits{Budget: limit / 5, Ceiling: limit / 8 * 3}
	// An index has an entry for each shard of each state that spills, so it does not shrink with the buffers.
	b.Spill.Index = max(limit, MinMemoryLimit) / 8 * 3
	b.live = HeapLimit(limit) / 3 * 2
	return b
}

// BoundStore returns o with the caches and memtables of the budget.
func (b Budget) BoundStore(o pebblestate.Options) pebblestate.Options {
	o.CacheBytes = b.Cache
	o.MaxCacheBytes = b.MaxCache
	o.ResidentBytes = b.Resident
	o.MemTableBytes = b.MemTable
	o.MaxSublevels = b.Sublevels
	return o
}

// OfSlot returns Cache and MemTable for the store of one of a cluster's slots. A worker usually runs only a few slots,
// so each gets a large part. But the limit must also hold if one worker runs all slots.
func (b Budget) OfSlot(slots int) (cache, memTable int64) {
	const usualSlots, least = 3, 1 << 20
	n := int64(slots)
	cache, memTable = b.Cache/min(n, usualSlots), b.MemTable/min(n, usualSlots)
	if b.Limit > 0 {
		cache, memTable = min(cache, b.Limit/16/n), min(memTable, b.Limit/16/pebblestate.MemTables/n)
	}
	return max(cache, least), max(memTable, least)
}

// OfFill returns the budget of a fill that runs concurrently with the batches, and with their caches.
func (b Budget) OfFill() Budget {
	if b.Limit == 0 {
		return b
	}
	share := NewBudget(max(b.Limit/2, MinMemoryLimit), 0, 0)
	share.live = b.live // there is only one heap
	return share
}

// MinMemoryLimit is the smallest memory limit, in bytes.
const MinMemoryLimit = plan.MinMemoryLimit

// DefaultMemoryLimit returns the memory limit, in bytes, for a pipeline that sets none: GOMEMLIMIT, or else half of the
// machine's memory. It returns 0 if neither is known.
func DefaultMemoryLimit() int64 {
	limit := platform.TotalMemory() / 2
	if os.Getenv("GOMEMLIMIT") != "" {
		limit = debug.SetMemoryLimit(-1)
	}
	switch limit {
	case 0, math.MaxInt64:
		return 0
	default:
		return max(limit, MinMemoryLimit)
	}
}

// programBytes is about how much of the executable is resident.
const programBytes = 44 << 20

// HeapLimit is the Go heap's share of a memory limit. The rest is for the executable, and a quarter for the table
// blocks and memtables that the store keeps outside the heap.
func HeapLimit(limit int64) int64 { return max(limit-limit/4-programBytes, limit/2) }

// OfWorker returns the limits of the process that computes, which in a cluster is each worker.
func (b Budget) OfWorker() Limits { return Limits{Fetched: b.Fetched, Spill: b.Spill, Pages: b.Pages} }

// Bound sets the memory limits in an executor's configuration from the budget.
func (b Budget) Bound(c *Config) {
	c.Limits = b.OfWorker()
	c.Limits.MaxBytes = b.InFlight
	c.Limits.BacklogBytes = b.Backlog
	c.Limits.MaxRecords = b.Records
	if b.Limit > 0 {
		c.Limits.Pressed = b.pressed
	}
}

// pressed reports whether so much of the process's heap is in use that a batch should wait until the previous one has
// committed.
func (b Budget) pressed() bool {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64() > uint64(b.live)
}
