package compute

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Share is the part of a batch that one slot of a cluster computes: some of its ranges, and some shards of each
// exchange. The caller moves the deltas between shares. Its methods are called one after the other.
type Share struct {
	stages *Stages
	job    *Job
	prior  Past
	out    stateOutput
}

// ShareOutput is what a share has produced in one step.
type ShareOutput struct {
	Tasks   []Task
	Changes []Change // valid until the next step
	Wake    int64    // for an operator, a time before which none of the share's timers fires
	Reads   int64    // see Span.Reads
	Spilled bool     // a part of the share is on disk
}

// NewShare returns an empty share.
func (s *Stages) NewShare() *Share {
	return &Share{stages: s, out: stateOutput{Writes: Writes{Overlays: Overlays{}}}}
}

// Begin sets the share's job. before holds the previous batch's event times.
func (s *Share) Begin(j *Job, before *watermark.Times) {
	s.job = j
	s.prior.Times = before
	s.out.space = j.Space
}

// Follow sets what the next step reads besides the store: the shares of the batches that the store does not hold yet,
// oldest first. wakes are the timer hints of the store.
func (s *Share) Follow(wakes Wakes, earlier []*Share) {
	s.prior.Wakes, s.prior.Overlays = wakes, nil
	for _, e := range earlier {
		s.prior.Wakes = e.out.wakes.Wakes
		s.prior.Overlays = append(s.prior.Overlays, e.out.Overlays)
	}
	slices.Reverse(s.prior.Overlays)
	if s.out.wakes.Wakes == nil { // exchanges without work leave their hints as they are
		s.out.wakes = s.stages.EditWakes(s.prior.Wakes)
	}
}

// RunRanges runs the source stage over some of the job's ranges, which it reads from input.
func (s *Share) RunRanges(ctx context.Context, ranges []batch.Range, input RangeReader) ([]Task, error) {
	stages := *s.stages
	stages.input = input
	return stages.runRanges(ctx, s.job, ranges, s.prior.Times)
}

// RunShards runs those shards of an exchange that the share owns. deltas are in task order. It also returns the rows of
// closing windows. The caller collects these from all shares and passes them to EmitClosed of a single share.
func (s *Share) RunShards(
	ctx context.Context, b Bounds, deltas []*plan.Deltas, owns func(shard int) bool,
) (_ ShareOutput, closed []iter.Seq2[[]state.Write, error], _ error) {
	in, err := s.stages.inputOf(ctx, &Step{Bounds: b, Job: s.job, prior: s.prior, out: &s.out}, deltas)
	if err != nil {
		return ShareOutput{}, nil, err
	}
	in.spilled = exchange.Runs(s.job.Space, in.deltas)
	shards := slices.DeleteFunc(in.busyShards(s.stages.Shards, nil), func(o shardOutput) bool { return !owns(o.shard) })
	out, err := s.run(ctx, in, shards)
	for i := range shards {
		if spilled := shards[i].spilled; spilled != nil {
			closed = append(closed, spill.Pieces([]*spill.Run{spilled.closed.Flush()}, 0))
		} else if len(shards[i].closed) > 0 {
			closed = append(closed, onePiece(shards[i].closed))
		}
	}
	return out, closed, err
}

// RunLookups runs the tasks of an in-order exchange. deltas has an element for each of the batch's tasks that has deltas
// for it, which is nil for those of other shares. found holds all rows that the tasks read.
func (s *Share) RunLookups(ctx context.Context, exchange int, deltas []*plan.Deltas, found *state.WriteSet) (ShareOutput, error) {
	in := s.input(exchange)
	in.deltas = deltas
	in.showOnly(found)
	return s.run(ctx, in, slices.DeleteFunc(in.busyShards(0, nil), func(o shardOutput) bool { return deltas[o.shard] == nil }))
}

func (s *Share) input(exchange int) *shardInput {
	return &shardInput{
		Bounds: Bounds{Number: exchange}, job: s.job, exchange: s.stages.plan.Exchanges[exchange],
		times: s.prior.Times, visible: s.out.visible(s.prior),
	}
}

func (s *Share) run(ctx context.Context, in *shardInput, shards []shardOutput) (out ShareOutput, _ error) {
	release, err := s.stages.openViews(in, s.prior)
	if err != nil {
		return out, err
	}
	defer release()
	if len(shards) > 0 {
		err = s.stages.runShards(ctx, in, shards)
	}
	s.job.showPeeks(shards)
	if err != nil {
		return out, err
	}
	e := in.exchange
	out.Tasks = s.out.collect(e, shards, s.stages.Shards)
	out.Changes, out.Reads = s.changesOf(e), s.out.takeReads()
	if e.Process() != nil {
		out.Wake, _ = s.out.wakes.Of(e.OwnState().Schema.Name)
	}
	out.Spilled = s.job.Space.Written() > 0
	return out, s.job.Space.Err()
}

// changesOf describes what an exchange has just written, and adds its timers to the write sets.
func (s *Share) changesOf(e *plan.Exchange) (all []Change) {
	add := func(set *state.WriteSet, windowed bool) {
		if set == nil {
			return
		}
		c := Change{Set: &state.WriteSet{State: set.State, Writes: set.Writes, Digest: set.Digest}}
		if windowed {
			c.Starts = slices.Sorted(maps.Keys(startsOf(set)))
		}
		if s.stages.shipsRows(set.State) {
			c.Set.Shards, c.Set.Spilled = slices.Clone(set.Shards), set.Spilled
			c.Expired = slices.Sorted(maps.Keys(s.out.Expired[set.State]))
		}
		all = append(all, c)
	}
	for _, st := range StatesOf(e) {
		add(s.out.SetOf(st.Schema.Name), st.Schema.Window != nil)
	}
	for _, d := range s.out.maps {
		if hasMap(e, d.State) {
			all = append(all, Change{Set: &state.WriteSet{State: d.State, Writes: d.Writes, Digest: d.Digest}})
		}
	}
	if timers := s.out.timerSet(s.stages.Shards); timers != nil {
		add(timers, false)
		s.out.include(timers)
	}
	s.out.timers, s.out.timerRuns = nil, nil
	return all
}

// shipsRows reports whether the master needs the rows that slots write to a state, to deliver or keep them, to hold a
// sink or to pause a stream.
func (p *Program) shipsRows(name string) bool {
	isGuarded := func(e *plan.Exchange) bool { return e.Guard() != nil }
	return p.plan.Ledger.Changes ||
		p.plan.Roles().Is(name, plan.RoleFailures) && (len(p.SinkOf) > 0 || slices.ContainsFunc(p.plan.Exchanges, isGuarded)) ||
		slices.ContainsFunc(p.plan.Sinks, func(s *plan.Sink) bool { return p.plan.SinkTraits[s.Name].SharedRows == name }) ||
		slices.ContainsFunc(p.plan.ExternalStates, func(o *plan.ExternalState) bool { return o.Schema.Name == name })
}

// EmitClosed runs the stage after an exchange over the rows of closing windows from all shares.
func (s *Share) EmitClosed(ctx context.Context, exchange int, rows *spill.SortBuffer) (tasks []Task, _ error) {
	var parts []pieces
	if runs := rows.Runs(); runs != nil {
		parts = s.stages.cutSpilledClosed(s.job.Space, runs)
	} else {
		var sorted []state.Write
		for _, row := range rows.All() {
			sorted = append(sorted, row.Write())
		}
		parts = s.stages.cutClosed(sorted)
	}
	shards, err := s.stages.runClosed(ctx, s.input(exchange), parts)
	s.job.showPeeks(shards)
	if err != nil {
		return nil, err
	}
	for i := range shards {
		tasks = append(tasks, shards[i].next)
	}
	return tasks, nil
}

// Reader reads the share's rows of a state, as the exchanges so far have left them.
func (s *Share) Reader(name string) state.Reader {
	return s.stages.readers(s.out.visible(s.prior), new(int64))(name) // the slot that asks counts the read
}

// DropWindows removes the share's rows of the windows with the given encoded starts from a state.
func (s *Share) DropWindows(name string, starts [][]byte) {
	kept := slices.ContainsFunc(s.stages.Windowed, func(st *plan.State) bool { return st.Schema.Name == name && hasOverlays(st) })
	s.out.dropWindows(name, starts, kept, s.stages.Shards)
}

// Finish returns the share's write sets, sorted by state, and the timer hints that it leaves.
func (s *Share) Finish() (sets []*state.WriteSet, wakes Wakes) {
	slices.SortFunc(s.out.Sets, byState)
	return s.out.Sets, s.out.wakes.Finished()
}

// Summarize describes the deltas of a task for a process that does not get them. That process expects an element for
// each exchange and each sink.
func (p *Program) Summarize(t *Task) {
	if t.Sinks == nil {
		t.Sinks = make([][]sink.Record, len(p.plan.Sinks))
	}
	t.Feeds = make([]DeltaSummary, len(p.plan.Exchanges))
	for _, d := range t.Deltas {
		t.Feeds[d.To] = DeltaSummary{Deltas: d.Len(), Bytes: d.Bytes()}
		if e := p.plan.Exchanges[d.To]; goesByDeltas(e) {
			starts := map[string]struct{}{}
			addStarts(starts, e.OwnState().Schema.Name, d.Deltas)
			t.Feeds[d.To].Starts = slices.Sorted(maps.Keys(starts))
		}
	}
}
