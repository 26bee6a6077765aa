// Package mem is the one package that imports unsafe. No use of it reads memory as a type that it doesn't have: addresses
// and offsets neither come in nor go out, types are checked when an accessor is made, and asking for the wrong thing
// panics. That holds for zero values too.
//
// One duty is the caller's: bytes that are shared with a string (Text, Bytes, Ref) mustn't be written to as long as the
// string is in use.
//
// It holds what is done per record and costs too much in plain Go or by reflection. Nothing allocates but the making
// of accessors, which may be used by many goroutines at once.
package mem

import "unsafe"

// Text returns b as a string, without a copy.
func Text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Bytes returns the bytes of s for reading, without a copy and with no capacity beyond them.
func Bytes[S ~string | ~[]byte](s S) []byte {
	// Strings and slices both begin with a pointer to their bytes.
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&s)), len(s))
}
