package yaml

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/plan"
)

// compileFor is the pipeline's plan.Compiler. Choices that change the relational plan need the file to be read again.
func (p *Pipeline) compileFor(c plan.Choices) (*plan.Plan, error) {
	if len(c.NonRetracting)+len(c.Outdated)+len(c.Queries) == 0 {
		return p.compileWith(c.Copies)
	}
	u := uncorrected{initial: c.NonRetracting, outdated: c.Outdated, chosen: c.Queries}
	for _, op := range p.types.flow.Operators {
		if s := op.Base().State; s != nil && s.TTL != nil && p.types.b.Retracted(op) {
			u.retracting = append(u.retracting, s.Name)
		}
	}
	old, err := p.reparse(u)
	if err != nil {
		return nil, err
	}
	return old.compileWith(c.Copies)
}

// planDerivation lets a migration compute states and copies from the stored states.
func (p *Pipeline) planDerivation(pl *plan.Plan) (err error) {
	pl.Deriver = vecop.Deriver{Logical: p.types.optimized, Catalog: &p.types.catalog, Functions: p.functions}
	if slices.ContainsFunc(pl.Copies, func(c plan.Copy) bool { return c.Needed == "" }) {
		if pl.Logical, err = p.types.optimized.Marshal(); err != nil {
			return fmt.Errorf("encoding the plan for the store: %w", err)
		}
	}
	return nil
}
