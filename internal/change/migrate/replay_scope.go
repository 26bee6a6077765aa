package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// replayScope is the part of a pipeline that a replay runs.
type replayScope struct {
	filled  []string        // the states whose rows the store takes
	needed  map[string]bool // the owners of those and of the scratch states
	sources []string
}

func (f *filling) replayScope() replayScope {
	fills := f.r.Fill
	s := replayScope{filled: fills.Replayed, needed: map[string]bool{}, sources: fills.Sources}
	for _, name := range slices.Concat(fills.Replayed, fills.Scratch) {
		s.needed[f.r.Roles.Owner(name)] = true
	}
	for _, e := range f.Plan.Exchanges {
		if p := e.Process(); p != nil && p.Shared != "" && s.fills(p.State) {
			s.needed[f.r.Roles.Owner(p.Shared)] = true
		}
	}
	return s
}

// fills reports whether the store takes the rows of a state, which may be nil.
func (s *replayScope) fills(st *plan.State) bool {
	return st != nil && slices.Contains(s.filled, st.Schema.Name)
}

// unreadSources names the sources outside the scope.
func (s *replayScope) unreadSources(p *plan.Plan) (names []string) {
	for _, source := range p.Sources {
		if !slices.Contains(s.sources, source.ID) {
			names = append(names, source.ID)
		}
	}
	return names
}

// unneededOperators names the exchanges and persists outside the scope. They could fail without the unread sources.
func (s *replayScope) unneededOperators(p *plan.Plan, d *plan.Definition) (names []string) {
	runs := map[string]bool{} // a step may have the name of a state, and both run if either is needed
	note := func(name, stored string) {
		names = append(names, name)
		runs[name] = runs[name] || s.needed[d.Roles.Owner(stored)] || d.State(stored) == nil
	}
	for _, e := range p.Exchanges {
		switch lookup, isLookup := e.Kind.(*plan.Lookup); {
		case e.Rows() != nil:
			note(e.Name, e.Rows().Schema.Name)
		case isLookup && lookup.Call == nil:
			note(e.Name, lookup.State)
		default:
			runs[e.Name] = true
		}
	}
	for _, persist := range p.Persists {
		note(persist.Name, persist.Schema.Name)
	}
	return slices.DeleteFunc(names, func(name string) bool { return runs[name] })
}
