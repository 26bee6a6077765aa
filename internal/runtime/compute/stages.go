package compute

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// Stages computes batches. It keeps nothing from one batch to the next except idle tasks, buffers, scheduling
// limits and the indexes of pages, so it is safe for several batches at once.
type Stages struct {
	*Program
	cfg   Config
	input RangeReader
	long  *longlist.Known
	pages map[*plan.State]*paging.State
	// A running task or shard holds a permit. They have separate limits, so that a hanging read cannot keep an earlier
	// batch from finishing.
	taskSlots, shardSlots pool.Permits
	sourceSlots           []pool.Permits // by source; nil unless the source limits its parallelism
	reuse                 *reuse

	// The determinism check changes the schedule with these.
	order  func(n int) []int // the order in which n ranges or shards start; nil is ascending
	serial bool              // run ranges one after the other
}

// RangeReader reads a range from the source with the given index in Plan.Sources.
type RangeReader func(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error

// Runner runs the tasks of a batch. Stages implements it for a single process, and package remote for a cluster. The
// calls for one batch come one after the other: the sources, then each exchange in the plan's order.
type Runner interface {
	// RunSources runs a task for each of the job's ranges, and returns them in that order. before holds the previous
	// batch's event times.
	RunSources(ctx context.Context, j *Job, before *watermark.Times) ([]Task, error)
	// RunExchange applies the deltas that the step's tasks have for its exchange, and adds the writes to the step. It
	// returns the tasks of the stage that follows, in task order.
	RunExchange(ctx context.Context, step *Step) ([]Task, error)
	// Ask returns the answers for the keys that all tasks so far have for a call. There is at least one.
	Ask(ctx context.Context, j *Job, exchange int, tasks []Task) (*calls.Sheet, error)
}

// runnerOf returns the runner of a job's tasks.
func (s *Stages) runnerOf(j *Job) Runner { return cmp.Or[Runner](j.Runner, s) }

// NewStages returns stages that read their ranges from input.
func NewStages(cfg Config, input RangeReader) *Stages {
	return newStages(cfg, input, cfg.Program.newPages(cfg.Pages))
}

func newStages(cfg Config, input RangeReader, pages map[*plan.State]*paging.State) *Stages {
	pl := cfg.Program.plan
	s := &Stages{
		Program: cfg.Program, cfg: cfg, input: input, long: new(longlist.Known), pages: pages,
		taskSlots: make(pool.Permits, cfg.Procs), shardSlots: make(pool.Permits, cfg.Procs),
		sourceSlots: make([]pool.Permits, len(pl.Sources)), reuse: &reuse{keys: pl.NewKeyPace()},
	}
	s.DropPools()
	for i, src := range pl.Sources {
		if src.Parallel > 0 {
			s.sourceSlots[i] = make(pool.Permits, src.Parallel)
		}
	}
	return s
}

// Separate returns stages that do not wait for the tasks and shards of s, except where a source limits its parallelism.
func (s *Stages) Separate() *Stages {
	cfg := s.cfg
	cfg.Exchange = nil
	other := newStages(cfg, s.input, s.pages)
	other.long, other.sourceSlots = s.long, s.sourceSlots
	return other
}

// On returns stages that read another store, and share their limits and buffers with s.
func (s *Stages) On(db Store) *Stages {
	other := *s
	other.cfg.Store, other.long = func() Store { return db }, new(longlist.Known)
	other.pages = s.newPages(s.cfg.Pages)
	return &other
}

// Compute runs the source stage and the state stage of a batch whose predecessor has been computed.
func (s *Stages) Compute(ctx context.Context, j *Job, prior Past) (*Result, error) {
	read, err := s.SourceStage(ctx, j, prior.Times)
	if err != nil {
		return nil, err
	}
	return s.StateStage(ctx, j, prior, read)
}

// schedule returns a function from a position in the schedule to the range or shard that starts there.
func (s *Stages) schedule(n int) func(int) int {
	if s.order == nil {
		return func(k int) int { return k }
	}
	order := s.order(n)
	return func(k int) int { return order[k] }
}

// Task is a finished task: its output, and what stays in the process that ran it.
type Task struct {
	*exchange.TaskOutput
	Policy plan.OnBad // for its rejected rows, unless a step has its own
	// Persist holds the rows for each of Plan.Persists, and is nil if there are none. They are Go values and do not
	// cross the exchange.
	Persist []any
	// buffers are the deltas as the task wrote them. Write sets may refer to their memory, so they belong to the batch
	// until it has committed or has been aborted.
	buffers plan.Outgoing
	spares  *plan.Spares  // the pool that buffers return to
	Took    time.Duration // the duration of a source task
	// spilled holds the output that is on disk instead of in Sinks. It is indexed like Plan.Sinks, and is nil if
	// nothing has spilled.
	spilled []*spill.Run
	// spilledRejected, if it is not nil, holds the rows in place of Rejected. See AllRejected.
	spilledRejected *spill.Run

	// In a cluster the deltas stay with the slots. Feeds describes them, and is indexed like Plan.Exchanges.
	ID    TaskID
	Feeds []DeltaSummary
}

// taskFrame holds the context of one task after another, and collects their output.
type taskFrame struct {
	context plan.TaskContext
	outbox  *plan.Outbox // nil unless the tasks can send deltas
	spares  *plan.Spares
}

// beginTask sets a frame up for a task of a later stage. before holds the previous batch's watermarks.
func (s *Stages) beginTask(f *taskFrame, j *Job, before *watermark.Times, shard int) *plan.TaskContext {
	tc := &f.context
	if tc.Sinks == nil {
		tc.Sinks = make([]*sink.Buffer, len(s.plan.Sinks))
	}
	if tc.Persist == nil {
		tc.Persist = make([]any, len(s.plan.Persists))
	}
	*tc = plan.TaskContext{
		Batch: j.Batch, Shard: shard, OnBad: s.OnBad, StepPolicies: s.plan.StepPolicies,
		Watermarks: before.Marks, Statics: j.Tables, Speller: s.plan.Speller(),
		Skipped: j.Skipped, Uncombined: j.Uncombined, KeptDefaults: s.plan.Choices.KeptDefaults,
		EventTime: txstate.NoTime, Persist: tc.Persist, Sinks: tc.Sinks, Space: j.Space,
	}
	if s.plan.IsFill {
		tc.Fill = s.plan
	}
	tc.Cutoffs = s.cutoffsIn(before)
	tc.Refused = s.refusedIn(j, tc)
	if f.outbox != nil {
		tc.Out = f.outbox.Begin(j.Space, f.spares)
		tc.Keys = f.outbox.Keys
		tc.Keys.Begin(j.Time)
	}
	return tc
}

// finish collects what a task has left in the context. The frame of a task that has failed is not used again.
func (f *taskFrame) finish(p batch.Partition) Task {
	tc := &f.context
	out := &exchange.TaskOutput{
		Partition: p, Rows: tc.Rows, EventTime: tc.EventTime, ShowsTime: tc.ShowsTime, Filtered: tc.Filtered,
		Warnings: tc.Warnings, LateVersions: tc.LateVersions,
	}
	if f.outbox != nil {
		out.Deltas = f.outbox.Finish()
		out.Keys = f.outbox.Keys.Finish()
	}
	t := Task{TaskOutput: out, Policy: tc.OnBad, buffers: out.Deltas, spares: f.spares}
	t.TakeRejected(tc)
	if slices.ContainsFunc(tc.Persist, func(rows any) bool { return rows != nil }) {
		t.Persist, tc.Persist = tc.Persist, nil
	}
	for i, buffer := range tc.Sinks {
		if buffer != nil {
			t.takeSink(tc, i)
		}
	}
	return t
}

// takeSink moves the records for sink i from a task's context to its output.
func (t *Task) takeSink(tc *plan.TaskContext, i int) {
	records, run := tc.FinishSink(i)
	tc.Sinks[i] = nil
	if len(records) == 0 && run == nil {
		return
	}
	if t.Sinks == nil {
		t.Sinks = make([][]sink.Record, len(tc.Sinks))
	}
	t.SetRecords(i, records, run)
}

// SetRecords sets the task's output for sink i, which is either in memory or on disk.
func (t *Task) SetRecords(i int, records []sink.Record, run *spill.Run) {
	t.Sinks[i] = records
	if run != nil {
		if t.spilled == nil {
			t.spilled = make([]*spill.Run, len(t.Sinks))
		}
		t.spilled[i] = run
	}
}

// release returns the outbox to its pool, and forgets the batch.
func (f *taskFrame) release(to *pools) {
	if f.outbox != nil {
		f.outbox.Release()
		to.outboxes.Put(f.outbox)
	}
	*f = taskFrame{context: plan.TaskContext{Sinks: f.context.Sinks, Persist: f.context.Persist}}
}

// stagePartition names a shard of a later stage in the place of a source partition.
func stagePartition(stage string, shard int) batch.Partition {
	return batch.Partition{Source: stage, Number: int32(shard)}
}

// transfer sends the outputs of a stage's tasks through the exchange and replaces them with what arrives.
func (s *Stages) transfer(ctx context.Context, j *Job, n int, tasks []Task) (err error) {
	if len(tasks) == 0 || s.cfg.Exchange == nil {
		return nil
	}
	stage := exchange.Stage{Txid: j.Txid, Attempt: j.Attempt, N: n}
	defer func() {
		if err != nil {
			s.cfg.Exchange.Discard(stage)
		}
	}()
	for i, t := range tasks {
		t.Task = i
		if err := s.cfg.Exchange.Send(ctx, stage, t.TaskOutput); err != nil {
			return err
		}
	}
	received, err := s.cfg.Exchange.Receive(ctx, stage, len(tasks))
	for i, out := range received {
		tasks[i].TaskOutput = out
	}
	return err
}

// TaskID is the position of a task in task order.
type TaskID struct {
	Stage int // 0 for the source stage, otherwise one more than the index of the exchange
	N     int // the index of the range, or the shard
}

// Compare returns -1, 0 or 1 as a comes before, with or after b.
func (a TaskID) Compare(b TaskID) int {
	return cmp.Or(cmp.Compare(a.Stage, b.Stage), cmp.Compare(a.N, b.N))
}

// DeltaSummary describes the deltas that a task in another process has for one exchange.
type DeltaSummary struct {
	Deltas int
	Bytes  int64
	Starts []string // the encoded starts of their windows, if the exchange emits closing windows
}
