package align

import (
	"maps"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// wait describes a group that has records, but cannot take any. It is immutable.
type wait struct {
	since      time.Time
	recheck    time.Time // if not zero, when to check again whether a partition is at its end
	reason     string
	partitions map[batch.Partition]progress
}

// recheckAfter is how often a waiting group checks whether a partition is at its end. Emitters do not signal that.
const recheckAfter = 50 * time.Millisecond

// progress is how far a partition has been planned and read.
type progress struct {
	from, scanned int64
	full          bool
}

// publish records that the group waits for a transaction, or for none if t is nil.
func (g *Group) publish(t *transaction) {
	var w *wait
	if t != nil {
		w = &wait{since: g.since, partitions: map[batch.Partition]progress{}}
		w.reason = "waits for the rest of source transaction " + t.id + ": " + g.describe(t)
		if t.ended && g.unread(t) != nil {
			w.recheck = g.now.Add(recheckAfter)
		}
		for p := range g.all() {
			w.partitions[p.id] = progress{p.from, p.scanned, p.full}
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wait = w
}

func (g *Group) waiting() *wait {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.wait
}

// Waits returns what the group waits for and since when. The reason is empty if it does not wait.
func (g *Group) Waits() (reason string, since time.Time) {
	if w := g.waiting(); w != nil {
		return w.reason, w.since
	}
	return "", time.Time{}
}

// Holds reports whether the group waits, and holds records of a partition back.
func (g *Group) Holds(id batch.Partition) bool {
	w := g.waiting()
	return w != nil && w.partitions[id].from < w.partitions[id].scanned
}

// Due returns when to call Choose even if no records arrive, or the zero time.
func (g *Group) Due() time.Time {
	switch w := g.waiting(); {
	case w == nil:
	case !w.recheck.IsZero():
		return w.recheck
	case g.timeout > 0:
		return w.since.Add(g.timeout)
	}
	return time.Time{}
}

// Reachable returns the offsets that a bounded run can reach. These are the given ends, unless the group waits for
// records that come after them.
func (g *Group) Reachable(ends map[batch.Partition]int64) map[batch.Partition]int64 {
	w := g.waiting()
	if w == nil || g.timeout > 0 || !w.recheck.IsZero() {
		return ends
	}
	reachable := maps.Clone(ends)
	for id, end := range ends { // order: a map is made, or else the result is the same
		if p, ok := w.partitions[id]; ok && (p.full || p.scanned >= end) {
			reachable[id] = min(end, p.from)
		} else if g.Has(id.Source) {
			return ends
		}
	}
	return reachable
}
