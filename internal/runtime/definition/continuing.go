package definition

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// keeping says how a store keeps one kind of behaviour that it has from an earlier release or an earlier plan. Each
// function returns the plan that keeps it. A migration corrects the behaviour unless it has a function here.
type keeping struct {
	// atStart keeps all of it, and logs how to migrate.
	atStart func(ctx context.Context, db Reader, p *plan.Plan, log hclog.Logger) (*plan.Plan, error)
	// unlessNamed keeps it for the views and sinks that a migration is not asked to rebuild.
	unlessNamed func(ctx context.Context, db Reader, p *plan.Plan, named Named) (*plan.Plan, error)
	// unlessFilled keeps it for the sources whose states a migration does not fill.
	unlessFilled func(ctx context.Context, db Reader, p *plan.Plan, d *Draft) (*plan.Plan, error)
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

// PlanOn adapts p to an existing store. The result uses the store's semantics, the store's plans for queries in SQL,
// and the input copies that CopiesOn selects.
func PlanOn(ctx context.Context, db Reader, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	p, err := Continuing(ctx, db, p, log)
	if err != nil {
		return nil, err
	}
	return CopiesOn(db, p)
}

// Continuing adapts p to a store as PlanOn does, but does not select the input copies. A migration selects them itself.
func Continuing(ctx context.Context, db Reader, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	if err := ChooseReading(ctx, db, p); err != nil {
		return nil, err
	}
	p, err := TypesOn(ctx, db, p)
	if err != nil {
		return nil, err
	}
	for _, k := range keepings {
		if p, err = k.atStart(ctx, db, p, log); err != nil {
			return nil, err
		}
	}
	return ShapesOn(ctx, db, p)
}

// Named is what a migration is asked to rebuild.
type Named struct {
	Rebuild []string
	All     bool
	// Resolve applies all of the migration's decisions to the change to a plan.
	Resolve func(*plan.Plan) (*plandiff.Resolution, error)
}

// KeepingUnnamed returns the plan for a migration, with the corrections of the views and sinks that it rebuilds.
func KeepingUnnamed(ctx context.Context, db Reader, p *plan.Plan, named Named) (_ *plan.Plan, err error) {
	for _, k := range keepings {
		if k.unlessNamed != nil && err == nil {
			p, err = k.unlessNamed(ctx, db, p, named)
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
	// OldSources has the stored name of each renamed source, by its new one.
	OldSources map[string]string
}

// KeepingUnfilled returns the plan of a draft, without the corrections of the sources whose states it keeps.
func KeepingUnfilled(ctx context.Context, db Reader, d *Draft) (p *plan.Plan, err error) {
	p = d.Change.Plan
	for _, k := range keepings {
		if k.unlessFilled != nil && err == nil {
			p, err = k.unlessFilled(ctx, db, p, d)
		}
	}
	return p, err
}
