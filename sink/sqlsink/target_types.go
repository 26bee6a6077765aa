package sqlsink

import (
	"encoding"
	"encoding/json"
	"reflect"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/decimal"
)

// fieldTypes returns Config.Types for the fields of T; nil unless it is a struct.
func fieldTypes[T any]() map[string]FieldType {
	fields, err := codec.Fields[T]()
	if err != nil {
		return nil
	}
	types := map[string]FieldType{}
	for _, f := range fields {
		types[f.Name] = FieldType{Kind: kindOf(f.Type)}
	}
	return types
}

// kindOf returns the kind of value that codec.EncodeRow writes for a type.
func kindOf(t reflect.Type) string {
	zero, methods := reflect.Zero(t), reflect.PointerTo(t)
	switch {
	case t == reflect.TypeFor[time.Time]():
		return "timestamp"
	case t == reflect.TypeFor[decimal.Decimal]():
		return "decimal"
	case t == reflect.TypeFor[time.Duration](), methods.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "string"
	case methods.Implements(reflect.TypeFor[json.Marshaler]()):
		return "any"
	case t.Kind() == reflect.String:
		return "string"
	case t.Kind() == reflect.Bool:
		return "bool"
	case zero.CanInt(), zero.CanUint() && t.Bits() < 64:
		return "int"
	case zero.CanUint():
		return "decimal"
	case zero.CanFloat():
		return "float"
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "bytes"
	}
	return "any"
}
