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
