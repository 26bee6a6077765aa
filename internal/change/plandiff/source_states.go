package plandiff

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// followSourceRenames extends the renames of streams in SQL to the keys that they remember for deduplication.
func (r *resolver) followSourceRenames() {
	for _, old := range slices.Sorted(maps.Keys(r.d.Sources)) {
		was, is := dedupOf(&r.was, old), dedupOf(&r.is, r.d.Sources[old])
		if was == nil || is == nil || !slices.Equal(was.Paths[0].Steps, is.Paths[0].Steps) {
			continue
		}
		if name := was.Schema.Name; r.holds(name) && !r.leaves(name) {
			r.d = r.d.clone()
			r.d.Rename[name] = is.Schema.Name
		}
	}
}

// dedupOf returns the state that deduplicates a stream in SQL, or nil.
func dedupOf(d *plan.Definition, source string) *plan.StateDefinition {
	for i, s := range d.States {
		if isDedup(d, s.Schema.Name) && len(pathsFrom(s.Paths, source)) > 0 {
			return &d.States[i]
		}
	}
	return nil
}

// isDedup reports whether a state deduplicates a stream in SQL. No other operator can begin without earlier input.
func isDedup(d *plan.Definition, name string) bool {
	s := d.State(name)
	return s != nil && d.Roles.Is(name, plan.RoleOperator) && !s.NeedsAllInput
}

// keepsDedup reports whether a state belongs to a dedup that keeps its keys although its readers are filled. Without all
// input it would forget keys, and then pass their duplicates on.
func (r *resolver) keepsDedup(name string) bool {
	owner := r.roles.Owner(name)
	return (r.d.FromInput || len(r.d.StartEmpty) > 0) && isDedup(&r.is, owner) && r.was.State(owner) != nil
}

// isAcceptedDedup reports whether a state is a dedup that applies to an existing reader only from now on. A fill of that
// reader from stored rows must then not require the stream.
func (r *resolver) isAcceptedDedup(name, reader string) bool {
	return r.d.Accept && isDedup(&r.is, name) && r.was.State(reader) != nil
}
