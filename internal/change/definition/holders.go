package definition

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/over"
	"github.com/tridentd/tridentd/internal/plan"
)

// HoldersOf returns plan.Definition.Holders for a plan with the definition d. The result is never nil.
func HoldersOf(p *plan.Plan, d *plan.Definition) []plan.Holder {
	downstream := Downstream(p, d)
	all := []plan.Holder{}
	for _, e := range p.Exchanges {
		h, holds := holderOf(e)
		if !holds {
			continue
		}
		h.State = d.Roles.Owner(e.OwnState().Schema.Name)
		if h.IsJoin && h.IsUntimed && readsOnlyTables(d, h.State) { // it can always be filled from their rows
			continue
		}
		for _, i := range e.OwnState().TimeSources {
			h.Clocks = append(h.Clocks, p.Sources[i].ID)
		}
		slices.Sort(h.Clocks)
		h.States, h.Sinks = downstream(h.State)
		all = append(all, h)
	}
	return all
}

// Downstream returns a function that lists what depends on the owner of some states: the other states that the user has
// named, and the sinks. Both lists are sorted. d is the plan's definition.
func Downstream(p *plan.Plan, d *plan.Definition) func(owner string) (states, sinks []string) {
	inputsOfSinks := p.Report.SinkStates
	if p.InSQL { // the report describes the plans that the queries had before they took the stored ones
		inputsOfSinks = d.SinkOperators
	}
	index := sync.OnceValue(d.Dependents) // most pipelines have no holder
	return func(owner string) (states, sinks []string) {
		dependents := index()(owner)
		for _, name := range slices.Sorted(maps.Keys(dependents)) {
			if name != owner && d.Roles.Is(name, plan.RoleNamed) {
				states = append(states, name)
			}
		}
		isDependent := func(name string) bool { return dependents[d.Roles.Owner(name)] }
		for _, sink := range slices.Sorted(maps.Keys(inputsOfSinks)) {
			if slices.ContainsFunc(inputsOfSinks[sink], isDependent) {
				sinks = append(sinks, sink)
			}
		}
		return states, sinks
	}
}

func readsOnlyTables(d *plan.Definition, state string) bool {
	isStream := func(source string) bool { return !plandiff.IsTable(d, source) }
	return !slices.ContainsFunc(d.SourcesOf(d.State(state).Paths), isStream)
}

// holderOf describes what waits in an exchange. Stores have these texts, and compare them with those of later releases.
func holderOf(e *plan.Exchange) (_ plan.Holder, holds bool) {
	own := e.OwnState()
	if own == nil {
		return plan.Holder{}, false
	}
	if e.HasTimeWindows() {
		rows := e.Rows()
		h := plan.Holder{Item: "open session", Timing: fmt.Sprintf("gap %d, clock %d", rows.Gap, own.Clock), IsSensitive: true}
		if w := rows.Schema.Window; w != nil {
			timing := fmt.Sprintf("size %d, slide %d, offset %d, zone %q, clock %d", w.Size, w.Slide, w.Offset, w.Zone, own.Clock)
			h = plan.Holder{Item: "open window", Timing: timing}
		}
		return h, emitsOnlyClosed(rows)
	}
	switch op := e.NewOperator().(type) {
	case *keyedwindow.Count:
		timing := fmt.Sprintf("count %d, every %d", op.N, op.Every)
		return plan.Holder{Item: "open count window", Timing: timing, IsSensitive: true, IsUntimed: true}, emitsOnlyClosed(e.Rows())
	case *join.Interval:
		if op.Alone == [2]bool{} {
			return plan.Holder{Item: "waiting row", IsJoin: true}, true
		}
		// A row of an outer join has its result early if it finds a match.
		return plan.Holder{Item: op.WaitsWith(), Timing: joinTiming(op), IsSensitive: op.Pairs, IsJoin: true, Unmatched: op.Alone}, true
	case *join.Unbounded: // the other kinds correct their results instead
		return plan.Holder{Item: "stored row", IsUntimed: true, IsJoin: true}, op.AppendOnly || op.Semi && op.TTL == 0
	case plan.Waiting:
		if op.WaitsWith() == "" { // it is an inner join
			return plan.Holder{Item: "waiting row", IsJoin: true}, true
		}
		timing := fmt.Sprintf("clock %d, as of %t", own.Clock, own.AsOf != nil)
		return plan.Holder{Item: op.WaitsWith(), Timing: timing, IsSensitive: !waitsOnlyForItsTime(op, own)}, true
	}
	return plan.Holder{}, false
}

// waitsOnlyForItsTime reports whether an operator releases each row when the watermark passes that row's own time. An
// operator that it does not know is taken to be sensitive.
func waitsOnlyForItsTime(op plan.Waiting, own *plan.State) bool {
	if own.UserTimers { // only without a handler
		return own.Clock != plan.ClockEvent && len(own.AwaitedSources) == 0
	}
	_, isOver := op.(*over.Timed)
	return isOver || own.AsOf != nil
}

func emitsOnlyClosed(rows *plan.State) bool {
	return rows.Emit&plan.EmitCloses != 0 && rows.Emit&plan.EmitUpdates == 0
}

func joinTiming(j *join.Interval) string {
	switch {
	case j.Window != nil:
		return fmt.Sprintf("sides %v, window %v", j.Alone, *j.Window)
	case j.Between != nil:
		return fmt.Sprintf("sides %v, from %d to %d", j.Alone, j.Between.Lower, j.Between.Upper)
	}
	return fmt.Sprintf("sides %v, from %d to %d", j.Alone, -j.Within, j.Within)
}

// HasRead reports whether the store has read anything from a source.
func (c *Change) HasRead(source string) bool { return c.history.read[source] }

// RemainingSinksAfter names the sinks that depend on a state of the new pipeline, and that the previous one has had too.
func (c *Change) RemainingSinksAfter(state string) (sinks []string) {
	for _, s := range c.Plan.Sinks {
		existed := slices.ContainsFunc(c.Was.Flows, func(flow plan.Flow) bool { return flow.Name == plan.SinkFlow(s.Name) })
		if existed && c.Is.Lineage(c.Plan.Report.SinkStates[s.Name])[c.Is.Roles.Owner(state)] {
			sinks = append(sinks, s.Name)
		}
	}
	return sinks
}
