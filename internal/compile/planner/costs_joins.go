package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// join assesses a Join.
func (w *costWalk) join(n *node, above surroundings) {
	w.found.Shortcuts += n.Seeks
	if n.Between != nil {
		w.found.Shortcuts++
	}
	at, isSelfJoin := offsetOfJoin(n)
	c := Cost{At: at, Inputs: inputNames(n), Keyed: len(n.Columns[0]) > 0}
	if hasKeyFrom(n, 0, numbersRows) || hasKeyFrom(n, 1, numbersRows) {
		w.found.Pairings++
	}
	numbersMany := func(d *node) bool { return numbersRows(d) && w.hasLargeGroups(d, above.root) }
	switch {
	case hasKeyFrom(n, 0, numbersMany), hasKeyFrom(n, 1, numbersMany):
		c.Kind = RowNumbers
		if calls := n.In[1].Calls; isSelfJoin && len(calls) > 0 {
			c.At = calls[0].At
		}
	case w.pairsMany(n, above):
		w.found.Pairings++
		if !c.Keyed {
			w.found.Pairings++
		}
		c.Kind = w.kindOfPairing(n, above)
		if c.Kind != 0 && isSelfJoin && above.reducer != nil && len(above.reducer.Calls) > 0 {
			c.Kind = WideFrame
			c.At = above.reducer.Calls[0].At
		}
	}
	if c.Kind != 0 {
		w.found.Costs = append(w.found.Costs, c)
	}
}

// pairsMany reports whether a row of either side can make a join read ever more rows of the other.
func (w *costWalk) pairsMany(n *node, above surroundings) bool {
	onlyCounts := !n.Kind.Pairs() && len(n.Exprs) == 0
	if n.Between != nil || n.Seeks == 2 || onlyCounts {
		return false
	}
	if hasKeyFrom(n, 0, isUnnest) && hasKeyFrom(n, 1, isUnnest) { // see seekAlternatives
		return false
	}
	return !w.hasFewRows(n.In[0], n.Columns[0], above.root) && !w.hasFewRows(n.In[1], n.Columns[1], above.root)
}

// kindOfPairing classifies a join that pairsMany. It returns 0 if there is no sign that a key has many needless pairs.
func (w *costWalk) kindOfPairing(n *node, above surroundings) CostKind {
	keyed := len(n.Columns[0]) > 0
	perKey := min(w.rowsPerKey(n.In[0], n.Columns[0]), w.rowsPerKey(n.In[1], n.Columns[1]))
	isLarge := !keyed || perKey >= manyRows
	testsPairs := slices.ContainsFunc(slices.Concat(columnsTested(n.Exprs), above.filters), func(read []id) bool {
		return slices.ContainsFunc(read, n.In[0].Has) && slices.ContainsFunc(read, n.In[1].Has)
	})
	switch {
	case keyed && above.reducer != nil && n.Kind.Pairs() && !testsPairs && repeatsKey(n):
		return FanOut
	case !isLarge && perKey > 0:
		return 0
	case n.Seeks == 1 && (isLarge || above.reducer != nil || !n.Kind.Pairs()):
		return OpenRange
	case n.Seeks == 0 && testsPairs:
		return TestedPairs
	case !keyed:
		return CrossJoin
	case isLarge:
		return CommonKey
	}
	return 0
}

// repeatsKey reports whether a join that pairsMany is on the key of a table, whose rows an earlier join has multiplied.
func repeatsKey(n *node) bool {
	for side, keys := range n.Columns {
		if hasKeyFrom(n, side, func(d *node) bool { return d.Op == algebra.Table && d.Unique(keys...) }) {
			return true
		}
	}
	return false
}

// numbersRows reports whether a node computes only a number that an insert changes for all later rows.
func numbersRows(n *node) bool {
	counts := n.Op == algebra.Over && len(n.Calls) == 1 && n.Calls[0].Fn == aggfunc.Count.Name
	return counts && n.Rows == 0 && n.Range == 0
}

// hasKeyFrom reports whether f is true for a node that defines a key of one side of a join.
func hasKeyFrom(join *node, side int, f func(*node) bool) bool {
	isKey := func(c algebra.Column) bool { return slices.Contains(join.Columns[side], c.ID) }
	return join.In[side].Contains(func(n *node) bool { return slices.ContainsFunc(n.Into, isKey) && f(n) })
}

// offsetOfJoin returns where the query names the later side of a join, or 0. isSelfJoin says that both sides come from
// one name, as they do for a window function.
func offsetOfJoin(n *node) (at int, isSelfJoin bool) {
	left, right := firstMentions(n.In[0]), firstMentions(n.In[1])
	for i := range min(len(left), len(right)) {
		at = max(left[i], right[i])
		if left[i] != right[i] {
			return at, false
		}
	}
	return at, at > 0
}

// firstMentions returns the Mentions of the input of a tree that is written first.
func firstMentions(n *node) (first []int) {
	for _, in := range inputsBelow(n) {
		if first == nil || in.Mentions != nil && slices.Compare(in.Mentions, first) < 0 {
			first = in.Mentions
		}
	}
	return first
}
