// Package dedup keeps the first or the last row of each key.
//
// # Stored layout
//
// A key's value is a varint: the time at which it expires, or plan.NoWake. Rows are not stored.
package dedup

import (
	"cmp"
	"encoding/binary"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Operator emits the first row of each key, or, with Last, each key's last row as an updating stream.
//
// A delta is the row's event time as a varint, followed by the row.
type Operator struct {
	Last bool
	// TTL is how long a key is remembered, in nanoseconds: after its first row or, with Last, after its latest. 0 means
	// indefinitely.
	TTL   int64
	Clock plan.Clock // the clock that measures the TTL

	val []byte
}

// Install makes e the exchange of a dedup with the settings of op. It returns the state of the keys; the caller sets
// its TimeSources.
func Install(e *plan.Exchange, keys state.Schema, op Operator) *plan.State {
	own := &plan.State{Schema: keys, Clock: op.Clock}
	e.Kind = &plan.Process{State: own, NewOperator: func() plan.Operator { return new(op) }}
	return own
}

// RestoreOrder returns the exchange that must follow keys, the exchange of a dedup, if the order of the rows matters.
// The operator emits rows in the order of their keys. The stage that reorder creates sends them on with their original
// positions as keys. The new exchange takes over the name of the dedup.
func RestoreOrder(keys *plan.Exchange, reorder func() plan.StageTask) *plan.Exchange {
	ordered := plan.NewExchange(keys.Name, nil)
	keys.Name = keys.Name + ".keys"
	keys.Helper = true
	keys.Next = reorder
	return ordered
}

// Key implements plan.Operator.
func (o *Operator) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	expires := o.Wake(old)
	known := old != nil && (expires == plan.NoWake || expires > c.Now)
	switch {
	case known && (!o.Last || len(deltas) == 0):
		return old, true, nil
	case len(deltas) == 0 && o.Last:
		return nil, false, c.Emit(nil)
	case len(deltas) == 0:
		return nil, false, nil
	case !o.Last:
		deltas = deltas[:1]
	}
	var row []byte
	for _, d := range deltas {
		r := enc.NewReader(d)
		at := r.Varint()
		row = r.Rest()
		if r.Err() != nil {
			return nil, false, r.Err()
		}
		if o.Clock == plan.ClockBatch || !known && at < c.Now { // a key that a late row creates counts as of the clock
			at = c.Now
		}
		expires = max(expires, opstate.Plus(at, o.TTL))
	}
	if o.TTL == 0 {
		expires = plan.NoWake
	}
	o.val = enc.AppendVarint(o.val[:0], expires)
	// Without a TTL, Last needs no state: the operators downstream remember what they have received.
	return o.val, !o.Last || o.TTL > 0, c.Emit(row)
}

// ExpiringByRows implements ttl.Correctable. With Last, each row replaces the one before it anyway.
func (o *Operator) ExpiringByRows() plan.Operator {
	if o.Last || o.TTL == 0 {
		return nil
	}
	return firstInTime{o}
}

// firstInTime keeps the first rows under a TTL in event time. A key has expired for a row whose time is the TTL after
// that of the last row that has passed. It is forgotten when the watermark gets there or, if that row was late, when
// the watermark has advanced by the TTL. Its value holds the time to forget it, and then the expiry if that is earlier.
type firstInTime struct{ *Operator }

// Key implements plan.Operator.
func (o firstInTime) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	forgotten := o.Wake(old)
	if old != nil && forgotten == plan.NoWake { // it was stored before the state had a TTL
		return old, true, nil
	}
	expires := forgotten
	if _, n := binary.Varint(old); 0 < n && n < len(old) {
		expires = o.Wake(old[n:])
	}
	for _, d := range deltas {
		r := enc.NewReader(d)
		if at := r.Varint(); r.Err() == nil && (at >= expires || c.Now >= forgotten) {
			expires, forgotten = opstate.Plus(at, o.TTL), opstate.Plus(max(at, c.Now), o.TTL)
			err = c.Emit(r.Rest())
		}
		if err = cmp.Or(r.Err(), err); err != nil {
			return nil, false, err
		}
	}
	o.val = enc.AppendVarint(o.val[:0], forgotten)
	if expires < forgotten {
		o.val = enc.AppendVarint(o.val, expires)
	}
	return o.val, forgotten > c.Now, nil
}

// Wake implements plan.Operator.
func (o *Operator) Wake(val []byte) int64 {
	if at, n := binary.Varint(val); n > 0 {
		return at
	}
	return plan.NoWake
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *Operator) DescribeRetention() (waiting, output string) {
	switch {
	case o.TTL > 0:
		return "each key for " + plan.Duration(time.Duration(o.TTL)), ""
	case o.Last:
		return "nothing", ""
	}
	return "each key, indefinitely", ""
}

// Grows implements plan.Growing.
func (o *Operator) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed && o.TTL == 0) }
