package gotype

import (
	"bytes"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/value"
)

// HasLoneUnmarshaler reports whether a part of the type has an unmarshaler that Decode does not call, because no matching
// marshaler writes that part.
func (t *Type) HasLoneUnmarshaler() bool {
	return TraitsOf(t.Go, t.Encoding).Has(value.SkipsUnmarshaler)
}

// IsScalarWithLoneUnmarshaler reports whether a Cell has a lone unmarshaler that HasLoneUnmarshaler does not see, because
// a scalar column is not JSON.
func (t *Type) IsScalarWithLoneUnmarshaler() bool {
	inJSON := reflect.StructOf([]reflect.StructField{{Name: "Value", Type: t.Go}})
	return !t.HasLoneUnmarshaler() && TraitsOf(inJSON, Cell).Has(value.SkipsUnmarshaler)
}

// UnmarshalerChanges reports whether a result of Decode would differ if every unmarshaler were called. An unmarshaler that
// fails changes nothing. The encoding must not be Wire.
func (t *Type) UnmarshalerChanges(v any) bool {
	stored, err := t.row.Append(nil, v)
	if err != nil {
		return false
	}
	other := reflect.New(t.Go).Interface()
	if t.row.For(value.Foreign).DecodeInto(stored, other) != nil {
		return false
	}
	again, err := t.row.Append(nil, other)
	return err != nil || !bytes.Equal(again, stored)
}
