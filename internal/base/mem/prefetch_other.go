//go:build !amd64 || purego

package mem

import "runtime"

// Prefetch loads b into the processor's cache, so that the misses of its lines overlap. It has no other effect.
func Prefetch(b []byte) {
	const line = 64
	var sum byte
	for i := 0; i < len(b); i += line {
		sum += b[i]
	}
	runtime.KeepAlive(sum)
}
