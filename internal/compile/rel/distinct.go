package rel

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// DistinctRows reports whether the current rows of a side all differ in the join's key or in the fields that it stores,
// because these hold the whole key of a table or of an aggregate. A retraction then removes the only copy of its row.
//
// A wrong answer would lose rows silently, so this accepts less than Properties.Unique does: only filters and
// projections of one producer whose rows never expire.
func (j *Join) DistinctRows(side int) bool {
	in := j.onlyInput(side)
	if in == nil {
		return false
	}
	key := slices.Clone(in.Key)
	fields := slices.Clone(in.Fields)
	from := in.From
	for {
		switch step := from.(type) {
		case *Filter:
			from = step.From
		case *Project:
			step.trace(key, (*scalar.Expr).SameAs)
			step.trace(fields, (*scalar.Expr).SameAs)
			from = step.From
		default:
			lost := func(c Column) bool { return !slices.Contains(fields, c.ID) && !j.keyHolds(key, c) }
			identity := lastingKey(from)
			return len(identity) > 0 && !slices.ContainsFunc(identity, lost)
		}
	}
}

// trace replaces each of the columns that the step has copied from another by that other. copied returns the column
// that an expression copies, or 0.
func (s *Project) trace(columns []ColumnID, copied func(*scalar.Expr) ColumnID) {
	for i, c := range columns {
		if at := slices.Index(IDs(s.Into), c); at >= 0 && copied(s.Exprs[at]) != 0 {
			columns[i] = copied(s.Exprs[at])
		}
	}
}

// keyHolds reports whether different values of a column are different keys of the join, given the columns of its key.
// They need not be if the key converts them, because it makes 2 and 2.0 equal.
func (j *Join) keyHolds(key []ColumnID, c Column) bool {
	at, t := slices.Index(key, c.ID), c.Type.Type
	return at >= 0 && at < len(j.Key) && j.Key[at].Type.Type == t && t.Kind != vec.Any && t.Elem != vec.Any
}

// lastingKey returns the key of a table or an aggregate whose rows never disappear without a retraction. It returns nil
// for any other node.
func lastingKey(n Node) []Column {
	switch op := n.(type) {
	case *Latest:
		if op.State.TTL == nil && op.History == 0 {
			return op.Results[:len(op.Key)]
		}
	case *Aggregate:
		if op.State != nil && op.State.TTL == nil && op.Windows == nil && op.Emit == plan.EmitUpdates {
			return op.Results[:len(op.Results)-len(op.Values)]
		}
	default:
	}
	return nil
}
