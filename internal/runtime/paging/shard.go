package paging

import (
	"bytes"
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
)

// Batch is what pages need to know about a batch.
type Batch struct {
	Txid      batch.Txid
	Committed batch.Txid // no batch up to this one is in flight
	Epoch     batch.Epoch
	Now       int64 // the operator's clock
	// Erases says that the batch deletes keys on request. It then leaves no earlier value of any key in the shard.
	Erases bool
	Space  *spill.Space
}

// Store is one shard of an operator's state in one batch. It reads the rows as the previous batch has left them. All
// keys and values stay valid until the shard is finished.
type Store interface {
	// Get reads a row.
	Get(ctx context.Context, key []byte) (row []byte, ok bool, err error)
	// Scan yields the rows with from <= key < to.
	Scan(ctx context.Context, from, to []byte) Rows
	// IsCommitted reports whether no batch in flight has written to the shard.
	IsCommitted() bool
	// EachKey calls f with each key that has deltas.
	EachKey(f func(key []byte)) error
	// Put writes a row, or deletes it if row is nil. It keeps both arguments.
	Put(key, row []byte) error
	// MoveTimer changes the timer of a row.
	MoveTimer(key []byte, was, now int64)
}

// Shard is the pages of one shard while a batch changes them. After Begin, the caller takes each entry that Next
// returns, and passes it to either Keep or Remove. It then calls Save. A Shard can be used again after Close, and keeps
// its buffers. The zero value has no entries and takes none.
type Shard struct {
	shardBatch
	found   sortedEntries
	fresh   newEntries
	hashes  []uint64 // of the keys that have deltas
	decoded []Entry  // the current page
	buf     []byte
}

type shardBatch struct {
	Batch
	state  *State
	store  Store
	number int

	headKey      []byte
	directoryKey []byte // nil unless the shard can have runs

	stored     []byte // the row of the head before the batch, or nil
	was, head  head
	limit      int64 // the memory for the index; 0 if the batch adds no entries
	overflowed bool  // the index has lacked room for a key
	change
	written   int64 // the bytes of the new pages
	otherWake int64 // the earliest timer of the pages that are not in the change
}

// Begin finds the entries of a shard that have deltas, that are due, or that must move.
func (s *Shard) Begin(ctx context.Context, b Batch, st *State, number int, store Store) error {
	s.shardBatch = shardBatch{Batch: b, state: st, store: store, number: number, headKey: st.heads[number], otherWake: never}
	s.limit = st.limit
	s.found.begin(b.Space)
	if err := s.readHead(ctx); err != nil {
		return err
	}
	if err := s.findInPages(ctx); err != nil {
		return err
	}
	s.found.sort()
	return nil
}

// Close releases the memory of the batch.
func (s *Shard) Close() {
	s.found.close()
	s.fresh.reset()
	clear(s.decoded[:cap(s.decoded)])
	s.shardBatch = shardBatch{}
}

// BufferBytes returns about how much memory a closed shard keeps.
func (s *Shard) BufferBytes() int {
	return heldEntryBytes*cap(s.found.held) + cap(s.fresh.data) + newEntryBytes*cap(s.fresh.entries) + 8*cap(s.hashes)
}

// TimerKeys returns the keys whose timers belong to the pages. The operator must not be called for them.
func (s *Shard) TimerKeys() (head, directory []byte) { return s.headKey, s.directoryKey }

// Found returns the number of entries that Begin has found.
func (s *Shard) Found() int { return s.found.count }

// Peek returns the entry that Next will return, or nil. The entries come in key order. Their keys need not have
// deltas, and their timers need not be due.
func (s *Shard) Peek() *Entry { return s.found.peek() }

// Next returns the next entry, which is valid until the next call. If the entries end early, the batch's spill.Space has
// an error.
func (s *Shard) Next() *Entry { return s.found.pop() }

// MayHaveRows reports whether a key without an entry can have a row.
func (s *Shard) MayHaveRows() bool { return s.state == nil || s.was.mayHaveRows() }

// CountRow notes that the batch has created the row of a key, for which n is 1, or has deleted it, for which n is -1.
func (s *Shard) CountRow(key []byte, n int64) {
	if s.head.uncounted == nil || bytes.Compare(key, s.head.uncounted) < 0 {
		s.head.rows += n
	}
}

// Keep keeps an entry as it is. If it returns false, the entry is removed and the caller must give the key a row.
func (s *Shard) Keep(e *Entry) (bool, error) {
	if e.place == unplaced {
		return s.Add(e.Key, e.Value, e.Wake)
	}
	page, position := splitPlace(uint32(e.place))
	after := &s.pages[page].after
	after.live |= 1 << position
	after.wake = min(after.wake, e.Wake)
	return true, nil
}

// Remove removes an entry.
func (s *Shard) Remove(e *Entry) {
	if e.place != unplaced {
		s.noteEntry(e.Key, int(e.place))
		s.head.entries--
	}
}

// noteEntry notes that the batch adds or removes the entry at a place.
func (s *Shard) noteEntry(key []byte, place int) {
	s.entries = append(s.entries, s.state.sizes.hash(key)|uint64(place))
}

// Add adds a copy of an entry for a key that has neither an entry nor a row. If it returns false, the caller must give
// the key a row instead.
func (s *Shard) Add(key, val []byte, wake int64) (bool, error) {
	if s.limit == 0 || wake == plan.NoWake || 2*(len(key)+len(val)) > s.state.sizes.Page {
		return false, nil
	}
	if s.indexCost()+entryCost > s.limit {
		s.overflowed = true
		return false, nil
	}
	return true, s.add(key, val, wake)
}

// OverflowsFirst reports whether this is the first shard of its State in which the index has lacked room for a key.
func (s *Shard) OverflowsFirst() bool { return s.overflowed && !s.state.overflowed.Swap(true) }

func (s *Shard) add(key, val []byte, wake int64) error {
	s.fresh.add(key, val, wake)
	if len(s.fresh.data) < s.state.sizes.Chunk {
		return nil
	}
	return s.writePages(false)
}

// indexCost returns the memory that the index needs, at most, for the entries so far.
func (s *Shard) indexCost() int64 {
	return (s.head.entries+int64(len(s.fresh.entries)))*entryCost + s.head.pages*pageCost
}
