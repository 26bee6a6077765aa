package exec

import (
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// A batch delivers each changed key once, however many records changed it. If records combine well, fewer and larger
// batches therefore mean less work for the targets, which cannot share a commit as the local store does. Under a
// backlog, such a pipeline runs two large batches at a time: one is computed while the other is delivered.
// So does a pipeline under a low memory limit, whose batches would otherwise be too small to be efficient, unless its
// sources send more to the exchanges than they read.
//
// A pipeline that writes a row for most of its records does the same if it keeps only a small part of each. Every large
// commit is a table in level 0 of the store, which each read must consult and a compaction must merge.
//
// Only the choice of ranges depends on this, and the ledger records those.

const (
	// largeBatches is the number of large batches in flight.
	largeBatches = 2
	// minDelivered is the minimum number of delivered rows per batch at which larger batches save enough work.
	minDelivered = 1024
	// minCombining is the least number of input records for each row, and of input bytes for each byte of deltas.
	minCombining = 4
	// minStored is the minimum number of written rows per batch at which the number of SSTables matters. Such batches
	// are enlarged only if a record is at least minShrinking times as large as its deltas.
	minStored, minShrinking = 4 << 10, 3
)

// mayBeLarge reports whether the size of batches is the planner's choice.
func (e *env) mayBeLarge() bool {
	return e.cfg.Limits.BacklogBytes > 0 && e.plan.Batch.MaxRecords <= 0 && e.plan.Batch.MaxPending <= 0
}

// backlog is what processed batches have shown about the size that the next ones should have.
type backlog struct {
	deltaBytes atomic.Int64 // the size of the latest source stage's deltas, as an estimate for the next batches
	large      atomic.Bool  // batches are sized by Limits.BacklogBytes
	probe      atomic.Int64 // the txid of the first batch of a backlog: see noteBacklog
}

// probed is backlog.probe once that batch has been observed.
const probed = -1

// noteBacklog makes a new batch the probe, if it is the first one with many records. The next batch waits for it.
// Otherwise several small ones would start before it has shown whether they should be large.
//
// It also notifies the store, which adapts to reads when a backlog has ended. A bounded run is a backlog to its end.
func (p *planner) noteBacklog(b *batch.Batch) {
	var records int64
	for _, r := range b.Ranges {
		records += r.End - r.Start
	}
	p.db().NoteBacklog(b.Txid, records >= minStored || p.cfg.Bounded)
	if records >= minStored && p.mayBeLarge() {
		p.backlog.probe.CompareAndSwap(0, int64(b.Txid))
	}
}

// observe notes whether the next batches should be large, as judged from a processed one.
func (p *planner) observe(res *compute.Result, deltaBytes int64) {
	defer p.backlog.probe.CompareAndSwap(int64(res.Job.Txid), probed)
	if !p.mayBeLarge() {
		return
	}
	if res.Spilled() {
		p.backlog.large.Store(false)
		return
	}
	var input, written, allWritten, delivered int64
	for _, t := range res.SourceTasks() {
		input += t.Input.Bytes
	}
	if p.cfg.Limits.BacklogBytes <= plan.DefaultMaxBytes/2 && deltaBytes < input {
		p.backlog.large.Store(true)
		return
	}
	for _, out := range slices.Concat(res.Outputs, res.Changes) {
		if out != nil {
			delivered = max(delivered, out.Count)
		}
	}
	for _, set := range res.Sets {
		var n int64
		for _, writes := range set.Shards {
			n += int64(len(writes))
		}
		if p.remote != nil { // the slots have the rows
			n = max(n, set.Writes)
		}
		written, allWritten = max(written, n), allWritten+n
	}
	combines := min(written, delivered) >= minDelivered &&
		max(written, delivered)*minCombining <= res.Counts.Read && deltaBytes*minCombining <= input
	// Deltas are also small if a few wide records combine into one. A large batch of those would only take more memory.
	inputOfRows := input / max(res.Counts.Read, 1) * min(allWritten, res.Counts.Read)
	stores := written >= minStored && written*minCombining > res.Counts.Read && deltaBytes*minShrinking <= inputOfRows
	p.backlog.large.Store(combines || stores)
}

// reserve resizes the buffers of the sources for large or for ordinary batches.
func (p *planner) reserve(large bool) {
	var bytes int64
	if large {
		bytes = p.cfg.Limits.BacklogBytes
	}
	var sharing int64
	for _, i := range p.awake {
		if p.active[i] > 0 {
			sharing++
		}
	}
	for _, i := range p.awake {
		if r, ok := p.sources.emitters[i].(emitter.Reserving); ok && p.active[i] > 0 {
			r.Reserve(bytes / sharing)
		} else if ok {
			r.Reserve(0)
		}
	}
}
