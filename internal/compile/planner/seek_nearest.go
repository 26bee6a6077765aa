package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// seekNearest keeps a join on an inequality from making the pairs that the nodes above it would discard.
//
// If only the nearest match counts, as for the price at a date, each price gets the date of the next one. The join then
// seeks the one interval that holds the date. If only the farthest match counts, or only whether there is any, the join
// gets just the extreme row of each key.
//
// The rule runs once subqueries have become joins with keys, so it does not depend on their spelling.
func seekNearest(root *node, columns *algebra.Columns) *node {
	if columns.Once {
		return root
	}
	s := nearestSeeker{columns: columns, single: map[*node]int{}}
	return rewriteWithReads(root, nil, s.rewrite)
}

type nearestSeeker struct {
	columns *algebra.Columns
	// single has the rewritten joins in which each row of one side has at most one match, and that side.
	single map[*node]int
}

// rewrite handles a node whose inputs have been handled. read lists the columns that the nodes above it read.
func (s nearestSeeker) rewrite(n *node, read []id) *node {
	var better *node
	switch {
	case n.Op == algebra.Rank, n.Op == algebra.Aggregate:
		better = s.choose(n)
	case n.Op == algebra.Filter:
		better = s.unmatched(n, read)
	case n.Op == algebra.Join && n.Kind.Pairs():
		better = s.withoutDomain(n, read)
	case n.Op == algebra.Join:
		better = s.exists(n)
	}
	if better == nil {
		return n
	}
	return better.WithKeysOf(n)
}

// choose narrows the joins below a Rank or an Aggregate. It returns nil if it cannot.
func (s nearestSeeker) choose(n *node) *node {
	c, ok := choiceOf(n)
	if !ok {
		return nil
	}
	in := s.narrowAll(n.In[0], c)
	switch {
	case in == n.In[0], mustAppend(n):
		return nil
	case n.Total || !s.isUnique(in, n.Keys):
		return n.On(in)
	case n.Op == algebra.Rank:
		return in.WithConstants(n, n.Into, []*expr{algebra.Int(1)})
	}
	return &node{Op: algebra.Project, In: []*node{in}, Into: n.Into, Exprs: n.Expressions()} // the extremes of one value
}

// mustAppend reports whether the rows of n may be append-only. Narrowing a join would lose that property. For shared
// subtrees, the property is not known yet.
func mustAppend(n *node) bool {
	return n.Rewrite(func(n *node) *node {
		n.Appends = n.Op == algebra.Shared
		return n
	}).AppendOnly()
}

// isUnique reports whether the rows of a narrowed join differ in the given columns.
func (s nearestSeeker) isUnique(n *node, columns []id) bool {
	join := belowSteps(n)
	side, isSingle := s.single[join]
	return isSingle && join.In[side].Unique(columns...)
}

// belowSteps returns the input of the filters and projections at the top of a tree.
func belowSteps(n *node) *node {
	for n.Op == algebra.Filter || n.Op == algebra.Project {
		n = n.In[0]
	}
	return n
}

// narrowAll narrows the joins at the top of a tree to the pairs that a choice can take. It returns n if there are none.
func (s nearestSeeker) narrowAll(n *node, c choice) *node {
	if join := joinOf(n); join != nil && join.Kind.Pairs() {
		if narrowed := s.narrow(join, n.Exprs, c); narrowed != nil {
			return s.narrowInputs(narrowed, c)
		}
	}
	return s.narrowInputs(n, c)
}

func (s nearestSeeker) narrowInputs(n *node, c choice) *node {
	inputs := slices.Clone(n.In)
	for i, in := range n.In {
		if below, ok := c.below(n, i, s.columns); ok {
			inputs[i] = s.narrowAll(in, below)
		}
	}
	if slices.Equal(inputs, n.In) {
		return n
	}
	return n.On(inputs...)
}

// joinOf returns the join whose conditions are the Exprs of n, or nil. An inner join has left them to a filter.
func joinOf(n *node) *node {
	if n.Op == algebra.Filter && n.In[0].Kind == algebra.Inner {
		n = n.In[0]
	}
	if n.Op != algebra.Join || n.Kind == algebra.Full || n.Between != nil || n.Seeks > 0 {
		return nil
	}
	return n
}

// narrow returns a join on the conditions that makes only pairs which a choice can take, or nil.
func (s nearestSeeker) narrow(join *node, conditions []*expr, c choice) *node {
	for _, search := range searchesOf(join, conditions, s.columns) {
		wanted, ok := search.selectionFor(c)
		if !ok {
			continue
		}
		narrowed := search.narrowed(wanted)
		if narrowed != nil && wanted.isSingle() {
			s.single[belowSteps(narrowed)] = 1 - search.side
		}
		return narrowed
	}
	return nil
}
