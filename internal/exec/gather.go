package exec

import (
	"math/bits"

	"github.com/tridentd/tridentd/internal/plan"
)

// gathered are the deltas that all tasks have for one shard: by key, then task, then as they were added.
type gathered struct {
	from []*plan.Deltas
	refs []ref // by task, then as they were added
	// order has a word for each delta, as sortByKey leaves it. The bits of index are its position in refs.
	order    []uint64
	index    uint64
	distinct int // keys
}

// ref is one delta and the task it comes from.
type ref struct {
	plan.Delta
	task int32
}

func (g *gathered) gather(from []*plan.Deltas, shard int) {
	g.from, g.refs, g.order = from, g.refs[:0], g.order[:0]
	for t, d := range from {
		d.Prefetch(shard)
		for _, e := range d.Shard(shard) {
			g.refs = append(g.refs, ref{e, int32(t)})
		}
	}
	g.index = 1<<bits.Len(uint(len(g.refs))) - 1
	for i := range uint64(len(g.refs)) {
		g.order = append(g.order, i)
	}
	g.distinct = sortByKey(g.order, g.index, g.keyOf)
}

func (g *gathered) keyOf(word uint64) []byte {
	r := &g.refs[word&g.index]
	return g.from[r.task].Key(&r.Delta)
}

func (g *gathered) len() int { return len(g.order) }

// keys returns the number of distinct keys.
func (g *gathered) keys() int { return g.distinct }

func (g *gathered) key(i int) []byte { return g.keyOf(g.order[i]) }

func (g *gathered) delta(i int) []byte {
	r := &g.refs[g.order[i]&g.index]
	return g.from[r.task].Value(&r.Delta)
}

// group returns the key of delta i and the index behind the last delta of that key.
func (g *gathered) group(i int) (key []byte, end int) {
	key, end = g.key(i), i+1
	for end < len(g.order) && g.order[i]^g.order[end] <= g.index {
		end++
	}
	return key, end
}
