package compute

import (
	"cmp"
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// Stages computes batches. It keeps nothing from one batch to the next except buffers and scheduling limits, so it is
// safe for several batches at once.
type Stages struct {
	*Program
	cfg   Config
	input RangeReader
	long  *longlist.Known
	// A running task or shard holds a permit. They have separate limits, so that a hanging read cannot keep an earlier
	// batch from finishing.
	taskSlots, shardSlots pool.Permits
	sourceSlots           []pool.Permits // by source; nil unless the source limits its parallelism
	tasks                 []pool.List[plan.Task]
	// deltas has a pool for each source and stage, by name. In a shared one, each buffer would grow to the needs of all.
	deltas map[string]*pool.List[[]*plan.Deltas]

	// The determinism check changes the schedule with these.
	order  func(n int) []int // the order in which n ranges or shards start; nil is ascending
	serial bool              // run ranges one after the other
}

// RangeReader reads a range from the source with the given index in Plan.Sources.
type RangeReader func(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error

// Runner runs the tasks of a batch. stages is the runner of a single process, and package remote has that of a cluster.
// The calls for one batch come one after the other: the sources, then each exchange in the plan's order.
type Runner interface {
	// RunSources runs a task for each of the job's ranges, and returns them in that order. before holds the previous
	// batch's event times.
	RunSources(ctx context.Context, j *Job, before *watermark.Times) ([]Task, error)
	// RunExchange applies the deltas that the step's tasks have for its exchange, and adds the writes to the step. It
	// returns the tasks of the stage that follows, in task order.
	RunExchange(ctx context.Context, step *Step) ([]Task, error)
}

// runnerOf returns the runner of a job's tasks.
func (s *Stages) runnerOf(j *Job) Runner { return cmp.Or[Runner](j.Runner, s) }

// NewStages returns stages that read their ranges from input.
func NewStages(cfg Config, input RangeReader) *Stages {
	pl := cfg.Program.plan
	s := &Stages{
		Program: cfg.Program, cfg: cfg, input: input, long: new(longlist.Known),
		taskSlots: make(pool.Permits, cfg.Procs), shardSlots: make(pool.Permits, cfg.Procs),
		sourceSlots: make([]pool.Permits, len(pl.Sources)), tasks: make([]pool.List[plan.Task], len(pl.Sources)),
		deltas: map[string]*pool.List[[]*plan.Deltas]{},
	}
	for _, x := range pl.Exchanges {
		s.deltas[x.Name] = new(pool.List[[]*plan.Deltas])
	}
	for _, p := range pl.Persists {
		s.deltas[p.Name] = new(pool.List[[]*plan.Deltas])
	}
	for i, src := range pl.Sources {
		s.deltas[src.ID] = new(pool.List[[]*plan.Deltas])
		if src.Parallel > 0 {
			s.sourceSlots[i] = make(pool.Permits, src.Parallel)
		}
	}
	return s
}

// Separate returns stages that do not wait for the tasks and shards of s, except where a source limits its parallelism.
func (s *Stages) Separate() *Stages {
	cfg := s.cfg
	cfg.Exchange = new(exchange.Memory)
	other := NewStages(cfg, s.input)
	other.long, other.sourceSlots = s.long, s.sourceSlots
	return other
}

// On returns stages that read another store, and share their limits and buffers with s.
func (s *Stages) On(db Store) *Stages {
	other := *s
	other.cfg.Store, other.long = func() Store { return db }, new(longlist.Known)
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
	// Persist holds the rows for each of Plan.Persists. They are Go values and do not cross the exchange.
	Persist []any
	// buffers are the deltas as the task wrote them. Write sets may refer to their memory, so they belong to the batch
	// until it has committed or has been aborted.
	buffers []*plan.Deltas
	Took    time.Duration // of a source task
	// spilled holds, as Plan.Sinks, the output that is on disk instead of in Sinks. It is nil if there is none.
	spilled []*spill.Run

	// In a cluster the deltas stay with the slots. feeds describes them, as Plan.Exchanges.
	ID    TaskID
	Feeds []DeltaSummary
}

// taskContext returns the context of a task, set up for a later stage. before holds the previous batch's watermarks.
func (s *Stages) taskContext(j *Job, before *watermark.Times, shard int) *plan.TaskContext {
	tc := &plan.TaskContext{Sinks: make([]*sink.Buffer, len(s.plan.Sinks))}
	s.resetContext(tc, j, before, shard)
	return tc
}

// resetContext makes the context of a finished task that of another.
func (s *Stages) resetContext(tc *plan.TaskContext, j *Job, before *watermark.Times, shard int) {
	clear(tc.Sinks)
	*tc = plan.TaskContext{
		Batch: j.Batch, Legacy: j.Legacy(), Shard: shard, OnBad: s.OnBad, StepPolicies: s.plan.StepPolicies,
		Watermarks: before.Marks, Statics: j.Tables,
		EventTime: txstate.NoTime, Persist: make([]any, len(s.plan.Persists)), Sinks: tc.Sinks, Space: j.Space,
	}
	tc.Refused = s.refusedIn(j, tc)
}

// finishTask collects what a task left in its context.
func finishTask(tc *plan.TaskContext, p batch.Partition) Task {
	for _, d := range tc.Out {
		d.Finish()
	}
	out := &exchange.TaskOutput{
		Partition: p, Rows: tc.Rows, EventTime: tc.EventTime, Deltas: tc.Out, Sinks: make([][]sink.Record, len(tc.Sinks)),
		Rejected: tc.Rejected, Filtered: tc.Filtered, Warnings: tc.Warnings,
	}
	t := Task{TaskOutput: out, Policy: tc.OnBad, Persist: tc.Persist, buffers: tc.Out}
	for i := range tc.Sinks {
		var run *spill.Run
		out.Sinks[i], run = tc.FinishSink(i)
		if run != nil {
			if t.spilled == nil {
				t.spilled = make([]*spill.Run, len(tc.Sinks))
			}
			t.spilled[i] = run
		}
	}
	return t
}

// stagePartition names a shard of a later stage in the place of a source partition.
func stagePartition(stage string, shard int) batch.Partition {
	return batch.Partition{Source: stage, Number: int32(shard)}
}

// transfer sends the outputs of a stage's tasks through the exchange and replaces them with what arrives.
func (s *Stages) transfer(ctx context.Context, j *Job, n int, tasks []Task) (err error) {
	if len(tasks) == 0 {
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

// newDeltas returns an empty Deltas for each exchange, for a task of the named source or stage.
func (s *Stages) newDeltas(j *Job, producer string) []*plan.Deltas {
	all, ok := s.deltas[producer].Get()
	if !ok {
		adjacent := make([]plan.Deltas, len(s.plan.Exchanges))
		all = make([]*plan.Deltas, len(adjacent))
		for i := range all {
			all[i] = &adjacent[i]
		}
	}
	for i, d := range all {
		d.Reset(s.Shards)
		d.Bind(j.Space, s.plan.Exchanges[i].IsLookup())
	}
	return all
}

// Recycle takes back the buffers of a batch that has committed or has been aborted.
func (s *Stages) Recycle(tasks []Task) {
	for _, t := range tasks {
		if invariant.Enabled {
			for _, d := range t.buffers {
				d.Reset(s.Shards) // exposes anything that still refers to the memory
			}
		}
		if t.buffers != nil {
			s.deltas[t.Partition.Source].Put(t.buffers)
		}
	}
}

// DropBuffers frees the buffers that recycle has kept.
func (s *Stages) DropBuffers() {
	for _, p := range s.deltas { // order: the pools are independent
		p.Clear()
	}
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
	Starts []string // of their windows, if the exchange emits closing windows
}
