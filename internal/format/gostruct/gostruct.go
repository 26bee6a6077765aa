// Package gostruct converts the rows of a view to Go structs. It matches columns and fields by name, so a struct does not
// depend on which columns the planner has chosen as the key. engine.ReadView documents the rules.
package gostruct

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Decoder converts rows with given columns to a T. It is safe for concurrent use.
type Decoder[T any] struct {
	columns []string
	fields  []field
	pointee reflect.Type // the struct that T points to, or nil
}

type field struct {
	path   []int // through embedded structs; empty for the whole T
	column int
}

// NewDecoder fails if a field of T has no column.
func NewDecoder[T any](columns []state.Column) (*Decoder[T], error) {
	d := new(Decoder[T])
	for _, c := range columns {
		d.columns = append(d.columns, c.Name)
	}
	t := reflect.TypeFor[T]()
	if t.Kind() == reflect.Pointer && isRow(t.Elem()) {
		t = t.Elem()
		d.pointee = t
	}
	if isRow(t) {
		if err := d.addFields(t, nil); err != nil {
			return nil, err
		}
	} else if len(columns) == 1 {
		d.fields = []field{{column: 0}}
	}
	if len(d.fields) == 0 {
		return nil, fmt.Errorf("%s is not a struct with exported fields for the columns %s", t, strings.Join(d.columns, ", "))
	}
	return d, nil
}

// isRow reports whether a type is a struct that stands for several columns.
func isRow(t reflect.Type) bool {
	switch reflect.New(t).Interface().(type) {
	case *time.Time, *decimal.Decimal, scanner:
		return false
	}
	return t.Kind() == reflect.Struct
}

func (d *Decoder[T]) addFields(t reflect.Type, base []int) error {
	for f := range t.Fields() {
		path := slices.Concat(base, f.Index)
		switch tag := f.Tag.Get("trident"); {
		case f.Anonymous && tag == "" && isRow(f.Type):
			if err := d.addFields(f.Type, path); err != nil {
				return err
			}
		case f.IsExported() && tag != "-":
			name := cmp.Or(tag, names.Snake(f.Name))
			column := slices.Index(d.columns, name)
			if column < 0 {
				return fmt.Errorf(`there is no column %s for the field %s; name one of %s in a trident:"…" tag`,
					name, f.Name, strings.Join(d.columns, ", "))
			}
			d.fields = append(d.fields, field{path, column})
		}
	}
	return nil
}

// Decode converts one row. The result shares no memory with it.
func (d *Decoder[T]) Decode(row []value.Value) (result T, _ error) {
	whole := reflect.ValueOf(&result).Elem()
	if d.pointee != nil {
		whole.Set(reflect.New(d.pointee))
		whole = whole.Elem()
	}
	for _, f := range d.fields {
		target := whole
		for _, i := range f.path {
			target = target.Field(i)
		}
		if err := assign(target, row[f.column].Clone()); err != nil {
			return result, fmt.Errorf("column %s: %w", d.columns[f.column], err)
		}
	}
	return result, nil
}

// Used reports for each column whether Decode reads it.
func (d *Decoder[T]) Used() []bool {
	used := make([]bool, len(d.columns))
	for _, f := range d.fields {
		used[f.column] = true
	}
	return used
}

// Size estimates the memory of the result of Decode, in bytes.
func (d *Decoder[T]) Size(row []value.Value) int {
	size := int(reflect.TypeFor[T]().Size())
	if d.pointee != nil {
		size += int(d.pointee.Size())
	}
	for _, f := range d.fields {
		n, _ := value.Measure(row[f.column], math.MaxInt)
		size += n
	}
	return size
}
