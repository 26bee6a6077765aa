package state

import (
	"bytes"
	"iter"
	"slices"
)

// Spilled holds the writes of a WriteSet that does not fit in memory. It is safe for concurrent use, and can be read
// until its batch has committed.
type Spilled interface {
	// Pieces yields the writes of a shard in key order, some at a time. An error ends the iteration.
	Pieces(shard int) iter.Seq2[[]Write, error]
	// Find returns the write of a key in a shard, if there is one.
	Find(shard int, key []byte) (w Write, found bool, err error)
	// Size returns the number of writes, and the bytes of their keys and values.
	Size() (writes, bytes int64)
}

// Pieces yields the writes of a shard in key order, whether they are in memory or spilled. No piece is empty. An error
// ends the iteration.
func (s *WriteSet) Pieces(shard int) iter.Seq2[[]Write, error] {
	return func(yield func([]Write, error) bool) {
		if s.Spilled != nil {
			s.Spilled.Pieces(shard)(yield)
		} else if len(s.Shards[shard]) > 0 {
			yield(s.Shards[shard], nil)
		}
	}
}

// Find returns the write of a key, whether it is in memory or spilled.
func (s *WriteSet) Find(key []byte) (w Write, found bool, err error) {
	if len(s.Shards) == 0 {
		return w, false, nil
	}
	shard := ShardOf(key, len(s.Shards))
	if s.Spilled != nil {
		return s.Spilled.Find(shard, key)
	}
	writes := s.Shards[shard]
	if i, ok := slices.BinarySearchFunc(writes, key, func(w Write, key []byte) int { return bytes.Compare(w.Key, key) }); ok {
		return writes[i], true, nil
	}
	return w, false, nil
}
