package timing

import (
	"cmp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// This file decides when the machine needs a planning although no data has arrived.

// AtOnce is a due time that has always passed.
var AtOnce = time.UnixMilli(1)

// Earliest returns the earlier of two times, of which the zero time stands for none.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// DueNeedsSources reports whether Machine.Due reads v.Sources. It seldom does, and a source can have many partitions.
func (v *View) DueNeedsSources(p *plan.Plan) bool {
	return len(v.Times.Held) > 0 || v.waitsForIdleness(p)
}

// waitsForIdleness reports whether a window could close or a timer fire if all partitions were idle.
func (v *View) waitsForIdleness(p *plan.Plan) bool {
	return v.Waits.Exist() && v.Waits.mayBeDue(v.Times.AllIdle(p))
}

// Due returns when to plan next, or the zero time. No planning is needed while batches are in flight, because they may
// do the work.
func (m *Machine) Due(v *View) time.Time {
	switch {
	case v.InFlight > 0 || m.end.phase == Drained:
		return time.Time{}
	case m.end.phase == Draining || m.end.phase == Settling || m.canReleaseWatermark(v):
		return AtOnce
	case m.holdsWatermark: // idleDue does not know the limits
		return m.nextWatch()
	case slices.ContainsFunc(m.sources, (*source).hasClock), slices.ContainsFunc(m.timed, m.advances) && v.Waits.Exist():
		return Earliest(m.nextWatch(), m.idleDue(v))
	}
	return m.idleDue(v)
}

// NeedsBatch reports whether batch b must run even if it has no data and nothing is due. It has its held watermarks.
func (m *Machine) NeedsBatch(v *View, b *batch.Batch) bool {
	return m.end.phase == Settling || releasesWatermark(v, b)
}

// nextWatch returns when to plan again for the sake of held clocks, and of held or advancing watermarks. Such planning
// starts a batch only if something is due.
func (m *Machine) nextWatch() time.Time {
	if m.plannedAt.IsZero() {
		return AtOnce
	}
	return m.plannedAt.Truncate(WatchEvery).Add(WatchEvery).UTC()
}

// expiry is a moment at which a partition becomes idle if no record arrives.
type expiry struct {
	at     time.Time
	source *source
	// The lowest event time among the source's active partitions is then lowest, unless none is left.
	lowest   int64
	isSilent bool
}

// idleDue returns the time at which enough partitions will be idle for the watermark to close a window or fire a timer,
// or the zero time. If that depends on a partition that is not known to be at its end, it returns a time to check again.
func (m *Machine) idleDue(v *View) time.Time {
	if !v.waitsForIdleness(m.cfg.Plan) {
		return time.Time{}
	}
	var all []expiry
	var again time.Time
	for _, s := range m.timed {
		its, isBusy := s.expiries(v)
		all = append(all, its...)
		if isBusy {
			again = Earliest(again, m.plannedAt.Add(s.timeout))
		}
	}
	sorting.Stable(all, func(a, b expiry) int { return a.at.Compare(b.at) })
	times := &watermark.Times{Parts: v.Times.Parts, Marks: slices.Clone(v.Times.Marks)}
	silent := make([]bool, len(times.Marks))
	for n, e := range all {
		i := e.source.index
		if e.lowest != txstate.NoTime && e.lowest != Never {
			times.Marks[i] = max(times.Marks[i], e.lowest-int64(e.source.Time.Lateness))
		}
		silent[i] = e.isSilent
		if n+1 < len(all) && all[n+1].at.Equal(e.at) {
			continue
		}
		times.Follow(m.cfg.Plan, silent)
		if v.Waits.mayBeDue(times) {
			return cmp.Or(e.at, AtOnce)
		}
	}
	return again
}

// expiries lists in order when the quiet partitions of a source become idle. The zero time stands for those that are
// idle whatever the time. isBusy says that other partitions are not quiet.
func (s *source) expiries(v *View) (all []expiry, isBusy bool) {
	type quiet struct {
		until time.Time
		shown int64
	}
	shown := func(part batch.Partition) int64 {
		if at, hasJoined := v.Times.Parts.Of(part); hasJoined {
			return at
		}
		return Never
	}
	var quiets []quiet
	if s.hasArchive || s.countUnlisted(v) > 0 {
		quiets = append(quiets, quiet{shown: Never}) // one element stands for all of them
	}
	lowest := int64(Never) // among the partitions that stay active
	for st, supply := range v.Sources[s.index].supplies {
		switch p := s.partitions[st.Partition]; {
		case supply == dormant:
			quiets = append(quiets, quiet{shown: shown(st.Partition)})
		case supply == exhausted && p != nil && !p.count.since.IsZero():
			quiets = append(quiets, quiet{until: p.count.since.Add(s.timeout), shown: shown(st.Partition)})
		default:
			isBusy = true
			lowest = min(lowest, shown(st.Partition))
		}
	}
	if slices.ContainsFunc(v.Joining, func(at batch.Position) bool { return at.Source == s.ID && at.Topic != "" }) {
		lowest = txstate.NoTime
	}
	sorting.Stable(quiets, func(a, b quiet) int { return a.until.Compare(b.until) })
	all = make([]expiry, len(quiets))
	for n, q := range slices.Backward(quiets) {
		all[n] = expiry{at: q.until, source: s, lowest: lowest}
		if n == len(quiets)-1 && lowest == Never { // a source whose partitions are all idle uses their highest time
			all[n].lowest, all[n].isSilent = v.Times.Parts.Highest(s.ID)
		}
		lowest = min(lowest, q.shown)
	}
	return all, isBusy
}
