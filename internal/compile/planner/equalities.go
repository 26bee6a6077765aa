package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// equalitiesOf returns those of a join's conditions that can be its keys.
func equalitiesOf(conditions []*expr, left, right *node) (all []equality) {
	for _, c := range conditions {
		if eq, ok := equalityBetween(c, left.Has, right.Has); ok {
			all = append(all, eq)
		}
	}
	return all
}

// operand returns l for side 0, and r for side 1.
func (eq equality) operand(side int) *expr {
	if side == 0 {
		return eq.l
	}
	return eq.r
}

func (eq equality) condition() *expr {
	if eq.nullsMatch {
		return sqlfunc.NotDistinct(eq.l, eq.r)
	}
	return sqlfunc.Compare("=", eq.l, eq.r)
}

// equatedOnRight returns what equalities imply for the right side alone: x = a and x = b imply a = b.
func equatedOnRight(keys []equality) (conditions []*expr) {
	for i, key := range keys {
		first := slices.IndexFunc(keys[:i], func(earlier equality) bool { return earlier.l.Equal(key.l) })
		if first >= 0 && !keys[first].r.Equal(key.r) {
			both := equality{keys[first].r, key.r, keys[first].nullsMatch && key.nullsMatch}
			conditions = append(conditions, both.condition())
		}
	}
	return conditions
}
