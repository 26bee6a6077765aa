package definition

import (
	"bytes"
	"reflect"

	"github.com/tridentd/tridentd/internal/plan"
)

// isStoredAs reports whether a stored definition is known to have all that marshal would write for d. Batches wait for
// this after each reload, and encoding d takes far longer. After a false result, the two may still be encoded alike.
func isStoredAs(d plan.Definition, stored []byte) bool {
	was, err := decodeShared(stored)
	if err != nil || !equalData(reflect.ValueOf(d.Roles), reflect.ValueOf(was.Roles)) {
		return false
	}
	for field, is := range reflect.ValueOf(d).Fields() {
		if field.Tag.Get("json") != "-" && !equalData(is, reflect.ValueOf(was).Elem().FieldByIndex(field.Index)) {
			return false
		}
	}
	return equalData(reflect.ValueOf(d.Types), reflect.ValueOf(was.Types))
}

// equalData is like reflect.DeepEqual for two values of one type, but an empty slice or map equals a nil one.
func equalData(a, b reflect.Value) bool {
	same := true
	switch a.Kind() {
	case reflect.Struct:
		for i := 0; same && i < a.NumField(); i++ {
			same = equalData(a.Field(i), b.Field(i))
		}
	case reflect.Slice:
		if a.Type().Elem().Kind() == reflect.Uint8 {
			return bytes.Equal(a.Bytes(), b.Bytes())
		}
		same = a.Len() == b.Len()
		for i := 0; same && i < a.Len(); i++ {
			same = equalData(a.Index(i), b.Index(i))
		}
	case reflect.Map:
		same = a.Len() == b.Len()
		for entries := a.MapRange(); same && entries.Next(); { // order: a conjunction
			other := b.MapIndex(entries.Key())
			same = other.IsValid() && equalData(entries.Value(), other)
		}
	case reflect.Pointer:
		same = a.IsNil() == b.IsNil() && (a.IsNil() || equalData(a.Elem(), b.Elem()))
	default:
		same = a.Comparable() && a.Equal(b)
	}
	return same
}
