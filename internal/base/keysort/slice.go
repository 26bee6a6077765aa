package keysort

import (
	"math/bits"

	"github.com/tridentd/tridentd/internal/base/effort"
)

// Stable sorts elements by their keys, and keeps the order of those with equal keys. It allocates a word for each
// element, so a comparison sort is faster for short slices. The meter, which may be nil, can cancel it.
func Stable[E any](meter *effort.Meter, elements []E, keyOf func(*E) []byte) {
	words, index := make([]uint64, len(elements)), uint64(1)<<bits.Len(uint(len(elements)))-1
	for i := range words {
		words[i] = uint64(i)
	}
	SortMetered(meter, words, index, func(word uint64) []byte { return keyOf(&elements[word&index]) })
	// Each cycle of the permutation is rotated once. A word then holds its own position.
	for start := range uint64(len(words)) {
		first, to := elements[start], start
		for from := words[to] & index; from != start; from = words[to] & index {
			elements[to], words[to] = elements[from], to
			to = from
			meter.Tick()
		}
		elements[to], words[to] = first, to
	}
}
