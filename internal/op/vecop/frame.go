package vecop

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

// frame holds the current block's rows: those that a stage starts with, or those that an Unnest makes of another frame.
// All branches of a stage share its frames. A step adds columns and never overwrites one.
//
// A column gets its slot when the first step asks for it, while the task is created. An Unnest therefore copies only
// the columns that the steps after it read.
type frame struct {
	rows    vec.Rows
	records []int32 // for each row, the index of its record in the block
	offsets []int64 // and that record's offset

	slots     map[rel.ColumnID]int // in rows.Cols
	parent    *frame               // nil for the root frame
	inherited [][2]*vec.Column     // the columns that are copied from the parent: from, into
}

func newFrame(parent *frame) *frame { return &frame{slots: map[rel.ColumnID]int{}, parent: parent} }

// define adds a column that a step computes.
func (f *frame) define(id rel.ColumnID) *vec.Column {
	c := new(vec.Column)
	f.slots[id] = len(f.rows.Cols)
	f.rows.Cols = append(f.rows.Cols, c)
	return c
}

// slot returns the index of a column in rows.Cols.
func (f *frame) slot(id rel.ColumnID) int {
	if _, ok := f.slots[id]; !ok {
		c := f.define(id)
		if f.parent != nil {
			f.inherited = append(f.inherited, [2]*vec.Column{f.parent.column(id), c})
		}
	}
	return f.slots[id]
}

// column returns the column with the given ID. For 0 it returns nil, which stands for nulls.
func (f *frame) column(id rel.ColumnID) *vec.Column {
	if id == 0 {
		return nil
	}
	i := f.slot(id)
	return f.rows.Cols[i]
}

func (f *frame) columns(ids []rel.ColumnID) []*vec.Column {
	all := make([]*vec.Column, len(ids))
	for i, id := range ids {
		all[i] = f.column(id)
	}
	return all
}

// carried returns the columns that an input ships to a shuffler.
func (f *frame) carried(to *stages.Operator, in *rel.Input) (all []*vec.Column) {
	for _, i := range shuffleOf(to).Carried(in.Side) {
		all = append(all, f.column(in.Fields[i]))
	}
	return all
}

func shuffleOf(x *stages.Operator) *rel.Shuffle { return x.Node.(rel.Shuffler).Shuffled() }

// compile returns the program of an expression over the frame's rows, or nil for a nil expression.
func (f *frame) compile(e *scalar.Expr) *scalar.Program {
	if e == nil {
		return nil
	}
	return scalar.Compile(e, f.slot)
}
