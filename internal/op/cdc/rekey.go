package cdc

import (
	"bytes"
	"cmp"

	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/state"
)

// StoredKeys reads what a table has stored about its row keys, for an upgrade.
type StoredKeys struct {
	read    func(key []byte) (val []byte, ok bool, err error)
	headers [][]byte
}

// NewStoredKeys returns the StoredKeys of a table whose key has the given number of columns. read gets a row of its
// States.Positions.
func NewStoredKeys(columns, shards int, read func(key []byte) (val []byte, ok bool, err error)) *StoredKeys {
	return &StoredKeys{read, headerKeys(columns, shards)}
}

// Own returns the row of the positions that a stored key needs in any shard, or nil if it needs none.
func (s *StoredKeys) Own(key []byte) ([]byte, error) {
	own, err := found(s.read(key))
	if own != nil || err != nil {
		return own, err
	}
	b, err := found(s.read(s.headers[state.ShardOf(key, len(s.headers))]))
	if err != nil {
		return nil, err
	}
	h, err := readHeader(b)
	return h.common, err
}

// LogOf returns the debezium.Position.Log in a row of the positions. isLive is false if the row stands for no row of the
// table.
func (s *StoredKeys) LogOf(key, val []byte) (log int64, isLive bool, _ error) {
	if bytes.Equal(key, s.headers[state.ShardOf(key, len(s.headers))]) {
		h, err := readHeader(val)
		if err != nil || h.common == nil {
			return 0, false, err
		}
		val = h.common
	}
	var k keyState
	err := k.read(val)
	return k.position.Log, k.live, err
}

// Compare orders two stored keys by their last events. It returns 0 if their order is not known.
func (s *StoredKeys) Compare(a, b []byte) (int, error) {
	p, errA := s.position(a)
	q, errB := s.position(b)
	switch {
	case errA != nil || errB != nil:
		return 0, cmp.Or(errA, errB)
	case debezium.Precedes(p, q, 0):
		return -1, nil
	case debezium.Precedes(q, p, 0):
		return 1, nil
	}
	return 0, nil
}

func (s *StoredKeys) position(key []byte) (debezium.Position, error) {
	var k keyState
	b, err := s.Own(key)
	if b != nil && err == nil {
		err = k.read(b)
	}
	return k.position, err
}
