package exec

import (
	"cmp"
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// stages computes batches. It keeps nothing from one batch to the next except buffers and scheduling limits, so it is
// safe for several batches at once.
type stages struct {
	*program
	cfg   stageConfig
	input rangeReader
	long  *longRows
	// A running task or shard holds a permit. They have separate limits, so that a hanging read cannot keep an earlier
	// batch from finishing.
	taskSlots, shardSlots slots
	sourceSlots           []slots // by source; nil unless the source limits its parallelism
	tasks                 []pool[plan.Task]
	// deltas has a pool for each source and stage, by name. In a shared one, each buffer would grow to the needs of all.
	deltas map[string]*pool[[]*plan.Deltas]

	// The determinism check changes the schedule with these.
	order  func(n int) []int // the order in which n ranges or shards start; nil is ascending
	serial bool              // run ranges one after the other
}

// rangeReader reads a range from the source with the given index in Plan.Sources.
type rangeReader func(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error

// runner runs the tasks of a batch. stages is the runner of a single process, and package remote has that of a cluster.
// The calls for one batch come one after the other: the sources, then each exchange in the plan's order.
type runner interface {
	// runSources runs a task for each of the job's ranges, and returns them in that order. before holds the previous
	// batch's event times.
	runSources(ctx context.Context, j *job, before *times) ([]task, error)
	// runExchange applies the deltas that the step's tasks have for its exchange, and adds the writes to the step. It
	// returns the tasks of the stage that follows, in task order.
	runExchange(ctx context.Context, step *step) ([]task, error)
}

// runnerOf returns the runner of a job's tasks.
func (s *stages) runnerOf(j *job) runner { return cmp.Or[runner](j.runner, s) }

// newStages returns stages that read their ranges from input.
func newStages(cfg stageConfig, input rangeReader) *stages {
	pl := cfg.Program.plan
	s := &stages{
		program: cfg.Program, cfg: cfg, input: input, long: new(longRows),
		taskSlots: make(slots, cfg.Procs), shardSlots: make(slots, cfg.Procs),
		sourceSlots: make([]slots, len(pl.Sources)), tasks: make([]pool[plan.Task], len(pl.Sources)),
		deltas: map[string]*pool[[]*plan.Deltas]{},
	}
	for _, x := range pl.Exchanges {
		s.deltas[x.Name] = new(pool[[]*plan.Deltas])
	}
	for _, p := range pl.Persists {
		s.deltas[p.Name] = new(pool[[]*plan.Deltas])
	}
	for i, src := range pl.Sources {
		s.deltas[src.ID] = new(pool[[]*plan.Deltas])
		if src.Parallel > 0 {
			s.sourceSlots[i] = make(slots, src.Parallel)
		}
	}
	return s
}

// separate returns stages that do not wait for the tasks and shards of s, except where a source limits its parallelism.
func (s *stages) separate() *stages {
	cfg := s.cfg
	cfg.Exchange = new(exchange.Memory)
	other := newStages(cfg, s.input)
	other.long, other.sourceSlots = s.long, s.sourceSlots
	return other
}

// on returns stages that read another store, and share their limits and buffers with s.
func (s *stages) on(db stateStore) *stages {
	other := *s
	other.cfg.Store, other.long = func() stateStore { return db }, new(longRows)
	return &other
}

// compute runs the source stage and the state stage of a batch whose predecessor has been computed.
func (s *stages) compute(ctx context.Context, j *job, prior past) (*result, error) {
	read, err := s.sourceStage(ctx, j, prior.times)
	if err != nil {
		return nil, err
	}
	return s.stateStage(ctx, j, prior, read)
}

// schedule returns a function from a position in the schedule to the range or shard that starts there.
func (s *stages) schedule(n int) func(int) int {
	if s.order == nil {
		return func(k int) int { return k }
	}
	order := s.order(n)
	return func(k int) int { return order[k] }
}

// task is a finished task: its output, and what stays in the process that ran it.
type task struct {
	*exchange.TaskOutput
	policy plan.OnBad // for its rejected rows, unless a step has its own
	// persist holds the rows for each of Plan.Persists. They are Go values and do not cross the exchange.
	persist []any
	// buffers are the deltas as the task wrote them. Write sets may refer to their memory, so they belong to the batch
	// until it has committed or has been aborted.
	buffers []*plan.Deltas
	took    time.Duration // of a source task

	// In a cluster the deltas stay with the slots. feeds describes them, as Plan.Exchanges.
	id    taskID
	feeds []deltaSummary
}

// taskContext returns the context of a task, set up for a later stage. before holds the previous batch's watermarks.
func (s *stages) taskContext(j *job, before *times, shard int) *plan.TaskContext {
	tc := &plan.TaskContext{Sinks: make([]*sink.Buffer, len(s.plan.Sinks))}
	s.resetContext(tc, j, before, shard)
	return tc
}

// resetContext makes the context of a finished task that of another.
func (s *stages) resetContext(tc *plan.TaskContext, j *job, before *times, shard int) {
	clear(tc.Sinks)
	*tc = plan.TaskContext{
		Batch: j.Batch, Semantics: j.semantics, Shard: shard, OnBad: s.onBad, Steps: s.plan.Steps,
		Watermarks: before.marks, Statics: j.tables,
		EventTime: txstate.NoTime, Persist: make([]any, len(s.plan.Persists)), Sinks: tc.Sinks,
	}
	tc.Refused = s.refusedIn(j, tc)
}

// finishTask collects what a task left in its context.
func finishTask(tc *plan.TaskContext, p batch.Partition) task {
	for _, d := range tc.Out {
		d.Finish()
	}
	out := &exchange.TaskOutput{
		Partition: p, EventTime: tc.EventTime, Deltas: tc.Out, Sinks: make([][]sink.Record, len(tc.Sinks)),
		Rejected: tc.Rejected, Filtered: tc.Filtered, Warnings: tc.Warnings,
	}
	for i, buf := range tc.Sinks {
		if buf != nil {
			out.Sinks[i] = buf.Records
		}
	}
	return task{TaskOutput: out, policy: tc.OnBad, persist: tc.Persist, buffers: tc.Out}
}

// stagePartition names a shard of a later stage in the place of a source partition.
func stagePartition(stage string, shard int) batch.Partition {
	return batch.Partition{Source: stage, Number: int32(shard)}
}

// transfer sends the outputs of a stage's tasks through the exchange and replaces them with what arrives.
func (s *stages) transfer(ctx context.Context, j *job, n int, tasks []task) (err error) {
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
func (s *stages) newDeltas(producer string) []*plan.Deltas {
	all, ok := s.deltas[producer].get()
	if !ok {
		adjacent := make([]plan.Deltas, len(s.plan.Exchanges))
		all = make([]*plan.Deltas, len(adjacent))
		for i := range all {
			all[i] = &adjacent[i]
		}
	}
	for _, d := range all {
		d.Reset(s.shards)
	}
	return all
}

// recycle takes back the buffers of a batch that has committed or has been aborted.
func (s *stages) recycle(tasks []task) {
	for _, t := range tasks {
		if invariant.Enabled {
			for _, d := range t.buffers {
				d.Reset(s.shards) // exposes anything that still refers to the memory
			}
		}
		if t.buffers != nil {
			s.deltas[t.Partition.Source].put(t.buffers)
		}
	}
}

// dropBuffers frees the buffers that recycle has kept.
func (s *stages) dropBuffers() {
	for _, p := range s.deltas { // order: the pools are independent
		p.clear()
	}
}

// taskID is the position of a task in task order.
type taskID struct {
	stage int // 0 for the source stage, otherwise one more than the index of the exchange
	n     int // the index of the range, or the shard
}

// compare returns -1, 0 or 1 as a comes before, with or after b.
func (a taskID) compare(b taskID) int {
	return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.n, b.n))
}

// deltaSummary describes the deltas that a task in another process has for one exchange.
type deltaSummary struct {
	deltas int
	bytes  int64
	starts []string // of their windows, if the exchange emits closing windows
}
