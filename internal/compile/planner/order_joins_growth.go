package planner

import (
	"math"
	"slices"
)

// The growth of a join is how many times as many rows it has as its larger input. These are assumed without counts.
const (
	growthByOneKey   = 10
	growthWithoutKey = 100
)

// leastGrowing chooses among the joins in which rows of both sides can have many matches. Filters say little about those:
// they divide the result by a constant, but that of a join on a tenant alone grows with the square of the tables.
// The written order breaks ties. A query that runs once prefers the move with the smallest estimate, whose filters may
// spare it reading whole tables.
func (g *joinGraph) leastGrowing(smallest move, once bool) move {
	best, least := move{}, math.Inf(1)
	if once {
		best, least = smallest, smallest.growth()
	}
	for j := range g.parts {
		for i := range j {
			if m := g.pair(i, j); m.growth != nil && m.growth() < least {
				best, least = m, m.growth()
			}
		}
	}
	return best
}

// mayJoinByTime reports whether several inputs have event times. The order of their joins then decides which of those
// forget their rows and only append, so it must not depend on a hint.
func (g *joinGraph) mayJoinByTime() bool {
	isTimed := func(n *node) bool { return n.EventTime() != 0 || windows.Finds(n) }
	parts, _ := split(g.parts, func(p part) bool { return isTimed(p.node) })
	attached, _ := split(g.attachments, func(join *node) bool { return isTimed(join.In[1]) })
	return len(parts)+len(attached) > 1
}

// growth estimates the growth of a join. For a join with several alternatives, it returns the largest estimate.
func (h *hinted) growth(left, right *node, on []*expr) float64 {
	common := equalitiesOf(on, left, right)
	keyed, _ := split(alternativesOf(on, left, right), alternative.hasKeys)
	if len(keyed) == 0 {
		return h.growthBy(left, right, common)
	}
	worst := 0.0
	for _, a := range keyed {
		worst = max(worst, h.growthBy(left, right, slices.Concat(common, a.keys)))
	}
	return worst
}

// growthBy estimates the growth of a join by some keys. As in System R, it assumes that columns are independent, and that
// the side with fewer values has only values of the other.
func (h *hinted) growthBy(left, right *node, keys []equality) float64 {
	if len(keys) == 0 {
		return growthWithoutKey
	}
	values := 1.0
	var on []*expr
	for _, key := range keys {
		values *= max(h.distinct(left, key.l), h.distinct(right, key.r))
		on = append(on, key.condition())
	}
	switch smaller := min(h.rows(left), h.rows(right)); {
	case h.looksUp(left, right, on), h.looksUp(right, left, on):
		return 1
	case smaller > 0 && values > 0:
		return max(smaller/values, 1)
	}
	return growthByOneKey / float64(len(keys))
}
