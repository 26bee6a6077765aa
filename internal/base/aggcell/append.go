package aggcell

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Each function in this file appends one cell. They are for combiners that keep their sums in their own columns instead
// of accumulators. n is always the number of non-null values. If n is 0, the sum must be 0 too.

// AppendCount appends a count of records.
func AppendCount(dst []byte, n int64) []byte {
	return binary.AppendVarint(append(dst, byte(TagCount)), n)
}

// AppendSumInt appends the sum hi<<64 | lo (an Int128's fields) of n integers.
func AppendSumInt(dst []byte, hi int64, lo uint64, n int64) []byte {
	return IntSum{n, Int128{hi, lo}}.Append(append(dst, byte(TagSumInt)))
}

// AppendSumFloat appends the sum of n floats, added up one after the other.
func AppendSumFloat(dst []byte, sum float64, n int64) []byte {
	return FloatSum{n, sum}.Append(append(dst, byte(TagSumFloat)))
}

// AppendSumDecimal appends the sum of n decimals.
func AppendSumDecimal(dst []byte, sum decimal.Decimal, n int64) []byte {
	return DecimalSum{N: n, Sum: sum}.Append(append(dst, byte(TagSumDecimal)))
}

// AppendDecimalsWithNaNs appends the sum of n decimals, or their mean if mean is true. nans is the number of NaNs among
// them, which sum leaves out.
func AppendDecimalsWithNaNs(dst []byte, mean bool, sum decimal.Decimal, n, nans int64) []byte {
	t := TagSumDecimal
	if mean {
		t = TagAvgDecimal
	}
	return DecimalSum{n, sum, nans}.Append(append(dst, byte(t)))
}

// AppendSumNumber appends a sum of numbers of mixed kinds.
func AppendSumNumber(dst []byte, s *NumberSum) []byte {
	return s.append(append(dst, byte(TagSumNumber)))
}

// AppendAvgInt appends the sum and count for the mean of n integers. Its arguments are those of AppendSumInt.
func AppendAvgInt(dst []byte, hi int64, lo uint64, n int64) []byte {
	return IntSum{n, Int128{hi, lo}}.Append(append(dst, byte(TagAvgInt)))
}

// AppendAvgFloat is like AppendAvgInt, for floats.
func AppendAvgFloat(dst []byte, sum float64, n int64) []byte {
	return FloatSum{n, sum}.Append(append(dst, byte(TagAvgFloat)))
}

// AppendAvgDecimal is like AppendAvgInt, for decimals.
func AppendAvgDecimal(dst []byte, sum decimal.Decimal, n int64) []byte {
	return DecimalSum{N: n, Sum: sum}.Append(append(dst, byte(TagAvgDecimal)))
}

// AppendAvgNumber is like AppendAvgInt, for numbers of mixed kinds.
func AppendAvgNumber(dst []byte, s *NumberSum) []byte {
	return s.append(append(dst, byte(TagAvgNumber)))
}

// AppendMinMax appends the cell of a minimum or a maximum, which is null if there was no value.
func AppendMinMax(dst []byte, max bool, v value.Value) []byte {
	t := TagMin
	if max {
		t = TagMax
	}
	if v.Kind() == value.Float {
		v = value.FloatOf(canonical(v.Float()))
	}
	return value.AppendBinary(append(dst, byte(t)), v)
}

// Better reports whether v replaces best, the minimum or maximum so far. A null or an equal value does not. NaN is
// greater than all numbers.
func Better(max bool, best, v value.Value) bool {
	if max {
		return takesLater(TagMax, best, v)
	}
	return takesLater(TagMin, best, v)
}

// AppendFirst appends the cell of the first non-null value, or of null.
func AppendFirst(dst []byte, v value.Value) []byte {
	return value.AppendBinary(append(dst, byte(TagFirst)), v)
}

// AppendLast appends the cell of the last non-null value, or of null.
func AppendLast(dst []byte, v value.Value) []byte {
	return value.AppendBinary(append(dst, byte(TagLast)), v)
}

// AppendCollect appends the cell of the non-null values, in order.
func AppendCollect(dst []byte, vs []value.Value) []byte {
	dst = binary.AppendUvarint(append(dst, byte(TagCollect)), uint64(len(vs)))
	for _, v := range vs {
		dst = value.AppendBinary(dst, v)
	}
	return dst
}

// AppendBy appends the cell of min_by or max_by. best is the smallest or largest ranking value, or null if there was
// none. encoded is the result that belongs to it, in the binary encoding.
func AppendBy(dst []byte, max bool, best value.Value, encoded []byte) []byte {
	y := By{Max: max, Best: best, Cell: encoded}
	return y.Append(dst)
}
