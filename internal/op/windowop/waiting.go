package windowop

import (
	"math"

	"github.com/tridentd/tridentd/internal/op/opstate"
)

// WaitsWith implements plan.Waiting.
func (o *Session) WaitsWith() string { return "session" }

// Waits implements plan.Waiting.
func (o *Session) Waits(val []byte) (count, until int64, err error) {
	if until = math.MinInt64; opstate.IsNode(val) {
		return 0, until, nil
	}
	err = o.load(val)
	for _, s := range o.open {
		count, until = count+1, max(until, s.end)
	}
	return count, until, err
}

// WaitsWith implements plan.Waiting. A join that emits only pairs emits nothing when its rows stop waiting.
func (o *Join) WaitsWith() string {
	if o.Alone == [2]bool{} {
		return ""
	}
	return "unmatched row"
}

// Waits implements plan.Waiting.
func (o *Join) Waits(val []byte) (count, until int64, err error) {
	switch until = math.MinInt64; {
	case opstate.IsNode(val):
		return 0, until, nil
	case inTrees(val):
		h, err := readTreeHead(val)
		return h.unmatched, h.until, err
	}
	err = o.load(val)
	for _, r := range o.kept {
		if o.unmatched(&r) {
			count, until = count+1, max(until, opstate.Plus(o.deadline(r.side, r.time), 1))
		}
	}
	return count, until, err
}
