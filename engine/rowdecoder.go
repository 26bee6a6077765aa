package engine

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// rowDecoder converts between the stored rows of a state and Go values.
type rowDecoder[K comparable, V any] struct {
	schema        state.Schema
	windowColumns int // how many leading key columns hold the window: 0, its start, or its start and end
	key           *value.Codec[K]
	value         func([]byte, *V) error
}

func newRowDecoder[K comparable, V any](schema state.Schema, stored plan.StoredTypes) (_ *rowDecoder[K, V], err error) {
	d := &rowDecoder[K, V]{schema: schema}
	if d.key, err = value.KeyOf[K](); err != nil {
		return nil, err
	}
	switch {
	case spanned(&schema) && (schema.Window != nil || len(d.key.Columns()) < len(schema.Key)):
		d.windowColumns = 2
	case schema.Window != nil:
		d.windowColumns = 1
	}
	if err := checkColumns[K]("key", d.key.Columns(), schema.Key[d.windowColumns:]); err != nil {
		return nil, err
	}
	if row, err := value.RowOf[V](); err == nil && schema.Kind == "rows" {
		if err := checkColumns[V]("value", row.Columns(), schema.Values); err != nil {
			return nil, err
		}
	}
	d.value, err = valueDecoder[V](schema, stored)
	return d, err
}

// checkColumns compares the types of T's columns with those of the stored ones.
func checkColumns[T any](what string, have, stored []state.Column) error {
	if slices.EqualFunc(have, stored, func(a, b state.Column) bool { return a.Type == b.Type || b.Type == "any" }) {
		return nil
	}
	var want []string
	for _, c := range stored {
		want = append(want, c.Name+" "+c.Type)
	}
	return fmt.Errorf("type %s does not fit the %s columns %q", reflect.TypeFor[T](), what, want)
}

// split separates a stored key into its window and the rest.
func (d *rowDecoder[K, V]) split(stored []byte) (window, key []byte, err error) {
	stored = view.ShownKey(d.schema, stored)
	key = stored
	for range d.windowColumns {
		if _, key, err = value.DecodeKey(key); err != nil {
			return nil, nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "state "+d.schema.Name,
				fmt.Errorf("key %x: %w", stored, err), remedy.Restore)
		}
	}
	return stored[:len(stored)-len(key)], key, nil
}

// decodeKey returns a row with its window and key.
func (d *rowDecoder[K, V]) decodeKey(stored []byte) (row Result[K, V], err error) {
	switch d.windowColumns {
	case 0:
		row.Key, err = d.key.Decode(stored)
	case 1:
		var start value.Value
		var rest []byte
		if start, rest, err = value.DecodeKey(stored); err == nil {
			row.Window = timeSpan(start.Nanos(), d.schema.Window.End(start.Nanos()))
			row.Key, err = d.key.Decode(rest)
		}
	default:
		var rest []byte
		if row.Window, rest, err = decodeSpan(stored); err == nil {
			row.Key, err = d.key.Decode(rest)
		}
	}
	if err != nil {
		err = readError(d.schema.Name, fmt.Errorf("key %s: %w", value.KeyText(stored), err))
	}
	return row, err
}

func (d *rowDecoder[K, V]) decodeValue(key, stored []byte, into *V) error {
	if err := d.value(stored, into); err != nil {
		return readError(d.schema.Name, fmt.Errorf("value of key %s: %w", value.KeyText(key), err))
	}
	return nil
}

func (d *rowDecoder[K, V]) decodeRow(stored pebblestate.Row) (Result[K, V], error) {
	row, err := d.decodeKey(stored.Key)
	if err == nil {
		err = d.decodeValue(stored.Key, stored.Value, &row.Value)
	}
	return row, err
}

func (d *rowDecoder[K, V]) hasTimeWindows() bool {
	return d.windowColumns > 0 && d.schema.Key[0].Type == "timestamp"
}

// encodeStart returns the beginning of the stored keys whose window starts at t.
func (d *rowDecoder[K, V]) encodeStart(t time.Time) ([]byte, error) {
	if !d.hasTimeWindows() {
		return nil, errors.New("it has no time windows, so Since and Until do not apply")
	}
	v, err := value.FromTime(t)
	return value.AppendKey(nil, v), err
}

func (d *rowDecoder[K, V]) encodeWindow(w Span) (key []byte) {
	bounds := [2]value.Value{value.IntOf(w.First), value.IntOf(w.Limit)}
	if d.hasTimeWindows() {
		bounds = [2]value.Value{value.TimeOf(w.Start.UnixNano()), value.TimeOf(w.End.UnixNano())}
	}
	for _, v := range bounds[:d.windowColumns] {
		key = value.AppendKey(key, v)
	}
	return key
}

// nextWindow returns the encoded window that follows the given one, or nil if that depends on the data or a time zone.
func (d *rowDecoder[K, V]) nextWindow(window []byte) []byte {
	w := d.schema.Window
	start, _, err := value.DecodeKey(window)
	if w == nil || w.Zone != "" || err != nil {
		return nil
	}
	next := start.Nanos() + cmp.Or(w.Slide, w.Size)
	if next <= start.Nanos() { // overflow
		return nil
	}
	return d.encodeWindow(timeSpan(next, w.End(next)))
}

// keyValueOf converts one column of a key, and returns the name of its column type.
func keyValueOf(x any) (v value.Value, typ string, err error) {
	switch x := x.(type) {
	case nil:
		return value.NullValue(), "", nil
	case time.Time:
		if !x.IsZero() { // the zero time is stored as null
			v, err = value.FromTime(x)
		}
		return v, "timestamp", err
	case decimal.Decimal:
		return value.DecimalOf(x), "decimal", nil
	case []byte:
		return value.BytesOf(x), "bytes", nil
	}
	switch r := reflect.ValueOf(x); {
	case r.Kind() == reflect.String:
		return value.StringOf(r.String()), "string", nil
	case r.Kind() == reflect.Bool:
		return value.BoolOf(r.Bool()), "bool", nil
	case r.CanInt():
		return value.IntOf(r.Int()), "int", nil
	case r.CanUint():
		return value.UintOf(r.Uint()), "int", nil
	case r.CanFloat():
		return value.FloatOf(r.Float()), "float", nil
	case r.Kind() == reflect.Array && r.Type().Elem().Kind() == reflect.Uint8:
		b := make([]byte, r.Len())
		for i := range b {
			b[i] = byte(r.Index(i).Uint())
		}
		return value.BytesOf(b), "bytes", nil
	}
	return v, "", fmt.Errorf("a value of type %T cannot be part of a key", x)
}
