package dedup

import (
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// firstInTime keeps the first rows under a TTL in event time. It drops a row if another of its key has passed whose
// time is less than the TTL away, in either direction. A row that has passed is forgotten when the clock is the TTL
// beyond its time. That clock lags behind the watermark, and only rows that have waited for the watermark can be before it.
type firstInTime struct {
	*Operator
	passed passedRows
}

// Key implements plan.Operator.
func (o *firstInTime) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	if o.nullKeys.Passes(key) {
		return o.passAll(c, old, deltas)
	}
	if old != nil && wakeOf(old) == plan.NoWake { // it was stored before the state had a TTL
		return old, true, nil
	}
	p := &o.passed
	// The watermark that releases a waiting row can also be beyond the row that it repeats. That one is then forgotten
	// only after the batch.
	forgetsLast := slices.ContainsFunc(deltas, hasWaited)
	watermark := c.Now
	if forgetsLast {
		watermark = math.MinInt64
	}
	if err := p.open(c.Index, old, watermark); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	for _, b := range deltas {
		d, err := readDelta(b)
		if err != nil {
			return nil, false, err
		}
		if p.isRepeatedAt(d.at) {
			continue
		}
		row := passedRow{at: d.at, expires: opstate.Plus(d.at, o.TTL), forgotten: opstate.Plus(max(d.at, c.Now), o.TTL)}
		p.add(row)
		if err := c.Emit(d.row); err != nil {
			return nil, false, err
		}
	}
	if forgetsLast {
		p.advance(c.Now)
	}
	if p.isEmpty() {
		return nil, false, nil
	}
	o.val = p.save(o.val[:0])
	return o.val, true, nil
}

func hasWaited(b []byte) bool {
	d, _ := readDelta(b) // Key reports the error
	return d.waited
}
