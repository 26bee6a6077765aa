package timing

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// A drain closes all windows in event time at the end of a bounded run (docs/adr/0017). One batch raises the watermarks,
// and the next closes the windows. That repeats if their results open other windows.
//
// A plan with plan.State.UserTimers cannot wait until nothing is open or due: each advance of a clock may fire a timer
// that sets the next one, or whose result opens the next window. Its states therefore take turns in the order of the
// plan, and each raises the watermarks once. That releases all that was waiting when the drain began, and the
// consequences downstream.

// drainTurn identifies a turn. The state of a plan.Buffering operator has two, and the first is for its input.
type drainTurn struct {
	state *plan.State
	kind  string
}

// resumeDrain stops batch time at the beginning of a drain that takes turns.
func (m *Machine) resumeDrain(batchTime time.Time) {
	hasUserTimers := func(e *plan.Exchange) bool { return e.OwnState() != nil && e.OwnState().UserTimers }
	if m.end.turns == nil && slices.ContainsFunc(m.cfg.Plan.Exchanges, hasUserTimers) {
		m.end.turns = map[drainTurn]int64{}
		m.end.goal.Time = batchTime
	}
}

// drain lists the watermarks that the next batch raises. If there are none, the drain has ended.
func (m *Machine) drain(v *View, open []Open) (raised []batch.Advance) {
	if len(open) == 0 {
		m.end.nothingOpenAt = new(v.Txid)
	}
	if m.end.turns != nil {
		open = m.nextTurn(v, open)
	}
	for _, s := range m.timed {
		to := v.Times.Marks[s.index]
		for _, o := range open {
			if o.State.Clock == plan.ClockEvent && slices.Contains(o.State.TimeSources, s.index) {
				to = max(to, o.Until)
			}
		}
		if to > v.Times.Marks[s.index] {
			raised = append(raised, batch.Advance{Source: s.ID, Time: to})
		}
	}
	if len(raised) == 0 {
		m.end.phase = Drained
	}
	return raised
}

// nextTurn returns the first open state whose turn is not over, if any. A turn is over when the watermarks have reached
// the time that the state needed when its turn came.
func (m *Machine) nextTurn(v *View, open []Open) []Open {
	for _, e := range m.cfg.Plan.Exchanges {
		for _, o := range open {
			belongs := o.State == e.OwnState() || o.State == e.OutputState() || o.State == e.IndexState()
			if !belongs || o.State.Clock != plan.ClockEvent {
				continue
			}
			turn := drainTurn{o.State, o.Kind}
			if _, hasBegun := m.end.turns[turn]; !hasBegun {
				m.end.turns[turn] = o.Until
			}
			o.Until = m.end.turns[turn]
			if o.Until > v.Times.Least(o.State.TimeSources) {
				return []Open{o}
			}
		}
	}
	return nil
}

// FoundNothingOpen reports whether the drain has found nothing open after a batch, not even future rows.
func (m *Machine) FoundNothingOpen(txid batch.Txid) bool {
	return m.end.nothingOpenAt != nil && *m.end.nothingOpenAt == txid
}
