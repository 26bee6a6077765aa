package topn

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
)

// spaced is the Operator with a Gap. It selects what a dedup with a TTL would pass if it got the current rows in order.
type spaced struct {
	plan.HoldsNothing
	opstate.NoTimers
	gap          int64
	rows, passed opstate.Map
	changed      opstate.Marks
	ofNullKey    everyRow
	val, out     []byte
}

func newSpaced(gap int64, ofNullKey everyRow) *spaced {
	order := opstate.ByValues{}
	return &spaced{
		gap: gap, rows: opstate.Map{Order: order, Counted: true}, passed: opstate.Map{Order: order},
		changed: opstate.Marks{Map: opstate.Map{Order: order}}, ofNullKey: ofNullKey,
	}
}

func (o *spaced) open(c *plan.KeyContext, val []byte) error {
	var passed []byte
	r := enc.NewReader(val)
	if val != nil {
		passed = r.Bytes()
	}
	o.passed.Open(c.Index, 0, passed)
	o.rows.Open(c.Index, 1, r.Rest())
	return r.Err()
}

// Key implements plan.Operator.
func (o *spaced) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if o.ofNullKey.takes(key) {
		return o.ofNullKey.apply(c, old)
	}
	if err := o.open(c, old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	o.changed.Restart(c.Index)
	defer o.changed.Restart(c.Index)
	for change := range c.Changes.All() {
		o.rows.Add(change.Row, change.Count())
		o.changed.Mark(change.Row)
	}
	for mark := range o.changed.All() {
		previous, _ := o.passed.Preceding(mark.Key)
		if err := o.repair(c, previous.Key); err != nil {
			return nil, false, err
		}
	}
	o.val = o.rows.Save(o.passed.AppendSaved(o.val[:0]))
	return o.val, !o.rows.Empty(), nil
}

// repair selects the rows after one that passes, or from the start if that is nil, until it meets a row that passed before.
func (o *spaced) repair(c *plan.KeyContext, previous []byte) error {
	for {
		is, err := o.successor(previous)
		if err != nil {
			return err
		}
		was, ok := o.passed.AtOrAfter(nil)
		if previous != nil {
			was, ok = o.passed.Following(previous)
		}
		for ; ok && (is == nil || o.rows.Order.Compare(was.Key, is) < 0); was, ok = o.passed.Following(was.Key) {
			o.passed.Delete(was.Key)
			if err := o.emit(c, was.Key, true); err != nil {
				return err
			}
		}
		if is == nil || ok && bytes.Equal(was.Key, is) {
			return nil
		}
		o.passed.Set(is, nil)
		previous, err = is, o.emit(c, is, false)
		if err != nil {
			return err
		}
	}
}

// successor returns the first row that is at least the gap later than a row, or the first of all after nil. It returns nil
// if there is none.
func (o *spaced) successor(row []byte) ([]byte, error) {
	var start []byte
	if row != nil {
		at, _, err := value.ViewBinary(row)
		if err != nil {
			return nil, err
		}
		start = value.AppendBinary(nil, value.TimeOf(opstate.Plus(at.Nanos(), o.gap)))
	}
	e, _ := o.rows.AtOrAfter(start)
	return e.Key, nil
}

func (o *spaced) emit(c *plan.KeyContext, row []byte, deleted bool) error {
	r := Ranked{Rank: 1, Number: 1, Row: row}
	if deleted && c.Retract != nil {
		o.out = r.append(o.out[:0])
		if err := c.Retract(o.out); err != nil {
			return err
		}
	}
	r.Deleted = deleted
	o.out = r.append(o.out[:0])
	return c.Emit(o.out)
}

// Results implements plan.Enumerating.
func (o *spaced) Results(c *plan.KeyContext, key, val []byte) error {
	if o.ofNullKey.takes(key) {
		return o.ofNullKey.results(c, val)
	}
	if err := o.open(c, val); err != nil {
		return opstate.Corrupt(err)
	}
	for e := range o.passed.All() {
		if err := o.emit(c, e.Key, false); err != nil {
			return err
		}
	}
	return nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (*spaced) DescribeRetention() (waiting, output string) {
	return "all rows, until they are retracted", ""
}

// Grows implements plan.Growing.
func (*spaced) Grows(bool) string { return updating.GrowsWithRows }
