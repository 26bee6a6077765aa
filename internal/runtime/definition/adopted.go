package definition

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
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
	adopted, err := adoptionsOf(ctx, db, &was, p)
	if err != nil {
		return nil, err
	}
	if len(adopted) == 0 {
		return p, nil
	}
	if p, err = p.WithTypes(adopted); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the file does not fit the types that the store has adopted from the database: %w", err),
			"declare the columns as the database has them, and correct the query")
	}
	return p, nil
}

// adoptionsOf returns the adoptions that a store's definition records or implies.
func adoptionsOf(ctx context.Context, db Reader, was *plan.Definition, p *plan.Plan) ([]receiver.Adoption, error) {
	if roles, err := RecordedRoles(ctx, db); roles != nil || err != nil {
		return was.Adopted, err
	}
	return slices.Concat(was.Adopted, storedGenerations(was, p.AsWritten())), nil
}

// storedGenerations returns an adoption for each generated column whose values a store of d8447103 has. That release
// ignored the declared expression, and required an ordinary column in the database.
func storedGenerations(was *plan.Definition, p *plan.Plan) (all []receiver.Adoption) {
	for _, source := range slices.Concat(p.ReceivedByServer()...) {
		table := was.State(source.State)
		if table == nil {
			continue
		}
		stored := slices.Concat(table.Schema.Key, table.Schema.Values)
		for _, g := range source.Table.Generated {
			if slices.ContainsFunc(stored, func(c state.Column) bool { return c.Name == g.Name }) {
				all = append(all, g.AsOrdinary(source.Table.Source))
			}
		}
	}
	return all
}
