package cdc

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// counter is the operator that applies the events of a table without a key to the tallies of their rows, which are its
// output. A key has a value of its own only while its tally has no copy or an unmatched delete: the time at which that
// is settled.
type counter struct {
	shard
	tally tally
	event Event
	row   []byte // the row of the current key, if the batch has inserted it

	key, val, out []byte
}

// Key implements plan.Operator. The empty key, which comes first, takes the batch's notices.
func (o *counter) Key(c *plan.KeyContext, id, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	if len(id) == 0 {
		return nil, false, o.notify(deltas)
	}
	stored, err := found(c.Output.Get(id))
	if err != nil {
		return nil, false, err
	}
	if err := o.tally.load(stored); err != nil {
		return nil, false, err
	}
	had, _ := o.tally.copies()
	if old != nil && o.Wake(old) <= c.Now {
		o.settle()
	}
	o.row = nil
	if err := o.apply(deltas); err != nil {
		return nil, false, err
	}
	has, unmatched := o.tally.copies()
	if err := o.publish(id, had, has); err != nil {
		return nil, false, err
	}
	if o.tally.isEmpty() {
		c.Output.Delete(id)
		return nil, false, nil
	}
	o.val = o.tally.append(o.val[:0])
	c.Output.Put(id, o.val)
	o.val = enc.AppendVarint(o.val[:0], expiryAt(c.Now))
	return o.val, has == 0 || unmatched, nil
}

// settle replaces a tally that has not changed for a long time by its number of copies.
func (o *counter) settle() {
	t := &o.tally
	n, unmatched := t.copies()
	if unmatched {
		o.warnOfUnmatched()
	}
	if n == 0 || len(t.changes) == 0 {
		t.snapshot.added, t.changes = n, t.changes[:0]
		return
	}
	s := t.changes[len(t.changes)-1]
	s.first, s.added, s.least = t.changes[0].first, n, n
	t.snapshot, t.changes = span{}, append(t.changes[:0], s)
}

// apply applies the events of a row and the batch's notices in their turns. The arrivals follow the events.
func (o *counter) apply(deltas [][]byte) error {
	n := len(deltas)
	for n > 0 && deltas[n-1][0] == kindArrival {
		n--
	}
	e, arrivals, notices, h := &o.event, deltas[n:], o.notices, &o.start
	for _, d := range deltas[:n] {
		r := enc.NewReader(d)
		e.readDelta(r, o.context.Batch, nil)
		if err := r.Done(); err != nil {
			return err
		}
		if len(arrivals) > 0 {
			if turn, arrival := readArrival(enc.NewReader(arrivals[0])); turn == e.turn {
				e.arrival, arrivals = arrival, arrivals[1:]
			}
		}
		for ; len(notices) > 0 && notices[0].turn.compare(e.turn) <= 0; notices = notices[1:] {
			h = &notices[0].after
			o.truncate(&notices[0])
		}
		if err := o.take(h, e); err != nil {
			return err
		}
	}
	for i := range notices {
		o.truncate(&notices[i])
	}
	return nil
}

// take applies one event, as of a horizon.
func (o *counter) take(h *horizon, e *Event) error {
	switch {
	case e.arrival == debezium.Behind, e.arrival != debezium.Reread && h.isTruncated(e.Table, e.Position):
	case e.Op == debezium.OpSnapshot:
		o.row = e.Row
		o.tally.read(h, e)
	case o.tally.isInSnapshot(h, e.Position):
	case e.Op == debezium.OpDelete:
		return o.delete(h, e)
	default:
		o.row = e.Row
		o.tally.insert(h, e)
	}
	return nil
}

// delete applies a delete. One that finds no copy stays in the tally, because its insert may still arrive from another
// partition. It is a bad record if that is unlikely and its row may be incomplete.
func (o *counter) delete(h *horizon, e *Event) error {
	if n, _ := o.tally.copies(); n == 0 && e.arrival != mayBeEarly {
		if e.Unlogged {
			return reject(o.context, o.name, e,
				"the table has no primary key, and no row like the old row of the event, which may be incomplete", wholeRowsRemedy)
		}
		o.warnOfUnmatched()
	}
	o.tally.delete(h, e)
	return nil
}

func (o *counter) warnOfUnmatched() {
	o.context.Warn(plan.Warning{
		Subject: "table " + o.name + ", missing row",
		Text:    "the table has no primary key, and no row like the old row of an update or a delete, so none is removed",
		Remedy:  "check that the events begin with a snapshot and have whole old rows; after ALTER TABLE, rebuild from a new snapshot",
	})
}

func (o *counter) truncate(n *notice) {
	if n.truncate && !o.tally.truncate(n) {
		o.context.Warn(plan.Warning{
			Subject: "table " + o.name + ", truncate",
			Text: "a truncate has arrived after many later changes of a row in other partitions, or of other tables; " +
				"the table has no primary key, so copies of that row may be missing",
			Remedy: "take a new snapshot; a topic with one table and one partition prevents this",
		})
	}
}

// publish emits the deltas of the plan.Table for the copies that are added or removed.
func (o *counter) publish(id []byte, had, has int64) error {
	for n := min(had, has) + 1; n <= max(had, has); n++ {
		o.key = value.AppendKeyInt(append(o.key[:0], id...), n)
		o.out = enc.AppendBytes(o.out[:0], o.key)
		if has > had {
			o.out = append(append(o.out, plan.TableSets), o.row...)
		} else {
			o.out = append(o.out, plan.TableRemoves)
		}
		if err := o.context.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}

// Wake implements plan.Operator.
func (*counter) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// Grows implements plan.Growing.
func (*counter) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }

// DescribeRetention implements plan.RetentionDescriber.
func (*counter) DescribeRetention() (waiting, output string) {
	return "a deleted row for " + plan.Duration(memory), "the number of copies of each row, with log positions"
}
