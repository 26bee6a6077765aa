package pebblestate

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/state"
)

// Batches that share a write become visible together, so a key that several of them change needs to be written only
// once. This saves work, because Pebble's cost depends on the number of keys that it is given: in the memtable, and
// again in each flush and read.

// folder combines the writes that consecutive batches have for one shard. What it returns is valid until its next use.
type folder struct {
	merge  mergeFunc
	writes []state.Write
	values []byte
}

// fold returns writes, in key order, that have the same effect on a shard as applying the sets in order.
func (f *folder) fold(sets []*state.WriteSet, shard int) ([]state.Write, error) {
	f.writes, f.values = f.writes[:0], f.values[:0]
	return f.halves(sets, shard)
}

func (f *folder) halves(sets []*state.WriteSet, shard int) ([]state.Write, error) {
	if len(sets) == 1 {
		return sets[0].Shards[shard], nil
	}
	older, err := f.halves(sets[:len(sets)/2], shard)
	if err != nil {
		return nil, err
	}
	newer, err := f.halves(sets[len(sets)/2:], shard)
	if err != nil {
		return nil, err
	}
	begin := len(f.writes)
	for len(older) > 0 && len(newer) > 0 {
		w := newer[0]
		switch order := bytes.Compare(older[0].Key, w.Key); {
		case order < 0:
			w, older = older[0], older[1:]
		case order > 0:
			newer = newer[1:]
		default:
			if w, err = f.combine(older[0], w); err != nil {
				return nil, err
			}
			older, newer = older[1:], newer[1:]
		}
		f.writes = append(f.writes, w)
	}
	f.writes = append(append(f.writes, older...), newer...)
	return f.writes[begin:], nil
}

// combine combines two writes of the same key into one.
func (f *folder) combine(older, newer state.Write) (_ state.Write, err error) {
	switch {
	case newer.Op != state.Merge:
		return newer, nil
	case older.Op == state.Delete:
		newer.Op = state.Set
		newer.Value, err = aggcell.Folded(newer.Value)
		return newer, err
	}
	begin := len(f.values)
	if f.values, err = f.merge(f.values, older.Value, newer.Value); err == nil {
		older.Value = f.values[begin:]
	}
	return older, err
}

// runsOf groups the sets of commits into runs that can be folded: sets of one state, in order, of which only the first drops windows.
// The runs of a state are in order, too.
func runsOf(commits []Commit) (runs [][]*state.WriteSet) {
	open := map[string]int{}
	for i := range commits {
		for _, s := range commits[i].Sets {
			at, ok := open[s.State]
			if !ok || len(s.DropWindows) > 0 {
				at = len(runs)
				runs = append(runs, nil)
				open[s.State] = at
			}
			runs[at] = append(runs[at], s)
		}
	}
	return runs
}
