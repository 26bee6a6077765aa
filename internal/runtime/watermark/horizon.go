package watermark

import (
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// longestTimer is how long after its record a timer that a user's function sets is assumed to be due, at most.
	longestTimer = 366 * 24 * time.Hour
	// clockChange is the most by which a change of the clocks lengthens a window in a time zone.
	clockChange = 3 * time.Hour
	// rounding covers the instant by which a watermark must pass a time. SQL's is a microsecond.
	rounding = time.Microsecond
)

// Horizon separates what waits in a state because of future rows from all else. States do not record which rows were
// ahead of the clock, so it goes by the time at which an item is released.
type Horizon struct {
	state *plan.State
	limit int64 // the latest event time that is not that of a future row
	lead  int64 // how much later than its record a row can be when it reaches the state
	delay int64 // how much later than that the state can release it
	// latest is the latest event time that has counted for the watermark, or the largest time if that is not known.
	latest int64
	// isDirect says that the rows come straight from sources, so that only future rows are later than latest.
	isDirect bool
}

// Horizons holds the horizon of each state in event time.
type Horizons map[*plan.State]Horizon

// HorizonsAt returns the horizons of a plan at the moment now. t makes them more precise. It must be nil unless it is
// from the same batch as the items in question.
func HorizonsAt(p *plan.Plan, t *Times, now time.Time) Horizons {
	all := Horizons{}
	leads := make([]int64, len(p.Exchanges)) // of the results of each exchange
	for i, e := range p.Exchanges {
		leads[i] = leadOfInput(e, leads[:i])
		st := e.OwnState()
		if st == nil || st.Clock != plan.ClockEvent || len(st.TimeSources) == 0 {
			continue
		}
		h := Horizon{state: st, limit: futureLimit(p, st, now), lead: leads[i], delay: delayOf(e), latest: math.MaxInt64}
		h.isDirect = i == 0 || e.Upstream != nil && len(e.Upstream.Exchanges) == 0
		if t != nil {
			h.latest = t.latestOf(p, inputsOf(st))
		}
		all[st] = h
		all[e.Rows()] = h
		if e.Rows().Schema.Window == nil || e.Rows().Emit != 0 {
			leads[i] = plus(h.lead, h.delay)
		}
	}
	return all
}

// Of returns the horizon of a state. Nothing is beyond that of a state in batch time.
func (all Horizons) Of(st *plan.State) Horizon {
	if h, ok := all[st]; ok {
		return h
	}
	return Horizon{state: st, limit: math.MaxInt64}
}

// leadOfInput returns the largest lead of the exchanges that feed e, given those of all earlier ones.
func leadOfInput(e *plan.Exchange, earlier []int64) (lead int64) {
	for i, its := range earlier {
		if its > lead && (e.Upstream == nil || slices.Contains(e.Upstream.Exchanges, i)) {
			lead = its
		}
	}
	return lead
}

// delayOf returns how far the watermark may have to pass the time of a row until an exchange has released its results.
func delayOf(e *plan.Exchange) int64 {
	return plus(delayUntilEnd(e), e.Rows().AllowedLateness)
}

func delayUntilEnd(e *plan.Exchange) int64 {
	own, rows := e.OwnState(), e.Rows()
	switch w := rows.Schema.Window; {
	case own.UserTimers:
		return int64(longestTimer)
	case w != nil && w.Zone != "":
		return plus(w.Size, int64(clockChange))
	case w != nil:
		return plus(w.Size, rows.Reach)
	}
	return plus(plus(own.Delay, rows.Gap), int64(rounding))
}

// inputsOf returns the sources whose rows wait in a state.
func inputsOf(st *plan.State) []int {
	if st.AsOf == nil {
		return st.TimeSources
	}
	return slices.Concat(st.TimeSources, st.AsOf.Readers)
}

// latestOf returns the latest event time of some sources, or txstate.NoTime.
func (t *Times) latestOf(p *plan.Plan, sources []int) int64 {
	latest := txstate.NoTime
	for _, i := range sources {
		at, _ := t.Parts.Highest(p.Sources[i].ID)
		latest = max(latest, at)
	}
	return latest
}

func futureLimit(p *plan.Plan, st *plan.State, now time.Time) int64 {
	limit := txstate.NoTime
	for _, i := range inputsOf(st) {
		if rule := p.Sources[i].Time; rule != nil {
			limit = max(limit, rule.FutureLimit(now))
		}
	}
	if limit == txstate.NoTime {
		return math.MaxInt64
	}
	return limit
}

// OfInput returns the horizon of the input that a plan.Buffering operator holds back.
func (h Horizon) OfInput() Horizon {
	h.delay = int64(rounding)
	return h
}

// IsFutureWindow reports whether only future rows can be in a window.
func (h Horizon) IsFutureWindow(start, end int64) bool { return h.isBeyond(start, end, h.state.Reach) }

// IsFuture reports whether only a future row can wait for a watermark as late as until.
func (h Horizon) IsFuture(until int64) bool { return h.isBeyond(until, until, h.delay) }

// isBeyond reports whether an item is of future rows, if its rows are no earlier than slack before at, and no later
// than until.
func (h Horizon) isBeyond(at, until, slack int64) bool {
	if h.isDirect && until > h.limit && at > plus(h.latest, slack) {
		return true
	}
	return at > plus(plus(h.limit, h.lead), slack)
}

// FutureItems returns how many of a key's items wait because of future rows, at least. The key's first timer is due at
// wake, and its last item is released at until.
func (h Horizon) FutureItems(count, wake, until int64) int64 {
	switch {
	case !h.IsFuture(until):
		return 0
	case h.IsFuture(wake):
		return count
	}
	return min(count, 1)
}

// Drained returns the watermark that releases those items of a key that do not wait because of future rows, or
// txstate.NoTime if it has none. wake and until are as for FutureItems. HorizonsAt must have had the times.
func (h Horizon) Drained(wake, until int64) int64 {
	switch {
	case !h.IsFuture(until):
		return until
	case h.IsFuture(wake):
		return txstate.NoTime
	case h.delay == int64(longestTimer):
		return wake
	}
	// The key has items of both kinds, and its value does not say where the first kind ends.
	if to := plus(plus(h.latest, h.lead), h.delay); wake <= to {
		return to
	}
	return txstate.NoTime
}

// plus adds a duration that is not negative to a time, up to the largest time.
func plus(at, d int64) int64 {
	if at > math.MaxInt64-d {
		return math.MaxInt64
	}
	return at + d
}
