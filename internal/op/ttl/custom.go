package ttl

import (
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// A value on which a user's aggregate fails must neither change its row nor postpone the row's expiry.

// sift calls add with the time and the cells of a delta, without the values on which a user's aggregate fails. It reports
// whether any value has been added.
func (o *Operator) sift(c *plan.KeyContext, delta []byte, add func(at int64, cells []byte) error) (bool, error) {
	at, cells, err := o.split(c, delta)
	if err != nil {
		return false, err
	}
	if o.Custom == nil {
		return true, add(at, cells)
	}
	d, _, err := custom.ReadDelta(cells)
	if err != nil {
		return false, err
	}
	return o.Custom.Sift(c, d, func(d custom.Delta) error {
		if o.Timed && d.Halved {
			_, at = d.Times(c.Batch)
		}
		return add(at, d.Cells)
	})
}

// withoutBadStart applies custom.Aggregate.RejectBadStart to the deltas of a key that has no row.
func (o *Operator) withoutBadStart(c *plan.KeyContext, deltas [][]byte) ([][]byte, error) {
	for o.Custom != nil && o.Custom.ChecksStart(len(deltas)) {
		start, err := o.firstRowDeltas(c, deltas[:min(len(deltas), custom.StartLength)])
		if err != nil {
			return nil, err
		}
		if rejected, err := o.Custom.RejectBadStart(c, start); !rejected || err != nil {
			return deltas, err
		}
		deltas = deltas[1:]
	}
	return deltas, nil
}

// firstRowDeltas decodes the first delta, and those that are less than the TTL away from it.
func (o *Operator) firstRowDeltas(c *plan.KeyContext, deltas [][]byte) (near []custom.Delta, _ error) {
	var first int64
	for i, delta := range deltas {
		at, cells, err := o.split(c, delta)
		if err != nil {
			return nil, err
		}
		d, _, err := custom.ReadDelta(cells)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			first = at
		}
		if max(at, first) < opstate.Plus(min(at, first), o.TTL) {
			near = append(near, d)
		}
	}
	return near, nil
}

// addCustom is add for the cells of a user's aggregate.
func (o *periodAggregate) addCustom(span Span, cells []byte) (added bool, _ error) {
	d, _, err := custom.ReadDelta(cells)
	if err != nil {
		return false, err
	}
	if err := o.compute(); err != nil {
		return false, err
	}
	return o.rows.Custom.Sift(o.c, d, func(d custom.Delta) error {
		if d.Halved {
			span.First, span.Last = d.Times(o.c.Batch)
			if span.Last >= opstate.Plus(span.First, o.rows.TTL) {
				return custom.ErrHalve // the value that has connected them may be in another half
			}
		}
		return o.tryCells(span, d.Cells)
	})
}

// tryCells adds values to their period if the aggregate of that period can be computed. o.row is the aggregate of the
// last period, before and after the call.
func (o *periodAggregate) tryCells(span Span, cells []byte) (err error) {
	var row []byte
	update := o.rows.Custom.Update
	effect, period := o.periods.Preview(o.c.Now, span)
	switch effect {
	case Extends:
		row, err = update(nil, o.row, cells)
	case Follows:
		row, err = update(nil, nil, cells)
	case Joins:
		row, err = o.loggedWith(period, cells)
	case Precedes:
		// An earlier period has no row. Its log is read only if the values fail without it.
		row = o.row
		if _, err = update(nil, nil, cells); custom.Failed(err) {
			_, err = o.loggedWith(period, cells)
		}
	}
	if err != nil {
		return err
	}
	if _, err := o.record(span, cells); err != nil {
		return err
	}
	if effect == Joins && !o.periods.Several() {
		o.periods.DropLogged()
	}
	o.row = row
	return nil
}

// loggedWith returns the aggregate of the values that the log has for a period, followed by those in cells.
func (o *periodAggregate) loggedWith(period Period, cells []byte) ([]byte, error) {
	last := o.row
	err := o.readLog(period)
	row := o.row
	o.deltas = append(o.deltas, cells)
	for i := 0; i < len(o.deltas) && err == nil; i++ {
		row, err = o.rows.Custom.Update(nil, row, o.deltas[i])
	}
	o.row = last
	o.deltas = o.deltas[:0]
	return row, err
}
