package aggcell

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Tag is the first byte of a cell, and identifies its aggregate. The comment on each tag describes the payload that
// follows it.
type Tag byte

const (
	TagCount      Tag = 1 + iota // varint of up to 128 bits: the count
	TagSumInt                    // uvarint: number of values; varint of up to 128 bits: their sum
	TagSumFloat                  // uvarint; 8 bytes, little endian
	TagSumDecimal                // uvarint; decimal as a binary value
	TagSumNumber                 // see NumberSum.append
	TagMin                       // binary value, null if there was none
	TagMax                       // likewise
	TagAvgInt                    // as TagSumInt
	TagAvgFloat                  // as TagSumFloat
	TagAvgDecimal                // as TagSumDecimal
	TagAvgNumber                 // as TagSumNumber
	TagFirst                     // binary value, null if there was none
	TagLast                      // likewise
	TagCollect                   // uvarint: number of values; binary values
	TagCustom                    // uvarint: length; a row of binary values
	TagList                      // uvarint: number of items; each a uvarint length and a row of binary values
	TagFirstN                    // see type few
	TagLastN                     // likewise
	TagTop                       // see type top
	TagTopBy                     // likewise
	TagMinBy                     // see type by
	TagMaxBy                     // likewise
	TagDistinct                  // see type HyperLogLog
	TagQuantile                  // see type histogram
	TagVarInt                    // see type moments, also for the next three tags
	TagVarFloat
	TagVarDecimal
	TagVarNumber
	TagStdInt // likewise; these four must be in the same order as the variances
	TagStdFloat
	TagStdDecimal
	TagStdNumber
	tagEnd // one more than the last valid tag
)

var tagNames = [...]string{
	TagCount: "a count", TagSumInt: "a sum of integers", TagSumFloat: "a sum of floats", TagSumDecimal: "a sum of decimals",
	TagSumNumber: "a sum of numbers", TagMin: "a minimum", TagMax: "a maximum", TagAvgInt: "a mean of integers",
	TagAvgFloat: "a mean of floats", TagAvgDecimal: "a mean of decimals", TagAvgNumber: "a mean of numbers", TagFirst: "a first value",
	TagLast: "a last value", TagCollect: "a list of values", TagCustom: "a user's aggregate", TagList: "values for a user's aggregate",
	TagFirstN: "first values", TagLastN: "last values", TagTop: "greatest values", TagTopBy: "values of the greatest weights",
	TagMinBy: "a value by a minimum", TagMaxBy: "a value by a maximum", TagDistinct: "a number of distinct values", TagQuantile: "a quantile",
	TagVarInt: "a variance of integers", TagVarFloat: "a variance of floats", TagVarDecimal: "a variance of decimals", TagVarNumber: "a variance of numbers",
	TagStdInt: "a standard deviation of integers", TagStdFloat: "a standard deviation of floats", TagStdDecimal: "a standard deviation of decimals",
	TagStdNumber: "a standard deviation of numbers",
}

func (t Tag) String() string {
	if t == 0 || t >= tagEnd {
		return fmt.Sprintf("tag %d", byte(t))
	}
	return tagNames[t]
}

// exact reports whether Merge of cells with this tag is exactly associative.
func (t Tag) exact() bool {
	switch t {
	case TagCount, TagSumInt, TagSumDecimal, TagMin, TagMax, TagAvgInt, TagAvgDecimal, TagTop, TagTopBy, TagDistinct, TagQuantile,
		TagVarInt, TagVarDecimal, TagStdInt, TagStdDecimal:
		return true
	default:
		return false
	}
}

// The errors of reading and merging cells.
var (
	ErrCut       = errors.New("it is cut off")
	errTooMany   = errors.New("more values than an int64 counts")
	errWide      = pgerror.New(pgerror.NumericValueOutOfRange, "it is beyond 128 bits")
	ErrCount     = pgerror.New(pgerror.NumericValueOutOfRange, "it is beyond int64")
	errNotMerged = errors.New("only its pipeline can combine it")
)

// Merge combines a and the later b cell by cell, and appends the result to dst, which must not overlap them. It returns
// a *batch.Error if the rows are incompatible (CodeStoreDamaged) or a result overflows (CodeOverflow). dst is invalid
// after an error.
func Merge(dst, a, b []byte) ([]byte, error) { return MergeNamed(dst, a, b, nil) }

// Merger returns a function like Merge whose errors name the columns.
func Merger(cols []state.Column) func(dst, a, b []byte) ([]byte, error) {
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name
	}
	return func(dst, a, b []byte) ([]byte, error) { return MergeNamed(dst, a, b, names) }
}

// MergeNamed implements Merge. names holds the cells' names for error messages, and may be nil.
func MergeNamed(dst, a, b []byte, names []string) ([]byte, error) {
	if isSequence(a) || isSequence(b) {
		return mergeSequences(dst, a, b, names)
	}
	for i := 0; len(a) > 0 && len(b) > 0; i++ {
		ta, tb := Tag(a[0]), Tag(b[0])
		if ta != tb {
			return dst, Damaged(names, i, fmt.Errorf("%s and %s can't be combined", ta, tb))
		}
		if ta == TagCount && len(a) > 1 && len(b) > 1 && (a[1]|b[1])&0x81 == 0 { // both are between 0 and 63
			dst = binary.AppendUvarint(append(dst, a[0]), uint64(a[1])+uint64(b[1]))
			a = a[2:]
			b = b[2:]
			continue
		}
		var err error
		if dst, a, b, err = mergeCell(append(dst, a[0]), ta, a[1:], b[1:]); err != nil {
			return dst, cellError(names, i, ta, err)
		}
	}
	if len(a) != len(b) {
		return dst, Damaged(names, -1, errors.New("two rows of aggregates differ in length"))
	}
	return dst, nil
}

// mergeCell merges the payloads at the start of a and b, and appends the result to dst. It also returns the remaining
// bytes of a and b.
func mergeCell(dst []byte, t Tag, a, b []byte) (merged, restA, restB []byte, err error) {
	switch t {
	case TagCount:
		x, n := ReadInt128(a)
		y, m := ReadInt128(b)
		if n <= 0 || m <= 0 {
			return dst, nil, nil, ErrCut
		}
		if !x.AddWide(y) {
			return dst, nil, nil, errWide
		}
		return appendInt128(dst, x), a[n:], b[m:], nil
	case TagSumInt, TagAvgInt:
		x, a, err := ReadIntSum(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, b, err := ReadIntSum(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if err := x.merge(y); err != nil {
			return dst, nil, nil, err
		}
		return x.Append(dst), a, b, nil
	case TagSumFloat, TagAvgFloat:
		x, a, err := ReadFloatSum(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, b, err := ReadFloatSum(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if err := x.merge(y); err != nil {
			return dst, nil, nil, err
		}
		return x.Append(dst), a, b, nil
	case TagSumDecimal, TagAvgDecimal:
		x, a, err := ReadDecimalSum(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, b, err := ReadDecimalSum(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if err := x.merge(y); err != nil {
			return dst, nil, nil, err
		}
		return x.Append(dst), a, b, nil
	case TagSumNumber, TagAvgNumber:
		x, a, err := readNumberSum(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, b, err := readNumberSum(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if err := x.Merge(&y); err != nil {
			return dst, nil, nil, err
		}
		return x.append(dst), a, b, nil
	case TagMin, TagMax, TagFirst, TagLast:
		x, restA, err := value.ViewBinary(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, restB, err := value.ViewBinary(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if takesLater(t, x, y) {
			return append(dst, b[:len(b)-len(restB)]...), restA, restB, nil
		}
		return append(dst, a[:len(a)-len(restA)]...), restA, restB, nil
	case TagCollect, TagList:
		return mergeLists(dst, t, a, b)
	case TagFirstN, TagLastN:
		return mergeFew(dst, t == TagLastN, a, b)
	case TagTop, TagTopBy:
		return mergeTop(dst, t == TagTopBy, a, b)
	case TagMinBy, TagMaxBy:
		return mergeBy(dst, t == TagMaxBy, a, b)
	case TagDistinct:
		return mergeDistinct(dst, a, b)
	case TagQuantile:
		return mergeQuantile(dst, a, b)
	case TagVarInt, TagVarFloat, TagVarDecimal, TagVarNumber, TagStdInt, TagStdFloat, TagStdDecimal, TagStdNumber:
		return mergeMoments(dst, a, b)
	case TagCustom:
		return dst, nil, nil, errNotMerged
	default:
		return dst, nil, nil, errors.New("it has no meaning")
	}
}

// takesLater reports whether the later value y replaces x in a cell of min, max, first or last.
func takesLater(t Tag, x, y value.Value) bool {
	switch {
	case y.IsNull():
		return false
	case x.IsNull():
		return true
	}
	switch t {
	case TagMin:
		return value.Compare(y, x) < 0
	case TagMax:
		return value.Compare(y, x) > 0
	}
	return t == TagLast
}

func mergeLists(dst []byte, t Tag, a, b []byte) (merged, restA, restB []byte, err error) {
	x, itemsA, restA, err := ReadList(t, a)
	if err != nil {
		return dst, nil, nil, err
	}
	y, itemsB, restB, err := ReadList(t, b)
	if err != nil {
		return dst, nil, nil, err
	}
	dst = binary.AppendUvarint(dst, uint64(x)+uint64(y)) // each item has a byte at least, so this can't overflow
	return append(append(dst, itemsA...), itemsB...), restA, restB, nil
}

// ReadList splits a payload of TagCollect or TagList into the number of its items, their bytes and the rest.
func ReadList(t Tag, b []byte) (n int, items, rest []byte, err error) {
	count, w := binary.Uvarint(b)
	if w <= 0 || count > uint64(len(b)-w) {
		return 0, nil, nil, ErrCut
	}
	items = b[w:]
	rest = items
	for range count {
		if t == TagCollect {
			if _, rest, err = value.ViewBinary(rest); err != nil {
				return 0, nil, nil, err
			}
			continue
		}
		if _, rest, err = ReadSized(rest); err != nil {
			return 0, nil, nil, err
		}
	}
	return int(count), items[:len(items)-len(rest)], rest, nil
}

// ReadSized reads a byte string that is prefixed with its length.
func ReadSized(b []byte) (s, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, ErrCut
	}
	end := w + int(n)
	return b[w:end], b[end:], nil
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
	for len(cells) > 0 {
		t := Tag(cells[0])
		if !t.exact() {
			return false
		}
		rest, err := skip(t, cells[1:])
		if err != nil {
			return false
		}
		cells = rest
	}
	return true
}

// Appendable reports whether at least one cell is a collect, and every other cell is a first, a last or exact. Merge is
// exactly associative for such rows too, provided that the caller keeps their order.
func Appendable(cells []byte) bool {
	lists := false
	for len(cells) > 0 {
		t := Tag(cells[0])
		rest, err := skip(t, cells[1:])
		if err != nil || !t.exact() && t != TagCollect && t != TagFirst && t != TagLast {
			return false
		}
		cells, lists = rest, lists || t == TagCollect
	}
	return lists
}

// Reorder appends a row's cells to dst in a new order: order[i] is the cell that moves to position i.
func Reorder(dst, cells []byte, order []int) ([]byte, error) {
	each := make([][]byte, 0, len(order))
	for len(cells) > 0 {
		t := Tag(cells[0])
		rest, err := skip(t, cells[1:])
		if err != nil {
			return dst, cellError(nil, len(each), t, err)
		}
		each = append(each, cells[:len(cells)-len(rest)])
		cells = rest
	}
	if len(each) != len(order) {
		return dst, fmt.Errorf("%d aggregates make %d columns, which can't be moved one by one: rebuild the state", len(each), len(order))
	}
	for _, i := range order {
		dst = append(dst, each[i]...)
	}
	return dst, nil
}

// skip returns the bytes after the payload at the start of b.
func skip(t Tag, b []byte) (rest []byte, err error) {
	switch t {
	case TagCount:
		_, n := ReadInt128(b)
		if n <= 0 {
			return nil, ErrCut
		}
		return b[n:], nil
	case TagSumInt, TagAvgInt:
		_, rest, err = ReadIntSum(b)
	case TagSumFloat, TagAvgFloat:
		_, rest, err = ReadFloatSum(b)
	case TagSumDecimal, TagAvgDecimal:
		_, rest, err = ReadDecimalSum(b)
	case TagSumNumber, TagAvgNumber:
		_, rest, err = readNumberSum(b)
	case TagMin, TagMax, TagFirst, TagLast:
		_, rest, err = value.ViewBinary(b)
	case TagCollect, TagList:
		_, _, rest, err = ReadList(t, b)
	case TagFirstN, TagLastN:
		rest, err = new(Few).Read(b)
	case TagTop, TagTopBy:
		rest, err = (&Top{Weighted: t == TagTopBy}).read(b, value.ViewBinary)
	case TagMinBy, TagMaxBy:
		_, _, rest, err = ReadBy(b)
	case TagDistinct:
		rest, err = new(HyperLogLog).Read(b)
	case TagQuantile:
		rest, err = new(Histogram).Read(b)
	case TagVarInt, TagVarFloat, TagVarDecimal, TagVarNumber, TagStdInt, TagStdFloat, TagStdDecimal, TagStdNumber:
		rest, err = new(Moments).Read(b)
	case TagCustom:
		_, rest, err = ReadSized(b)
	default:
		return nil, errors.New("it has no meaning")
	}
	return rest, err
}

// Results appends the results of the cells, as queries show them. Without a non-null input the result is null, except
// for counts and distinct (0) and lists (empty). Integer sums beyond int64 keep all their digits. A custom aggregate
// yields one value for each of its columns.
func Results(dst []value.Value, cells []byte) ([]value.Value, error) {
	for i := 0; len(cells) > 0; i++ {
		t := Tag(cells[0])
		var err error
		if dst, cells, err = Result(dst, t, cells[1:]); err != nil {
			return dst, cellError(nil, i, t, err)
		}
	}
	return dst, nil
}

// Result appends the results of the payload at the start of b, and also returns the remaining bytes.
func Result(dst []value.Value, t Tag, b []byte) ([]value.Value, []byte, error) {
	switch t {
	case TagCount:
		n, w := ReadInt128(b)
		if w <= 0 {
			return dst, nil, ErrCut
		}
		return append(dst, value.WideIntOf(n.Hi, n.Lo)), b[w:], nil
	case TagSumInt, TagAvgInt:
		s, rest, err := ReadIntSum(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, s.Result(t == TagAvgInt)), rest, nil
	case TagSumFloat, TagAvgFloat:
		s, rest, err := ReadFloatSum(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, s.Result(t == TagAvgFloat)), rest, nil
	case TagSumDecimal, TagAvgDecimal:
		s, rest, err := ReadDecimalSum(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := s.Result(t == TagAvgDecimal)
		return append(dst, v), rest, err
	case TagSumNumber, TagAvgNumber:
		s, rest, err := readNumberSum(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := s.result(t == TagAvgNumber)
		return append(dst, v), rest, err
	case TagMin, TagMax, TagFirst, TagLast:
		v, rest, err := value.DecodeBinary(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, v), rest, nil
	case TagCollect:
		n, items, rest, err := ReadList(t, b)
		if err != nil {
			return dst, nil, err
		}
		vs := make([]value.Value, n)
		for i := range vs {
			if vs[i], items, err = value.DecodeBinary(items); err != nil {
				return dst, nil, err
			}
		}
		return append(dst, value.ListOf(vs)), rest, nil
	case TagFirstN, TagLastN:
		var f Few
		rest, err := f.Read(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, f.Result()), rest, nil
	case TagTop, TagTopBy:
		l := Top{Weighted: t == TagTopBy}
		rest, err := l.read(b, value.DecodeBinary)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, l.Result()), rest, nil
	case TagMinBy, TagMaxBy:
		_, cell, rest, err := ReadBy(b)
		if err != nil {
			return dst, nil, err
		}
		v, _, err := value.DecodeBinary(cell)
		return append(dst, v), rest, err
	case TagDistinct:
		var h HyperLogLog
		rest, err := h.Read(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, h.Result()), rest, nil
	case TagQuantile:
		var h Histogram
		rest, err := h.Read(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := h.Result()
		return append(dst, v), rest, err
	case TagVarInt, TagVarFloat, TagVarDecimal, TagVarNumber, TagStdInt, TagStdFloat, TagStdDecimal, TagStdNumber:
		m := Moments{Tag: t}
		rest, err := m.Read(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := m.Result()
		return append(dst, v), rest, err
	case TagCustom:
		row, rest, err := ReadSized(b)
		if err != nil {
			return dst, nil, err
		}
		for len(row) > 0 {
			var v value.Value
			if v, row, err = value.DecodeBinary(row); err != nil {
				return dst, nil, err
			}
			dst = append(dst, v)
		}
		return dst, rest, nil
	case TagList:
		return dst, nil, errors.New("they haven't been applied yet")
	default:
		return dst, nil, errors.New("it has no meaning")
	}
}

// cellError classifies an error in the cell at index i, and wraps it in a *batch.Error.
func cellError(names []string, i int, t Tag, err error) error {
	switch {
	case errors.Is(err, errWide), errors.Is(err, ErrCount), errors.Is(err, errTooMany), errors.Is(err, errSumDigits), errors.Is(err, decimal.ErrRange):
		return Overflow(Name(names, i), fmt.Errorf("%s: %w", t, err))
	case errors.Is(err, errNotMerged):
		return batch.NewError(batch.Permanent, batch.CodeInternal, Name(names, i), fmt.Errorf("%s: %w", t, err), "")
	}
	return Damaged(names, i, fmt.Errorf("%s: %w", t, err))
}

// Overflow returns the error for an aggregate whose result is out of range.
func Overflow(name string, err error) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeOverflow, name, err, remedy.Overflow)
}

// Damaged returns the error for a cell that cannot be read. names and i are as for Name.
func Damaged(names []string, i int, err error) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, Name(names, i), err, remedy.Restore)
}

// Name describes the cell at index i in an error, or the whole row if i is negative. names may be nil.
func Name(names []string, i int) string {
	switch {
	case i < 0:
		return "merge aggregates"
	case i < len(names):
		return "aggregate " + names[i]
	}
	return fmt.Sprintf("aggregate %d", i+1)
}

// canonical maps -0 to 0 and all NaNs to one NaN, so that equal floats have the same encoding.
func canonical(f float64) float64 {
	switch {
	case f != f:
		return math.NaN()
	case f == 0:
		return 0
	}
	return f
}

// CountedResults is like Results, and fails unless there are n of them.
func CountedResults(cells []byte, n int) ([]value.Value, error) {
	results, err := Results(make([]value.Value, 0, n), cells)
	if err == nil && len(results) != n {
		err = Damaged(nil, -1, fmt.Errorf("%d results for %d columns", len(results), n))
	}
	return results, err
}
