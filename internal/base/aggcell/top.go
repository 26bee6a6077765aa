package aggcell

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Top keeps the largest distinct values, or the values with the largest weights. Among equal weights, smaller values
// win. If a value is added more than once, the earliest entry with the largest weight stays. The result therefore does
// not depend on how the input is grouped. It depends on the order only if equal numbers have different kinds, such as 1
// and 1.0.
//
// The payload of TagTop is the limit and the number of values, both as uvarints, followed by the binary values in
// descending order. With TagTopBy, each value is followed by its weight, and the order is by weight.
type Top struct {
	fault
	Limit    int
	Weighted bool
	Entries  []Ranked
}

// Ranked is an entry of a Top.
type Ranked struct{ Value, Weight value.Value }

func (t *Top) tag() Tag {
	if t.Weighted {
		return TagTopBy
	}
	return TagTop
}

// compare orders entries by descending weight, then by ascending value.
func (r Ranked) compare(o Ranked) int {
	if c := value.Compare(o.Weight, r.Weight); c != 0 {
		return c
	}
	return value.Compare(r.Value, o.Value)
}

// Add adds x with its weight, unless either is null. If t is not weighted, x serves as its own weight.
func (t *Top) Add(x, weight value.Value) error {
	if !t.Weighted {
		weight = x
	}
	if x.IsNull() || weight.IsNull() {
		return nil
	}
	e := Ranked{PlainFloat(x), PlainFloat(weight)}
	if n := len(t.Entries); n == t.Limit && e.compare(t.Entries[n-1]) >= 0 {
		return nil
	}
	for i, o := range t.Entries {
		if value.Compare(o.Value, e.Value) == 0 {
			if value.Compare(e.Weight, o.Weight) <= 0 {
				return nil
			}
			t.Entries = slices.Delete(t.Entries, i, i+1)
			break
		}
	}
	e.Value = e.Value.Clone()
	e.Weight = e.Weight.Clone()
	if !t.Weighted {
		e.Weight = e.Value
	}
	i, _ := slices.BinarySearchFunc(t.Entries, e, Ranked.compare)
	if len(t.Entries) == t.Limit {
		t.Entries = t.Entries[:t.Limit-1]
	}
	t.Entries = slices.Insert(t.Entries, i, e)
	return nil
}

// PlainFloat applies canonical to a float, and returns any other value unchanged.
func PlainFloat(v value.Value) value.Value {
	if v.Kind() == value.Float {
		return value.FloatOf(canonical(v.Float()))
	}
	return v
}

// Append appends the cell.
func (t *Top) Append(dst []byte) []byte { return t.append(append(dst, byte(t.tag()))) }

func (t *Top) append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(t.Limit)), uint64(len(t.Entries)))
	for _, e := range t.Entries {
		dst = value.AppendBinary(dst, e.Value)
		if t.Weighted {
			dst = value.AppendBinary(dst, e.Weight)
		}
	}
	return dst
}

// read decodes the payload at the start of b into t. decode is value.ViewBinary or value.DecodeBinary.
func (t *Top) read(b []byte, decode func([]byte) (value.Value, []byte, error)) (rest []byte, err error) {
	limit, w := binary.Uvarint(b)
	if w <= 0 || limit == 0 || limit > MaxKept {
		return nil, ErrCut
	}
	b = b[w:]
	n, w := binary.Uvarint(b)
	if w <= 0 || n > limit {
		return nil, ErrCut
	}
	b = b[w:]
	t.Limit, t.Entries = int(limit), make([]Ranked, n)
	for i := range t.Entries {
		e := &t.Entries[i]
		if e.Value, b, err = decode(b); err != nil {
			return nil, err
		}
		e.Weight = e.Value
		if t.Weighted {
			if e.Weight, b, err = decode(b); err != nil {
				return nil, err
			}
		}
	}
	return b, nil
}

func mergeTop(dst []byte, weighted bool, a, b []byte) (merged, restA, restB []byte, err error) {
	x, y := Top{Weighted: weighted}, Top{Weighted: weighted}
	if restA, err = x.read(a, value.ViewBinary); err != nil {
		return dst, nil, nil, err
	}
	if restB, err = y.read(b, value.ViewBinary); err != nil {
		return dst, nil, nil, err
	}
	if x.Limit != y.Limit {
		return dst, nil, nil, parameterMismatch(x.Limit, y.Limit)
	}
	for _, e := range y.Entries {
		if err := x.Add(e.Value, e.Weight); err != nil {
			return dst, nil, nil, err
		}
	}
	return x.append(dst), restA, restB, nil
}

// Result returns the list of values, or of [value, weight] pairs if t is weighted.
func (t *Top) Result() value.Value {
	vs := make([]value.Value, len(t.Entries))
	for i, e := range t.Entries {
		vs[i] = e.Value
		if t.Weighted {
			vs[i] = value.ListOf([]value.Value{e.Value, e.Weight})
		}
	}
	return value.ListOf(vs)
}

// Detach turns a shallow copy into one that changes to the original do not affect.
func (t *Top) Detach() { t.Entries = slices.Clone(t.Entries) }

// Load decodes the first cell, and returns the remaining ones.
func (t *Top) Load(cells []byte) (rest []byte, err error) {
	b, err := Open(cells, t.tag())
	if err != nil {
		return nil, err
	}
	return t.read(b, value.DecodeBinary)
}

// Configure sets the limit from its text.
func (t *Top) Configure(p string) (err error) {
	t.Limit, err = ParseLimit(p)
	return err
}

// AddOrdered is like Add, but records its error, or an error of converting x or weight, as the failure.
func (t *Top) AddOrdered(x, weight value.Value, errX, errWeight error) {
	switch {
	case errX != nil:
		t.Fail(errX)
	case errWeight != nil:
		t.Fail(errWeight)
	default:
		t.Keep(t.Add(x, weight))
	}
}
