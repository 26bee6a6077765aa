package exec

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// partitionSkew is how much later a record may reach us than one that its producer has sent to another partition after it.
const partitionSkew = 5 * time.Second

// chooseReadThrough sets b.ReadThrough, once its ranges have been chosen. Stamps need it only in a batch that reads their
// source, because they do not grow otherwise. A table of change events can need it in any batch.
func (p *planner) chooseReadThrough(b *batch.Batch) {
	b.ReadThrough = 0
	isStamped := func(r batch.Range) bool { return p.plan.Sources[p.program.SourceAt[r.Source]].Stamped }
	awaitsSnapshots := slices.ContainsFunc(p.plan.Sources, func(s *plan.Source) bool { return s.AwaitsSnapshots })
	if !awaitsSnapshots && !slices.ContainsFunc(b.Ranges, isStamped) {
		return
	}
	through := b.Time.UnixMilli()
	for i, s := range p.plan.Sources {
		if s.Stamped || s.AwaitsSnapshots {
			through = min(through, p.readThrough(i, b.Time))
		}
	}
	if through > plan.ReadMargin.Milliseconds() {
		b.ReadThrough = time.UnixMilli(through).Add(-plan.ReadMargin).UnixNano()
	} else if awaitsSnapshots {
		b.ReadThrough = 1 // such a table does not wait in a batch that has 0, as those of a test have
	}
}

// readThrough returns a time in milliseconds before which source i has no unplanned record, or 0.
func (p *planner) readThrough(i int, now time.Time) int64 {
	s := p.plan.Sources[i]
	// The emitter of such a source can take ranges for planned that no batch has.
	if p.isPaused(s.ID) || len(p.leftOut[s.ID]) > 0 {
		return 0
	}
	through := p.sources.pacer.FetchedAt(now).UnixMilli()
	all := p.sources.emitters[i].Status()
	isComplete := p.cfg.Bounded || s.ReadsFiles
	for _, st := range all {
		if !st.AtEnd {
			through = min(through, st.Oldest) // which is 0 if it is not known
			isComplete = false
		}
	}
	if s.AwaitsSnapshots && len(all) > 1 && !isComplete {
		return through - partitionSkew.Milliseconds()
	}
	return through
}

// startsBatches reports whether a timer of a state can be the reason for a batch without data.
func (p *planner) startsBatches(st *plan.State) bool {
	return st.Clock != plan.ClockRead && !p.isHeld(st)
}
