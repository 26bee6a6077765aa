package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// HoldersOf returns plan.Definition.Holders for a plan with the definition d. The result is never nil.
func HoldersOf(p *plan.Plan, d *plan.Definition) []plan.Holder {
	downstream := p.Downstream(d)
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

func readsOnlyTables(d *plan.Definition, state string) bool {
	isStream := func(source string) bool { return !plandiff.IsTable(d, source) }
	return !slices.ContainsFunc(d.SourcesOf(d.State(state).Paths), isStream)
}

// HasRead reports whether the store has read anything from a source.
func (c *Change) HasRead(source string) bool { return c.history.read[source] }

// RemainingSinksAfter names the sinks that depend on a state of the new pipeline, and that the previous one has had too.
func (c *Change) RemainingSinksAfter(state string) []string {
	_, sinks := c.Plan.Downstream(&c.Is)(state)
	return slices.DeleteFunc(sinks, func(name string) bool { return !c.Was.HasSink(name) })
}
