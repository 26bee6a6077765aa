package mem

import "unsafe"

// Ref is a union of two words that holds 64 bits, a byte string, a []E or a *P. The caller must know which. An accessor
// for the wrong form panics or returns nothing, and never reads unrelated memory. The zero Ref is 64 zero bits. An E
// must be larger than two bytes.
//
// The forms are told apart by the checks that unsafe.String and unsafe.Slice make anyway: they refuse a length
// without a pointer, a negative one, and one beyond the address space.
//
//	        ptr            num
//	bits    nil            the bits
//	bytes   the first      the length
//	[]E     the first      the complement of the length, so negative
//	*P      the pointer    pointerMark
type Ref[E, P any] struct {
	_   [0]func(E, P) // no ==, and no conversion to a Ref of other types
	ptr unsafe.Pointer
	num uint64
}

// pointerMark is negative as a length of bytes, and too long as a length of elements.
const pointerMark = 1 << 63

// BitsRef returns a Ref that holds bits.
func BitsRef[E, P any](bits uint64) Ref[E, P] { return Ref[E, P]{num: bits} }

// TextRef returns a Ref to the bytes of s.
func TextRef[E, P any](s string) Ref[E, P] {
	return Ref[E, P]{ptr: unsafe.Pointer(unsafe.StringData(s)), num: uint64(len(s))}
}

// BytesRef returns a Ref to b.
func BytesRef[E, P any](b []byte) Ref[E, P] {
	return Ref[E, P]{ptr: unsafe.Pointer(unsafe.SliceData(b)), num: uint64(len(b))}
}

// SliceRef returns a Ref to s.
func SliceRef[E, P any](s []E) Ref[E, P] {
	return Ref[E, P]{ptr: unsafe.Pointer(unsafe.SliceData(s)), num: ^uint64(len(s))}
}

// PointerRef returns a Ref that holds p.
func PointerRef[E, P any](p *P) Ref[E, P] {
	var e E
	if unsafe.Sizeof(e) <= 2 {
		panic("mem: elements so small that a pointer would pass for a slice of them")
	}
	return Ref[E, P]{ptr: unsafe.Pointer(p), num: pointerMark}
}

// Bits returns what BitsRef was given, or the number of bytes.
func (r Ref[E, P]) Bits() uint64 { return r.num }

// Text returns the bytes as a string.
func (r Ref[E, P]) Text() string { return unsafe.String((*byte)(r.ptr), int64(r.num)) }

// Bytes returns the bytes, with no capacity beyond them.
func (r Ref[E, P]) Bytes() []byte { return unsafe.Slice((*byte)(r.ptr), int64(r.num)) }

// Slice returns the elements, with no capacity beyond them.
func (r Ref[E, P]) Slice() []E { return unsafe.Slice((*E)(r.ptr), int64(^r.num)) }

// Pointer returns what PointerRef was given, and nil for any other Ref.
func (r Ref[E, P]) Pointer() *P {
	if r.num != pointerMark {
		return nil
	}
	return (*P)(r.ptr)
}
