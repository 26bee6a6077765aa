package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// A rewrite can hide why some columns identify a row. Views and sinks are keyed by such columns, so they must stay known.

// keysAmong returns minimal subsets of the columns that identify the rows of n: the one that prefers earlier columns,
// and one that does without each column of that.
func keysAmong(n *node, columns []id) [][]id {
	without := func(all []id, c id) []id {
		return slices.DeleteFunc(slices.Clone(all), func(x id) bool { return x == c })
	}
	minimal := func(key []id) []id {
		for _, c := range slices.Backward(key) {
			if fewer := without(key, c); n.Unique(fewer...) {
				key = fewer
			}
		}
		return key
	}
	if !n.Unique(columns...) {
		return nil
	}
	keys := [][]id{minimal(columns)}
	for _, c := range keys[0] {
		if others := without(columns, c); n.Unique(others...) {
			keys = append(keys, minimal(others))
		}
	}
	return keys
}

// withKeys returns a Project over n for which the given keys are known too, or n if they are already.
func withKeys(n *node, keys [][]id) *node {
	_, hidden := split(keys, func(key []id) bool { return n.Unique(key...) })
	if len(hidden) == 0 {
		return n
	}
	known := n.KnownKeys()
	known.All = slices.Concat(hidden, known.All)
	return &node{Op: algebra.Project, In: []*node{n}, Known: known}
}

// keysOfLateral returns the keys of a join with a subquery, of which only some columns remain.
func keysOfLateral(join *node, remaining []id) *algebra.KnownKeys {
	var keys [][]id
	for _, right := range keysAmong(join.In[1], remaining) {
		for _, left := range join.In[0].KnownKeys().All {
			keys = append(keys, slices.Concat(left, right))
		}
	}
	known := join.KnownKeys()
	known.All = slices.Concat(keys[:min(len(keys), maxLateralKeys)], known.All)
	return known
}

// maxLateralKeys keeps the keys from multiplying with each subquery.
const maxLateralKeys = 4
