package join

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file holds what an Unbounded does differently if its rows match by Times.

// timesInReach returns where the index has the rows of the other side whose times match that of a row of side s.
func (o *Unbounded) timesInReach(s int, fields []byte) index.Span {
	from, to := o.Times.reach(s, opstate.TimeOf(fields))
	span := &o.sides[1-s].span
	span.From = opstate.AppendTime(append(span.From[:0], countedRow), from)
	span.To = span.To[:0]
	if to < math.MaxInt64 {
		span.To = opstate.AppendTime(append(span.To, countedRow), to+1)
	}
	return *span
}

// isLate reports whether a change is beyond the horizon.
func (o *Unbounded) isLate(change plan.Change) bool {
	return o.Horizon.Retention > 0 && opstate.TimeOf(change.Row[1:]) < o.Horizon.Start(o.c.Now)
}

func (o *Unbounded) rejectLate(key []byte, change plan.Change) {
	h, fields := o.Horizon, change.Row[1:]
	if change.Row[0] == 1 {
		h.Upstream = o.RightUpstream
	}
	h.Reject(o.c, key, plan.Change{Row: o.unstamped(fields), Weight: change.Weight}, opstate.TimeOf(fields))
}

// forgetsAt returns the clock from which no change that is on time can affect a row.
func (o *Unbounded) forgetsAt(s int, fields []byte) int64 {
	return o.Horizon.Passes(o.Times.deadline(s, opstate.TimeOf(fields)))
}

// forget removes the rows that no change can affect any more, without retracting their results.
func (o *Unbounded) forget() error {
	o.expiry = math.MaxInt64
	for s := range o.sides {
		own := &o.sides[s]
		for row := range own.scan() {
			if at := o.forgetsAt(s, row.fields); at > o.c.Now {
				o.expiry = min(o.expiry, at)
				break
			}
			if err := o.emitFinal(s, row); err != nil {
				return err
			}
			own.lower(row.fields, 0)
			if o.countsPairs(s) {
				own.pairs.Delete(row.fields)
			}
		}
	}
	return nil
}

// emitFinal lets the copies downstream forget the results that a row can be part of.
func (o *Unbounded) emitFinal(s int, row copies) error {
	for i := uint64(0); o.numbered && i < uint64(row.n); i++ {
		j := Result{Final: true}
		j.Numbers[s], j.Rows[s] = row.first+i, row.fields
		if o.standsAlone(s) {
			if err := o.emit(&j); err != nil {
				return err
			}
		}
		if !o.Pairs || o.matchless {
			continue
		}
		for other := range o.candidates(s, row.fields) {
			for n := range uint64(other.n) {
				j.Numbers[1-s], j.Rows[1-s] = other.first+n, other.fields
				if err := o.emit(&j); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
