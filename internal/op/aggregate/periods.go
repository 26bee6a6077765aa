package aggregate

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
)

// ExpiringByRows implements ttl.ByClock.
func (o *aggregate) ExpiringByRows() plan.Operator {
	if o.TTL == 0 || !o.AppendOnly {
		return nil
	}
	group := func(firstMap int) *aggregate {
		g := &aggregate{Retracting: o.Retracting, firstMap: firstMap}
		g.TTL = 0
		for _, f := range g.Functions {
			g.accumulators = append(g.accumulators, accum.NewPositioned(f))
		}
		return g
	}
	return &periodAggregate{described: o, periods: ttl.Periods{TTL: o.TTL}, base: group(ttl.Maps), later: group(ttl.Maps + len(o.Functions))}
}

// periodAggregate is the operator of a Retracting whose append-only rows have a TTL in event time: see ttl.Periods.
//
// It keeps two sets of accumulators, base and later. base aggregates rows of one period, which is usually the only one.
// All other rows are stored in the log. If base does not belong to the last period, later aggregates that period's
// rows. Each row's position is its arrival number, so the order in which the accumulators get the rows does not matter.
type periodAggregate struct {
	plan.HoldsNothing
	described   *aggregate
	periods     ttl.Periods
	base, later *aggregate
	hasBase     bool
	baseAt      int64 // a time in the period of the base

	val []byte
}

// Key implements plan.Operator.
func (o *periodAggregate) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if err := o.load(c, old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	if err := o.apply(c); err != nil {
		return nil, false, accum.Failure(key, "aggregate", err)
	}
	if o.periods.Empty() {
		return nil, false, o.base.publish(c, key, true, nil)
	}
	shown := o.base
	if err = o.base.evaluate(key); err == nil && !o.baseIsLast() {
		shown, err = o.later, o.later.evaluate(key)
	}
	if err != nil {
		return nil, false, err
	}
	o.base.save()
	o.val = enc.AppendBytes(enc.AppendVarint(enc.AppendBool(o.periods.Save(o.val[:0]), o.hasBase), o.baseAt), o.base.val)
	if shown == o.later {
		o.later.save()
		o.val = append(o.val, o.later.val...)
	}
	return o.val, true, o.base.publish(c, key, old != nil, shown.cells)
}

func (o *periodAggregate) load(c *plan.KeyContext, old []byte) error {
	rest, err := o.periods.Open(c.Index, old)
	if err != nil {
		return err
	}
	var base, later []byte
	r := enc.NewReader(rest)
	o.hasBase, o.baseAt = false, 0
	if old != nil {
		o.hasBase = r.Bool()
		o.baseAt = r.Varint()
		base = r.Bytes()
		if !o.baseIsLast() {
			later = r.Rest()
		}
	}
	if r.Err() != nil {
		return r.Err()
	}
	if err := o.base.load(c, base); err != nil {
		return err
	}
	return o.later.load(c, later)
}

func (o *periodAggregate) baseIsLast() bool { return o.hasBase && o.baseAt >= o.periods.Last().Start }

func (o *periodAggregate) apply(c *plan.KeyContext) error {
	all := o.periods.Expire(c.Now)
	if all {
		o.later.restart(c)
	}
	if o.hasBase && (all || o.baseAt < o.periods.First().Start) {
		o.hasBase = false
		o.base.restart(c)
	}
	if err := o.settle(c); err != nil {
		return err
	}
	for change := range c.Changes.All() {
		r := enc.NewReader(change.Row)
		_, at := readInstant(r), r.Varint()
		if err := o.add(c, at, r.Rest()); err != nil {
			return err
		}
	}
	return nil
}

// settle moves the logged rows to o.base if that is unused and exactly one period remains.
func (o *periodAggregate) settle(c *plan.KeyContext) error {
	if o.hasBase || o.periods.Empty() || o.periods.Several() {
		return nil
	}
	o.hasBase, o.baseAt = true, o.periods.Last().Start
	return o.moveToBase(c)
}

// moveToBase moves the rows of the last period from the log to the base.
func (o *periodAggregate) moveToBase(c *plan.KeyContext) error {
	err := o.addLogged(c, o.base, math.MaxInt64)
	o.periods.DropLogged()
	o.later.restart(c)
	return err
}

// addLogged adds the rows of the last period that the log has up to a time.
func (o *periodAggregate) addLogged(c *plan.KeyContext, to *aggregate, until int64) error {
	for e := range o.periods.Logged(o.periods.Last().Start) {
		if e.At > until {
			break
		}
		if err := to.addNumbered(c, e.Number, e.Values); err != nil {
			return err
		}
	}
	return nil
}

func (o *periodAggregate) add(c *plan.KeyContext, at int64, row []byte) (err error) {
	before := o.periods.Last()
	effect := o.periods.Add(c.Now, ttl.Span{First: at, Last: at})
	switch {
	case !o.hasBase && !o.periods.Several():
		err = o.settle(c)
	case effect == ttl.Precedes:
		o.periods.Log(row)
		return nil
	case effect == ttl.Follows:
		o.later.restart(c)
	case effect == ttl.Joins && o.baseIsLast():
		err = o.moveToBase(c)
	case effect == ttl.Joins:
		err = o.addLogged(c, o.later, before.Start-1)
	}
	if err != nil {
		return err
	}
	if o.baseIsLast() {
		return o.base.addNumbered(c, o.periods.Number(), row)
	}
	o.periods.Log(row)
	return o.later.addNumbered(c, o.periods.Number(), row)
}

func (o *aggregate) addNumbered(c *plan.KeyContext, number uint64, row []byte) error {
	o.position = value.IntOf(int64(number))
	return o.addRow(c, row, false)
}

// Wake implements plan.Operator.
func (*periodAggregate) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *periodAggregate) DescribeRetention() (waiting, output string) {
	return o.described.DescribeRetention()
}
