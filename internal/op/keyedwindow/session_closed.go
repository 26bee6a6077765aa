package keyedwindow

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// maxClosedSessions is how many closed sessions a key's value holds before they move into a map. It decides what is
// stored, so a change needs a new semantics version.
const maxClosedSessions = 256

// noClosedUntil is the Session.closedUntil of a key whose value has none.
const noClosedUntil = math.MinInt64

// closedUntilMark begins a value that has a Session.closedUntil, which follows it. No encoder writes a number that way.
var closedUntilMark = []byte{0x83, 0}

// emptySessionLists is the end of a value whose lists are empty.
const emptySessionLists = "\x00\x00"

// cutClosedUntil returns the Session.closedUntil of a value, and the rest of that.
func cutClosedUntil(val []byte) (closedUntil int64, rest []byte) {
	rest, found := bytes.CutPrefix(val, closedUntilMark)
	if !found {
		return noClosedUntil, val
	}
	r := enc.NewReader(rest)
	return r.Varint(), r.Rest()
}

// rememberedGaps is for how many gaps a key remembers its last closed session. A row can begin a session until it is one gap
// behind the watermark, and another can extend that session backwards by a further gap.
const rememberedGaps = 2

func (o *Session) rememberedFor() int64 {
	return min(o.Gap, math.MaxInt64/rememberedGaps) * rememberedGaps
}

// forgetTime returns the watermark at which a key without sessions is removed.
func (o *Session) forgetTime(closedUntil int64) int64 {
	if closedUntil == noClosedUntil {
		return closedUntil
	}
	return opstate.Plus(o.closingTime(closedUntil), o.rememberedFor())
}

// inferClosedUntil returns the closedUntil of a key that has stored none. If the key lists no closed session, that is the
// latest end of one that it may have forgotten.
func (o *Session) inferClosedUntil(c *plan.KeyContext) int64 {
	if o.root != nil {
		o.further.Open(c.Index, closedMap, o.root)
		if last, ok := o.further.Preceding(o.endKey(math.MaxInt64)); ok {
			return opstate.TimeOf(last.Key)
		}
	}
	if len(o.closed) > 0 {
		return o.closed[len(o.closed)-1].end
	}
	closing := plan.Watermark(c.Now).Less(time.Duration(o.AllowedLateness))
	return max(int64(closing.Less(time.Duration(o.rememberedFor()))), noClosedUntil+1)
}

// expire removes the rows of the closed sessions whose retention has ended.
func (o *Session) expire(c *plan.KeyContext, key []byte) error {
	slices.SortFunc(o.closed, func(a, b span) int {
		return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.start, b.start))
	})
	o.closed = slices.Compact(o.closed)
	if len(o.closed) > 0 && !o.ByBatch {
		o.closedUntil = max(o.closedUntil, o.closed[len(o.closed)-1].end)
	}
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
