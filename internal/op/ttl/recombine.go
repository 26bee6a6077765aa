package ttl

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// recombinerOf returns the plan.Process.NewRecombiner for an exchange that is about to get a TTL.
func recombinerOf(e *plan.Exchange, ttl int64, clock plan.Clock) func(uncombined []string) plan.Recombiner {
	merge := e.Merger()
	isAggregate := e.OwnState().Schema.Kind == "aggregate"
	return func(uncombined []string) plan.Recombiner {
		cells := plan.Merging(merge)
		if e.Custom != nil {
			cells = e.Custom.NewRecombiner(uncombined)
		}
		switch {
		case cells == nil || clock != plan.ClockEvent:
			return cells
		case isAggregate:
			return &spanRecombiner{Recombiner: cells, ttl: ttl}
		}
		return new(rowRecombiner)
	}
}

// spanRecombiner divides the single values of an aggregate in event time into runs, as Runs does in a task.
type spanRecombiner struct {
	plan.Recombiner // of the cells
	ttl             int64
	span            Span
	isEmpty         bool
}

func (s *spanRecombiner) Begin(key []byte) {
	s.Recombiner.Begin(key)
	s.isEmpty = true
}

func (s *spanRecombiner) Add(delta []byte) (bool, error) {
	r := enc.NewReader(delta)
	span := Span{Last: r.Varint(), First: r.Varint()}
	switch {
	case r.Err() != nil:
		return false, r.Err()
	case s.isEmpty:
		s.span = span
		s.isEmpty = false
	case !s.span.Extend(span.Last, s.ttl):
		return false, nil
	}
	return s.Recombiner.Add(r.Rest())
}

func (s *spanRecombiner) Append(dst []byte) ([]byte, error) {
	return s.Recombiner.Append(AppendTimed(AppendTimed(dst, s.span.Last), s.span.First))
}

// rowRecombiner keeps the last row of a table in event time, with the latest time. A removal ends a run, because the
// times before it no longer count.
type rowRecombiner struct {
	latest int64
	delta  []byte
}

func (t *rowRecombiner) Begin([]byte) { t.delta = t.delta[:0] }

func (t *rowRecombiner) Add(delta []byte) (bool, error) {
	r := enc.NewReader(delta)
	at := r.Varint()
	switch {
	case len(t.delta) == 0:
		t.latest = at
	case t.delta[0] == plan.TableRemoves:
		return false, nil
	}
	t.latest = max(t.latest, at)
	t.delta = append(t.delta[:0], r.Rest()...)
	return true, r.Err()
}

func (t *rowRecombiner) Bytes() int { return len(t.delta) }

func (t *rowRecombiner) Append(dst []byte) ([]byte, error) {
	return append(AppendTimed(dst, t.latest), t.delta...), nil
}
