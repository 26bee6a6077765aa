// Package keytable numbers distinct keys in the order in which they come: 0, 1, 2, …. It is the hash table of the map-side combine.
package keytable

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
)

// Table has open addressing, no pointer per key, and one arena of key bytes; once grown, as many keys again allocate nothing. The zero
// value is empty. It holds up to 2³¹ keys.
type Table struct {
	// buckets hold the upper half of a key's hash and, below it, its number plus one; 0 is empty. At most half are used.
	buckets []uint64
	// By number. Frequent keys tend to come early, so theirs lie close together.
	briefs []brief
	ends   []int // of each key in keys
	keys   []byte
}

const (
	numberBits = 32 // the low half of a bucket
	minBuckets = 256
	maxShort   = 15 // bytes
)

// brief is what is compared first. Of a short key it holds all bytes and the length, so that it decides; of a long one a hash.
type brief struct{ lo, hi uint64 }

// The seeds differ from process to process, so that no input can be made to collide. Numbers don't depend on them.
var (
	seed           = maphash.MakeSeed()
	seedLo, seedHi = maphash.String(seed, "lo"), maphash.String(seed, "hi")
)

func briefOf(key []byte) brief {
	le := binary.LittleEndian
	n := len(key)
	size := uint64(n) << 56
	switch {
	case n > maxShort:
		return brief{maphash.Bytes(seed, key), ^uint64(0)}
	case n >= 8:
		return brief{le.Uint64(key), le.Uint64(key[n-8:])>>8 | size}
	case n >= 4:
		return brief{uint64(le.Uint32(key)) | uint64(le.Uint32(key[n-4:]))<<32, size}
	case n > 0:
		return brief{uint64(key[0]) | uint64(key[n/2])<<8 | uint64(key[n-1])<<16, size}
	}
	return brief{}
}

// hash mixes by two wide multiplications, as wyhash does.
func (b brief) hash() uint64 {
	hi, lo := bits.Mul64(b.lo^seedLo, b.hi^seedHi)
	hi, lo = bits.Mul64(hi^lo, 0x9E3779B97F4A7C15)
	return hi ^ lo
}

// Reset forgets all keys.
func (t *Table) Reset() {
	if len(t.briefs) < len(t.buckets)/64 {
		// Behind a backlog batches are small again, and shouldn't pay for clearing what that needed.
		t.buckets = t.buckets[:minBuckets]
	}
	clear(t.buckets)
	t.briefs, t.keys, t.ends = t.briefs[:0], t.keys[:0], t.ends[:0]
}

// Len is the number of keys.
func (t *Table) Len() int { return len(t.ends) }

// Key returns the key of a number, valid until Reset.
func (t *Table) Key(n int) []byte {
	start := 0
	if n > 0 {
		start = t.ends[n-1]
	}
	return t.keys[start:t.ends[n]]
}

// Number returns the key's number. One that hasn't come before is copied and gets Len.
func (t *Table) Number(key []byte) int32 {
	if 2*len(t.briefs) >= len(t.buckets) {
		t.grow()
	}
	want := briefOf(key)
	h, mask := want.hash(), uint64(len(t.buckets)-1)
	i := h & mask
	for ; t.buckets[i] != 0; i = (i + 1) & mask {
		b := t.buckets[i]
		if n := int(uint32(b)) - 1; (b^h)>>numberBits == 0 && t.briefs[n] == want && (len(key) <= maxShort || bytes.Equal(t.Key(n), key)) {
			return int32(n)
		}
	}
	n := len(t.briefs)
	t.keys = append(t.keys, key...)
	t.briefs, t.ends = append(t.briefs, want), append(t.ends, len(t.keys))
	t.buckets[i] = bucket(h, n)
	return int32(n)
}

func bucket(hash uint64, number int) uint64 { return hash>>numberBits<<numberBits | uint64(number+1) }

func (t *Table) grow() {
	size := max(minBuckets, 2*len(t.buckets))
	t.buckets = append(t.buckets[:0], make([]uint64, size)...)
	mask := uint64(size - 1)
	for n, b := range t.briefs {
		h := b.hash()
		i := h & mask
		for t.buckets[i] != 0 {
			i = (i + 1) & mask
		}
		t.buckets[i] = bucket(h, n)
	}
}
