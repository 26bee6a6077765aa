package exec

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// readMargin is how much older than the records before it a record may be, and how long it may take to reach us, without
// bringing back a key that has been deleted in another partition.
const readMargin = time.Minute

// chooseReadThrough sets b.ReadThrough, once its ranges have been chosen. Only a batch that reads a stamped source has
// it, because the stamps do not grow otherwise.
func (p *planner) chooseReadThrough(b *batch.Batch) {
	b.ReadThrough = 0
	isStamped := func(r batch.Range) bool { return p.plan.Sources[p.program.SourceAt[r.Source]].Stamped }
	if !slices.ContainsFunc(b.Ranges, isStamped) {
		return
	}
	through := b.Time.UnixMilli()
	for i, s := range p.plan.Sources {
		if !s.Stamped {
			continue
		}
		// The emitter of such a source can take ranges for planned that no batch has.
		if p.isPaused(s.ID) || len(p.leftOut[s.ID]) > 0 {
			return
		}
		for _, st := range p.sources.emitters[i].Status() {
			if !st.AtEnd {
				through = min(through, st.Oldest) // which is 0 if it is not known
			}
		}
	}
	if through > readMargin.Milliseconds() {
		b.ReadThrough = time.UnixMilli(through).Add(-readMargin).UnixNano()
	}
}

// startsBatches reports whether a timer of a state can be the reason for a batch without data.
func (p *planner) startsBatches(st *plan.State) bool {
	return st.Clock != plan.ClockRead && !p.isHeld(st)
}
