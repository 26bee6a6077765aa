package definition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file decides what happens to each plan.OutlivedPlan. If an edit outdates a plan, the plan is replaced, and its
// view is filled as part of that edit. An outlived plan that the store has inherited from an earlier release keeps
// running at first, because the ledger and any recorded batch need it. The next start or migration replaces it if its
// view can be filled from stored tables. Otherwise it stays until the user rebuilds it, because its states may have the
// only copy of a stream's rows.

// keepingInherited returns p with the outlived plans that have to stay. p has been compiled with the given choices, and
// has replaced them all.
func (c *Change) keepingInherited(p *plan.Plan, choices plan.Choices) (*plan.Plan, error) {
	if p.Definition == nil || len(p.Definition.Outlived) == 0 {
		return p, nil
	}
	choices.QueryPlans = slices.Clone(choices.QueryPlans)
	for _, o := range p.Definition.Outlived {
		i := slices.IndexFunc(choices.QueryPlans, func(q plan.QueryPlan) bool { return q.Name == o.Name })
		if i >= 0 && c.isInherited(o, choices.QueryPlans) {
			plan.SetKeeping(&choices.QueryPlans[i], c.keeping(p, o))
		}
	}
	return p.Compile(choices)
}

// isInherited reports whether a plan was already outlived under the file that the store has last run.
func (c *Change) isInherited(o plan.OutlivedPlan, kept []plan.QueryPlan) bool {
	isRewritten := c.Was.Script != nil && !slices.Equal(c.Was.Script, c.Plan.Script())
	mayDropColumn := isRewritten && o.OfStream && o.CannotRun // an edit is refused rather than stop a view
	return (c.HasCommitted || c.hasRecorded) && !mayDropColumn && !c.editsViewsOf(o, kept)
}

// editsViewsOf reports whether the change adds, alters, rebuilds or removes a materialized view below an outlived plan.
// kept has the stored plans that the change does not rebuild.
func (c *Change) editsViewsOf(o plan.OutlivedPlan, kept []plan.QueryPlan) bool {
	isEdited := func(view string) bool {
		was := c.Was.Query(view)
		if was == nil {
			return c.Is.Query(view) != nil
		}
		isKept := slices.ContainsFunc(kept, func(q plan.QueryPlan) bool { return slices.Equal(q.Plan, was.Plan) })
		return !isKept || !c.Plan.HasQuery(*was)
	}
	if slices.ContainsFunc(o.Views, isEdited) || slices.ContainsFunc(o.StoredViews, isEdited) {
		return true
	}
	// A view that was renamed earlier can be any of those that are removed now.
	wasRenamed := func(view string) bool { return c.Was.Query(view) == nil && !slices.Contains(o.Views, view) }
	isRemoved := func(q plan.QueryPlan) bool { return c.Is.Query(q.Name) == nil }
	return slices.ContainsFunc(o.StoredViews, wasRenamed) && slices.ContainsFunc(c.Was.Queries, isRemoved)
}

// keeping returns how an inherited plan is kept, or "" if it is replaced. replanned is the pipeline's plan with all
// outlived plans replaced.
func (c *Change) keeping(replanned *plan.Plan, o plan.OutlivedPlan) plan.Keeping {
	heals := c.storesNothing(o) || fillsFromTables(replanned, o)
	mustEnd := o.CannotRun && !heals && !c.hasRecorded
	skipsRows := slices.ContainsFunc(c.Plan.Sources, func(s *plan.Source) bool { return s.OnBad != plan.Stop })
	switch {
	case heals && !c.continues && !c.hasRecorded:
		return ""
	case mustEnd && c.Is.Sink(o.Name) != nil: // the readers of its destination would not notice that it has stopped
		return ""
	case mustEnd:
		return plan.KeptStopped
	case o.CannotRun, o.CanFail && skipsRows, plan.KeepingOf(*c.Was.Query(o.Name)) == plan.KeptUnreadable:
		return plan.KeptUnreadable
	}
	return plan.KeptRunning
}

// storesNothing reports whether an outlived plan is that of a sink which appends its rows and has no operator.
func (c *Change) storesNothing(o plan.OutlivedPlan) bool {
	sink := c.Is.Sink(o.Name)
	return sink != nil && sink.State == "" && !o.HasOperators
}

// fillsFromTables reports whether p can compute the view or sink of an outlived plan from stored tables alone.
func fillsFromTables(p *plan.Plan, o plan.OutlivedPlan) bool {
	d := Of(p)
	own := stateOfQuery(&d, o.Name)
	if o.OfStream || own == nil {
		return false
	}
	states := slices.Clone(own.Joins)
	for _, s := range d.States {
		if d.Roles.Owner(s.Schema.Name) == own.Schema.Name {
			states = append(states, s.Schema.Name)
		}
	}
	inputs, ok := p.FillPlanner.Needs(states)
	return ok && !slices.ContainsFunc(inputs, func(name string) bool { return !plandiff.IsTable(&d, name) })
}

// stateOfQuery returns the state with the rows of a view or a sink, or nil.
func stateOfQuery(d *plan.Definition, name string) *plan.StateDefinition {
	if sink := d.Sink(name); sink != nil {
		name = sink.State
	}
	return d.State(name)
}

// replanned lists the queries whose outlived plans the change replaces.
func (c *Change) replanned() (all []plan.OutlivedPlan) {
	for _, o := range c.Is.Outlived {
		was, is := c.Was.Query(o.Name), c.Is.Query(o.Name)
		if was != nil && is != nil && !slices.Equal(was.Plan, is.Plan) {
			all = append(all, o)
		}
	}
	return all
}

// invalidateReplanned makes the stored rows of outlived plans differ from those of their replacements, as if their
// queries had changed. The plans may not have failed on the same rows.
func (c *Change) invalidateReplanned() {
	invalidate := func(query string) {
		if was := stateOfQuery(&c.Was, query); was != nil {
			for i := range was.Paths {
				was.Paths[i].Steps = []string{"an outlived plan"}
			}
		}
	}
	for _, o := range c.replanned() {
		invalidate(o.Name)
	}
	for _, q := range c.Was.Queries {
		if c.isOutlivedIfRenamed(q) {
			invalidate(q.Name)
		}
	}
}

// isOutlivedIfRenamed reports whether the file has a stored query under a new name, and its plan does not fit there.
func (c *Change) isOutlivedIfRenamed(stored plan.QueryPlan) bool {
	return slices.ContainsFunc(c.Plan.QueryHistory, func(h plan.QueryHistory) bool {
		if h.Query != stored.Query || h.Outlives == nil || slices.ContainsFunc(c.Was.Queries, h.Matches) {
			return false
		}
		return !c.Plan.HasQuery(stored) && h.Outlives(stored, c.Was.Layers)
	})
}

// WithReplanned adds to the given decisions those that fill the replanned queries. A user who rebuilds a view then need
// not name the readers that have not changed, unless they could lose rows.
func (c *Change) WithReplanned(d plandiff.Decisions) plandiff.Decisions {
	for _, o := range c.replanned() {
		if s := stateOfQuery(&c.Is, o.Name); s != nil && !d.FromInput && !c.awaitsRebuild(s.Schema.Name) {
			d.Fill = append(slices.Clip(d.Fill), s.Schema.Name)
		}
		if c.storesNothing(o) { // the plan's text may stay the same, so the ledger must record the change
			d.Fill = append(slices.Clip(d.Fill), o.Name)
		}
	}
	return d
}

// awaitsRebuild reports whether a state holds rows of a stream under an inherited plan, so that only an explicit
// rebuild may replace them. The view that it reads has since been recomputed, perhaps from less input.
func (c *Change) awaitsRebuild(name string) bool {
	return slices.ContainsFunc(c.replanned(), func(o plan.OutlivedPlan) bool {
		s := stateOfQuery(&c.Is, o.Name)
		isOwn := s != nil && s.Schema.Name == c.Is.Roles.Owner(name)
		return isOwn && o.OfStream && (plan.KeepingOf(*c.Was.Query(o.Name)) != "" || !c.editsViewsOf(o, c.Is.Queries))
	})
}

// Healed returns a result of Continuing without the outlived plans that can be replaced from stored tables.
func (f *Facts) Healed(continuing *plan.Plan) (*plan.Plan, error) {
	if !keepsOutlived(continuing) {
		return continuing, nil
	}
	c, err := f.ChangeTo(continuing)
	if err != nil {
		return nil, err
	}
	return c.keepingQueries(nil)
}

// ReplayPlanOn is PlanOn for the batches that have committed. It includes the views that the next start is going to
// stop.
func ReplayPlanOn(ctx context.Context, db Reader, p *plan.Plan) (*plan.Plan, error) {
	f, err := Read(ctx, db)
	if err != nil {
		return nil, err
	}
	p, err = f.PlanToRun(p, hclog.NewNullLogger())
	if err != nil || !keepsOutlived(p) {
		return p, err
	}
	choices := p.Choices
	choices.QueryPlans = slices.Clone(choices.QueryPlans)
	for i, q := range choices.QueryPlans {
		stored := f.shared().Query(q.Name)
		if plan.KeepingOf(q) == plan.KeptStopped && stored != nil && plan.KeepingOf(*stored) != plan.KeptStopped {
			plan.SetKeeping(&choices.QueryPlans[i], plan.KeptUnreadable)
		}
	}
	if p, err = p.Compile(choices); err != nil {
		return nil, err
	}
	return CopiesOn(db, p)
}

func keepsOutlived(p *plan.Plan) bool { return len(outlivedIn(p.Definition)) > 0 }

// Healing is what a start has to do about outlived plans, even if the file has not been edited.
type Healing int

const (
	// NoHealing means that the start continues with the stored plans.
	NoHealing Healing = iota
	// HealNow means that the start migrates the store.
	HealNow
	// HealAfterRecorded means that the start commits the recorded batches and no others, and then looks again.
	HealAfterRecorded
)

// HealingOf returns the Healing for a start of p.
func (f *Facts) HealingOf(p *plan.Plan) (Healing, error) {
	if !p.InSQL {
		return NoHealing, nil
	}
	continuing, err := f.Continuing(p, hclog.NewNullLogger())
	if err != nil || !keepsOutlived(continuing) {
		return NoHealing, err
	}
	c, err := f.ChangeTo(continuing)
	if err != nil {
		return NoHealing, err
	}
	if c.hasRecorded {
		return HealAfterRecorded, nil
	}
	healed, err := c.keepingQueries(nil)
	if err != nil || slices.EqualFunc(healed.Definition.Queries, c.Is.Queries, plan.QueryPlan.Equal) {
		return NoHealing, err
	}
	return HealNow, nil
}

var errOutlived = errors.New("its stored plan still computes an earlier version of a view that it reads")

// Outlived has the queries of a store that keep outlived plans.
type Outlived []plan.QueryPlan

func outlivedIn(d *plan.Definition) Outlived {
	if d == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.Queries), func(q plan.QueryPlan) bool { return plan.KeepingOf(q) == "" })
}

// OutlivedAt returns the queries that keep outlived plans in a snapshot. p is Version.Plan. A reader without a pipeline
// gets none, so that it can dump their rows.
func OutlivedAt(ctx context.Context, snap *pebblestate.Snapshot, p *plan.Plan) (Outlived, error) {
	sum, encoded, err := stores.PlanOf(snap)
	if err != nil || encoded == nil || p == nil || !p.InSQL {
		return nil, err
	}
	was, err := decodeShared(encoded)
	if err != nil {
		return nil, undecodable(sum, err)
	}
	if kept := outlivedIn(was); len(kept) > 0 || slices.EqualFunc(was.Queries, p.Definition.Queries, plan.QueryPlan.Equal) {
		return kept, nil
	}
	// An earlier release may have written the snapshot, and those did not mark such plans.
	db := &pinned{Reader: stores.StoreOf(snap), plan: pebblestate.Plan{Sum: sum, Definition: encoded}}
	f, err := Read(ctx, db)
	if err != nil {
		return nil, err
	}
	continuing, err := queriesOn(f, p, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	return outlivedIn(continuing.Definition), nil
}

// Check returns the error for a reader of some states, if an outlived plan may have left one of them incomplete.
func (o Outlived) Check(states []string) error {
	for _, q := range o {
		if plan.KeepingOf(q) != plan.KeptRunning && slices.Contains(states, q.Name) {
			return phrase.NewError(batch.Permanent, batch.CodeViewFailed, "view "+q.Name, errOutlived, o.remedy())
		}
	}
	return nil
}

// OutlivedSinks returns the error for each sink of p that must be held, because an outlived plan may have skipped rows.
func OutlivedSinks(p *plan.Plan) map[string]error {
	all, outlived := map[string]error{}, outlivedIn(p.Definition)
	for _, q := range outlived {
		if sink := p.Definition.Sink(q.Name); sink != nil && sink.State != "" && plan.KeepingOf(q) == plan.KeptUnreadable {
			all[q.Name] = phrase.NewError(batch.Permanent, batch.CodePlanChanged, "",
				fmt.Errorf("sink %s is held, because %w", q.Name, errOutlived), outlived.remedy())
		}
	}
	return all
}

func (o Outlived) remedy() phrase.Phrase {
	var m plan.Migration
	for _, q := range o {
		m.Rebuild = append(m.Rebuild, q.Name)
	}
	return remedy.Migrate(changeplan.FlagsOf(&m)...)
}

func (o Outlived) warn(log hclog.Logger) {
	effects := map[plan.Keeping]string{
		plan.KeptRunning:    "it can fail on other rows than its query",
		plan.KeptUnreadable: "it may lack rows, so a view cannot be read, and a sink is held unless it appends",
		plan.KeptStopped:    "it keeps its rows, but is not updated and cannot be read",
	}
	for _, q := range o {
		log.Warn("a query must be rebuilt, because "+errOutlived.Error(),
			"query", q.Name, "effect", effects[plan.KeepingOf(q)], "remedy", o.remedy())
	}
}
