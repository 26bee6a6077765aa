package pebblestate

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// A follower has no write sets, only the operations of Pebble that the journal holds. This file finds the keys of the
// changed rows in those.

const (
	// collectedBytes limits the keys that are collected for one state.
	collectedBytes = 8 << 20
	sliceBytes     = 24
	shardBytes     = 2 // see appendShard
)

// Written is what a journal has changed in one state of a follower's store.
type Written struct {
	// Keys were written or deleted. They are in no order, and may repeat.
	Keys [][]byte
	// Unknown says that any row may have changed. Keys is then empty.
	Unknown bool
}

// keyCollector collects the changed keys of some states. db.writing guards it.
type keyCollector struct {
	db     *DB
	states []*collectedState
}

type collectedState struct {
	Written
	name      string
	schemaKey []byte
	prefix    []byte // nil if the state does not exist yet
	bytes     int
}

// CollectKeys notes what Follow and Lead write to some states, until finish is called. finish returns the result by
// state, and the txid that readers see by then.
func CollectKeys(db *DB, states []string) (finish func() (batch.Txid, map[string]Written)) {
	db.writing.Lock()
	defer db.writing.Unlock()
	c := &keyCollector{db: db}
	if current := db.current.Load(); current != nil && len(states) > 0 {
		for _, name := range states {
			s := &collectedState{name: name, schemaKey: stateKey(name)}
			if t := current.states[name]; t != nil {
				s.prefix = t.prefix
			}
			c.states = append(c.states, s)
		}
		db.journal.collector = c
	}
	return c.finish
}

func (c *keyCollector) finish() (batch.Txid, map[string]Written) {
	c.db.writing.Lock()
	defer c.db.writing.Unlock()
	c.db.journal.collector = nil
	written := map[string]Written{}
	for _, s := range c.states {
		written[s.name] = s.Written
	}
	return c.db.rec.committed.txid, written
}

// collectBatch is called before a batch is applied. c may be nil.
func collectBatch(c *keyCollector, b *pebble.Batch) error {
	if c == nil {
		return nil
	}
	for r := b.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return err
		}
		if err := c.add(kind, key, value); err != nil {
			return err
		}
	}
}

// addParts is called before the stored parts of a large write are applied. c may be nil.
func (c *keyCollector) addParts() error {
	if c == nil {
		return nil
	}
	return c.db.emitParts(c.add)
}

func (c *keyCollector) add(kind pebble.InternalKeyKind, key, value []byte) error {
	for _, s := range c.states {
		switch {
		case bytes.Equal(key, keyPlan), bytes.Equal(key, s.schemaKey):
			s.Written = Written{Unknown: true}
		case s.Unknown, s.prefix == nil:
		case kind == pebble.InternalKeyKindRangeDelete:
			if err := c.addRange(s, key, value); err != nil {
				return err
			}
		case bytes.HasPrefix(key, s.prefix):
			s.addRow(key)
		}
	}
	return nil
}

// addRange adds the stored rows that a range deletion removes. Those that are not stored yet have been added as writes.
func (c *keyCollector) addRange(s *collectedState, from, to []byte) error {
	if bytes.Compare(from, s.prefix) < 0 {
		from = s.prefix
	}
	if end := enc.PrefixEnd(s.prefix); bytes.Compare(to, end) > 0 {
		to = end
	}
	if bytes.Compare(from, to) >= 0 {
		return nil
	}
	it, err := pebbleOf(c.db).NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return c.db.failedRead(err)
	}
	for it.First(); it.Valid() && !s.Unknown; it.Next() {
		s.addRow(it.Key())
	}
	return c.db.closed(it, nil)
}

// addRow collects the key of a row, given its full Pebble key.
func (s *collectedState) addRow(stored []byte) {
	key := stored[len(s.prefix)+shardBytes:]
	s.bytes += len(key) + sliceBytes
	if s.bytes > collectedBytes {
		s.Written = Written{Unknown: true}
		return
	}
	s.Keys = append(s.Keys, bytes.Clone(key))
}
