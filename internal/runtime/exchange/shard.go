package exchange

import (
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/plan"
)

// Shard holds the deltas that all tasks have for one shard: by key, then task, then as they were added. If they have
// spilled, it holds one piece of them at a time.
type Shard struct {
	from []*plan.Deltas
	refs []ref // by task, then as they were added
	// order has a word for each delta, as keysort.Sort leaves it. The bits of index are its position in refs.
	order    []uint64
	index    uint64
	distinct int      // keys
	spilled  *spilled // nil if there are no pieces
}

// ref is one delta and the task it comes from.
type ref struct {
	plan.Delta
	task int32
}

// Load makes g the deltas that tasks have in memory for a shard.
func (g *Shard) Load(from []*plan.Deltas, shard int) {
	g.spilled = nil
	g.sort(from, shard)
}

func (g *Shard) sort(from []*plan.Deltas, shard int) {
	n := 0
	for _, d := range from {
		d.Prefetch(shard)
		n += len(d.Shard(shard))
	}
	g.from, g.refs, g.order = from, slices.Grow(g.refs[:0], n), slices.Grow(g.order[:0], n)
	for t, d := range from {
		for _, e := range d.Shard(shard) {
			g.refs = append(g.refs, ref{e, int32(t)})
		}
	}
	g.index = 1<<bits.Len(uint(len(g.refs))) - 1
	for i := range uint64(len(g.refs)) {
		g.order = append(g.order, i)
	}
	g.distinct = keysort.Sort(g.order, g.index, g.keyOf)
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
func (g *Shard) Key(i int) []byte { return g.keyOf(g.order[i]) }

// Delta returns delta i.
func (g *Shard) Delta(i int) []byte {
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

// Senders returns a function that lists the tasks that have deltas for a shard, in order. After a stage of many
// tasks, each has deltas for few shards, and asking every task about every shard would cost more than the deltas do.
func Senders(tasks []*plan.Deltas, shards int) func(shard int) []*plan.Deltas {
	latest := make([]*plan.Deltas, shards) // the task that was last listed for each shard
	each := func(f func(shard int, d *plan.Deltas)) {
		clear(latest)
		for _, d := range tasks {
			if d.Len() >= shards {
				for shard := range shards {
					if len(d.Shard(shard)) > 0 {
						f(shard, d)
					}
				}
				continue
			}
			for _, e := range d.InOrder() {
				if shard := e.Shard(); latest[shard] != d {
					latest[shard] = d
					f(shard, d)
				}
			}
		}
	}
	starts := make([]int32, shards+2)
	each(func(shard int, _ *plan.Deltas) { starts[shard+2]++ })
	for i := 1; i < len(starts); i++ {
		starts[i] += starts[i-1]
	}
	all := make([]*plan.Deltas, starts[shards+1])
	each(func(shard int, d *plan.Deltas) {
		all[starts[shard+1]] = d
		starts[shard+1]++
	})
	return func(shard int) []*plan.Deltas { return all[starts[shard]:starts[shard+1]] }
}
