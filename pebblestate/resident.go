package pebblestate

import (
	"context"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// loadShards loads into memory the shards that are read often enough to justify it. States without lookups are loaded
// only if all is set, and only until a backlog begins.
func (db *DB) loadShards(ctx context.Context, all bool) error {
	v := db.current.Load() // only its states are used, so it needs no reference
	if v == nil {
		return ErrClosed
	}
	before := db.residency.Used()
	for _, name := range slices.Sorted(maps.Keys(v.states)) {
		t := v.states[name]
		if v.placement.remote(name) || !all && !t.cache.HasLookups() {
			continue
		}
		interrupted := func() bool { return db.upkeep.InBacklog() && !t.cache.HasLookups() }
		if err := t.cache.LoadShards(ctx, storedState{db, name, t}, interrupted); err != nil {
			return err
		}
	}
	if used := db.residency.Used(); used > before {
		db.opts.Logger.Trace("loaded resident shards", "total_bytes", used)
	}
	return nil
}

// evictUnused evicts the resident shards of the states that a version no longer has.
func (db *DB) evictUnused(before, after *version) {
	if before.layout == after.layout || db.residency.Used() == 0 {
		return
	}
	for _, c := range unusedCaches(before.states, after.states) {
		c.EvictResident()
	}
}

// storedState implements cache.Stored.
type storedState struct {
	db    *DB
	name  string
	table *table
}

func (s storedState) prefix(shard int) []byte {
	return appendShard(slices.Clone(s.table.prefix), shard)
}

func (s storedState) Bytes() int64 {
	size, _ := s.db.sizeOnDisk(s.table.prefix) // reads and writes report a failure of the database
	return size.Bytes
}

func (s storedState) ShardBytes(shard int) (int64, error) {
	size, err := s.db.sizeOnDisk(s.prefix(shard))
	return size.Bytes, err
}

func (s storedState) ReadShard(ctx context.Context, shard int, take func(key, value []byte) bool) (uint64, bool, error) {
	v, err := s.db.acquire()
	if err != nil {
		return 0, false, err
	}
	defer s.db.release(v)
	complete, err := s.db.readShard(ctx, v, s.table, shard, take)
	return v.number, complete, err
}

// readShard passes the stored rows of a shard to take until that returns false, and reports whether all were taken.
func (db *DB) readShard(ctx context.Context, v *version, t *table, shard int, take func(key, value []byte) bool) (bool, error) {
	prefix := appendShard(slices.Clone(t.prefix), shard)
	it, err := rowSnapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
	if err != nil {
		return false, db.failedRead(err)
	}
	complete := true
	for valid := it.First(); valid; valid = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil || !take(it.Key()[len(prefix):], value) {
			complete = false
			break
		}
	}
	// A row that cannot be read is reported to the batch that needs it.
	if it.Close() != nil {
		complete = false
	}
	return complete, nil
}

func (s storedState) HoldCommits() (inUse bool, release func()) {
	s.db.writing.Lock()
	// Close ends the upkeep before it takes the current version away.
	now := s.db.current.Load().states[s.name]
	return now != nil && now.cache == s.table.cache, s.db.writing.Unlock
}
