package plan

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// Task runs the steps of the source stage over one partition, one batch at a time. One goroutine uses it at a time, and
// it keeps its buffers from batch to batch.
type Task interface {
	// Begin starts a batch, and discards anything that an earlier batch has left.
	Begin(tc *TaskContext) error
	// Process takes the next records, in offset order.
	Process(c *batch.Chunk) error
	// End flushes what the task has buffered to its context.
	End() error
}

// RecordChecker is a Task that can decode records without processing them. A task that is used so must not run batches.
type RecordChecker interface {
	// CheckRecords returns a *batch.Error with the offset of the first record that cannot be decoded, or nil. The error has
	// batch.NoOffset if the chunk's header is at fault.
	CheckRecords(c *batch.Chunk) error
}

// UndecodableAt returns the error of a RecordChecker for that of a decoder.
func UndecodableAt(offset int64, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok {
		e = batch.NewError(batch.Permanent, batch.CodeBadRecord, "decode", err, batch.RemedyOf(err))
	}
	return e.At(batch.Partition{}, offset)
}

// StageTask is the Task of a stage after an exchange. It takes the rows of one shard, in key order. After End it may
// get another shard, of the same batch or a later one. It is not used again after an error or a panic. See also
// Exchange.SharesTasks.
type StageTask interface {
	// Begin starts a shard, and discards anything that an earlier one has left. The functions and the deltas of the
	// context are valid until End.
	Begin(tc *TaskContext) error
	// Row takes a key and what the exchange has for it: the merged delta of a Shuffle, a row of a Fold's state, a row
	// that an Operator has emitted, or one delta of a Lookup.
	Row(key, value []byte) error
	End() error
}

// LookupTask is a StageTask of a Lookup that can prepare for several rows at once.
type LookupTask interface {
	StageTask
	// Expect takes the keys of the next calls of Row, which are valid only during this call. The executor may leave it
	// out, so no result may depend on it.
	Expect(keys [][]byte)
}

// Prefetcher is a state.Reader that can load the rows of several keys into the processor's cache at once.
type Prefetcher interface {
	// Prefetch takes keys that are about to be read. It does no I/O, and has no other effect.
	Prefetch(keys [][]byte)
}

// PairTask is a StageTask that takes the results of a join without a copy. See PairEmitter.
type PairTask interface {
	StageTask
	// Pair takes a row of each side, or nil for a side that has none. The key and the rows stay valid until End.
	Pair(key, left, right []byte, time int64) error
}

// UpdateTask is a StageTask after a table that can keep an update from the operators whose input it does not change.
// The tasks of both Exchange.Next and Exchange.Retract must implement it: see KeyContext.Replace.
type UpdateTask interface {
	StageTask
	// Compare returns how two versions of a row differ, or 0 if no step needs either of them.
	Compare(old, row []byte) RowChanges
	// Version is Row for one of those versions, with the result of Compare.
	Version(key, row []byte, changes RowChanges) error
}

// RowChanges is a set of ways in which a row has changed. The UpdateTask defines its bits.
type RowChanges uint64

// RowTask is the task of the stage after a Persist.
type RowTask interface {
	Begin(tc *TaskContext) error
	// Row takes what Persist.Apply emitted, in order.
	Row(row any) error
	End() error
}

// TaskContext holds the input and the output of one task in one batch. The executor sets the fields up to Refused. The
// task fills in the others.
type TaskContext struct {
	// Batch has the txid, the timestamp and the random seed.
	Batch *batch.Batch
	// Partition is the partition of a source task. It is zero in later stages.
	Partition batch.Partition
	// PartitionColumns are the values that the directories of a source task's file have for the columns that it lacks.
	PartitionColumns hive.Columns
	// Lookups is for the decoders of a source task that look up schemas. See schemaid.Announce.
	Lookups schemaid.Lookups
	// Shard is the shard of a task in a later stage. It is negative in a shared task, which fails on a rejected row.
	Shard int
	// Stage is 0 in the source stage, and increases with the order of the later stages.
	Stage int
	// Final says that the next rows are those of windows that have just closed. See EmitCloses.
	Final bool
	// Timing is that of the next row, under EmitOnTime. It is zero for a Final row that repeats the previous result.
	Timing window.Timing
	// State returns a reader of a state, as the earlier exchanges and persists of this batch have left it. The state
	// must exist and must not be Mergeable. State is nil in the source stage. A reader is not safe for concurrent use.
	State func(name string) state.Reader
	// Index is like State for the ordered rows of one key, which must not be written. They stay selected until the next
	// call.
	Index func(name string, key []byte) *index.Index
	// WasEmpty, if it is not nil, reports whether the index of a later exchange is known to have had no row before the
	// batch. The answer is the same for all tasks of a stage. It serves to skip work, and must reach no result.
	WasEmpty func(name string) bool
	// Fill is the plan if it has IsFill, and otherwise nil. See ReportsLate.
	Fill *Plan
	// OnBad is the policy of the source or stage. Call Policy for that of a step.
	OnBad OnBad
	// StepPolicies is Plan.StepPolicies.
	StepPolicies StepPolicies
	// KeptDefaults is Choices.KeptDefaults.
	KeptDefaults []KeptDefault
	// Skipped and Uncombined are as in txstate.Entry.
	Skipped    []txstate.Location
	Uncombined []string
	// Time is Source.Time in a source task, and nil in later stages.
	Time *EventTime
	// Careful makes the task recover the panic of each user function, and treat it as a bad record of that step.
	// Otherwise the task may let a panic through, which is faster. The executor then runs it again with Careful set.
	Careful bool
	// Watermarks holds the watermarks that the previous batch left, by index in Plan.Sources. A source without one has
	// txstate.NoTime.
	Watermarks []int64
	// Cutoffs holds the cutoffs that the previous batch left.
	Cutoffs Cutoffs
	// Statics holds the results of Static.Build, by index in Plan.Statics.
	Statics []any
	// Space accounts for the memory of the task's buffers, and holds on disk what does not fit. It is nil if there is
	// no memory limit.
	Space *spill.Space
	// Meter unwinds the task when the batch is cancelled. It may be nil. The task's input is counted already. A step that
	// multiplies rows must call Meter.Examine.
	Meter *effort.Meter
	// Speller spells the texts of Warnings and Rejected, which can go to another worker.
	Speller phrase.Speller
	// Silent makes the task drop the rows that it rejects, instead of adding them to Rejected. A task of
	// Exchange.Retract has it set, because those rows were rejected when they were inserted.
	Silent bool
	// Refused is nil unless a database has refused rows of the batch. The task then passes it each record for
	// Plan.Sinks[i], in order, and rejects a refused one as a bad record instead of adding it to Sinks[i].
	Refused func(i int, r *sink.Record) (cause string, refused bool)

	// EventTime is the latest event time in the task's range, in nanoseconds. The task raises it.
	EventTime int64
	// ShowsTime says that a record has had an event time that counts for the watermark, or was a row of a snapshot. A
	// partition without such records becomes idle.
	ShowsTime bool
	// Out receives the deltas for each exchange, by index in Plan.Exchanges.
	Out []*Deltas
	// Persist receives the rows for each persist, by index in Plan.Persists, in the form that its Apply expects. An
	// element is nil if there are none. The tasks of a Query or a Stream leave their rows in its only element.
	Persist []any
	// Sinks receives the records for each sink, by index in Plan.Sinks. An element is nil if there are none.
	Sinks    []*sink.Buffer
	sinkLogs []sinkLog // one for each element of Sinks
	// Rejected receives the rejected rows, in offset order. See CheckRejected.
	Rejected []Rejected
	rejected rejectedLog
	// LateVersions concerns the versions of a table that earlier lookups may have missed. It is empty, or has those with
	// the shortest and the longest delay. They are not rejected, and have no key or value. Their Remedy says what follows
	// once a lateness is set.
	LateVersions []Rejected
	// Filtered counts the rows that filters have dropped.
	Filtered int64
	// Built counts the bytes that the steps have built beyond their input, if the task keeps buffers of that size. The
	// executor does not keep a task that has needed much memory.
	Built int
	// Rows counts the rows that the task takes and sends.
	Rows RowCounts
	// Keys samples the keys of the rows that the task sends to exchanges, before it combines them. It may be nil.
	Keys *hotkey.Sampler
	// Peeked receives the rows that reach a Peek, in order.
	Peeked []Peeked
	// Warnings holds what the task has passed to Warn.
	Warnings []Warning
}

// Peek is a point in a stream at which rows are logged for debugging. No result depends on it.
type Peek struct {
	// Stream names the stream.
	Stream string
	// N numbers the peeks of the stream, from 1.
	N int
	// Rows is the number of rows of each batch that are shown. A task need not report more.
	Rows int
}

// Peeked is a copy of a row that has reached a Peek.
type Peeked struct {
	Peek *Peek
	// Partition is that of the source record. In later stages, it holds the stage's name and the shard.
	Partition batch.Partition
	// Offset is that of the source record. In later stages, it is the row's number in its shard.
	Offset int64
	// Fields holds names and values alternately.
	Fields []any
}
