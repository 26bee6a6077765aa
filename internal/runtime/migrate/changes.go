package migrate

import (
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// ChangedAtStart names the tables, views, states and sinks that a start of p adds, changes or removes. It names none if
// the start applies a declared migration, which only a newer version can have. p must have passed AtStart.
func ChangedAtStart(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (subjects []string, _ error) {
	if differs, err := definition.Differs(ctx, db, p); !differs {
		return nil, err
	}
	r, err := Options{Automatic: p.AutoMigration, reloading: true, describing: true}.resolve(ctx, p, db)
	if err != nil || r.declared {
		return nil, err
	}
	for _, c := range r.visibleChanges() {
		subjects = append(subjects, c.subject)
	}
	slices.Sort(subjects)
	return slices.Compact(subjects), nil
}

// changes returns Result.Changes.
func (r *resolution) changes() (lines []string) {
	for _, c := range r.visibleChanges() {
		lines = append(lines, c.subject+": "+c.effect)
	}
	return lines
}

// visibleChange says what happens to one part of the pipeline.
type visibleChange struct{ subject, effect string }

// visibleChanges leaves out the states that users have not named.
func (r *resolution) visibleChanges() (all []visibleChange) {
	c := r.change
	said := map[string]bool{}
	for _, s := range c.Wording().Steps(r.Steps) {
		isCompanion := s.Kind == plandiff.State && r.Roles.IsCompanion(s.Subject)
		change := visibleChange{s.What(), describeStep(&s)}
		if !isCompanion && !slices.Contains(all, change) {
			all = append(all, change)
			said[s.What()] = true
		}
	}
	for _, d := range plandiff.CompareFlows(c.Was, c.Is) {
		kind, _ := plan.SubjectOf(d.Flow)
		implied := c.Plan.InSQL && kind != plandiff.Sink && kind != "index"
		if !implied && !said[d.Name] {
			all = append(all, visibleChange{d.Name, d.Aspect})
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
	case plandiff.ActionRename, plandiff.ActionRenameSource, plandiff.ActionRenameMap:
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
