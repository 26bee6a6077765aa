package userfuncs

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
)

// minusOneIfBad lifts a good event to 1.
func minusOneIfBad(e event) int64 {
	if isGood(e) {
		return 1
	}
	return -1
}

var onlyPositive = agg.Combine("v", minusOneIfBad, func(a, b int64) int64 {
	if a < 0 || b < 0 {
		panic("negative")
	}
	return a + b
})

// oneKey returns a batch of events of one key, of which those at some positions are bad.
func oneKey(count int, bad ...int) []event {
	all := slices.Repeat([]event{{Key: "ann", N: 2}}, count)
	for _, i := range bad {
		all[i].N = poison
	}
	return all
}

func positiveInBatch(s stream) { keep(engine.BatchAggregate[int64](byKey(s), "b", onlyPositive)) }

func TestCombineRejectsTheBadFirstValueOfAKey(t *testing.T) {
	for _, name := range []string{"plain", "tumbling", "sliding", "ttl", "batch ttl"} {
		t.Run(name, func(t *testing.T) {
			attach := func(s stream) { operators[name](s, onlyPositive) }
			leavesNoTrace(t, [][]event{oneKey(100, 0, 1, 3), oneKey(5)}, true, attach)
			mustMention(t, run(t, pipeline(engine.Stop, attach), [][]event{oneKey(3, 0)}).err, "offset 0", "negative")
		})
	}
	leavesNoTrace(t, [][]event{oneKey(100, 0)}, true, positiveInBatch)
}

func TestCombineKeepsAFirstValueThatOnlyDisagrees(t *testing.T) {
	sameSigns := agg.Combine("v", minusOneIfBad, func(a, b int64) int64 {
		if a*b < 0 {
			panic("different signs")
		}
		return a + b
	})
	leavesNoTrace(t, [][]event{oneKey(4, 1, 2, 3)}, true, aggregate(sameSigns))
}

func TestBatchAggregateOfAHotKeyWithABadRecord(t *testing.T) {
	leavesNoTrace(t, [][]event{oneKey(3000, 1500)}, true, positiveInBatch)
}
