package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// StoredHolders returns the holders of the previous pipeline. Release 250828ac and earlier ones did not store them, so
// for those they are inferred. now has the holders of the new pipeline, and r says which states they continue.
func (c *Change) StoredHolders(now []plan.Holder, r *plandiff.Resolution) []plan.Holder {
	if c.Was.Holders != nil {
		return c.Was.Holders
	}
	if stored := c.compileStored(); stored != nil {
		return HoldersOf(stored, new(Of(stored)))
	}
	var all []plan.Holder
	for i := range c.Was.States {
		was := &c.Was.States[i]
		name := r.NewName(was.Schema.Name)
		at := slices.IndexFunc(now, func(h plan.Holder) bool { return h.State == name })
		switch {
		case at >= 0:
			h := now[at]
			h.State = was.Schema.Name
			if !hasSameLastStep(was, c.Is.State(name)) {
				h.Timing = "unknown"
				h.IsUntimed = c.Was.Companion(h.State, plan.RoleOpen) != nil // it may have had count windows
			}
			h.Clocks = lists.Map(h.Clocks, r.OldSource)
			if len(c.Was.SourcesOf(was.Paths)) != len(c.Is.SourcesOf(c.Is.State(name).Paths)) {
				h.Clocks = c.Was.SourcesOf(was.Paths)
			}
			h.States = c.formerStates(was, now[at], r)
			h.Sinks = c.formerSinks(was, now[at])
			all = append(all, h)
		case c.mayHaveHeld(was) && !r.Keeps(name):
			all = append(all, c.removedHolder(was, r))
		}
	}
	return all
}

// formerStates names the stored states that a holder has fed. They are those that it feeds now, unless the paths show
// that one has joined or left it.
func (c *Change) formerStates(was *plan.StateDefinition, now plan.Holder, r *plandiff.Resolution) (names []string) {
	for i := range c.Was.States {
		reader := &c.Was.States[i]
		name := r.NewName(reader.Schema.Name)
		fed := slices.Contains(now.States, name)
		if is := c.Is.State(name); is != nil {
			if showed := plan.ShowsReading(reader, was); showed != plan.ShowsReading(is, c.Is.State(now.State)) {
				fed = showed
			}
		}
		if fed {
			names = append(names, reader.Schema.Name)
		}
	}
	return names
}

// formerSinks is formerStates for the sinks.
func (c *Change) formerSinks(was *plan.StateDefinition, now plan.Holder) (names []string) {
	for _, flow := range c.Was.Flows {
		kind, name := flow.Subject()
		at := slices.IndexFunc(c.Is.Flows, func(f plan.Flow) bool { return f.Name == flow.Name })
		if kind != plandiff.Sink || at < 0 {
			continue
		}
		fed := slices.Contains(now.Sinks, name)
		if showed := plantext.SinkNames(flow.Text, was.Schema.Name); showed != plantext.SinkNames(c.Is.Flows[at].Text, now.State) {
			fed = showed
		}
		if fed {
			names = append(names, name)
		}
	}
	return names
}

// hasSameLastStep reports whether two versions of a state have the same windows or, without windows, the same operator.
func hasSameLastStep(was, is *plan.StateDefinition) bool {
	if a, b := was.Schema.Window, is.Schema.Window; a != nil || b != nil {
		return a != nil && b != nil && a.Size == b.Size && a.Slide == b.Slide && a.Offset == b.Offset && a.Zone == b.Zone &&
			a.Calendar == b.Calendar
	}
	return plandiff.LastStep(was) == plandiff.LastStep(is)
}

// mayHaveHeld reports whether results can wait in a stored state, as far as its schema and its companions show that.
func (c *Change) mayHaveHeld(was *plan.StateDefinition) bool {
	name := was.Schema.Name
	has := func(role plan.Role) bool { return c.Was.Companion(name, role) != nil }
	hasWindows := was.Schema.Window != nil && c.Was.Roles.Is(name, plan.RoleNamed) || has(plan.RoleOpen)
	mayBeOver := was.Schema.Kind == "opaque" && has(plan.RoleIndex)
	return hasWindows || mayBeOver || has(plan.RoleTimers) || c.Was.Roles.Is(name, plan.RoleJoin)
}

// removedHolder describes an operator in YAML or Go that the change removes or replaces. It may have fed any sink that is
// not known to lack one of its sources, and any state of those sources whose steps have changed.
func (c *Change) removedHolder(was *plan.StateDefinition, r *plandiff.Resolution) plan.Holder {
	h := plan.Holder{State: was.Schema.Name, Item: "waiting row"}
	if !c.Was.Roles.Is(h.State, plan.RoleJoin) { // so that no join counts as its replacement
		h.Timing = "unknown"
	}
	h.IsUntimed = c.Was.Companion(h.State, plan.RoleOpen) != nil // it may have had count windows
	for _, f := range c.Was.Flows {
		kind, name := f.Subject()
		if kind == plandiff.Sink && (len(f.Sources) == 0 || includes(f.Sources, plan.SourcesOf(was.Paths))) {
			h.Sinks = append(h.Sinks, name)
		}
	}
	for i := range c.Was.States {
		s := &c.Was.States[i]
		name := s.Schema.Name
		// A stored definition records the joins before a state, but not the windows whose results it reads.
		mayFollow := c.Was.Roles.Is(name, plan.RoleNamed) && includes(plan.SourcesOf(s.Paths), plan.SourcesOf(was.Paths)) &&
			hasOtherSteps(s, c.Is.State(r.NewName(name)))
		if name != h.State && (mayFollow || c.Was.Lineage([]string{name})[h.State]) {
			h.States = append(h.States, name)
		}
	}
	return h
}

// hasOtherSteps reports whether a state remains, and gets its rows through other steps than before.
func hasOtherSteps(was, is *plan.StateDefinition) bool {
	same := func(a, b plan.Path) bool { return slices.Equal(a.Steps, b.Steps) }
	return is != nil && !slices.EqualFunc(was.Paths, is.Paths, same)
}
