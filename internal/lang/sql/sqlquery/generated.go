package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/plan"
)

// A generated column is not in the rows of its table. Each query that reads it computes it from the other columns.

// Generation is the bound expression of a generated column.
type Generation struct {
	value  sqlfunc.Value
	inputs map[string]algebra.ID // the IDs that the table's columns have in value
	table  *algebra.Node         // defines those IDs
	result algebra.Column        // has an ID that table does not use

	assumptions []sqlexpr.Assumption
}

// Equal reports whether two expressions over the same columns compute the same value in the same way.
func (g *Generation) Equal(o *Generation) bool {
	normalized := func(e *expr) *expr { return e.Rewrite(pushNot) }
	return same(mapped(g.value, normalized), mapped(o.value, normalized))
}

// OfRecord returns the expression over the fields of a record. decoded returns the ID under which a column is decoded.
func (g *Generation) OfRecord(decoded func(column string) algebra.ID) *scalar.Expr {
	converted := map[algebra.ID]*expr{}
	for i, c := range g.table.Into {
		converted[c.ID] = algebra.Renaming{c.ID: decoded(c.Name)}.Expr(g.table.Exprs[i])
	}
	return g.value.X.Rewrite(func(e *expr) *expr {
		if e.Op == scalar.Column {
			return converted[e.Column]
		}
		return e
	})
}

// Tree returns a query that selects only the column. Its table has no name, so a rename does not change it.
func (g *Generation) Tree() *algebra.Node {
	table := g.table.Copy()
	table.Name = ""
	project := &algebra.Node{
		Op: algebra.Project, In: []*algebra.Node{table}, Exprs: []*expr{g.value.X}, Into: []algebra.Column{g.result},
	}
	results := []algebra.ID{g.result.ID}
	return &algebra.Node{Op: algebra.View, In: []*algebra.Node{project}, Columns: [][]algebra.ID{results, results}}
}

// pushNot moves the negation of an AND or an OR into its operands, as PostgreSQL does for NOT BETWEEN and NOT IN.
func pushNot(e *expr) *expr {
	if e.Op != scalar.Not {
		return e
	}
	x := e.Args[0]
	if x.Op != scalar.And && x.Op != scalar.Or {
		return e
	}
	left := pushNot(sqlfunc.Not(x.Args[0]))
	right := pushNot(sqlfunc.Not(x.Args[1]))
	if x.Op == scalar.And {
		return sqlfunc.Or(left, right)
	}
	return sqlfunc.And(left, right)
}

// IsGenerated reports whether queries compute the column.
func (c Column) IsGenerated() bool { return c.Generated != nil }

// BindGenerated binds the expression of a column over the columns of a table. It returns nil if exprs has reported a
// mistake.
func BindGenerated(exprs *sqlexpr.Binder, table *Relation, c Column, n *ast.Node) *Generation {
	b := &binder{Binder: exprs, ids: new(algebra.Columns), at: c.At}
	b.RestoresIn = true // for Generation.Equal
	k := &block{binder: b, stmt: new(ast.SelectStmt)}
	rows := b.table(table, "")
	s := k.scope(k.item(rows, table.Name, nil, c.At).names, "GENERATED ALWAYS AS")
	g := &Generation{value: b.Cast(b.Bind(n, s), c.Type, sqlfunc.Assignment, c.At), inputs: map[string]algebra.ID{}}
	if b.failed() {
		return nil
	}
	if len(*s.steps) > 0 || sqlfunc.ReadsClock(g.value.X) || !g.value.X.Deterministic() {
		b.Errorf(pgerror.FeatureNotSupported, c.At, "compute it in a view", "its value depends on more than its row")
		return nil
	}
	for _, input := range rows.columns {
		g.inputs[input.name] = input.X.Column
	}
	g.table = rows.node
	g.result = b.ids.New(c.Name, c.Type.Column())
	g.assumptions = exprs.Assumptions()
	return g
}

// WithoutGenerated returns a table with only the columns that its rows have.
func (r *Relation) WithoutGenerated() *Relation {
	if !slices.ContainsFunc(r.Columns, Column.IsGenerated) {
		return r
	}
	stored := *r
	stored.Columns = slices.DeleteFunc(slices.Clone(r.Columns), Column.IsGenerated)
	return &stored
}

// withGenerated adds the generated columns of a table to its other ones.
func (b *binder) withGenerated(t *Relation, rows relation) relation {
	if !slices.ContainsFunc(t.Columns, Column.IsGenerated) {
		return rows
	}
	table := rows.node
	inputs := len(rows.columns)
	for _, c := range t.Columns {
		if !c.IsGenerated() {
			continue
		}
		g := c.Generated
		b.Assume(g.assumptions...)
		renamed := algebra.Renaming{}
		for _, input := range table.Into {
			renamed[g.inputs[input.Name]] = input.ID
		}
		v := b.Locale.Declared(mapped(g.value, renamed.Expr), c.Collation)
		rows.columns = append(rows.columns, column{Value: v, name: c.Name})
	}
	rows = b.computed(rows) // while they are last, so that even a copy of an input gets a column with its own name
	generated := rows.columns[inputs:]
	rows.columns = slices.Clip(rows.columns[:inputs])
	for i, c := range t.Columns {
		if c.IsGenerated() {
			rows.columns = slices.Insert(rows.columns, i, generated[0])
			generated = generated[1:]
		}
	}
	rows.node.Name = t.Name // see algebra.ReadColumns
	return rows
}

// withoutUncomputed takes the columns that order the rows of a node after the decided ones. It leaves out each generated
// column that cannot be computed, if its table's key has broken the ties already.
func (b *binder) withoutUncomputed(in *algebra.Node, decided, ties []algebra.ID) []algebra.ID {
	in.Contains(func(n *algebra.Node) bool {
		if n.Op != algebra.Table || len(n.Keys) == 0 {
			return false
		}
		t := withName(b.catalog, n.Name)
		for _, c := range n.Into {
			i := slices.Index(ties, c.ID)
			if i < 0 || t == nil || !slices.ContainsFunc(t.Columns, func(o Column) bool { return o.Uncomputed && o.Name == c.Name }) {
				continue
			}
			mayDiffer := func(key algebra.ID) bool { return !slices.Contains(decided, key) && !slices.Contains(ties[:i], key) }
			if !slices.ContainsFunc(n.Keys, mayDiffer) {
				b.Note(plan.NeedlessTie)
				ties = slices.Delete(ties, i, i+1)
			}
		}
		return false
	})
	return ties
}

// AddGenerated gives the states in the catalog of ad hoc queries the generated columns of their tables.
func (d *Declarations) AddGenerated(states []*Relation) {
	for _, table := range d.Relations {
		if !slices.ContainsFunc(table.Columns, Column.IsGenerated) {
			continue
		}
		stored := withName(states, table.Name)
		if stored == nil || len(stored.Columns) != len(table.WithoutGenerated().Columns) { // it awaits a migration
			continue
		}
		for i, c := range table.Columns {
			if c.IsGenerated() {
				stored.Columns = slices.Insert(slices.Clip(stored.Columns), i, c)
			}
		}
	}
}
