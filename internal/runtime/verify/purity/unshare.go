package purity

import "reflect"

// copier makes deep copies of the memory that a guard's snapshots read. The values must have no cycle.
type copier struct {
	// keeps reports whether to leave the memory at an address shared.
	keeps func(address uintptr) bool
}

// unshare replaces what a variable refers to with copies. pointee is as in place.
func (c copier) unshare(v reflect.Value, pointee bool) {
	if !hasReferences(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		c.unshareFields(v, pointee)
	case reflect.Array:
		c.unshareElements(v, pointee)
	case reflect.Interface:
		if !v.IsNil() && v.Type() != reflect.TypeFor[error]() {
			v.Set(c.copyOf(v.Elem(), false))
		}
	default:
		if !v.IsNil() && !c.keeps(v.Pointer()) {
			c.unshareReference(v)
		}
	}
}

func (c copier) unshareFields(v reflect.Value, pointee bool) {
	traits := traitsOf(v.Type())
	if traits.isSynchronized {
		return
	}
	for i, f := range traits.fields {
		if traits.shows(f, !pointee) {
			settable := reflect.NewAt(f.Type, v.Field(i).Addr().UnsafePointer()).Elem() // even if it is unexported
			c.unshare(settable, pointee)
		}
	}
}

func (c copier) unshareReference(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(own, v)
		c.unshareElements(own, false)
		v.Set(own)
	case reflect.Map:
		own := reflect.MakeMapWithSize(v.Type(), v.Len())
		for it := v.MapRange(); it.Next(); { // order: the result is a map
			own.SetMapIndex(it.Key(), c.copyOf(it.Value(), false))
		}
		v.Set(own)
	default:
		if t := v.Type().Elem(); t.Kind() != reflect.Struct || !traitsOf(t).isOpaque && !traitsOf(t).isSynchronized {
			v.Set(c.copyOf(v.Elem(), true).Addr())
		}
	}
}

func (c copier) unshareElements(list reflect.Value, pointee bool) {
	if hasReferences(list.Type().Elem()) {
		for i := range list.Len() {
			c.unshare(list.Index(i), pointee)
		}
	}
}

func (c copier) copyOf(v reflect.Value, pointee bool) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	c.unshare(own, pointee)
	return own
}
