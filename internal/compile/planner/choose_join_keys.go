package planner

import (
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// chooseJoinKeys makes the equalities between the sides of each join its keys. If the other conditions bound the
// difference between the event times of two streams, it becomes an interval join, which forgets its rows. An inner join
// leaves its remaining conditions to a filter.
func chooseJoinKeys(root *node, columns *algebra.Columns) *node {
	return root.Rewrite(func(n *node) *node {
		if n.Op != algebra.Join {
			return n
		}
		left, right := n.In[0], n.In[1]
		var keys []equality
		var rest []*expr
		for _, c := range n.Exprs {
			if eq, ok := equalityBetween(c, left.Has, right.Has); ok {
				keys = append(keys, eq)
				n.NullsMatch = n.NullsMatch || eq.nullsMatch
			} else {
				rest = append(rest, c)
			}
		}
		// Where the operator lets null keys match, these conditions keep out those that must not.
		var notNull []*expr
		for _, eq := range keys {
			if !eq.nullsMatch && eq.l.Type.Nullable && eq.r.Type.Nullable {
				notNull = append(notNull, sqlfunc.NotNull(eq.r))
			}
		}
		// An interval join has no further condition, and no semi form.
		between, others := interval(rest, left.EventTime(), right.EventTime())
		if between != nil && (n.Kind == algebra.Inner || len(others) == 0) && n.Kind != algebra.Semi &&
			(n.Kind != algebra.Full || len(notNull) == 0) {
			n.Between = between
			n.NullsMatch = true
			rest = others
		}
		if n.NullsMatch && n.Kind == algebra.Full {
			rest = slices.Concat(notNull, rest)
		} else if n.NullsMatch {
			right = algebra.Where(right, notNull...)
		}
		var sides [2][]*expr
		for _, eq := range keys {
			sides[0] = append(sides[0], eq.l)
			sides[1] = append(sides[1], eq.r)
		}
		left, leftKey := columns.Compute(left, "key", sides[0]...)
		right, rightKey := columns.Compute(right, "key", sides[1]...)
		n.In = []*node{left, right}
		n.Columns = [][]id{leftKey, rightKey}
		n.Exprs = rest
		if n.Kind != algebra.Inner {
			return n
		}
		n.Exprs = nil
		return algebra.Where(n, rest...)
	})
}

// maxShift keeps the sums of two shifts from overflowing.
const maxShift = math.MaxInt64 / 4

// interval returns the bounds that conditions put on the time right minus the time left, or nil, and the conditions that
// those bounds do not replace.
func interval(conditions []*expr, left, right id) (between *[2]time.Duration, others []*expr) {
	lower, upper := time.Duration(math.MinInt64), time.Duration(math.MaxInt64)
	for _, c := range conditions {
		switch op, d := difference(c, left, right); op {
		case "<":
			upper = min(upper, d-1)
		case "<=":
			upper = min(upper, d)
		case ">":
			lower = max(lower, d+1)
		case ">=":
			lower = max(lower, d)
		default:
			others = append(others, c)
		}
	}
	if lower == math.MinInt64 || upper == math.MaxInt64 || lower > upper {
		return nil, nil
	}
	return &[2]time.Duration{lower, upper}, others
}

// difference reads a condition as "right - left op d". op is empty for any other condition.
func difference(c *expr, left, right id) (op string, d time.Duration) {
	op, a, b, ok := sqlfunc.AsComparison(c)
	if !ok || left == 0 || right == 0 {
		return "", 0
	}
	x, plusX, okX := sqlfunc.AsShift(a)
	y, plusY, okY := sqlfunc.AsShift(b)
	switch {
	case !okX || !okY || plusX.Abs() > maxShift || plusY.Abs() > maxShift:
	case x.Column == right && y.Column == left:
		return op, plusY - plusX
	case x.Column == left && y.Column == right:
		return mirrored[op], plusX - plusY
	}
	return "", 0
}
