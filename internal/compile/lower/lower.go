// Package lower translates planned SQL queries into the nodes of a relational plan (package rel).
//
// It computes equal subtrees once. Within a query, they share an operator that has the columns which any of them needs.
// Between queries, they share it only if they need the same columns, so adding a query changes no operator of another.
// The exception is an index from which joins read a table: see Lowerer.ShareInputs.
//
// The state of an operator is named after a digest of all that decides its rows. The name is therefore the same in
// whichever query and order the operator is found, and a change upstream gives a new, empty state instead of
// continuing a stale one. Over a stream, a migration can give it the old rows: see package succession.
package lower

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Builder numbers the columns and paths of the plan.
type Builder interface {
	NewColumn(types.Field) rel.Column
	NewPath() int
}

// Table is where the rows of an algebra.Table come from.
type Table struct {
	Node    rel.Node
	Columns map[string]rel.Column // as they are decoded
	Time    rel.Column            // the event time, converted; zero if there is none
}

// Lowerer adds queries to one plan.
type Lowerer struct {
	// Operators are those that the queries have added, each after its inputs.
	Operators []rel.Operator
	// WindowRetention is how long aggregates keep their closed windows. 0 means plan.DefaultRetention.
	WindowRetention time.Duration

	b       Builder
	tables  map[string]Table
	deriver rel.Deriver
	labels
	shared map[digest]path   // the results of each operator, by its physical digest
	layers map[string]*class // the results of each layer, by its digest
	query  string            // the name of the current query
	step   string            // the label of the current query's steps

	origins    *origins
	tableSides []*tableSide // see ShareInputs
}

// New returns a Lowerer for queries over the given tables.
func New(b Builder, tables map[string]Table) *Lowerer {
	l := &Lowerer{b: b, tables: tables, shared: map[digest]path{}, layers: map[string]*class{}}
	l.origins = newOrigins(&l.labels, l.lowered)
	return l
}

// Result is a query in the plan.
type Result struct {
	Paths []Rows   // one for each part of a union
	Tree  []string // describes the plan for people
	// Fingerprint is the result of the function Fingerprint for the query's plan.
	Fingerprint string
	// Forgets is rel.Exchange.Forgets for the operator that takes the results.
	Forgets time.Duration

	step string
	root *algebra.Node
}

// Rows are the results of a query on one path, as they are stored and written.
type Rows struct {
	Node    rel.Node
	Columns []rel.Column
}

// Query adds a planned query. names holds its column names, and step labels its steps in errors.
func (l *Lowerer) Query(root *algebra.Node, names []string, step string) *Result {
	if root.Inherited != nil {
		root = inherited(root)
	}
	k := newClassifier(&l.labels)
	c := k.classify(root)
	l.query, l.step = root.Name, step
	r := &Result{Fingerprint: k.fingerprint(c, root), step: step, root: root}
	if planner.ShowsOpenWindows(root) {
		r.Forgets = l.windowRetention()
	}
	for _, p := range l.rows(c) {
		columns := l.ensure(&p, k.labelled.All(root.Columns[1])...)
		for i, name := range names { // the scales of a view may follow
			columns[i].Name = name
		}
		r.Paths = append(r.Paths, Rows{p.node, columns})
	}
	shown := map[*class]bool{}
	r.Tree = root.Lines(func(n *algebra.Node) (string, bool) {
		c := k.ofNode[n]
		op, ok := c.paths[0].node.(rel.Operator)
		if !ok || n.IsStep() || n.Op == algebra.View || n.Op == algebra.Union || n.Op == algebra.Shared || n.Op == algebra.Reference {
			return "", false
		}
		if n.FindsCurrentRow() {
			return "reads state " + op.(*rel.StateLookup).In.Base().State.Name, false
		}
		if shown[c] && n.Op != algebra.Table {
			return "state " + op.Base().State.Name + ", as above", true
		}
		shown[c] = true
		if l.deriver.Of(op).Bounded {
			return "state " + op.Base().State.Name + ", bounded", false
		}
		return "state " + op.Base().State.Name, false
	})
	return r
}

// path is one of the chains of steps that produce the rows of a class.
type path struct {
	node    rel.Node
	columns map[label]rel.Column
	// lazy has the columns that are computed when a step first reads them, which is after as many filters as possible.
	lazy map[label]*lazyColumn
}

// lazyColumn is a column that a path and its continuations can compute.
type lazyColumn struct {
	expr *scalar.Expr
	// isShared is set in a layer. Readers that compute the column after the same node then share those steps.
	isShared bool
	after    map[rel.Node]path
}

// with returns a path that ends in another node and has further columns.
func (p path) with(node rel.Node, columns map[label]rel.Column) path {
	p.node, p.columns = node, maps.Clone(p.columns)
	maps.Copy(p.columns, columns)
	return p
}

// rows returns the paths of a class.
func (l *Lowerer) rows(c *class) []path {
	if c.paths != nil {
		return c.paths
	}
	switch c.node.Op {
	case algebra.Table:
		c.paths = []path{l.table(c)}
	case algebra.Reference:
		c.paths = slices.Clone(l.lowered(c.node.Layer).paths)
	case algebra.Filter:
		for _, p := range l.rows(c.in[0]) {
			for _, e := range c.node.Exprs {
				condition := l.expr(&p, e)
				p.node = &rel.Filter{Step: l.after(p), Condition: condition}
			}
			c.paths = append(c.paths, p)
		}
	case algebra.Unnest:
		for _, p := range l.rows(c.in[0]) {
			l.ensure(&p, l.carried(c)...)
			list, element := l.expr(&p, c.node.Exprs[0]), c.node.Into[0].ID
			u := &rel.Unnest{Step: l.after(p), List: list, Element: l.column(element)}
			c.paths = append(c.paths, p.with(u, map[label]rel.Column{element: u.Element}))
		}
	case algebra.Union:
		c.paths = l.union(c)
	default:
		if c.node.FindsCurrentRow() {
			c.paths = l.currentLookups(c)
		} else {
			c.paths = []path{l.operator(c)}
		}
	}
	for i, p := range c.paths {
		c.paths[i].lazy = map[label]*lazyColumn{}
		maps.Copy(c.paths[i].lazy, p.lazy)
		for column, d := range c.defs { // order: a map is made
			if d.expr != nil {
				c.paths[i].lazy[column] = &lazyColumn{expr: d.expr, after: map[rel.Node]path{}}
			}
		}
	}
	return c.paths
}

func (l *Lowerer) table(c *class) path {
	t := l.tables[c.node.Name]
	p := path{node: t.Node, columns: map[label]rel.Column{}}
	for column, d := range c.defs { // order: a map is made
		if d.expr == nil {
			p.columns[column] = t.Columns[l.of(column).name]
		}
	}
	if c.node.Time != 0 {
		p.columns[c.node.Time] = t.Time
	}
	return p
}

func (l *Lowerer) union(c *class) (all []path) {
	for i, in := range c.in {
		for _, p := range l.rows(in) {
			columns := map[label]rel.Column{}
			for _, column := range l.needed(c, func(d definition, _ bool) bool { return d.from != nil }) {
				columns[column] = l.ensure(&p, c.defs[column].from[i])[0]
			}
			all = append(all, path{node: p.node, columns: columns})
		}
	}
	return all
}

// needed lists the needed columns of a class that f selects, in an order that depends only on what they hold. own says
// whether the class has a definition of the column.
func (l *Lowerer) needed(c *class, f func(d definition, own bool) bool) []label {
	all := sorting.Sorted(maps.Keys(c.needed), func(a, b label) int { return cmp.Compare(l.of(a).digest, l.of(b).digest) })
	return slices.DeleteFunc(l.origins.inheritedOrder(c, all), func(column label) bool {
		d, own := c.defs[column]
		return !f(d, own)
	})
}

// carried lists the needed columns that a class takes from its inputs.
func (l *Lowerer) carried(c *class) []label {
	return l.needed(c, func(d definition, own bool) bool { return !own || d.from != nil })
}

// called lists the needed results of a class's calls.
func (l *Lowerer) called(c *class) []label {
	return l.needed(c, func(d definition, _ bool) bool { return d.call != nil })
}

// physical returns a digest of a class that covers not only its rows, but also the columns that it and all classes
// upstream of it pass on.
func (l *Lowerer) physical(c *class) digest {
	if c.node.Op == algebra.Reference {
		return l.physical(l.lowered(c.node.Layer))
	}
	if c.physical == "" {
		parts := []any{c.digest}
		if c.node.Op != algebra.Table && c.node.Op != algebra.Filter {
			parts = append(parts, l.digests(l.carried(c)), l.digests(l.called(c)))
		}
		for _, in := range c.in {
			parts = append(parts, l.physical(in))
		}
		if history := c.node.Inherits.OrPlain().History; history != "" {
			parts = append(parts, history)
		}
		c.physical = digestOf(parts...)
	}
	return c.physical
}

func (l *Lowerer) after(p path) rel.Step { return rel.Step{From: p.node, Label: l.step} }

func (l *Lowerer) field(column label) types.Field {
	return types.Field{Name: l.of(column).name, Type: types.Type{Type: l.of(column).typ, Nullable: true}}
}

func (l *Lowerer) column(column label) rel.Column { return l.b.NewColumn(l.field(column)) }

// ensure returns columns of a path, and extends it with the steps that compute them.
func (l *Lowerer) ensure(p *path, columns ...label) (all []rel.Column) {
	for _, column := range columns {
		if _, ok := p.columns[column]; !ok {
			l.compute(p, column)
		}
		all = append(all, p.columns[column])
	}
	return all
}

// compute extends a path with the steps for one of its lazy columns.
func (l *Lowerer) compute(p *path, column label) {
	lazy, start := p.lazy[column], p.node
	if known, ok := lazy.after[start]; ok {
		p.node = known.node
		p.columns = known.columns
		return
	}
	e, into := l.expr(p, lazy.expr), l.column(column)
	project := &rel.Project{Step: l.after(*p), Exprs: []*scalar.Expr{e}, Into: []rel.Column{into}}
	*p = p.with(project, map[label]rel.Column{column: into})
	if lazy.isShared {
		lazy.after[start] = *p
	}
}

// expr returns an expression over labels as one over the columns of a path, which it extends as ensure does.
func (l *Lowerer) expr(p *path, e *scalar.Expr) *scalar.Expr {
	read := e.Columns()
	return algebra.Rename(read, rel.IDs(l.ensure(p, read...))).Expr(e)
}
