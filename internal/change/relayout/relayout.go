// Package relayout converts the stored rows of an operator, a view or a sink whose columns have been edited. Package
// plandiff decides which edits allow that, and the package of each operator knows the layout of its rows.
package relayout

import (
	"slices"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Step computes the rows of one state from the stored rows of that state or of its owner.
type Step struct {
	From string
	To   state.Schema
	// Row converts a row. It may return plan.ErrRowDeleted. It is not safe for concurrent use.
	Row func(key, val []byte) (newKey, newVal []byte, _ error)
	// Value replaces Row if the conversion keeps the keys, and reads other rows of the state.
	Value plan.RewriteRow
	// Packed says that a stored row can hold the values of many keys. Row then changes no key.
	Packed bool
	// Open, if set, adds further rows to the state.
	Open *OpenRows
}

// Steps returns the steps of a rewrite. p is the plan after the migration.
func Steps(w *plandiff.Rewrite, p *plan.Plan) ([]Step, error) {
	if w.KeepsColumns() {
		writes := func(e *plan.Exchange) bool { return e.OwnState() != nil && e.OwnState().Schema.Name == w.Is.Rows.Name }
		return wideningSteps(w, p.Exchanges[slices.IndexFunc(p.Exchanges, writes)].NewOperator())
	}
	switch w.Is.Rows.Kind {
	case "aggregate":
		writes := func(e *plan.Exchange) bool { return e.Rows() != nil && e.Rows().Schema.Name == w.Is.Rows.Name }
		return aggregateSteps(w, p.Exchanges[slices.IndexFunc(p.Exchanges, writes)])
	case "opaque":
		return sinkSteps(w), nil
	}
	return viewSteps(w), nil
}

// ofValues returns the step that converts the values of a state, and keeps its keys.
func ofValues(s *state.Schema, convert plan.RewriteValue) Step {
	return ofRows(s, func(row plan.StoredRow) ([]byte, error) { return convert(row.Value) })
}

// ofRows is like ofValues, for a conversion that also reads the key.
func ofRows(s *state.Schema, convert plan.RewriteRow) Step {
	return Step{From: s.Name, To: *s, Row: func(key, val []byte) (_, _ []byte, err error) {
		val, err = convert(plan.StoredRow{Key: key, Value: val})
		return key, val, err
	}}
}

// ofKeys returns the step that converts the keys of a state, and keeps its values.
func ofKeys(s *state.Schema, convert plan.RewriteValue) Step {
	return Step{From: s.Name, To: *s, Row: func(key, val []byte) (_, _ []byte, err error) {
		key, err = convert(key)
		return key, val, err
	}}
}

// Widened returns a stored value as a column of the given type stores it.
func Widened(v value.Value, typ string) value.Value {
	switch {
	case v.Kind() != value.Int:
	case typ == "decimal":
		return value.DecimalOf(decimal.FromInt(v.Int()))
	case typ == "float":
		return value.FloatOf(float64(v.Int()))
	}
	return v
}
