package parquetrow

import (
	"encoding"
	"encoding/json"
	"reflect"
	"time"

	"github.com/tridentd/tridentd/decimal"
)

// ColumnOf returns the column for the JSON that codec.EncodeRow writes for a field of the Go type t.
func ColumnOf(name string, t reflect.Type) Column {
	c := Column{Name: name, Type: typeOf(t)}
	if kind := t.Kind(); c.Type == TypeJSON && (kind == reflect.Slice || kind == reflect.Array) {
		if elem := typeOf(t.Elem()); elem != TypeJSON {
			c.Type, c.Elem = TypeList, elem
		}
	}
	return c
}

// typeOf returns the column type for the JSON that codec.EncodeRow writes for the Go type t.
func typeOf(t reflect.Type) Type {
	p := reflect.PointerTo(t)
	switch {
	case t == reflect.TypeFor[time.Time]():
		return TypeTimestamp
	case t == reflect.TypeFor[decimal.Decimal]():
		return TypeDecimal
	case t == reflect.TypeFor[time.Duration](), p.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return TypeString
	case p.Implements(reflect.TypeFor[json.Marshaler]()):
		return TypeJSON
	}
	switch t.Kind() {
	case reflect.Bool:
		return TypeBool
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Uint8, reflect.Uint16, reflect.Uint32:
		return TypeInt
	case reflect.Uint, reflect.Uint64:
		return TypeUint
	case reflect.Float32, reflect.Float64:
		return TypeFloat
	case reflect.String:
		return TypeString
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return TypeBytes
		}
	}
	return TypeJSON
}
