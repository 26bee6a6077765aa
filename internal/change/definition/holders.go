package definition

import (
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// HoldersOf returns plan.Definition.Holders for a plan with the definition d. The result is never nil.
func HoldersOf(p *plan.Plan, d *plan.Definition) []plan.Holder {
	downstream := Downstream(p, d)
	all := []plan.Holder{}
	for _, e := range p.Exchanges {
		h, holds := e.Holder()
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

// HasRead reports whether the store has read anything from a source.
func (c *Change) HasRead(source string) bool { return c.history.read[source] }

// RemainingSinksAfter names the sinks that depend on a state of the new pipeline, and that the previous one has had too.
func (c *Change) RemainingSinksAfter(state string) []string {
	_, sinks := Downstream(c.Plan, &c.Is)(state)
	return slices.DeleteFunc(sinks, func(name string) bool { return !c.Was.HasSink(name) })
}
