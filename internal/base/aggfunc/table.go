package aggfunc

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// The functions. Their accumulators are registered in internal/op/accum.
var (
	Count   = define(Func{Name: "count", result: aCount, Retracts: true})
	CountIf = define(Func{Name: "count_if", Takes: []Class{Condition}, result: aCount, Retracts: true, ReadAs: "count"})

	Sum      = define(Func{Name: "sum", Takes: []Class{Number}, Order: Rounding, Retracts: true})
	Avg      = define(Func{Name: "avg", Takes: []Class{Number}, result: aMean, Order: Rounding, Retracts: true})
	Variance = define(Func{Name: "variance", Takes: []Class{Number}, result: aSpread, Order: Rounding, Retracts: true})
	StdDev   = define(Func{Name: "stddev", Takes: []Class{Number}, result: aSpread, Order: Rounding, Retracts: true})
	Quantile = define(Func{Name: "quantile", Takes: []Class{Number}, Constant: Share, result: aFloat})

	Min   = define(Func{Name: "min", Takes: []Class{Ordered}, Retracts: true})
	Max   = define(Func{Name: "max", Takes: []Class{Ordered}, Retracts: true})
	MinBy = define(Func{Name: "min_by", Takes: []Class{Anything, Ordered}, result: orNull, Order: Ties, Retracts: true})
	MaxBy = define(Func{Name: "max_by", Takes: []Class{Anything, Ordered}, result: orNull, Order: Ties, Retracts: true})
	Top   = define(Func{
		Name: "top", Takes: []Class{Ordered, Ordered}, Constant: "k", Optional: true, result: aList, Retracts: true,
	})

	First   = define(Func{Name: "first", Takes: []Class{Anything}, Order: Arrival, MergesInOrder: true})
	Last    = define(Func{Name: "last", Takes: []Class{Anything}, Order: Arrival, MergesInOrder: true})
	FirstN  = define(Func{Name: "first_n", Takes: []Class{Anything}, Constant: "n", result: aList, Order: Arrival})
	LastN   = define(Func{Name: "last_n", Takes: []Class{Anything}, Constant: "n", result: aList, Order: Arrival})
	Collect = define(Func{
		Name: "collect", Takes: []Class{Anything}, result: aList, Order: Arrival, MergesInOrder: true, LongList: true,
	})

	Distinct      = define(Func{Name: "distinct", Takes: []Class{Anything}, result: aCount, Hashes: true})
	CountDistinct = define(Func{
		Name: "count_distinct", Takes: []Class{Anything}, result: aCount, Retracts: true, OncePerValue: true,
		NotIn: KeyedWindows, Instead: "use distinct(), which is exact up to 128 values and estimates beyond that",
	})

	Lag = define(Func{
		Name: "lag", Takes: []Class{Anything}, Constant: "n", Optional: true, result: orNull, Order: Arrival,
		Retracts: true, LooksBack: true, NotIn: Groups | KeyedWindows,
	})
)

func aCount([]types.Type) types.Type { return types.Type{Type: vec.Type{Kind: vec.Int}} }
func aFloat([]types.Type) types.Type {
	return types.Type{Type: vec.Type{Kind: vec.Float}, Nullable: true}
}

func orNull(args []types.Type) types.Type { return types.Type{Type: args[0].Type, Nullable: true} }

func aMean(args []types.Type) types.Type {
	if args[0].Kind == vec.Int {
		return aFloat(args)
	}
	return args[0]
}

// aSpread is nullable because a single number has no variance.
func aSpread(args []types.Type) types.Type { return types.Type{Type: aMean(args).Type, Nullable: true} }

// aList is a list of the first argument. With a second argument its elements are pairs.
func aList(args []types.Type) types.Type {
	if len(args) > 1 || args[0].Kind == vec.List {
		return types.Type{Type: vec.ListOf(vec.Any)}
	}
	return types.Type{Type: vec.ListOf(args[0].Kind)}
}
