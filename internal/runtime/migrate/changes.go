package migrate

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// changes returns Result.Changes. It leaves out the states that users have not named.
func (r *resolution) changes() (all []string) {
	c := r.change
	said := map[string]bool{}
	for _, s := range c.Wording().Steps(r.Steps) {
		isCompanion := s.Kind == plandiff.State && r.Roles.IsCompanion(s.Subject)
		if line := s.What() + ": " + describeStep(&s); !isCompanion && !slices.Contains(all, line) {
			all = append(all, line)
			said[s.What()] = true
		}
	}
	for _, d := range plandiff.CompareFlows(c.Was, c.Is) {
		kind, _ := plan.SubjectOf(d.Flow)
		implied := c.Plan.IsSQL() && kind != plandiff.Sink && kind != "index"
		if !implied && !said[d.Name] {
			all = append(all, d.Name+": "+d.Aspect)
		}
	}
	return all
}

// describeStep says what a step does to its subject.
func describeStep(s *plandiff.Step) string {
	switch s.Action {
	case plandiff.ActionBegin:
		return "added"
	case plandiff.ActionBackfill:
		return "added, and " + s.Means
	case plandiff.ActionRebuild:
		return "changed, and " + s.Means
	case plandiff.ActionDrop:
		return "removed with its rows"
	case plandiff.ActionKeep:
		if kind := s.Difference.Kind; kind == plandiff.Source || kind == plandiff.Table {
			return "removed; what is stored of it is kept"
		}
		return "removed; its rows are kept until you drop them"
	case plandiff.ActionRename, plandiff.ActionRenameSource:
		return "renamed to " + s.Name
	case plandiff.ActionApply, plandiff.ActionAccept:
		return strings.TrimSuffix(describeAspect(s.Difference)+"; "+s.Means, "; ")
	}
	return s.Means
}

// describeAspect says what differs. If a difference has no old or new value, its Aspect is already a full description.
func describeAspect(d *plandiff.Difference) string {
	if d.Was == "" && d.Is == "" {
		return d.Aspect
	}
	return d.Aspect + " changed"
}
