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
// A value that is at least ttl after the row's latest one starts a new row at once, wherever batches end. Otherwise a row
// expires at the start of a batch, and a batch starts for it even if there are no records. A row that a late value starts
// is kept until the watermark has advanced by ttl, so nothing is rejected. [Updates] does not report expired rows. The
// expiry times are stored in a second state, whose name ends in ".ttl".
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
		return // Aggregate has recorded the error
	case s.expires != nil:
		s.expires(Expiry{ttl, clock})
		return
	case s.keyed != nil || s.exchange.OwnState().Schema.Window != nil:
		s.p.errorf("TTL: state %s has windows; use Retention instead", s.name)
		return
	}
	s.expireRows(plan.TTL{After: ttl, Clock: clock})
}

// TTL is like [State.TTL] for a table of [Latest] or [Capture].
func (t Table[K, V]) TTL(ttl time.Duration) Table[K, V] {
	expireTable(t.tableDef, ttl, plan.ClockEvent)
	return t
}

// TTLByBatch is like [State.TTLByBatch] for a table of [Latest] or [Capture].
func (t Table[K, V]) TTLByBatch(ttl time.Duration) Table[K, V] {
	expireTable(t.tableDef, ttl, plan.ClockBatch)
	return t
}

func expireTable(t *tableDef, ttl time.Duration, clock plan.Clock) {
	switch s := t.rows; {
	case s == nil:
		needsLatest(t, "TTL")
	case s.refuses("TTL"):
	case s.history > 0:
		t.p.errorf("TTL: table %s has a history, which excludes a TTL", t.name)
	default:
		s.expireRows(plan.TTL{After: ttl, Clock: clock})
	}
}

func (s *stateRows) hasTTL() bool {
	if s.captured != nil {
		return s.captured.options.TTL != nil
	}
	return s.exchange.Process() != nil
}

// expireRows makes the rows of a state expire.
func (s *stateRows) expireRows(t plan.TTL) {
	p, name := s.p, s.exchange.Rows().Schema.Name
	switch {
	case s.hasTTL():
		p.errorf("TTL: state %s already has a TTL", name)
		return
	case t.After <= 0:
		p.errorf("TTL: state %s: %s is not positive", name, t.After)
		return
	case t.ByEventTime() && !s.timed:
		p.errorf("TTL: state %s: its stream has no event time; call EventTime on each source, or use TTLByBatch", name)
		return
	}
	d := p.addStep(name, t.String())
	if s.stamps != nil {
		s.stamps.TTL = t.After
	}
	if c := s.captured; c != nil {
		c.options.TTL = &t
		if t.ByEventTime() {
			ignoreSnapshots(s.sources)
		}
		c.install(s)
	} else {
		kept, of := ttl.Install(s.exchange, t.After, t.Clock), *d
		if t.ByEventTime() {
			p.timed[kept] = s.sources
		}
		of.Schema.Name = kept.Schema.Name
		p.defined = append(p.defined, of)
	}
	p.describe("  rows of state %s expire: %s", name, t)
	p.report.dependsOnBatches(&name, expiresByBatch)
}

// addStep appends a step to each path in the definition of the named state, and returns the definition.
func (p *Pipeline) addStep(name, step string) *plan.StateDefinition {
	d := &p.defined[slices.IndexFunc(p.defined, func(d plan.StateDefinition) bool { return d.Schema.Name == name })]
	for i := range d.Paths {
		d.Paths[i].Steps = append(slices.Clip(d.Paths[i].Steps), step)
	}
	return d
}

// timedDeltas reports whether the deltas of an exchange begin with the times of their values.
func timedDeltas(e *plan.Exchange) bool {
	return e.OutputState() != nil && e.OwnState().Clock == plan.ClockEvent
}

// expireByRows applies ttl.ExpireByRows to a plan.
func expireByRows(base *plan.Plan) *plan.Plan {
	exchanges, states := ttl.ExpireByRows(base.Exchanges, nil)
	if len(states) == 0 {
		return base
	}
	pl := base.WithExchanges(exchanges)
	for _, name := range states {
		pl.Text += "\n" + ttl.PlanLine(name)
	}
	return pl
}
