package compute

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Bounds are what the shards of an exchange must know about the batch as a whole.
type Bounds struct {
	Number       int       // the index of the exchange in Plan.Exchanges
	Closing      [][]byte  // the encoded starts of the windows to emit
	ClosingSpans []KeySpan // the key ranges of those windows
	Unchanged    [][]byte  // those of Closing that close with the rows that plan.EmitOnTime has sent before
	Unsent       [][]byte  // the encoded starts of the windows that emit their rows only when they close, in order
	Now          int64     // the operator's clock
	Horizon      int64     // see plan.ShardLoad
}

// Step is the turn of one exchange in a batch.
type Step struct {
	Bounds
	Job       *Job
	Tasks     []Task // the tasks of all earlier stages, in task order
	TimersDue bool   // a timer may fire by the hints, or the batch creates the row of a total or deletes keys

	announced []string // the encoded starts of the windows that get rows and were not open, if the state has plan.State.HidesOpen

	prior Past
	out   *stateOutput
}

// StepAhead returns the step of exchange i, which is not before the current one. tasks include all that have deltas for it.
func (p *Program) StepAhead(current *Step, i int, tasks []Task) Step {
	j := current.Job
	prior := current.prior
	out := current.out
	e, step := p.plan.Exchanges[i], Step{Bounds: Bounds{Number: i}, Job: j, Tasks: tasks, prior: prior, out: out}
	st := e.OwnState()
	var written map[string]struct{}
	if goesByDeltas(e) {
		written = startsFor(tasks, i, st.Schema.Name)
		if st.HidesOpen {
			written = expandAnnounced(st, prior.windows[st.Schema.Name], written)
			step.announced = slices.Sorted(maps.Keys(written))
		}
	}
	if emitsCloses(e) {
		known := prior.windows[st.Schema.Name]
		clock := p.operatorClock(j, st, prior.Times)
		if emitsOnTime(st) {
			step.Now = clock
			step.findDue(st, known, written)
			if len(step.Closing) > 1 {
				known = withWritten(st, known, written)
			}
		} else {
			step.Closing = closingWindows(st, clock, known, written)
		}
		if neverDrops(st.Schema.Window) {
			step.ClosingSpans = consecutiveSpans(st, step.Closing)
		} else {
			step.ClosingSpans = closingSpans(step.Closing, known)
		}
	}
	if _, folds := e.Kind.(*plan.Fold); folds && prior.windows[st.Schema.Name].hasUnsent(st) {
		step.findUnsent(st, prior.windows[st.Schema.Name], p.operatorClock(j, st, prior.Times))
	}
	if e.Process() != nil {
		step.Now = p.operatorClock(j, st, prior.Times)
		step.Horizon = horizon(step.Now, j.clockOf(st, out.times))
		alarm := e.Process().Alarm
		step.TimersDue = p.hasDueTimers(j, st, &prior.Carry) || alarm != nil && p.hasDueTimers(j, alarm, &prior.Carry)
	}
	step.TimersDue = step.TimersDue || e.Total != nil && !prior.hasTotals || j.deletedFrom(e) != nil
	return step
}

// startsFor returns the encoded starts of the windows for which tasks have deltas. exchange is the index of the one with
// the named state.
func startsFor(tasks []Task, exchange int, name string) map[string]struct{} {
	starts := map[string]struct{}{}
	for _, t := range tasks {
		if d := t.Deltas.For(exchange); d != nil {
			addStarts(starts, name, d)
		}
		if len(t.Feeds) > 0 {
			for _, start := range t.Feeds[exchange].Starts {
				starts[start] = struct{}{}
			}
		}
	}
	return starts
}

// horizonBatches is how many batches plan.ShardLoad.Horizon looks ahead.
const horizonBatches = 32

// horizon extrapolates a clock from its values at the start and the end of a batch.
func horizon(before, after int64) int64 {
	step := uint64(after - before)
	if before == txstate.NoTime || step > uint64(Never-max(after, 0))/horizonBatches {
		return Never
	}
	return after + int64(step)*horizonBatches
}

// operatorClock returns the time up to which the timers of a state fire, and its windows close.
func (p *Program) operatorClock(j *Job, st *plan.State, before *watermark.Times) int64 {
	if fixed, ok := p.FixedClocks[st.Schema.Name]; ok {
		return fixed
	}
	if len(j.HeldSinks) > 0 && slices.Contains(j.HeldSinks, p.SinkOf[st.Schema.Name]) {
		return plan.HeldClock
	}
	return j.clockOf(st, before)
}

// Change is what a share of a batch has written to one state in one step.
type Change struct {
	// Set has its rows only if they are needed to deliver them or to keep them as changes. For a map of an updater, it
	// has only the name and the digest.
	Set     *state.WriteSet
	Starts  []string // the encoded starts of the windows that it writes to
	Expired []string // see Writes.Expired; only with the rows
}

// PinExpired accounts for the memory of the expired keys in a change that the master has received. If they do not fit,
// space records the error.
func (c *Change) PinExpired(space *spill.Space) {
	account, size := space.Account(), 0
	for _, key := range c.Expired {
		size += expiredBytes(len(key))
	}
	account.PinDeferred(size, &expiredKeys)
}

// AddChanges completes a step that ran in shares, given their combined output, whose Wake is the least of their timer
// hints. Unless timers are due, shares without deltas need not have run.
func (p *Program) AddChanges(step *Step, shares ShareOutput) {
	out, wake := step.out, shares.Wake
	out.reads += shares.Reads
	out.spilledOnSlots = out.spilledOnSlots || shares.Spilled
	e := p.plan.Exchanges[step.Number]
	if e.Process() != nil {
		name := e.OwnState().Schema.Name
		if step.TimersDue {
			out.wakes.Set(name, wake)
		} else {
			out.wakes.lower(name, wake)
		}
	}
	for _, c := range shares.Changes {
		name := c.Set.State
		if hasMap(e, name) {
			out.maps.add(txstate.StateDigest{State: name, Writes: c.Set.Writes, Digest: c.Set.Digest})
			continue
		}
		out.include(c.Set)
		for _, key := range c.Expired {
			out.expire(name, []byte(key))
		}
		out.addStarts(name, c.Starts)
	}
}

// addStarts notes windows of a state that get rows, although the batch's write set may not show that.
func (out *stateOutput) addStarts(name string, starts []string) {
	if len(starts) == 0 {
		return
	}
	if out.starts == nil {
		out.starts = map[string][]string{}
	}
	out.starts[name] = append(out.starts[name], starts...)
}
