package pebblestate

import (
	"bytes"

	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// tableRows are the rows of a write. The rows of a large write go directly from their write sets into an SSTable,
// without being copied into a Pebble batch.
type tableRows struct {
	writer *writer             // fills the Pebble batch that holds the rest of the write
	runs   [][]*state.WriteSet // see runsOf; in the order of their states' keys
	states map[string]*table
	size   int64
}

// writesTable reports whether the runs can be written directly to SSTables, and are large enough for that to be
// worthwhile. REQUIRES: db.writing is held.
func (db *DB) writesTable(runs [][]*state.WriteSet) bool {
	if db.rowStore().journal != nil || db.rec.mark != (txstate.Mark{}) {
		return false
	}
	var keys, size int64 // lower bounds for the folded runs
	for _, run := range runs {
		var mostKeys, mostBytes int64
		for _, s := range run {
			n, b, ok := db.measure(s, len(run) > 1)
			if !ok {
				return false
			}
			mostKeys, mostBytes = max(mostKeys, n), max(mostBytes, b)
		}
		keys, size = keys+mostKeys, size+mostBytes
	}
	return db.isLarge(keys, size)
}

// measure returns the number and the size of a set's writes. ok is false if a table cannot hold them, or if folding them
// could fail.
func (db *DB) measure(s *state.WriteSet, folded bool) (keys, size int64, ok bool) {
	if len(s.DropWindows) > 0 || len(s.Shards) != db.format.Shards {
		return 0, 0, false
	}
	for _, writes := range s.Shards {
		for i := range writes {
			w := &writes[i]
			valid := w.Op == state.Set || w.Op == state.Delete || w.Op == state.Merge && (!folded || state.IsIndexKey(w.Key))
			if !valid || i > 0 && bytes.Compare(writes[i-1].Key, w.Key) >= 0 {
				return 0, 0, false
			}
			size += int64(len(w.Key) + len(w.Value))
		}
		keys += int64(len(writes))
	}
	return keys, size, true
}

// stillWanted fails if the database has failed. Commit may then have returned, and its caller may have reused the memory
// of the write sets while they were being read.
func (db *DB) stillWanted() error {
	if err := db.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (r *tableRows) addToBatch() error {
	for _, run := range r.runs {
		if err := r.writer.putSets(r.states[run[0].State], run); err != nil {
			return err
		}
	}
	return nil
}

func (r *tableRows) cut() (all sections) {
	for _, run := range r.runs {
		emitRange := func(from, to int, emit emitFunc) error { return r.emitRange(run, from, to, emit) }
		all = append(all, cutState(r.writer.db, volumeOf(run...), emitRange)...)
	}
	return all
}

// emitRange emits the folded writes of a run for the shards with from <= shard < to.
func (r *tableRows) emitRange(run []*state.WriteSet, from, to int, emit emitFunc) error {
	var key []byte
	f := folder{merge: r.writer.db.opts.merge}
	prefix := r.states[run[0].State].prefix
	for shard := from; shard < to; shard++ {
		writes, err := f.fold(run, shard)
		if err != nil {
			return err
		}
		key = appendShard(append(key[:0], prefix...), shard)
		lead := len(key)
		for _, w := range writes {
			key = append(key[:lead], w.Key...)
			if w.Op == state.Delete {
				w.Value = nil
			}
			if err := emit(kinds[w.Op], key, w.Value); err != nil {
				return err
			}
		}
	}
	return nil
}
