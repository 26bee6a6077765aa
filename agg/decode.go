package agg

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Decoder returns a function that decodes the cells of a state's value, described by its columns, into a V. V is a
// struct of accumulators as for Fields, whose names and kinds match the columns; a struct of plain fields named after
// the columns, in any order; or, for a single column, a plain type. Plain fields receive the results, and accept null
// only if they are pointers or have the form {V X; Valid bool}. The function is safe for concurrent use.
func Decoder[V any](cols []state.Column) (func(cells []byte, dst *V) error, error) {
	t := reflect.TypeFor[V]()
	if acc, ok := any(new(V)).(accumulator); ok {
		if len(cols) != 1 {
			return nil, fmt.Errorf("%s is one aggregate; there are %d columns", t, len(cols))
		}
		found, err := describe(nil, cols[0].Name, nil, acc)
		if err != nil {
			return nil, err
		}
		return accumulatorDecoder[V](found, cols)
	}
	if found, err := accumulatorsOf(t); err == nil {
		return accumulatorDecoder[V](found, cols)
	}
	row, err := value.RowOf[V]()
	if err != nil {
		return nil, err
	}
	return aggport.PlainDecoder(row, cols, nil)
}

func accumulatorDecoder[V any](found []cellAt, cols []state.Column) (func([]byte, *V) error, error) {
	if len(found) != len(cols) {
		return nil, fmt.Errorf("%s has %d aggregates; there are %d columns", reflect.TypeFor[V](), len(found), len(cols))
	}
	names := make([]string, len(found))
	for i, c := range found {
		names[i] = c.column.Name
		want := cols[i]
		if f := aggfunc.OfColumn(want); f != nil && f.ReadAs != "" {
			want.Agg = f.ReadAs
		}
		if base, _, ok := strings.Cut(want.Agg, "("); ok && c.param == "" && c.column.Agg == base {
			want.Agg = base // an accumulator without a parameter can read cells with any parameter
		}
		if c.column != want {
			return nil, fmt.Errorf("%s has %s where column %d is %s", reflect.TypeFor[V](), describeColumn(c.column), i+1, describeColumn(cols[i]))
		}
	}
	parts := partsOf[V](found)
	return func(cells []byte, dst *V) error {
		var zero V
		*dst = zero
		return loadCells(parts, names, cells, dst)
	}, nil
}

func describeColumn(c state.Column) string { return fmt.Sprintf("%s %s(%s)", c.Name, c.Agg, c.Type) }

func loadCells[A any](parts []mem.Part[A, accumulator], names []string, cells []byte, dst *A) error {
	for i := range parts {
		rest, err := parts[i].In(dst).load(cells)
		if err != nil {
			return aggcell.Damaged(names, i, err)
		}
		cells = rest
	}
	if len(cells) > 0 {
		return aggcell.Damaged(names, -1, fmt.Errorf("%d bytes after the last aggregate", len(cells)))
	}
	return nil
}

// DecodeInto reads cells into dst, a struct of accumulators of the kinds and in the order that the cells were written
// with.
func DecodeInto[A any](cells []byte, dst *A) error {
	found, err := accumulatorsOf(reflect.TypeFor[A]())
	if err != nil {
		return err
	}
	names := make([]string, len(found))
	for i, c := range found {
		names[i] = c.column.Name
	}
	var zero A
	*dst = zero
	return loadCells(partsOf[A](found), names, cells, dst)
}

// Scalar returns the result of a single cell. Null is an error unless V is a pointer or of the form {V X; Valid bool}.
func Scalar[V any](cells []byte) (v V, err error) {
	results, err := aggcell.Results(nil, cells)
	if err != nil {
		return v, err
	}
	if len(results) != 1 {
		return v, fmt.Errorf("%d results where one is wanted", len(results))
	}
	row, err := codecOf[V]()
	if err != nil {
		return v, err
	}
	result := aggport.AppendResult(nil, results[0], row.Columns()[0])
	err = row.From(value.Source{Collects: true}).DecodeInto(result, &v)
	return v, err
}
