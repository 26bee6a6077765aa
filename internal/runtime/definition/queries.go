package definition

import (
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// queriesOn returns the plan in which each SQL query that has not changed keeps the plan that the store has for it. If a
// correction has outdated such a plan, queriesOn logs how to migrate it.
func queriesOn(f *Facts, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	if len(p.QueryHistory) == 0 {
		return p, nil
	}
	for _, h := range p.QueryHistory {
		if h.Mistake != nil {
			log.Warn("a query runs only because the store has it already, and can differ from PostgreSQL",
				"query", h.Name, "cause", h.Reason)
		}
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return nil, err
	}
	if !f.hasRun() { // no result has the old meaning yet
		return c.keepingCurrentQueries(nil)
	}
	if err := c.warnOfOutdatedQueries(log); err != nil {
		return nil, err
	}
	c.continues = true
	kept, err := c.keepingQueries(nil)
	if err != nil || kept == p {
		return kept, err
	}
	outlivedIn(kept.Definition).warn(log)
	return kept, c.warnOfFailingPlans(f.ctx, f.db, kept, log)
}

// keepingQueries returns the plan with the stored plans of its queries, except those that are rebuilt or outlived.
func (c *Change) keepingQueries(rebuilt []string) (*plan.Plan, error) {
	rebuilt = slices.Concat(plandiff.ShortNames(&c.Is, rebuilt), plandiff.PartsOf(&c.Is, rebuilt))
	choices := c.Plan.Choices
	queries, layers := c.Was.QueriesWithReturning()
	choices.QueryPlans = slices.DeleteFunc(queries, func(q plan.QueryPlan) bool {
		return slices.Contains(rebuilt, q.Name)
	})
	for i, q := range choices.QueryPlans {
		if plan.KeepingOf(q) != plan.KeptStopped { // the file may fit the plan again, but a stopped one has missed input
			plan.SetKeeping(&choices.QueryPlans[i], "")
		}
	}
	choices.QueryPlans = c.withEditedStreams(choices.QueryPlans)
	choices.Joins = c.joinLayout(rebuilt)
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
	if p, err = c.keepingInherited(p, choices); err != nil {
		return nil, err
	}
	return c.inheriting(p, choices, rebuilt)
}

// withEditedStreams adds the results of plan.QueryHistory.AfterEdit to the stored plans that stay. It adds nothing if
// any of those plans lacks a correction, because the queries that read such a plan must also stay uncorrected.
func (c *Change) withEditedStreams(kept []plan.QueryPlan) []plan.QueryPlan {
	if slices.ContainsFunc(kept, func(q plan.QueryPlan) bool { return c.Plan.CorrectionsOf(q) != nil }) {
		return kept
	}
	for _, h := range c.Plan.QueryHistory {
		was := c.Was.Query(h.Name)
		isReplanned := was != nil && was.Query != h.Query && !slices.ContainsFunc(kept, h.Matches)
		if !isReplanned || plan.KeepingOf(*was) != "" || h.AfterEdit == nil {
			continue
		}
		if next, ok := h.AfterEdit(*was, c.Was.Layers); ok {
			kept = slices.DeleteFunc(kept, func(q plan.QueryPlan) bool { return q.Name == h.Name })
			kept = append(kept, next)
		}
	}
	return kept
}

// keepingCurrentQueries is keepingQueries without the stored plans that a correction has outdated.
func (c *Change) keepingCurrentQueries(rebuilt []string) (*plan.Plan, error) {
	rebuilt = slices.Clone(rebuilt)
	for _, q := range c.Was.Queries {
		if c.Plan.CorrectionsOf(q) != nil {
			rebuilt = append(rebuilt, q.Name)
		}
	}
	return c.keepingQueries(rebuilt)
}

// keepingStoredPlans implements keeping.unlessNamed. A query keeps its stored plan unless it is rebuilt, because a new
// plan may not fail on the same rows. The outdated plans are all replaced if the decisions allow that. Otherwise they
// stay too, because correcting them may need input that is gone, and must not block an unrelated change.
func keepingStoredPlans(f *Facts, p *plan.Plan, named Named) (*plan.Plan, error) {
	if named.All {
		return p, nil
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return nil, err
	}
	corrected, err := c.keepingCurrentQueries(named.Rebuild)
	isOutdated := func(q plan.QueryPlan) bool { return p.CorrectionsOf(q) != nil }
	if err != nil || !slices.ContainsFunc(c.Was.Queries, isOutdated) {
		return corrected, err
	}
	if r, err := named.Resolve(corrected); err == nil && len(r.Open) == 0 {
		return corrected, nil
	}
	kept, err := c.keepingQueries(named.Rebuild)
	if err != nil {
		return nil, err
	}
	if _, err := named.Resolve(kept); err != nil { // the decisions name states that only the corrected plans have
		return corrected, nil
	}
	return kept, nil
}

func (c *Change) warnOfOutdatedQueries(log hclog.Logger) (err error) {
	var corrections, queries []string
	for _, q := range c.Was.Queries {
		if lacking := c.Plan.CorrectionsOf(q); lacking != nil {
			corrections = append(corrections, lacking...)
			queries = append(queries, q.Name)
		}
	}
	if len(queries) == 0 {
		return nil
	}
	slices.Sort(corrections)
	corrected := *c
	if corrected.Plan, err = c.keepingCurrentQueries(nil); err != nil {
		return err
	}
	advice, _ := corrected.command(plandiff.Decisions{})
	log.Warn("this release corrects the results of stored queries; the pipeline keeps computing them the old way until it is migrated",
		"corrections", strings.Join(slices.Compact(corrections), ", "), "queries", strings.Join(queries, ", "),
		"remedy", advice)
	return nil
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

// CheckQueries returns the first plan.QueryHistory.Mistake of a query that is new to the store, or has changed.
func (f *Facts) CheckQueries(p *plan.Plan) error {
	for _, h := range p.QueryHistory {
		if h.Mistake != nil && !slices.ContainsFunc(f.shared().Queries, h.Matches) {
			return h.Mistake
		}
	}
	return nil
}
