package exec

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
)

// In a small batch, messages and transactions cost more than the records. It therefore takes fewer steps: one slot in
// the master's process reads it, and its last exchange also prepares it. No result depends on these limits.
const (
	smallOffsets = 1024
	smallRanges  = 32
	smallBytes   = 1 << 20
	smallTime    = 200 * time.Millisecond
)

// leastShare divides a limit for all batches in flight into less than one of n ranges gets, if the last batch had as many.
func (e *env) leastShare(limit int64, n int) int64 {
	batches := cmp.Or(max(e.plan.Batch.MaxPending, 0), plan.DefaultMaxPending)
	return limit / int64(2*pressedShare*batches*n)
}

// isHeavy reports whether the source tasks of a batch were worth distributing, however few their records: they were
// large or slow, or one may have been cut short by the limit on bytes.
func (e *env) isHeavy(tasks []task) bool {
	limit := cmp.Or(e.cfg.MaxBytes, e.plan.Batch.MaxBytes, plan.DefaultMaxBytes)
	var bytes int64
	var took time.Duration
	for _, t := range tasks {
		if t.Input.Bytes > e.leastShare(limit, len(tasks)) {
			return true
		}
		bytes, took = bytes+t.Input.Bytes, took+t.took
	}
	return bytes > smallBytes || took > smallTime
}

// IsSmall reports whether a planned batch is a small batch of a cluster. One that may have been cut short by a limit is
// part of a backlog, and is not. The size and cost of its records are not known yet, so those of the last batch count.
func (e *env) IsSmall(b *batch.Batch) bool {
	if e.remote == nil || len(b.Ranges) > smallRanges || e.remote.heavy.Load() {
		return false
	}
	var offsets int64
	for _, r := range b.Ranges {
		n, limit := r.End-r.Start, e.plan.Batch.MaxRecords
		if limit > 0 && n >= limit || e.cfg.MaxRecords > 0 && n > e.leastShare(e.cfg.MaxRecords, len(b.Ranges)) {
			return false
		}
		offsets += n
	}
	return offsets <= smallOffsets
}

// jobRun is the Run of a job. It adds the job to the first request that each slot gets.
type jobRun struct {
	Run
	job      []byte // encoded; set before the first call
	briefed  []bool // by slot
	commits  bool   // it is not a second computation of the batch
	small    bool
	prepared bool // by the last exchange
}

func (r *remote) newRun(j *job, commits bool) *jobRun {
	return &jobRun{Run: r.Begin(protocol.Ref{Txid: j.Txid, Attempt: j.Attempt}), commits: commits}
}

func (j *job) jobRun() *jobRun { return j.run.(*jobRun) }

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
