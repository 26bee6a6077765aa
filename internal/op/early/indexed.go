package early

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// maxListedChanges is how many changes a key's value lists before they move into a map.
const maxListedChanges = 64

// indexedMark begins stored indexedChanges. It is no changeKind.
const indexedMark = 0xff

// indexedChanges holds the changes of a key that has many, by their bounds. A batch takes out only those that it
// replaces or emits, and puts back those that remain.
type indexedChanges struct {
	isUsed   bool
	longest  uint64 // no removed session in the map is longer
	byBounds opstate.Map
}

func (b bounds) key() []byte { return opstate.AppendTime(opstate.AppendTime(nil, b.start), b.end) }

// earlierBy subtracts a length from a time, and saturates.
func earlierBy(t int64, length uint64) int64 {
	sinceFirst := uint64(t) - 1<<63
	if length >= sinceFirst {
		return math.MinInt64
	}
	return t - int64(length)
}

// takeOut moves an entry of the map to o.changes.
func (o *Operator) takeOut(c *plan.KeyContext, e opstate.Entry) {
	o.add(changeOf(c, e))
	o.indexed.byBounds.Delete(e.Key)
}

func changeOf(c *plan.KeyContext, e opstate.Entry) change {
	key := enc.NewReader(e.Key)
	val := enc.NewReader(e.Value)
	x := change{bounds: bounds{opstate.ReadTime(key), opstate.ReadTime(key)}, kind: changeKind(val.Byte()), number: val.Uvarint()}
	if key.Done() != nil || val.Done() != nil {
		c.Index.Fail(opstate.Corrupt(enc.ErrMalformed))
	}
	return x
}

// takeOutAt takes out the change with the given bounds, if the map has one.
func (o *Operator) takeOutAt(c *plan.KeyContext, b bounds) {
	key := b.key()
	if val, found := o.indexed.byBounds.Get(key); found {
		o.takeOut(c, opstate.Entry{Key: key, Value: val})
	}
}

// takeOutAll takes out all changes, and ends the use of the map.
func (o *Operator) takeOutAll(c *plan.KeyContext) {
	all := &o.indexed.byBounds
	for e, found := all.Front(); found; e, found = all.Front() {
		o.takeOut(c, e)
	}
	o.indexed.isUsed = false
}

// takeOutReplaced takes out the removals of the sessions that overlap o.urgent.
func (o *Operator) takeOutReplaced(c *plan.KeyContext) {
	var replaced []opstate.Entry
	from := int64(math.MinInt64)
	for _, u := range o.urgent {
		from = max(from, earlierBy(u.start, o.indexed.longest))
		for e := range o.indexed.byBounds.From(opstate.AppendTime(nil, from)) {
			x := changeOf(c, e)
			if x.start >= u.end {
				break
			}
			if x.kind == removed && x.overlapsAny(o.urgent) {
				replaced = append(replaced, e)
			}
		}
		from = max(from, u.end)
	}
	for _, e := range replaced {
		o.takeOut(c, e)
	}
}

// loadIndexed reads what follows the indexedMark.
func (o *Operator) loadIndexed(c *plan.KeyContext, r *enc.Reader) {
	o.nextNumber = r.Uvarint()
	o.indexed.isUsed = true
	o.indexed.longest = r.Uvarint()
	o.indexed.byBounds.Open(c.Index, 0, r.Bytes())
}

// storeIndexed puts o.held into the map, and appends that to dst.
func (o *Operator) storeIndexed(c *plan.KeyContext, dst []byte) []byte {
	x := &o.indexed
	if !x.isUsed {
		x.longest = 0
		x.byBounds.Open(c.Index, 0, nil)
	}
	for _, h := range o.held {
		o.buf = enc.AppendUvarint(append(o.buf[:0], byte(h.kind)), h.number)
		x.byBounds.Set(h.key(), o.buf)
		if h.kind == removed {
			x.longest = max(x.longest, uint64(h.end-h.start))
		}
	}
	dst = enc.AppendUvarint(append(dst, indexedMark), o.nextNumber)
	dst = enc.AppendUvarint(dst, x.longest)
	return x.byBounds.AppendSaved(dst)
}
