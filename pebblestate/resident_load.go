package pebblestate

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"runtime"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
)

const (
	// loadedPerMiss is how many bytes of a shard's tables one read pays for. Loading them takes about as long as a read
	// that finds nothing in the processor's caches.
	loadedPerMiss = 768
	// failedLoadDelay multiplies the reads after which a shard is tried again, if its rows could not be kept.
	failedLoadDelay = 8
	// maxMissedBytes bounds the writes that wait for the load of a shard.
	maxMissedBytes = 1 << 20
)

// missedWrites are copies of what commits write to a shard while it is being loaded.
type missedWrites struct {
	commits []missedCommit
	bytes   int
	lost    bool // they are incomplete
}

type missedCommit struct {
	number uint64 // of its version
	writes []state.Write
}

func (m *missedWrites) add(number uint64, writes []state.Write) {
	for i := range writes {
		m.bytes += len(writes[i].Key) + len(writes[i].Value) + rowSize
	}
	if m.lost || m.bytes > maxMissedBytes {
		m.commits, m.lost = nil, true
		return
	}
	copies := make([]state.Write, len(writes))
	for i, w := range writes {
		copies[i] = state.Write{Op: w.Op, Key: bytes.Clone(w.Key), Value: bytes.Clone(w.Value)}
	}
	m.commits = append(m.commits, missedCommit{number, copies})
}

// room returns how much a load may take. The last eighth of the limit lets the resident shards grow.
func (r *residency) room() int64 { return r.limit - r.limit/8 - r.used.Load() }

// loadShards makes the shards resident whose reads have paid for that. It stops when a backlog begins.
func (db *DB) loadShards(ctx context.Context) error {
	v := db.current.Load() // only its states are used, so it needs no reference
	if v == nil {
		return ErrClosed
	}
	for _, name := range slices.Sorted(maps.Keys(v.states)) {
		t := v.states[name]
		if !t.cache.wanted.Swap(false) || v.placement.remote(name) {
			continue
		}
		for shard := range t.cache.shards {
			if db.upkeep.backlogEnd.Load() == endless {
				t.cache.want()
				return nil
			}
			if err := cmp.Or(ctx.Err(), db.loadIfPaid(ctx, name, t, shard)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (db *DB) loadIfPaid(ctx context.Context, name string, t *table, shard int) error {
	s := &t.cache.shards[shard]
	s.mu.Lock()
	due, misses := s.isDue(), s.misses
	s.mu.Unlock()
	if !due {
		return nil
	}
	prefix := appendShard(slices.Clone(t.prefix), shard)
	size, err := db.sizeOnDisk(prefix)
	if err != nil {
		return err
	}
	next := max(int(size.Bytes/loadedPerMiss), 2*misses)
	if size.Bytes <= min(int64(misses)*loadedPerMiss, db.residency.room()) {
		defer runtime.Gosched() // a batch may be waiting for this core
		loaded, err := db.loadShard(ctx, name, t, shard)
		if err != nil || loaded {
			return err
		}
		next = failedLoadDelay * misses
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due = next
	return nil
}

// loadShard reads a shard while commits continue, and then catches up with those.
func (db *DB) loadShard(ctx context.Context, name string, t *table, shard int) (loaded bool, err error) {
	s, missed := &t.cache.shards[shard], new(missedWrites)
	s.mu.Lock()
	s.loading = missed
	s.mu.Unlock()
	rows, asOf, err := db.readShard(ctx, t, shard)

	// Without a commit under way, each one has either been read or been missed.
	db.writing.Lock()
	defer db.writing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loading = nil
	if err != nil || rows == nil || missed.lost {
		return false, err
	}
	// Close ends the upkeep before it takes the current version away.
	if now := db.current.Load().states[name]; now == nil || now.cache != t.cache {
		return false, nil
	}
	for _, c := range missed.commits {
		if c.number <= asOf {
			continue
		}
		if !rows.apply(db.residency.merge, c.writes) {
			return false, nil
		}
	}
	if n := len(missed.commits); n > 0 {
		asOf = max(asOf, missed.commits[n-1].number)
	}
	if rows.bytes > db.residency.room() { // commits may have let other shards grow
		return false, nil
	}
	db.residency.used.Add(rows.bytes)
	s.resident, s.rows, s.asOf, s.due = true, *rows, asOf, s.misses
	s.forgetValues(t.cache.budget)
	return true, nil
}

// readShard returns the rows of a shard in the current version, and the number of that. They are nil if they do not
// fit.
func (db *DB) readShard(ctx context.Context, t *table, shard int) (_ *sortedRows, number uint64, _ error) {
	v, err := db.acquire()
	if err != nil {
		return nil, 0, err
	}
	defer db.release(v)
	prefix := appendShard(slices.Clone(t.prefix), shard)
	it, err := snapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
	if err != nil {
		return nil, 0, db.failedRead(err)
	}
	rows, room := new(sortedRows), db.residency.room()
	for valid := it.First(); valid; valid = it.Next() {
		key := it.Key()[len(prefix):]
		value, err := it.ValueAndErr()
		if err != nil || !rows.takes(key, value) || rows.bytes > room {
			rows = nil
			break
		}
		rows.add(key, value)
	}
	// A row that cannot be read is reported to the batch that needs it.
	if it.Close() != nil {
		rows = nil
	}
	return rows, v.number, nil
}
