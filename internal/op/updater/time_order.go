package updater

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// timeOrdered holds records and timers until the watermark has passed them. Reaching them is not enough, because a
// record at the watermark is not late, and may have to go first.
type timeOrdered struct {
	operator
	records queue
}

// Key implements plan.Operator.
func (o *timeOrdered) Key(c *plan.KeyContext, _, old []byte, _ [][]byte) (_ []byte, keep bool, _ error) {
	if err := o.open(c, old); err != nil {
		return nil, false, err
	}
	o.records.open(c.Index, o.timers.queue)
	for change := range c.Changes.All() {
		o.records.add(change.Row)
	}
	o.records.flush()
	if o.next() < o.horizon() || o.timers.end <= c.Now {
		if err := o.update(c); err != nil {
			return nil, false, err
		}
	}
	if o.records.count == 0 && o.timers.count == 0 && o.timers.end == never {
		return nil, false, nil
	}
	wake := max(min(opstate.Plus(o.next(), 1), o.timers.end), opstate.Plus(c.Now, 1))
	o.buf = o.timers.saveWith(o.buf[:0], wake, pending{queue: o.records.save()})
	return o.buf, true, nil
}

// horizon returns the time before which records and timers are due. No record has the time of its window's end, so a
// timer at that time need not wait until the watermark has passed it.
func (o *timeOrdered) horizon() int64 {
	if o.timers.now == o.timers.end {
		return opstate.Plus(o.timers.now, 1)
	}
	return o.timers.now
}

// next returns the time of the first record or timer, or never.
func (o *timeOrdered) next() int64 { return min(o.records.first(), o.timers.first()) }

// update makes the calls that are due, and stores the value that they leave.
func (o *timeOrdered) update(c *plan.KeyContext) error {
	stored, _, err := c.Output.Get(c.Key)
	if err != nil {
		return err
	}
	o.value = append(o.value[:0], stored...)
	o.call.maps.reset()
	if err := o.callDue(c); err != nil {
		return err
	}
	o.call.maps.save(c)
	if o.records.count == 0 && o.hasEnded() {
		o.clear(c)
	}
	if bytes.Equal(o.value, stored) {
		return nil
	}
	return o.write(c)
}

// callDue interleaves the records and the timers that the watermark has passed.
//
// The limit on firings starts again after each record. A backlog therefore reaches it only through one long chain of
// timers, and not because it has many records.
func (o *timeOrdered) callDue(c *plan.KeyContext) (err error) {
	clock := o.records.stalledAt // the time of the current call; a timer in the past does not turn it back
	o.records.stalledAt = txstate.NoTime
	firings := o.timers.count + maxCatchUp
	o.order = o.order[:0]
	for err == nil {
		record, timer := o.records.first(), o.timers.first()
		switch {
		case min(record, timer) >= o.horizon():
			return nil
		case record <= timer:
			clock = max(clock, record)
			err = o.release(c, Stamp{Time: clock, MayBeLate: clock < o.timers.postponedBefore})
			firings = o.timers.count + maxCatchUp
		case firings == 0:
			o.records.stalledAt = clock
			return nil
		default:
			if timer > clock { // otherwise its results must directly follow those of the previous call
				o.order = o.order[:0]
			}
			clock = max(clock, timer)
			due, _ := o.timers.pop(timer)
			err = o.fire(c, Timer{plan.ClockEvent, timer}, Stamp{Time: clock, MayBeLate: due.MayBeLate})
			firings--
		}
	}
	return err
}

// release calls the function for the first record.
func (o *timeOrdered) release(c *plan.KeyContext, stamp Stamp) error {
	c.Meter.Examine(1)
	rank, val := o.records.pop()
	o.order = append(o.order[:0], rank[opstate.TimeSize:]...)
	o.call.begin(c, o.value, stamp.Time)
	o.call.end(o.functions.Record(&o.call, val))
	switch {
	case o.call.fatal != nil:
		return o.call.fatal
	case o.call.failure != nil:
		return custom.Reject(c, rejectedRecord(o.table.Schema.Name, val, originOf(rank)), o.call.failure)
	}
	return o.apply(c, stamp)
}

// Waits implements plan.Waiting, for the timers.
func (*timeOrdered) Waits(val []byte) (count, until int64, err error) {
	p, err := readPending(val)
	return p.count, max(opstate.Plus(p.last, 1), p.wake), err
}

// Buffer implements plan.Buffering.
func (*timeOrdered) Buffer() plan.Waiting { return WaitingRecords{} }

// DescribeRetention implements plan.RetentionDescriber.
func (o *timeOrdered) DescribeRetention() (waiting, output string) {
	timers, values := o.operator.DescribeRetention()
	return "each record until the watermark has passed it; " + timers, values
}
