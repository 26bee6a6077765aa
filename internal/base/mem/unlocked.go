package mem

import "reflect"

// Unlocked returns the addressable value v without the restrictions that reflection puts on unexported fields.
func Unlocked(v reflect.Value) reflect.Value {
	if v.CanSet() {
		return v
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}
