package aggcell

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Parts are the sum and the count of a mean.
type Parts struct {
	Sum   value.Value
	Count int64
}

// Shown is the known result of one aggregate column.
type Shown struct {
	Value value.Value
	Parts *Parts // instead of Value, for a mean
}

// errMean and errCustom explain why a cell cannot be restored from its result.
var (
	errMean   = errors.New("a mean cannot be restored from its result; provide its parts, {\"sum\": …, \"count\": …}")
	errCustom = errors.New("a custom aggregate cannot be restored from its result")
	errHidden = errors.New("it cannot be restored from its result, because its state holds more than that")
)

// Restatable checks whether cells can be restored from their results, given the cells of an empty value. The error
// names the first one that cannot.
func Restatable(zero []byte, cols []state.Column) error {
	for i := 0; len(zero) > 0; i++ {
		t := Tag(zero[0])
		switch {
		case t == TagCustom || t == TagList:
			return fmt.Errorf("aggregate %s: %w", cols[i].Name, errCustom)
		case t == TagMinBy || t == TagMaxBy || t == TagDistinct || t == TagQuantile || t >= TagVarInt && t < tagEnd:
			return fmt.Errorf("aggregate %s: %s: %w", cols[i].Name, t, errHidden)
		}
		rest, err := skip(t, zero[1:])
		if err != nil {
			return cellError(nil, i, t, err)
		}
		zero = rest
	}
	return nil
}

// Restate appends the cells of a value that has the given results, one per column. The state continues from them as if
// it had processed the records. zero holds the cells of an empty value, which identify each aggregate. The number of
// values in a sum is unknown and does not matter.
func Restate(dst, zero []byte, cols []state.Column, shown []Shown) ([]byte, error) {
	if err := Restatable(zero, cols); err != nil {
		return dst, err
	}
	for i := 0; len(zero) > 0; i++ {
		t := Tag(zero[0])
		rest, err := skip(t, zero[1:])
		if err != nil {
			return dst, cellError(nil, i, t, err)
		}
		cell := zero[:len(zero)-len(rest)]
		zero = rest
		if dst, err = restate(dst, cell, shown[i]); err != nil {
			return dst, fmt.Errorf("aggregate %s: %w", cols[i].Name, err)
		}
	}
	return dst, nil
}

// restate appends a cell whose result is s. zero is the empty cell of the same aggregate.
func restate(dst, zero []byte, s Shown) ([]byte, error) {
	t := Tag(zero[0])
	switch t {
	case TagAvgInt, TagAvgFloat, TagAvgDecimal, TagAvgNumber:
		return restateMean(dst, t, s)
	}
	if s.Parts != nil {
		return dst, errors.New("only a mean has a sum and a count")
	}
	v := s.Value
	switch t {
	case TagCount:
		if v.Kind() != value.Int || v.Int() < 0 {
			return dst, fmt.Errorf("%s is not a valid count", v)
		}
		return AppendCount(dst, v.Int()), nil
	case TagSumInt, TagSumFloat, TagSumDecimal, TagSumNumber:
		n := int64(1)
		if v.IsNull() {
			n = 0
		}
		return restateSum(dst, t, v, n)
	case TagMin, TagMax:
		return AppendMinMax(dst, t == TagMax, v), nil
	case TagFirst:
		return AppendFirst(dst, v), nil
	case TagLast:
		return AppendLast(dst, v), nil
	case TagCollect:
		if err := listed(v); err != nil {
			return dst, err
		}
		return AppendCollect(dst, v.List()), nil
	case TagFirstN, TagLastN:
		return restateFew(dst, zero, v)
	case TagTop, TagTopBy:
		return restateTop(dst, zero, v)
	}
	panic("aggcell: restate: " + t.String())
}

func listed(v value.Value) error {
	if v.Kind() != value.List {
		return fmt.Errorf("%s is not a list", v)
	}
	for _, e := range v.List() {
		if e.IsNull() {
			return errors.New("its list holds a null")
		}
	}
	return nil
}

func restateFew(dst, zero []byte, v value.Value) ([]byte, error) {
	f := Few{Last: Tag(zero[0]) == TagLastN}
	if _, err := f.Read(zero[1:]); err != nil {
		return dst, err
	}
	if err := listed(v); err != nil {
		return dst, err
	}
	if len(v.List()) > f.Limit {
		return dst, fmt.Errorf("%d values are more than the %d that are kept", len(v.List()), f.Limit)
	}
	for _, e := range v.List() {
		if err := f.Add(e, value.NullValue()); err != nil {
			return dst, err
		}
	}
	return f.Append(dst), nil
}

func restateTop(dst, zero []byte, v value.Value) ([]byte, error) {
	t := Top{Weighted: Tag(zero[0]) == TagTopBy}
	if _, err := t.read(zero[1:], value.ViewBinary); err != nil {
		return dst, err
	}
	if err := listed(v); err != nil {
		return dst, err
	}
	for _, e := range v.List() {
		x, weight := e, value.NullValue()
		if t.Weighted {
			if e.Kind() != value.List || len(e.List()) != 2 || listed(e) != nil {
				return dst, fmt.Errorf("%s is not a pair of a value and its weight", e)
			}
			x, weight = e.List()[0], e.List()[1]
		}
		if err := t.Add(x, weight); err != nil {
			return dst, err
		}
	}
	if n := len(v.List()); len(t.Entries) != n {
		return dst, fmt.Errorf("%d values, of which only %d are kept", n, len(t.Entries))
	}
	return t.Append(dst), nil
}

func restateMean(dst []byte, t Tag, s Shown) ([]byte, error) {
	switch p := s.Parts; {
	case p == nil && s.Value.IsNull():
		return restateSum(dst, t, value.NullValue(), 0)
	case p == nil:
		return dst, errMean
	case p.Count < 0 || (p.Count == 0) != p.Sum.IsNull():
		return dst, fmt.Errorf("%d values can't add up to %s", p.Count, p.Sum)
	default:
		return restateSum(dst, t, p.Sum, p.Count)
	}
}

// restateSum appends a sum of n values, or the parts of a mean; v is null if there are none.
func restateSum(dst []byte, t Tag, v value.Value, n int64) ([]byte, error) {
	var i IntSum
	var f FloatSum
	var d DecimalSum
	wrong := func(what string) ([]byte, error) { return dst, fmt.Errorf("%s is not a valid sum of %s", v, what) }
	// Read v by its own kind first, then convert it to the kind of the cell. Every kind of sum accepts an integer.
	switch k := v.Kind(); {
	case n == 0:
	case k == value.Int:
		i = IntSum{n, Int128{Hi: v.Int() >> 63, Lo: uint64(v.Int())}}
	case k == value.Decimal:
		d = DecimalSum{N: n, Sum: v.Decimal()}
	case k == value.Float:
		f = FloatSum{n, v.Float()}
	default:
		return wrong("numbers")
	}
	dst = append(dst, byte(t))
	switch t {
	case TagSumInt, TagAvgInt:
		if d.N > 0 {
			wide, ok := wideInt(v)
			if !ok {
				return wrong("integers")
			}
			i = IntSum{n, wide}
		}
		if f.N > 0 {
			return wrong("integers")
		}
		return i.Append(dst), nil
	case TagSumFloat, TagAvgFloat:
		switch {
		case i.N > 0:
			f = FloatSum{n, float64(v.Int())}
		case d.N > 0:
			return wrong("floats")
		}
		return f.Append(dst), nil
	case TagSumDecimal, TagAvgDecimal:
		switch {
		case f.N > 0:
			return wrong("decimals")
		case i.N > 0:
			d = DecimalSum{N: n, Sum: decimal.FromInt(v.Int())}
		}
		if d.N > 0 && d.Sum.IntDigits() > maxSumDigits {
			return dst, errSumDigits
		}
		return d.Append(dst), nil
	}
	s := NumberSum{ints: i, floats: f, decimals: d}
	if wide, ok := wideInt(v); ok && d.N > 0 { // an integer beyond int64
		s = NumberSum{ints: IntSum{n, wide}}
	}
	return s.append(dst), nil
}

// wideInt converts an integer that is too large for an int64, and is therefore held as a decimal. It returns false for
// any other value, or if the integer does not fit an Int128.
func wideInt(v value.Value) (Int128, bool) {
	if v.Kind() != value.Decimal || !v.IsInteger() {
		return Int128{}, false
	}
	b, ok := v.Decimal().BigInt()
	if !ok || b.BitLen() > 127 {
		return Int128{}, false
	}
	return int128Of(b), true
}
