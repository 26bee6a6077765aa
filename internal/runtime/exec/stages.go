package exec

import (
	"context"
	"sync"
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
	*env
	input    rangeReader
	exchange exchange.Exchange
	notices  Notices // nil if the records are not watched
	procs    int
	// A running task or shard holds a slot. They have separate slots, so that a hanging read cannot keep an earlier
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
type rangeReader interface {
	read(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error
}

func newStages(e *env, input rangeReader, ex exchange.Exchange, procs int) *stages {
	s := &stages{
		env: e, input: input, exchange: ex, notices: e.cfg.Notices, procs: procs,
		taskSlots: make(slots, procs), shardSlots: make(slots, procs),
		sourceSlots: make([]slots, len(e.plan.Sources)), tasks: make([]pool[plan.Task], len(e.plan.Sources)),
		deltas: map[string]*pool[[]*plan.Deltas]{},
	}
	for _, x := range e.plan.Exchanges {
		s.deltas[x.Name] = new(pool[[]*plan.Deltas])
	}
	for _, p := range e.plan.Persists {
		s.deltas[p.Name] = new(pool[[]*plan.Deltas])
	}
	for i, src := range e.plan.Sources {
		s.deltas[src.ID] = new(pool[[]*plan.Deltas])
		if src.Parallel > 0 {
			s.sourceSlots[i] = make(slots, src.Parallel)
		}
	}
	return s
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
			s.exchange.Discard(stage)
		}
	}()
	for i, t := range tasks {
		t.Task = i
		if err := s.exchange.Send(ctx, stage, t.TaskOutput); err != nil {
			return err
		}
	}
	received, err := s.exchange.Receive(ctx, stage, len(tasks))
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

// pool is a free list. Unlike sync.Pool it survives garbage collections, so tasks keep their grown buffers.
type pool[T any] struct {
	mu   sync.Mutex
	free []T
}

func (p *pool[T]) get() (v T, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.free)
	if n == 0 {
		return v, false
	}
	v, p.free = p.free[n-1], p.free[:n-1]
	return v, true
}

func (p *pool[T]) put(v T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, v)
}

// slots is a counting semaphore.
type slots chan struct{}

func (s slots) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s slots) release() { <-s }
