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

// ExpiringByRows implements ttl.Correctable.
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
	return &lasting{described: o, lives: ttl.Lives{TTL: o.TTL}, base: group(ttl.Maps), later: group(ttl.Maps + len(o.Functions))}
}

// lasting is the operator of a Retracting whose append-only rows have a TTL in event time: see ttl.Lives.
//
// The group base has rows of one life, which is usually the only one. All other rows are in the log. If the base does not
// belong to the last life, the group later also has the rows of that. The number of a row's arrival is its position, so
// the order in which a group gets its rows does not matter.
type lasting struct {
	described   *aggregate
	lives       ttl.Lives
	base, later *aggregate
	hasBase     bool
	baseAt      int64 // a time in the life of the base

	val []byte
}

// Key implements plan.Operator.
func (o *lasting) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if err := o.load(c, old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	if err := o.apply(c); err != nil {
		return nil, false, accum.Failure(key, "aggregate", err)
	}
	if o.lives.Empty() {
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
	o.val = enc.AppendBytes(enc.AppendVarint(enc.AppendBool(o.lives.Save(o.val[:0]), o.hasBase), o.baseAt), o.base.val)
	if shown == o.later {
		o.later.save()
		o.val = append(o.val, o.later.val...)
	}
	return o.val, true, o.base.publish(c, key, old != nil, shown.cells)
}

func (o *lasting) load(c *plan.KeyContext, old []byte) error {
	rest, err := o.lives.Open(c.Index, old)
	if err != nil {
		return err
	}
	var base, later []byte
	r := enc.NewReader(rest)
	if o.hasBase, o.baseAt = false, 0; old != nil {
		if o.hasBase, o.baseAt, base = r.Bool(), r.Varint(), r.Bytes(); !o.baseIsLast() {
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

func (o *lasting) baseIsLast() bool { return o.hasBase && o.baseAt >= o.lives.Last().Start }

func (o *lasting) apply(c *plan.KeyContext) error {
	all := o.lives.Expire(c.Now)
	if all {
		o.later.restart(c)
	}
	if o.hasBase && (all || o.baseAt < o.lives.First().Start) {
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

// settle gives the base to a life that is the only one.
func (o *lasting) settle(c *plan.KeyContext) error {
	if o.hasBase || o.lives.Empty() || o.lives.Several() {
		return nil
	}
	o.hasBase, o.baseAt = true, o.lives.Last().Start
	return o.moveToBase(c)
}

// moveToBase moves the rows of the last life from the log to the base.
func (o *lasting) moveToBase(c *plan.KeyContext) error {
	err := o.addLogged(c, o.base, math.MaxInt64)
	o.lives.DropLogged()
	o.later.restart(c)
	return err
}

// addLogged adds the rows of the last life that the log has up to a time.
func (o *lasting) addLogged(c *plan.KeyContext, to *aggregate, until int64) error {
	for e := range o.lives.Logged(o.lives.Last().Start) {
		if e.At > until {
			break
		}
		if err := to.addNumbered(c, e.Number, e.Values); err != nil {
			return err
		}
	}
	return nil
}

func (o *lasting) add(c *plan.KeyContext, at int64, row []byte) (err error) {
	before := o.lives.Last()
	effect := o.lives.Add(c.Now, ttl.Span{First: at, Last: at})
	switch {
	case !o.hasBase && !o.lives.Several():
		err = o.settle(c)
	case effect == ttl.Precedes:
		o.lives.Log(row)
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
		return o.base.addNumbered(c, o.lives.Number(), row)
	}
	o.lives.Log(row)
	return o.later.addNumbered(c, o.lives.Number(), row)
}

func (o *aggregate) addNumbered(c *plan.KeyContext, number uint64, row []byte) error {
	o.position = value.IntOf(int64(number))
	return o.addRow(c, row, false)
}

// Wake implements plan.Operator.
func (*lasting) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *lasting) DescribeRetention() (waiting, output string) {
	return o.described.DescribeRetention()
}
