package value

import "reflect"

// An unmarshaler that expects another format often finds nothing and returns zero. That result is as stable as a
// default, so the round trips alone cannot tell the two apart.

// erasures returns a comparer that reports only a part which was not empty, and has become so.
func erasures() *comparer { return &comparer{skipsCaches: true, onlyErasures: true} }

func (d *difference) isErasure() bool { return isBlank(d.is) && !isBlank(d.was) }

// isBlank reports whether v is zero, has no elements, or points to such a value.
func isBlank(v reflect.Value) bool {
	for v.Kind() == reflect.Pointer && !v.IsNil() {
		v = v.Elem()
	}
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero() || isSame(addressable(v), reflect.New(v.Type()).Elem())
}

// erasedEntries is comparer.entries for erasures. Keys may have been normalized, so it skips those that are missing.
func (c *comparer) erasedEntries(was, is reflect.Value) *difference {
	isKept := is.Len() > 0
	if isKept && c.revisits(was, is) {
		return nil
	}
	for it := was.MapRange(); isKept && it.Next(); { // order: any one decides
		element := is.MapIndex(it.Key())
		isKept = !element.IsValid() || c.compare(addressable(it.Value()), addressable(element)) == nil
	}
	return differsUnless(isKept, was, reflect.Zero(was.Type()))
}
