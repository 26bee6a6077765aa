package stored

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// upstreamExpiry returns the shortest TTL that can retract the rows that one side of an operator receives.
func upstreamExpiry(x *stages.Operator, side int) opstate.Expiry {
	return leastExpiry(slices.DeleteFunc(slices.Clone(x.Producers), func(p *stages.Operator) bool {
		return !slices.ContainsFunc(x.Entries, func(s *stages.Step) bool { return s.Input.Side == side && slices.Contains(s.Rows.Producers, p.Node) })
	}))
}

func leastExpiry(producers []*stages.Operator) (least opstate.Expiry) {
	note := func(e opstate.Expiry) {
		if least == 0 || e > 0 && e < least {
			least = e
		}
	}
	for _, p := range producers {
		switch ttl := p.State.TTL; {
		case ttl.ByEventTime():
			note(opstate.Expiry(ttl.After))
		case ttl != nil: // in batch time, it can end at any event time
			note(1)
		}
		note(leastExpiry(p.Producers))
	}
	return least
}

// Lateness says what becomes of the late changes on one path to an aggregate that retracts from windows in time.
func Lateness(path *stages.Step, a *rel.Aggregate) aggregate.Lateness {
	switch {
	case a.Windows.Shape.BatchTime(): // the new version of a row belongs to the current window, so it is never late
		return aggregate.Dropped
	case !path.Rows.CanBeLate:
		return aggregate.Applied
	}
	l := aggregate.Reported
	if len(path.Next) > 0 || a.Late != nil { // a stream takes the late rows
		l &^= aggregate.ReportsInserts
	}
	return l
}

// Horizon returns the opstate.Horizon of an OVER window, of a lookup as of a time, or of the left side of a join.
func Horizon(x *stages.Operator) opstate.Horizon {
	return opstate.Horizon{Retention: int64(rel.Retention(x.Node)), Step: x.Inputs[0].Label, Upstream: upstreamExpiry(x, 0)}
}
