// Package keytable numbers distinct keys in the order in which they come: 0, 1, 2, …. It is the hash table of the map-side combine.
package keytable

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
)

// Table is a hash table with open addressing. It stores all keys in one buffer, without a pointer for each. It keeps
// its memory across Reset, so refilling it to the same size allocates nothing. The zero value is empty. It holds up to
// 2³¹ keys.
type Table struct {
	// A bucket has the upper half of a key's hash in its high 32 bits, and the key's number plus one in its low 32
	// bits. An empty bucket is 0. At most half of the buckets are used.
	buckets []uint64
	// briefs and ends are indexed by a key's number. Frequent keys tend to get low numbers, so their entries are close
	// together in memory.
	briefs []brief
	ends   []int // the offset in keys at which each key ends
	keys   []byte

	loaded uint64 // see prefetch
}

const (
	numberBits = 32 // the low half of a bucket
	minBuckets = 256
	maxShort   = 15         // bytes
	long       = ^uint64(0) // brief.hi of a longer key
)

// brief is a fixed-size summary of a key, which a lookup compares first. For a short key it holds all bytes and the
// length, so no further comparison is needed. For a long key it holds a hash.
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
		return brief{maphash.Bytes(seed, key), long}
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
		// Shrink a mostly empty table, so that the small batches after a backlog need not clear all the buckets that
		// the backlog needed.
		t.buckets = t.buckets[:minBuckets]
	}
	clear(t.buckets)
	t.briefs = t.briefs[:0]
	t.keys = t.keys[:0]
	t.ends = t.ends[:0]
}

// Truncate forgets all but the first n keys.
func (t *Table) Truncate(n int) {
	// No search for an earlier key passes the bucket of a later one, so these can simply be emptied, last first.
	mask := uint64(len(t.buckets) - 1)
	for last := t.Len() - 1; last >= n; last-- {
		i := t.briefs[last].hash() & mask
		for numberIn(t.buckets[i]) != last {
			i = (i + 1) & mask
		}
		t.buckets[i] = 0
		t.keys = t.keys[:t.ends[last]-len(t.Key(last))]
		t.briefs, t.ends = t.briefs[:last], t.ends[:last]
	}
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

// Number returns the key's number. A new key is copied into the table and gets the next number.
func (t *Table) Number(key []byte) int32 {
	if 2*len(t.briefs) >= len(t.buckets) {
		t.grow()
	}
	want := briefOf(key)
	return t.number(key, want, want.hash())
}

// cachedBuckets is about the size up to which a table stays in the processor's cache.
const cachedBuckets = 1 << 13

// NumberAll appends the Number of each key to dst. The keys are concatenated, and ends has the end of each. In a large
// table it first loads the buckets and briefs of several keys, so that their cache misses overlap.
func (t *Table) NumberAll(dst []int32, keys []byte, ends []int) []int32 {
	var wanted [32]brief
	var hashes [len(wanted)]uint64
	for start := 0; len(ends) > 0; {
		some := ends[:min(len(ends), len(wanted))]
		ends = ends[len(some):]
		if 2*(len(t.briefs)+len(some)) > len(t.buckets) {
			t.grow()
		}
		from := start
		for i, end := range some {
			wanted[i] = briefOf(keys[from:end])
			hashes[i], from = wanted[i].hash(), end
		}
		if len(t.buckets) > cachedBuckets && len(t.briefs) > 0 {
			t.prefetch(hashes[:len(some)])
		}
		for i, end := range some {
			dst = append(dst, t.number(keys[start:end], wanted[i], hashes[i]))
			start = end
		}
	}
	return dst
}

// prefetch loads the memory that the method number will read for these hashes. Go has no prefetch instruction, so it
// stores the sum of the loaded values, which keeps the compiler from removing the loads.
func (t *Table) prefetch(hashes []uint64) {
	sum, mask := uint64(0), uint64(len(t.buckets)-1)
	for _, h := range hashes {
		n := max(uint32(t.buckets[h&mask]), 1) - 1
		sum += t.briefs[n].lo
		if t.briefs[n].hi == long {
			sum += uint64(t.keys[t.ends[n]-1])
		}
	}
	t.loaded = sum
}

// number is like Number, but requires that the table has room for the key.
func (t *Table) number(key []byte, want brief, h uint64) int32 {
	mask := uint64(len(t.buckets) - 1)
	i := h & mask
	for ; t.buckets[i] != 0; i = (i + 1) & mask {
		if t.holds(t.buckets[i], h, want) && (want.hi != long || bytes.Equal(t.Key(numberIn(t.buckets[i])), key)) {
			return int32(numberIn(t.buckets[i]))
		}
	}
	n := len(t.briefs)
	t.keys = append(t.keys, key...)
	t.briefs = append(t.briefs, want)
	t.ends = append(t.ends, len(t.keys))
	t.buckets[i] = bucket(h, n)
	return int32(n)
}

// Find returns the number of a key without adding it. Several goroutines may call it at once.
func (t *Table) Find(key []byte) (n int32, found bool) {
	if len(t.buckets) == 0 {
		return 0, false
	}
	want := briefOf(key)
	h, mask := want.hash(), uint64(len(t.buckets)-1)
	for i := h & mask; t.buckets[i] != 0; i = (i + 1) & mask {
		if t.holds(t.buckets[i], h, want) && (want.hi != long || bytes.Equal(t.Key(numberIn(t.buckets[i])), key)) {
			return int32(numberIn(t.buckets[i])), true
		}
	}
	return 0, false
}

// holds reports whether a used bucket is that of a key with the given hash and brief.
func (t *Table) holds(b, hash uint64, want brief) bool {
	return (b^hash)>>numberBits == 0 && t.briefs[numberIn(b)] == want
}

func numberIn(bucket uint64) int { return int(uint32(bucket)) - 1 }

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
