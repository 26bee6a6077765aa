package cdc

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// mover is the operator that applies the events of the keys that take part in key changes.
type mover struct {
	plan.HoldsNothing
	opstate.NoTimers // the log has the timer, because keys must be fetched before a waiter can expire
	rules

	// These describe the current batch.
	timeline
	entries map[string]*entry
	events  []Event
	due     int64            // the number of elements of the expiry queue that are due
	written map[nodeID]*half // nil for those that are deleted
}

// Nesting implements plan.Nesting.
func (*mover) Nesting() {}

// DescribeRetention implements plan.RetentionDescriber.
func (*mover) DescribeRetention() (waiting, output string) {
	return "half of a key change until the other arrives, at most " + plan.Duration(memory), ""
}

// Key implements plan.Operator.
func (o *mover) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	v, err := readMoverValue(old)
	if err != nil {
		return nil, false, err
	}
	*o = mover{rules: o.rules, timeline: timeline{start: v.horizon}, entries: map[string]*entry{}, written: map[nodeID]*half{}}
	o.c, o.mover = c, o
	for _, d := range deltas {
		if err := o.receive(d); err != nil {
			return nil, false, err
		}
	}
	if err := o.apply(); err != nil {
		return nil, false, err
	}
	due, err := o.dequeue(&v)
	if err != nil {
		return nil, false, err
	}
	for _, element := range due {
		if err := o.expire(element); err != nil {
			return nil, false, err
		}
	}
	if err := o.sendOutcomes(); err != nil {
		return nil, false, err
	}
	v.horizon = *o.end()
	o.save(&v)
	return v.append(nil), true, nil
}

func (o *mover) receive(delta []byte) error {
	r := enc.NewReader(delta[1:])
	switch delta[0] {
	case kindNotice:
		_, err := o.add(delta)
		return err
	case kindExpire:
		o.due = r.Varint()
		return r.Done()
	}
	key := r.Bytes()
	x := new(entry)
	next := len(o.events)
	if err := x.readFrom(r); err != nil {
		return err
	}
	o.lapse(x)
	o.entries[string(key)] = x
	for len(r.Rest()) > 0 && r.Err() == nil {
		if r.Rest()[0] != kindArrival {
			var e Event
			e.readDelta(r, o.c.Batch, key)
			o.events = append(o.events, e)
			continue
		}
		turn, arrival := readArrival(r)
		for ; next < len(o.events); next++ {
			if o.events[next].turn == turn {
				o.events[next].arrival = arrival
				break
			}
		}
	}
	return r.Err()
}

// apply applies the events and the notices in their turns.
func (o *mover) apply() error {
	slices.SortFunc(o.events, func(a, b Event) int { return a.turn.compare(b.turn) })
	o.horizon = &o.start
	notices := o.notices
	advance := func() {
		for _, x := range o.entries { // order: the keys are independent
			o.heed(x, &notices[0])
		}
		o.horizon, notices = &notices[0].after, notices[1:]
	}
	for i := range o.events {
		e := &o.events[i]
		for len(notices) > 0 && notices[0].turn.compare(e.turn) <= 0 {
			advance()
		}
		if err := o.take(o.entries[string(e.Key)], e); err != nil {
			return err
		}
	}
	for len(notices) > 0 {
		advance()
	}
	return nil
}

// half returns the half of a key change with the given ID, or nil if there is none.
func (o *mover) half(id nodeID) (*half, error) {
	if h, ok := o.written[id]; ok {
		return h, nil
	}
	return loadHalf(o.c.Node, id)
}

// idOf returns the ID under which an event meets the other half of its key change, which has the given kind. If that
// half was stored before semantics version 6, the ID is the LSN alone.
func (o *mover) idOf(e *Event, other int64) (int64, error) {
	if h, err := o.half(nodeID{other, e.Position.LSN}); h != nil || err != nil {
		return e.Position.LSN, err
	}
	return e.moveID(), nil
}

// pop removes a half and returns it, or nil if there is none.
func (o *mover) pop(kind, lsn int64) (*half, error) {
	h, err := o.half(nodeID{kind, lsn})
	if h != nil {
		o.written[nodeID{kind, lsn}] = nil
	}
	return h, err
}

func (o *mover) remember(kind, lsn int64, content []byte) {
	o.written[nodeID{kind, lsn}] = &half{expires: expiryAt(o.c.Batch.Time.UnixNano()), content: content}
}

// move leaves a row for the insert of a key change, and resumes the insert if it is waiting.
func (o *mover) move(lsn int64, row []byte) error {
	switch earlier, err := o.half(nodeID{nodeMoved, lsn}); {
	case err != nil:
		return err
	case earlier == nil:
		o.remember(nodeMoved, lsn, row)
	}
	waiter, err := o.pop(nodeWaiter, lsn)
	if waiter == nil || err != nil {
		return err
	}
	x := o.entries[string(waiter.content)]
	if x == nil {
		return fmt.Errorf("the key %s waits for the key change at %d, but was not fetched", value.KeyText(waiter.content), lsn)
	}
	events, err := readWaiting(x.waiting)
	x.waiting = nil
	for i := 0; i < len(events) && err == nil; i++ {
		err = o.take(x, &events[i])
	}
	return err
}

// dequeue removes the elements of the expiry queue that are due. It joins those with the same time, so that the order in
// which halves expire does not depend on the batches that brought them.
func (o *mover) dequeue(v *moverValue) (due []expiring, _ error) {
	for end := v.head + o.due; v.head < end; v.head++ {
		element, err := loadExpiring(o.c.Node, v.head)
		if err != nil {
			return nil, err
		}
		o.c.PutNode(nodeID{nodeExpiring, v.head}.key(), nil)
		if n := len(due); n > 0 && due[n-1].at == element.at {
			due[n-1].lsns = append(due[n-1].lsns, element.lsns...)
		} else {
			due = append(due, element)
		}
	}
	return due, nil
}

// expire forgets the halves that an element of the queue lists.
func (o *mover) expire(element expiring) error {
	slices.Sort(element.lsns)
	if !o.ttl.ByEventTime() { // otherwise the keys have another clock
		for _, x := range o.entries { // order: the keys are independent
			x.expire(element.at)
		}
	}
	for _, kind := range [...]int64{nodeMoved, nodeWaiter} {
		for _, lsn := range element.lsns {
			h, err := o.half(nodeID{kind, lsn})
			switch {
			case err != nil:
				return err
			case h == nil || h.expires != element.at:
			case kind == nodeMoved:
				o.written[nodeID{kind, lsn}] = nil
			default: // the delete is not coming, so the insert is rejected and the key's other events continue
				if err := o.move(lsn, nil); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// sendOutcomes sends each key to the table, and notes at the waiters what their keys hold back.
func (o *mover) sendOutcomes() error {
	var out []byte
	for _, key := range slices.Sorted(maps.Keys(o.entries)) {
		x := o.entries[key]
		out = x.append(append(enc.AppendString(out[:0], key), kindOutcome))
		if err := o.c.Emit(out); err != nil {
			return err
		}
		if len(x.waiting) == 0 {
			continue
		}
		waiting, err := readWaiting(x.waiting)
		if err != nil {
			return err
		}
		id := nodeID{nodeWaiter, waiting[0].moveID()}
		switch waiter, err := o.half(id); {
		case err != nil:
			return err
		case waiter != nil && string(waiter.content) == key:
			waiter.frees, o.written[id] = freedBy(waiting), waiter
		}
	}
	return nil
}

// save writes the halves, and queues those that the batch has remembered.
func (o *mover) save(v *moverValue) {
	added := expiring{at: expiryAt(o.c.Batch.Time.UnixNano())}
	ids := slices.SortedFunc(maps.Keys(o.written), func(a, b nodeID) int { return cmp.Or(cmp.Compare(a.n, b.n), cmp.Compare(a.kind, b.kind)) })
	for _, id := range ids {
		h := o.written[id]
		if h == nil {
			o.c.PutNode(id.key(), nil)
			continue
		}
		o.c.PutNode(id.key(), h.append(nil))
		if h.expires == added.at {
			added.lsns = append(added.lsns, id.n)
		}
	}
	if len(added.lsns) > 0 {
		o.c.PutNode(nodeID{nodeExpiring, v.tail}.key(), added.append(nil))
		v.tail++
	}
}
