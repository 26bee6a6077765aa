package dedup

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// firstInTime keeps the first rows under a TTL in event time. It drops a row if another of its key has passed whose
// time is less than the TTL away, in either direction. A row that has passed is forgotten when the watermark is the TTL
// beyond its time or, if it was late, when the watermark has advanced by the TTL.
type firstInTime struct {
	*Operator
	passed passedRows
}

// Key implements plan.Operator.
func (o *firstInTime) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	if old != nil && wakeOf(old) == plan.NoWake { // it was stored before the state had a TTL
		return old, true, nil
	}
	p := &o.passed
	if err := p.open(c.Index, old, c.Now); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	for _, d := range deltas {
		r := enc.NewReader(d)
		at := r.Varint()
		if r.Err() != nil {
			return nil, false, r.Err()
		}
		if p.isRepeatedAt(at) {
			continue
		}
		row := passedRow{at: at, expires: opstate.Plus(at, o.TTL), forgotten: opstate.Plus(max(at, c.Now), o.TTL)}
		if c.Legacy.DedupsByLatestTime {
			row.at = unknownTime
			p.clear()
		}
		p.add(row)
		if err := c.Emit(r.Rest()); err != nil {
			return nil, false, err
		}
	}
	if p.isEmpty() {
		return nil, false, nil
	}
	o.val = p.save(o.val[:0])
	return o.val, true, nil
}
