package agg

import (
	"errors"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file implements aggport.Typed.

// keeper is an accumulator that stores values of any Go type.
type keeper interface{ kept() aggport.Value }

func (*First[V]) kept() aggport.Value    { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*Last[V]) kept() aggport.Value     { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*Collect[V]) kept() aggport.Value  { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*FirstN[V]) kept() aggport.Value   { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*LastN[V]) kept() aggport.Value    { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*MinBy[V, W]) kept() aggport.Value { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*MaxBy[V, W]) kept() aggport.Value { return aggport.Value{Type: reflect.TypeFor[V]()} }

func (*Distinct[V]) kept() aggport.Value {
	return aggport.Value{Type: reflect.TypeFor[V](), Hashed: true}
}

func (*combineTable[T, A]) StoredTypes() aggport.Types {
	return aggport.Types{Result: reflect.TypeFor[A](), Rewrite: rewriteCustom}
}

func (t *foldTable[T, A]) StoredTypes() aggport.Types {
	return aggport.Types{
		Result: reflect.TypeFor[A](), Input: reflect.TypeFor[T](), Rewrite: rewriteCustom, FoldsTo: t.f.foldsTo,
	}
}

func (t *table[T, A]) StoredTypes() aggport.Types {
	empty := t.f.empty
	var all []accumulator
	for _, part := range t.f.parts {
		all = append(all, part.In(&empty))
	}
	return typesOf(all)
}

func init() {
	aggport.KeptBy = keptBy
	aggport.Split = split
	aggport.Rewrite = func(empty [][]byte, cells []byte, e aggport.Edit) ([]byte, error) {
		return emptyCells(empty).rewrite(cells, e)
	}
}

func split(cells []byte) (all [][]byte, _ error) {
	rest := cells
	err := eachCell(cells, func(_ tag, payload []byte) error {
		size := 1 + len(payload)
		all = append(all, rest[:size:size])
		rest = rest[size:]
		return nil
	})
	return all, err
}

func keptBy(t reflect.Type) []aggport.Value {
	if acc, ok := reflect.TypeAssert[accumulator](reflect.New(t)); ok {
		if k, ok := acc.(keeper); ok {
			return []aggport.Value{k.kept()}
		}
		return []aggport.Value{{}}
	}
	var values []aggport.Value
	cells, _ := accumulatorsOf(t) // any other type has none
	for _, c := range cells {
		values = append(values, keptBy(t.FieldByIndex(c.index).Type)...)
	}
	return values
}

// typesOf describes accumulators that have no values yet.
func typesOf(all []accumulator) aggport.Types {
	values := make([]aggport.Value, len(all))
	var empty emptyCells
	for i, acc := range all {
		empty = append(empty, acc.append(nil))
		if k, ok := acc.(keeper); ok {
			values[i] = k.kept()
		}
	}
	return aggport.Types{Values: values, Rewrite: empty.rewrite}
}

var errOtherCells = errors.New("the row has other aggregates than the stored definition")

func rewriteCustom(cells []byte, e aggport.Edit) (out []byte, err error) {
	r := enc.NewReader(cells)
	t := tag(r.Byte())
	out = append(out, byte(t))
	rows := 1
	rewrite := e.Result
	if t == tagList {
		rows = r.Count(1)
		rewrite = e.Input
		out = enc.AppendUvarint(out, uint64(rows))
	} else if t != tagCustom {
		return nil, errOtherCells
	}
	for range rows {
		row, err := rewrite(r.Bytes())
		if err != nil {
			return nil, err
		}
		out = appendSized(out, row)
	}
	return out, r.Done()
}

// emptyCells has the cell of each built-in aggregate before its first value.
type emptyCells [][]byte

func (empty emptyCells) rewrite(cells []byte, e aggport.Edit) (out []byte, _ error) {
	stored, err := split(cells)
	if err != nil {
		return nil, err
	}
	var wanted, origins []int
	for i, cell := range empty {
		if e.OnlyLists && tag(cell[0]) != tagCollect {
			continue
		}
		wanted = append(wanted, i)
		if e.Origins[i] >= 0 {
			origins = append(origins, e.Origins[i])
		}
	}
	if !e.OnlyLists {
		origins = append(origins, e.Dropped...)
	}
	slices.Sort(origins)
	origins = slices.Compact(origins)
	if len(origins) != len(stored) {
		return nil, errOtherCells
	}
	for _, i := range wanted {
		at := slices.Index(origins, e.Origins[i])
		switch {
		case at < 0:
			out = append(out, empty[i]...)
		case tag(stored[at][0]) == tagSumInt && tag(empty[i][0]) == tagSumDecimal:
			out, err = appendWidenedSum(out, stored[at])
		default:
			out, err = appendRewritten(out, stored[at], e.Values[i])
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// appendWidenedSum appends a sum of integers as a sum of decimals.
func appendWidenedSum(dst, cell []byte) ([]byte, error) {
	ints, _, err := readIntSum(cell[1:])
	if err != nil {
		return nil, err
	}
	decimals := decimalSum{n: ints.n}
	decimals.sum, err = decimal.FromBig(ints.sum.Big(), 0)
	return decimals.append(append(dst, byte(tagSumDecimal))), err
}

// appendRewritten appends a valid cell, with each of its Go values rewritten. A null stands for no value, and stays.
func appendRewritten(dst, cell []byte, rewrite func([]byte) ([]byte, error)) ([]byte, error) {
	values := valuesOf(cell)
	dst = append(dst, cell[:len(cell)-len(values)]...)
	for len(values) > 0 {
		v, rest, err := value.ViewBinary(values)
		encoded := values[:len(values)-len(rest)]
		if err == nil && !v.IsNull() {
			encoded, err = rewrite(encoded)
		}
		if err != nil {
			return nil, err
		}
		dst = append(dst, encoded...)
		values = rest
	}
	return dst, nil
}

// valuesOf returns the end of a valid cell, which has its Go values.
func valuesOf(cell []byte) []byte {
	r := enc.NewReader(cell)
	switch tag(r.Byte()) {
	case tagFirst, tagLast, tagMin, tagMax:
	case tagCollect:
		r.Uvarint()
	case tagFirstN, tagLastN:
		r.Uvarint()
		r.Uvarint()
	case tagMinBy, tagMaxBy:
		rest, _ := value.SkipBinary(r.Rest())
		return rest
	default:
		return nil
	}
	return r.Rest()
}
