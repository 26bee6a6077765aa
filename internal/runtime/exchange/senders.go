package exchange

import (
	"math/bits"

	"github.com/tridentd/tridentd/internal/plan"
)

// ShardSenders lists the tasks that have deltas for one shard, in task order.
type ShardSenders struct {
	Shard int
	Tasks []*plan.Deltas
	count int // the final length of Tasks, counted before it is filled
}

// Senders returns the shards for which tasks have deltas in memory, in order. Its cost depends on the pairs of task and
// shard that have deltas. That matters after a stage of many tasks, each of which has deltas for only a few shards.
func Senders(tasks []*plan.Deltas, shards int) []ShardSenders {
	// A group describes 64 shards.
	type group struct {
		busy   uint64
		before int // the number of shards with deltas in earlier groups
	}
	groups := make([]group, (shards+63)/64)
	pairs := 0
	for _, d := range tasks {
		for shard := range d.BusyShards() {
			groups[shard/64].busy |= 1 << (shard % 64)
			pairs++
		}
	}
	busy := 0
	for i := range groups {
		groups[i].before = busy
		busy += bits.OnesCount64(groups[i].busy)
	}
	all := make([]ShardSenders, busy)
	of := func(shard int) *ShardSenders {
		g := groups[shard/64]
		return &all[g.before+bits.OnesCount64(g.busy&(1<<(shard%64)-1))]
	}
	for _, d := range tasks {
		for shard := range d.BusyShards() {
			of(shard).count++
		}
	}
	lists := make([]*plan.Deltas, pairs)
	for i := range all {
		n := all[i].count
		all[i].Tasks, lists = lists[:0:n], lists[n:]
	}
	for _, d := range tasks {
		for shard := range d.BusyShards() {
			s := of(shard)
			s.Shard = shard
			s.Tasks = append(s.Tasks, d)
		}
	}
	return all
}
