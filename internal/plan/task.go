package plan

import (
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Task runs the chain of one source partition (or, in a later stage, of one shard), for one batch at a time. A
// task isn't used by two goroutines at once; it keeps its buffers from batch to batch.
type Task interface {
	// Begin starts a batch. Whatever an earlier batch left is dropped.
	Begin(tc *TaskContext) error
	// Process takes the next records, in offset order.
	Process(c *batch.Chunk) error
	// End completes tc.Out.
	End() error
}

// StageTask is the Task of a later stage: it takes the merged rows of one shard in key order.
type StageTask interface {
	Begin(tc *TaskContext) error
	// Row takes one key with its merged delta (batch aggregates), its value (states, as State.Emit says) or a row that an
	// Operator emitted for it.
	Row(key, value []byte) error
	End() error
}

// PairTask is a StageTask that takes the results of a join without a copy. See PairEmitter.
type PairTask interface {
	StageTask
	// Pair takes a row of each side, or nil for a side that has none. The key and the rows stay valid until End.
	Pair(key, left, right []byte, time int64) error
}

// RowTask is the task of a stage behind a Persist.
type RowTask interface {
	Begin(tc *TaskContext) error
	// Row takes what Persist.Apply emitted, in order.
	Row(row any) error
	End() error
}

// TaskContext is a task's view of its batch.
type TaskContext struct {
	Batch     *batch.Batch
	Legacy    Legacy          // the old behaviours that the batch reproduces
	Partition batch.Partition // zero in later stages
	Shard     int             // in later stages
	Stage     int             // 0 in the source stage; it rises with the order of the later stages
	// Final says, in later stages, that the next rows are those of windows that have just closed (EmitCloses).
	Final bool
	// State returns a state as the exchanges, and the persists placed between them, that stand before have left it in this
	// batch. It is nil in the source stage. The state must exist and not be Mergeable. A Reader isn't used by two goroutines
	// at once.
	State func(name string) state.Reader
	// Index is State for the ordered rows of one key, which must not be written. They stay selected until the next call.
	Index  func(name string, key []byte) *index.Index
	OnBad  OnBad // of the source or stage: see Policy
	Steps  StepPolicies
	Future time.Duration
	// Careful asks the task to guard each user function by itself, so that a panic is a bad record of that step.
	// Without it, the task may let panics through: the executor runs it again, careful.
	Careful bool
	// Watermarks holds, by index in Plan.Sources, what the batch before left; txstate.NoTime where there is none.
	Watermarks []int64
	// Statics holds, by index in Plan.Statics, what Static.Build returned.
	Statics []any

	// EventTime is the largest event time seen in this partition, in nanoseconds; the task raises it.
	EventTime int64
	// Out[i] receives the deltas for exchange i. Entries for exchanges that the task doesn't feed stay empty.
	Out []*Deltas
	// Persist[i] receives the rows for Plan.Persists[i], as that expects them; nil for none.
	Persist []any
	// Sinks[i] receives the output for Plan.Sinks[i]; nil for none.
	Sinks    []*sink.Buffer
	sinkLogs []sinkLog // as Sinks
	// Space accounts for the task's own buffers, and takes what does not fit in memory. It is nil if there is no limit.
	Space *spill.Space
	// Refused is nil unless a database has refused rows of the batch. The task then passes it each record for
	// Plan.Sinks[i], in order, and rejects a refused one as a bad record instead of adding it to Sinks[i].
	Refused func(i int, r *sink.Record) (cause string, refused bool)
	// Rejected holds the rejected rows, in offset order.
	Rejected []Rejected
	rejected rejectedSize
	// Silent makes the task drop the rows that it rejects, instead of adding them to Rejected.
	Silent bool
	// Filtered counts the rows that filters dropped. The task adds to it.
	Filtered int64
	// Rows counts the rows that the task takes and sends. The task adds to it.
	Rows RowCounts
	// Peeked are the rows that a task's peeks show, in the order in which they came to them.
	Peeked []Peeked
	// Warnings are those that the task has passed to Warn.
	Warnings []Warning
	// Trace, if not nil, makes the task record what each step emits. A task that cannot trace leaves it empty.
	Trace *Trace
}

// Peek is a place in a plan of which rows are shown to people. It is no part of Plan.Text, and no result depends on it.
type Peek struct {
	Stream string
	N      int // counts the stream's peeks, from 1
	Rows   int // the most of each batch that are shown; a task needs to give no more
}

// Peeked is a row that has come to a peek. It refers to nothing of the task that gives it.
type Peeked struct {
	Peek      *Peek
	Partition batch.Partition // in later stages, as Rejected: the stage's name and the shard
	Offset    int64           // of the record that the row comes from; in later stages, the row's number in its shard
	Fields    []any           // names and values by turns
}
