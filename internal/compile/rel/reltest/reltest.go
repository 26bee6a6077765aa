// Package reltest builds small relational plans for tests, without a front end.
package reltest

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// Builder adds nodes to a plan. The zero value is ready for use. A test may change a node until it reads the plan.
type Builder struct {
	Plan rel.Plan

	columns, paths int
}

// Rows are the results of a node, with the columns that later nodes can read.
type Rows struct {
	Node    rel.Node
	Columns []rel.Column
}

// Column returns the last column with a name. It panics if there is none.
func (r Rows) Column(name string) rel.Column {
	for _, c := range slices.Backward(r.Columns) {
		if c.Name == name {
			return c
		}
	}
	panic("reltest: there is no column " + name)
}

// Ref returns an expression that reads a column.
func (r Rows) Ref(name string) *scalar.Expr {
	c := r.Column(name)
	return scalar.NewColumn(scalar.Source{Text: name}, c.ID, c.Type)
}

func (r Rows) named(names []string) (all []rel.Column) {
	for _, name := range names {
		all = append(all, r.Column(name))
	}
	return all
}

// Filter keeps the rows for which a condition is true.
func (r Rows) Filter(condition *scalar.Expr) Rows {
	return Rows{&rel.Filter{Step: rel.Step{From: r.Node}, Condition: condition}, r.Columns}
}

// Above keeps the rows in which a column exceeds an expression.
func (r Rows) Above(column string, limit *scalar.Expr) Rows {
	return r.Filter(new(scalar.Builder).Compare(scalar.Source{}, ">", r.Ref(column), limit))
}

// Random returns an expression that is not deterministic.
func Random() *scalar.Expr { return new(scalar.Builder).Call(scalar.Source{}, scalar.Builtin("rand")) }

// NewValues takes each update as a new row.
func (r Rows) NewValues() Rows { return Rows{&rel.NewValues{Step: rel.Step{From: r.Node}}, r.Columns} }

// NewColumn returns a column with a new ID.
func (b *Builder) NewColumn(f types.Field) rel.Column {
	b.columns++
	return rel.Column{ID: rel.ColumnID(b.columns), Field: f}
}

// NewPath returns the number of a new path.
func (b *Builder) NewPath() int {
	b.paths++
	return b.paths
}

func (b *Builder) newColumns(fields []types.Field) (all []rel.Column) {
	for _, f := range fields {
		all = append(all, b.NewColumn(f))
	}
	return all
}

func (b *Builder) exit(from Rows) rel.Exit {
	return rel.Exit{Step: rel.Step{From: from.Node}, Path: b.NewPath()}
}

// Scan adds a source. A column named at is its event time, and the others are integers. Add sources in the order of
// their names.
func (b *Builder) Scan(source string, columns ...string) Rows {
	s := &rel.Scan{Source: source}
	for _, name := range columns {
		c := b.NewColumn(types.Field{Name: name, Type: types.Int})
		if name == "at" {
			c.Type, s.Time = types.Time, c.ID
		}
		s.Columns = append(s.Columns, rel.SourceColumn{Column: c})
	}
	b.Plan.Sources = append(b.Plan.Sources, s)
	return Rows{s, s.Defines()}
}

// Set computes a column.
func (b *Builder) Set(in Rows, name string, e *scalar.Expr) Rows {
	into := []rel.Column{b.NewColumn(types.Field{Name: name, Type: e.Type})}
	return Rows{&rel.Project{Step: rel.Step{From: in.Node}, Exprs: []*scalar.Expr{e}, Into: into}, slices.Concat(in.Columns, into)}
}

func exchange(name string, key []rel.Column) rel.Exchange {
	return rel.Exchange{Name: name, Stream: name, State: &rel.State{Name: name}, Key: rel.Fields(key)}
}

// Latest adds a table of the last row of each key.
func (b *Builder) Latest(name string, in Rows, key string, values ...string) Rows {
	l := &rel.Latest{Exchange: exchange(name, in.named([]string{key})), KeyTexts: []string{key}}
	l.Values = rel.Fields(in.named(values))
	l.Inputs = []*rel.Input{{Exit: b.exit(in), KeyExprs: []*scalar.Expr{in.Ref(key)}, Fields: rel.IDs(in.named(values))}}
	l.Results = b.newColumns(slices.Concat(l.Key, l.Values))
	b.Plan.Operators = append(b.Plan.Operators, l)
	return Rows{l, l.Results}
}

// Count adds an aggregate that emits the number of rows of each key as the column n.
func (b *Builder) Count(name string, in Rows, key ...string) Rows {
	a := &rel.Aggregate{Exchange: exchange(name, in.named(key)), Emit: plan.EmitUpdates}
	a.Values = []rel.Value{rel.NewValue(types.Field{Name: "n", Type: types.Int}, aggfunc.Count, "", "count()", nil)}
	a.Inputs = []*rel.Input{{Exit: b.exit(in), Key: rel.IDs(in.named(key)), Args: [][]*scalar.Expr{nil}}}
	a.Results = b.newColumns(a.NewResults())
	b.Plan.Operators = append(b.Plan.Operators, a)
	return Rows{a, a.Results}
}

// Join adds an unbounded inner join that has all columns of both sides. Their names must differ.
func (b *Builder) Join(name string, left Rows, leftKey string, right Rows, rightKey string) Rows {
	j := &rel.Join{Shuffle: rel.Shuffle{Exchange: exchange(name, left.named([]string{leftKey}))}, Unbounded: true, Pairs: true}
	keys := []rel.Column{left.Column(leftKey), right.Column(rightKey)}
	for side, rows := range []Rows{left, right} {
		fields := make([]rel.ColumnID, len(left.Columns)+len(right.Columns))
		for _, c := range rows.Columns {
			fields[len(j.Fields)] = c.ID
			j.Fields = append(j.Fields, rel.CarriedField{Column: b.NewColumn(c.Field), Side: side, OnSide: c.Name})
		}
		j.Inputs = append(j.Inputs, &rel.Input{Exit: b.exit(rows), Side: side, Key: rel.IDs(keys[side : side+1]), Fields: fields})
	}
	b.Plan.Operators = append(b.Plan.Operators, j)
	return Rows{j, j.Defines()}
}

// Write adds a sink of some columns.
func (b *Builder) Write(sink string, in Rows, columns ...string) {
	b.Plan.Outputs = append(b.Plan.Outputs, &rel.Write{Exit: b.exit(in), Sink: sink, Fields: in.named(columns)})
}
