package pebblestate

import (
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/state"
)

// whole returns the complete value for a stored one. If that refers to long lists, whole reads and inserts their
// chunks.
func (db *DB) whole(v *version, t *table, stored []byte) ([]byte, error) {
	// The store of a cluster's slot has only the names of its states.
	if s := &t.schema; !longlist.IsRef(stored) || s.Kind != "aggregate" && len(s.Key) > 0 {
		return stored, nil
	}
	chunks := v.states[t.schema.Name+longlist.StateSuffix]
	if chunks == nil && t.schema.Kind != "aggregate" {
		return stored, nil // not a state of windows
	}
	ref, err := longlist.Parse(stored)
	if err != nil {
		return nil, err
	}
	return ref.Whole(func(key []byte) ([]byte, bool, error) {
		if chunks == nil {
			return nil, false, nil
		}
		return db.get(v, chunks, state.ShardOf(key, db.format.Shards), key)
	})
}
