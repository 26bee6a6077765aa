package rel

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// ColumnID identifies a column within a plan and its queries.
type ColumnID = scalar.ColumnID

// Column is a column that a node defines.
type Column struct {
	ID ColumnID
	types.Field
}

// Plan is a pipeline.
type Plan struct {
	Flow
	Tables  []*Table // sorted by name
	Queries []*Query
}

// Flow lists the nodes at which rows enter, change tasks and leave. All other nodes are inputs of these.
type Flow struct {
	Sources []*Scan // sorted by name
	// Operators are in the order in which they run. Each is fed only by sources and by operators before it.
	Operators []Operator
	Outputs   []Output
}

// Query is a flow that runs on request against committed states. Its only source is the arguments of the call, and its
// only output is an Answer. Its operators keep no state.
type Query struct {
	Flow   `json:"-"`
	Name   string
	Params []types.Field
	Sorted bool // the query specifies the order of the answer's rows
}

// Node is a node of a plan.
//
//sumtype:decl
type Node interface {
	// Defines lists the columns that the node adds.
	Defines() []Column
	// Uses lists what the node always reads, regardless of which of its output columns are needed.
	Uses() Uses
	// link replaces each node that this one refers to, or nil for an optional one, by what f returns.
	link(f func(Node) Node)
	// derive computes the properties of the node's rows.
	derive(d *Deriver) Properties
	// text describes the node's own settings in one line.
	text(p *printer) string
}

// Uses lists the columns that a node reads directly, and the expressions that it evaluates.
type Uses struct {
	Columns []ColumnID
	Exprs   []*scalar.Expr
}

// All lists the columns that are read directly or by an expression. A column may occur more than once.
func (u Uses) All() []ColumnID {
	all := slices.Clone(u.Columns)
	for _, e := range u.Exprs {
		all = append(all, e.Columns()...)
	}
	return all
}

// exprs returns the Uses of the expressions that are not nil.
func exprs(all ...*scalar.Expr) Uses {
	return Uses{Exprs: slices.DeleteFunc(slices.Clone(all), func(e *scalar.Expr) bool { return e == nil })}
}

// IDs lists the IDs of columns.
func IDs(columns []Column) (all []ColumnID) {
	for _, c := range columns {
		all = append(all, c.ID)
	}
	return all
}

// Fields lists the names and types of columns.
func Fields(columns []Column) (all []types.Field) {
	for _, c := range columns {
		all = append(all, c.Field)
	}
	return all
}

// Nodes lists all nodes of the plan and of its queries, each after those that it refers to.
func (p *Plan) Nodes() (all []Node) {
	seen := map[Node]bool{}
	var visit func(Node) Node
	visit = func(n Node) Node {
		if n != nil && !seen[n] {
			seen[n] = true
			clone(n).link(visit)
			all = append(all, n)
		}
		return n
	}
	p.relink(visit)
	return all
}

// Rewrite returns a plan in which each node is replaced by what rule returns for it. It visits the nodes in the order
// of Nodes. rule receives a copy whose inputs have been rewritten. It may set the fields of that copy and of its
// Inputs, but must not modify the slices or the State that they refer to.
func (p *Plan) Rewrite(rule func(Node) Node) *Plan {
	rewritten := map[Node]Node{}
	result := func(n Node) Node { return rewritten[n] }
	for _, n := range p.Nodes() {
		c := clone(n)
		c.link(result)
		rewritten[n] = rule(c)
	}
	return p.relink(result)
}

// relink returns a copy of the plan whose lists hold what f returns for their nodes.
func (p *Plan) relink(f func(Node) Node) *Plan {
	c := &Plan{Tables: relinked(p.Tables, f), Flow: p.Flow.relink(f)}
	for _, q := range p.Queries {
		c.Queries = append(c.Queries, new(*q))
		c.Queries[len(c.Queries)-1].Flow = q.relink(f)
	}
	return c
}

func (fl Flow) relink(f func(Node) Node) Flow {
	return Flow{relinked(fl.Sources, f), relinked(fl.Operators, f), relinked(fl.Outputs, f)}
}

func relinked[N Node](nodes []N, f func(Node) Node) (all []N) {
	for _, n := range nodes {
		all = append(all, f(n).(N))
	}
	return all
}

// clone returns a shallow copy of a node that has Inputs of its own.
func clone(n Node) Node {
	v := reflect.New(reflect.TypeOf(n).Elem())
	v.Elem().Set(reflect.ValueOf(n).Elem())
	if op, ok := reflect.TypeAssert[Operator](v); ok {
		x := op.Base()
		x.Inputs = slices.Clone(x.Inputs)
		for i, in := range x.Inputs {
			x.Inputs[i] = new(*in)
		}
	}
	return v.Interface().(Node)
}
