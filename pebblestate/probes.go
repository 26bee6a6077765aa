package pebblestate

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// readsBeforeProbes is how many point reads a version serves with Pebble's Get, which costs less than a new iterator.
const readsBeforeProbes = 16

// maxProbedStates is the most states for which a version keeps iterators. Each iterator takes about 15 KiB.
const maxProbedStates = 256

// minFilterCache is the least Options.CacheBytes with which probes check Bloom filters. Pebble divides its cache into at
// least four parts, and a filter that does not stay in its part is read from disk for each key. See streamTableKeys.
const minFilterCache = 4 << 20

func (db *DB) cachesFilters() bool { return db.rowStore().opts.CacheBytes >= minFilterCache }

// probes are iterators over one version that are kept for point reads. Get opens each table that may hold the key, which
// is most of its cost with a deep level 0. An iterator leaves them open, and only checks their Bloom filters.
type probes struct {
	reads      atomic.Int64
	superseded atomic.Bool // the version is no longer current, so it keeps no iterators

	mu       sync.Mutex
	idle     map[uint64][]idleProbe // by state
	discards int
}

// idleProbe is an iterator and the shard of its last read. A goroutine reads the keys of a shard in order, so if it
// gets the same iterator each time, the iterator mostly moves forward within the blocks that it holds.
type idleProbe struct {
	it    io.Closer
	shard int
}

// wanted counts a read, and reports whether it should call probe.
func (p *probes) wanted() bool { return p.reads.Add(1) > readsBeforeProbes && !p.superseded.Load() }

// discardProbes closes the iterators of a version, and releases a reference to it. It does not wait for Pebble's locks.
func (db *DB) discardProbes(v *version) {
	if v.probes.reads.Load() <= readsBeforeProbes && v.probes.superseded.Load() { // v has no probes, and will keep none
		db.release(v)
		return
	}
	go func() {
		defer db.release(v)
		v.probes.discard()
	}()
}

// probe returns a copy of a key's value, which it reads with one of the version's probes.
func probe(v *version, t *table, shard int, key []byte, filtered bool) (value []byte, ok bool, err error) {
	p := &v.probes
	idle, discards := p.take(t, shard)
	it, reused := idle.(*pebble.Iterator)
	if !reused {
		closeProbes(p.makeRoom(t))
		options := pebble.IterOptions{LowerBound: t.prefix, UpperBound: enc.PrefixEnd(t.prefix), UseL6Filters: true}
		if it, err = rowSnapshotOf(v).NewIter(&options); err != nil {
			return nil, false, err
		}
	}
	value, ok, err = readKey(it, key, filtered)
	if err != nil || !p.put(t, idleProbe{it, shard}, discards) {
		err = cmp.Or(err, it.Close())
	}
	if err != nil {
		return nil, false, err
	}
	return value, ok, nil
}

// readKey returns a copy of a key's value.
func readKey(it *pebble.Iterator, key []byte, filtered bool) (value []byte, ok bool, err error) {
	if !seekKey(it, key, filtered) {
		return nil, false, it.Error()
	}
	if value, err = it.ValueAndErr(); err != nil {
		return nil, false, err
	}
	return append(make([]byte, 0, len(value)), value...), true, nil
}

// seekKey reports whether a key exists, and then leaves the iterator at it. filtered says to check the Bloom filters first.
func seekKey(it *pebble.Iterator, key []byte, filtered bool) bool {
	if filtered {
		return it.SeekPrefixGE(key) // a key is its own prefix
	}
	next := append(slices.Clip(key), 0) // without a limit, the seek would pass over any number of deleted rows
	return it.SeekGEWithLimit(key, next) == pebble.IterValid && bytes.Equal(it.Key(), key)
}

// take returns an idle iterator or nil, and the current count of discards, which the caller passes to put.
func (p *probes) take(t *table, shard int) (it io.Closer, discards int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[t.id]
	if len(idle) == 0 {
		return nil, p.discards
	}
	last := len(idle) - 1
	if i := slices.IndexFunc(idle, func(p idleProbe) bool { return p.shard == shard }); i >= 0 {
		idle[i], idle[last] = idle[last], idle[i]
	}
	p.idle[t.id] = idle[:last]
	return idle[last].it, p.discards
}

// makeRoom removes and returns the idle iterators of some other state, if t would be one state too many.
func (p *probes) makeRoom(t *table) []idleProbe {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.idle[t.id]; known || len(p.idle) < maxProbedStates {
		return nil
	}
	for id, idle := range p.idle { // order: any will do
		delete(p.idle, id)
		return idle
	}
	return nil
}

// put keeps an iterator, unless discard has been called since take.
func (p *probes) put(t *table, it idleProbe, discards int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if discards != p.discards || p.superseded.Load() {
		return false
	}
	if p.idle == nil {
		p.idle = map[uint64][]idleProbe{}
	}
	p.idle[t.id] = append(p.idle[t.id], it)
	return true
}

// discard closes the idle iterators, and those in use when they come back. Each keeps Pebble from deleting the memtables
// and files that existed when it was opened.
func (p *probes) discard() {
	p.mu.Lock()
	idle := p.idle
	p.idle, p.discards = nil, p.discards+1
	p.mu.Unlock()
	for _, ofState := range idle { // order: they are independent
		closeProbes(ofState)
	}
}

func closeProbes(idle []idleProbe) {
	for _, probe := range idle {
		_ = probe.it.Close() // probe has reported its errors
	}
}
