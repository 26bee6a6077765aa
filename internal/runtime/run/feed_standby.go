package run

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// collect starts to collect the keys that are written to the watched states. A standby calls it before it applies the
// journal to its store, and calls publish afterwards, even after a failure. A worker's journal has no rows, so a
// cluster uses feed.followed instead.
func (f *feed) collect(db *pebblestate.DB) (publish func()) {
	if f.keyless {
		return func() {}
	}
	finish := pebblestate.CollectKeys(db, f.watchedStates())
	return func() { f.publishCollected(finish()) }
}

// watchedStates names the states whose writes concern a watcher.
func (f *feed) watchedStates() (names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watchers {
		names = append(names, w.o.State, runaway.State)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// publishCollected is like publish for all the batches up to txid that have become visible together.
func (f *feed) publishCollected(txid batch.Txid, written map[string]pebblestate.Written) {
	sets := map[string]*state.WriteSet{}
	for name, w := range written { // order: a map is made
		sets[name] = setOfKeys(name, w.Keys)
	}
	suspensions := written[runaway.State]
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watchers {
		w.seen = txid
		own, collected := written[w.o.State]
		isOwn := func(key []byte) bool { return bytes.Equal(key, runaway.Key(w.o.State)) }
		switch {
		case own.Unknown, suspensions.Unknown, slices.ContainsFunc(suspensions.Keys, isOwn):
			w.lost = true
		case txid <= w.at || w.lost:
		case !collected: // the watcher has begun meanwhile
			w.lost = true
		default:
			w.note(txid, sets[w.o.State])
		}
		w.signal()
	}
}

// setOfKeys returns a write set without values, for Watcher.note. It reorders keys.
func setOfKeys(name string, keys [][]byte) *state.WriteSet {
	slices.SortFunc(keys, bytes.Compare)
	var writes []state.Write
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		writes = append(writes, state.Write{Key: key})
	}
	return &state.WriteSet{State: name, Shards: [][]state.Write{writes}}
}
