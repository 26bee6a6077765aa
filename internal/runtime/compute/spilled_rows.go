package compute

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// orderedRows are spilled writes to an operator's output that are in its own shard, each with a greater key than the one
// before. Tables and aggregates write that way. The commit can take such a run as it is.
type orderedRows struct {
	writer *spill.Writer
	run    *spill.Run // nil if there are no writes
	digest uint64     // their part of a summed digest
}

// continuesWith reports whether further writes keep the order.
func (o *orderedRows) continuesWith(writes []state.Write, shard, shards int) bool {
	if len(writes) == 0 || o.run != nil && bytes.Compare(o.run.Last(), writes[0].Key) >= 0 {
		return false
	}
	for i := range writes {
		key := writes[i].Key
		if state.ShardOf(key, shards) != shard || i > 0 && bytes.Compare(writes[i-1].Key, key) >= 0 {
			return false
		}
	}
	return true
}

func (o *orderedRows) add(writes []state.Write, shard int) {
	for _, w := range writes {
		o.writer.Add(shard, spill.WriteEntry(w))
		o.digest += digest(seedChange).bytes(w.Key).nullable(w.Value).sum()
	}
	o.run = o.writer.Flush()
}

// spilledRows returns what shards that have all spilled have written to an operator's output, or nil.
func (w *Writes) spilledRows(output *plan.State, shards []shardOutput, n int) *state.WriteSet {
	var runs []*spill.Run
	var sum uint64
	inOrder := true
	for i := range shards {
		s := shards[i].spilled
		if s.ordered.run != nil {
			runs = append(runs, s.ordered.run)
			sum += s.ordered.digest
		}
		runs = append(runs, s.rows...)
		inOrder = inOrder && s.rows == nil
	}
	if runs == nil {
		return nil
	}
	if !inOrder || !w.summed {
		return w.settle(output.Schema.Name, runs, n)
	}
	set := &state.WriteSet{State: output.Schema.Name, Shards: make([][]state.Write, n), Digest: sum}
	for _, run := range runs {
		w.onDisk(set).Add(run)
	}
	set.Writes, _ = set.Spilled.Size()
	return set
}
