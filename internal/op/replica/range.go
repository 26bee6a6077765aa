package replica

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// rangeFilter implements receiver.RangeFilter. It compares values in the encoding of keys, which keeps their order.
type rangeFilter struct {
	inKey bool
	index int // the column's position in the key or in the row
	mem   vec.Arena
	parse Parser

	values    [][]byte
	intervals [][2][]byte // a bound is nil if there is none
	key       []byte
	cells     [][]byte
}

func (t *Table) newRangeFilter(r *receiver.Range) (receiver.RangeFilter, error) {
	f := &rangeFilter{inKey: slices.Contains(namesOf(t.Key), r.Column)}
	columns := t.Values
	if f.inKey {
		columns = t.Key
	}
	f.index = slices.Index(namesOf(columns), r.Column)
	f.parse = columns[f.index].NewParser(&f.mem)
	for _, text := range r.Values {
		key, err := f.encode(&text)
		if err != nil {
			return nil, err
		}
		f.values = append(f.values, key)
	}
	for _, interval := range r.Intervals {
		from, err := f.encode(interval.From)
		if err != nil {
			return nil, err
		}
		to, err := f.encode(interval.To)
		if err != nil {
			return nil, err
		}
		f.intervals = append(f.intervals, [2][]byte{from, to})
	}
	return f, nil
}

func (f *rangeFilter) encode(bound *string) ([]byte, error) {
	if bound == nil {
		return nil, nil
	}
	v, err := f.parse([]byte(*bound))
	if err != nil {
		return nil, err
	}
	return value.AppendKey(nil, v), nil
}

func (f *rangeFilter) includes(v value.Value) bool {
	if v.IsNull() {
		return false
	}
	f.key = value.AppendKey(f.key[:0], v)
	equals := func(key []byte) bool { return bytes.Equal(key, f.key) }
	encloses := func(bounds [2][]byte) bool {
		return bytes.Compare(bounds[0], f.key) <= 0 && (bounds[1] == nil || bytes.Compare(f.key, bounds[1]) < 0)
	}
	return slices.ContainsFunc(f.values, equals) || slices.ContainsFunc(f.intervals, encloses)
}

// IncludesText implements receiver.RangeFilter.
func (f *rangeFilter) IncludesText(text []byte) (bool, error) {
	if text == nil {
		return false, nil
	}
	f.mem.Reset()
	v, err := f.parse(text)
	return err == nil && f.includes(v), err
}

// IncludesStored implements receiver.RangeFilter.
func (f *rangeFilter) IncludesStored(key, row []byte) (_ bool, err error) {
	var v value.Value
	if f.inKey {
		for i := 0; i <= f.index && err == nil; i++ {
			v, key, err = value.ViewKey(key)
		}
	} else if f.cells, err = splitRow(f.cells[:0], row); err == nil {
		v, _, err = value.ViewBinary(f.cells[f.index])
	}
	return err == nil && f.includes(v), err
}
