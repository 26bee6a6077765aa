package exec

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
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

// newIdleSpells returns planner.spells. A bounded run advances nothing, so that its results do not depend on its speed.
func newIdleSpells(e *env) []idleSpell {
	if e.cfg.Bounded || !slices.ContainsFunc(e.plan.Sources, watermark.Advances) {
		return nil
	}
	return make([]idleSpell, len(e.plan.Sources))
}

// chooseAdvanced lists the watermarks that batch b raises, given its idle partitions. The caller holds p.mu.
func (p *planner) chooseAdvanced(b *batch.Batch) {
	b.Advanced = nil
	var times *watermark.Times
	for i := range p.spells {
		src, spell := p.plan.Sources[i], &p.spells[i]
		if !watermark.Advances(src) {
			continue
		}
		began := p.idleSince(i, watermark.IdlenessOf(b))
		if began.IsZero() {
			continue
		}
		if times == nil {
			times = p.timesWithoutData(watermark.IdlenessOf(b), nil)
		}
		mark := times.Marks[i]
		if !began.Equal(spell.began) {
			*spell = idleSpell{began: began, mark: mark, markedAt: began}
		} else if mark > spell.markAt(b.Time) { // it has followed another source
			*spell = idleSpell{began: began, mark: mark, markedAt: b.Time}
		}
		now := b.Time.Truncate(watchEvery) // so that close timers share a batch
		if to := min(spell.markAt(now), src.Time.Clock(now)-int64(src.Time.Lateness)); to > mark {
			b.Advanced = append(b.Advanced, batch.Advance{Source: src.ID, Time: to})
		}
	}
}

// idleSince returns when the last partition of a source became idle, or the zero time unless all of them are. The
// caller holds p.mu.
func (p *planner) idleSince(source int, idle watermark.Idleness) time.Time {
	src := p.plan.Sources[source]
	if slices.ContainsFunc(p.sources.emitters[source].Partitions(), func(q batch.Partition) bool { return !idle.IsIdle(q) }) {
		return time.Time{} // without a look at the many partitions that may have been deleted
	}
	var last time.Time
	for part, c := range p.cursors { // order: a conjunction and a maximum
		if part.Source != src.ID {
			continue
		}
		if !idle.IsIdle(part) {
			return time.Time{}
		}
		if c.quietSince.After(last) {
			last = c.quietSince
		}
	}
	if last.IsZero() {
		return last
	}
	return last.Add(p.idleTimeout(src.Time))
}

// timesWithoutData returns the event times that a batch without data would leave after the last committed one. The
// caller holds p.mu.
func (p *planner) timesWithoutData(idle watermark.Idleness, advanced []batch.Advance) *watermark.Times {
	head, _ := p.line.state()
	b := &batch.Batch{Idle: idle.Idle, Active: idle.Active, Advanced: advanced, HeldWatermarks: p.heldWatermarks}
	b.Joined = append(p.line.joinedAfter(head.Txid), p.joining...)
	return head.Times.Next(p.plan, b, nil)
}
