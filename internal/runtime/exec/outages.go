package exec

import (
	"maps"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// A partition is idle only if the run has watched it stay empty. Whatever keeps the run from reading may keep the
// producers from writing too, and the first of them to resume must not make the records of the others late. So the
// count begins again after a start, after an outage, and after the process has been frozen.
//
// A bounded run may be shorter than the idle timeout, so it counts from the last batch that read a time there.

const (
	// watchEvery is how often the sources are examined while the passing of time matters. That does no I/O.
	watchEvery = 250 * time.Millisecond
	// frozenAfter is the gap between two examinations beyond which the sources count as not watched.
	frozenAfter = 3 * time.Second
)

// outages collects the partitions whose idle count must begin again. A goroutine fills it, because planning can pause
// for longer than an outage lasts.
type outages struct {
	mu         sync.Mutex // a leaf
	watched    time.Time  // the last examination
	all        bool
	partitions map[batch.Partition]bool
}

// note records an examination that has found some partitions unreadable.
func (o *outages) note(now time.Time, unreadable map[batch.Partition]bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = o.all || o.wasFrozen(now)
	o.watched = now
	if o.partitions == nil {
		o.partitions = map[batch.Partition]bool{}
	}
	maps.Copy(o.partitions, unreadable)
}

// noteAll makes every count begin again.
func (o *outages) noteAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = true
}

// wasFrozen goes by the wall clock, because batch time does, and because the monotonic clock can stop with the host.
// The caller holds o.mu.
func (o *outages) wasFrozen(now time.Time) bool { return now.Round(0).Sub(o.watched) > frozenAfter }

// take returns what has been noted since its last call.
func (o *outages) take(now time.Time) (partitions map[batch.Partition]bool, all bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	partitions = o.partitions
	all = o.all || o.wasFrozen(now)
	o.partitions = nil
	o.all = false
	return partitions, all
}

func (p *planner) watchesOutages() bool { return p.program.Timed && !p.cfg.Bounded }

// watchOutages examines the sources with event time in the background, until they are closed.
func (p *planner) watchOutages() {
	if !p.watchesOutages() {
		return
	}
	p.outages.note(p.cfg.Now(), nil)
	p.sources.background.Go(func() {
		var before map[batch.Partition]bool
		for delay.Sleep(p.sources.open, watchEvery) == nil {
			unreadable := p.unreadable()
			p.outages.note(p.cfg.Now(), unreadable)
			if !maps.Equal(unreadable, before) { // the counts of those that have recovered begin now
				p.outages.note(p.cfg.Now(), before)
				p.sources.signal()
			}
			before = unreadable
		}
	})
}

// unreadable returns the partitions with event time that cannot be read at the moment.
func (p *planner) unreadable() map[batch.Partition]bool {
	found := map[batch.Partition]bool{}
	for i, em := range p.sources.emitters {
		if p.plan.Sources[i].Time == nil {
			continue
		}
		isPaused := p.holds.now().WaitsForLookup(em.ID())
		for _, st := range em.Status() {
			if st.Err != nil || isPaused {
				found[st.Partition] = true
			}
		}
	}
	return found
}

// restartIdleCounts makes the counts of the partitions that have had an outage begin at the given batch time.
func (p *planner) restartIdleCounts(now time.Time) {
	if !p.watchesOutages() {
		return
	}
	partitions, all := p.outages.take(p.cfg.Now())
	if !all && len(partitions) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for part, c := range p.cursors { // order: the cursors are independent
		if all || partitions[part] {
			c.quietSince = now
			c.shownAt = now
		}
	}
}
