package decide

import (
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/txstate"
)

// A draft is a Decision that says only which states keep their rows, and how the others are filled.

// draftContinuing is for a change without decisions, in which every query keeps its stored plan.
func (q Request) draftContinuing(f *Facts, p *plan.Plan) (*Decision, error) {
	p, err := f.Continuing(p, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	return q.draft(f, p)
}

// draftDecided is for a user's own decisions, which plan again what they rebuild.
func (q Request) draftDecided(f *Facts, p *plan.Plan) (*Decision, error) {
	q.Automatic = false
	if !q.RebuildAll {
		var err error
		if p, err = f.WithStoredPlans(p, q.Rebuild); err != nil {
			return nil, err
		}
	}
	d, err := q.draft(f, p)
	if err != nil {
		return nil, err
	}
	if more := d.Change.RebuiltWithTombstones(d.Fill.Replayed); more != nil && !q.RebuildAll {
		q = q.With(&plan.Migration{Rebuild: more})
		if d, err = q.draft(f, p); err != nil {
			return nil, err
		}
	}
	q.holders = d.discardedHolders()
	if q.holders == nil {
		return d, nil
	}
	return q.draft(f, p)
}

// discardedHolders names the new states in which results wait, and which a fill would compute only for the states after
// them. Those would then never get the results that still wait at its end.
func (d *Decision) discardedHolders() (names []string) {
	for _, h := range definition.HoldersOf(d.Change.Plan, &d.Change.Is) {
		isNew := d.Change.Was.State(d.OldName(h.State)) == nil
		if isNew && slices.Contains(d.Fill.Scratch, h.State) && !slices.Contains(d.Request.StartEmpty, h.State) {
			names = append(names, h.State)
		}
	}
	return names
}

// draftWithImplied adds the automatic changes to the declared decisions. A declared accept does not prevent a fill that
// loses nothing. Files that were written for release 8657f48b and earlier rely on that.
func (q Request) draftWithImplied(f *Facts, p *plan.Plan) (*Decision, error) {
	declared, err := q.draftDecided(f, p)
	if err != nil {
		return nil, err
	}
	p = declared.Change.Plan
	q.suffices = len(declared.Open) == 0
	if q.Accept && len(declared.Change.Is.Successors) > 0 && !q.describing {
		q.fillsQueries = q.fillsWithoutLoss(f, p)
	}
	return q.draft(f, p)
}

// fillsWithoutLoss reports whether the edited queries over streams can be filled instead of accepted, at no cost.
func (q Request) fillsWithoutLoss(f *Facts, p *plan.Plan) bool {
	q.fillsQueries = true
	d, err := q.draft(f, p)
	if err == nil {
		err = d.settle(f)
	}
	return err == nil && d.Refusal == nil && len(d.Plan.Losses) == 0
}

// completed adds the automatic changes to decisions that keep the rows of streams, if that settles the change without
// further input. Otherwise it returns their own draft d, whose refusal will say what is missing.
func (q Request) completed(f *Facts, d *Decision) *Decision {
	keepsRows := q.Accept || len(q.Rename)+len(q.StartEmpty) > 0
	if len(d.Open) == 0 || !keepsRows || len(d.Change.Is.Successors) == 0 {
		return d
	}
	q.Automatic = true
	whole, err := q.draft(f, d.Change.Plan)
	if err != nil || len(whole.Open) > 0 {
		return d
	}
	if !whole.Fill.NeedsInput() {
		return whole
	}
	d.completion = whole
	isImplied := func(name string) bool { return !d.Fills(name) && whole.Fills(name) }
	hasLoss := func(e fillplan.Effect) bool { return slices.ContainsFunc(e.States, isImplied) }
	if !q.FromInput || slices.ContainsFunc(whole.Fill.Replayed, isImplied) || slices.ContainsFunc(whole.Fill.Losses, hasLoss) {
		return d
	}
	whole.Request.suffices = true // all losses of its fills follow from the user's own decisions
	return whole
}

// draft is for a plan whose corrections have been chosen. The draft may have another plan than p, in which operators
// share less, so that they can have different histories.
func (q Request) draft(f *Facts, p *plan.Plan) (*Decision, error) {
	d, err := q.compare(f, p)
	if err != nil {
		return nil, err
	}
	p, err = d.withSeparateAccumulators()
	if err == nil && p == d.Change.Plan {
		p, err = d.keepingJoinIndexes()
	}
	if err != nil || p == d.Change.Plan {
		return d, err
	}
	return q.draft(f, p)
}

// compare is draft for exactly the plan p.
func (q Request) compare(f *Facts, p *plan.Plan) (*Decision, error) {
	p, err := f.WithShapes(p)
	if err != nil {
		return nil, err
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return nil, err
	}
	if !q.describing {
		if err := c.CheckShadowedColumns(hclog.NewNullLogger()); err != nil {
			return nil, err
		}
		c.Survey = f.unreproduced
	}
	d := &Decision{Change: c, Request: q, Declared: q.declared}
	stored := c.WithAbsentCopies()
	if d.decisions, err = q.decisions(c.Was, c.Is, stored); err != nil {
		return nil, err
	}
	all := d.decisions
	all.Fill = q.holders
	if q.Heals != "" {
		all.Fill = slices.Sorted(maps.Keys(runaway.NewSet(p, txstate.Suspension{Operator: q.Heals}).States()))
	}
	if c.HasCommitted {
		all = c.WithReplanned(all)
		all.Fill = slices.Concat(all.Fill, d.outdatedFills())
	}
	if q.Automatic && c.HasCommitted {
		all, d.Resolution, err = c.ResolveAutomatically(all)
	} else {
		d.Resolution, err = plandiff.Resolve(c.Was, c.Is, stored, all)
	}
	if err != nil {
		return nil, cmdline.UsageError(err)
	}
	if d.Fill, err = c.Fills(d.Resolution, all); err != nil {
		return nil, err
	}
	return d, d.emptyFetched(f, stored, all)
}
