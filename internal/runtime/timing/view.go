package timing

import (
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

const (
	// Never is a time that no watermark reaches.
	Never = math.MaxInt64
	// Unknown stands for the time of timers that have not been looked up yet. It counts as not reached.
	Unknown = Never - 1
)

// View is a snapshot of a run.
type View struct {
	// These describe the last committed batch.
	Txid  batch.Txid
	Clock time.Time // its timestamp
	Times *watermark.Times
	Waits Waits

	// InFlight counts the batches in flight. Some may have committed already.
	InFlight int
	// Pending lists those that have not, oldest first.
	Pending []*batch.Batch
	// Joining lists the partitions that join with the next batch.
	Joining []batch.Position

	// Sources has those that have event time or are Awaited, by index in Plan.Sources.
	Sources map[int]*Source
}

// Waits says which watermarks would close a window or fire a timer after a batch.
type Waits struct {
	States []*plan.State // those whose clock is event time
	// Until returns the lowest watermark that a state waits for, Never or Unknown. It goes by the hints of timers. It is
	// a function so that a batch allocates nothing for the states that it leaves alone.
	Until func(*plan.State) int64
}

// Exist reports whether anything waits for a watermark.
func (w Waits) Exist() bool {
	return slices.ContainsFunc(w.States, func(st *plan.State) bool { return w.Until(st) != Never })
}

// mayBeDue reports whether the watermarks in t would close a window or fire a timer.
func (w Waits) mayBeDue(t *watermark.Times) bool {
	return slices.ContainsFunc(w.States, func(st *plan.State) bool { return w.isReached(st, t) })
}

func (w Waits) isReached(st *plan.State, t *watermark.Times) bool {
	until := w.Until(st)
	return until < Unknown && until <= t.Clock(st)
}

// first returns the lowest watermark that anything waits for from the source with the given index.
func (w Waits) first(source int) int64 {
	first := int64(Never)
	for _, st := range w.States {
		if slices.Contains(st.TimeSources, source) {
			first = min(first, w.Until(st))
		}
	}
	return first
}

// Source is the condition of a source.
type Source struct {
	Partitions []emitter.Status
	// IsBlocked says that the source is paused because a lookup fails.
	IsBlocked bool
	// Withheld has the partitions with records that wait for the rest of a source transaction.
	Withheld map[batch.Partition]bool

	// The other fields are needed only by RangesChosen and Starting.

	// LeftOut has the partitions whose ranges did not fit into the batch, although their emitter counts them as planned.
	LeftOut map[batch.Partition]bool
	// These are as in catchup.Observation, and are needed only if the source is Awaited.
	Paused   bool
	Received uint64
	Ends     map[batch.Partition]int64
	Reached  bool
}

// supply says whether a partition may have records that no batch has taken.
type supply uint8

const (
	unread    supply = iota // it has some, or that is not known
	exhausted               // it has none
	dormant                 // it does not matter: see emitter.Status.Dormant
)

// supplies yields the supply of each partition.
func (s *Source) supplies(yield func(*emitter.Status, supply) bool) {
	isAtEnd := func(st emitter.Status) bool { return st.AtEnd && !s.IsBlocked && !s.Withheld[st.Partition] }
	// A dormant partition does not hold the watermark back, so the one before it in its sequence must.
	continues := slices.ContainsFunc(s.Partitions, func(st emitter.Status) bool { return st.Dormant && !isAtEnd(st) })
	for i, st := range s.Partitions {
		found := unread
		switch {
		case s.LeftOut[st.Partition]:
		case st.Dormant:
			found = dormant
		case isAtEnd(st) && st.Err == nil && !continues:
			found = exhausted
		}
		if !yield(&s.Partitions[i], found) {
			return
		}
	}
}

// Forecast returns the event times that batch b would leave after the last committed one, if it had no data.
func (v *View) Forecast(p *plan.Plan, b *batch.Batch) *watermark.Times {
	empty := &batch.Batch{Idle: b.Idle, Active: b.Active, Advanced: b.Advanced, HeldWatermarks: b.HeldWatermarks}
	for _, earlier := range v.Pending {
		empty.Joined = append(empty.Joined, earlier.Joined...)
	}
	empty.Joined = append(empty.Joined, v.Joining...)
	return v.Times.Next(p, empty, nil)
}

// rangeOf returns the range of a partition. ranges are sorted.
func rangeOf(ranges []batch.Range, part batch.Partition) (_ batch.Range, ok bool) {
	i, ok := slices.BinarySearchFunc(ranges, part, batch.Range.Compare)
	if !ok {
		return batch.Range{}, false
	}
	return ranges[i], true
}
