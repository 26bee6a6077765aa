package custom

import (
	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/plan"
)

// The first value of a row is stored without a call of the function of an agg.Combine. If that value is bad, the function
// fails on all later ones. The first value is rejected instead of them if it fails with itself and with each of the next
// values, while some of those combine with themselves. Values that only disagree, such as two currencies, never meet that
// condition, so the earlier one wins however they are batched.

const (
	// StartLength is the most deltas that RejectBadStart examines.
	StartLength = 16
	// minGood is how many good values the first must cost before it is rejected in their place.
	minGood = 2
)

// ChecksStart reports whether RejectBadStart can reject any of n deltas.
func (a *Aggregate) ChecksStart(n int) bool {
	return a.Combines && n > minGood
}

// RejectBadStart rejects the first of the deltas that would create one row, if the others show that it is bad.
func (a *Aggregate) RejectBadStart(c *plan.KeyContext, deltas []Delta) (rejected bool, err error) {
	if !a.ChecksStart(len(deltas)) {
		return false, nil
	}
	var failure error
	fails := func(left, right Delta) bool {
		_, failure = a.Merge(nil, left.Cells, right.Cells)
		if usercode.IsTransient(failure) {
			err = a.Stop(c.Key, failure)
		}
		return Failed(failure)
	}
	first := deltas[0]
	good := 0
	for _, next := range deltas[1:min(len(deltas), StartLength)] {
		if first.values > 1 || next.values > 1 || !fails(first, next) {
			return false, err
		}
		if !fails(next, next) {
			good++
		}
	}
	if good < minGood || !fails(first, first) || err != nil {
		return false, err
	}
	return true, a.reject(c, first, failure)
}
