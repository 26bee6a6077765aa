package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A column that is declared as text can have any type in the database. This file finds what the queries do with such a
// column, so that the source can refuse those to which the database's type gives another meaning.

// noteTextUses adds the receiver.TextUse of a query to the replicated tables that it reads.
func (s *script) noteTextUses(q *query) {
	read := algebra.ReadColumns(q.Bound.Root)
	for _, d := range s.binder.Decl.Sources {
		if _, isRead := read[d.Name]; !isRead || !d.Replicated() {
			continue
		}
		uses := findUses(q.Bound.Root, d.Name).uses
		for _, c := range d.SQLColumns {
			element := c.Type.Elem()
			knowsFields := s.content.Declarations.Types.Composite(element) != nil
			for _, op := range uses[c.Name] {
				// The other operations need a cast for a type that is not text, which says that its text is meant.
				needsNoCast := op == receiver.NullTest && !knowsFields || op == receiver.ToJSON
				if element.Is(sqlfunc.Text) || element.IsOpaque() && needsNoCast {
					d.TextUses = append(d.TextUses, receiver.TextUse{Query: q.label(), Column: c.Name, Operation: op})
				}
			}
		}
	}
}

// ComparesColumn reports whether a bound query compares, groups by or searches the values of a table's column.
func ComparesColumn(root *algebra.Node, table, column string) bool {
	uses := findUses(root, table).uses[column]
	return slices.Contains(uses, receiver.Equality) || slices.Contains(uses, receiver.Search)
}

// useFinder follows the values of a table's columns through a query.
type useFinder struct {
	table    string
	origins  map[algebra.ID][]string // the table's columns whose values a column can have
	elements []string                // the origins of the list of the current scalar.Lambda
	sorted   []algebra.ID
	uses     map[string][]receiver.Operation
}

// findUses finds the operations on each column of a table, in a tree that has not been planned.
func findUses(root *algebra.Node, table string) *useFinder {
	f := &useFinder{table: table, origins: map[algebra.ID][]string{}, uses: map[string][]receiver.Operation{}}
	for _, shared := range root.In[1:] {
		f.node(shared)
	}
	f.node(root.In[0])
	return f
}

// reference adds what has been found in a layer.
func (f *useFinder) reference(n *algebra.Node) {
	type key string
	found := algebra.Derive(n.Layer, key(f.table), func() *useFinder { return findUses(n.Layer.Root, f.table) })
	for column, operations := range found.uses { // order: a map is made
		for _, op := range operations {
			f.note(op, []string{column})
		}
	}
	for i, id := range n.From {
		f.define(n.Into[i], found.originsOf(id))
	}
}

func (f *useFinder) note(op receiver.Operation, columns []string) {
	for _, c := range columns {
		if !slices.Contains(f.uses[c], op) {
			f.uses[c] = append(f.uses[c], op)
		}
	}
}

func (f *useFinder) originsOf(ids ...algebra.ID) (all []string) {
	for _, id := range ids {
		all = append(all, f.origins[id]...)
	}
	return all
}

func (f *useFinder) define(c algebra.Column, origins []string) {
	f.origins[c.ID] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.origins[c.ID], origins))))
}

func (f *useFinder) node(n *algebra.Node) {
	f.sorted = append(f.sorted, algebra.Sorted(n.Order)...)
	for _, in := range n.In {
		f.node(in)
	}
	switch n.Op {
	case algebra.Table:
		for _, c := range n.Into {
			if n.Name == f.table {
				f.define(c, []string{c.Name})
			}
		}
	case algebra.Project, algebra.Unnest:
		for i, e := range n.Exprs {
			placesNulls := e.Op == scalar.IsNull && slices.Contains(f.sorted, n.Into[i].ID)
			if !placesNulls {
				f.define(n.Into[i], f.expr(e))
			}
		}
	case algebra.Union:
		for _, columns := range n.Columns {
			for i, id := range columns {
				f.define(n.Into[i], f.originsOf(id))
			}
		}
	case algebra.Shared:
		for i, id := range n.From {
			f.define(n.Into[i], f.originsOf(id))
		}
	case algebra.Reference:
		f.reference(n)
	case algebra.View:
	default:
		f.exprs(n.Exprs)
		f.note(receiver.Equality, f.originsOf(n.Keys...))
		f.note(receiver.Order, f.originsOf(algebra.Sorted(n.Order)...))
		for i, call := range n.Calls {
			f.define(n.Into[i], f.call(call))
		}
	}
}

// call notes the operations of an aggregate, and returns the origins of its result.
func (f *useFinder) call(c algebra.Call) []string {
	origins := f.exprs(c.Args)
	switch c.Fn {
	case aggfunc.Count.Name:
		return nil
	case aggfunc.CountDistinct.Name:
		f.note(receiver.Equality, origins)
		return nil
	case aggfunc.Min.Name, aggfunc.Max.Name:
		f.note(receiver.Order, origins)
	}
	return origins
}

func (f *useFinder) exprs(all []*scalar.Expr) (origins []string) {
	for _, e := range all {
		origins = append(origins, f.expr(e)...)
	}
	return origins
}

// expr notes the operations of an expression, and returns the origins of its result.
func (f *useFinder) expr(e *scalar.Expr) []string {
	switch e.Op {
	case scalar.Column:
		return f.origins[e.Column]
	case scalar.Element:
		return f.elements
	case scalar.Lambda:
		f.elements = f.expr(e.Args[0])
		return f.expr(e.Args[1])
	case scalar.Apply:
		return f.apply(e)
	case scalar.IsNull, scalar.NotNull:
		f.note(receiver.NullTest, f.exprs(e.Args))
	case scalar.Compare, scalar.In:
		op := receiver.Order
		if e.Op == scalar.In || e.Name == "==" || e.Name == "!=" {
			op = receiver.Equality
		}
		f.note(op, f.exprs(e.Args))
	default:
		return f.exprs(e.Args)
	}
	return nil
}

// apply is expr for a call of a function.
func (f *useFinder) apply(call *scalar.Expr) []string {
	operands := f.exprs(call.Args)
	switch sqlfunc.UseOf(call) {
	case sqlfunc.Passes:
		return operands
	case sqlfunc.Compares:
		f.note(receiver.Equality, operands)
	case sqlfunc.Orders:
		f.note(receiver.Order, operands)
	case sqlfunc.OrdersLast:
		f.note(receiver.Order, f.exprs(call.Args[:len(call.Args)-1]))
	case sqlfunc.Searches:
		f.note(receiver.Search, operands)
	case sqlfunc.MakesJSON:
		f.note(receiver.ToJSON, operands)
	case sqlfunc.AsText:
	}
	return nil
}
