// Package bind resolves the field names of a YAML pipeline to columns, and builds its relational plan.
//
// An Env is the set of fields at one point of a path. Each step adds a node to the plan and moves the Env past it. A
// stream that merges several inputs is bound once for each path that leads to it.
//
// The rows of JSON documents may have fields that nobody declared. Such a field becomes a column when it is first
// looked up, also in the operators that it has to pass through. The order of those lookups therefore decides the order
// of columns, and with it the stored layout of the rows that an operator keeps.
package bind

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

// Builder numbers the columns and paths of one plan and of its queries.
type Builder struct {
	rel.Deriver
	// FlatNames is true in SQL, where rows can have the columns "a.b" and a in any order. Otherwise a column a replaces
	// the earlier columns whose names begin with "a.".
	FlatNames bool

	columns rel.ColumnID
	paths   int
	sends   map[*rel.Input]*Env // the fields at each input of a rel.Shuffler
}

// NewBuilder returns the builder of a new plan.
func NewBuilder() *Builder { return &Builder{sends: map[*rel.Input]*Env{}} }

// NewColumn returns a column with a new ID.
func (b *Builder) NewColumn(f types.Field) rel.Column {
	b.columns++
	return rel.Column{ID: b.columns, Field: f}
}

// NewPath returns the next rel.Exit.Path.
func (b *Builder) NewPath() int {
	b.paths++
	return b.paths
}

// Rows returns the environment of a node that another front end has built. Its rows have exactly the given fields.
func (b *Builder) Rows(n rel.Node, columns []rel.Column) *Env { return b.newEnv(n, columns, false) }

// After gives an operator that has all its inputs the given Results, and returns the environment of its rows.
func (b *Builder) After(op rel.Operator, results []types.Field) *Env {
	return b.newEnv(op, b.declare(op, results), false)
}

func (b *Builder) declare(op rel.Operator, results []types.Field) []rel.Column {
	for _, f := range results {
		op.Base().Results = append(op.Base().Results, b.NewColumn(f))
	}
	return op.Defines()
}

// AfterShuffle is After for an operator that carries the fields of its inputs. Those of side 1 are named
// "alias.field". named lists the ones that later steps refer to, which need not be declared on that side.
func (b *Builder) AfterShuffle(op rel.Shuffler, alias string, named []string, results ...types.Field) *Env {
	s := &shuffle{b: b, op: op, Shuffle: op.Shuffled(), alias: alias}
	for _, in := range s.Inputs {
		for _, name := range b.sends[in].Scope.Names() {
			first, _, nested := strings.Cut(name, ".")
			switch {
			case catalog.IsProperty(name) && !rel.Forwards(op):
			case in.Side == 0 && first != alias, in.Side == 1 && alias != "" && !nested:
				s.column(in.Side, name)
			}
		}
	}
	for _, name := range named {
		s.column(1, name)
	}
	if l, ok := op.(*rel.StateLookup); ok {
		for _, f := range l.Row() {
			s.column(1, f.Name)
		}
	}
	e := b.newEnv(op, b.declare(op, results), true)
	e.shuffle = s
	return e
}

// shuffle adds the fields of a rel.Shuffler's inputs to its results.
type shuffle struct {
	*rel.Shuffle
	b     *Builder
	op    rel.Shuffler
	alias string
}

// resolve returns the column of a field by its name in the results.
func (s *shuffle) resolve(name string) (rel.Column, bool) {
	first, rest, _ := strings.Cut(name, ".")
	_, isEvents := s.op.(*rel.Events)
	ofQuery := isEvents && s.b.FlatNames // in SQL, the input is a sink's query, whose columns can have any name
	switch {
	case catalog.IsProperty(name) && !rel.Forwards(s.op) && !ofQuery:
		return rel.Column{}, false
	case s.alias == "" || first != s.alias:
		return s.column(0, name)
	case rest == "":
		return rel.Column{}, false
	}
	return s.column(1, rest)
}

// column returns the column of a side's field, and creates it if necessary. It returns false if no path to that side
// has the field.
func (s *shuffle) column(side int, name string) (rel.Column, bool) {
	for _, f := range s.Fields {
		if f.Side == side && f.OnSide == name {
			return f.Column, true
		}
	}
	field := types.Field{Name: name}
	found, missing := false, s.Outer[1-side]
	if l, ok := s.op.(*rel.StateLookup); ok && side == 1 {
		row := l.Row()
		if i := types.Index(row, name); i >= 0 {
			field, found = row[i], true
		}
	}
	columns := make([]rel.ColumnID, len(s.Inputs))
	for i, in := range s.Inputs {
		if in.Side != side {
			continue
		}
		f, has := s.b.sends[in].Scope.Lookup(name)
		switch {
		case !has:
			missing = true
			continue
		case !found:
			field.Type = f.Type
		case f.Type.Type != field.Type.Type:
			field.Type = types.Any
		default:
			field.Type.Nullable = field.Type.Nullable || f.Type.Nullable
		}
		columns[i], found = f.Column, true
	}
	if !found {
		return rel.Column{}, false
	}
	field.Type.Nullable = field.Type.Nullable || missing
	if side == 1 {
		field.Name = s.alias + "." + name
	}
	c := s.b.NewColumn(field)
	s.Fields = append(s.Fields, rel.CarriedField{Column: c, Side: side, OnSide: name})
	for i, in := range s.Inputs {
		in.Fields = append(in.Fields, columns[i])
	}
	return c, true
}

// Carry makes an operator carry a column that has no name, and returns that column of its results. columns has the column
// of each input of the given side, and is ignored for the others.
func (b *Builder) Carry(op rel.Shuffler, side int, columns []rel.Column) rel.Column {
	s, ids := op.Shuffled(), make([]rel.ColumnID, len(columns))
	var t types.Type
	for i, in := range s.Inputs {
		if in.Side == side {
			ids[i], t = columns[i].ID, columns[i].Type
		}
	}
	for n, f := range s.Fields {
		if slices.EqualFunc(s.Inputs, ids, func(in *rel.Input, id rel.ColumnID) bool { return in.Fields[n] == id }) && f.Side == side {
			return f.Column
		}
	}
	t.Nullable = true
	c := b.NewColumn(types.Field{Type: t})
	s.Fields = append(s.Fields, rel.CarriedField{Column: c, Side: side})
	for i, in := range s.Inputs {
		in.Fields = append(in.Fields, ids[i])
	}
	return c
}
