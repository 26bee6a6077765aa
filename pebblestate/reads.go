package pebblestate

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// This file serves readers that may pause for a long time, such as the clients of ad hoc queries. They hold no iterator
// meanwhile, because each keeps Pebble from freeing the memtables and files that existed when it was opened.

// layouts numbers the layouts of all databases of the process.
var layouts atomic.Uint64

// LayoutOf returns a number that two snapshots share only if they have the same states, with the same schemas and in
// the same place, and the same stored plan.
func LayoutOf(s *Snapshot) uint64 { return s.v.layout }

// layoutAfter returns the layout of a version. old is the previous version, or nil.
func layoutAfter(old, v *version, planWritten bool) uint64 {
	if old != nil && !planWritten && old.placement.Seeded == v.placement.Seeded && sameStates(old.states, v.states) {
		return old.layout
	}
	return layouts.Add(1)
}

// sameStates compares the states of two versions. Most commits reuse the same map, whose entries then need not be
// compared.
func sameStates(a, b map[string]*table) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer() || maps.Equal(a, b)
}

// InSlots reports whether the slots of a cluster hold the rows of a state, so that each read is a request to them.
func InSlots(s *Snapshot, name string) bool { return s.v.placement.remote(name) }

// ScanDetached is like Snapshot.Scan, but holds no open iterator while it yields. If ahead is not nil, the scan reads
// fewer rows in advance, and keeps *ahead set to their size in bytes.
func ScanDetached(ctx context.Context, s *Snapshot, name string, from, to []byte, ahead *int) iter.Seq2[Row, error] {
	return s.scan(ctx, name, from, to, true, ahead)
}

// ReadStored passes the rows of a state that is not InSlots to take, shard by shard, which is several times as fast as
// a Scan. The arguments of take are valid only during the call, which must not wait.
//
// Pass a nil position to start. When take returns false, ReadStored returns the position from which another call
// continues. At the end of the state it returns nil. To read the last row again, remove the position's last byte.
func ReadStored(s *Snapshot, name string, position []byte, take func(key, value []byte) bool) (next []byte, _ error) {
	if err := s.checkLocal(name); err != nil {
		return nil, err
	}
	t := s.v.states[name]
	if t == nil {
		return nil, nil
	}
	if position == nil {
		position = t.prefix
	}
	return readBetween(s, t, position, enc.PrefixEnd(t.prefix), take)
}

// ReadShard is like ReadStored for all rows of one shard. It ends early if take returns false.
func ReadShard(s *Snapshot, name string, shard int, take func(key, value []byte) bool) error {
	if err := s.checkLocal(name); err != nil {
		return err
	}
	t := s.v.states[name]
	if t == nil {
		return nil
	}
	prefix := appendShard(slices.Clip(t.prefix), shard)
	_, err := readBetween(s, t, prefix, enc.PrefixEnd(prefix), take)
	return err
}

// readBetween is ReadStored for a range of Pebble's keys.
func readBetween(s *Snapshot, t *table, from, to []byte, take func(key, value []byte) bool) (next []byte, _ error) {
	it, err := rowSnapshotOf(s.v).NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return nil, s.db.failedRead(err)
	}
	defer it.Close() //nolint:errcheck // it only repeats it.Error
	lead := len(appendShard(slices.Clip(t.prefix), 0))
	for valid := it.First(); valid; valid = it.Next() {
		var value []byte
		if value, err = s.db.whole(s.v, t, it.Value()); err != nil {
			break
		}
		if !take(it.Key()[lead:], value) {
			next = append(slices.Clone(it.Key()), 0)
			break
		}
	}
	noteScan(s.db, t.prefix, it)
	return next, s.db.failedRead(cmp.Or(err, it.Error()))
}
