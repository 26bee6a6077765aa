package compute

import (
	"sync"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// indexes are the indexes that one shardWorker has opened. They share a snapshot of the store.
type indexes struct {
	snapshot *pebblestate.Snapshot
	byName   map[indexVersion]*index.Index
	cursors  []*pebblestate.Cursor
}

// indexVersion names an index with the writes of the current batch, or without them.
type indexVersion struct {
	name        string
	beforeBatch bool
}

// indexOf returns the index in a state, as the earlier exchanges of the batch have left it.
func (w *shardWorker) indexOf(name string) *index.Index {
	return w.openIndex(indexVersion{name: name})
}

// versionsOf returns the plan.KeyContext.Shared for the index in a state. Both versions have the same committed rows, in a
// single part, so one cursor serves them.
func (w *shardWorker) versionsOf(name string) plan.IndexVersions {
	v := plan.IndexVersions{Before: w.openIndex(indexVersion{name: name, beforeBatch: true}), After: w.indexOf(name)}
	if v.Err() == nil {
		v.After.Open = sync.OnceValue(v.After.Open)
		v.Before.Open = v.After.Open
	}
	return v
}

func (w *shardWorker) openIndex(version indexVersion) *index.Index {
	all, name := &w.indexes, version.name
	if x := all.byName[version]; x != nil {
		return x
	}
	w.stages.assertReadsUpstream(w.in.Number, name)
	x := &index.Index{Meter: &w.meter}
	if all.snapshot == nil {
		var err error
		if all.snapshot, err = w.stages.cfg.Store().Snapshot(); err != nil {
			x.Fail(err)
			return x
		}
		all.byName = map[indexVersion]*index.Index{}
	}
	if o := w.in.visible[0][name]; o != nil && !version.beforeBatch {
		x.Overlays = append(x.Overlays, o.shards)
		x.Newest = o.spilled
	}
	for _, o := range uncommitted(w.in.visible[1:], name, w.job.Txid, all.snapshot.Txid()) {
		x.Overlays = append(x.Overlays, o.shards)
	}
	x.Open = func() index.Cursor {
		all.cursors = append(all.cursors, all.snapshot.Cursor(name))
		return all.cursors[len(all.cursors)-1]
	}
	all.byName[version] = x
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
			set.Shards[s.shard] = s.indexed
			runs = append(runs, s.indexRuns...)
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
