package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/decl"
)

// This file compares the key of a sink with the key of its updating stream. If they differ, a change of a row can leave the
// former version in the destination, or overwrite another row.

// noColumn stands for a value that no column of the stream determines.
const noColumn rel.ColumnID = 0

// destinationKey lists the columns that decide which row of the destination a write replaces.
func destinationKey(s *decl.Sink, w *rel.Write) []rel.ColumnID {
	key := slices.Concat(inputsOf(w.Key), inputsOf(w.Topic))
	for _, f := range w.KeyFields {
		key = append(key, inputsOf(f.Value)...)
	}
	for _, f := range w.Fields {
		if s.Table && slices.Contains(s.RemovalKey(), f.Name) {
			key = append(key, f.ID)
		}
	}
	return key
}

// inputsOf lists the columns that the value of an expression depends on. x may be nil.
func inputsOf(x *scalar.Expr) []rel.ColumnID {
	switch {
	case x == nil:
		return nil
	case !x.Deterministic():
		return []rel.ColumnID{noColumn}
	}
	return x.Columns()
}

// isOtherKey reports whether the rows of a node are updated by another key than the given columns. It assumes that the rows
// cannot be deleted.
func (b *Binder) isOtherKey(n rel.Node, key []rel.ColumnID) bool {
	if !b.Builder.Of(n).Updating() {
		return false
	}
	switch n := n.(type) {
	case *rel.Project:
		return b.isOtherKey(n.From, beforeProject(n, key))
	case rel.RowStep:
		return b.isOtherKey(n.Own().From, key)
	case *rel.Latest:
		return !sameColumns(key, b.Builder.Of(n).Key)
	case *rel.Dedup:
		return slices.ContainsFunc(n.Inputs, func(in *rel.Input) bool { return !sameColumns(atInput(n, in, key), in.Key) })
	case *rel.Over: // only the computed columns of its rows change
		return !containsAll(carriedColumns(n), key)
	case rel.Shuffler:
		return slices.ContainsFunc(n.Base().Inputs, func(in *rel.Input) bool { return b.isOtherKey(in.From, atInput(n, in, key)) })
	default: // an aggregate of append-only rows, whose sink may keep only the latest window or total by a key of its own
		return false
	}
}

// beforeProject replaces each column that p computes with those that it is computed from.
func beforeProject(p *rel.Project, columns []rel.ColumnID) (before []rel.ColumnID) {
	for _, c := range columns {
		i := slices.Index(rel.IDs(p.Into), c)
		if i < 0 {
			before = append(before, c)
		} else {
			before = append(before, inputsOf(p.Exprs[i])...)
		}
	}
	return before
}

// atInput replaces each column of an operator's results with the column of an input that it is copied from.
func atInput(op rel.Shuffler, in *rel.Input, columns []rel.ColumnID) (before []rel.ColumnID) {
	for _, c := range columns {
		i := slices.Index(carriedColumns(op), c)
		if i < 0 {
			before = append(before, noColumn)
		} else {
			before = append(before, in.Fields[i])
		}
	}
	return before
}

func carriedColumns(op rel.Shuffler) (all []rel.ColumnID) {
	for _, f := range op.Shuffled().Fields {
		all = append(all, f.ID)
	}
	return all
}

func sameColumns(a, b []rel.ColumnID) bool { return containsAll(a, b) && containsAll(b, a) }

func containsAll(all, some []rel.ColumnID) bool {
	return !slices.ContainsFunc(some, func(c rel.ColumnID) bool { return !slices.Contains(all, c) })
}
