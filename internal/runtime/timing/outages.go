package timing

import (
	"maps"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// A partition is idle only if the run has watched it stay empty. Whatever keeps the run from reading may keep the
// producers from writing too, and the first of them to resume must not make the records of the others late. So the
// count begins again after a start, after an outage, and after the process has been frozen.
//
// A bounded run may be shorter than the idle timeout, so it counts from the last batch that read a time there.

const (
	// WatchEvery is how often the sources are examined while the passing of time matters.
	WatchEvery = 250 * time.Millisecond
	// frozenAfter is the gap between two examinations beyond which the sources count as not watched.
	frozenAfter = 3 * time.Second
)

// WatchesOutages reports whether the machine needs the event Examined.
func (m *Machine) WatchesOutages() bool { return len(m.timed) > 0 && !m.cfg.Bounded }

// watch collects the partitions whose counts must begin again at the next planning. It has an event of its own, because
// planning can pause for longer than an outage lasts.
type watch struct {
	examinedAt time.Time
	unreadable map[batch.Partition]bool // at that time
	missed     map[batch.Partition]bool // unreadable at some time since the last planning
	missedAll  bool
}

// wasFrozen goes by the wall clock, because batch time does, and because the monotonic clock can stop with the host.
func (w *watch) wasFrozen(now time.Time) bool { return now.Round(0).Sub(w.examinedAt) > frozenAfter }

// examine notes the partitions that cannot be read, and reports whether those have changed.
func (m *Machine) examine(ev Examined) (changed bool) {
	unreadable := map[batch.Partition]bool{}
	for _, s := range m.timed {
		found := ev.Sources[s.index]
		for _, st := range found.Partitions {
			if st.Err != nil || found.IsBlocked {
				unreadable[st.Partition] = true
			}
		}
	}
	w := &m.watch
	if w.missed == nil {
		w.missed = map[batch.Partition]bool{}
	}
	maps.Copy(w.missed, unreadable)
	maps.Copy(w.missed, w.unreadable) // the counts of those that have recovered begin now
	changed = !maps.Equal(unreadable, w.unreadable)
	w.unreadable = unreadable
	w.missedAll = w.missedAll || w.wasFrozen(ev.Now)
	w.examinedAt = ev.Now
	return changed
}

// restartCounts makes the counts of the partitions that have had an outage begin at the batch that is being planned.
func (m *Machine) restartCounts(ev Planning) {
	w := &m.watch
	all := w.missedAll || w.wasFrozen(ev.Now)
	if !m.WatchesOutages() || !all && len(w.missed) == 0 {
		return
	}
	for _, s := range m.timed {
		for part, p := range s.partitions { // order: the counts are independent
			if all || w.missed[part] {
				p.count.restart(ev.BatchTime)
			}
		}
	}
	w.missed = nil
	w.missedAll = false
}
