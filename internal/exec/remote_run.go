package exec

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// In a small batch, messages and transactions cost more than the records. It therefore takes fewer steps: one slot in
// the master's process reads it, and its last exchange also prepares it. No result depends on these limits.
const (
	smallOffsets = 1024
	smallRanges  = 32
	smallBytes   = 1 << 20
	smallTime    = 200 * time.Millisecond
)

// isHeavy reports whether the source tasks of a batch were worth distributing, however few their records.
func isHeavy(tasks []task) bool {
	var bytes int64
	var took time.Duration
	for _, t := range tasks {
		bytes, took = bytes+t.Input.Bytes, took+t.took
	}
	return bytes > smallBytes || took > smallTime
}

// IsSmall reports whether a planned batch is a small batch of a cluster. One that has reached batch.max_records is part
// of a backlog, and is not. The size and cost of its records are not known yet, so those of the last batch count.
func (e *env) IsSmall(b *batch.Batch) bool {
	if e.remote == nil || len(b.Ranges) > smallRanges || e.remote.heavy.Load() {
		return false
	}
	var offsets int64
	for _, r := range b.Ranges {
		if limit := e.plan.Batch.MaxRecords; limit > 0 && r.End-r.Start >= limit {
			return false
		}
		offsets += r.End - r.Start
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
