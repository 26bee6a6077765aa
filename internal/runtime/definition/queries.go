package definition

import (
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// queriesOn returns the plan in which each SQL query that has not changed keeps the plan that the store has for it. If a
// correction has outdated such a plan, queriesOn logs how to migrate it.
func queriesOn(ctx context.Context, db Reader, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	if len(p.QueryHistory) == 0 {
		return p, nil
	}
	c, err := ChangeOf(ctx, db, p)
	if err != nil {
		return nil, err
	}
	head, err := db.Store().Load(ctx)
	if err != nil {
		return nil, err
	}
	if head.Txid == 0 && len(head.Recorded) == 0 { // no result has the old meaning yet
		return c.keepingQueries(func(string) bool { return false })
	}
	c.warnOfOutdatedQueries(log)
	return c.keepingQueries(func(string) bool { return true })
}

// keepingQueries returns the plan with the stored plans of its queries. Of the outdated ones, it takes those that keep
// selects by name.
func (c *Change) keepingQueries(keep func(name string) bool) (*plan.Plan, error) {
	choices := c.Plan.Choices
	choices.QueryPlans = slices.DeleteFunc(slices.Clone(c.Was.Queries), func(q plan.QueryPlan) bool {
		return c.Plan.CorrectionsOf(q) != nil && !keep(q.Name)
	})
	return c.Plan.Compile(choices)
}

// KeepingOutdatedQueries returns the plan for a migration that corrects only the queries which it is asked to rebuild.
// Correcting the others may need input that the sources no longer hold, and must not block an unrelated change.
func KeepingOutdatedQueries(ctx context.Context, db Reader, p *plan.Plan, rebuilt []string) (*plan.Plan, error) {
	c, err := ChangeOf(ctx, db, p)
	if err != nil {
		return nil, err
	}
	rebuilt = plandiff.ShortNames(&c.Is, rebuilt)
	return c.keepingQueries(func(name string) bool { return !slices.Contains(rebuilt, name) })
}

// migrationTarget returns the plan that the remedy for a change leads to. That is p, with the stored plans of the outdated
// queries that the change itself does not make it rebuild.
func (c *Change) migrationTarget(p *plan.Plan) (*plan.Plan, error) {
	corrected, kept := *c, *c
	corrected.Plan = p
	var err error
	if kept.Plan, err = corrected.keepingQueries(func(string) bool { return true }); err != nil || kept.Plan == p {
		return p, err
	}
	d, _, _ := kept.suggest(plandiff.Decisions{})
	if d.RebuildAll {
		return p, nil
	}
	rebuilt := plandiff.ShortNames(&c.Is, d.Rebuild)
	return corrected.keepingQueries(func(name string) bool { return !slices.Contains(rebuilt, name) })
}

func (c *Change) warnOfOutdatedQueries(log hclog.Logger) {
	var corrections, queries []string
	for _, q := range c.Was.Queries {
		if lacking := c.Plan.CorrectionsOf(q); lacking != nil {
			corrections = append(corrections, lacking...)
			queries = append(queries, q.Name)
		}
	}
	if len(queries) == 0 {
		return
	}
	slices.Sort(corrections)
	d, rereads, _ := c.suggest(plandiff.Decisions{})
	remedy := "stop the pipeline and run tridentd migrate with" + flagsOf(new(c.migrationOf(d))) + inputNeeded(d, rereads)
	log.Warn("this release corrects the results of stored queries; the pipeline keeps computing them the old way until it is migrated",
		"corrections", strings.Join(slices.Compact(corrections), ", "), "queries", strings.Join(queries, ", "),
		"remedy", remedy)
}

// CheckQueries returns the first plan.QueryHistory.Mistake of a query that is new to the store, or has changed.
func CheckQueries(ctx context.Context, db Reader, p *plan.Plan) error {
	for _, h := range p.QueryHistory {
		if h.Mistake == nil {
			continue
		}
		was, _, err := Stored(ctx, db, plan.Definition{})
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(was.Queries, h.Matches) {
			return h.Mistake
		}
	}
	return nil
}
