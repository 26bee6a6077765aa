package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/txstate"
)

// A Go value was read through its unmarshaler, even if the matching marshaler had not written it.
var jsonMethods = fault{
	correction: plan.Correction{Name: "json-methods", Since: txstate.Semantics8},
	first:      txstate.SemanticsInitial,
	exposed:    func(p *plan.Plan) []string { return p.Types().Misread },
	marked:     func(d *plan.Definition) *[]string { return &d.MisreadValues },
	inHistory:  gainedMarshalers,
	converts:   true,
	warning: "releases up to 8657f48b read nested Go values through an UnmarshalJSON or UnmarshalText that did not " +
		"match how they were written; if you have checked the values, an engine.Convert also ends this warning; " +
		"their stores may still call such an unmarshaler, so first tag each field that it misreads with " +
		`tridentstore:"NAME,raw"`,
}

// gainedMarshalers returns the states that have kept their rows since before one of their types had its marshaler. The
// migration of an earlier release has read those rows through the new unmarshaler.
func gainedMarshalers(f *Facts, p *plan.Plan) (states []string, _ error) {
	if len(p.Types().Marshaled) == 0 || f.Last == 0 {
		return nil, nil
	}
	var steps []plandiff.LedgerStep
	stepsBefore := map[uint64]int{} // the number of steps up to each plan's last entry
	for e, err := range f.db.Store().Entries(f.ctx, f.First, f.Last) {
		if err != nil {
			return nil, err
		}
		steps = append(steps, plandiff.DecodeSteps(e.Migrated)...)
		stepsBefore[e.Plan] = len(steps)
	}
	for sum, n := range stepsBefore { // order: the caller sorts the result
		then, err := f.definitionWith(sum)
		if err != nil {
			return nil, err
		}
		if then == nil {
			continue
		}
		for name, types := range p.Types().States { // order: as above
			if old, kept := nameBefore(steps[n:], name); kept && gainsMarshaler(then.Types.States[old], types) {
				states = append(states, name)
			}
		}
	}
	return states, nil
}

func gainsMarshaler(was, is plan.StoredTypes) bool {
	return slices.ContainsFunc(is, func(t plan.StoredType) bool {
		old := was.Named(t.Name)
		return old != nil && shape.Compare(old.Shape, t.Shape).Has(shape.AddsMarshaler)
	})
}
