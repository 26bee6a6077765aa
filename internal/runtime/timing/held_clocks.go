package timing

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/catchup"
)

// This file holds the clock of an updater's timers in batch time while its sources catch up: see package catchup.

// stallAfter is how long the pipeline may commit no new input, in addition to the batch interval, before that counts as
// a stall.
const stallAfter = time.Second

// Awaited lists the sources, by index, for which timers in batch time wait until they have caught up.
func Awaited(p *plan.Plan) (sources []int) {
	for i, s := range p.Sources {
		awaits := func(e *plan.Exchange) bool {
			return e.Process() != nil && slices.Contains(e.OwnState().AwaitedSources, s.ID)
		}
		if slices.ContainsFunc(p.Exchanges, awaits) {
			sources = append(sources, i)
		}
	}
	return sources
}

// openClocks creates the clocks, which stand where the last batch has left them.
func (m *Machine) openClocks(at time.Time) {
	for _, s := range m.sources {
		if s.isAwaited {
			s.clock = catchup.New(at)
		}
	}
}

func (s *source) hasClock() bool { return s.clock != nil }

// holdClocks decides which clocks stand in batch b.
func (m *Machine) holdClocks(v *View, b *batch.Batch) (d Decision) {
	stalled := min(b.Time.Sub(v.Clock), b.Time.Sub(m.foundNothing)) > stallAfter+m.cfg.Plan.Batch.Interval
	if v.InFlight == 0 && len(b.Ranges) == 0 {
		m.foundNothing = b.Time
	}
	for _, s := range m.sources {
		if !s.hasClock() {
			continue
		}
		found := v.Sources[s.index]
		action := s.clock.Step(catchup.Observation{
			Now: b.Time, Stalled: stalled, Partitions: s.progress(found, b.Ranges),
			Paused: found.Paused, Received: found.Received, Ends: found.Ends, Reached: found.Reached,
		})
		switch action {
		case catchup.Nothing:
		case catchup.QueryEnds:
			d.QueryEnds = append(d.QueryEnds, s.index)
		case catchup.Warn:
			d.GaveUp = append(d.GaveUp, s.index)
		}
		if at, held := s.clock.Held(); held {
			d.HeldClocks = append(d.HeldClocks, batch.HeldClock{Source: s.ID, Time: at.UnixNano()})
		}
	}
	m.heldClocks = d.HeldClocks
	return d
}

// progress returns the progress of a source's partitions, including a batch with the given ranges.
func (s *source) progress(found *Source, ranges []batch.Range) []catchup.Partition {
	all := make([]catchup.Partition, len(found.Partitions))
	for i, st := range found.Partitions {
		_, moves := rangeOf(ranges, st.Partition)
		all[i] = catchup.Partition{Status: st, Reading: moves}
		if p := s.partitions[st.Partition]; p != nil {
			all[i].Committed = p.committed
			all[i].Reading = moves || p.next > p.committed
		}
	}
	return all
}
