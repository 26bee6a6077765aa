package definition

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
)

// PlanToRun adapts p to the store. The result uses the store's plans for queries in SQL, and the input copies that
// CopiesOn selects.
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
	p, err := f.Adapt(p)
	if err != nil {
		return nil, err
	}
	if p, err = queriesOn(f, p, log); err != nil {
		return nil, err
	}
	return f.WithShapes(p)
}
