package engine

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
)

// TTL deletes a row once the watermark that the previous batch left is ttl past the row's latest event time. The stream
// must have event times, and the state must not have windows, which have a [Retention] instead.
//
// A row expires at the start of a batch, before that batch's values apply, and a batch starts for it even if there are
// no records. A later value for its key starts a new row. A late value that starts a row counts as of the current
// watermark, so nothing is rejected. [Updates] does not report expired rows. The expiry times are stored in a second
// state, whose name ends in ".ttl".
func (s *State[K]) TTL(ttl time.Duration) *State[K] {
	s.expire(ttl, plan.ClockEvent)
	return s
}

// TTLByBatch is like [State.TTL], but measures batch time since the batch that last changed the row.
func (s *State[K]) TTLByBatch(ttl time.Duration) *State[K] {
	s.expire(ttl, plan.ClockBatch)
	return s
}

func (s *State[K]) expire(ttl time.Duration, clock plan.Clock) {
	switch {
	case s.exchange == nil:
		return // Aggregate has said why
	case s.expires != nil:
		s.expires(Expiry{ttl, clock})
		return
	case s.keyed != nil || s.exchange.State.Schema.Window != nil:
		s.p.errorf("TTL: state %s has windows; use Retention instead", s.name)
		return
	}
	s.p.expire(s.exchange, ttl, clock, s.sources, s.timed)
}

// TTL is like [State.TTL] for a table of [Latest].
func (t Table[K, V]) TTL(ttl time.Duration) Table[K, V] {
	t.expire(ttl, plan.ClockEvent)
	return t
}

// TTLByBatch is like [State.TTLByBatch] for a table of [Latest].
func (t Table[K, V]) TTLByBatch(ttl time.Duration) Table[K, V] {
	t.expire(ttl, plan.ClockBatch)
	return t
}

func (t Table[K, V]) expire(ttl time.Duration, clock plan.Clock) {
	switch s := t.rows; {
	case s == nil:
		t.needsLatest("TTL")
	case s.history > 0:
		t.p.errorf("TTL: table %s has a history, which excludes a TTL", t.name)
	case s.exchange.Index != nil:
		t.p.errorf("TTL: table %s is kept by Capture, which excludes a TTL", t.name)
	default:
		t.p.expire(s.exchange, ttl, clock, s.sources, s.timed)
	}
}

// expire puts an operator before the state of an exchange, which makes its rows expire.
func (p *Pipeline) expire(e *plan.Exchange, after time.Duration, clock plan.Clock, sources []*sourceDef, timed bool) {
	rows := e.State
	name := rows.Schema.Name
	switch {
	case e.Operator != nil:
		p.errorf("TTL: state %s already has a TTL", e.Output.Schema.Name)
		return
	case after <= 0:
		p.errorf("TTL: state %s: %s is not positive", name, after)
		return
	case clock == plan.ClockEvent && !timed:
		p.errorf("TTL: state %s: its stream has no event time; call EventTime on each source, or use TTLByBatch", name)
		return
	}
	kept, text := ttl.Install(e, after, clock), plan.TTL{After: after, Clock: clock}.String()
	if clock == plan.ClockEvent {
		p.timed[kept] = sources
	}
	at := slices.IndexFunc(p.defined, func(d plan.StateDefinition) bool { return d.Schema.Name == name })
	d := &p.defined[at]
	for i := range d.Ways {
		d.Ways[i].Steps = append(slices.Clip(d.Ways[i].Steps), text)
	}
	of := *d
	of.Schema.Name = kept.Schema.Name
	p.defined = append(p.defined, of)
	p.describe("  rows of state %s expire: %s", name, text)
	p.report.dependsOnBatches(&name, expiresByBatch)
}

// timedDeltas reports whether the deltas of an exchange begin with the times of their values.
func timedDeltas(e *plan.Exchange) bool {
	return e.Operator != nil && e.Output != nil && e.State.Clock == plan.ClockEvent
}
