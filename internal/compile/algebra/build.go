package algebra

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Columns hands out the IDs of one tree, in ascending order, and holds its shared subtrees. The zero value is ready for use.
type Columns struct {
	// Limit, if set, ends the planning of the query once it has been reached.
	Limit *scalar.Limit
	// Once says that the query is computed once, and not maintained. Its plan then has no Track.
	Once bool
	// Stored has the plans that a store has for materialized views, by name, if a new plan would have other operators.
	// A reader refers to such a plan instead of planning the view again.
	Stored map[string]*Layer
	// Hints holds the hints for ordering joins, by the name of a view or a shared subtree. A view or subtree without an
	// entry uses the hints of the query that reads it.
	Hints map[string]Hints
	// PlanLayer returns the plan of a bound layer. Without it, a plan keeps its bound layers, and cannot be run.
	PlanLayer func(*Layer) (*Layer, error)

	last       ID
	shared     []*Node
	sharedSize int
	references map[*Node]*Node // what Share has returned for each subtree
}

// Fork returns a copy with which a part of the tree can be planned on its own.
func (cs *Columns) Fork() *Columns {
	fork := *cs
	fork.Hints = maps.Clone(cs.Hints)
	fork.shared = slices.Clone(cs.shared)
	fork.references = maps.Clone(cs.references)
	return &fork
}

// Last returns the latest ID.
func (cs *Columns) Last() ID { return cs.last }

// New returns a new column.
func (cs *Columns) New(name string, t vec.Type) Column {
	cs.last++
	return Column{ID: cs.last, Name: name, Type: t}
}

// Renaming maps old column IDs to new ones. A column without an entry keeps its ID.
type Renaming map[ID]ID

// Rename returns the renaming of one list of columns to another.
func Rename(from, to []ID) Renaming {
	r := Renaming{}
	for i, id := range from {
		r[id] = to[i]
	}
	return r
}

// Of returns the new ID of a column.
func (r Renaming) Of(id ID) ID {
	if to, ok := r[id]; ok {
		return to
	}
	return id
}

// All returns the new IDs of columns.
func (r Renaming) All(ids []ID) []ID { return each(ids, r.Of) }

// Expr returns an expression over the new columns.
func (r Renaming) Expr(e *scalar.Expr) *scalar.Expr {
	return e.Rewrite(func(n *scalar.Expr) *scalar.Expr {
		if n.Op == scalar.Column {
			n.Column = r.Of(n.Column)
		}
		return n
	})
}

// Exprs is Expr for each expression.
func (r Renaming) Exprs(all []*scalar.Expr) []*scalar.Expr { return each(all, r.Expr) }

// Node returns a copy of one node that reads and defines the new columns.
func (r Renaming) Node(n *Node) *Node {
	c := n.Copy()
	c.Exprs = r.Exprs(n.Exprs)
	c.Keys = r.All(n.Keys)
	c.Columns = each(n.Columns, r.All)
	c.Ties, c.Time = r.All(n.Ties), r.Of(n.Time)
	c.Known = n.Known.renamed(r)
	c.Into = each(n.Into, func(x Column) Column { return Column{r.Of(x.ID), x.Name, x.Type} })
	c.Calls = each(n.Calls, func(x Call) Call { return Call{x.Fn, x.Param, r.Exprs(x.Args), x.Owner, x.At} })
	c.Order = each(n.Order, func(x Sort) Sort { return Sort{r.Of(x.Column), x.Descending} })
	return c
}

// Clone returns a copy of a tree that defines new columns, and the mapping from the old columns to the new.
func (cs *Columns) Clone(n *Node) (*Node, Renaming) {
	r := Renaming{}
	return n.Rewrite(func(n *Node) *Node {
		for _, c := range n.Into {
			r[c.ID] = cs.New(c.Name, c.Type).ID
		}
		return r.Node(n)
	}), r
}

// Compute returns n with a column for each expression, and those columns. An expression that only reads a column of n
// needs no new column.
func (cs *Columns) Compute(n *Node, name string, exprs ...*scalar.Expr) (*Node, []ID) {
	p, ids := &Node{Op: Project, In: []*Node{n}}, make([]ID, len(exprs))
	for i, e := range exprs {
		ids[i] = e.Column
		if e.Op != scalar.Column || !n.Has(e.Column) {
			c := cs.New(name, e.Type.Type)
			p.Exprs = append(p.Exprs, e)
			p.Into = append(p.Into, c)
			ids[i] = c.ID
		}
	}
	if len(p.Exprs) == 0 {
		return n, ids
	}
	return p, ids
}

// GroupingSetName names the column that tells the grouping sets of an aggregate apart.
const GroupingSetName = "grouping_set"

// Ref returns an expression that reads the column, which may be null.
func (c Column) Ref() *scalar.Expr {
	return scalar.NewColumn(scalar.Source{Text: c.Name}, c.ID, types.Type{Type: c.Type, Nullable: true})
}

// Int returns an integer constant.
func Int(n int64) *scalar.Expr {
	return scalar.NewConstant(scalar.Source{}, types.Int.Type, value.IntOf(n))
}

// List returns a list of expressions of one type.
func List(elements []*scalar.Expr) *scalar.Expr {
	return new(scalar.Builder).List(scalar.Source{}, elements, false)
}

// Where returns the rows of n for which all conditions are true.
func Where(n *Node, conditions ...*scalar.Expr) *Node {
	conditions = Conjuncts(conditions...)
	if len(conditions) == 0 {
		return n
	}
	if n.Op == Filter {
		n, conditions = n.In[0], Conjuncts(slices.Concat(n.Exprs, conditions)...)
	}
	return &Node{Op: Filter, In: []*Node{n}, Exprs: conditions}
}

// NewJoin returns a join on all of the conditions.
func NewJoin(kind Kind, left, right *Node, conditions ...*scalar.Expr) *Node {
	return &Node{Op: Join, In: []*Node{left, right}, Exprs: Conjuncts(conditions...), Settings: Settings{Kind: kind}}
}

// Matching returns the conditions that columns of left equal those of right, where null equals null.
func Matching(left *Node, leftColumns []ID, right *Node, rightColumns []ID) (all []*scalar.Expr) {
	for i, id := range leftColumns {
		all = append(all, sqlfunc.NotDistinct(left.Ref(id), right.Ref(rightColumns[i])))
	}
	return all
}

// Conjuncts splits conditions at their ANDs, and drops those that are true or repeated. The others keep their order.
func Conjuncts(conditions ...*scalar.Expr) (all []*scalar.Expr) {
	for _, e := range conditions {
		for _, c := range sqlfunc.Conjuncts(e) {
			isTrue := c.Op == scalar.Constant && !c.Value.IsNull() && c.Value.Bool()
			if !isTrue {
				all = append(all, c)
			}
		}
	}
	return scalar.Distinct(all)
}

// Distinct returns the columns without repetitions, in their order.
func Distinct(ids ...ID) (all []ID) {
	seen := map[ID]bool{}
	for _, id := range ids {
		if !seen[id] {
			seen[id] = true
			all = append(all, id)
		}
	}
	return all
}

// Null returns the null of a type.
func Null(t vec.Type) *scalar.Expr { return scalar.NewConstant(scalar.Source{}, t, value.NullValue()) }
