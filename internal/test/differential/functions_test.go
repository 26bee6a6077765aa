package differential

import (
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
)

// function is an aggregate function that gives an integer or null.
type function struct {
	yaml, sql string
	measure   func(name string) engine.Measure[row]
	result    func(a *accumulators) *int64
}

func hasV(r row) bool    { return r.V != nil }
func valueV(r row) int64 { return *r.V }
func isLarge(r row) bool { return coalesce(r.V, 0) > 2 }

func orNull(v int64, ok bool) *int64 {
	if !ok {
		return nil
	}
	return &v
}

var functions = []function{
	{"count()", "count(*)", engine.Count[row], func(a *accumulators) *int64 { return new(a.N.Value()) }},
	{
		"sum(v)", "sum(v)", func(name string) engine.Measure[row] { return engine.Sum(name, valueV).Where(hasV) },
		func(a *accumulators) *int64 { return orNull(a.Sum.Value()) },
	},
	{
		"min(v)", "min(v)", func(name string) engine.Measure[row] { return engine.Min(name, valueV).Where(hasV) },
		func(a *accumulators) *int64 { return orNull(a.Min.Value()) },
	},
	{
		"max(v)", "max(v)", func(name string) engine.Measure[row] { return engine.Max(name, valueV).Where(hasV) },
		func(a *accumulators) *int64 { return orNull(a.Max.Value()) },
	},
	{
		"count_if((v ?? 0) > 2)", "count(*) FILTER (WHERE v > 2)",
		func(name string) engine.Measure[row] { return engine.Count[row](name).Where(isLarge) },
		func(a *accumulators) *int64 { return new(a.Large.Value()) },
	},
	{
		"count_distinct(v)", "count(DISTINCT v)",
		func(name string) engine.Measure[row] { return engine.CountDistinct(name, byV.of) },
		func(a *accumulators) *int64 {
			return new(int64(len(slices.Compact(slices.Sorted(slices.Values(a.All.Values()))))))
		},
	},
}

// withoutDistinct is for sessions and count windows, where YAML has no count_distinct, and for OVER, where SQLite has
// none.
var withoutDistinct = functions[:len(functions)-1]

// accumulators compute all functions for the operators that do not retract.
type accumulators struct {
	N, Large agg.Counter
	Sum      agg.Sum[int64]
	Min      agg.Min[int64]
	Max      agg.Max[int64]
	All      agg.Collect[int64]
}

var allFunctions = agg.Fields(func(a *accumulators, r row) {
	a.N.Inc()
	a.Large.If(isLarge(r))
	if r.V != nil {
		a.Sum.Add(*r.V)
		a.Min.Add(*r.V)
		a.Max.Add(*r.V)
		a.All.Add(*r.V)
	}
})

// pair holds the results of the measures x and y.
type pair struct{ X, Y *int64 }

// group is a row of a state with allFunctions.
type group = engine.Result[*int64, accumulators]
