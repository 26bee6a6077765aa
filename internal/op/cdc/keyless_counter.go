package cdc

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// counter is the operator that applies the events of a table without a key to the tallies of their rows, which are its
// output.
type counter struct {
	plan.HoldsNothing
	opstate.NoTimers
	name      string
	context   *plan.KeyContext
	truncates []notice // the truncates of the current batch

	tables tableIDs
	tally  tally
	event  Event
	row    []byte // the row of the current key, if the batch has inserted it

	key, val, out []byte
}

// BeginShard implements plan.Segmenting.
func (o *counter) BeginShard(c *plan.KeyContext, _ plan.ShardLoad) (_ []byte, wake int64, _ error) {
	o.context, o.truncates = c, o.truncates[:0]
	return nil, plan.NoWake, nil
}

// EndShard implements plan.Segmenting.
func (*counter) EndShard(*plan.KeyContext) int64 { return plan.NoWake }

// Key implements plan.Operator. The empty key, which comes first, takes the batch's truncates.
func (o *counter) Key(c *plan.KeyContext, id, _ []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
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
	had := o.tally.copies()
	o.row = nil
	if err := o.apply(deltas); err != nil {
		return nil, false, err
	}
	if len(o.tally) == 0 {
		c.Output.Delete(id)
	} else {
		o.val = o.tally.append(o.val[:0])
		c.Output.Put(id, o.val)
	}
	return nil, false, o.publish(id, had, o.tally.copies())
}

// notify takes the batch's truncates, which concern every row of the shard.
func (o *counter) notify(deltas [][]byte) error {
	for _, d := range deltas {
		n, err := readNotice(d)
		if err != nil {
			return err
		}
		o.truncates = append(o.truncates, n)
	}
	return o.context.Output.(plan.SweepOutput).Sweep()
}

// apply applies the events of a row and the batch's truncates in their turns. The deltas end with the arrivals of the
// events to ignore.
func (o *counter) apply(deltas [][]byte) error {
	n := len(deltas)
	for n > 0 && deltas[n-1][0] == kindArrival {
		n--
	}
	e := &o.event
	ignored := deltas[n:]
	truncates := o.truncates
	for _, d := range deltas[:n] {
		r := enc.NewReader(d)
		e.readDelta(r, o.context.Batch, nil)
		if err := r.Done(); err != nil {
			return err
		}
		if len(ignored) > 0 {
			if turn, _ := readArrival(enc.NewReader(ignored[0])); turn == e.turn {
				ignored = ignored[1:]
				continue
			}
		}
		for ; len(truncates) > 0 && truncates[0].turn.compare(e.turn) <= 0; truncates = truncates[1:] {
			o.tally.truncate(truncates[0].table)
		}
		if err := o.take(e); err != nil {
			return err
		}
	}
	for i := range truncates {
		o.tally.truncate(truncates[i].table)
	}
	return nil
}

// take applies one event. A delete that finds no copy is a bad record.
func (o *counter) take(e *Event) error {
	switch {
	case e.Op != debezium.OpDelete:
		o.row = e.Row
		o.tally.insert(o.tables.of(e))
	case o.tally.delete(o.tables.of(e)):
	case e.Unlogged:
		return reject(o.context, o.name, e,
			"the table has no primary key, and no row like the old row of the event, which may be incomplete", wholeRowsRemedy)
	default:
		return reject(o.context, o.name, e, "the table has no primary key, and no row like the old row of the event",
			"the events may not begin with a snapshot, or ALTER TABLE may have changed the rows; "+
				"set on_bad_record to skip, and let the connector take a new snapshot")
	}
	return nil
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

// Grows implements plan.Growing.
func (*counter) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }

// DescribeRetention implements plan.RetentionDescriber.
func (*counter) DescribeRetention() (waiting, output string) {
	return "", "the number of copies of each row"
}
