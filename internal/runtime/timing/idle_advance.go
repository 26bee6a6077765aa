package timing

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// This file raises the watermarks of idle sources that have plan.EventTime.Advances.

// idleSpell is an uninterrupted time in which all partitions of a source are idle.
type idleSpell struct {
	began time.Time
	// The watermark was mark at the batch time markedAt, and rises from there.
	mark     int64
	markedAt time.Time
}

// markAt returns the watermark at a batch time, or txstate.NoTime if the source has none.
func (s *idleSpell) markAt(now time.Time) int64 {
	if s.mark == txstate.NoTime {
		return txstate.NoTime
	}
	return s.mark + int64(max(now.Sub(s.markedAt), 0))
}

// advances reports whether a source's watermark can rise without data. A bounded run advances nothing, so that its
// results do not depend on its speed.
func (m *Machine) advances(s *source) bool { return !m.cfg.Bounded && watermark.Advances(s.Source) }

// advance lists the watermarks that batch b raises, given its idle partitions.
func (m *Machine) advance(v *View, b *batch.Batch, idle watermark.Idleness) (advanced []batch.Advance) {
	var times *watermark.Times
	for _, s := range m.timed {
		if !m.advances(s) {
			continue
		}
		began := s.idleSince(v, idle)
		if began.IsZero() {
			continue
		}
		if times == nil {
			times = v.Forecast(m.cfg.Plan, &batch.Batch{Idle: idle.Idle, Active: idle.Active, HeldWatermarks: b.HeldWatermarks})
		}
		mark := times.Marks[s.index]
		if !began.Equal(s.spell.began) {
			s.spell = idleSpell{began: began, mark: mark, markedAt: began}
		} else if mark > s.spell.markAt(b.Time) { // it has followed another source
			s.spell = idleSpell{began: began, mark: mark, markedAt: b.Time}
		}
		now := b.Time.Truncate(WatchEvery) // so that close timers share a batch
		if to := min(s.spell.markAt(now), s.Time.Clock(now)-int64(s.Time.Lateness)); to > mark {
			advanced = append(advanced, batch.Advance{Source: s.ID, Time: to})
		}
	}
	return advanced
}

// idleSince returns when the last partition of a source became idle, or the zero time unless all of them are.
func (s *source) idleSince(v *View, idle watermark.Idleness) time.Time {
	isActive := func(st emitter.Status) bool { return !idle.IsIdle(st.Partition) }
	if slices.ContainsFunc(v.Sources[s.index].Partitions, isActive) {
		return time.Time{}
	}
	var last time.Time
	for _, p := range s.partitions { // order: a maximum
		if p.count.since.After(last) {
			last = p.count.since
		}
	}
	if last.IsZero() {
		return last
	}
	return last.Add(s.timeout)
}
