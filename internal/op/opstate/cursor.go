package opstate

import "github.com/tridentd/tridentd/internal/base/index"

// AtOrAfter returns the first entry whose key is not less than start. A nil start is less than any key.
func (m *Map) AtOrAfter(start []byte) (Entry, bool) {
	for e := range m.From(start) {
		return e, true
	}
	return Entry{}, false
}

// Following returns the first entry whose key is greater than the given one.
func (m *Map) Following(key []byte) (Entry, bool) {
	for e := range m.From(key) {
		if m.compare(e.Key, key) > 0 {
			return e, true
		}
	}
	return Entry{}, false
}

// Preceding returns the last entry whose key is less than end.
func (m *Map) Preceding(end []byte) (Entry, bool) {
	for e := range m.Before(end) {
		return e, true
	}
	return Entry{}, false
}

// Cursor reads a Map in order, with a bounded number of entries in memory. Unlike an iteration, it lets the caller advance
// several positions independently. No key may be added or removed meanwhile. Values may be changed, but the cursor may
// still return the old ones.
type Cursor struct {
	of    *Map
	ahead []Entry
	at    int
	rest  []byte // the key after those in ahead; nil if there is none
}

// A cursor reads few entries at first, because most changes affect few rows.
const minAhead, maxAhead = 4, 256

// Seek moves to the first entry of m whose key is not less than start.
func (c *Cursor) Seek(m *Map, start []byte) {
	c.of = m
	c.read(start, minAhead)
}

func (c *Cursor) read(start []byte, n int) {
	c.ahead = c.ahead[:0]
	c.at = 0
	c.rest = nil
	for e := range c.of.From(start) {
		if len(c.ahead) == n {
			c.rest = e.Key
			return
		}
		c.ahead = append(c.ahead, e)
	}
}

// Valid reports whether the cursor is at an entry.
func (c *Cursor) Valid() bool { return c.at < len(c.ahead) }

// Entry returns the entry of a valid cursor.
func (c *Cursor) Entry() Entry { return c.ahead[c.at] }

// Next advances a valid cursor.
func (c *Cursor) Next() {
	c.at++
	if c.at == len(c.ahead) && c.rest != nil {
		c.read(c.rest, min(2*len(c.ahead), maxAhead))
	}
}

// Scratch is an index for rows that an operator needs only while it works on one key. They spill to disk when memory is
// short, and are never committed.
type Scratch struct{ index.Index }

// Restart empties the index. x is the operator's own, to which it passes any earlier error.
func (s *Scratch) Restart(x *index.Index) {
	if err := s.Err(); err != nil {
		x.Fail(err)
	}
	s.Reset(x)
}

// Marks is the ordered set of the places at which a batch has changed the rows of a key. An operator first applies all
// changes to its rows and marks them. It then visits the marks in order, and recomputes what each affects.
type Marks struct {
	Map
	scratch Scratch
}

// Restart empties the set. The operator calls it before and after its work on a key.
func (m *Marks) Restart(x *index.Index) {
	m.scratch.Restart(x)
	m.Open(&m.scratch.Index, 0, nil)
}

// Mark adds a key to the set.
func (m *Marks) Mark(key []byte) { m.Set(key, nil) }
