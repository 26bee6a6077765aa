// Package exchange carries the output of a batch's tasks from one stage to the next.
//
// A task's output is plain data with a wire format. Within a process it stays where it is, or passes through an
// [Exchange] in tests. In a cluster, a slot sends it to the master in that format, but without the deltas, which go
// directly to the slots of their shards. On the receiving side, a [Shard] merges the deltas that all tasks have for one
// shard into key order. ([plan.Exchange] describes the operator that consumes them.)
package exchange

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// TaskOutput is what one task produced: the task of a source partition, or of a shard in a later stage.
type TaskOutput struct {
	// Task is the task's position in its stage, from 0. Results are merged in this order.
	Task int
	// Partition is the source partition. In a later stage it holds the stage's name and the shard.
	Partition batch.Partition
	// Input counts and digests the records that a source task read.
	Input batch.Input
	// FirstTimestamp is batch.Record.Timestamp of the first of them, or 0.
	FirstTimestamp int64
	// UnknownSchemas is as in txstate.RangeEntry.
	UnknownSchemas string
	// EventTime is the largest event time in a source task's range, or txstate.NoTime.
	EventTime int64
	// ShowsTime is as in plan.TaskContext.
	ShowsTime bool
	// Deltas holds the deltas for the exchanges that the task feeds.
	Deltas plan.Outgoing
	// Kept is nil, or describes for each of Plan.Sinks the records that have stayed with the slots of a cluster.
	Kept []Kept
	// Sinks holds the records for each of Plan.Sinks. It may be empty if there are none.
	Sinks    [][]sink.Record
	Rejected []plan.Rejected
	Filtered int64 // rows dropped by filters
	Rows     plan.RowCounts
	Keys     hotkey.Samples
	Warnings []plan.Warning
	// LateVersions is as in plan.TaskContext.
	LateVersions []plan.Rejected
}

// Stage identifies one stage of one attempt of a batch.
type Stage struct {
	Txid    batch.Txid
	Attempt batch.Attempt
	N       int // 0 is the source stage
}

// Exchange passes task outputs to the next stage within one process. On a cluster's master, these are the outputs that
// the slots have reported. Its methods are safe for concurrent use. TestConformance checks implementations.
type Exchange interface {
	// Send publishes the output of one task, once. The receiver may share the output's memory, so the sender must not
	// modify it until the batch has committed or has been aborted.
	Send(ctx context.Context, stage Stage, out *TaskOutput) error
	// Receive waits for the outputs of tasks 0 to tasks-1 and returns them in that order, whatever the order in which
	// they were sent. It is called once for a stage.
	Receive(ctx context.Context, stage Stage, tasks int) ([]*TaskOutput, error)
	// Discard drops whatever was sent for a stage that will not be received.
	Discard(stage Stage)
}

// Kept describes a task's records for a sink that the slots of a cluster deliver.
type Kept struct {
	Records int64
	Digest  uint64 // their term in the sink's digest
	Moves   bool   // some are for other slots than the task's
}

// RecordsOf returns Sinks[i], or nil.
func (o *TaskOutput) RecordsOf(i int) []sink.Record {
	if i >= len(o.Sinks) {
		return nil
	}
	return o.Sinks[i]
}

// KeptFor returns Kept[i], or the zero value.
func (o *TaskOutput) KeptFor(i int) Kept {
	if i >= len(o.Kept) {
		return Kept{}
	}
	return o.Kept[i]
}
