package updater

import (
	"bytes"
	"cmp"
	"iter"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/plan"
)

// Map is one of the ordered maps of the current key. Its keys are in the key encoding, and its values are never empty.
// Methods copy what they keep, and what they return is valid until the next call of a method.
//
// Changes go straight to the index, so a call reads what it has written. The undo log reverts those of a failed call.
//
// If the index fails or the batch is cancelled, a method panics, which ends the user's function. The executor then reports
// the cause, and not that function's failure.
type Map struct {
	mapRows
	name     string
	fullName string // its plan.MapName
	number   int    // its position in mapSet.all
	undo     *undoLog
	rows     *index.Rows // nil unless the current key has used the map
	stepper  index.Stepper

	storedLen int64  // unread until it is needed
	added     int64  // the change of the length since it was stored
	change    uint64 // the digest of the changes since then: see hashEntry

	// These hold the entry that was used last, which saves a read when a Set follows a Get.
	row   []byte
	value []byte // empty if there is no such entry
}

const unread = -1

func (m *Map) open(x *index.Index) {
	m.rows = x.Part(mapPart)
	m.stepper.Reset(m.rows, m.entries)
	m.storedLen = unread
	m.added = 0
	m.change = 0
	m.row = append(m.row[:0], m.entries...)
}

// Get returns the value of an entry, which is empty if there is none.
func (m *Map) Get(key []byte) []byte {
	m.load(key)
	m.check(nil)
	return m.value
}

// load makes an entry the one that was used last.
func (m *Map) load(key []byte) {
	if !bytes.Equal(key, m.key()) {
		m.row = append(m.row[:len(m.entries)], key...)
		m.value = append(m.value[:0], m.rows.Latest(m.row)...)
	}
}

func (m *Map) key() []byte { return m.row[len(m.entries):] }

// Set sets the value of an entry. An empty one deletes it.
func (m *Map) Set(key, value []byte) {
	old := m.Get(key)
	if bytes.Equal(old, value) {
		return
	}
	m.check(m.rows.Index().Pin(len(value)))
	m.undo.add(m.rows.Index(), undoEntry{inMap: m.number, key: key, value: old})
	m.replace(value)
}

// replace gives the entry that was used last a different value.
func (m *Map) replace(value []byte) {
	m.change += hashEntry(m.key(), value) - hashEntry(m.key(), m.value)
	if len(m.value) == 0 {
		m.added++
		m.stepper.Inserted(m.row)
	}
	if len(value) == 0 {
		m.added--
		m.rows.Delete(m.row)
	} else {
		m.rows.Set(m.row, value)
	}
	m.value = append(m.value[:0], value...)
}

// Len returns the number of entries.
func (m *Map) Len() int64 {
	n := m.count()
	m.check(nil)
	return n
}

func (m *Map) count() int64 {
	if m.storedLen == unread {
		m.storedLen = m.rows.Weight(m.length)
	}
	return m.storedLen + m.added
}

// Clear deletes all entries.
func (m *Map) Clear() {
	for key := range m.Ascend(nil) {
		m.Set(key, nil)
	}
}

// Ascend yields the entries whose keys are at least from, or all if that is nil. The map may change meanwhile.
func (m *Map) Ascend(from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		bound := m.rowOf(from)
		for m.use(m.stepper.Next(bound)) {
			bound = append(append(bound[:0], m.row...), 0)
			if !yield(m.key(), m.value) {
				return
			}
		}
	}
}

// Descend is like Ascend for the entries whose keys are at most from, in descending order.
func (m *Map) Descend(from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		bound := append(m.rowOf(from), afterKeys) // no key is a prefix of another
		for m.use(m.stepper.Previous(bound)) {
			bound = append(bound[:0], m.row...)
			if !yield(m.key(), m.value) {
				return
			}
		}
	}
}

// use makes a result of the stepper the entry that was used last, and reports whether there is one.
func (m *Map) use(row, value []byte) bool {
	if row == nil {
		m.check(m.rows.Index().Space().Err())
		return false
	}
	m.row = append(m.row[:0], row...)
	m.value = append(m.value[:0], value...)
	return true
}

// check ends the user's function if err is set or the index has failed. With meaningless reads, it might never return.
func (m *Map) check(err error) {
	x := m.rows.Index()
	if err = cmp.Or(x.Err(), err); err != nil {
		x.Fail(err)
		panic(err)
	}
}

// mapSet holds the maps that an operator's functions have used. The calls for a key are reset, then get and endCall for
// each call of a function, and finally save. A nil set can be reset and saved.
type mapSet struct {
	table string
	all   []*Map
	undo  undoLog
}

func (s *mapSet) reset() {
	if s == nil {
		return
	}
	for _, m := range s.all {
		m.rows = nil
	}
}

func (s *mapSet) get(x *index.Index, name string) *Map {
	m := s.named(name)
	if m.rows == nil {
		m.open(x)
	}
	return m
}

func (s *mapSet) named(name string) *Map {
	for _, m := range s.all {
		if m.name == name {
			return m
		}
	}
	m := &Map{mapRows: rowsOfMap(name), name: name, fullName: plan.MapName(s.table, name), number: len(s.all), undo: &s.undo}
	s.all = append(s.all, m)
	return m
}

// endCall keeps the changes of a call, or reverts them if it has failed.
func (s *mapSet) endCall(x *index.Index, failed bool) {
	if failed {
		for e := range s.undo.backward() {
			m := s.all[e.inMap]
			m.load(e.key)
			m.replace(e.value)
		}
	}
	s.undo.clear(x)
}

// save stores the lengths that have changed, and reports the changes for the ledger.
func (s *mapSet) save(c *plan.KeyContext) {
	if s == nil {
		return
	}
	for _, m := range s.all {
		if m.rows == nil {
			continue
		}
		if m.added != 0 {
			m.rows.SetWeight(m.length, m.count())
		}
		if m.change != 0 {
			c.MapChanged(m.fullName, m.change)
		}
	}
}
