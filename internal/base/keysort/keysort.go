// Package keysort sorts many byte strings, such as the keys of a shard.
package keysort

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/base/effort"
)

// Sort sorts words by their keys, and those with equal keys by index. The low bits of a word, which the mask index
// selects, are the index of its key, and must ascend. Afterwards two words have the same high bits exactly if their keys
// are equal. It returns the number of distinct keys.
//
// It sorts integers instead of comparing keys: the high bits first take the bytes that follow the common prefix of all
// keys, and each run of equal ones is then sorted in the same way.
func Sort(words []uint64, index uint64, keyOf func(word uint64) []byte) (distinct int) {
	return SortMetered(nil, words, index, keyOf)
}

// SortMetered is a Sort that a meter can cancel. The meter may be nil.
func SortMetered(meter *effort.Meter, words []uint64, index uint64, keyOf func(word uint64) []byte) (distinct int) {
	s := keySorter{index: index, keyOf: keyOf}
	if len(words) > maxUncheckedWords {
		s.meter = meter
		s.keyOf = func(word uint64) []byte {
			meter.Tick()
			return keyOf(word)
		}
	}
	if len(words) > 0 {
		s.sort(words, 0, 0)
	}
	return s.distinct
}

// maxUncheckedWords is how many words are sorted without a check for cancellation, in about a tenth of a second.
const maxUncheckedWords = 512 << 10

type keySorter struct {
	meter    *effort.Meter
	index    uint64
	keyOf    func(word uint64) []byte
	distinct int // the number of distinct keys that are in their final positions
}

// maxSortDepth bounds the recursion, which makes little progress on keys that differ only in length or near their end.
const maxSortDepth = 6

// sort sorts words that are in the order of their indices, and whose keys share at least their first skip bytes.
func (s *keySorter) sort(words []uint64, skip, depth int) {
	common, complete := s.abbreviate(words, skip)
	skip += common
	if depth == maxSortDepth && !complete {
		s.sortByComparison(words)
		return
	}
	if len(words) > maxUncheckedWords {
		sortInParts(s.meter, words)
	} else {
		sortWords(words, s.index)
	}
	for len(words) > 0 {
		n := 1
		for n < len(words) && words[0]^words[n] <= s.index {
			n++
		}
		if n == 1 || complete {
			s.number(words[:n])
		} else {
			s.sort(words[:n], skip, depth+1)
		}
		words = words[n:]
	}
}

// abbreviate sets the high bits of each word to the bytes that follow the common prefix of all keys, reading each key
// once. It returns how far that prefix extends beyond skip, and whether only equal keys have equal high bits.
func (s *keySorter) abbreviate(words []uint64, skip int) (commonBytes int, complete bool) {
	common := s.keyOf(words[0])[skip:]
	words[0] &= s.index
	shortest, longest := len(common), len(common)
	looksPadded := endsWithZero(common)
	for i := 1; i < len(words); i++ {
		key := s.keyOf(words[i])[skip:]
		if !bytes.HasPrefix(key, common) {
			shorter := commonPrefix(key, common)
			s.prepend(words[:i], common[len(shorter):])
			common = shorter
		}
		rest := key[len(common):]
		words[i] = firstWord(rest)&^s.index | words[i]&s.index
		shortest = min(shortest, len(key))
		longest = max(longest, len(key))
		looksPadded = looksPadded || len(rest) <= 8 && endsWithZero(key) // a longer rest cannot fit anyway
	}
	fits := 8*(longest-len(common)) <= bits.LeadingZeros64(s.index)
	return len(common), fits && (shortest == longest || !looksPadded)
}

// prepend shifts bytes into the high bits of words.
func (s *keySorter) prepend(words []uint64, lead []byte) {
	s.meter.Check()
	high, shift := firstWord(lead), 8*uint(len(lead))
	for i, w := range words {
		words[i] = (high|w>>shift)&^s.index | w&s.index
	}
}

func endsWithZero(b []byte) bool { return len(b) > 0 && b[len(b)-1] == 0 }

func (s *keySorter) sortByComparison(words []uint64) {
	slices.SortFunc(words, func(a, b uint64) int { return cmp.Or(bytes.Compare(s.keyOf(a), s.keyOf(b)), cmp.Compare(a, b)) })
	for len(words) > 0 {
		n := 1
		for n < len(words) && bytes.Equal(s.keyOf(words[0]), s.keyOf(words[n])) {
			n++
		}
		s.number(words[:n])
		words = words[n:]
	}
}

// number stores the next key number in the high bits of words, which all have the same key.
func (s *keySorter) number(words []uint64) {
	for i, w := range words {
		words[i] = uint64(s.distinct)*(s.index+1) | w&s.index
	}
	s.distinct++
}

func commonPrefix(a, b []byte) []byte {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// firstWord returns the first eight bytes as a big-endian number, padded with zeros. A lower result means that the
// bytes sort earlier.
func firstWord(b []byte) (word uint64) {
	if len(b) >= 8 {
		return binary.BigEndian.Uint64(b)
	}
	for _, c := range b {
		word = word<<8 | uint64(c)
	}
	return word << (8 * uint(8-len(b)))
}
