package relayout

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// cellEdit converts rows of cells.
type cellEdit struct {
	aggcell.Edit
	initial [][]byte // the cell with which each aggregate begins
}

// newCellEdit returns the edit of the cells whose columns pass a test. empty has all new cells of a group without rows.
func newCellEdit(w *plandiff.Rewrite, empty [][]byte, passes func(state.Column) bool) *cellEdit {
	var stored []int
	for at, c := range w.Was.Rows.Values {
		if passes(c) {
			stored = append(stored, at)
		}
	}
	e := new(cellEdit)
	for i, c := range w.Is.Rows.Values {
		if !passes(c) {
			continue
		}
		o := w.Origins[i]
		cell := empty[i]
		if !o.Initial.IsNull() { // the cell of an extreme is a tag and a value
			cell = value.AppendBinary([]byte{cell[0]}, o.Initial)
		}
		convert := o.Convert
		if o.From != plan.Added && w.Was.Rows.Values[o.From].Type != c.Type {
			convert = func(v value.Value) (value.Value, error) { return Widened(v, c.Type), nil }
		}
		e.initial = append(e.initial, cell)
		e.Origins = append(e.Origins, slices.Index(stored, o.From))
		e.Values = append(e.Values, onEncoded(convert))
	}
	for at := range stored {
		if !slices.Contains(e.Origins, at) {
			e.Dropped = append(e.Dropped, at)
		}
	}
	return e
}

// onEncoded applies a conversion, which may be nil, to an encoded value.
func onEncoded(convert func(value.Value) (value.Value, error)) plan.RewriteValue {
	return func(stored []byte) ([]byte, error) {
		if convert == nil {
			return stored, nil
		}
		v, _, err := value.ViewBinary(stored)
		if err == nil {
			v, err = convert(v)
		}
		return value.AppendBinary(nil, v), err
	}
}

func (e *cellEdit) storedCells() int {
	return slices.Max(slices.Concat(e.Origins, e.Dropped)) + 1
}

func (e *cellEdit) row(cells []byte) ([]byte, error) {
	return aggcell.EmptyCells(e.initial).Rewrite(cells, e.Edit)
}

// cell implements aggregate.GroupsEdit.Cell.
func (e *cellEdit) cell(i int, stored []byte) ([]byte, error) {
	if stored == nil {
		return e.initial[i], nil
	}
	return aggcell.EmptyCells(e.initial[i:i+1]).Rewrite(stored, aggcell.Edit{Origins: []int{0}, Values: e.Values[i:]})
}
