package exec

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// gathered are the deltas that all tasks have for one shard: by key, then task, then as they were added.
type gathered struct {
	from []*plan.Deltas
	refs []ref // by task, then as they were added
	// order has a word for each delta: in the bits of index its place in refs, above them the first bits of its key behind what all
	// keys begin with (a window's start, say). Sorting these decides most of the order without a look at a key.
	order []uint64
	index uint64
}

// ref is one delta and the task it comes from.
type ref struct {
	plan.Delta
	task int32
}

func (g *gathered) gather(from []*plan.Deltas, shard int) {
	g.from, g.refs, g.order = from, g.refs[:0], g.order[:0]
	var common []byte
	for t, d := range from {
		d.Prefetch(shard)
		for _, e := range d.Shard(shard) {
			if key := d.Key(&e); len(g.refs) == 0 {
				common = key
			} else if !bytes.HasPrefix(key, common) {
				common = commonPrefix(key, common)
			}
			g.refs = append(g.refs, ref{e, int32(t)})
		}
	}
	g.index = 1<<bits.Len(uint(len(g.refs))) - 1
	for i := range uint64(len(g.refs)) {
		g.order = append(g.order, firstWord(g.keyOf(i)[len(common):])&^g.index|i)
	}
	slices.Sort(g.order)
	for i, j := 0, 1; i < len(g.order); i, j = j, j+1 {
		for g.alike(i, j) {
			j++
		}
		if j > i+1 && !g.sameKey(g.order[i:j]) {
			slices.SortFunc(g.order[i:j], func(a, b uint64) int { return cmp.Or(bytes.Compare(g.keyOf(a), g.keyOf(b)), cmp.Compare(a, b)) })
		}
	}
}

// sameKey reports whether the given words of order all have one key.
func (g *gathered) sameKey(words []uint64) bool {
	first := g.keyOf(words[0])
	return !slices.ContainsFunc(words[1:], func(w uint64) bool { return !bytes.Equal(g.keyOf(w), first) })
}

// alike tells whether there is a delta j, and order doesn't tell its key from that of i.
func (g *gathered) alike(i, j int) bool { return j < len(g.order) && g.order[i]^g.order[j] <= g.index }

func (g *gathered) keyOf(word uint64) []byte {
	r := &g.refs[word&g.index]
	return g.from[r.task].Key(&r.Delta)
}

func (g *gathered) len() int { return len(g.order) }

// keys estimates the number of distinct keys. It may be too low.
func (g *gathered) keys() (n int) {
	for i := range g.order {
		if !g.alike(i, i+1) {
			n++
		}
	}
	return n
}

func (g *gathered) key(i int) []byte { return g.keyOf(g.order[i]) }

func (g *gathered) delta(i int) []byte {
	r := &g.refs[g.order[i]&g.index]
	return g.from[r.task].Value(&r.Delta)
}

// group returns the key of delta i and the index behind the last delta of that key.
func (g *gathered) group(i int) (key []byte, end int) {
	key, end = g.key(i), i+1
	for g.alike(i, end) && bytes.Equal(g.key(end), key) {
		end++
	}
	return key, end
}

func commonPrefix(a, b []byte) []byte {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// firstWord is the first eight bytes, big endian, padded with zeros: a lower word means lower bytes.
func firstWord(b []byte) (word uint64) {
	if len(b) >= 8 {
		return binary.BigEndian.Uint64(b)
	}
	for i, c := range b {
		word |= uint64(c) << (56 - 8*i)
	}
	return word
}
