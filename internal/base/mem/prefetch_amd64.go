//go:build !purego

package mem

// Prefetch starts to load b into the processor's cache, so that the misses of its lines overlap. It has no other effect.
//
//go:noescape
func Prefetch(b []byte)
