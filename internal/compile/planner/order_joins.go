package planner

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// maxJoined is the most inputs that orderJoins orders at once. Its time is cubic in their number.
const maxJoined = 100

// orderJoins reorders each group of adjacent joins. A join stores both its inputs, so the aim is small intermediate
// results. It repeatedly joins the two parts whose result it expects to be smallest (see estimate), and prefers joins on
// keys to all others. The written order breaks ties. A join that an aggregate can share comes first (shareJoin).
// Where no join is on a key, leastGrowing chooses.
//
// Left, semi and anti joins keep their right sides, and attach to any part that has the columns of their conditions. A
// left join whose condition can fail stays where it is, because an earlier join may drop the rows for which it does.
func orderJoins(n *node, columns *algebra.Columns) *node { return orderJoinsIn(n, columns, nil) }

// orderJoinsIn is orderJoins for a subtree. hints are those of the view that it is part of.
func orderJoinsIn(n *node, columns *algebra.Columns, hints algebra.Hints) *node {
	hints = hintsOf(n, columns, hints)
	var g joinGraph
	if n.Op == algebra.Join || n.Op == algebra.Filter {
		g.collect(n)
	}
	if size := len(g.parts) + len(g.attachments); size < 2 || size > maxJoined {
		n = n.On(slices.Clone(n.In)...)
		for i, in := range n.In {
			n.In[i] = orderJoinsIn(in, columns, hints)
		}
		return n
	}
	first, second, shares := g.shareJoin(columns)
	for i, p := range g.parts {
		g.parts[i].node = g.complete(orderJoinsIn(p.node, columns, hints), nil)
	}
	for i, a := range g.attachments {
		g.attachments[i] = a.On(a.In[0], orderJoinsIn(a.In[1], columns, hints))
	}
	weighsGrowth := len(g.parts)+len(g.attachments) > 2 && !g.mayJoinByTime()
	if !weighsGrowth {
		hints = nil
	}
	g.hinted = newHinted(hints)
	g.guessSizes()
	if !columns.Once {
		g.timeLimits = g.findTimeLimits()
	}
	if shares {
		g.pair(first, second).take()
	}
	for len(g.parts) > 1 || len(g.attachments) > 0 {
		if columns.Limit.Reached() {
			return n
		}
		next := g.best()
		if weighsGrowth && next.growth != nil {
			next = g.leastGrowing(next, columns.Once)
		}
		next.take()
	}
	return g.parts[0].node
}

// joinGraph is a group of joins while it is being ordered.
type joinGraph struct {
	parts       []part
	attachments []*node   // joins that are not inner; their left inputs are ignored
	equal       [][]*expr // sets of columns that must all be equal; within a part they already are
	conditions  []*expr   // the others that have not been applied yet
	timeLimits  timeLimits
	*hinted
}

// part is an input, or the join of some.
type part struct {
	node *node
	estimate
}

func (g *joinGraph) collect(n *node) {
	below := n
	if n.Op == algebra.Filter {
		below = n.In[0]
	}
	switch {
	case below.Op != algebra.Join, below.Kind == algebra.Full, below.Kind == algebra.Left && below.CanFail():
		g.parts = append(g.parts, part{node: n})
	case n.Op == algebra.Join && n.Kind != algebra.Inner:
		g.collect(n.In[0])
		g.attachments = append(g.attachments, n)
	default:
		for _, in := range n.In {
			g.collect(in)
		}
		for _, c := range n.Exprs {
			g.add(c)
		}
	}
}

func (g *joinGraph) add(c *expr) {
	l, r, nullsMatch, ok := algebra.AsEquality(c)
	if !ok || nullsMatch || l.Op != scalar.Column || r.Op != scalar.Column || l.Column == r.Column {
		g.conditions = append(g.conditions, c)
		return
	}
	merged := []*expr{l, r}
	touching, others := split(g.equal, func(set []*expr) bool {
		return slices.ContainsFunc(set, func(x *expr) bool { return x.Column == l.Column || x.Column == r.Column })
	})
	merged = append(slices.Concat(touching...), merged...)
	slices.SortStableFunc(merged, func(a, b *expr) int { return cmp.Compare(a.Column, b.Column) })
	g.equal = append(others, slices.CompactFunc(merged, func(a, b *expr) bool { return a.Column == b.Column }))
}

// between returns the conditions that joining two parts applies, and those that remain.
func (g *joinGraph) between(left, right *node) (on, remaining []*expr) {
	for _, set := range g.equal {
		l := slices.IndexFunc(set, func(x *expr) bool { return left.Has(x.Column) })
		r := slices.IndexFunc(set, func(x *expr) bool { return right.Has(x.Column) })
		if l >= 0 && r >= 0 {
			on = append(on, sqlfunc.Compare("=", set[l], set[r]))
		}
	}
	others, remaining := split(g.conditions, func(c *expr) bool {
		return !readsAny(c, func(c id) bool { return !left.Has(c) && !right.Has(c) })
	})
	return append(on, others...), remaining
}

// complete applies to n the conditions that it can now evaluate. If before is not nil, it is an input of n whose
// conditions have been applied already.
func (g *joinGraph) complete(n, before *node) *node {
	var now []*expr
	for _, set := range g.equal {
		own, _ := split(set, n.Computes)
		old, added := split(own, func(x *expr) bool { return before != nil && before.Has(x.Column) })
		own = append(old[:min(len(old), 1)], added...)
		for i := 1; i < len(own); i++ {
			now = append(now, sqlfunc.Compare("=", own[0], own[i]))
		}
	}
	var others []*expr
	others, g.conditions = split(g.conditions, n.Computes)
	return algebra.Where(n, append(now, others...)...)
}

// move is a join that could be made next.
type move struct {
	estimate
	take func()
	// growth is set for an inner join in which rows of both sides can have many matches.
	growth func() float64
}

// pair returns the move that joins part i with the later part j.
func (g *joinGraph) pair(i, j int) move {
	left, right := g.parts[i], g.parts[j]
	on, remaining := g.between(left.node, right.node)
	e := g.estimateJoin(left, right, on)
	m := move{estimate: e, take: func() {
		g.parts[i] = part{algebra.NewJoin(algebra.Inner, left.node, right.node, on...), e}
		g.parts, g.conditions = slices.Delete(g.parts, j, j+1), remaining
	}}
	if e.risk == manyToMany && !g.assumed(left.node).Unique() && !g.assumed(right.node).Unique() {
		m.growth = func() float64 { return g.growth(left.node, right.node, on) }
	}
	return m
}

func (g *joinGraph) best() (best move) {
	consider := func(m move) {
		if best.take == nil || m.better(best.estimate) {
			best = m
		}
	}
	for j := range g.parts {
		for i := range j {
			if !g.timeLimits.postpones(g.parts[i].node, g.parts[j].node) {
				consider(g.pair(i, j))
			}
		}
	}
	for k, a := range g.attachments {
		_, needed := split(algebra.ColumnsOf(a.Exprs...), a.In[1].Has)
		for i, left := range g.parts {
			if !left.node.HasAll(needed) {
				continue
			}
			e := g.estimateAttached(left, a)
			consider(move{estimate: e, take: func() {
				g.parts[i] = part{g.complete(a.On(left.node, a.In[1]), left.node), e}
				g.attachments = slices.Delete(g.attachments, k, k+1)
			}})
		}
	}
	return best
}
