package mem

import (
	"fmt"
	"reflect"
	"slices"
	"unsafe"
)

// Layout locates some fields of a type that is known only at run time. It checks the type once for a whole value,
// whereas reflection does so at each access to a field.
type Layout struct {
	typ   reflect.Type
	slots []slot
}

type slot struct {
	at, size uintptr
	kind     Kind
	optional *optional // nil unless the field holds a scalar that can be null
}

// optional locates a scalar that can be null.
type optional struct {
	size      uintptr
	kind      Kind
	isPointer bool    // the field points to the scalar
	at, valid uintptr // otherwise, the offsets within the field of the scalar and of the bool that says if it is set
}

// LayoutOf returns a layout of t that has no fields yet.
func LayoutOf(t reflect.Type) Layout { return Layout{typ: t} }

// Add appends the field at index, a path through nested structs; the empty path is the whole value. A field that is not
// a scalar, such as a pointer, has the kind None.
func (l *Layout) Add(index ...int) {
	t, s := l.locate(index)
	if t.Kind() == reflect.Pointer {
		s.optional = &optional{size: t.Elem().Size(), kind: KindOf(t.Elem()), isPointer: true}
	}
	l.slots = append(slices.Clip(l.slots), s)
}

// AddPair is Add for a struct whose field number value is null unless its field number valid is true.
func (l *Layout) AddPair(index []int, value, valid int) {
	t, s := l.locate(index)
	scalar, guard := t.Field(value), t.Field(valid)
	if guard.Type.Kind() != reflect.Bool {
		panic(fmt.Sprintf("mem: %s is not a bool", guard.Type))
	}
	s.optional = &optional{size: scalar.Type.Size(), kind: KindOf(scalar.Type), at: scalar.Offset, valid: guard.Offset}
	l.slots = append(slices.Clip(l.slots), s)
}

// locate panics rather than leave the value through a pointer.
func (l *Layout) locate(index []int) (reflect.Type, slot) {
	t := l.typ
	var at uintptr
	for _, i := range index {
		f := t.Field(i)
		t = f.Type
		at += f.Offset
	}
	return t, slot{at: at, size: t.Size(), kind: KindOf(t)}
}

// In returns the fields of v. It panics unless v is addressable and has the layout's type.
func (l *Layout) In(v reflect.Value) Fields {
	if v.Type() != l.typ {
		panic("mem: a layout is applied to another type")
	}
	return Fields{unsafe.Pointer(v.UnsafeAddr()), l.slots}
}

// TypedLayout is a Layout whose type is known to be T, so that it needs no reflection at all.
type TypedLayout[T any] struct {
	_     [0]*T // no conversion to that of another T
	slots []slot
}

// Typed returns the fields that l has so far. It panics unless l is a layout of T.
func Typed[T any](l Layout) TypedLayout[T] {
	if l.typ != reflect.TypeFor[T]() {
		panic("mem: a layout is applied to another type")
	}
	return TypedLayout[T]{slots: l.slots}
}

// In returns the fields of *t.
func (l *TypedLayout[T]) In(t *T) Fields {
	_ = *t
	return Fields{unsafe.Pointer(t), l.slots}
}

// Fields are the fields of one variable, in the order of its Layout.
type Fields struct {
	ptr   unsafe.Pointer
	slots []slot
}

// Len returns the number of fields.
func (f Fields) Len() int { return len(f.slots) }

// At returns field i.
func (f Fields) At(i int) Scalar {
	s := &f.slots[i]
	return Scalar{unsafe.Add(f.ptr, s.at), s.size, s.kind}
}

// Unwrapped is like At, but a pointer or a pair stands for its scalar, which can be null.
func (f Fields) Unwrapped(i int) Scalar {
	s := &f.slots[i]
	p := unsafe.Add(f.ptr, s.at)
	switch o := s.optional; {
	case o == nil:
		return Scalar{p, s.size, s.kind}
	case o.isPointer:
		return Scalar{*(*unsafe.Pointer)(p), o.size, o.kind}
	case *(*bool)(unsafe.Add(p, o.valid)):
		return Scalar{unsafe.Add(p, o.at), o.size, o.kind}
	default:
		return Scalar{nil, o.size, o.kind}
	}
}
