package rel

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Lineage says which rows of tables, and which groups, a result of an operator comes from. Only messages depend on it.
type Lineage struct {
	// Rows lists the source rows whose keys are still part of the result.
	Rows []SourceRow
	// Partial says that the result may also come from rows that Rows does not list.
	Partial bool
	// Computed lists the columns that hold the values of aggregate and window functions. Their names mean nothing to
	// users, because the compiler splits a function such as avg into parts.
	Computed []ColumnID
}

// SourceRow is a row of a table, or a group of an aggregate.
type SourceRow struct {
	Table string // empty for a group
	Key   []KeyPart
}

// KeyPart says where a result has one column of a SourceRow's key.
type KeyPart struct {
	Name   string
	Column ColumnID // 0 if the result has none
	// InJoinKey is the position, from 1, in the key of the join that has produced the result; 0 if it has none.
	InJoinKey int
}

// Lineages computes lineages, and remembers them because operators share their inputs.
type Lineages map[Node]Lineage

// Of returns the lineage of the rows of an operator or a scan.
func (known Lineages) Of(n Node) Lineage {
	l, ok := known[n]
	if !ok {
		l = known.derive(n)
		known[n] = l
	}
	return l
}

func (known Lineages) derive(n Node) Lineage {
	switch n := n.(type) {
	case *Latest:
		if !n.Duplicates && len(n.Results) >= len(n.Key) {
			return Lineage{Rows: []SourceRow{{n.State.Name, keyParts(n.Results[:len(n.Key)])}}}
		}
		return Lineage{Partial: true}
	case *Aggregate:
		keys := max(len(n.Results)-len(n.Values), 0)
		l := Lineage{Computed: IDs(n.Results[keys:])}
		if keys > 0 {
			l.Rows = []SourceRow{{Key: keyParts(n.Results[:keys])}}
		}
		return l
	case Shuffler:
		return known.through(n)
	default:
		return Lineage{Partial: true}
	}
}

func keyParts(columns []Column) (key []KeyPart) {
	for _, c := range columns {
		key = append(key, KeyPart{Name: c.Name, Column: c.ID})
	}
	return key
}

// through returns what remains of the lineages of an operator's inputs in its results.
func (known Lineages) through(op Shuffler) Lineage {
	s := op.Shuffled()
	l := Lineage{Computed: IDs(s.Results)}
	join, isJoin := op.(*Join)
	for _, in := range s.Inputs {
		in = in.traced()
		before := known.Of(in.From)
		for i, id := range in.Fields {
			if slices.Contains(before.Computed, id) {
				l.Computed = append(l.Computed, s.Fields[i].ID)
			}
		}
		switch {
		case isJoin && !join.Pairs && in.Side == 1: // its rows only filter those of the other side
			continue
		case s.onlyInput(in.Side) == nil: // a row of a union does not show which input it comes from
			l.Partial = true
			continue
		}
		l.Partial = l.Partial || before.Partial
		// An unmatched row of the other side has a join key too, but no row of this side.
		hasJoinKey := isJoin && !s.Outer[1-in.Side]
		for _, row := range before.Rows {
			if key, ok := s.carryKey(in, row.Key, hasJoinKey); ok {
				l.Rows = append(l.Rows, SourceRow{row.Table, key})
			} else {
				l.Partial = true
			}
		}
	}
	// A table's row is what a user can correct. A group next to it may be one that the planner has made, as for a rank.
	isGroup := func(r SourceRow) bool { return r.Table == "" }
	if tables := slices.DeleteFunc(slices.Clone(l.Rows), isGroup); len(tables) > 0 {
		l.Rows = tables
	}
	return l
}

// traced returns the input as if it came directly from the operator before it. Columns that the steps between them have
// only copied are replaced by their originals.
func (in *Input) traced() *Input {
	direct := &Input{Side: in.Side, Key: slices.Clone(in.Key), Fields: slices.Clone(in.Fields)}
	direct.From = in.From
	for {
		step, ok := direct.From.(RowStep)
		if !ok {
			return direct
		}
		if project, ok := step.(*Project); ok {
			project.trace(direct.Key, (*scalar.Expr).StandsFor)
			project.trace(direct.Fields, (*scalar.Expr).StandsFor)
		}
		direct.From = step.Own().From
	}
}

// carryKey finds a key of an input's rows in the results. ok is false if they lack a part of it.
func (s *Shuffle) carryKey(in *Input, key []KeyPart, hasJoinKey bool) (carried []KeyPart, ok bool) {
	for _, part := range key {
		if part.Column == 0 {
			return nil, false
		}
		next := KeyPart{Name: part.Name}
		if i := slices.Index(in.Fields, part.Column); i >= 0 {
			next.Column = s.Fields[i].ID
		}
		if hasJoinKey {
			next.InJoinKey = slices.Index(in.Key, part.Column) + 1
		}
		if next.Column == 0 && next.InJoinKey == 0 {
			return nil, false
		}
		carried = append(carried, next)
	}
	return carried, true
}
