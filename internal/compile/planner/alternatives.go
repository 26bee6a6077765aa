package planner

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// maxAlternatives limits the copies that a join stores of each row.
const maxAlternatives = 16

// alternative is one way in which two rows can satisfy an OR: each passes the guards of its side, and their keys are
// equal.
type alternative struct {
	guards [2][]*expr
	keys   []equality
	// of is the OR condition that the alternative comes from. partial is true if rows that satisfy the alternative may
	// still not satisfy the OR, or may make it fail.
	of      *expr
	partial bool
}

// alternativesOf returns the alternatives of an OR among the conditions of a join, or nil if no OR has keys. Each pair of
// rows for which that OR is true or fails satisfies one of them. They fail only at a limit on memory.
func alternativesOf(conditions []*expr, left, right *node) []alternative {
	return withoutFailures(alternativeFinder{left, right}.inAny(conditions, alternative{}))
}

func (a alternative) hasKeys() bool { return len(a.keys) > 0 }

// condition returns the test whether a pair of rows satisfies the alternative.
func (a alternative) condition() *expr {
	all := slices.Concat(a.guards[0], a.guards[1])
	for _, key := range a.keys {
		all = append(all, key.condition())
	}
	return sqlfunc.And(all...)
}

// admits returns the test whether a row of one side can satisfy the alternative.
func (a alternative) admits(side int) *expr {
	all := slices.Clone(a.guards[side])
	for _, key := range a.keys {
		if !key.nullsMatch {
			all = append(all, sqlfunc.NotNull(key.operand(side)))
		}
	}
	return sqlfunc.And(all...)
}

// alternativeFinder has the two sides of a join.
type alternativeFinder [2]*node

// inAny returns the alternatives of one OR among some conditions. It prefers an OR whose alternatives all have keys.
// outer has the guards of the terms around those conditions.
func (f alternativeFinder) inAny(conditions []*expr, outer alternative) (best []alternative) {
	for _, c := range conditions {
		all := f.inOr(c, outer)
		switch keyed, others := split(all, alternative.hasKeys); {
		case len(keyed) == 0:
		case len(others) == 0:
			return all
		case best == nil:
			best = all
		}
	}
	return best
}

// inOr returns nil unless a condition is an OR, and each of its terms has alternatives.
func (f alternativeFinder) inOr(c *expr, outer alternative) (all []alternative) {
	terms := sqlfunc.ListedEqualities(c)
	if terms == nil {
		terms = sqlfunc.Disjuncts(c)
	}
	if len(terms) < 2 {
		return nil
	}
	outer.of = cmp.Or(outer.of, c)
	for _, term := range terms {
		found := f.inTerm(term, outer)
		all = append(all, found...)
		if found == nil || len(all) > maxAlternatives {
			return nil
		}
	}
	return all
}

// inTerm returns nil if the pairs that satisfy a term of an OR can only be found by testing all.
func (f alternativeFinder) inTerm(term *expr, a alternative) []alternative {
	var rest []*expr
	for _, c := range sqlfunc.Conjuncts(term) {
		key, isKey := equalityBetween(c, f[0].Has, f[1].Has)
		side := slices.IndexFunc(f[:], func(n *node) bool { return n.Computes(c) })
		switch {
		case isKey:
			a.keys = append(a.keys, key)
		case side >= 0 && !sqlfunc.CanFailOnValues(c):
			a.guards[side] = append(slices.Clip(a.guards[side]), c)
		default:
			rest = append(rest, c)
		}
	}
	a.partial = a.partial || len(rest) > 0 || sqlfunc.CanFailOnValues(term)
	if a.hasKeys() || len(rest) == 0 {
		return []alternative{a}
	}
	return f.inAny(rest, a)
}

// withoutFailures makes the keys null where they would fail, because the query may never evaluate them for that row. A
// further alternative pairs such a row with all of the other side, so the OR itself decides whether it fails.
func withoutFailures(alternatives []alternative) (all []alternative) {
	var failures [2][]*expr
	for _, a := range alternatives {
		tried := func(side int, e *expr) *expr {
			if !sqlfunc.CanFailOnValues(e) {
				return e
			}
			fails := sqlfunc.IsNull(sqlfunc.TryOnValues(sqlfunc.IsNull(e)))
			failures[side] = append(failures[side], sqlfunc.And(sqlfunc.And(a.guards[side]...), fails))
			return sqlfunc.TryOnValues(e)
		}
		safe := a
		safe.keys = nil
		for _, key := range a.keys {
			safe.keys = append(safe.keys, equality{tried(0, key.l), tried(1, key.r), key.nullsMatch})
		}
		all = append(all, safe)
	}
	for side, tests := range failures {
		if len(tests) > 0 {
			failed := alternative{partial: true}
			failed.guards[side] = algebra.Conjuncts(sqlfunc.Or(tests...))
			all = append(all, failed)
		}
	}
	return all
}
