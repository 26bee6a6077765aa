package exec

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// share is the part of a batch that one slot of a cluster computes: some of its ranges, and some shards of each
// exchange. The caller moves the deltas between shares. Its methods are called one after the other.
type share struct {
	stages *stages
	job    *job
	prior  past
	out    stateOutput
}

// shareOutput is what a share has produced in one step.
type shareOutput struct {
	tasks   []task
	changes []slotChange
	wake    int64 // of an operator: the hint for the share's timers
}

// newShare returns an empty share.
func (s *stages) newShare() *share {
	return &share{stages: s, out: stateOutput{writes: writes{overlays: overlays{}, summed: true}}}
}

// begin sets the share's job. before holds the previous batch's event times.
func (s *share) begin(j *job, before *times) { s.job, s.prior.times = j, before }

// follow sets what the next step reads besides the store: the shares of the batches that the store does not hold yet,
// oldest first. wakes are the timer hints of the store.
func (s *share) follow(wakes map[string]int64, earlier []*share) {
	s.prior.wakes, s.prior.overlays = wakes, nil
	for _, e := range earlier {
		s.prior.wakes, s.prior.overlays = e.out.wakes, append(s.prior.overlays, e.out.overlays)
	}
	slices.Reverse(s.prior.overlays)
	if s.out.wakes == nil { // exchanges without work leave their hints as they are
		s.out.wakes = map[string]int64{}
		maps.Copy(s.out.wakes, s.prior.wakes)
	}
}

// runRanges runs the source stage over some of the job's ranges.
func (s *share) runRanges(ctx context.Context, ranges []batch.Range) ([]task, error) {
	return s.stages.runRanges(ctx, s.job, ranges, s.prior.times)
}

// runShards runs those shards of an exchange that the share owns. deltas are in task order. It also returns the rows of
// closing windows, which one share must pass to emitClosed for all.
func (s *share) runShards(
	ctx context.Context, b bounds, deltas []*plan.Deltas, owns func(shard int) bool,
) (_ shareOutput, closed [][]state.Write, _ error) {
	in, err := s.stages.inputOf(ctx, &step{bounds: b, job: s.job, prior: s.prior, out: &s.out}, deltas)
	if err != nil {
		return shareOutput{}, nil, err
	}
	shards := slices.DeleteFunc(in.busyShards(s.stages.shards), func(o shardOutput) bool { return !owns(o.shard) })
	out, err := s.run(ctx, in, shards)
	for i := range shards {
		closed = append(closed, shards[i].closed)
	}
	return out, closed, err
}

// runLookups runs the tasks of an in-order exchange. deltas has an element for each of the batch's tasks that has deltas
// for it, which is nil for those of other shares. found holds the rows that the tasks read.
func (s *share) runLookups(ctx context.Context, exchange int, deltas []*plan.Deltas, found rowWriter) (shareOutput, error) {
	in := s.input(exchange)
	in.deltas, in.visible = deltas, []overlays{{in.exchange.Reads: &overlay{shards: found.sorted()}}}
	return s.run(ctx, in, slices.DeleteFunc(in.busyShards(0), func(o shardOutput) bool { return deltas[o.shard] == nil }))
}

func (s *share) input(exchange int) *shardInput {
	return &shardInput{job: s.job, exchange: s.stages.plan.Exchanges[exchange], times: s.prior.times, visible: s.out.visible(s.prior)}
}

func (s *share) run(ctx context.Context, in *shardInput, shards []shardOutput) (out shareOutput, _ error) {
	release, err := s.stages.openViews(in, s.prior)
	if err != nil {
		return out, err
	}
	defer release()
	if len(shards) > 0 {
		err = s.stages.runShards(ctx, in, shards)
	}
	if s.job.peeks.showShards(shards); err != nil {
		return out, err
	}
	e := in.exchange
	out.tasks = s.out.collect(e, shards, s.stages.shards)
	if out.changes = s.changesOf(e); e.Operator != nil {
		out.wake = s.out.wakes[e.State.Schema.Name]
	}
	return out, nil
}

// changesOf describes what an exchange has just written, and adds its timers to the write sets.
func (s *share) changesOf(e *plan.Exchange) (all []slotChange) {
	add := func(set *state.WriteSet, windowed bool) {
		if set == nil {
			return
		}
		c := slotChange{set: &state.WriteSet{State: set.State, Writes: set.Writes, Digest: set.Digest}}
		if windowed {
			c.starts = slices.Sorted(maps.Keys(startsOf(set)))
		}
		if s.stages.shipsRows(set.State) {
			c.set.Shards, c.expired = slices.Clone(set.Shards), slices.Sorted(maps.Keys(s.out.expired[set.State]))
		}
		all = append(all, c)
	}
	for _, st := range statesOf(e) {
		add(s.out.setOf(st.Schema.Name), st.Schema.Window != nil)
	}
	if timers := s.out.timers.writeSet(TimersState, true); timers != nil {
		add(timers, false)
		s.out.include(timers)
	}
	s.out.timers = nil
	return all
}

// shipsRows reports whether the master needs the rows that slots write to a state, to deliver them or to keep them.
func (p *program) shipsRows(name string) bool {
	return p.plan.Ledger.Changes ||
		slices.ContainsFunc(p.plan.Outside, func(o *plan.Outside) bool { return o.Schema.Name == name })
}

// emitClosed runs the stage after an exchange over the rows of closing windows from all shares.
func (s *share) emitClosed(ctx context.Context, exchange int, rows []state.Write) (tasks []task, _ error) {
	shards, err := s.stages.emitClosed(ctx, s.input(exchange), []shardOutput{{closed: rows}})
	if s.job.peeks.showShards(shards); err != nil {
		return nil, err
	}
	for i := range shards {
		tasks = append(tasks, shards[i].next)
	}
	return tasks, nil
}

// reader reads the share's rows of a state, as the exchanges so far have left them.
func (s *share) reader(name string) state.Reader {
	return s.stages.readers(s.out.visible(s.prior))(name)
}

// dropWindows removes the share's rows of the windows with the given encoded starts from a state.
func (s *share) dropWindows(name string, starts [][]byte) {
	kept := slices.ContainsFunc(s.stages.windowed, func(st *plan.State) bool { return st.Schema.Name == name && hasOverlays(st) })
	s.out.dropWindows(name, starts, kept, s.stages.shards)
}

// finish returns the share's write sets, sorted by state, and the timer hints that it leaves.
func (s *share) finish() (sets []*state.WriteSet, wakes map[string]int64) {
	slices.SortFunc(s.out.sets, byState)
	return s.out.sets, s.out.wakes
}

// summarize describes the deltas of a task for a process that does not get them.
func (p *program) summarize(t *task) {
	t.feeds = make([]deltaSummary, len(p.plan.Exchanges))
	for i, d := range t.Deltas {
		t.feeds[i] = deltaSummary{deltas: d.Len(), bytes: d.Bytes()}
		if e := p.plan.Exchanges[i]; emitsCloses(e) && d.Len() > 0 {
			starts := map[string]struct{}{}
			addStarts(starts, e.State.Schema.Name, d)
			t.feeds[i].starts = slices.Sorted(maps.Keys(starts))
		}
	}
}
