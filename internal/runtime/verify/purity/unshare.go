package purity

import "reflect"

// unshare replaces what a variable refers to with deep copies. It leaves alone the unexported fields, which reflection
// cannot set, and the memory for which keeps returns true. The value must have no cycle.
func unshare(v reflect.Value, keeps func(address uintptr) bool) {
	if !v.CanSet() || !hasReferences(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		if !traitsOf(v.Type()).isSynchronized {
			for _, field := range v.Fields() {
				unshare(field, keeps)
			}
		}
	case reflect.Array:
		unshareElements(v, keeps)
	case reflect.Interface:
		if !v.IsNil() && v.Type() != reflect.TypeFor[error]() {
			v.Set(copyOf(v.Elem(), keeps))
		}
	default:
		if !v.IsNil() && !keeps(v.Pointer()) {
			unshareReference(v, keeps)
		}
	}
}

func unshareReference(v reflect.Value, keeps func(uintptr) bool) {
	switch v.Kind() {
	case reflect.Slice:
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(own, v)
		unshareElements(own, keeps)
		v.Set(own)
	case reflect.Map:
		own := reflect.MakeMapWithSize(v.Type(), v.Len())
		for it := v.MapRange(); it.Next(); { // order: the result is a map
			own.SetMapIndex(it.Key(), copyOf(it.Value(), keeps))
		}
		v.Set(own)
	default:
		if t := v.Type().Elem(); t.Kind() != reflect.Struct || !traitsOf(t).isOpaque && !traitsOf(t).isSynchronized {
			v.Set(copyOf(v.Elem(), keeps).Addr())
		}
	}
}

func unshareElements(list reflect.Value, keeps func(uintptr) bool) {
	if hasReferences(list.Type().Elem()) {
		for i := range list.Len() {
			unshare(list.Index(i), keeps)
		}
	}
}

func copyOf(v reflect.Value, keeps func(uintptr) bool) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	unshare(own, keeps)
	return own
}
