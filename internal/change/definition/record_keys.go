package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// RebuiltWithTombstones returns the states that must be rebuilt when those in filled are computed from the input. A
// table that now treats old tombstones differently gets different rows, so every state downstream of it must be rebuilt
// too.
func (c *Change) RebuiltWithTombstones(filled []string) []string {
	var sources []string
	for _, is := range c.Is.Sources {
		old := sourceIn(&c.Was, is.Name)
		mayDiffer := plan.ChecksKeys(is) && !plan.ChecksKeys(old) || is.Setting(plan.DeclaredKeys) != ""
		if c.Was.FeedsState(is.Name) && mayDiffer && slices.Contains(filled, is.Name) {
			sources = append(sources, is.Name)
		}
	}
	if sources == nil {
		return nil
	}
	var states []string
	isFed := func(w plan.Path) bool { return len(w.Steps) > 0 && slices.Contains(sources, w.Source) }
	for _, s := range c.Is.States {
		if c.Was.State(s.Schema.Name) != nil && slices.ContainsFunc(s.Paths, isFed) {
			states = append(states, c.Is.Roles.Owner(s.Schema.Name))
		}
	}
	return plandiff.RebuildNames(&c.Was, &c.Is, states)
}
