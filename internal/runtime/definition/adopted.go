package definition

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// TypesOn returns p with the types that a store has adopted from its database, unless p has been given its types already.
// It comes before any plan.Choices. p may be nil.
func TypesOn(ctx context.Context, db Reader, p *plan.Plan) (*plan.Plan, error) {
	if p == nil || p.Following.Retype == nil || p.Following.Written != nil {
		return p, nil
	}
	have, known, err := db.Plan(ctx)
	if err != nil || !known {
		return p, err
	}
	was, err := Decode(have.Definition)
	if err != nil {
		return nil, undecodable(have.Sum, err)
	}
	if len(was.Adopted) == 0 {
		return p, nil
	}
	if p, err = p.WithTypes(was.Adopted); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the file does not fit the types that the store has adopted from the database: %w", err),
			"declare the columns as the database has them, and correct the query")
	}
	return p, nil
}
