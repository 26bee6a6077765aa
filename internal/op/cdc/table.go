package cdc

import (
	"bytes"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
)

// table is the operator that applies events to their keys. The rows are its output.
type table struct {
	plan.HoldsNothing
	shard
	rules

	entry entry
	event Event
	val   []byte
}

// Key implements plan.Operator. The empty key, which comes first, takes the batch's notices.
func (o *table) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	o.c = c
	if len(key) == 0 {
		return nil, false, o.notify(deltas)
	}
	var stored []byte
	if old == nil || old[0]&flagLive != 0 {
		if stored, err = found(c.Output.Get(key)); err != nil {
			return nil, false, err
		}
	}
	x := &o.entry
	if n := len(deltas); n > 0 && deltas[n-1][0] == kindOutcome {
		err = x.readFrom(enc.NewReader(deltas[n-1][1:]))
	} else if err = x.load(old, o.common, stored); err == nil {
		o.lapse(x)
		err = o.apply(x, key, deltas)
	}
	if err == nil && len(o.notices) > 0 {
		err = o.removeIfLacking(x, key)
	}
	x.expire(c.Now)
	if err == nil && len(x.steps) > 0 {
		err = o.publish(key, stored, x)
	}
	if err != nil || x.isEmpty() {
		return nil, false, err
	}
	o.val = x.keyState.append(o.val[:0])
	if o.common == nil && x.isCommon() {
		o.common, o.dirty = bytes.Clone(o.val), true
	}
	return o.val, !bytes.Equal(o.val, o.common), nil
}

// apply applies the events of a key and the batch's notices in their turns. The arrivals follow the events.
func (o *table) apply(x *entry, key []byte, deltas [][]byte) error {
	n := len(deltas)
	for n > 0 && deltas[n-1][0] == kindArrival {
		n--
	}
	e := &o.event
	arrivals := deltas[n:]
	notices := o.notices
	o.horizon = &o.start
	for _, d := range deltas[:n] {
		r := enc.NewReader(d)
		e.readDelta(r, o.c.Batch, key)
		if r.Done() != nil {
			return r.Done()
		}
		if len(arrivals) > 0 {
			if turn, arrival := readArrival(enc.NewReader(arrivals[0])); turn == e.turn {
				e.arrival, arrivals = arrival, arrivals[1:]
			}
		}
		for ; len(notices) > 0 && notices[0].turn.compare(e.turn) <= 0; notices = notices[1:] {
			o.horizon = &notices[0].after
			o.heed(x, &notices[0])
		}
		if err := o.take(x, e); err != nil {
			return err
		}
	}
	for i := range notices {
		o.heed(x, &notices[i])
	}
	for i := range o.notices {
		o.warnIfRenamed(x, &o.notices[i])
	}
	o.horizon = o.end()
	o.warnOfOtherServer(x)
	return nil
}

// publish retracts the old row of a key that has changed, and writes and emits the new one. old is nil if there was none.
func (o *table) publish(key, old []byte, x *entry) error {
	if old != nil && x.row != nil && o.c.Replace != nil {
		o.c.Output.Put(key, x.row)
		return o.c.Replace(old, x.row)
	}
	if old != nil && o.c.Retract != nil {
		if err := o.c.Retract(old); err != nil {
			return err
		}
	}
	needs := plan.EmitUpdates
	if x.row == nil {
		needs = plan.EmitDeletes
		o.c.Output.Delete(key)
	} else {
		o.c.Output.Put(key, x.row)
	}
	switch {
	case o.Mirrored:
		return o.relay(x.steps)
	case o.rows.Emit&needs == 0:
		return nil
	}
	return o.c.Emit(x.row)
}

// relay emits the steps of a key as deltas for the table after a mirror: see plan.Table and asof.History.
func (o *table) relay(steps []step) error {
	if !o.History { // only the last version that is not rejected counts
		for _, s := range slices.Backward(steps) {
			if rejected, err := o.relayStep(s); err != nil || !rejected {
				return err
			}
		}
		return nil
	}
	for _, s := range steps {
		if _, err := o.relayStep(s); err != nil {
			return err
		}
	}
	return nil
}

func (o *table) relayStep(s step) (rejected bool, err error) {
	o.val = o.val[:0]
	if o.History {
		o.val = ttl.AppendTimed(o.val, s.time)
	}
	if s.row != nil && o.Hides != nil {
		if s.hidden, rejected, err = o.Hides(o.c, s.row); err != nil || rejected {
			return rejected, err
		}
	}
	switch {
	case s.row != nil && !s.hidden:
		o.val = append(append(o.val, plan.TableSets), s.row...)
	case s.row != nil || !o.History: // a history takes a deletion as a tombstone, which follows the newest version
		o.val = append(o.val, plan.TableRemoves)
	}
	return false, o.c.Emit(o.val)
}

// Wake implements plan.Operator.
func (*table) Wake(val []byte) int64 {
	r, wake := enc.NewReader(val[1:]), int64(math.MaxInt64)
	if val[0]&flagExpires != 0 {
		wake = r.Varint()
	}
	if val[0]&flagUntil != 0 {
		wake = min(wake, r.Varint())
	}
	return opstate.WakeAt(wake)
}

// Grows implements plan.Growing.
func (o *table) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed && o.TTL == nil) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *table) DescribeRetention() (waiting, output string) {
	output = "until the row is deleted"
	if o.TTL != nil {
		_, expires := (&ttl.Operator{TTL: int64(o.TTL.After), Timed: o.TTL.ByEventTime()}).DescribeRetention()
		output += ", at most " + expires
	}
	return "the position of each row, and of a deleted one for " + plan.Duration(memory), output
}
