package keysort

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/base/effort"
)

const (
	// minWordsPerPass is how many words a radix sort needs for each of its passes. With fewer, summing the counts costs
	// more than comparing.
	minWordsPerPass = 32
	// maxRadixWords limits the second buffer, which is in no memory account.
	maxRadixWords = 256 << 10
)

var radixBuffers = sync.Pool{New: func() any { return new([]uint64) }}

// sortWords sorts words that are in the order of their indices, which are the bits that the mask index selects.
func sortWords(words []uint64, index uint64) {
	if len(words) < minWordsPerPass || len(words) > maxRadixWords {
		slices.Sort(words)
		return
	}
	if slices.IsSorted(words) {
		return
	}
	differing := differingBits(words) &^ index
	if len(words) < minWordsPerPass*passesFor(differing) {
		slices.Sort(words)
		return
	}

	buffer := radixBuffers.Get().(*[]uint64)
	defer radixBuffers.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], len(words))
	from, to := words, (*buffer)[:len(words)]
	for differing != 0 {
		shift := uint(bits.TrailingZeros64(differing))
		distribute(to, from, shift)
		from, to = to, from
		differing &^= 0xff << shift
	}
	copy(words, from)
}

// passesFor returns how many groups of eight bits cover the given bits.
func passesFor(differing uint64) (passes int) {
	for ; differing != 0; passes++ {
		differing &^= 0xff << bits.TrailingZeros64(differing)
	}
	return passes
}

// differingBits returns the bits that are not the same in all words.
func differingBits(words []uint64) (differing uint64) {
	for _, w := range words {
		differing |= w ^ words[0]
	}
	return differing
}

// sortInParts sorts distinct words in place. It divides them by their highest differing bit until the parts are small, so
// that the meter can cancel it between two parts.
func sortInParts(meter *effort.Meter, words []uint64) {
	meter.Check()
	if len(words) <= maxUncheckedWords {
		slices.Sort(words)
		return
	}
	if slices.IsSorted(words) {
		return
	}
	shift := bits.Len64(differingBits(words)) - 1
	lower := 0
	for i, w := range words {
		words[i], words[lower] = words[lower], w
		lower += int(^w >> shift & 1)
	}
	sortInParts(meter, words[:lower])
	sortInParts(meter, words[lower:])
}

// distribute copies words in the order of the eight bits from shift on. Words with the same bits keep their order.
func distribute(to, from []uint64, shift uint) {
	shift &= 63 // saves a check at each shift
	var next [256]int32
	for _, w := range from {
		next[byte(w>>shift)]++
	}
	var start int32
	for digit, count := range &next {
		next[digit] = start
		start += count
	}
	for _, w := range from {
		digit := byte(w >> shift)
		to[next[digit]] = w
		next[digit]++
	}
}
