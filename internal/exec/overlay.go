package exec

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/state"
)

// overlay holds the values that an uncommitted batch has written to one state, by shard. A nil value is a deletion.
type overlay struct {
	shards []map[string][]byte
	// dropped are the encoded starts of the windows whose rows the batch removes, except for those in shards.
	dropped [][]byte
}

// overlays are the overlays of one batch, by state. They are immutable once the batch is processed.
type overlays map[string]*overlay

// get returns the value that the batch leaves for a key. known is false if the batch does not change the key.
func (o *overlay) get(shard int, key []byte) (val []byte, known bool) {
	if val, known = o.shards[shard][string(key)]; known {
		return val, true
	}
	return nil, hasAnyPrefix(key, o.dropped)
}

func hasAnyPrefix(key []byte, prefixes [][]byte) bool {
	return slices.ContainsFunc(prefixes, func(p []byte) bool { return bytes.HasPrefix(key, p) })
}

// view reads one state through the overlays of uncommitted batches, newest first, and then from the store.
type view struct {
	overlays []*overlay
	base     state.Reader
	shards   int
}

func (e *env) viewOf(name string, batches []overlays) (*view, error) {
	base, err := e.db().State(name)
	if err != nil {
		return nil, err
	}
	v := &view{base: base, shards: e.shards}
	for _, b := range batches {
		if o := b[name]; o != nil {
			v.overlays = append(v.overlays, o)
		}
	}
	return v, nil
}

func (v *view) get(ctx context.Context, shard int, key []byte) ([]byte, bool, error) {
	for _, o := range v.overlays {
		if val, known := o.get(shard, key); known {
			return val, val != nil, nil
		}
	}
	return v.base.Get(ctx, key)
}

// Get implements state.Reader.
func (v *view) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	return v.get(ctx, state.ShardOf(key, v.shards), key)
}

// readers returns a plan.TaskContext.State for one goroutine, which reads states through the given overlays.
func (e *env) readers(batches []overlays) func(name string) state.Reader {
	readers := map[string]state.Reader{}
	return func(name string) state.Reader {
		if readers[name] != nil {
			return readers[name]
		}
		if !e.readable(name) {
			panic("exec: a stage reads state " + name + ", which doesn't exist or is written as merge operands")
		}
		if v, err := e.viewOf(name, batches); err != nil {
			readers[name] = failedReader{err}
		} else {
			readers[name] = v
		}
		return readers[name]
	}
}

// failedReader is a state of a closed database.
type failedReader struct{ err error }

func (r failedReader) Get(context.Context, []byte) ([]byte, bool, error) { return nil, false, r.err }

// rowWriter collects individual writes to one state, in any order, by shard. A nil value is a deletion.
type rowWriter []map[string][]byte

func newRowWriter(shards int) rowWriter { return make(rowWriter, shards) }

// Set copies key and val.
func (w rowWriter) Set(key, val []byte) {
	w.put(key, append(make([]byte, 0, len(val)), val...)) // never nil: an empty value is a value
}

func (w rowWriter) Delete(key []byte) { w.put(key, nil) }

func (w rowWriter) put(key, val []byte) {
	s := state.ShardOf(key, len(w))
	if w[s] == nil {
		w[s] = map[string][]byte{}
	}
	w[s][string(key)] = val
}

// writeSet sorts and digests the writes. It returns nil if there are none. digested, if not nil, selects the part of a
// value that enters the digest.
func (w rowWriter) writeSet(name string, digested func(val []byte) []byte) *state.WriteSet {
	var set *state.WriteSet
	d := digest(seedChange)
	for i, m := range w {
		if len(m) == 0 {
			continue
		}
		if set == nil {
			set = &state.WriteSet{State: name, Shards: make([][]state.Write, len(w))}
		}
		shard := digest(seedChange)
		for _, k := range slices.Sorted(maps.Keys(m)) {
			write := state.Write{Op: state.Set, Key: []byte(k), Value: m[k]}
			val := write.Value
			if val == nil {
				write.Op = state.Delete
			} else if digested != nil {
				val = digested(val)
			}
			set.Shards[i] = append(set.Shards[i], write)
			shard = shard.bytes(write.Key).nullable(val)
		}
		set.Writes += int64(len(m))
		d = d.word(uint64(i)).word(uint64(len(m))).word(shard.sum())
	}
	if set != nil {
		set.Digest = d.sum()
	}
	return set
}

// writes are the changes of one batch to its states.
type writes struct {
	sets     []*state.WriteSet // one for each state that changed
	overlays overlays          // for the states that later stages and batches read
	// expired holds, by state, the keys that are removed only because of their age. External states may keep them.
	expired map[string]map[string]bool
}

// add adds a write set, unless it is nil.
func (w *writes) add(set *state.WriteSet) {
	if set != nil {
		w.sets = append(w.sets, set)
	}
}

// addReadable adds the writes to a state that later stages and batches read.
func (w *writes) addReadable(name string, rows rowWriter) {
	if set := rows.writeSet(name, nil); set != nil {
		w.add(set)
		w.overlays[name] = &overlay{shards: rows}
	}
}

// setOf returns the write set of a state, or nil.
func (w *writes) setOf(name string) *state.WriteSet {
	for _, s := range w.sets {
		if s.State == name {
			return s
		}
	}
	return nil
}

func (w *writes) expire(name string, key []byte) {
	if w.expired == nil {
		w.expired = map[string]map[string]bool{}
	}
	if w.expired[name] == nil {
		w.expired[name] = map[string]bool{}
	}
	w.expired[name][string(key)] = true
}
