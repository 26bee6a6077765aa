package compute

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/state"
)

// stateOutput is what the exchanges and persists of a batch have produced so far.
type stateOutput struct {
	// tasks are in task order: the source tasks in the order of the batch's ranges, then each later stage by shard.
	tasks []Task
	times *watermark.Times // the event times after the batch
	Writes
	timers    rowLog       // changes to _timers
	timerRuns []*spill.Run // further changes to _timers, which have spilled to disk
	wakes     WakeEditor
	// expiredRejected are the keys that the batch deletes from _rejected.
	expiredRejected [][]byte
	spans           []Span
	meter           effort.Meter  // measures the work of the goroutine that runs the stages
	reads           int64         // the number of reads in the current span
	helped          time.Duration // see Span.Helped
}

// newStateOutput returns the output of a batch before its first exchange, without tasks.
func (p *Program) newStateOutput(j *Job, prior Past, times *watermark.Times) *stateOutput {
	return &stateOutput{
		times:  times,
		Writes: Writes{Overlays: Overlays{}, space: j.Space},
		wakes:  p.EditWakes(prior.Wakes),
	}
}

// StateStage runs the exchanges and persists that have work in the plan's order, each over the output of all tasks
// before it, and assembles the result. The previous batch has finished its own state stage. In a large batch, a
// lookahead starts independent exchanges early.
func (s *Stages) StateStage(ctx context.Context, j *Job, prior Past, read SourceOutput) (*Result, error) {
	pools := s.pools()
	out := s.newStateOutput(j, prior, read.Times)
	out.tasks = append(make([]Task, 0, max(len(read.Tasks), int(pools.tasks.Load()))), read.Tasks...)
	agenda := s.newAgenda(j, &prior.Carry)
	agenda.addFed(s.Program, out.tasks)
	runner := s.runnerOf(j)
	if s.canLookAhead(j) {
		ahead := &lookahead{Stages: s}
		defer ahead.stop()
		runner = ahead
	}
	began := s.cfg.Now()
	advance := func(stage int, run func() ([]Task, error)) error {
		var tasks []Task
		err := out.meter.Run(ctx, len(s.plan.Sources)+stage, ownWrites{j.Space}, func() (err error) {
			tasks, err = run()
			return err
		})
		if err = cmp.Or(j.Space.Err(), err); err == nil {
			err = s.transfer(ctx, j, stage+1, tasks)
		}
		now := s.cfg.Now()
		out.spans = append(out.spans, Span{
			Stage: stage, First: len(out.tasks), Tasks: len(tasks), Took: now.Sub(began), Reads: out.takeReads(),
			Helped: out.helped,
		})
		out.helped = 0
		began = now
		agenda.addFed(s.Program, tasks)
		out.tasks = append(out.tasks, tasks...)
		return err
	}
	seen := make([]int, len(s.plan.Persists)) // how many tasks had finished when each persist ran
	persistsBefore := func(e *plan.Exchange) error {
		for i, p := range s.plan.Persists {
			if p.Before != e {
				continue
			}
			seen[i] = len(out.tasks)
			hasRows := slices.ContainsFunc(out.tasks, func(t Task) bool { return t.RowsFor(i) != nil })
			if !hasRows || s.plan.Skipped[p.Name] {
				continue
			}
			persist := func() ([]Task, error) { return s.runPersist(ctx, j, prior, i, out) }
			if err := advance(len(s.plan.Exchanges)+i, persist); err != nil {
				return err
			}
		}
		return nil
	}
	step := &Step{Job: j, prior: prior, out: out}
	for i := agenda.next(0); i >= 0; i = agenda.next(i + 1) {
		if err := persistsBefore(s.plan.Exchanges[i]); err != nil {
			return nil, err
		}
		if s.skips(j, i) {
			continue
		}
		*step = s.StepAhead(step, i, out.tasks)
		if step.announced != nil {
			out.addStarts(s.plan.Exchanges[i].OwnState().Schema.Name, step.announced)
		}
		if err := advance(i, func() ([]Task, error) { return runner.RunExchange(ctx, step) }); err != nil {
			return nil, runaway.Locate(err, s.plan.Exchanges[i])
		}
		freeDeltas(step)
	}
	exchanged := len(out.tasks)
	if err := persistsBefore(nil); err != nil {
		return nil, err
	}
	s.checkOrder(out.tasks, seen, exchanged)
	refused, err := s.refusedStateRows(j)
	if err != nil {
		return nil, err
	}
	out.tasks = append(out.tasks, refused...)
	pools.tasks.Store(int64(len(out.tasks) + len(out.tasks)/4))
	if err := s.expireRejected(ctx, j, prior, out); err != nil {
		return nil, err
	}
	return s.assemble(j, prior.Carry, read.Times, out)
}

// freeDeltas returns the disk space of an exchange's input. The exchange must have finished in its turn, because an
// early run may be repeated.
func freeDeltas(step *Step) {
	if step.Job.Space.Written() == 0 {
		return
	}
	var runs []*spill.Run
	for _, d := range deltasFor(step.Tasks, step.Number) {
		runs = append(runs, d.Runs()...)
	}
	spill.Free(runs...)
}

// checkOrder panics if a task has rows for a persist or an exchange that had already run.
func (p *Program) checkOrder(tasks []Task, seen []int, exchanged int) {
	for n, t := range tasks {
		for i, rows := range t.Persist {
			if rows != nil && n >= seen[i] {
				panic("exec: persist " + p.plan.Persists[i].Name + " comes before " + t.Partition.Source + ", which has rows for it")
			}
		}
		if n >= exchanged && len(t.Deltas) > 0 {
			name := p.plan.Exchanges[t.Deltas[0].To].Name
			panic("exec: exchange " + name + " comes before " + t.Partition.Source + ", which has deltas for it")
		}
	}
}

// RunExchange implements Runner.
func (s *Stages) RunExchange(ctx context.Context, step *Step) ([]Task, error) {
	deltas := deltasFor(step.Tasks, step.Number)
	if later := s.plan.Exchanges[step.Number].Previewed(); later != 0 && len(deltas) > 0 {
		deltas = append(deltas, deltasFor(step.Tasks, later)...)
	}
	in, err := s.inputOf(ctx, step, deltas)
	if err != nil || len(in.deltas) == 0 && len(in.Closing) == 0 && !in.due.Any() {
		return nil, err
	}
	if !in.exchange.IsLookup() {
		in.spilled = exchange.Runs(step.Job.Space, in.deltas)
	}
	if in.exchange.Call() != nil {
		release, err := s.showAnswers(ctx, step, in)
		if err != nil {
			return nil, err
		}
		defer release()
	}
	in.wasEmpty = s.emptyIndexes(in)
	release, err := s.openViews(in, step.prior)
	if err != nil {
		return nil, err
	}
	defer release()
	pools := s.pools()
	spare, _ := pools.outputs.Get()
	shards := in.busyShards(s.Shards, spare)
	if err = s.runSharing(ctx, in, shards); err == nil {
		var closed []shardOutput
		closed, err = s.emitClosed(ctx, &step.out.meter, in, shards)
		shards = append(shards, closed...)
	}
	step.Job.showPeeks(shards)
	if err != nil {
		return nil, err
	}
	tasks := step.out.collect(in.exchange, shards, s.Shards)
	s.assertSendsDownstream(step.Number, tasks)
	clear(shards)
	pools.outputs.Put(shards[:0])
	return tasks, nil
}

// deltasFor returns the deltas of the tasks that have any for an exchange.
func deltasFor(tasks []Task, exchange int) (deltas []*plan.Deltas) {
	for i := range tasks {
		if d := tasks[i].Deltas.For(exchange); d != nil {
			if deltas == nil {
				deltas = make([]*plan.Deltas, 0, len(tasks)-i)
			}
			deltas = append(deltas, d)
		}
	}
	return deltas
}

// inputOf returns the input of a step's shards, with the timers that fire but without the views of openViews.
func (s *Stages) inputOf(ctx context.Context, step *Step, deltas []*plan.Deltas) (in *shardInput, err error) {
	in = &shardInput{Bounds: step.Bounds, job: step.Job, exchange: s.plan.Exchanges[step.Number], deltas: deltas}
	in.times, in.visible = step.prior.Times, step.out.visible(step.prior)
	if in.exchange.Process() != nil {
		name := in.exchange.OwnState().Schema.Name
		var wake int64
		if in.due, wake, err = s.dueTimers(ctx, step.Job, step.prior, name, in.Now); err != nil {
			return nil, err
		}
		step.out.wakes.Set(name, wake)
		if err := s.addAlarmed(ctx, in, step.prior); err != nil {
			return nil, err
		}
	}
	if in.exchange.Total != nil {
		in.due = s.totals[step.Number]
	}
	return in, s.addDeleted(ctx, in, step.prior)
}

// visible returns what the next stage reads: the batch's writes so far, then those of the batches before it.
func (w *Writes) visible(prior Past) []Overlays {
	return append([]Overlays{w.Overlays}, prior.Overlays...)
}

// openViews gives the shards of an exchange its states as they were before the batch.
func (s *Stages) openViews(in *shardInput, prior Past) (release func(), err error) {
	e := in.exchange
	in.inFlight = len(prior.Overlays)
	if own := e.OwnState(); own != nil && !own.Mergeable {
		if in.state, err = s.viewOf(own.Schema.Name, prior.Overlays); err != nil {
			return nil, err
		}
	}
	if output := e.OutputState(); output != nil {
		if in.output, err = s.viewOf(output.Schema.Name, prior.Overlays); err != nil {
			return nil, err
		}
	}
	if len(in.Closing) == 0 {
		return func() {}, nil
	}
	if in.committed, err = s.cfg.Store().Snapshot(); err != nil {
		return nil, err
	}
	in.uncommitted = uncommitted(prior.Overlays, e.OwnState().Schema.Name, in.job.Txid, in.committed.Txid())
	return func() { _ = in.committed.Close() }, nil // it only reads
}

// collect adds the outputs of an exchange's shards to the batch, in shard order, and returns their tasks.
func (out *stateOutput) collect(e *plan.Exchange, shards []shardOutput, n int) (tasks []Task) {
	switch kind := e.Kind.(type) {
	case *plan.Fold:
		spillAll(e, shards, n)
		out.collectState(kind.State, shards, n)
	case *plan.Process:
		spilled := spillAll(e, shards, n)
		out.collectState(kind.State, shards, n)
		if spilled {
			out.collectSpilled(kind, shards, n)
		}
		out.collectOperator(kind, shards, n)
	case *plan.Shuffle, *plan.Lookup:
	}
	for i := range shards {
		out.reads += shards[i].reads
		out.helped += shards[i].helped
		if shards[i].next.TaskOutput != nil {
			tasks = slices.Grow(tasks, len(shards)-i)
			tasks = append(tasks, shards[i].next)
		}
	}
	return tasks
}

func (out *stateOutput) collectState(st *plan.State, shards []shardOutput, n int) {
	if !slices.ContainsFunc(shards, func(s shardOutput) bool { return s.changes > 0 }) {
		return // windows only closed, or an operator changed nothing
	}
	set := &state.WriteSet{State: st.Schema.Name, Shards: make([][]state.Write, n)}
	for i := range shards {
		s := &shards[i]
		if s.changes == 0 {
			continue
		}
		set.Shards[s.shard] = s.writes
		if s.spilled != nil {
			out.onDisk(set).Add(s.spilled.writes.Flush())
		}
		set.Writes += s.changes
		set.Digest += shardDigest(s.shard, s.changes, s.digest)
	}
	if hasOverlays(st) {
		out.addReadable(set)
	} else {
		out.add(set)
	}
}

// collectOperator collects an operator's timers, nodes, output and index.
func (out *stateOutput) collectOperator(p *plan.Process, shards []shardOutput, n int) {
	out.collectTimers(p.State.Schema.Name, shards, n)
	var output, nodes rowLog
	for i := range shards {
		s := &shards[i]
		if len(s.rows) > 0 && p.Output == nil {
			panic("exec: the operator of state " + p.State.Schema.Name + " writes to an output that it doesn't have")
		}
		output.adopt(n, s.shard, s.rows)
		nodes.adopt(n, s.shard, s.nodes)
		out.maps.add(s.maps...)
		for _, key := range s.expired {
			out.expire(p.Output.Schema.Name, key)
		}
	}
	if output != nil {
		set := output.writeSet(p.Output.Schema.Name)
		for i := range shards {
			replaceWrites(set, shards[i].stored)
		}
		out.addReadable(set)
	}
	if nodes != nil {
		out.include(nodes.writeSet(p.State.Schema.Name))
	}
	if set := out.indexWrites(cmp.Or(p.Index, p.State).Schema.Name, shards, n); set != nil {
		out.include(set)
	}
}

func (out *stateOutput) collectTimers(name string, shards []shardOutput, n int) {
	var mem arena
	put := func(key, val []byte) { out.timers.put(n, key, val) }
	for i := range shards {
		if timers := shards[i].timers; len(timers) > 0 {
			out.wakes.lower(name, timerRows(name, timers, &mem, put))
		}
	}
}
