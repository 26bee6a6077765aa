// Package mem is the one package that imports unsafe. No use of it reads memory as a type that it doesn't have: its API
// neither takes nor returns raw addresses or offsets, types are checked when an accessor is made, and asking for the
// wrong thing panics. That holds for zero values too.
//
// The caller must not modify bytes that are shared with a string (Text, Bytes, Ref) while the string is in use.
//
// The package has the per-record operations that cost too much in plain Go or with reflection. Only creating an
// accessor allocates. Accessors are safe for concurrent use.
package mem

import "unsafe"

// Text returns b as a string, without a copy.
func Text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Bytes returns the bytes of s for reading, without a copy and with no capacity beyond them.
func Bytes[S ~string | ~[]byte](s S) []byte {
	// Strings and slices both begin with a pointer to their bytes.
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&s)), len(s))
}

// PrefetchWord is Prefetch for a single word.
func PrefetchWord(w *uint64) { Prefetch(unsafe.Slice((*byte)(unsafe.Pointer(w)), unsafe.Sizeof(*w))) }
