// Package agg defines aggregates: the value that a state keeps per key, how two values combine, and how to declare them
// in Go. An aggregate never wraps around or rounds an exact value. An overflow is an error that names the aggregate.
//
// # Cells
//
// A state's value is a row of cells, one per aggregate. Each cell is a tag and a payload that can be read without a
// schema (see internal/base/value/README.md). A batch's deltas have the same form. Merge combines two deltas, or a
// value and a later delta, without knowing the pipeline, so a store can merge at any time. Results returns what queries
// show.
//
// Merge is exactly associative for the cells that Exact lists: any grouping of the same sequence of deltas gives the
// same bytes. It also cannot fail on stored data, because counts and integer sums have 128 bits and the terms of
// decimal sums are bounded. An overflow is therefore detected in the batch that causes it, before the commit, and
// never in a later merge in the store. All callers preserve the order of deltas, because first, last, collect and
// similar aggregates depend on it. Float sums also depend on grouping, so they are combined only along recorded batch
// boundaries.
//
// # Declaring aggregates
//
// Fields takes a struct of accumulators and a function that updates them. Count, SumOf and similar functions are single
// aggregates. Combine, Reduce and Fold take custom functions. See docs/reference/aggregates.md.
package agg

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

// tag is the first byte of a cell, and identifies its aggregate. The comment on each tag describes the payload that
// follows it.
type tag byte

const (
	tagCount      tag = 1 + iota // varint of up to 128 bits: the count
	tagSumInt                    // uvarint: number of values; varint of up to 128 bits: their sum
	tagSumFloat                  // uvarint; 8 bytes, little endian
	tagSumDecimal                // uvarint; decimal as a binary value
	tagSumNumber                 // see NumberSum.append
	tagMin                       // binary value, null if there was none
	tagMax                       // likewise
	tagAvgInt                    // as tagSumInt
	tagAvgFloat                  // as tagSumFloat
	tagAvgDecimal                // as tagSumDecimal
	tagAvgNumber                 // as tagSumNumber
	tagFirst                     // binary value, null if there was none
	tagLast                      // likewise
	tagCollect                   // uvarint: number of values; binary values
	tagCustom                    // uvarint: length; a row of binary values
	tagList                      // uvarint: number of items; each a uvarint length and a row of binary values
	tagFirstN                    // see type few
	tagLastN                     // likewise
	tagTop                       // see type top
	tagTopBy                     // likewise
	tagMinBy                     // see type by
	tagMaxBy                     // likewise
	tagDistinct                  // see type hyperLogLog
	tagQuantile                  // see type histogram
	tagVarInt                    // see type moments, also for the next three tags
	tagVarFloat
	tagVarDecimal
	tagVarNumber
	tagStdInt // likewise; these four must be in the same order as the variances
	tagStdFloat
	tagStdDecimal
	tagStdNumber
	tagEnd // one more than the last valid tag
)

var tagNames = [...]string{
	tagCount: "a count", tagSumInt: "a sum of integers", tagSumFloat: "a sum of floats", tagSumDecimal: "a sum of decimals",
	tagSumNumber: "a sum of numbers", tagMin: "a minimum", tagMax: "a maximum", tagAvgInt: "a mean of integers",
	tagAvgFloat: "a mean of floats", tagAvgDecimal: "a mean of decimals", tagAvgNumber: "a mean of numbers", tagFirst: "a first value",
	tagLast: "a last value", tagCollect: "a list of values", tagCustom: "a user's aggregate", tagList: "values for a user's aggregate",
	tagFirstN: "first values", tagLastN: "last values", tagTop: "greatest values", tagTopBy: "values of the greatest weights",
	tagMinBy: "a value by a minimum", tagMaxBy: "a value by a maximum", tagDistinct: "a number of distinct values", tagQuantile: "a quantile",
	tagVarInt: "a variance of integers", tagVarFloat: "a variance of floats", tagVarDecimal: "a variance of decimals", tagVarNumber: "a variance of numbers",
	tagStdInt: "a standard deviation of integers", tagStdFloat: "a standard deviation of floats", tagStdDecimal: "a standard deviation of decimals",
	tagStdNumber: "a standard deviation of numbers",
}

func (t tag) String() string {
	if t == 0 || t >= tagEnd {
		return fmt.Sprintf("tag %d", byte(t))
	}
	return tagNames[t]
}

// exact reports whether Merge of cells with this tag is exactly associative.
func (t tag) exact() bool {
	switch t {
	case tagCount, tagSumInt, tagSumDecimal, tagMin, tagMax, tagAvgInt, tagAvgDecimal, tagTop, tagTopBy, tagDistinct, tagQuantile,
		tagVarInt, tagVarDecimal, tagStdInt, tagStdDecimal:
		return true
	default:
		return false
	}
}

var (
	errCut       = errors.New("it is cut off")
	errTooMany   = errors.New("more values than an int64 counts")
	errWide      = pgerror.New(pgerror.NumericValueOutOfRange, "it is beyond 128 bits")
	errCount     = pgerror.New(pgerror.NumericValueOutOfRange, "it is beyond int64")
	errNotMerged = errors.New("only its pipeline can combine it")
)

// Merge combines a and the later b cell by cell, and appends the result to dst, which must not overlap them. It returns
// a *batch.Error if the rows are incompatible (CodeStoreDamaged) or a result overflows (CodeOverflow). dst is invalid
// after an error.
func Merge(dst, a, b []byte) ([]byte, error) { return mergeNamed(dst, a, b, nil) }

// Merger returns a function like Merge whose errors name the columns.
func Merger(cols []state.Column) func(dst, a, b []byte) ([]byte, error) {
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name
	}
	return func(dst, a, b []byte) ([]byte, error) { return mergeNamed(dst, a, b, names) }
}

// mergeNamed implements Merge. names holds the cells' names for error messages, and may be nil.
func mergeNamed(dst, a, b []byte, names []string) ([]byte, error) {
	if isSequence(a) || isSequence(b) {
		return mergeSequences(dst, a, b, names)
	}
	for i := 0; len(a) > 0 && len(b) > 0; i++ {
		ta, tb := tag(a[0]), tag(b[0])
		if ta != tb {
			return dst, damaged(names, i, fmt.Errorf("%s and %s can't be combined", ta, tb))
		}
		if ta == tagCount && len(a) > 1 && len(b) > 1 && (a[1]|b[1])&0x81 == 0 { // both are between 0 and 63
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
		return dst, damaged(names, -1, errors.New("two rows of aggregates differ in length"))
	}
	return dst, nil
}

// mergeCell merges the payloads at the start of a and b, and appends the result to dst. It also returns the remaining
// bytes of a and b.
func mergeCell(dst []byte, t tag, a, b []byte) (merged, restA, restB []byte, err error) {
	switch t {
	case tagCount:
		x, n := readInt128(a)
		y, m := readInt128(b)
		if n <= 0 || m <= 0 {
			return dst, nil, nil, errCut
		}
		if !x.AddWide(y) {
			return dst, nil, nil, errWide
		}
		return appendInt128(dst, x), a[n:], b[m:], nil
	case tagSumInt, tagAvgInt:
		x, a, err := readIntSum(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, b, err := readIntSum(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if err := x.merge(y); err != nil {
			return dst, nil, nil, err
		}
		return x.append(dst), a, b, nil
	case tagSumFloat, tagAvgFloat:
		x, a, err := readFloatSum(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, b, err := readFloatSum(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if err := x.merge(y); err != nil {
			return dst, nil, nil, err
		}
		return x.append(dst), a, b, nil
	case tagSumDecimal, tagAvgDecimal:
		x, a, err := readDecimalSum(a)
		if err != nil {
			return dst, nil, nil, err
		}
		y, b, err := readDecimalSum(b)
		if err != nil {
			return dst, nil, nil, err
		}
		if err := x.merge(y); err != nil {
			return dst, nil, nil, err
		}
		return x.append(dst), a, b, nil
	case tagSumNumber, tagAvgNumber:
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
	case tagMin, tagMax, tagFirst, tagLast:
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
	case tagCollect, tagList:
		return mergeLists(dst, t, a, b)
	case tagFirstN, tagLastN:
		return mergeFew(dst, t == tagLastN, a, b)
	case tagTop, tagTopBy:
		return mergeTop(dst, t == tagTopBy, a, b)
	case tagMinBy, tagMaxBy:
		return mergeBy(dst, t == tagMaxBy, a, b)
	case tagDistinct:
		return mergeDistinct(dst, a, b)
	case tagQuantile:
		return mergeQuantile(dst, a, b)
	case tagVarInt, tagVarFloat, tagVarDecimal, tagVarNumber, tagStdInt, tagStdFloat, tagStdDecimal, tagStdNumber:
		return mergeMoments(dst, a, b)
	case tagCustom:
		return dst, nil, nil, errNotMerged
	default:
		return dst, nil, nil, errors.New("it has no meaning")
	}
}

// takesLater reports whether the later value y replaces x in a cell of min, max, first or last.
func takesLater(t tag, x, y value.Value) bool {
	switch {
	case y.IsNull():
		return false
	case x.IsNull():
		return true
	}
	switch t {
	case tagMin:
		return value.Compare(y, x) < 0
	case tagMax:
		return value.Compare(y, x) > 0
	}
	return t == tagLast
}

func mergeLists(dst []byte, t tag, a, b []byte) (merged, restA, restB []byte, err error) {
	x, itemsA, restA, err := readList(t, a)
	if err != nil {
		return dst, nil, nil, err
	}
	y, itemsB, restB, err := readList(t, b)
	if err != nil {
		return dst, nil, nil, err
	}
	dst = binary.AppendUvarint(dst, uint64(x)+uint64(y)) // each item has a byte at least, so this can't overflow
	return append(append(dst, itemsA...), itemsB...), restA, restB, nil
}

// readList splits a payload of tagCollect or tagList into the number of its items, their bytes and the rest.
func readList(t tag, b []byte) (n int, items, rest []byte, err error) {
	count, w := binary.Uvarint(b)
	if w <= 0 || count > uint64(len(b)-w) {
		return 0, nil, nil, errCut
	}
	items = b[w:]
	rest = items
	for range count {
		if t == tagCollect {
			if _, rest, err = value.ViewBinary(rest); err != nil {
				return 0, nil, nil, err
			}
			continue
		}
		if _, rest, err = readSized(rest); err != nil {
			return 0, nil, nil, err
		}
	}
	return int(count), items[:len(items)-len(rest)], rest, nil
}

// readSized reads a byte string that is prefixed with its length.
func readSized(b []byte) (s, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, errCut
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
		t := tag(cells[0])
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
// exactly associative for such rows too, provided that the caller keeps their order. It is for this module's own use.
func Appendable(cells []byte) bool {
	lists := false
	for len(cells) > 0 {
		t := tag(cells[0])
		rest, err := skip(t, cells[1:])
		if err != nil || !t.exact() && t != tagCollect && t != tagFirst && t != tagLast {
			return false
		}
		cells, lists = rest, lists || t == tagCollect
	}
	return lists
}

// Reorder appends a row's cells to dst in a new order: order[i] is the cell that moves to position i.
func Reorder(dst, cells []byte, order []int) ([]byte, error) {
	each := make([][]byte, 0, len(order))
	for len(cells) > 0 {
		t := tag(cells[0])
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
func skip(t tag, b []byte) (rest []byte, err error) {
	switch t {
	case tagCount:
		_, n := readInt128(b)
		if n <= 0 {
			return nil, errCut
		}
		return b[n:], nil
	case tagSumInt, tagAvgInt:
		_, rest, err = readIntSum(b)
	case tagSumFloat, tagAvgFloat:
		_, rest, err = readFloatSum(b)
	case tagSumDecimal, tagAvgDecimal:
		_, rest, err = readDecimalSum(b)
	case tagSumNumber, tagAvgNumber:
		_, rest, err = readNumberSum(b)
	case tagMin, tagMax, tagFirst, tagLast:
		_, rest, err = value.ViewBinary(b)
	case tagCollect, tagList:
		_, _, rest, err = readList(t, b)
	case tagFirstN, tagLastN:
		rest, err = new(few).read(b)
	case tagTop, tagTopBy:
		rest, err = (&top{weighted: t == tagTopBy}).read(b, value.ViewBinary)
	case tagMinBy, tagMaxBy:
		_, _, rest, err = readBy(b)
	case tagDistinct:
		rest, err = new(hyperLogLog).read(b)
	case tagQuantile:
		rest, err = new(histogram).read(b)
	case tagVarInt, tagVarFloat, tagVarDecimal, tagVarNumber, tagStdInt, tagStdFloat, tagStdDecimal, tagStdNumber:
		rest, err = new(moments).read(b)
	case tagCustom:
		_, rest, err = readSized(b)
	default:
		return nil, errors.New("it has no meaning")
	}
	return rest, err
}

// Results appends the results of the cells, as queries show them. Without a non-null input the result is null, except
// for counts and distinct (0) and lists (empty). Integer sums beyond int64 keep all their digits. A custom aggregate
// yields one value for each of its columns.
//
// It is for this module's own use: other programs use [Decoder] or [Scalar].
func Results(dst []value.Value, cells []byte) ([]value.Value, error) {
	for i := 0; len(cells) > 0; i++ {
		t := tag(cells[0])
		var err error
		if dst, cells, err = result(dst, t, cells[1:]); err != nil {
			return dst, cellError(nil, i, t, err)
		}
	}
	return dst, nil
}

func result(dst []value.Value, t tag, b []byte) ([]value.Value, []byte, error) {
	switch t {
	case tagCount:
		n, w := readInt128(b)
		if w <= 0 {
			return dst, nil, errCut
		}
		return append(dst, value.WideIntOf(n.Hi, n.Lo)), b[w:], nil
	case tagSumInt, tagAvgInt:
		s, rest, err := readIntSum(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, s.result(t == tagAvgInt)), rest, nil
	case tagSumFloat, tagAvgFloat:
		s, rest, err := readFloatSum(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, s.result(t == tagAvgFloat)), rest, nil
	case tagSumDecimal, tagAvgDecimal:
		s, rest, err := readDecimalSum(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := s.result(t == tagAvgDecimal)
		return append(dst, v), rest, err
	case tagSumNumber, tagAvgNumber:
		s, rest, err := readNumberSum(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := s.result(t == tagAvgNumber)
		return append(dst, v), rest, err
	case tagMin, tagMax, tagFirst, tagLast:
		v, rest, err := value.DecodeBinary(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, v), rest, nil
	case tagCollect:
		n, items, rest, err := readList(t, b)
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
	case tagFirstN, tagLastN:
		var f few
		rest, err := f.read(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, f.result()), rest, nil
	case tagTop, tagTopBy:
		l := top{weighted: t == tagTopBy}
		rest, err := l.read(b, value.DecodeBinary)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, l.result()), rest, nil
	case tagMinBy, tagMaxBy:
		_, cell, rest, err := readBy(b)
		if err != nil {
			return dst, nil, err
		}
		v, _, err := value.DecodeBinary(cell)
		return append(dst, v), rest, err
	case tagDistinct:
		var h hyperLogLog
		rest, err := h.read(b)
		if err != nil {
			return dst, nil, err
		}
		return append(dst, h.result()), rest, nil
	case tagQuantile:
		var h histogram
		rest, err := h.read(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := h.result()
		return append(dst, v), rest, err
	case tagVarInt, tagVarFloat, tagVarDecimal, tagVarNumber, tagStdInt, tagStdFloat, tagStdDecimal, tagStdNumber:
		m := moments{t: t}
		rest, err := m.read(b)
		if err != nil {
			return dst, nil, err
		}
		v, err := m.result()
		return append(dst, v), rest, err
	case tagCustom:
		row, rest, err := readSized(b)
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
	case tagList:
		return dst, nil, errors.New("they haven't been applied yet")
	default:
		return dst, nil, errors.New("it has no meaning")
	}
}

// cellError classifies an error in the cell at index i, and wraps it in a *batch.Error.
func cellError(names []string, i int, t tag, err error) error {
	switch {
	case errors.Is(err, errWide), errors.Is(err, errCount), errors.Is(err, errTooMany), errors.Is(err, errSumDigits), errors.Is(err, decimal.ErrRange):
		return overflow(cellName(names, i), fmt.Errorf("%s: %w", t, err))
	case errors.Is(err, errNotMerged):
		return batch.NewError(batch.Permanent, batch.CodeInternal, cellName(names, i), fmt.Errorf("%s: %w", t, err), "")
	}
	return damaged(names, i, fmt.Errorf("%s: %w", t, err))
}

func overflow(name string, err error) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeOverflow, name, err, remedy.Overflow)
}

func damaged(names []string, i int, err error) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, cellName(names, i), err, remedy.Restore)
}

func cellName(names []string, i int) string {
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
