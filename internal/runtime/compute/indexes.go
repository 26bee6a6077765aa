package compute

import (
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// indexes are the indexes that one shardWorker has opened. They share a snapshot of the store.
type indexes struct {
	snapshot *pebblestate.Snapshot
	byName   map[string]*index.Index
	cursors  []*pebblestate.Cursor
}

// indexOf returns the index in a state, as the earlier exchanges of the batch have left it.
func (w *shardWorker) indexOf(name string) *index.Index {
	all := &w.indexes
	if x := all.byName[name]; x != nil {
		return x
	}
	x := new(index.Index)
	if all.snapshot == nil {
		var err error
		if all.snapshot, err = w.stages.cfg.Store().Snapshot(); err != nil {
			x.Fail(err)
			return x
		}
		all.byName = map[string]*index.Index{}
	}
	if o := w.in.visible[0][name]; o != nil {
		x.Overlays, x.Newest = append(x.Overlays, o.shards), o.spilled
	}
	for _, o := range uncommitted(w.in.visible[1:], name, w.job.Txid, all.snapshot.Txid()) {
		x.Overlays = append(x.Overlays, o.shards)
	}
	x.Open = func() index.Cursor {
		all.cursors = append(all.cursors, all.snapshot.Cursor(name))
		return all.cursors[len(all.cursors)-1]
	}
	all.byName[name] = x
	return x
}

// indexOfKey implements plan.TaskContext.Index.
func (w *shardWorker) indexOfKey(name string, key []byte) *index.Index {
	x := w.indexOf(name)
	x.Select(state.ShardOf(key, w.stages.Shards), key)
	return x
}

// close releases the store. The reads have reported their errors.
func (all *indexes) close() {
	for _, c := range all.cursors {
		_ = c.Close()
	}
	if all.snapshot != nil {
		_ = all.snapshot.Close()
	}
}

// indexWrites returns the write set of what the shards have written to an index, or nil. It has no digest.
func (w *Writes) indexWrites(name string, shards []shardOutput, n int) *state.WriteSet {
	var set *state.WriteSet
	var runs []*spill.Run
	for i := range shards {
		if s := &shards[i]; len(s.indexed)+len(s.indexRuns) > 0 {
			if set == nil {
				set = &state.WriteSet{State: name, Shards: make([][]state.Write, n)}
			}
			set.Shards[s.shard], runs = s.indexed, append(runs, s.indexRuns...)
			set.Writes += int64(len(s.indexed))
		}
	}
	for _, run := range runs {
		writes, _ := run.Size()
		set.Writes += writes
		w.onDisk(set).Add(run)
	}
	if set == nil || set.Writes == 0 {
		return nil
	}
	return set
}
