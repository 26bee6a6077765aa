package aggport

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// customFunctions are the values of state.Column.Agg for the fields of a user's accumulator.
var customFunctions = []string{"combine", "reduce", "fold"}

// PlainDecoder is agg.Decoder for a type without accumulators. shapes has the value.Source.Shape of each column, or is
// nil.
func PlainDecoder[V any](row *value.Row[V], cols []state.Column, shapes []*shape.Shape) (func([]byte, *V) error, error) {
	t := reflect.TypeFor[V]()
	fields := row.Columns()
	if len(fields) != len(cols) {
		return nil, fmt.Errorf("%s has %d fields; there are %d columns", t, len(fields), len(cols))
	}
	byName := map[string]int{}
	for i, c := range cols {
		byName[c.Name] = i
	}
	from := make([]int, len(fields)) // the column of each field
	for i, f := range fields {
		at, ok := byName[f.Name]
		switch {
		case ok:
			from[i] = at
		case len(fields) > 1:
			return nil, fmt.Errorf("%s has a field %s; there is no such column", t, f.Name)
		}
		if a, b := f.Type, cols[from[i]].Type; a != b && a != "any" && b != "any" {
			return nil, fmt.Errorf("column %s is of type %s; %s wants %s", cols[from[i]].Name, b, t, a)
		}
	}
	sources := make([]value.Source, len(fields))
	for i, at := range from {
		sources[i].Collects = !slices.Contains(customFunctions, cols[at].Agg)
		if at < len(shapes) {
			sources[i].Shape = shapes[at]
		}
	}
	row = row.From(sources...)
	return func(cells []byte, dst *V) error {
		results, err := aggcell.CountedResults(cells, len(cols))
		if err != nil {
			return err
		}
		var buf []byte
		for i, at := range from {
			buf = AppendResult(buf, results[at], fields[i])
		}
		var zero V
		*dst = zero
		return row.DecodeInto(buf, dst)
	}, nil
}

// AppendResult appends an aggregate's result in a form that the field can decode.
func AppendResult(dst []byte, v value.Value, field state.Column) []byte {
	if field.Type == "any" && !v.IsNull() && !v.IsJSON() && !v.IsNested() {
		v = value.JSONOf(string(value.AppendJSON(nil, v)))
	}
	return value.AppendBinary(dst, v)
}
