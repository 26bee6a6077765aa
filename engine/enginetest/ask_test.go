package enginetest_test

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

type numbers struct{ All []int64 }

// totalOf returns the answers of a query that aggregates its arguments, for no numbers and for 2 and 3.
func totalOf[R any](t *testing.T, a agg.Aggregation[int64]) string {
	p := inSource(t, store)()
	q := engine.Query(p, "total", func(args engine.Stream[numbers]) engine.Stream[R] {
		each := engine.FlatMap(args, func(n numbers) []int64 { return n.All })
		return engine.BatchAggregateAll[R](each, "total", a)
	})
	r := enginetest.Run(t, p, purchasesInput()...)
	return fmt.Sprint(enginetest.Ask(r, q, numbers{[]int64{}}), enginetest.Ask(r, q, numbers{[]int64{2, 3}}))
}

func TestAQueryHasATotalOfNoValues(t *testing.T) {
	self := func(n int64) int64 { return n }
	times := func(a, b int64) int64 { return a * b }
	type sums struct {
		Half  agg.Sum[float64]
		Money agg.Sum[decimal.Decimal]
	}
	type plainSums struct {
		Half  float64
		Money decimal.Decimal
	}
	addSums := func(s *sums, n int64) {
		s.Half.Add(float64(n) / 2)
		s.Money.Add(decimal.FromInt(n))
	}
	for name, c := range map[string]struct{ got, want string }{
		"count":   {totalOf[int64](t, agg.Count[int64]("n")), "[0] [2]"},
		"sum":     {totalOf[int64](t, agg.SumOf("n", self)), "[0] [5]"},
		"sums":    {totalOf[plainSums](t, agg.Fields(addSums)), "[{0 0}] [{2.5 5}]"},
		"list":    {totalOf[[]int64](t, agg.CollectOf("n", self)), "[[]] [[2 3]]"},
		"minimum": {totalOf[int64](t, agg.MinOf("n", self)), "[] [2]"},
		"fold":    {totalOf[int64](t, agg.Fold("n", func() int64 { return 1 }, times)), "[1] [6]"},
		"reduce":  {totalOf[int64](t, agg.Reduce("n", times)), "[] [6]"},
		"combine": {totalOf[int64](t, agg.Combine("n", self, times)), "[] [6]"},
	} {
		if c.got != c.want {
			t.Errorf("%s: %s, want %s", name, c.got, c.want)
		}
	}
}
