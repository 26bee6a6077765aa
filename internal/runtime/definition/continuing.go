package definition

import (
	"context"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// keeping says how a store keeps one kind of behaviour that it has from an earlier release or an earlier plan. Each
// function returns the plan that keeps it. A migration corrects the behaviour unless it has a function here.
type keeping struct {
	// atStart keeps all of it, and logs how to migrate.
	atStart func(f *Facts, p *plan.Plan, log hclog.Logger) (*plan.Plan, error)
	// unlessNamed keeps it for the views and sinks that a migration is not asked to rebuild.
	unlessNamed func(f *Facts, p *plan.Plan, named Named) (*plan.Plan, error)
	// unlessFilled keeps it for the sources whose states a migration does not fill.
	unlessFilled func(f *Facts, p *plan.Plan, d *Draft) (*plan.Plan, error)
}

// keepings are applied in this order. For the corrections that only warn, see faults.
var keepings = []keeping{
	{atStart: sinksOn, unlessNamed: keepingOutdatedSinks},
	{atStart: queriesOn, unlessNamed: keepingStoredPlans},
	{atStart: semanticsOn},
	{atStart: outdatedOn, unlessFilled: keepingMisread},
	{atStart: partitionColumnsOn, unlessFilled: keepingNullPartitionColumns},
	{atStart: recordKeysOn, unlessFilled: keepingUncheckedKeys},
}

// PlanToRun adapts p to the store. The result uses the store's semantics, the store's plans for queries in SQL, and the
// input copies that CopiesOn selects.
func (f *Facts) PlanToRun(p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	p, err := f.Continuing(p, log)
	if err != nil {
		return nil, err
	}
	return CopiesOn(f.db, p)
}

// PlanOn is Facts.PlanToRun for a store.
func PlanOn(ctx context.Context, db Reader, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	f, err := Read(ctx, db)
	if err != nil {
		return nil, err
	}
	return f.PlanToRun(p, log)
}

// Continuing is like PlanToRun, but does not select the input copies. A migration selects them itself.
func (f *Facts) Continuing(p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	if err := f.ChooseReading(p); err != nil {
		return nil, err
	}
	p, err := f.WithTypes(p)
	if err != nil {
		return nil, err
	}
	for _, k := range keepings {
		if p, err = k.atStart(f, p, log); err != nil {
			return nil, err
		}
	}
	return f.WithShapes(p)
}

// Named is what a migration is asked to rebuild.
type Named struct {
	Rebuild []string
	All     bool
	// Resolve applies all of the migration's decisions to the change to a plan.
	Resolve func(*plan.Plan) (*plandiff.Resolution, error)
}

// KeepingUnnamed returns the plan for a migration, with the corrections of the views and sinks that it rebuilds.
func (f *Facts) KeepingUnnamed(p *plan.Plan, named Named) (_ *plan.Plan, err error) {
	for _, k := range keepings {
		if k.unlessNamed != nil && err == nil {
			p, err = k.unlessNamed(f, p, named)
		}
	}
	return p, err
}

// Draft is what a migration would do if it corrected all sources.
type Draft struct {
	Change     *Change
	Resolution *plandiff.Resolution
	// Replayed names the states that it computes from the input.
	Replayed []string
}

// storedSource returns a source of the new pipeline as a stored definition has it, and whether it has fed any state.
func (d *Draft) storedSource(was *plan.Definition, name string) (_ plan.Part, feeds bool) {
	return stored{definition: *was}.Source(d.Resolution.OldSource(name))
}

// noMigration is the draft of a start.
var noMigration = &Draft{Resolution: new(plandiff.Resolution)}

// keepOutdated recompiles p with further elements of plan.Choices.Outdated.
func keepOutdated(p *plan.Plan, outdated []string) (*plan.Plan, error) {
	if len(outdated) == 0 {
		return p, nil
	}
	choices := p.Choices
	choices.Outdated = slices.Concat(choices.Outdated, outdated)
	return p.Compile(choices)
}

// KeepingUnfilled returns the plan of a draft, without the corrections of the sources whose states it keeps.
func (f *Facts) KeepingUnfilled(d *Draft) (p *plan.Plan, err error) {
	p = d.Change.Plan
	for _, k := range keepings {
		if k.unlessFilled != nil && err == nil {
			p, err = k.unlessFilled(f, p, d)
		}
	}
	return p, err
}
