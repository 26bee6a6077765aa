package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// reducers compute the Parts of aggregates from the first argument of each row. They get no nulls, and may reorder the
// values. Their results must equal those of package accum.
var reducers = map[*aggfunc.Func]func(values list) (value.Value, error){
	aggfunc.Count: lengthOf,
	aggfunc.CountIf: func(values list) (value.Value, error) {
		return lengthOf(slices.DeleteFunc(values, func(v value.Value) bool { return !v.Bool() }))
	},
	aggfunc.CountDistinct: func(values list) (value.Value, error) {
		slices.SortFunc(values, value.Compare)
		return lengthOf(slices.CompactFunc(values, func(a, b value.Value) bool { return value.Compare(a, b) == 0 }))
	},
	aggfunc.CollectBy: func(entries list) (value.Value, error) {
		slices.SortFunc(entries, value.Compare)
		return value.ListOf(entries), nil
	},
	aggfunc.Min:      extremeReducer(slices.MinFunc),
	aggfunc.Max:      extremeReducer(slices.MaxFunc),
	aggfunc.Sum:      totalReducer(aggfunc.Sum),
	aggfunc.Avg:      totalReducer(aggfunc.Avg),
	aggfunc.Variance: totalReducer(aggfunc.Variance),
}

// The parameter of these functions names one of the reducers. Only a total of numerics can overflow.
var (
	aggregateRows     = helper("aggregate_rows(any[]) any?", perCall(reducerOf).takingNulls())
	aggregateNumerics = helper("aggregate_rows(numeric[]) any?!", perCall(reducerOf).takingNulls())
)

func reducerOf(call *scalar.Expr) kernel {
	reduce := reducers[aggfunc.Named(call.Name)]
	return withNulls(func(args list) (value.Value, error) {
		return reduce(slices.DeleteFunc(elements(args[0]), value.Value.IsNull))
	})
}

// CanAggregateRows reports whether AggregateRows takes a function.
func CanAggregateRows(fn *aggfunc.Func) bool { return reducers[fn] != nil }

// AggregateRows applies a function to the elements of a list that are not null. t is the type of the result.
func AggregateRows(fn *aggfunc.Func, values *scalar.Expr, t vec.Type) *scalar.Expr {
	f := aggregateRows
	if t.Kind == vec.Decimal {
		f = aggregateNumerics
	}
	return f.call(fn.Name, t, []*scalar.Expr{values})
}

func lengthOf(values list) (value.Value, error) { return value.IntOf(int64(len(values))), nil }

func extremeReducer(pick func(list, func(a, b value.Value) int) value.Value) func(list) (value.Value, error) {
	return func(values list) (value.Value, error) {
		if len(values) == 0 {
			return value.Value{}, errNull
		}
		return pick(values, value.Compare), nil
	}
}

func totalReducer(fn *aggfunc.Func) func(list) (value.Value, error) {
	return func(values list) (value.Value, error) {
		if len(values) == 0 {
			return value.Value{}, errNull
		}
		totals := aggcell.NewTotals(fn.Name, vec.KindOf(values[0]).String())
		for _, v := range values {
			if err := totals.Add(v, false); err != nil {
				return value.Value{}, err
			}
		}
		results, err := aggcell.Results(nil, totals.AppendCell(nil))
		if err != nil {
			return value.Value{}, err
		}
		return results[0], nil
	}
}
