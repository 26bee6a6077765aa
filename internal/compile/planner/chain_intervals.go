package planner

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// chainIntervals bounds a join whose conditions compare times that have passed through an interval join. The event time
// of such a row is in none of its columns, but it has a known lag behind them. The join therefore becomes an interval
// join that is wider by that lag, and keeps its conditions.
func chainIntervals(root *node, columns *algebra.Columns) *node {
	if columns.Once {
		return root
	}
	return root.Rewrite(func(n *node) *node {
		switch {
		case n.Op == algebra.Join && n.Kind != algebra.Semi:
			return chained(n, n.Exprs)
		case n.Op == algebra.Filter && n.In[0].Op == algebra.Join && n.In[0].Kind == algebra.Inner:
			return n.On(chained(n.In[0], n.Exprs))
		}
		return n
	})
}

// chained returns a join as an interval join, if the conditions allow that.
func chained(join *node, conditions []*expr) *node {
	left, right := join.In[0], join.In[1]
	if join.Between != nil || left.EventTime() != 0 && right.EventTime() != 0 { // chooseJoinKeys has decided
		return join
	}
	return withInterval(join, intervalOfLagging(conditions, left, right, lagOfTime))
}

// withInterval returns a join with the given bounds, unless they are nil. It keeps its conditions.
func withInterval(join *node, between *[2]time.Duration) *node {
	left, right := join.In[0], join.In[1]
	if between == nil {
		return join
	}
	join = join.On(left, right)
	join.Between = between
	var notNull []*expr
	for _, key := range join.Columns[1] {
		notNull = append(notNull, sqlfunc.NotNull(right.Ref(key)))
	}
	letNullsMatch(join, notNull)
	return join
}

// intervalOfLagging returns the bounds that conditions put on the event time of right minus that of left, or nil. The
// two bounds may come from different columns.
func intervalOfLagging(conditions []*expr, left, right *node, lagIn func(*node, id) (lag, bool)) *[2]time.Duration {
	var lower, upper []time.Duration
	for _, c := range conditions {
		ofLeft, ofRight := split(c.Columns(), left.Has)
		if len(ofLeft) != 1 || len(ofRight) != 1 {
			continue
		}
		op, d := difference(c, ofLeft[0], ofRight[0])
		l, okLeft := lagIn(left, ofLeft[0])
		r, okRight := lagIn(right, ofRight[0])
		switch {
		case !okLeft || !okRight:
		case op == "<" || op == "<=":
			upper = append(upper, d+r.most-l.least)
		case op == ">" || op == ">=":
			lower = append(lower, d+r.least-l.most)
		}
	}
	if lower == nil || upper == nil || slices.Max(lower) > slices.Min(upper) {
		return nil
	}
	return &[2]time.Duration{slices.Max(lower), slices.Min(upper)}
}

// lagOfTime returns the lag of a column that holds the event time of a stream, in the rows where it is not null. ok is
// false for any other column.
func lagOfTime(n *node, c id) (l lag, ok bool) {
	defined := slices.Index(algebra.IDs(n.Into), c)
	switch {
	case c == n.EventTime():
		return lag{}, true
	case n.ReadsClock():
	case n.OthersFail && defined >= 0:
		return lagOfTime(n.In[0], n.Columns[0][defined])
	case n.Op == algebra.Reference && defined >= 0:
		return lagOfTime(n.Layer.Root, n.From[defined])
	case n.Op == algebra.Project && defined >= 0 && n.Exprs[defined].Column != 0:
		return lagOfTime(n.In[0], n.Exprs[defined].Column)
	case (n.IsStep() || n.Op == algebra.View) && defined < 0:
		return lagOfTime(n.In[0], c)
	case n.Op == algebra.Join && n.Between != nil:
		side := slices.IndexFunc(n.In, func(in *node) bool { return in.Has(c) })
		l, ok = lagOfTime(n.In[side], c)
		l = l.after(n, side)
	}
	return l, ok && l.least.Abs() < maxLag && l.most.Abs() < maxLag
}

// timeLimits has the pairs of event times whose difference the conditions of a joinGraph limit.
type timeLimits [][2]id

func (g *joinGraph) findTimeLimits() (all timeLimits) {
	var times []id
	for _, p := range g.parts {
		if t := p.node.EventTime(); t != 0 {
			times = append(times, t)
		}
	}
	for i, a := range times {
		for _, b := range times[:i] {
			if between, _ := interval(g.conditions, a, b); between != nil {
				all = append(all, [2]id{a, b})
			}
		}
	}
	return all
}

// postpones reports whether two streams have no limit between them, although each has a limit to another part. Joining
// them first would keep all their rows.
func (limits timeLimits) postpones(left, right *node) bool {
	isLimited := func(n *node) bool {
		return slices.ContainsFunc(limits, func(l [2]id) bool { return n.Has(l[0]) != n.Has(l[1]) })
	}
	relates := func(l [2]id) bool { return left.Has(l[0]) && right.Has(l[1]) || left.Has(l[1]) && right.Has(l[0]) }
	return isLimited(left) && isLimited(right) && !slices.ContainsFunc(limits, relates)
}
