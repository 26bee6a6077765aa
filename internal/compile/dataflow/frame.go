package dataflow

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/state"
)

// Field is a name with a type.
type Field struct {
	Name string
	Type expr.Type
}

// Declared returns a nullable field of the given kind.
func Declared(name string, k vec.Kind) Field {
	return Field{Name: name, Type: expr.Type{Type: vec.Type{Kind: k}, Nullable: true}}
}

// Merge widens the field so that it also holds values of type t, which it has on another path. It returns false, and
// changes nothing, if the two types conflict.
func (f *Field) Merge(t expr.Type) bool {
	k, ok := CommonKind(f.Type.Kind, t.Kind)
	if ok && k != f.Type.Kind {
		f.Type = expr.Any
	}
	return ok
}

// CommonKind returns the kind of a field that has kind a on one path and kind b on another. A declared and an
// undeclared field are compatible; two declared fields of different kinds are not.
func CommonKind(a, b vec.Kind) (k vec.Kind, ok bool) {
	switch {
	case a == b:
		return a, true
	case a == vec.Any || b == vec.Any:
		return vec.Any, true
	}
	return 0, false
}

// StateColumns describes fields as the columns of a state or of an answer.
func StateColumns(fields []Field) []state.Column {
	var all []state.Column
	for _, f := range fields {
		all = append(all, state.Column{Name: f.Name, Type: f.Type.Kind.String()})
	}
	return all
}

// Origin says where the values of a column come from.
type Origin uint8

// The origins of columns.
const (
	FromValue    Origin = iota // a field decoded from the record's value
	FromRecord                 // a property of the record, or its whole key or value
	FromParent                 // a column of the frame before a FlatMap
	FromStep                   // computed by a step
	FromTable                  // a column of a static table
	FromOperator               // a field of an operator's results
)

// Column is one column of a Frame or of a Table.
type Column struct {
	Name    string // empty if expressions cannot refer to it
	Type    expr.Type
	Origin  Origin
	Parent  int  // with FromParent: the index in the parent frame
	Used    bool // something reads it
	Checked bool // its type is declared, so it is decoded and validated even if nothing reads it
}

// Needed reports whether the column is filled at run time.
func (c *Column) Needed() bool { return c.Used || c.Checked }

// Frame is a set of columns of equal length: the rows that a stage starts with, or those that a FlatMap makes from
// another frame. All branches of a stage share its frames. A step adds columns and never overwrites one.
type Frame struct {
	Columns []*Column

	parent   *Frame
	byParent map[int]int // own columns by those of the parent
}

func (f *Frame) add(c *Column) int {
	f.Columns = append(f.Columns, c)
	return len(f.Columns) - 1
}

// inherit returns the column that holds column i of the parent frame.
func (f *Frame) inherit(i int) int {
	j, ok := f.byParent[i]
	if !ok {
		p := f.parent.Columns[i]
		j = f.add(&Column{Name: p.Name, Type: p.Type, Origin: FromParent, Parent: i})
		f.byParent[i] = j
	}
	return j
}

// origin returns where the values of column i first come from, before any FlatMap.
func (f *Frame) origin(i int) Origin {
	if c := f.Columns[i]; c.Origin != FromParent {
		return c.Origin
	}
	return f.parent.origin(f.Columns[i].Parent)
}

// fromRoot returns the column that holds column i of the stage's root frame.
func (f *Frame) fromRoot(i int) int {
	if f.parent == nil {
		return i
	}
	return f.inherit(f.parent.fromRoot(i))
}

// available reports whether column i has values at run time without anything more being decoded. If the parent frame
// has them, it makes the FlatMap copy them.
func (f *Frame) available(i int) bool {
	switch c := f.Columns[i]; {
	case c.Needed():
		return true
	case c.Origin == FromParent:
		c.Used = f.parent.available(c.Parent)
		return c.Used
	default:
		return c.Origin == FromStep
	}
}
