package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// seekRanges makes each join order its rows by up to two inequalities between its sides. A changed row then reads only the
// rows that satisfy those, and not all rows of its key. See algebra.Settings.Seeks.
func seekRanges(root *node, columns *algebra.Columns) *node {
	if columns.Once {
		return root
	}
	return root.Rewrite(func(n *node) *node {
		join := n
		if n.Op == algebra.Filter && n.In[0].Kind == algebra.Inner { // chooseJoinKeys has left the conditions there
			join = n.In[0]
		}
		if join.Op != algebra.Join {
			return n
		}
		chosen := chooseInequalities(join, n.Exprs)
		if len(chosen) == 0 || !gainsFromOrder(join) {
			return n
		}
		return seeking(join, n.Exprs, chosen, columns)
	})
}

// gainsFromOrder reports whether a join should order its rows. It should not if it has at most one pair for each key. A
// join of two streams by a key stores its rows in chunks, which costs much less while keys have few rows.
func gainsFromOrder(join *node) bool {
	if join.Between != nil || join.Seeks > 0 {
		return false
	}
	hasOnePair := join.In[0].Unique(join.Columns[0]...) && join.In[1].Unique(join.Columns[1]...)
	hasChunks := join.Kind == algebra.Inner && len(join.Columns[0]) > 0 && join.AppendOnly()
	return !hasOnePair && !hasChunks
}

// inequality is a condition that compares a value of each side of a join.
type inequality struct {
	condition *expr
	op        string   // < or <=
	lesser    int      // the side whose operand must be less
	operands  [2]*expr // by side
	// unless has the alternatives to the comparison that read only one side, as in "at < until OR until IS NULL".
	unless [2][]*expr
}

// inequalityOf reads a condition of a join as an inequality.
func inequalityOf(join *node, condition *expr) (q inequality, ok bool) {
	if !condition.Deterministic() || sqlfunc.ReadsClock(condition) {
		return q, false
	}
	terms := sqlfunc.Disjuncts(condition)
	for side, in := range join.In {
		q.unless[side], terms = split(terms, func(term *expr) bool { return in.Computes(term) && !mayFail(term) })
	}
	if len(terms) != 1 {
		return q, false
	}
	comparison := sqlfunc.AgainstBound(terms[0], join.In[0].Computes, join.In[1].Computes)
	if comparison == nil || slices.ContainsFunc(comparison.Args, func(x *expr) bool { return len(x.Columns()) == 0 }) {
		return q, false
	}
	q.condition = condition
	q.op, q.operands[0], q.operands[1], _ = sqlfunc.AsComparison(comparison)
	if q.op == ">" || q.op == ">=" {
		q.op = mirrored[q.op]
		q.lesser = 1
	}
	return q, q.op == "<" || q.op == "<="
}

// chooseInequalities returns the conditions that a join should seek: one, or two of one type in opposite directions.
func chooseInequalities(join *node, conditions []*expr) []inequality {
	var implied []*expr
	for _, c := range conditions {
		if _, isPlain := inequalityOf(join, c); !isPlain {
			implied = append(implied, sqlfunc.ImpliedInequalities(c)...)
		}
	}
	var all []inequality
	for _, c := range slices.Concat(conditions, implied) {
		if q, ok := inequalityOf(join, c); ok {
			all = append(all, q)
		}
	}
	var choices [][]inequality
	for i, a := range all {
		choices = append(choices, []inequality{a})
		for _, b := range all[i+1:] {
			if a.lesser != b.lesser && a.operands[0].Type.Type == b.operands[0].Type.Type {
				choices = append(choices, []inequality{a, b})
			}
		}
	}
	if len(choices) == 0 {
		return nil
	}
	return slices.MaxFunc(choices, func(a, b []inequality) int { return narrowness(join, a) - narrowness(join, b) })
}

// narrowness ranks a choice of inequalities by how few pairs are likely to satisfy it.
func narrowness(join *node, choice []inequality) (rank int) {
	for _, q := range choice {
		rank += 2
		// A condition such as a.id < b.id only keeps a pair from appearing twice.
		if join.In[0].Unique(q.operands[0].Columns()...) && join.In[1].Unique(q.operands[1].Columns()...) {
			rank--
		}
	}
	if len(choice) == 1 {
		return rank
	}
	for side := range join.In {
		first := choice[0].operands[side].Columns()
		if readsAny(choice[1].operands[side], func(c id) bool { return slices.Contains(first, c) }) {
			rank += 2 // one value is limited in both directions
		}
	}
	return rank
}

// seeking returns a join on all of the conditions that seeks the chosen ones.
func seeking(join *node, conditions []*expr, chosen []inequality, columns *algebra.Columns) *node {
	sides := [2]*soughtSide{{rows: join.In[0], columns: columns}, {rows: join.In[1], columns: columns}}
	var sought []*expr
	rest := slices.Clone(conditions)
	for _, q := range chosen {
		i := slices.Index(rest, q.condition)
		if i >= 0 { // otherwise it is implied by a condition, which stays
			rest = slices.Replace(rest, i, i+1, q.checks(sides)...)
		}
		sought = append(sought, q.overColumns(sides))
	}
	join = join.On(sides[0].rows, sides[1].rows)
	join.Exprs = sought
	join.Seeks = len(sought)
	if join.Kind == algebra.Inner {
		return algebra.Where(join, rest...)
	}
	join.Exprs = slices.Concat(sought, algebra.Conjuncts(rest...))
	return join
}
