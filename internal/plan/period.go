package plan

import (
	"slices"
	"time"
)

const (
	// directPeriod is the period of a pipeline whose records reach a sink or a readable state at once.
	directPeriod = 100 * time.Millisecond
	// longestPeriod bounds every period.
	longestPeriod = time.Second
	// latenessShare is the part of the lateness that a period may add to the delay of results that wait for it anyway.
	latenessShare = 50
	// idleShare is the part of an idle timeout for which a source may rest. That time is added to the timeout.
	idleShare = 4
)

// Period returns the time between the batches of a steady stream while nobody reads a view or a state. It is also the
// longest time for which a source rests between fetches.
func (p *Plan) Period() time.Duration {
	period := directPeriod
	if p.Batch.Interval > 0 {
		period = longestPeriod
	} else if p.SinksAwaitWatermarks && !p.hasReadableResults() {
		period = max(p.leastLateness()/latenessShare, directPeriod)
	}
	for _, s := range p.Sources {
		if s.Time != nil {
			period = min(period, s.Time.IdleTimeout()/idleShare)
		}
	}
	return period
}

// hasReadableResults reports whether the pipeline may have views or states. Outside SQL, every aggregate is a state.
func (p *Plan) hasReadableResults() bool {
	isView := func(r *Relation) bool { return r.Kind == KindMaterializedView }
	return p.Outline == nil || slices.ContainsFunc(p.Outline.Relations, isView)
}

// leastLateness returns the shortest lateness of any source, up to the one that gives longestPeriod.
func (p *Plan) leastLateness() time.Duration {
	least := longestPeriod * latenessShare
	for _, s := range p.Sources {
		if s.Time != nil {
			least = min(least, s.Time.Lateness)
		}
	}
	return least
}
