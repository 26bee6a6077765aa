// Package dedup keeps the first or the last row of each key.
//
// # Stored layout
//
// Rows are not stored. A key's value is a varint: the time at which it expires, or plan.NoWake.
//
// The first rows under a TTL in event time also have the forms below. They can be told from a varint because they have
// at least 9 bytes, of which the first is below 128. The next 8 are the time at which the key is forgotten, big endian.
//
//   - One row that was on time, under a TTL of whole seconds, which is the usual case: byte 1, those 8 bytes, and the
//     uvarint number of seconds. The row's time is that long before it is forgotten.
//   - Any other rows: byte 0, those 8 bytes, and the latest row as its varint time and its lifetime. Two opstate.Maps
//     with their lengths follow if there are earlier rows. The first maps their times to their lifetimes. The keys of
//     the second are the time at which a row is forgotten, and its own time. The maps' tails are in the operator's own
//     state.
//   - One row whose time is unknown, as semantics versions 3 to 8 store each key: the varint time at which it is
//     forgotten, and then the varint expiry if that is earlier.
//
// A lifetime is two uvarints: the distance from the row's time to its expiry, and from there until it is forgotten.
//
// The last rows of the key that is all null have a further form: byte 2, the 8 bytes of the first expiry, the uvarint
// serial number of the latest row, and an opstate.Map. Its keys are the expiry and the serial number of each row that has a
// TTL, in 8 bytes each.
package dedup

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Operator emits the first row of each key, or, with Last, each key's last row as an updating stream.
//
// A delta is the result of AppendHeader, followed by the row.
type Operator struct {
	plan.HoldsNothing
	Last bool
	// TTL is how long a key is remembered, in nanoseconds: after its first row or, with Last, after its latest. 0 means
	// indefinitely.
	TTL   int64      `edit:"usable"`
	Clock plan.Clock `edit:"usable"` // the clock that measures the TTL

	nullKeys plan.NullKeys
	val      []byte
}

// AppendHeader appends the beginning of a delta: the row's event time, and whether the row has waited for the watermark,
// as the results of windows do. Such a row is on time although the watermark has passed it.
func AppendHeader(dst []byte, at int64, waited bool) []byte {
	return enc.AppendBool(enc.AppendVarint(dst, at), waited)
}

// delta is a decoded delta of an Operator.
type delta struct {
	at     int64
	waited bool
	row    []byte
}

func readDelta(b []byte) (delta, error) {
	r := enc.NewReader(b)
	return delta{r.Varint(), r.Bool(), r.Rest()}, r.Err()
}

// Install makes e the exchange of a dedup with the settings of op. It returns the state of the keys; the caller sets
// its TimeSources.
func Install(e *plan.Exchange, keys state.Schema, op Operator) *plan.State {
	own := &plan.State{Schema: keys, Clock: op.Clock, Settings: plan.SettingsOf("dedup", op)}
	own.RetractsByNullRule = op.Last
	if op.rejectsLateRows() {
		own.Lags = true
		own.Lag = time.Duration(op.TTL)
	}
	e.Kind = &plan.Process{State: own, NewOperator: func() plan.Operator {
		o := new(op)
		o.nullKeys = e.NullKeys
		return o
	}}
	return own
}

// rejectsLateRows reports whether the operator forgets the first rows by event time. It then remembers each for one more TTL
// after its expiry, and its senders must reject the rows before its clock: see plan.State.Lags.
func (o *Operator) rejectsLateRows() bool { return !o.Last && o.TTL > 0 && o.Clock == plan.ClockEvent }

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
func (o *Operator) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	if o.nullKeys.Passes(key) {
		return o.passAll(c, old, deltas)
	}
	expires := o.Wake(old)
	known := old != nil && (expires == plan.NoWake || expires > c.Now)
	if known && (!o.Last || len(deltas) == 0) {
		return old, true, nil
	}
	clearTails(c.Index, old) // an edit may have replaced a firstInTime
	switch {
	case len(deltas) == 0 && o.Last:
		return nil, false, c.Emit(nil)
	case len(deltas) == 0:
		return nil, false, nil
	case !o.Last:
		deltas = deltas[:1]
	}
	var row []byte
	for _, b := range deltas {
		d, err := readDelta(b)
		if err != nil {
			return nil, false, err
		}
		at := d.at
		row = d.row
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

// ExpiringByRows implements ttl.ByClock. With Last, each row replaces the one before it anyway.
func (o *Operator) ExpiringByRows() plan.Operator {
	if o.Last || o.TTL == 0 {
		return nil
	}
	return &firstInTime{Operator: o, passed: passedRows{ttl: o.TTL}}
}

// HarmOfGap implements plan.Remembering. With Last, each row replaces the one before it anyway.
func (o *Operator) HarmOfGap() string {
	if o.Last {
		return ""
	}
	return "may get duplicates of earlier rows"
}

// Wake implements plan.Operator.
func (*Operator) Wake(val []byte) int64 { return wakeOf(val) }

// SetsTimers implements plan.Pageable.
func (o *Operator) SetsTimers() bool { return o.TTL > 0 }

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
