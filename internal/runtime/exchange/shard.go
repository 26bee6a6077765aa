package exchange

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
)

// Shard holds the deltas that all tasks have for one shard: by key, then task, then as they were added. If they have
// spilled, it holds one piece of them at a time.
type Shard struct {
	// Meter, if set, can cancel the sorting. It counts the deltas of Rest.
	Meter *effort.Meter
	// Ordered says that the deltas come from plan.Deltas.AddOrdered. Those of a key are then sorted by their order keys.
	Ordered bool

	from []*plan.Deltas
	refs []ref // by task, then as they were added
	// order has a word for each delta, as keysort.Sort leaves it. The bits of index are its position in refs.
	order    []uint64
	index    uint64
	distinct int      // keys
	spilled  *spilled // nil unless there are several pieces

	parts      *spill.PartReader // nil until LoadSpilled
	gathered   plan.Deltas       // spilled deltas that are one piece
	pieceBytes int
}

// ref is one delta and the task it comes from.
type ref struct {
	plan.Delta
	task int32
}

// Load fills g with the deltas that tasks have in memory for a shard.
func (g *Shard) Load(from []*plan.Deltas, shard int) {
	g.spilled = nil
	g.pieceBytes = 0
	for _, d := range from {
		d.Prefetch(shard)
	}
	g.sort(from, shard)
}

func (g *Shard) sort(from []*plan.Deltas, shard int) {
	n := 0
	for _, d := range from {
		n += len(d.Shard(shard))
	}
	g.from = from
	g.refs = slices.Grow(g.refs[:0], n)
	g.order = slices.Grow(g.order[:0], n)
	for t, d := range from {
		for _, e := range d.Shard(shard) {
			g.refs = append(g.refs, ref{e, int32(t)})
		}
	}
	g.index = 1<<bits.Len(uint(len(g.refs))) - 1
	for i := range uint64(len(g.refs)) {
		g.order = append(g.order, i)
	}
	g.distinct = keysort.SortMetered(g.Meter, g.order, g.index, g.keyOf)
	if g.Ordered {
		g.regroup()
	}
}

// regroup gives the same high bits to the words whose keys differ only in their order keys.
func (g *Shard) regroup() {
	var last []byte
	g.distinct = 0
	for i, word := range g.order {
		if key := g.Key(i); i == 0 || !bytes.Equal(key, last) {
			last = key
			g.distinct++
		}
		g.order[i] = uint64(g.distinct)*(g.index+1) | word&g.index
	}
}

// rowKey returns the key of a delta without any order key.
func (g *Shard) rowKey(key []byte) []byte {
	if g.Ordered {
		return plan.WithoutOrderKey(key)
	}
	return key
}

func (g *Shard) keyOf(word uint64) []byte {
	r := &g.refs[word&g.index]
	return g.from[r.task].Key(&r.Delta)
}

// Len returns the number of deltas.
func (g *Shard) Len() int { return len(g.order) }

// Keys returns the number of distinct keys.
func (g *Shard) Keys() int { return g.distinct }

// Key returns the key of delta i.
func (g *Shard) Key(i int) []byte { return g.rowKey(g.keyOf(g.order[i])) }

const (
	// cachedDeltas is about how many deltas are still in the processor's cache after they have been sorted.
	cachedDeltas = 1024
	// prefetchDistance is how many deltas ahead of the reader are brought back there.
	prefetchDistance = 12
)

// Delta returns delta i. It is fastest if i ascends.
func (g *Shard) Delta(i int) []byte {
	// A shard can exceed the cache, and its deltas lie in the order of their arrival.
	if len(g.order) > cachedDeltas && i+prefetchDistance < len(g.order) {
		later := &g.refs[g.order[i+prefetchDistance]&g.index]
		g.from[later.task].PrefetchEntry(later.Delta)
	}
	r := &g.refs[g.order[i]&g.index]
	return g.from[r.task].Value(&r.Delta)
}

// Group returns the key of delta i and the index after the last delta of that key.
func (g *Shard) Group(i int) (key []byte, end int) {
	key, end = g.Key(i), i+1
	for end < len(g.order) && g.order[i]^g.order[end] <= g.index {
		end++
	}
	return key, end
}

// Release forgets the deltas, and keeps the buffers.
func (g *Shard) Release() {
	g.freeSorted()
	*g = Shard{refs: g.refs[:0], order: g.order[:0]}
}
