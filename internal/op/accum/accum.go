// Package accum computes the aggregate functions of package aggfunc. A function has two accumulators, which both produce
// the cells of package aggcell. A [Grouped] adds columns of rows to many groups, for aggregates whose partial results are
// merged. A [Retracting] works on the stored state of one group, for updating streams and OVER windows.
//
// # Stored layout
//
// The operator stores what Retracting.Save returns. That is a varint for a count, and aggcell.Totals for a sum or a moment.
// A function that keeps every value has an opstate.Map that counts them. For count_distinct, the varint number of
// distinct values precedes it, and its keys are value.AppendSortKey. For a quantile and for percentiles, the varint
// number of values and the pivots precede it. A function that does not retract (aggfunc.Call.Retracts) has its cell.
package accum

import (
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// accumulators holds the constructors of a function's accumulators.
type accumulators struct {
	grouped    func(c aggfunc.Call, arg, by vec.Kind) Grouped
	retracting func(c aggfunc.Call) Retracting
}

// registry has a row for each function of the table that does not look back. newFed serves any function that has an
// aggcell.Feed.
var registry = map[*aggfunc.Func]accumulators{
	aggfunc.Count:         {plain[countAcc], newCounter},
	aggfunc.CountIf:       {plain[countIfAcc], newCounter},
	aggfunc.Sum:           {newSum, newTotals},
	aggfunc.Avg:           {newSum, newTotals},
	aggfunc.Variance:      {newFed, newTotals},
	aggfunc.StdDev:        {newFed, newTotals},
	aggfunc.Quantile:      {newFed, newQuantile},
	aggfunc.Min:           {newExtreme, leastFirst},
	aggfunc.Max:           {newExtreme, greatestFirst},
	aggfunc.MinBy:         {newBy, leastFirst},
	aggfunc.MaxBy:         {newBy, greatestFirst},
	aggfunc.Top:           {newFed, greatestFirst},
	aggfunc.First:         {plain[firstAcc], newSequence},
	aggfunc.Last:          {plain[lastAcc], newSequence},
	aggfunc.FirstN:        {newFed, newSequence},
	aggfunc.LastN:         {newFed, newSequence},
	aggfunc.Collect:       {plain[collectAcc], newSequence},
	aggfunc.CollectBy:     {nil, newSequence},
	aggfunc.Distinct:      {newFed, newDistinct},
	aggfunc.CountDistinct: {plain[countAcc], newDistinct}, // it counts the values that pass aggregate.Seen

	aggfunc.SumCounts:       {nil, newCountSum},
	aggfunc.CollectDistinct: {nil, newDistinctList},
	aggfunc.Mode:            {nil, newMode},
	aggfunc.Percentiles:     {nil, newPercentiles},
	aggfunc.WindowTiming:    {plain[nullAcc], newNull},
}

// NewGrouped returns the Grouped of a call whose arguments have the given kinds.
func NewGrouped(c aggfunc.Call, arg, by vec.Kind) Grouped {
	return registry[c.Func].grouped(c, arg, by)
}

// NewRetracting returns the Retracting of a call.
func NewRetracting(c aggfunc.Call) Retracting {
	if !c.Retracts() {
		return &fold{Call: c}
	}
	return registry[c.Func].retracting(c)
}

// NewPositioned is NewRetracting for rows that are never retracted, and are added in any order. The second argument of
// Add is the position of the row, unless the function has two arguments of its own.
func NewPositioned(c aggfunc.Call) Retracting {
	switch {
	case c.Retracts():
		return NewRetracting(c)
	case c.Order != aggfunc.Arrival:
		return &fold{Call: c, inPieces: true}
	}
	a := newSequence(c).(*sequence)
	a.entries.Truncated = c.Func != aggfunc.Collect
	return a
}

// held counts the values of one group that an accumulator has in memory.
type held struct{ bytes, ceiling int64 }

// add counts a value whose own memory has the given size. It fails if there are too many.
func (h *held) add(c aggfunc.Call, size int) error {
	const perValue = 64
	h.bytes += int64(perValue + size)
	if h.ceiling == 0 || h.bytes <= h.ceiling {
		return nil
	}
	content := spill.Content{
		Op: "aggregate", What: "the values that " + c.Name + "() has for one key",
		Remedy: remedy.FewerValues,
	}
	return content.Refusal(h.ceiling)
}

// plain constructs an accumulator that has no settings.
func plain[T any, P interface {
	*T
	Grouped
}](aggfunc.Call, vec.Kind, vec.Kind) Grouped {
	return P(new(T))
}
