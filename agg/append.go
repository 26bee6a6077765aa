package agg

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Each function in this file appends one cell. They are for combiners that keep their sums in their own columns instead
// of accumulators. n is always the number of non-null values. If n is 0, the sum must be 0 too.

// AppendCount appends a count of records.
func AppendCount(dst []byte, n int64) []byte {
	return binary.AppendVarint(append(dst, byte(tagCount)), n)
}

// AppendSumInt appends the sum hi<<64 | lo (an Int128's fields) of n integers.
func AppendSumInt(dst []byte, hi int64, lo uint64, n int64) []byte {
	return intSum{n, Int128{hi, lo}}.append(append(dst, byte(tagSumInt)))
}

// AppendSumFloat appends the sum of n floats, added up one after the other.
func AppendSumFloat(dst []byte, sum float64, n int64) []byte {
	return floatSum{n, sum}.append(append(dst, byte(tagSumFloat)))
}

// AppendSumDecimal appends the sum of n decimals.
func AppendSumDecimal(dst []byte, sum decimal.Decimal, n int64) []byte {
	return decimalSum{n: n, sum: sum}.append(append(dst, byte(tagSumDecimal)))
}

// AppendDecimalsWithNaNs appends the sum of n decimals, or their mean if mean is true. nans is the number of NaNs among
// them, which sum leaves out. It is for this module's own use.
func AppendDecimalsWithNaNs(dst []byte, mean bool, sum decimal.Decimal, n, nans int64) []byte {
	t := tagSumDecimal
	if mean {
		t = tagAvgDecimal
	}
	return decimalSum{n, sum, nans}.append(append(dst, byte(t)))
}

// AppendSumNumber appends a sum of numbers of mixed kinds.
func AppendSumNumber(dst []byte, s *NumberSum) []byte {
	return s.append(append(dst, byte(tagSumNumber)))
}

// AppendAvgInt appends the sum and count for the mean of n integers. Its arguments are those of AppendSumInt.
func AppendAvgInt(dst []byte, hi int64, lo uint64, n int64) []byte {
	return intSum{n, Int128{hi, lo}}.append(append(dst, byte(tagAvgInt)))
}

// AppendAvgFloat is like AppendAvgInt, for floats.
func AppendAvgFloat(dst []byte, sum float64, n int64) []byte {
	return floatSum{n, sum}.append(append(dst, byte(tagAvgFloat)))
}

// AppendAvgDecimal is like AppendAvgInt, for decimals.
func AppendAvgDecimal(dst []byte, sum decimal.Decimal, n int64) []byte {
	return decimalSum{n: n, sum: sum}.append(append(dst, byte(tagAvgDecimal)))
}

// AppendAvgNumber is like AppendAvgInt, for numbers of mixed kinds.
func AppendAvgNumber(dst []byte, s *NumberSum) []byte {
	return s.append(append(dst, byte(tagAvgNumber)))
}

// AppendMinMax appends the cell of a minimum or a maximum, which is null if there was no value. It is for this module's
// own use.
func AppendMinMax(dst []byte, max bool, v value.Value) []byte {
	t := tagMin
	if max {
		t = tagMax
	}
	if v.Kind() == value.Float {
		v = value.FloatOf(canonical(v.Float()))
	}
	return value.AppendBinary(append(dst, byte(t)), v)
}

// Better reports whether v replaces best, the minimum or maximum so far. A null or an equal value does not. NaN is
// greater than all numbers. It is for this module's own use.
func Better(max bool, best, v value.Value) bool {
	if max {
		return takesLater(tagMax, best, v)
	}
	return takesLater(tagMin, best, v)
}

// AppendFirst appends the cell of the first non-null value, or of null. It is for this module's own use.
func AppendFirst(dst []byte, v value.Value) []byte {
	return value.AppendBinary(append(dst, byte(tagFirst)), v)
}

// AppendLast appends the cell of the last non-null value, or of null. It is for this module's own use.
func AppendLast(dst []byte, v value.Value) []byte {
	return value.AppendBinary(append(dst, byte(tagLast)), v)
}

// AppendCollect appends the cell of the non-null values, in order. It is for this module's own use.
func AppendCollect(dst []byte, vs []value.Value) []byte {
	dst = binary.AppendUvarint(append(dst, byte(tagCollect)), uint64(len(vs)))
	for _, v := range vs {
		dst = value.AppendBinary(dst, v)
	}
	return dst
}
