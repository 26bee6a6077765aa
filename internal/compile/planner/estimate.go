package planner

import (
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// estimate is a guess at the result of a join. Only its order among others matters.
type estimate struct {
	risk risk
	rows float64
	// kept is the fraction of the rows that filters leave, and so the chance that a reference to the key finds a row.
	kept float64
}

// risk says how far the result of a join can exceed its inputs.
type risk uint8

const (
	onKey      risk = iota // each row of one side has at most one match
	manyToMany             // also a join with a single row, each change of which changes all results
	unrelated              // a cross product
)

func (e estimate) better(o estimate) bool {
	const rounding = 1 + 1e-9
	return e.risk < o.risk || e.risk == o.risk && e.rows*rounding < o.rows
}

// guessSizes assumes that a table which refers to the key of another is ten times as large.
func (g *joinGraph) guessSizes() {
	refers := make([][]int, len(g.parts))
	for i, from := range g.parts {
		for j, to := range g.parts {
			if on, _ := g.between(from.node, to.node); i != j && g.looksUp(from.node, to.node, on) && !g.looksUp(to.node, from.node, on) {
				refers[i] = append(refers[i], j)
			}
		}
	}
	heights := make([]int, len(g.parts))
	for range g.parts { // references can form cycles, so the rounds are counted
		for i, targets := range refers {
			for _, j := range targets {
				heights[i] = min(max(heights[i], heights[j]+1), len(g.parts))
			}
		}
	}
	for i, p := range g.parts {
		kept := keptBy(p.node)
		g.parts[i].estimate = estimate{rows: 1000 * math.Pow(10, float64(heights[i])) * kept, kept: kept}
		if g.assumed(p.node).Unique() {
			g.parts[i].rows = 1
		}
	}
}

// looksUp reports whether a join's equalities should give each row of from at most one match.
func (h *hinted) looksUp(from, to *node, on []*expr) bool {
	key := matchedColumns(on, from, to)
	return len(key) > 0 && h.assumed(to).Unique(key...)
}

func (h *hinted) estimateJoin(left, right part, on []*expr) estimate {
	keys, others := split(on, func(c *expr) bool {
		_, ok := equalityBetween(c, left.node.Has, right.node.Has)
		return ok
	})
	e := estimate{risk: manyToMany, rows: left.rows * right.rows, kept: left.kept * right.kept * selectivity(others...)}
	if len(on) == 0 {
		e.risk = unrelated
	}
	e.rows *= selectivity(keys...)
	for _, pair := range [][2]part{{left, right}, {right, left}} {
		if from, to := pair[0], pair[1]; h.looksUp(from.node, to.node, keys) {
			e.risk, e.rows = onKey, min(e.rows, from.rows*to.kept)
		}
	}
	e.rows *= selectivity(others...)
	return e
}

func (h *hinted) estimateAttached(left part, join *node) estimate {
	right := join.In[1]
	e, factor := left.estimate, 10.0
	e.risk = manyToMany
	hasKey := slices.ContainsFunc(join.Exprs, func(c *expr) bool {
		_, ok := equalityBetween(c, left.node.Has, right.Has)
		return ok
	})
	switch {
	case !join.Kind.Pairs():
		factor = 0.5
		if hasKey {
			e.risk = onKey
		}
		if join.Kind == algebra.Semi {
			factor *= keptBy(right)
		}
	case h.looksUp(left.node, right, join.Exprs):
		e.risk, factor = onKey, 1.5 // it makes the rows wider and drops none, so it follows the joins that may
	}
	e.rows, e.kept = e.rows*factor, e.kept*min(factor, 1)
	return e
}

// keptBy guesses the fraction of rows that the filters at the top of a tree leave.
func keptBy(n *node) float64 {
	switch {
	case n.Op == algebra.Filter:
		return selectivity(n.Exprs...) * keptBy(n.In[0])
	case n.IsStep(), n.Op == algebra.View:
		return keptBy(n.In[0])
	case n.Op == algebra.Reference:
		return keptBy(n.Layer.Root)
	}
	return 1
}

// selectivity guesses the fraction of rows that satisfy all conditions.
func selectivity(conditions ...*expr) float64 {
	all := 1.0
	for _, c := range conditions {
		switch op, _, _, compares := sqlfunc.AsComparison(c); {
		case c.Op == scalar.And:
			all *= selectivity(c.Args...)
		case c.Op == scalar.Or:
			all *= min(selectivity(c.Args[0])+selectivity(c.Args[1]), 1)
		case c.Op == scalar.Not, c.Op == scalar.NotNull, op == "<>":
			all *= 0.9
		case compares && op != "=":
			all *= 0.5
		case compares:
			all *= 0.1
		default:
			all *= 0.2
		}
	}
	return all
}
