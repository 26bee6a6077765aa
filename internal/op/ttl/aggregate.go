package ttl

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// ExpiringByRows implements ByClock. A table needs no other operator, because each of its values replaces the row.
func (o *Operator) ExpiringByRows() plan.Operator {
	if o.Merge == nil {
		return nil
	}
	return &periodAggregate{rows: o, periods: Periods{TTL: o.TTL}}
}

// periodAggregate is the operator of an aggregate with a TTL in event time: see Periods. When a key gets a second
// period, its row becomes the entry of the log with the number 0, and each later delta becomes an entry too. The row of
// periods that have been joined is computed from those in the order of their arrival, on which functions such as
// collect depend.
type periodAggregate struct {
	plan.HoldsNothing
	rows    *Operator
	periods Periods

	c   *plan.KeyContext
	key []byte
	// The aggregate of the last period starts with the values at this origin, and continues with the deltas.
	from   origin
	row    []byte
	deltas [][]byte

	arrivals opstate.Marks // the number of an entry of the log, with its time
	val      []byte
}

type origin uint8

const (
	storedRow    origin = iota
	ownRow              // periodAggregate.row, which is nil for a new period
	loggedValues        // these include the deltas
)

// Key implements plan.Operator.
func (o *periodAggregate) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	if _, err := o.periods.Open(c.Index, old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	if len(deltas) == 0 && (old == nil || o.periods.held > c.Now) {
		return old, old != nil, nil
	}
	o.c = c
	o.key = key
	o.from = storedRow
	o.row = nil
	o.deltas = o.deltas[:0]
	if o.periods.Expire(c.Now) {
		o.from = ownRow
	}
	if !o.periods.Several() {
		o.periods.DropLogged()
	}
	if o.periods.Empty() {
		if deltas, err = o.rows.withoutBadStart(c, deltas); err != nil {
			return nil, false, err
		}
	}
	rejectedAll := len(deltas) > 0
	for _, d := range deltas {
		added, err := o.add(d)
		if err != nil {
			return nil, false, err
		}
		rejectedAll = rejectedAll && !added
	}
	switch {
	case rejectedAll && old == nil:
		return nil, false, nil
	case o.periods.Empty():
		return nil, false, o.rows.expire(c, key)
	case rejectedAll:
		o.val = o.periods.Save(o.val[:0])
		return o.val, true, nil
	}
	if err := c.RetractRow(key); err != nil {
		return nil, false, err
	}
	switch {
	case o.from == storedRow && old != nil && len(o.deltas) > 0 && o.rows.Lists:
		o.row, err = c.Output.(plan.ListOutput).Extend(key, o.deltas)
	default:
		if err = o.compute(); err == nil {
			c.Output.Put(key, o.row)
		}
	}
	if err != nil {
		return nil, false, err
	}
	o.val = o.periods.Save(o.val[:0])
	return o.val, true, o.rows.emit(c, o.row)
}

// add adds a delta to its period, and reports whether any of its values was accepted.
func (o *periodAggregate) add(delta []byte) (added bool, _ error) {
	r := enc.NewReader(delta)
	span := Span{Last: r.Varint(), First: r.Varint()}
	switch {
	case r.Err() != nil:
		return false, r.Err()
	case o.rows.Custom != nil:
		return o.addCustom(span, r.Rest())
	}
	return true, o.addCells(span, r.Rest())
}

// record adds values to the periods, and to the log if the key has several periods.
func (o *periodAggregate) record(span Span, delta []byte) (Effect, error) {
	l := &o.periods
	last, hadSeveral := l.Last(), l.Several()
	effect := l.Add(o.c.Now, span)
	if !hadSeveral && l.Several() {
		if err := o.compute(); err != nil {
			return effect, err
		}
		l.log.Set(l.logKey(last.Start, 0), o.row)
	}
	if hadSeveral || l.Several() {
		l.Log(delta)
	}
	return effect, nil
}

// addCells records values, and notes how compute finds the aggregate of the last period.
func (o *periodAggregate) addCells(span Span, delta []byte) error {
	l := &o.periods
	effect, err := o.record(span, delta)
	if err != nil {
		return err
	}
	switch effect {
	case Extends:
		o.deltas = append(o.deltas, delta)
	case Follows:
		o.from = ownRow
		o.row = nil
		o.deltas = append(o.deltas[:0], delta)
	case Joins:
		o.from = loggedValues
		if !l.Several() {
			defer l.DropLogged()
			return o.compute()
		}
	case Precedes:
	}
	return nil
}

// compute puts the aggregate of the last period into o.row.
func (o *periodAggregate) compute() (err error) {
	switch o.from {
	case storedRow:
		o.row, _, err = o.c.Output.Get(o.key)
	case loggedValues:
		err = o.readLog(o.periods.Last())
	case ownRow:
	}
	for i := 0; i < len(o.deltas) && err == nil; i++ {
		o.row, _, err = o.rows.update(o.row, o.deltas[i])
	}
	o.from, o.deltas = ownRow, o.deltas[:0]
	if o.rows.Custom != nil {
		return o.rows.Custom.Stop(o.key, err)
	}
	return err
}

// readLog sets o.row and o.deltas to the entries of a period, in the order of their arrival.
func (o *periodAggregate) readLog(period Period) error {
	o.arrivals.Restart(o.c.Index)
	defer o.arrivals.Restart(o.c.Index)
	for e := range o.periods.Logged(period.Start) {
		if e.At >= period.End {
			break
		}
		o.arrivals.Set(enc.AppendUint64(nil, e.Number), opstate.AppendTime(nil, e.At))
	}
	o.row, o.deltas = nil, o.deltas[:0]
	for e := range o.arrivals.All() {
		number := binary.BigEndian.Uint64(e.Key)
		switch values, _ := o.periods.log.Get(o.periods.logKey(opstate.TimeOf(e.Value), number)); {
		case number > 0:
			if err := o.push(values); err != nil {
				return err
			}
		case len(values) > 0:
			o.row = values
		}
	}
	return nil
}

// push appends a delta to o.deltas. It merges deltas of similar lengths, so that they stay few and a long list is
// copied only a logarithmic number of times.
func (o *periodAggregate) push(delta []byte) (err error) {
	added := len(delta)
	for n := len(o.deltas); n > 0 && len(o.deltas[n-1]) <= 2*len(delta); n-- {
		if delta, err = o.rows.Merge(nil, o.deltas[n-1], delta); err != nil {
			return err
		}
		o.deltas = o.deltas[:n-1]
	}
	o.deltas = append(o.deltas, delta)
	return o.c.Output.(plan.ListOutput).Grew(added, func() (int, error) { return len(o.row) + len(o.deltas[0]), nil })
}

// Wake implements plan.Operator.
func (o *periodAggregate) Wake(val []byte) int64 { return o.rows.Wake(val) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *periodAggregate) DescribeRetention() (waiting, output string) {
	return o.rows.DescribeRetention()
}
