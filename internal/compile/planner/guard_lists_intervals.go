package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// Below an interval join, a row whose list fails waits in another interval join, because a semi join would never forget
// its rows. The event time of a pair differs from that of the waiting row. That is harmless, because the pair fails next.

// isBelowInterval reports whether the joins of the guard are interval joins. They are either all or none.
func (g listGuard) isBelowInterval() bool { return len(g.joins) > 0 && g.joins[0].join.Between != nil }

// joinsToAwait returns the joins in which a row needs a possible match before the steps after source may
// fail for it.
func (g listGuard) joinsToAwait(steps, source *node) (joins []joinSide) {
	if !g.isBelowInterval() {
		joins, _ = split(g.joins, func(j joinSide) bool {
			keys := j.join.Columns[j.side]
			decides := slices.ContainsFunc(keys, steps.Has) || g.hasSubqueryKey(steps) && slices.ContainsFunc(keys, source.Has)
			return decides && canRepeat(j.other())
		})
		return joins
	}
	for _, j := range slices.Backward(g.joins) { // the bounds of each apply to the results of the one below it
		if !canRepeat(j.other()) {
			break
		}
		joins = append(joins, j)
	}
	return joins
}

// asIntervalJoin returns the pairs of a semi join that are within the bounds of j.
func asIntervalJoin(semi *node, j joinSide) *node {
	pairs := algebra.NewJoin(algebra.Inner, semi.In[j.side], semi.In[1-j.side])
	pairs.Columns = [][]id{semi.Columns[j.side], semi.Columns[1-j.side]}
	pairs.NullsMatch = semi.NullsMatch
	pairs.Between = j.join.Between
	pairs.DropsLate[1-j.side] = true
	return algebra.Where(pairs, semi.Exprs...)
}

// filtersAmong returns the conditions of some steps, in terms of the rows before those steps where values allows that.
func filtersAmong(steps *node, values columnValues, l *lister) (all []*expr) {
	for n := steps; n.IsStep(); n = n.In[0] {
		if n.Op != algebra.Filter {
			continue
		}
		for _, c := range n.Exprs {
			all = append(all, l.substitute(c, values))
		}
	}
	return all
}
