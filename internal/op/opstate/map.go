package opstate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
)

// Map is an ordered map that belongs to one key of an operator. Its first entries, the head, are stored in the key's
// value, so a small map costs no further read or write. The others, the tail, are rows of the operator's index, and are
// inserted without a read. Reads of the tail start at a stored bound between the two, so they need not skip the deleted
// rows before it.
//
// Either all entries have values (Set, Delete), or all have counts (Add). A Map copies what it keeps. What it returns is
// valid until the next Open. It must not be changed during an iteration. Errors go to the index.
type Map struct {
	// Order is nil for the order of bytes.
	Order Order
	// Counted says that the entries have counts.
	Counted bool
	// Keep is the number of entries that the head has at least, if there are so many.
	Keep int
	// Truncated drops the entries after the first Keep.
	Truncated bool
	// Spare, if not zero, replaces the usual number of entries that Save leaves in the head beyond Keep.
	Spare int
	// ExtraBytes lets Save leave so many more bytes in the head than usual.
	ExtraBytes int

	tail  *index.Rows
	id    []byte // precedes each row of the tail
	head  []Entry
	bound []byte // the keys of the head are less, those of the tail are not; nil if there is no tail
	row   []byte
	page  []byte
	added int // bytes that the head has taken since it was last measured
}

// Entry is an entry of a Map.
type Entry struct {
	Key, Value []byte
	Count      int64
}

// Beyond Map.Keep, the head has at most so many entries and bytes when it is saved.
const (
	spareEntries = 32
	spareBytes   = 2 << 10
)

// savedMark sets a saved map apart from the root of a B-tree of release 7c4376b5.
const savedMark = 2

// Open loads the map from what Save has returned, and keeps a reference to those bytes. id tells the maps of one key
// apart.
func (m *Map) Open(x *index.Index, id int, saved []byte) {
	m.tail, m.id = x.Part(0), binary.AppendUvarint(m.id[:0], uint64(id))
	m.head = m.head[:0]
	m.bound = nil
	m.page = m.page[:0]
	m.added = 0
	if len(saved) == 0 {
		return
	}
	m.pin(len(saved))
	r := enc.NewReader(saved[1:])
	for m.bound = r.Nullable(); len(r.Rest()) > 0 && r.Err() == nil; {
		if m.Counted {
			m.head = append(m.head, Entry{Key: r.Bytes(), Count: r.Varint()})
		} else {
			m.head = append(m.head, Entry{Key: r.Bytes(), Value: r.Bytes()})
		}
	}
	if saved[0] != savedMark || r.Err() != nil {
		m.head, m.bound = m.head[:0], nil
		x.Fail(Corrupt(enc.ErrMalformed))
	}
}

// Save appends the head to dst, and nothing if the map is empty.
func (m *Map) Save(dst []byte) []byte {
	keep := max(m.Keep, 1)
	if m.bound != nil && len(m.head) < keep {
		m.promote(keep + spareEntries/4)
	}
	if len(m.head) == 0 {
		return dst
	}
	for n, size := keep, 0; n < len(m.head); n++ {
		size += len(m.head[n].Key) + len(m.head[n].Value)
		if size > spareBytes+m.ExtraBytes || n == keep+cmp.Or(m.Spare, spareEntries) {
			m.demote(n)
		}
	}
	dst = enc.AppendNullable(append(dst, savedMark), m.bound)
	for i := range m.head {
		e := &m.head[i]
		if m.Counted {
			dst = enc.AppendVarint(enc.AppendBytes(dst, e.Key), e.Count)
		} else {
			dst = enc.AppendBytes(enc.AppendBytes(dst, e.Key), e.Value)
		}
	}
	return dst
}

// AppendSaved is Save with the length in front.
func (m *Map) AppendSaved(dst []byte) []byte {
	at := len(dst)
	dst = m.Save(dst)
	var length [binary.MaxVarintLen64]byte
	return slices.Insert(dst, at, binary.AppendUvarint(length[:0], uint64(len(dst)-at))...)
}

// demote moves the head's entries from position n on to the tail.
func (m *Map) demote(n int) {
	for _, e := range m.head[n:] {
		if m.Counted {
			m.tail.Add(m.rowOf(e.Key), e.Count)
		} else {
			m.tail.Set(m.rowOf(e.Key), e.Value)
		}
	}
	m.head, m.bound = m.head[:n], m.head[n].Key
}

// promote moves entries from the tail to the head until the head has n entries.
func (m *Map) promote(n int) {
	from := m.bound
	m.bound = nil
	for e := range m.scan(from) {
		if len(m.head) == n {
			m.bound = e.Key
			return
		}
		m.head = append(m.head, e)
		m.tail.Delete(m.rowOf(e.Key))
		if !m.grew(e) {
			return
		}
	}
}

// measureBytes is the growth after which the head is measured. A smaller head is not accounted for.
const measureBytes = 256 << 10

// grew is called with each entry that the head takes. The head cannot spill, so it reports false once the batch is refused.
func (m *Map) grew(e Entry) bool {
	m.added += len(e.Key) + len(e.Value)
	if m.added < measureBytes {
		return true
	}
	size := 0
	for i := range m.head {
		size += len(m.head[i].Key) + len(m.head[i].Value)
	}
	m.added = 0
	return m.pin(size)
}

func (m *Map) pin(size int) bool {
	x := m.tail.Index()
	if size < measureBytes || x.Pin == nil {
		return true
	}
	err := x.Pin(size)
	x.Fail(err)
	return err == nil
}

// Pages are replaced when they are full, so that the garbage collector frees those that nothing refers to.
const minPage, maxPage = 1 << 10, 32 << 10

func (m *Map) copy(b []byte) []byte {
	if m.page == nil || cap(m.page)-len(m.page) < len(b) {
		m.page = make([]byte, 0, max(min(2*cap(m.page), maxPage), minPage, len(b)))
	}
	m.page = append(m.page, b...)
	return slices.Clip(m.page[len(m.page)-len(b):])
}

// startOf returns bytes that come after the rows of all lesser keys, and not after that of the key.
func (m *Map) startOf(key []byte) []byte {
	m.row = append(m.row[:0], m.id...)
	if m.Order != nil {
		m.row = m.Order.AppendSortKey(m.row, key)
	}
	m.row = append(m.row, key...)
	return m.row
}

// rowOf returns the row of a key in the tail, which is valid until the next call.
func (m *Map) rowOf(key []byte) []byte {
	m.startOf(key)
	if m.Order != nil {
		m.row = binary.BigEndian.AppendUint32(m.row, uint32(len(m.row)-len(key)))
	}
	return m.row
}

// entryOf copies a row of the tail.
func (m *Map) entryOf(row, value []byte) Entry {
	start := len(m.id)
	if m.Order != nil {
		row, start = row[:len(row)-4], int(binary.BigEndian.Uint32(row[len(row)-4:]))
	}
	if !m.Counted {
		return Entry{Key: m.copy(row[start:]), Value: m.copy(value)}
	}
	return Entry{Key: m.copy(row[start:]), Count: index.Weight(value)}
}

func (m *Map) checked(count int64) int64 {
	if count < 0 {
		m.tail.Index().Fail(index.ErrNotInserted)
	}
	return count
}

func (m *Map) compare(a, b []byte) int {
	if m.Order == nil {
		return bytes.Compare(a, b)
	}
	return m.Order.Compare(a, b)
}

// InTail reports whether a key belongs to the tail, so that reading it reads the index.
func (m *Map) InTail(key []byte) bool { return m.bound != nil && m.compare(key, m.bound) >= 0 }

// find returns the position of a key in the head.
func (m *Map) find(key []byte) (int, bool) {
	if n := len(m.head); n == 0 || m.compare(m.head[n-1].Key, key) < 0 {
		return n, false
	}
	return slices.BinarySearchFunc(m.head, key, func(e Entry, key []byte) int { return m.compare(e.Key, key) })
}

func (m *Map) insert(at int, e Entry) {
	if m.Truncated && at >= m.Keep {
		return
	}
	e.Key = m.copy(e.Key)
	m.head = slices.Insert(m.head, at, e)
	switch {
	case m.Truncated:
		m.head = m.head[:min(len(m.head), m.Keep)]
	case len(m.head) > m.Keep+4*spareEntries:
		m.demote(m.Keep + spareEntries)
	}
	m.grew(e)
}

// Get returns the value of a key.
func (m *Map) Get(key []byte) (value []byte, ok bool) {
	if m.InTail(key) {
		if value, ok = m.tail.Get(m.rowOf(key)); ok {
			value = m.copy(value)
		}
		return value, ok
	}
	if i, found := m.find(key); found {
		return m.head[i].Value, true
	}
	return nil, false
}

// Set sets the value of a key.
func (m *Map) Set(key, value []byte) {
	if m.InTail(key) {
		m.tail.Set(m.rowOf(key), value)
	} else if i, found := m.find(key); found {
		m.head[i].Value = m.copy(value)
	} else {
		m.insert(i, Entry{Key: key, Value: m.copy(value)})
	}
}

// Delete removes a key that has a value, if it exists.
func (m *Map) Delete(key []byte) {
	if m.InTail(key) {
		m.tail.Delete(m.rowOf(key))
	} else if i, found := m.find(key); found {
		m.head = slices.Delete(m.head, i, i+1)
	}
}

// Count returns the count of a key.
func (m *Map) Count(key []byte) int64 {
	if m.InTail(key) {
		return m.tail.Weight(m.rowOf(key))
	}
	if i, found := m.find(key); found {
		return m.head[i].Count
	}
	return 0
}

// Add adds to the count of a key, and removes the key if that becomes 0. A negative count is an error.
func (m *Map) Add(key []byte, n int64) {
	if m.InTail(key) {
		m.tail.Add(m.rowOf(key), n)
		return
	}
	switch i, found := m.find(key); {
	case !found && m.checked(n) > 0:
		m.insert(i, Entry{Key: key, Count: n})
	case found && m.checked(m.head[i].Count+n) > 0:
		m.head[i].Count += n
	case found:
		m.head = slices.Delete(m.head, i, i+1)
	}
}

// Front returns the first entry. It moves entries from the tail to an empty head, so it is as cheap when the first
// entries are deleted one by one.
func (m *Map) Front() (Entry, bool) {
	if len(m.head) == 0 && m.bound != nil {
		m.promote(max(spareEntries/4, 1))
	}
	if len(m.head) == 0 {
		return Entry{}, false
	}
	return m.head[0], true
}

// Empty reports whether the map has no entry.
func (m *Map) Empty() bool {
	_, found := m.Front()
	return !found
}

// Clear removes all entries.
func (m *Map) Clear() { m.DropFrom(nil) }

// DropFrom removes the entries whose keys are not less than start. A nil start is less than any key.
func (m *Map) DropFrom(start []byte) {
	n, from := m.locate(start)
	m.head = m.head[:n]
	if from == nil {
		return
	}
	for e := range m.scan(from) {
		m.tail.Delete(m.rowOf(e.Key))
	}
	if start == nil || !m.InTail(start) {
		m.bound = nil
	}
}

// locate returns where the keys from start on begin in the head and in the tail. from is nil if there is no tail.
func (m *Map) locate(start []byte) (n int, from []byte) {
	switch {
	case start == nil:
		return 0, m.bound
	case m.InTail(start):
		return len(m.head), start
	}
	n, _ = m.find(start)
	return n, m.bound
}

// All yields all entries in order.
func (m *Map) All() iter.Seq[Entry] { return m.From(nil) }

// From yields, in order, the entries whose keys are not less than start. A nil start is less than any key.
func (m *Map) From(start []byte) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		n, from := m.locate(start)
		for _, e := range m.head[n:] {
			m.tail.Index().Meter.Examine(1)
			if !yield(e) {
				return
			}
		}
		if from != nil {
			m.scan(from)(yield)
		}
	}
}

// scan yields the entries of the tail from a key on.
func (m *Map) scan(from []byte) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for row, value := range m.tail.Scan(m.id, m.startOf(from)) {
			if !yield(m.entryOf(row, value)) {
				return
			}
		}
	}
}

// Before yields, in descending order, the entries whose keys are less than end.
func (m *Map) Before(end []byte) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if m.InTail(end) {
			for row, value := range m.tail.Backward(m.id, m.startOf(end)) {
				if !yield(m.entryOf(row, value)) {
					return
				}
			}
		}
		n, _ := m.find(end)
		for _, e := range slices.Backward(m.head[:n]) {
			m.tail.Index().Meter.Examine(1)
			if !yield(e) {
				return
			}
		}
	}
}
