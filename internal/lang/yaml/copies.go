package yaml

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/plan"
)

// planCopies lets a store decide which operators keep a copy of their input: see plan.Copy.
func (p *Pipeline) planCopies(pl *plan.Plan) (err error) {
	pl.Recompile = p.compileWith
	pl.DeriveCopies = func(logical json.RawMessage, copies []string) (*plan.Plan, error) {
		old, err := rel.Unmarshal(logical, p.functions)
		if err != nil {
			return nil, err
		}
		return vecop.DeriveCopies(old, &p.types.catalog, copies)
	}
	if slices.ContainsFunc(pl.Copies, func(c plan.Copy) bool { return c.Needed == "" }) {
		if pl.Logical, err = p.types.optimized.Marshal(); err != nil {
			return fmt.Errorf("encoding the plan for the store: %w", err)
		}
	}
	return nil
}
