// Package indextest keeps the committed rows of an index in memory, for tests.
package indextest

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/state"
)

// Store holds the rows of one shard. The zero value is empty.
type Store struct {
	rows []state.Write // sorted
	// Moved counts the bytes that have been read and written.
	Moved int
}

// Index returns an index over the rows.
func (s *Store) Index() *index.Index { return &index.Index{Open: func() index.Cursor { return s }} }

// Len returns the number of rows.
func (s *Store) Len() int { return len(s.rows) }

func (s *Store) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(s.rows, key, func(w state.Write, key []byte) int { return bytes.Compare(w.Key, key) })
}

// Commit applies writes.
func (s *Store) Commit(writes []state.Write) {
	for _, w := range writes {
		s.Moved += len(w.Key) + len(w.Value)
		i, found := s.find(w.Key)
		if !found {
			s.rows = slices.Insert(s.rows, i, state.Write{})
		}
		if w.Op == state.Merge {
			w.Value = index.AppendWeight(nil, index.Weight(s.rows[i].Value)+index.Weight(w.Value))
		}
		s.rows[i] = w
		if w.Op == state.Delete {
			s.rows = slices.Delete(s.rows, i, i+1)
		}
	}
}

// Seek implements index.Cursor.
func (s *Store) Seek(_ int, from []byte) (key, value []byte, err error) {
	i, _ := s.find(from)
	return s.at(i)
}

// SeekBefore implements index.Cursor.
func (s *Store) SeekBefore(_ int, to []byte) (key, value []byte, err error) {
	i, _ := s.find(to)
	return s.at(i - 1)
}

func (s *Store) at(i int) (key, value []byte, err error) {
	if i < 0 || i == len(s.rows) {
		return nil, nil, nil
	}
	s.Moved += len(s.rows[i].Key) + len(s.rows[i].Value)
	return s.rows[i].Key, s.rows[i].Value, nil
}
