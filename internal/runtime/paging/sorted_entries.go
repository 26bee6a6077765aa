package paging

import (
	"encoding/binary"
	"math/bits"

	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// sortedEntries sorts the entries that a batch has found by their keys. They spill if memory is short, as when a drain
// makes all of them due.
type sortedEntries struct {
	count int

	held    []Entry
	bytes   int // the memory of the rows that they refer to
	account spill.Account
	order   []uint64 // the indices in held, once they are sorted
	next    int      // in order

	runs    []*spill.Run
	cursor  *spill.Cursor // nil unless spilled entries are left
	current Entry         // of the cursor
	popped  Entry         // the one before it
}

// heldEntryBytes covers an Entry, its place in the order and the spare room of both lists.
const heldEntryBytes = 96

func (s *sortedEntries) begin(space *spill.Space) { s.account = space.Account() }

// add adds an entry, unless it is a placeholder.
func (s *sortedEntries) add(e *Entry) {
	if e.isPlaceholder() {
		return
	}
	s.held = append(s.held, *e)
	s.count++
}

// hold notes that the latest entries keep a row with the given size in memory.
func (s *sortedEntries) hold(size int) {
	s.bytes += size
	if s.account.Over(s.bytes + heldEntryBytes*len(s.held)) {
		s.spill()
	}
}

// A spilled value begins with the timer and the place.
const spilledHeaderBytes = 8 + 4

func (s *sortedEntries) spill() {
	var buf []byte
	w := s.account.Space().NewWriter()
	for _, i := range s.sortHeld() {
		e := &s.held[i]
		buf = binary.LittleEndian.AppendUint64(buf[:0], uint64(e.Wake))
		buf = binary.LittleEndian.AppendUint32(buf, uint32(e.place))
		buf = append(buf, e.Value...)
		w.Add(0, spill.Entry{Key: e.Key, Value: buf})
	}
	s.runs = append(s.runs, w.Flush())
	s.dropHeld()
}

func (s *sortedEntries) dropHeld() {
	clear(s.held)
	s.held = s.held[:0]
	s.order = s.order[:0]
	s.bytes = 0
	s.account.Release()
}

func (s *sortedEntries) sortHeld() []uint64 {
	for i := range s.held {
		s.order = append(s.order, uint64(i))
	}
	index := uint64(1)<<bits.Len(uint(len(s.held))) - 1
	keysort.Sort(s.order, index, func(word uint64) []byte { return s.held[word&index].Key })
	for i := range s.order {
		s.order[i] &= index
	}
	return s.order
}

// sort ends the adding.
func (s *sortedEntries) sort() {
	if s.runs == nil {
		s.sortHeld()
		return
	}
	if len(s.held) > 0 {
		s.spill()
	}
	s.cursor = s.account.Space().Sorted(s.runs, 0)
	s.advance()
}

func (s *sortedEntries) advance() {
	if !s.cursor.Next() {
		s.cursor = nil
		spill.Free(s.runs...)
		return
	}
	val := s.cursor.Value
	s.current = Entry{
		Key:   s.cursor.Key,
		Value: val[spilledHeaderBytes:],
		Wake:  int64(binary.LittleEndian.Uint64(val)),
		place: int32(binary.LittleEndian.Uint32(val[8:])),
	}
}

func (s *sortedEntries) peek() *Entry {
	switch {
	case s.cursor != nil:
		return &s.current
	case s.next < len(s.order):
		return &s.held[s.order[s.next]]
	}
	return nil
}

func (s *sortedEntries) pop() *Entry {
	if s.cursor == nil {
		s.next++
		return &s.held[s.order[s.next-1]]
	}
	s.popped = s.current
	s.advance()
	return &s.popped
}

func (s *sortedEntries) close() {
	s.dropHeld()
	*s = sortedEntries{held: s.held, order: s.order}
}
