package watermark

import (
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Follow raises the watermarks of idle sources, so that they hold back neither a state that has several sources nor an
// as-of lookup. Simply ignoring idle sources would not work: the state's watermark could fall when they resume, and
// could overtake the windows that feed the state. A source that a join waits for is not raised.
func (t *Times) Follow(p *plan.Plan, idle []bool) {
	if !slices.Contains(idle, true) {
		return
	}
	ceilings := t.ceilings(p)
	t.followPeers(p, idle, ceilings)
	t.followReaders(p, idle, ceilings)
}

// Followed returns by how much a source's watermark is past what its own records allow, if it has followed others while
// it was idle. Otherwise it returns 0, as it does for a table that has no peers and so follows only its readers.
func (t *Times) Followed(p *plan.Plan, source int) time.Duration {
	if !t.followed[source] || !hasPeers(p, source) {
		return 0
	}
	return max(plan.Watermark(t.Marks[source]).Delay(t.ownMark(p, source)), 0)
}

func hasPeers(p *plan.Plan, source int) bool {
	return slices.ContainsFunc(p.Exchanges, func(e *plan.Exchange) bool {
		st := e.OwnState()
		return st != nil && len(peersIn(st)) > 1 && slices.Contains(peersIn(st), source)
	})
}

// Advances reports whether the watermark of a source rises with batch time while it is idle.
func Advances(s *plan.Source) bool { return s.Time != nil && s.Time.Advances }

// followPeers raises the idle sources of each state to the lead of their peers.
func (t *Times) followPeers(p *plan.Plan, idle []bool, ceilings []int64) {
	limits := t.ownMarks(p)
	for raised := true; raised; {
		raised = false
		for _, e := range p.Exchanges {
			if st := e.OwnState(); st != nil && len(st.TimeSources) > 1 {
				peers := peersIn(st)
				raised = t.lift(peers, t.lead(peers, idle, limits), ceilings) || raised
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
func (t *Times) followReaders(p *plan.Plan, idle []bool, ceilings []int64) {
	isActive := func(source int) bool { return !idle[source] }
	for raised := true; raised; {
		raised = false
		for _, e := range p.Exchanges {
			if st := e.OwnState(); st != nil && st.AsOf != nil && !slices.ContainsFunc(st.AsOf.Table, isActive) {
				raised = t.lift(st.AsOf.Table, t.lead(st.AsOf.Readers, idle, nil), ceilings) || raised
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
		own[i] = t.ownMark(p, i)
	}
	return own
}

// ownMark returns the highest watermark that a source's own records allow, or txstate.NoTime.
func (t *Times) ownMark(p *plan.Plan, source int) int64 {
	src := p.Sources[source]
	at, _ := t.Parts.Highest(src.ID)
	if at == txstate.NoTime {
		return at
	}
	return at - int64(src.Time.Lateness)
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

// lift raises the watermarks of the sources to a time or to their ceilings, and reports whether any has risen.
func (t *Times) lift(sources []int, to int64, ceilings []int64) (raised bool) {
	for _, i := range sources {
		if mark := min(to, ceilings[i]); t.Marks[i] < mark {
			t.Marks[i] = mark
			raised = true
		}
	}
	return raised
}
