package watermark

import (
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Follow raises the watermarks of idle sources, so that they hold back neither a state that has several sources nor an
// as-of lookup. Simply ignoring idle sources would not work: the state's watermark could fall when they resume, and
// could overtake the windows that feed the state.
func (t *Times) Follow(p *plan.Plan, idle []bool) {
	if !slices.Contains(idle, true) {
		return
	}
	t.followPeers(p, idle)
	t.followReaders(p, idle)
}

// Advances reports whether the watermark of a source rises with batch time while it is idle.
func Advances(s *plan.Source) bool { return s.Time != nil && s.Time.Advances }

// followPeers raises the idle sources of each state to the lead of their peers.
func (t *Times) followPeers(p *plan.Plan, idle []bool) {
	limits := t.ownMarks(p)
	for raised := true; raised; {
		raised = false
		for _, e := range p.Exchanges {
			if st := e.OwnState(); st != nil && len(st.TimeSources) > 1 {
				peers := peersIn(st)
				raised = t.lift(peers, t.lead(peers, idle, limits)) || raised
			}
		}
	}
}

// peersIn returns the sources that follow each other because of a state. A table that is only looked up is not among
// them: a version that takes effect in an hour must not make the next hour of an idle stream late.
func peersIn(st *plan.State) []int {
	if len(st.LookedUp) == 0 {
		return st.TimeSources
	}
	return slices.DeleteFunc(slices.Clone(st.TimeSources), func(i int) bool { return slices.Contains(st.LookedUp, i) })
}

// followReaders raises each table whose sources are all idle to the lead of each stream that looks it up.
func (t *Times) followReaders(p *plan.Plan, idle []bool) {
	isActive := func(source int) bool { return !idle[source] }
	for raised := true; raised; {
		raised = false
		for _, e := range p.Exchanges {
			if st := e.OwnState(); st != nil && st.AsOf != nil && !slices.ContainsFunc(st.AsOf.Table, isActive) {
				raised = t.lift(st.AsOf.Table, t.lead(st.AsOf.Readers, idle, nil)) || raised
			}
		}
	}
}

// ownMarks returns the highest watermark that a source's own records allow, for the sources that may pass no more on to
// their peers. What a table takes from one reader must not reach another, through a state that both of them feed.
// What a source takes from batch time must not reach one without that option.
func (t *Times) ownMarks(p *plan.Plan) map[int]int64 {
	own := map[int]int64{}
	for i, src := range p.Sources {
		if Advances(src) {
			own[i] = txstate.NoTime
		}
	}
	for _, e := range p.Exchanges {
		st := e.OwnState()
		if st == nil || st.AsOf == nil || len(st.AsOf.Readers) == 0 {
			continue
		}
		for _, i := range st.AsOf.Table {
			own[i] = txstate.NoTime
		}
	}
	for i := range own { // order: the sources are independent
		src := p.Sources[i]
		if at, _ := t.Parts.Highest(src.ID); at != txstate.NoTime {
			own[i] = at - int64(src.Time.Lateness)
		}
	}
	return own
}

// lead returns the lowest watermark of the active sources, or the highest if all are idle. A source in limits counts
// with no more than its limit.
func (t *Times) lead(sources []int, idle []bool, limits map[int]int64) int64 {
	least, most := int64(math.MaxInt64), int64(txstate.NoTime)
	for _, i := range sources {
		mark := t.Marks[i]
		if limit, ok := limits[i]; ok {
			mark = min(mark, limit)
		}
		most = max(most, mark)
		if !idle[i] {
			least = min(least, mark)
		}
	}
	return min(least, most)
}

// lift raises the watermarks of the sources to a time, and reports whether any was lower.
func (t *Times) lift(sources []int, to int64) (raised bool) {
	for _, i := range sources {
		if t.Marks[i] < to {
			t.Marks[i] = to
			raised = true
		}
	}
	return raised
}
