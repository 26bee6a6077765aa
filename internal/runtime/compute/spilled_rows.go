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
	writes int
	last   []byte // the key of the last write
	digest uint64 // their part of a summed digest
}

// add adds a write if that keeps the order, and reports whether it did.
func (o *orderedRows) add(w state.Write, shard, shards int) bool {
	if o.writes > 0 && bytes.Compare(o.last, w.Key) >= 0 || state.ShardOf(w.Key, shards) != shard {
		return false
	}
	o.writer.Add(shard, spill.WriteEntry(w))
	o.writes++
	o.last = append(o.last[:0], w.Key...)
	o.digest += digest(seedChange).bytes(w.Key).nullable(w.Value).sum()
	return true
}

// spillInOrder adds a write to the orderedRows of an output that has spilled, which saves a copy in memory. It reports
// whether that was possible.
func (out *shardOutput) spillInOrder(w state.Write, shards int) bool {
	s := out.spilled
	return s != nil && s.rows == nil && len(out.rows) == 0 && s.ordered.add(w, out.shard, shards)
}

// spilledRows returns what shards that have all spilled have written to an operator's output, or nil.
func (w *Writes) spilledRows(output *plan.State, shards []shardOutput, n int) *state.WriteSet {
	var runs []*spill.Run
	var sum uint64
	inOrder := true
	for i := range shards {
		s := shards[i].spilled
		if s.ordered.writes > 0 {
			runs = append(runs, s.ordered.writer.Flush())
			sum += s.ordered.digest
		}
		runs = append(runs, s.rows...)
		inOrder = inOrder && s.rows == nil
	}
	if runs == nil {
		return nil
	}
	if !inOrder {
		defer spill.Free(runs...)
		return w.settle(output.Schema.Name, runs, n)
	}
	set := &state.WriteSet{State: output.Schema.Name, Shards: make([][]state.Write, n), Digest: sum}
	for _, run := range runs {
		w.onDisk(set).Add(run)
	}
	set.Writes, _ = set.Spilled.Size()
	return set
}
