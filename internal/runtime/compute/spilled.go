package compute

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file moves the writes of a shard to disk when memory is short, and makes write sets of them that have the same
// content and digests as those in memory. See internal/base/spill/README.md.

// spilledOutput is the part of a shardOutput that has been moved to disk.
type spilledOutput struct {
	writes, closed      *spill.Writer // in key order; the rows of closed windows are not divided by shard
	rows, nodes, timers []*spill.Run  // sorted by shard and key, oldest first
	ordered             orderedRows   // the first writes to the output, while their keys ascend; later ones are in rows
	firstWake           int64
	expired             [][]byte
	pinned              spill.Account // the memory of the expired keys, which cannot spill
}

// tagStored marks a write that replaces the others of its key after they have been digested.
const tagStored = 0x80

var expiredKeys = spill.Content{Op: "expire", What: "the keys of an external state that expire in one batch"}

// expiredBytes estimates the memory that an expired key of the given length takes.
func expiredBytes(length int) int { return 128 + 2*length }

// Spilled reports whether a part of the batch is on disk. The next batch must then not read its overlays.
func (r *Result) Spilled() bool { return r.Job.Space.Written() > 0 || r.spilledOnSlots }

// outputBytes is about the memory that the current shard's output holds.
func (w *shardWorker) outputBytes(out *shardOutput) int {
	const perItem = 2 * spill.WriteBytes // it is copied when the shards are collected
	return w.mem.size + spill.WriteBytes*len(out.writes) +
		perItem*(len(out.rows)+len(out.expired)+len(out.stored)+len(out.nodes)+2*len(out.timers)+len(out.closed))
}

// spillIfNeeded spills the current shard's output if memory is short.
func (w *shardWorker) spillIfNeeded(out *shardOutput) error {
	if !out.account.Over(w.outputBytes(out)) {
		return nil
	}
	w.spill(out)
	return w.job.Space.Err()
}

func (w *shardWorker) spill(out *shardOutput) {
	out.spill(w.exchange, w.stages.Shards)
	w.mem.size = 0
	w.hasSpilled = true
}

// spill moves all that the output holds in memory to disk, except for the writes to the index.
func (out *shardOutput) spill(e *plan.Exchange, shards int) {
	space := out.account.Space()
	if out.spilled == nil {
		out.spilled = &spilledOutput{
			writes: space.NewIndexedWriter(), closed: space.NewWriter(), firstWake: Never, pinned: space.Account(),
			ordered: orderedRows{writer: space.NewIndexedWriter()},
		}
	}
	s := out.spilled
	appendWrites(s.writes, out.shard, out.writes)
	appendWrites(s.closed, 0, out.closed)
	var entries []spill.Entry
	log := func(runs []*spill.Run) []*spill.Run {
		if len(entries) > 0 {
			shardOf := func(i int) int { return state.ShardOf(entries[i].Key, shards) }
			runs = append(runs, space.WriteSorted(len(entries), shardOf, func(i int) spill.Entry { return entries[i] }))
		}
		entries = entries[:0]
		return runs
	}
	add := func(key, value []byte) { entries = append(entries, spill.WriteEntry(writeOf(key, value))) }
	for s.rows == nil && len(out.rows) > 0 && s.ordered.add(out.rows[0], out.shard, shards) {
		out.rows = out.rows[1:]
	}
	s.ordered.writer.Flush()
	for _, row := range out.rows {
		add(row.Key, row.Value)
	}
	for _, key := range out.expired {
		s.expired = append(s.expired, bytes.Clone(key))
		s.pinned.PinDeferred(len(s.expired)*expiredBytes(len(key)), &expiredKeys)
	}
	for _, w := range out.stored {
		entries = append(entries, spill.Entry{Tag: tagStored | byte(w.Op), Key: w.Key, Value: w.Value})
	}
	s.rows = log(s.rows)
	for _, node := range out.nodes {
		add(node.Key, node.Value)
	}
	s.nodes = log(s.nodes)
	if len(out.timers) > 0 {
		s.firstWake = min(s.firstWake, timerRows(e.OwnState().Schema.Name, out.timers, new(arena), add))
	}
	s.timers = log(s.timers)
	out.writes = nil
	out.closed = nil
	out.rows = nil
	out.stored = nil
	out.nodes = nil
	out.timers = nil
	out.expired = nil
	out.account.Release()
}

func appendWrites(to *spill.Writer, part int, writes []state.Write) {
	for _, w := range writes {
		to.Add(part, spill.WriteEntry(w))
	}
	to.Flush()
}

// spillAll spills the outputs of all shards of an exchange if any of them has spilled, and reports whether it did.
func spillAll(e *plan.Exchange, shards []shardOutput, n int) bool {
	if !slices.ContainsFunc(shards, func(s shardOutput) bool { return s.spilled != nil }) {
		return false
	}
	for i := range shards {
		shards[i].spill(e, n)
	}
	return true
}

// collectSpilled adds an operator's timers, nodes and output to the batch, after all its shards have spilled.
func (out *stateOutput) collectSpilled(p *plan.Process, shards []shardOutput, n int) {
	var nodes []*spill.Run
	name := p.State.Schema.Name
	for i := range shards {
		s := shards[i].spilled
		nodes = append(nodes, s.nodes...)
		out.timerRuns = append(out.timerRuns, s.timers...)
		out.wakes.lower(name, s.firstWake)
		for _, key := range s.expired {
			out.expire(p.Output.Schema.Name, key)
		}
	}
	if set := out.spilledRows(p.Output, shards, n); set != nil {
		out.addReadable(set)
	}
	if set := out.settle(name, nodes, n); set != nil {
		out.include(set)
	}
}

// timerSet returns the batch's writes to TimersState, or nil.
func (out *stateOutput) timerSet(shards int) *state.WriteSet {
	if out.timerRuns == nil {
		return out.timers.writeSet(TimersState)
	}
	held := out.space.NewSorter() // for timers of other exchanges, whose keys are not in timerRuns
	for shard, writes := range out.timers {
		for _, w := range writes {
			held.Add(shard, spill.WriteEntry(w))
		}
	}
	return out.settle(TimersState, append(out.timerRuns, held.Runs()...), shards)
}

// settle merges sorted runs into a write set on disk, which has the last write of each key. Its digest is the same as
// rowLog.writeSet would compute in memory.
func (w *Writes) settle(name string, runs []*spill.Run, shards int) *state.WriteSet {
	if runs == nil {
		return nil
	}
	set := &state.WriteSet{State: name, Shards: make([][]state.Write, shards)}
	final := w.space.NewIndexedWriter()
	for shard := range shards {
		c := w.space.Sorted(runs, shard)
		for ok := c.Next(); ok; set.Writes++ {
			var digested state.Write
			var stored *spill.Entry
			for key := c.Key; ok && bytes.Equal(c.Key, key); ok = c.Next() {
				if c.Tag&tagStored == 0 {
					digested = c.Write()
				} else {
					stored = &spill.Entry{Tag: c.Tag &^ tagStored, Key: c.Key, Value: c.Value}
				}
			}
			set.Digest += digest(seedChange).bytes(digested.Key).nullable(digested.Value).sum()
			if stored != nil {
				digested = stored.Write()
			}
			final.Add(shard, spill.WriteEntry(digested))
		}
	}
	w.onDisk(set).Add(final.Flush())
	return set
}

// onDisk returns the spilled writes of a set. If it is in memory, it moves it to disk first.
func (w *Writes) onDisk(set *state.WriteSet) *spill.Writes {
	if set.Spilled != nil {
		return set.Spilled.(*spill.Writes)
	}
	disk, held := spill.NewWrites(len(set.Shards)), w.space.NewIndexedWriter()
	for shard, writes := range set.Shards {
		for _, write := range writes {
			held.Add(shard, spill.WriteEntry(write))
		}
	}
	disk.Add(held.Flush())
	clear(set.Shards)
	set.Spilled = disk
	return disk
}

var comparedWrites = spill.Content{Op: "replay", What: "the writes of a batch that are compared with its kept changes"}

// InMemory returns the result with all write sets in memory, or refuses if they are too large for that.
func (r *Result) InMemory() (*Result, error) {
	const copies = 2 // the caller holds as many writes to compare them with
	loaded := *r
	account := r.Job.Space.Account()
	size := 0
	loaded.Sets = slices.Clone(r.Sets)
	for i, set := range r.Sets {
		if set.Spilled == nil {
			continue
		}
		writes, bytes := set.Spilled.Size()
		size += copies * int(bytes+spill.WriteBytes*writes)
		if err := account.Pin(size, &comparedWrites); err != nil {
			return nil, err
		}
		held := *set
		held.Shards = make([][]state.Write, len(set.Shards))
		held.Spilled = nil
		loaded.Sets[i] = &held
		for shard := range set.Shards {
			for piece := range set.Pieces(shard) { //nolint:errcheck // the space has the error
				held.Shards[shard] = append(held.Shards[shard], piece...)
			}
		}
	}
	return &loaded, r.Job.Space.Err()
}
