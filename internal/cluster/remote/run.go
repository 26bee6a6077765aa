package remote

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// In a small batch, messages and transactions cost more than the records. It therefore takes fewer steps: one slot in
// the master's process reads it, and its last round also prepares it. No result depends on these limits.
const (
	smallOffsets = 1024
	smallRanges  = 32
	smallBytes   = 1 << 20
	smallTime    = 200 * time.Millisecond
)

// leastShare returns a conservative estimate of the part of limit that one of a batch's n ranges gets. limit applies to
// all batches in flight. The estimate assumes that the previous batch also had n ranges.
func (r *Dispatcher) leastShare(limit int64, n int) int64 {
	return limit / (2 * r.limits.Batches * int64(n))
}

// isHeavy reports whether the source tasks of a batch were worth distributing, however few their records: they were
// large or slow, or one may have been cut short by the limit on bytes.
func (r *Dispatcher) isHeavy(tasks []compute.Task) bool {
	var bytes int64
	var took time.Duration
	for _, t := range tasks {
		if t.Input.Bytes > r.leastShare(r.limits.Bytes, len(tasks)) {
			return true
		}
		bytes, took = bytes+t.Input.Bytes, took+t.Took
	}
	return bytes > smallBytes || took > smallTime
}

// IsSmall reports whether a planned batch is a small batch of a cluster. A batch that a limit may have cut short is
// part of a backlog, and is never small. The size and cost of its records are not known yet, so they are estimated from
// the last batch.
func (r *Dispatcher) IsSmall(b *batch.Batch) bool {
	if r == nil || len(b.Ranges) > smallRanges || r.heavy.Load() {
		return false
	}
	var offsets int64
	for _, rg := range b.Ranges {
		n, limit := rg.End-rg.Start, r.plan.Batch.MaxRecords
		if limit > 0 && n >= limit || r.limits.Records > 0 && n > r.leastShare(r.limits.Records, len(b.Ranges)) {
			return false
		}
		offsets += n
	}
	return offsets <= smallOffsets
}

// jobRun is the runner of a job. It adds the job to the first request that each slot gets.
type jobRun struct {
	Run
	master   *Dispatcher
	space    *spill.Space // the job's spill space
	job      []byte       // the encoded job; set before the first call
	briefed  []bool       // whether each slot has been sent the job
	commits  bool         // false for a second computation of the batch, which never commits
	small    bool
	prepared bool // the last round has also prepared the batch

	rangeBytes int64 // see Dispatcher.Begin

	exchanges []progress     // indexed like Plan.Exchanges
	tasks     []compute.Task // the tasks that have finished, in no order

	bySlots []int             // the sinks whose output the slots deliver
	refused []txstate.Refusal // the rows that the slots' targets have refused
}

func (r *Dispatcher) newRun(j *compute.Job, commits bool) *jobRun {
	run := r.cluster.Begin(protocol.Ref{Txid: j.Txid, Attempt: j.Attempt})
	return &jobRun{Run: run, master: r, space: j.Space, commits: commits, bySlots: r.slotSinks(j)}
}

// Call implements Run.
func (r *jobRun) Call(ctx context.Context, kind protocol.Kind, requests [][]byte) ([]protocol.Reply, error) {
	if r.briefed == nil {
		r.briefed = make([]bool, len(requests))
	}
	for slot, request := range requests {
		if request != nil && !r.briefed[slot] {
			requests[slot], r.briefed[slot] = slices.Concat(r.job, request), true
		}
	}
	return r.Run.Call(ctx, kind, requests)
}
