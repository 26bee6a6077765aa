package mem

import (
	"fmt"
	"reflect"
	"slices"
	"unsafe"
)

// offset is a byte offset within a T. It prevents converting an accessor to that of another T. Callers dereference the
// *T before adding the offset, because nil plus an offset would look like a valid address.
type offset[T any] uintptr

// follow finds a field by its index, as reflect.Type.FieldByIndex, but panics rather than leave T through a pointer.
func follow[T any](index []int) (t reflect.Type, at offset[T]) {
	t = reflect.TypeFor[T]()
	for _, i := range index {
		f := t.Field(i)
		t, at = f.Type, at+offset[T](f.Offset)
	}
	return t, at
}

// Part gives the address of a field of a T as an interface I.
type Part[T, I any] struct {
	proto I // holds a nil pointer to the field's type
	at    offset[T]
	made  bool
}

// PartOf returns the part at index, which is a path as in FieldOf. It panics unless a pointer to the field implements
// I.
func PartOf[T, I any](index []int) Part[T, I] {
	t, at := follow[T](index)
	proto, ok := reflect.TypeAssert[I](reflect.Zero(reflect.PointerTo(t)))
	if i := reflect.TypeFor[I](); !ok || i.Kind() != reflect.Interface {
		panic(fmt.Sprintf("mem: %s is no interface of *%s", i, t))
	}
	return Part[T, I]{proto, at, true}
}

// In returns the part of *t, which thereby escapes to the heap.
func (p *Part[T, I]) In(t *T) I {
	if !p.made {
		panic("mem: a zero Part")
	}
	_ = *t
	i := p.proto
	// An interface that holds a pointer is two words: the type descriptor, and the pointer.
	(*[2]unsafe.Pointer)(unsafe.Pointer(&i))[1] = unsafe.Add(unsafe.Pointer(t), p.at)
	return i
}

// Flags is a list of bytes within a T. The zero Flags is empty.
type Flags[T any, F ~uint8] struct{ at []offset[T] }

// With returns the list with one more flag. flag must point into *t, or With panics. The list stores only its offset,
// so it applies to every T.
func (f Flags[T, F]) With(t *T, flag *F) Flags[T, F] {
	at := uintptr(unsafe.Pointer(flag)) - uintptr(unsafe.Pointer(t))
	if t == nil || at >= unsafe.Sizeof(*t) {
		panic(fmt.Sprintf("mem: a flag outside its %s", reflect.TypeFor[T]()))
	}
	return Flags[T, F]{append(slices.Clip(f.at), offset[T](at))}
}

// Any reports whether some flag of *t isn't 0.
func (f Flags[T, F]) Any(t *T) bool {
	_ = *t
	for _, at := range f.at {
		if *(*F)(unsafe.Add(unsafe.Pointer(t), at)) != 0 {
			return true
		}
	}
	return false
}
