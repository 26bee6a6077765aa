//go:build !race && !invariants

// The race detector empties pools at random, and the checks of invariants read all of a plan.

package executor

import (
	"math"
	"runtime"
	"testing"
)

// allocations returns the least number of allocations, and of their bytes, in several equal batches. Whatever else
// happens in the process can only add to them.
func (s *stepper) allocations() (count, bytes uint64) {
	count, bytes = math.MaxUint64, math.MaxUint64
	for range 30 {
		s.change()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s.step()
		runtime.ReadMemStats(&after)
		count, bytes = min(count, after.Mallocs-before.Mallocs), min(bytes, after.TotalAlloc-before.TotalAlloc)
	}
	return count, bytes
}

func TestSmallBatchAllocatesNothingForOtherViews(t *testing.T) {
	// A ledger entry lists the watermarks of the two other tables with event time. The margins allow for that, but not
	// for an allocation for every other view.
	const moreAllocations, moreBytes = otherViews / 3, 40 * otherViews
	for _, shape := range shapes {
		t.Run(shape.name, func(t *testing.T) {
			count, bytes := newStepper(t, shape.build(t, 0), frozenClock).load().allocations()
			countWith, bytesWith := newStepper(t, shape.build(t, otherViews), frozenClock).load().allocations()
			t.Logf("%d allocations of %d bytes; with other views, %d of %d", count, bytes, countWith, bytesWith)
			if countWith > count+moreAllocations || bytesWith > bytes+moreBytes {
				t.Error("other views make a small batch allocate more")
			}
		})
	}
}
