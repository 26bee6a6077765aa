// Package ttl makes the rows of a state expire.
//
// # Stored layout
//
// The rows stay in their state. A second state, which has plan.RoleTTL, has the same keys. Its value is a
// varint: the time at which the row expires. For an aggregate in event time, it is the key's Periods, which begin with
// that varint. An accepted state of an earlier release has only the varint for each key that has not changed since.
package ttl

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Operator makes the rows of a state expire some time after their last change, in batch time or in event
// time. In event time, a row is kept until the watermark is TTL past its latest value.
//
// A batch first deletes the rows that have expired by its clock, which is the previous batch's watermark or its own
// timestamp. It then applies its values, so a value for an expired key starts a new row. A value that is older than the
// clock and starts a row counts as of the clock: no row expires in the batch that changed it, and nothing is rejected.
type Operator struct {
	plan.HoldsNothing
	TTL int64 `edit:"usable"` // nanoseconds, above 0
	// Timed says that a delta begins with the latest event time of its values (AppendTimed), and that the clock is the watermark.
	Timed bool `edit:"usable"`
	// Merge combines the deltas of an aggregate in event time, which begin with a span (Runs.AppendSpan) instead. It is nil
	// for all other states. Only with it does the state hold Periods, so an aggregate cannot change the clock of its TTL.
	Merge func(dst, a, b []byte) ([]byte, error)
	// Update is the state's update function; see plan.State.
	Update func(dst, old, delta []byte) (value []byte, keep bool, err error) `edit:"-"`
	Emit   plan.Emit                                                         `edit:"-"`
	Lists  bool                                                              `edit:"-"` // see plan.State
	// Custom is set for a user's aggregate. Tasks then send a custom.Delta in the place of cells.
	Custom *custom.Aggregate `edit:"-"`

	val       []byte
	cur, next []byte
	cells     [][]byte
}

// Install makes the rows of an exchange's state expire ttl after their last change. It returns the state of the expiry
// times; for event time, the caller sets its TimeSources.
func Install(e *plan.Exchange, ttl time.Duration, clock plan.Clock) *plan.State {
	rows, merge := e.OwnState(), e.Merger()
	if clock != plan.ClockEvent || rows.Schema.Kind != "aggregate" {
		merge = nil
	}
	rows.Mergeable, rows.TimeSources = false, nil
	kept := &plan.State{Schema: Schema(rows.Schema), Clock: clock}
	aggregate, _ := e.Custom.(*custom.Aggregate)
	newOperator := func() plan.Operator {
		return &Operator{
			TTL: int64(ttl), Timed: clock == plan.ClockEvent, Update: rows.Update, Emit: rows.Emit, Lists: rows.Lists, Merge: merge,
			Custom: aggregate,
		}
	}
	kept.Settings = plan.SettingsOf("ttl", newOperator())
	e.Kind = &plan.Process{State: kept, Output: rows, NewOperator: newOperator, NewRecombiner: recombinerOf(e, int64(ttl), clock)}
	return kept
}

// AppendTimed appends the event time that precedes each delta if rows expire by event time.
func AppendTimed(dst []byte, time int64) []byte { return binary.AppendVarint(dst, time) }

// Schema returns the schema of the expiry times of a state.
func Schema(rows state.Schema) state.Schema {
	return state.Schema{Name: plan.RoleTTL.Of(rows.Name), Kind: "opaque", Key: rows.Key}
}

// Key implements plan.Operator. A row that was stored before the state had a TTL gets an expiry time with its next
// change.
func (o *Operator) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) ([]byte, bool, error) {
	until := int64(math.MaxInt64)
	if old != nil {
		r := enc.NewReader(old)
		until = r.Varint()
		if r.Done() != nil {
			return nil, false, opstate.Corrupt(r.Err())
		}
	}
	if len(deltas) == 0 && until > c.Now {
		return old, true, nil
	}
	if len(deltas) == 0 {
		return nil, false, o.expire(c, key)
	}
	if old != nil && until > c.Now && o.Lists {
		return o.extend(c, key, until, deltas)
	}
	row, there, err := c.Output.Get(key)
	if err != nil {
		return nil, false, err
	}
	has := there && until > c.Now
	if !has {
		if deltas, err = o.withoutBadStart(c, deltas); err != nil {
			return nil, false, err
		}
	}
	if old == nil {
		until = math.MinInt64
	}
	add := func(at int64, cells []byte) error {
		switch {
		case !has:
			at = max(at, c.Now)
			row, until = nil, at
		case until == math.MinInt64:
			at = max(at, c.Now)
		}
		updated, keep, err := o.update(row, cells)
		if err != nil {
			return err
		}
		row, has = updated, keep
		until = max(until, opstate.Plus(at, o.TTL))
		return nil
	}
	changed := false
	for _, d := range deltas {
		added, err := o.sift(c, d, add)
		if err != nil {
			return nil, false, err
		}
		changed = changed || added
	}
	switch {
	case !changed && old == nil:
		return nil, false, nil
	case !changed:
		return o.Key(c, key, old, nil)
	}
	if err := c.RetractRow(key); err != nil {
		return nil, false, err
	}
	if !has {
		if there {
			err = o.delete(c, key)
		}
		return nil, false, err
	}
	c.Output.Put(key, row)
	return o.keep(c, row, until)
}

// update returns a row after a delta. It is valid until the second call after this one.
func (o *Operator) update(row, delta []byte) (_ []byte, keep bool, err error) {
	row, keep, err = o.Update(o.next[:0], row, delta)
	if keep && err == nil {
		o.next, o.cur = o.cur, row
	}
	return row, keep, err
}

// split returns the time and the cells of a delta.
func (o *Operator) split(c *plan.KeyContext, delta []byte) (at int64, cells []byte, err error) {
	if !o.Timed {
		return c.Now, delta, nil
	}
	r := enc.NewReader(delta)
	at = r.Varint()
	if o.Merge != nil {
		r.Varint()
	}
	return at, r.Rest(), r.Err()
}

// extend is Key for a row with lists that has not expired. It avoids reading the row, which may be long.
func (o *Operator) extend(c *plan.KeyContext, key []byte, until int64, deltas [][]byte) ([]byte, bool, error) {
	if err := c.RetractRow(key); err != nil {
		return nil, false, err
	}
	o.cells = o.cells[:0]
	for _, d := range deltas {
		at, cells, err := o.split(c, d)
		if err != nil {
			return nil, false, err
		}
		until = max(until, opstate.Plus(at, o.TTL))
		o.cells = append(o.cells, cells)
	}
	row, err := c.Output.(plan.ListOutput).Extend(key, o.cells)
	if err != nil {
		return nil, false, err
	}
	return o.keep(c, row, until)
}

// keep emits a row that has changed, and returns the key's new value.
func (o *Operator) keep(c *plan.KeyContext, row []byte, until int64) ([]byte, bool, error) {
	o.val = binary.AppendVarint(o.val[:0], until)
	return o.val, true, o.emit(c, row)
}

func (o *Operator) emit(c *plan.KeyContext, row []byte) error {
	if o.Emit&plan.EmitUpdates == 0 {
		return nil
	}
	return c.Emit(row)
}

// expire retracts and deletes the row of a key.
func (o *Operator) expire(c *plan.KeyContext, key []byte) error {
	if err := c.RetractRow(key); err != nil {
		return err
	}
	return o.delete(c, key)
}

func (o *Operator) delete(c *plan.KeyContext, key []byte) error {
	c.Output.Delete(key)
	if o.Emit&plan.EmitDeletes != 0 {
		return c.Emit(nil)
	}
	return nil
}

// Wake implements plan.Operator.
func (o *Operator) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *Operator) DescribeRetention() (waiting, output string) {
	of := "batch time after its last change"
	if o.Timed {
		of = "event time after the latest of its values"
	}
	kept := plan.Duration(time.Duration(o.TTL)) + " of " + of
	return kept, kept
}
