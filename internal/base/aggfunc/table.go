package aggfunc

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// The functions. Their accumulators are registered in internal/op/accum.
var (
	Count   = define(Func{Name: "count", result: aCount})
	CountIf = define(Func{Name: "count_if", Takes: []Class{Condition}, result: aCount, ReadAs: "count"})
	// SumCounts adds up counts. Unlike Sum, it does not store the number of values that it has added.
	SumCounts = define(Func{Name: "sum_counts", Takes: []Class{Number}, result: aCount, NotIn: onlyPlanned})

	Sum      = define(Func{Name: "sum", Takes: []Class{Number}, Order: Rounding})
	Avg      = define(Func{Name: "avg", Takes: []Class{Number}, result: aMean, Order: Rounding})
	Variance = define(Func{Name: "variance", Takes: []Class{Number}, result: aSpread, Order: Rounding})
	StdDev   = define(Func{Name: "stddev", Takes: []Class{Number}, result: aSpread, Order: Rounding})
	Quantile = define(Func{Name: "quantile", Takes: []Class{Number}, Constant: Share, result: aFloat, Folds: true})

	Min   = define(Func{Name: "min", Takes: []Class{Ordered}})
	Max   = define(Func{Name: "max", Takes: []Class{Ordered}})
	MinBy = define(Func{Name: "min_by", Takes: []Class{Anything, Ordered}, result: orNull, Order: Ties})
	MaxBy = define(Func{Name: "max_by", Takes: []Class{Anything, Ordered}, result: orNull, Order: Ties})
	Top   = define(Func{
		Name: "top", Takes: []Class{Ordered, Ordered}, Constant: "k", Optional: true, result: aList,
	})

	First   = define(Func{Name: "first", Takes: []Class{Anything}, Order: Arrival, MergesInOrder: true, Folds: true})
	Last    = define(Func{Name: "last", Takes: []Class{Anything}, Order: Arrival, MergesInOrder: true, Folds: true})
	FirstN  = define(Func{Name: "first_n", Takes: []Class{Anything}, Constant: "n", result: aList, Order: Arrival, Folds: true})
	LastN   = define(Func{Name: "last_n", Takes: []Class{Anything}, Constant: "n", result: aList, Order: Arrival, Folds: true})
	Collect = define(Func{
		Name: "collect", Takes: []Class{Anything}, result: aList, Order: Arrival, MergesInOrder: true, LongList: true,
		Folds: true,
	})
	// CollectBy lists its first argument, nulls included, in the order of its second. It skips a row whose second argument
	// is null. It is for SQL's ordered aggregates.
	CollectBy = define(Func{
		Name: "collect_by", Takes: []Class{Anything, Anything}, Sorts: true, NotIn: onlyPlanned,
		result: func(args []types.Type) types.Type { return aList(args[:1]) },
	})

	// These take an Entry, skip nulls, and return a list of entries, which is empty for a group without values.

	// CollectDistinct lists each entry once, in order.
	CollectDistinct = ofEntries("collect_distinct")
	// Mode lists the first of the entries whose keys are the most frequent.
	Mode = ofEntries("mode")
	// Percentiles lists an entry without a key for each Percentile of its parameter.
	Percentiles = ofEntries("percentiles")

	Distinct      = define(Func{Name: "distinct", Takes: []Class{Anything}, result: aCount, Hashes: true, Folds: true})
	CountDistinct = define(Func{
		Name: "count_distinct", Takes: []Class{Anything}, result: aCount, OncePerValue: true,
		NotIn: KeyedWindows, Instead: "use approx_count_distinct(), which is exact up to 128 values and estimates beyond that",
	})

	// WindowTiming is the window.Timing of an emitted result, as text. Its stored cell is always null.
	WindowTiming = define(Func{
		Name: "window_timing", NotIn: onlyPlanned,
		result: func([]types.Type) types.Type { return types.Type{Type: vec.Type{Kind: vec.String}, Nullable: true} },
	})

	Lag = define(Func{
		Name: "lag", Takes: []Class{Anything}, Constant: "n", Optional: true, result: orNull, Order: Arrival,
		LooksBack: true, NotIn: Groups | KeyedWindows,
	})
)

func ofEntries(name string) *Func {
	return define(Func{Name: name, Takes: []Class{Anything}, result: aList, Sorts: true, NotIn: onlyPlanned})
}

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

// aSpread returns the type of a variance or a standard deviation. It is nullable because a single number has no
// variance.
func aSpread(args []types.Type) types.Type { return types.Type{Type: aMean(args).Type, Nullable: true} }

// aList returns the type of a list of the first argument. With a second argument, the list's elements are pairs.
func aList(args []types.Type) types.Type {
	if len(args) > 1 || args[0].Kind == vec.List {
		return types.Type{Type: vec.ListOf(vec.Any)}
	}
	return types.Type{Type: vec.ListOf(args[0].Kind)}
}
