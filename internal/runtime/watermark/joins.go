package watermark

import (
	"iter"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A join by time waits for a side that is wholly silent, because it would otherwise report rows as unmatched whose
// matches are only delayed. A source has one watermark, so that also holds back whatever else reads it.

// joinSides yields the sources of each side of each join by time. Tables that are only looked up are left out.
func joinSides(p *plan.Plan) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		for _, e := range p.Exchanges {
			st := e.OwnState()
			if st == nil || st.JoinSides[0] == nil {
				continue
			}
			for _, ids := range st.JoinSides {
				isElsewhere := func(i int) bool { return p.Sources[i].Time == nil || !slices.Contains(ids, p.Sources[i].ID) }
				if !yield(slices.DeleteFunc(slices.Clone(peersIn(st)), isElsewhere)) {
					return
				}
			}
		}
	}
}

// ceilings returns how far each source may follow others, by index in Plan.Sources. A source that a join waits for
// follows only those on its own side.
func (t *Times) ceilings(p *plan.Plan) []int64 {
	all := slices.Repeat([]int64{math.MaxInt64}, len(t.Marks))
	for side := range joinSides(p) {
		reached := txstate.NoTime
		for _, i := range side {
			reached = max(reached, t.ownMark(p, i))
		}
		for _, i := range side {
			if !p.Sources[i].AcceptsIdleness() {
				all[i] = min(all[i], reached)
			}
		}
	}
	return all
}

// HoldsJoin reports whether a join waits for a source, given which sources are idle.
func HoldsJoin(p *plan.Plan, source int, isIdle func(source int) bool) bool {
	isActive := func(i int) bool { return !isIdle(i) }
	for side := range joinSides(p) {
		if slices.Contains(side, source) && !p.Sources[source].AcceptsIdleness() && !slices.ContainsFunc(side, isActive) {
			return true
		}
	}
	return false
}
