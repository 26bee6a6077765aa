package execute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// want describes the filters, join keys and order that the operators above a node will apply to its rows. It is passed
// down to one table, which uses it to choose its access. The table may ignore any part of it, because filters, sorts
// and joins still do the remaining work.
type want struct {
	// terms are conditions. Rows for which one is not true may be left out.
	terms []*expr
	// keys are the key of a join, which looks up the values in seek. Other rows may be left out. An element is 0 if
	// that does not hold for its column.
	keys []id
	seek *seek

	order []algebra.Sort
	// collation is set if the only column of order holds texts, and not their sort keys under that collation.
	collation string
	// limited says that the first rows may be enough.
	limited bool
	// keyOrder asks for the order of the table's key, where no order is needed but a reader sees it.
	keyOrder bool
	// tiesByKey asks that rows which tie in order come in the order of the table's key.
	tiesByKey bool
}

// below returns what is wanted of the first input of a node.
func (p *Plan) below(n *node, w want) want {
	passed := want{keys: w.keys, seek: w.seek}
	switch n.Op {
	case algebra.Project, algebra.View:
		return w
	case algebra.Filter:
		w.terms = slices.Concat(n.Exprs, w.terms)
		return w
	case algebra.Unnest:
		passed.keyOrder = w.keyOrder
	case algebra.Aggregate:
		passed.keyOrder = roundsInOrder(n)
	case algebra.Join:
		if n.Kind == algebra.Full {
			return want{}
		}
		if w.limited && len(w.order) > 0 && p.keepsOrder(n) {
			passed.order, passed.limited = w.order, true
			passed.collation = w.collation
		}
	case algebra.Rank, algebra.Over: // they need whole partitions
		passed.keys = slices.Clone(w.keys)
		for i, key := range w.keys {
			if !slices.ContainsFunc(n.Keys, func(c id) bool { return p.original(c) == p.original(key) }) {
				passed.keys[i] = 0
			}
		}
	default:
	}
	return passed
}

// roundsInOrder reports whether the last digits of an aggregate's results depend on the order of its rows.
func roundsInOrder(n *node) bool {
	for _, c := range n.Calls {
		if aggfunc.Named(c.Fn).Order == aggfunc.Rounding && c.Args[0].Type.Kind == vec.Float {
			return true
		}
	}
	return false
}

// accessOf returns how the table that a want reaches would be read; nil if it reaches no stored table.
func (p *Plan) accessOf(n *node, w want) *access {
	for len(n.In) > 0 && n.Op != algebra.Union && n.Op != algebra.Recursive {
		n, w = n.In[0], p.below(n, w)
	}
	if n.Op != algebra.Table || p.query.Tables[n.Name].stored == nil {
		return nil
	}
	return p.chooseAccess(n, w)
}

// original returns the column of which another is only a copy, or else that one.
func (p *Plan) original(c id) id {
	for e := p.definitions[c]; e != nil && e.Op == scalar.Column; e = p.definitions[c] {
		c = e.Column
	}
	return c
}

// resolve returns what a column holds, as far as an access can use it: another column, or a function of one.
func (p *Plan) resolve(c id) *expr {
	c = p.original(c)
	if e := p.definitions[c]; e != nil {
		return e
	}
	return &expr{Op: scalar.Column, Column: c}
}

// sortedByPosition returns rows.sorted for rows that a column numbers in ascending order.
func (p *Plan) sortedByPosition(position id, w want) int {
	if len(w.order) == 0 || w.order[0].Descending || p.original(w.order[0].Column) != position {
		return 0
	}
	return len(w.order) // no rows tie
}

// same reports whether two expressions are the same column, or the same function of it.
func (p *Plan) same(a, b *expr) bool {
	if a.Op == scalar.Column && b.Op == scalar.Column {
		return p.original(a.Column) == p.original(b.Column)
	}
	return a.Op == scalar.Apply && a.Func == b.Func && a.Name == b.Name && slices.EqualFunc(a.Args, b.Args, p.same)
}

// lookupOf returns the access by which a side of a join can be looked up by its key, or nil.
func (p *Plan) lookupOf(n *node, side int) *access {
	if n.Kind == algebra.Full {
		return nil
	}
	if a := p.accessOf(n.In[side], want{keys: n.Columns[side]}); a != nil && a.seeks() {
		return a
	}
	return nil
}

// keepsOrder reports whether a join emits its rows in the order of its left side, however large its right side is.
func (p *Plan) keepsOrder(n *node) bool {
	a := p.lookupOf(n, 1)
	return a != nil && a.isPoint() && (len(n.Exprs) == 0 || !n.Kind.Pairs())
}

// orientJoin exchanges the sides of a join if that is cheaper. A join streams its left side. It looks up its right side
// if it can, and otherwise holds it in memory.
func (p *Plan) orientJoin(n *node) *node {
	isPlainSemi := n.Kind == algebra.Semi && len(n.Exprs) == 0
	if n.Op != algebra.Join || n.Kind != algebra.Inner && !isPlainSemi {
		return n
	}
	left, right := p.lookupOf(n, 0) != nil, p.lookupOf(n, 1) != nil
	narrower := p.narrowness(n.In[0]) - p.narrowness(n.In[1])
	switch {
	case changesByRound(n.In[0]): // the right side is then loaded once for all rounds
	case changesByRound(n.In[1]) && !isPlainSemi:
		return exchanged(n)
	case isPlainSemi && left && (narrower < 0 || narrower == 0 && !right): // look up the distinct keys of the right side
		x := exchanged(n)
		x.Kind = algebra.Inner
		x.In[0] = &node{Op: algebra.Aggregate, In: []*node{n.In[1]}, Keys: algebra.Distinct(n.Columns[1]...)}
		return x
	case isPlainSemi:
	case left && right && narrower < 0, left && !right, !left && !right && narrower > 0:
		return exchanged(n)
	}
	return n
}

func exchanged(n *node) *node {
	x := n.On(n.In[1], n.In[0])
	x.Columns = [][]id{n.Columns[1], n.Columns[0]}
	return x
}

// These rank a tree by the number of rows that it is expected to have, from most to fewest. There are no statistics.
const (
	unfiltered = iota
	filtered
	selectedByValue
	oneRow
)

func (p *Plan) narrowness(n *node) int {
	switch a := p.accessOf(n, want{}); {
	case n.Unique():
		return oneRow
	case a != nil && len(a.equal) > 0:
		return selectedByValue
	case n.Contains(func(n *node) bool { return n.Op == algebra.Filter }):
		return filtered
	}
	return unfiltered
}

// orientForOrder exchanges the sides of the topmost join if its rows then come in the wanted order.
func (p *Plan) orientForOrder(n *node, w want) *node {
	isSorted := func(n *node) bool {
		a := p.accessOf(n, w)
		return a != nil && a.sorted > 0
	}
	switch {
	case !w.limited || len(w.order) == 0:
	case n.Op == algebra.Filter, n.Op == algebra.Project:
		return n.On(p.orientForOrder(n.In[0], p.below(n, w)))
	case n.Op != algebra.Join, n.Kind != algebra.Inner, isSorted(n), p.narrowness(n.In[0]) >= selectedByValue:
	case isSorted(exchanged(n)):
		return exchanged(n)
	}
	return n
}
