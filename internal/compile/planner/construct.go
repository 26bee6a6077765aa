package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// This file finds the part of a query's text for which a planned operator exists. The rules replace joins freely, so a
// join is recognized by where its inputs were written.

// constructOf returns the construct behind the first node of a path that leads towards the root. An operator that the
// planner has added belongs to the construct of a later one.
func constructOf(path []*node) algebra.Construct {
	for _, n := range path {
		if c := ownConstruct(n); c != nil {
			return *c
		}
	}
	if c := innermostSubquery(path[0]); c != nil {
		return *c
	}
	return algebra.Construct{Text: "a part of its query"}
}

func ownConstruct(n *node) *algebra.Construct {
	switch {
	case n.Written != nil && n.Written.Kind == algebra.TotalAggregate && innermostSubquery(n) != nil:
		return innermostSubquery(n)
	case n.Written != nil:
		return n.Written
	case len(n.In) == 2 && (n.Op == algebra.Join || n.Op == algebra.Lookup || n.Op == algebra.Track):
		return constructOfJoin(n)
	}
	return nil
}

// innermostSubquery returns the innermost subquery that holds all inputs of a tree, or nil.
func innermostSubquery(n *node) *algebra.Construct {
	inputs := inputsBelow(n)
	if len(inputs) == 0 {
		return nil
	}
	for _, subquery := range inputs[0].Within {
		if !slices.ContainsFunc(inputs, func(in *node) bool { return !slices.Contains(in.Within, subquery) }) {
			return subquery
		}
	}
	return nil
}

// constructOfJoin returns nil for a join of some rows with a copy of them, unless a window function has made that copy.
func constructOfJoin(n *node) *algebra.Construct {
	left, right := inputsBelow(n.In[0]), inputsBelow(n.In[1])
	isAmong := func(others []*node) func(*node) bool {
		return func(in *node) bool {
			return slices.ContainsFunc(others, func(o *node) bool { return slices.Equal(o.Mentions, in.Mentions) })
		}
	}
	copied, onlyRight := split(right, isAmong(left))
	if len(copied) > 0 {
		for _, side := range slices.Backward(n.In) {
			if c := lastOperator(side).Written; c != nil && (c.Kind == algebra.WindowFunction || c.Kind == algebra.RankFunction) {
				return c
			}
		}
	}
	_, onlyLeft := split(left, isAmong(right))
	switch {
	case len(onlyRight) > 0 && len(left) > 0:
		return constructBetween(left[0], onlyRight[0])
	case len(onlyLeft) > 0 && len(right) > 0:
		return constructBetween(right[0], onlyLeft[0])
	}
	return nil
}

func lastOperator(n *node) *node {
	for n.IsStep() {
		n = n.In[0]
	}
	return n
}

// constructBetween returns the subquery or the join that brings two inputs together.
func constructBetween(a, b *node) *algebra.Construct {
	for _, pair := range [][2]*node{{b, a}, {a, b}} {
		for _, subquery := range slices.Backward(pair[0].Within) {
			if !slices.Contains(pair[1].Within, subquery) {
				return subquery
			}
		}
	}
	at, _ := offsetOfJoin(algebra.NewJoin(algebra.Inner, a, b))
	return &algebra.Construct{Kind: algebra.FromJoin, Text: "the join", At: at}
}
