package agg

import (
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/state"
)

// MaxKept is the maximum number of values that first_n, last_n and top keep per key. It is 1,000.
const MaxKept = aggcell.MaxKept

// Int128 is a signed 128-bit integer in two's complement, for [AppendSumInt]. The zero value is 0. The methods that add
// return false on overflow, and then change nothing.
//
//	Hi int64, Lo uint64      the value is Hi<<64 | Lo
//	Add(int64) bool
//	AddUint(uint64) bool
//	AddWide(Int128) bool
//	Int64() (int64, bool)    false if the value is out of range
//	Float64() float64        the nearest float, half to even
//	Big() *big.Int
type Int128 = aggcell.Int128

// Merge combines a and the later b cell by cell, and appends the result to dst, which must not overlap them. It returns
// a *batch.Error if the rows are incompatible (CodeStoreDamaged) or a result overflows (CodeOverflow). dst is invalid
// after an error.
func Merge(dst, a, b []byte) ([]byte, error) {
	return aggcell.Merge(dst, a, b)
}

// Merger returns a function like Merge whose errors name the columns.
func Merger(cols []state.Column) func(dst, a, b []byte) ([]byte, error) {
	return aggcell.Merger(cols)
}

// MergeAll merges one or more rows of cells, from first to last. merge must be Merge, or the Merge method of the rows'
// Aggregation. The cost is linear in the size of the rows, even with collect. The result may be rows[0] itself.
func MergeAll(merge func(dst, a, b []byte) ([]byte, error), rows [][]byte) ([]byte, error) {
	return aggcell.MergeAll(merge, rows)
}

// Exact reports whether Merge is exactly associative for these cells, so that they can be written as merge operands.
//
// It is true for counts; sums, means, variances and standard deviations of integers and decimals; minima, maxima and
// top (their order is total: -0 equals 0, NaN is last); distinct; and quantiles.
//
// It is false for sums, means, variances and standard deviations of floats and mixed numbers; order-dependent
// aggregates (first, last, first_n, last_n, min_by, max_by, collect); custom aggregates; and bytes that are not valid
// cells.
func Exact(cells []byte) bool {
	return aggcell.Exact(cells)
}

// Reorder appends a row's cells to dst in a new order: order[i] is the cell that moves to position i.
func Reorder(dst, cells []byte, order []int) ([]byte, error) {
	return aggcell.Reorder(dst, cells, order)
}

// AppendCount appends a count of records.
func AppendCount(dst []byte, n int64) []byte {
	return aggcell.AppendCount(dst, n)
}

// AppendSumInt appends the sum hi<<64 | lo (an Int128's fields) of n integers.
func AppendSumInt(dst []byte, hi int64, lo uint64, n int64) []byte {
	return aggcell.AppendSumInt(dst, hi, lo, n)
}

// AppendSumFloat appends the sum of n floats, added up one after the other.
func AppendSumFloat(dst []byte, sum float64, n int64) []byte {
	return aggcell.AppendSumFloat(dst, sum, n)
}

// AppendSumDecimal appends the sum of n decimals.
func AppendSumDecimal(dst []byte, sum decimal.Decimal, n int64) []byte {
	return aggcell.AppendSumDecimal(dst, sum, n)
}

// AppendAvgInt appends the sum and count for the mean of n integers. Its arguments are those of AppendSumInt.
func AppendAvgInt(dst []byte, hi int64, lo uint64, n int64) []byte {
	return aggcell.AppendAvgInt(dst, hi, lo, n)
}

// AppendAvgFloat is like AppendAvgInt, for floats.
func AppendAvgFloat(dst []byte, sum float64, n int64) []byte {
	return aggcell.AppendAvgFloat(dst, sum, n)
}

// AppendAvgDecimal is like AppendAvgInt, for decimals.
func AppendAvgDecimal(dst []byte, sum decimal.Decimal, n int64) []byte {
	return aggcell.AppendAvgDecimal(dst, sum, n)
}

// AddDecimal adds d to a combiner's sum for one partition, for AppendSumDecimal and AppendAvgDecimal. It fails before
// the sum becomes too large for a state to merge.
func AddDecimal(sum, d decimal.Decimal) (decimal.Decimal, error) {
	return aggcell.AddDecimal(sum, d)
}
