package definition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/state"
)

// Adapt returns p as it runs on the store. It applies the types and views that the store has taken from its database,
// unless p has its own already, and then the choices that an upgrade has left. Call it before applying any other
// plan.Choices.
func (f *Facts) Adapt(p *plan.Plan) (*plan.Plan, error) {
	p, err := withStoredTypes(f.stored, p)
	if err != nil || !f.hasRun() {
		return p, err
	}
	choices := p.Choices
	choices.KeptDefaults = upgrade.KeptDefaults(f.stored, p)
	choices.PresumedColumns = upgrade.PresumedColumns(f.stored, &f.Head, p)
	if choices.Equal(p.Choices) {
		return p, nil
	}
	return p.Compile(choices)
}

// TypesOn is like Facts.Adapt for a store, but applies only the types and views. p may be nil.
func TypesOn(ctx context.Context, db Reader, p *plan.Plan) (*plan.Plan, error) {
	if p == nil || !awaitsTypes(p) {
		return p, nil
	}
	_, stored, err := readDefinition(ctx, db)
	if err != nil {
		return nil, err
	}
	return withStoredTypes(stored, p)
}

func awaitsTypes(p *plan.Plan) bool { return p.Following.Retype != nil && p.Following.Written == nil }

// withStoredTypes applies the types and views of a store. stored is a result of readDefinition.
func withStoredTypes(stored *plan.Definition, p *plan.Plan) (*plan.Plan, error) {
	if stored == nil || !awaitsTypes(p) {
		return p, nil
	}
	was := copyOf(stored)
	adopted := adoptionsOf(stored, p)
	if p.Following.Views != nil {
		return withImport(p, &was, adopted)
	}
	if len(adopted)+len(was.KeptKeys) == 0 {
		return p, nil
	}
	p, err := p.WithStored(&was, adopted)
	if err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the file does not fit the types that the store has adopted from the database: %w", err),
			"declare the columns as the database has them, and correct the query")
	}
	return p, nil
}

// withImport is withStoredTypes for a pipeline that follows views.
func withImport(p *plan.Plan, was *plan.Definition, adopted []receiver.Adoption) (*plan.Plan, error) {
	if was.Import == nil { // p has no views, so a migration would drop those of the store
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			errors.New("the store has not followed the database's views so far"),
			"stop all processes of the pipeline, and run this file")
	}
	p, err := p.WithStored(was, adopted)
	if err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the file does not fit the views that the store has imported from the database: %w", err),
			"correct the file, or run its previous version until that has imported the database's changes")
	}
	return p, nil
}

// ImportOf returns the import that a store has recorded, or nil.
func ImportOf(ctx context.Context, db Reader) (*plan.Import, error) {
	_, stored, err := readDefinition(ctx, db)
	if stored == nil {
		return nil, err
	}
	return copyOf(stored).Import, nil
}

// adoptionsOf returns the adoptions that a definition records or implies. It must be as the store has it.
func adoptionsOf(stored *plan.Definition, p *plan.Plan) []receiver.Adoption {
	if stored.Roles != nil { // it is not from release d8447103 or an earlier one
		return slices.Clone(stored.Adopted)
	}
	return slices.Concat(stored.Adopted, storedGenerations(new(copyOf(stored)), p.AsWritten()))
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
