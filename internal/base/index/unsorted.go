package index

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/state"
)

// A load can write millions of rows to one key, in no order and without reading any. Inserting each into the pending
// writes would miss the processor's caches many times, so they are collected, and sorted when they are needed.

const (
	// minScattered is the number of chunks from which writes are collected. So many chunks show that many writes arrive
	// out of order.
	minScattered = 16
	// minSorted is the least number of collected writes that are sorted instead of inserted.
	minSorted = 256
)

// write adds a write of a row. The value of a merge operand is a weight.
func (r *Rows) write(op state.Op, row, value []byte) {
	r.index.Meter.Tick()
	w := state.Write{Op: op, Key: r.index.join(r.lead(), row), Value: value}
	if len(r.pending.chunks) < minScattered {
		r.combine(r.pending.put(w.Key), &w)
	} else {
		r.unsorted = append(r.unsorted, w)
	}
	r.index.wrote()
}

// combine merges a later write of the same key into w.
func (r *Rows) combine(w, later *state.Write) {
	switch {
	case later.Op != state.Merge || w.Op == state.Merge && w.Value == nil:
		w.Op, w.Value = later.Op, later.Value
	case w.Op != state.Delete:
		w.Value = r.encode(Weight(w.Value) + Weight(later.Value))
	case Weight(later.Value) > 0:
		w.Op, w.Value = state.Set, later.Value
	}
}

// sorted returns the pending writes, with those that have been collected.
func (r *Rows) sorted() *pending {
	if len(r.unsorted) > 0 {
		r.addUnsorted()
	}
	return &r.pending
}

func (r *Rows) addUnsorted() {
	p, writes := &r.pending, r.unsorted
	r.unsorted = nil
	if len(writes) < minSorted {
		r.unsorted = writes[:0]
	}
	if len(writes) < minSorted || len(writes) < p.held() { // sorting them all would cost more
		for i := range writes {
			r.index.Meter.Tick()
			r.combine(p.put(writes[i].Key), &writes[i])
		}
		clear(writes)
		return
	}
	writes = slices.Insert(writes, 0, slices.Concat(p.chunks...)...)
	keysort.Stable(r.index.Meter, writes, func(w *state.Write) []byte { return w.Key })
	last := 0
	for i := 1; i < len(writes); i++ {
		if bytes.Equal(writes[last].Key, writes[i].Key) {
			r.combine(&writes[last], &writes[i])
		} else {
			last++
			writes[last] = writes[i]
		}
	}
	p.chunks = [][]state.Write{writes[:last+1]}
}
