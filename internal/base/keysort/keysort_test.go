package keysort

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/base/effort"
)

func TestSortByKey(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SampledFrom([][]byte{{0}, {1}, {0xff}, make([]byte, 7), []byte("abcdefghi")})
		var keys [][]byte
		var words, want []uint64
		for i, p := range rapid.SliceOfN(rapid.SliceOfN(parts, 0, 5), 0, 200).Draw(t, "keys") {
			keys, words, want = append(keys, slices.Concat(p...)), append(words, uint64(i)), append(want, uint64(i))
		}
		index := uint64(1)<<rapid.IntRange(8, 50).Draw(t, "index bits") - 1
		slices.SortStableFunc(want, func(a, b uint64) int { return bytes.Compare(keys[a], keys[b]) })
		got, distinct := Sort(words, index, func(w uint64) []byte { return keys[w&index] }), 0
		for i, w := range words {
			differs := i == 0 || !bytes.Equal(keys[want[i-1]], keys[want[i]])
			if differs {
				distinct++
			}
			if w&index != want[i] || i > 0 && (words[i-1]^w > index) != differs {
				t.Fatalf("got %x, want the order %x", words, want)
			}
		}
		if got != distinct {
			t.Fatalf("%d distinct keys, want %d", got, distinct)
		}
	})
}

// Short keys are padded with zeros, so their words alone do not show whether they are equal.
func TestKeysThatDifferInTrailingZeros(t *testing.T) {
	const index = 3
	all := []string{"", "\x00", "a", "a\x00", "a\x00\x00", "a\x01", "abcdefg", "abcdefg\x00", "abcdefg\x01", "abcdefghi"}
	n := len(all)
	for i := range n * n * n {
		keys := []string{all[i%n], all[i/n%n], all[i/n/n]}
		words := []uint64{0, 1, 2}
		distinct := Sort(words, index, func(w uint64) []byte { return []byte(keys[w&index]) })
		got := []string{keys[words[0]&index], keys[words[1]&index], keys[words[2]&index]}
		want := slices.Sorted(slices.Values(keys))
		if !slices.Equal(got, want) || distinct != len(slices.Compact(want)) {
			t.Fatalf("%q is sorted as %q, with %d distinct keys", keys, got, distinct)
		}
	}
}

func TestStable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type element struct {
			key    []byte
			number int
		}
		var got []element
		for i, key := range rapid.SliceOf(rapid.SliceOfN(rapid.ByteRange(0, 2), 0, 3)).Draw(t, "keys") {
			got = append(got, element{key, i})
		}
		want := slices.Clone(got)
		slices.SortStableFunc(want, func(a, b element) int { return bytes.Compare(a.key, b.key) })
		Stable(nil, got, func(e *element) []byte { return e.key })
		if !slices.EqualFunc(got, want, func(a, b element) bool { return a.number == b.number }) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

func TestRadixSort(t *testing.T) {
	const index = 1<<10 - 1
	random := rand.New(rand.NewPCG(1, 2))
	for _, varying := range []uint64{0, 1 << 10, 1 << 63, 0x1ff << 20, 0xf00f00f0 << 32, 1<<64 - 1} {
		words := make([]uint64, 24*minWordsPerPass)
		for i := range words {
			words[i] = random.Uint64()&varying&^index | uint64(i)
		}
		want := slices.Sorted(slices.Values(words))
		sortWords(words, index)
		if !slices.Equal(words, want) {
			t.Errorf("words that differ in the bits %x are not sorted", varying)
		}
	}
}

// manyKeys returns more words than are sorted at once, and their keys, many of which are equal.
func manyKeys() (words []uint64, index uint64, keyOf func(uint64) []byte) {
	const n, mask = maxUncheckedWords + 1000, 1<<24 - 1
	random := rand.New(rand.NewPCG(1, 2))
	var keys []byte
	for i := range uint64(n) {
		words = append(words, i)
		keys = binary.BigEndian.AppendUint32(keys, random.Uint32N(n))
	}
	return words, mask, func(word uint64) []byte { return keys[4*(word&mask):][:4] }
}

func TestSortInParts(t *testing.T) {
	words, index, keyOf := manyKeys()
	Sort(words, index, keyOf)
	for i := 1; i < len(words); i++ {
		a, b := words[i-1], words[i]
		if order := bytes.Compare(keyOf(a), keyOf(b)); order > 0 || order == 0 && a&index >= b&index {
			t.Fatalf("word %d is out of order", i)
		}
	}
}

func TestALargeSortCanBeCancelled(t *testing.T) {
	words, index, keyOf := manyKeys()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var meter effort.Meter
	calls := 0
	err := meter.Run(ctx, 0, nil, func() error {
		SortMetered(&meter, words, index, func(word uint64) []byte {
			calls++
			if calls == len(words) { // the last one before the words themselves are sorted
				cancel()
			}
			return keyOf(word)
		})
		return nil
	})
	if !errors.Is(err, context.Canceled) || calls != len(words) {
		t.Errorf("got %v after %d keys of %d words", err, calls, len(words))
	}
}
