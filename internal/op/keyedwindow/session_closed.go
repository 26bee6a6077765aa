package keyedwindow

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// maxClosedSessions is how many closed sessions a key's value holds before they move into a map. It decides what is
// stored, so a change needs a new semantics version.
const maxClosedSessions = 256

// mayStartAt reports whether a value whose own session has ended may become the first of an open one.
func (o *Session) mayStartAt(c *plan.KeyContext, t int64) bool {
	if !o.UniqueStarts {
		return true
	}
	if o.dropTime(o.alone(t)) <= c.Now { // a session that has started there may be forgotten
		return false
	}
	if slices.ContainsFunc(o.closed, func(s span) bool { return s.start >= t }) {
		return false
	}
	if o.root == nil {
		return true
	}
	o.further.Open(c.Index, closedMap, o.root)
	for e := range o.further.From(o.endKey(o.alone(t))) {
		if start := opstate.TimeOf(e.Key[opstate.TimeSize:]); start >= t {
			return false
		}
	}
	return true
}

// expire removes the rows of the closed sessions whose retention has ended.
func (o *Session) expire(c *plan.KeyContext, key []byte) error {
	slices.SortFunc(o.closed, func(a, b span) int {
		return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.start, b.start))
	})
	o.closed = slices.Compact(o.closed)
	if o.root != nil || len(o.closed) > maxClosedSessions && !o.inOneValue {
		return o.expireInMap(c, key)
	}
	for len(o.closed) > 0 && o.expires(c, key, o.closed[0]) {
		o.closed = o.closed[1:]
	}
	return nil
}

// expires removes the row of a closed session, and reports true, if its retention has ended.
func (o *Session) expires(c *plan.KeyContext, key []byte, s span) bool {
	if o.dropTime(s.end) > c.Now {
		return false
	}
	o.key = sessionKey(o.key[:0], s.start, s.end, key)
	c.Output.Expire(o.key)
	return true
}

// expireInMap is expire for a key with many closed sessions. The map holds all of them but the first, by end and start.
func (o *Session) expireInMap(c *plan.KeyContext, key []byte) error {
	if len(o.closed) == 1 && o.dropTime(o.closed[0].end) > c.Now {
		return nil
	}
	further := &o.further
	further.Open(c.Index, closedMap, o.root)
	for _, s := range o.closed {
		further.Set(opstate.AppendTime(opstate.AppendTime(make([]byte, 0, 16), s.end), s.start), nil)
	}
	o.closed = o.closed[:0]
	var gone [][]byte
	for e := range further.All() {
		r := enc.NewReader(e.Key)
		s := span{end: opstate.ReadTime(r), start: opstate.ReadTime(r)}
		if r.Err() != nil {
			return opstate.Corrupt(r.Err())
		}
		gone = append(gone, e.Key)
		if !o.expires(c, key, s) {
			o.closed = append(o.closed, s)
			break
		}
	}
	for _, k := range gone {
		further.Delete(k)
	}
	o.root = further.Save(nil)
	return nil
}

// Restore returns the value of a key that has the given lists of sessions and the further closed ones. It writes its other
// rows to the index, and serves the conversion of a store.
func (o *Session) Restore(x *index.Index, lists []byte, further opstate.Entries) []byte {
	o.further.Restore(x, closedMap, further)
	o.val = append(o.val[:0], lists...)
	if !o.further.Empty() {
		o.val = o.further.AppendSaved(o.val)
	}
	return o.val
}
