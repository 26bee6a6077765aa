package definition

import (
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
)

// queriesOn returns the plan in which each SQL query that has not changed keeps the plan that the store has for it.
func queriesOn(f *Facts, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	if !p.InSQL {
		return p, nil
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return nil, err
	}
	kept, err := c.keepingQueries(nil)
	if err != nil || kept == p || !f.hasRun() {
		return kept, err
	}
	return kept, c.warnOfFailingPlans(f.ctx, f.db, kept, log)
}

// keepingQueries returns the plan with the stored plans of its queries, except those that are rebuilt, outlived or faulty.
func (c *Change) keepingQueries(rebuilt []string) (*plan.Plan, error) {
	rebuilt = slices.Concat(plandiff.ShortNames(&c.Is, rebuilt), plandiff.PartsOf(&c.Is, rebuilt))
	choices := c.Plan.Choices
	queries, layers := c.Was.QueriesWithReturning()
	faulty := c.faultyQueries()
	choices.QueryPlans = slices.DeleteFunc(queries, func(q plan.QueryPlan) bool {
		return slices.Contains(rebuilt, q.Name) || faulty[q.Name] != ""
	})
	choices.QueryPlans = c.withEditedStreams(choices.QueryPlans)
	choices.Joins = c.joinLayout(rebuilt)
	choices.KeptEmptyTexts = c.keptEmptyTexts
	choices.Separate = slices.DeleteFunc(slices.Clone(c.Was.Separate), func(name string) bool {
		return slices.Contains(rebuilt, name)
	})
	choices.QueryPlans = append(choices.QueryPlans, layers...)
	p, err := c.Plan.Compile(choices)
	if err != nil {
		return nil, err
	}
	if readers := c.strandedReaders(p, rebuilt); readers != nil {
		choices.QueryPlans = slices.DeleteFunc(slices.Clone(choices.QueryPlans), func(q plan.QueryPlan) bool {
			return slices.Contains(readers, q.Name)
		})
		if p, err = c.Plan.Compile(choices); err != nil {
			return nil, err
		}
	}
	return c.inheriting(p, choices, rebuilt)
}

// withEditedStreams adds the results of plan.QueryHistory.AfterEdit to the stored plans that stay.
func (c *Change) withEditedStreams(kept []plan.QueryPlan) []plan.QueryPlan {
	for _, h := range c.Plan.QueryHistory {
		was := c.Was.Query(h.Name)
		isReplanned := was != nil && was.Digest() != h.Query && !slices.ContainsFunc(kept, h.Matches)
		if !isReplanned || h.AfterEdit == nil {
			continue
		}
		if next, ok := h.AfterEdit(*was, c.Was.Layers); ok {
			kept = slices.DeleteFunc(kept, func(q plan.QueryPlan) bool { return q.Name == h.Name })
			kept = append(kept, next)
		}
	}
	return kept
}

// WithStoredPlans returns the plan for a migration. A query keeps its stored plan unless it is rebuilt, because a new plan
// may not fail on the same rows.
func (f *Facts) WithStoredPlans(p *plan.Plan, rebuilt []string) (*plan.Plan, error) {
	c, err := f.ChangeTo(p)
	if err != nil {
		return nil, err
	}
	return c.keepingQueries(rebuilt)
}

// warnOfFailingPlans names the views that have failing rows under the plan of an earlier release. kept has those plans.
// A new plan fails on fewer rows.
func (c *Change) warnOfFailingPlans(ctx context.Context, db Reader, kept *plan.Plan, log hclog.Logger) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close()           //nolint:errcheck // it only reads
	if snap.Placement().Seeded { // only the slots of the cluster have the failing rows
		return nil
	}
	var rebuild plan.Migration
	for _, q := range c.Was.Queries {
		failures := c.Was.State(plan.RoleFailures.Of(q.Name))
		if failures == nil || kept.Definition.QueryText(q.Name) == c.Is.QueryText(q.Name) {
			continue
		}
		_, fails, err := failing.ReadView(ctx, snap, failures.Schema)
		if err != nil {
			return err
		}
		if fails {
			rebuild.Rebuild = append(rebuild.Rebuild, q.Name)
		}
	}
	if rebuild.Rebuild != nil {
		log.Warn("rows fail in views that an earlier release has planned; this release may accept them",
			"views", strings.Join(rebuild.Rebuild, ", "),
			"remedy", remedy.Migrate(changeplan.FlagsOf(&rebuild)...))
	}
	return nil
}
