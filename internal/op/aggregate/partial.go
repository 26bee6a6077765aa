package aggregate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/plan"
)

// combinePartial is the plan.Process.Combine of a Retracting that is Partial. It adds up the changes of equal weight.
func combinePartial(dst, a, b []byte) ([]byte, error) {
	changes, err := plan.ReadChanges(nil, a, b)
	if err != nil {
		return dst, err
	}
	var sums []plan.Change
	for _, c := range changes {
		i := slices.IndexFunc(sums, func(sum plan.Change) bool { return sum.Weight == c.Weight })
		if i < 0 {
			sums = append(sums, c)
		} else if sums[i].Row, err = aggcell.Merge(nil, sums[i].Row, c.Row); err != nil {
			return dst, err
		}
	}
	for _, sum := range sums {
		dst = sum.Append(dst)
	}
	return dst, nil
}
