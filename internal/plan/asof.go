package plan

import (
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/txstate"
)

// AsOf relates a state to the watermarks on both sides of as-of lookups. The state holds either the versions of a
// table, or the rows of one lookup.
type AsOf struct {
	// Table has the indices in Plan.Sources of the table's sources.
	Table []int
	// Readers has those of the sources whose rows look the table up. It omits sources without event time, because they
	// have no watermark.
	Readers []int
	// Keep is the table's history or the lookup's retention. If it is 0, the state has no cutoff.
	Keep time.Duration
	// AllowedLateness is the longest allowed lateness of any window after a lookup in the table. It is added to Keep.
	AllowedLateness time.Duration
	// Step is the label of the rows that a lookup rejects. It is empty for a table.
	Step string
	// Tombstones is set for the versions of a table in SQL or YAML whose source can send tombstones.
	Tombstones bool
}

// AddReader adds the source with the given index to Readers, if it has event time.
func (a *AsOf) AddReader(index int, s *Source) {
	if at, found := slices.BinarySearch(a.Readers, index); !found && s.Time != nil {
		a.Readers = slices.Insert(a.Readers, at, index)
	}
}

// FeedsHistory reports whether a source writes the versions of a table with a history.
func (p *Plan) FeedsHistory(source string) bool {
	isSource := func(i int) bool { return p.Sources[i].ID == source }
	return slices.ContainsFunc(p.Exchanges, func(e *Exchange) bool {
		st := e.OwnState()
		return st != nil && st.AsOf != nil && slices.ContainsFunc(st.AsOf.Table, isSource)
	})
}

// Cutoffs holds, by the name of a state with an AsOf, the event time before which that state may have discarded rows.
// A lookup or a change before it is late. A cutoff never falls, even if an edit adds a reader or extends the history.
//
// The cutoff of a state with State.Lags is the clock by which the last batch has run its operator.
//
// A state with windows or with State.Withholds can have a cutoff too, which only a migration sets: see IsIncomplete.
type Cutoffs map[string]int64

// Of returns a state's cutoff during a batch. marks are the watermarks that the previous batch left. A state that has
// no stored cutoff has been trimmed by the table's watermark alone.
func (c Cutoffs) Of(state string, a *AsOf, marks []int64) int64 {
	if cutoff, stored := c[state]; stored {
		return cutoff
	}
	return a.keptFrom(a.Table, marks)
}

// Next returns a state's cutoff, raised as far as the given watermarks of the table and its readers allow.
func (c Cutoffs) Next(state string, a *AsOf, marks []int64) int64 {
	next := a.keptFrom(a.Table, marks)
	if len(a.Readers) > 0 {
		next = min(next, a.keptFrom(a.Readers, marks))
	}
	return max(c.Of(state, a, marks), int64(Watermark(next).Less(a.AllowedLateness)))
}

// LaggedClock returns the clock of a state with State.Lags, given its watermark. Without a stored cutoff, the operator has so
// far forgotten its rows by the watermark itself.
func (c Cutoffs) LaggedClock(state string, mark Watermark, lag time.Duration) Watermark {
	if cutoff, stored := c[state]; stored {
		return max(Watermark(cutoff), mark.Less(lag))
	}
	return mark
}

// Clock returns the ClockEvent of a state during a batch. marks are the watermarks that the previous batch left.
func (c Cutoffs) Clock(st *State, marks []int64) Watermark {
	mark := lowestWatermark(marks, st.TimeSources)
	if !st.Lags {
		return mark
	}
	return c.LaggedClock(st.Schema.Name, mark, st.Lag)
}

// keptFrom returns the time that is Keep before the lowest watermark of the sources.
func (a *AsOf) keptFrom(sources []int, marks []int64) int64 {
	mark := int64(lowestWatermark(marks, sources))
	if a.Keep == 0 || mark < math.MinInt64+int64(a.Keep) {
		return txstate.NoTime
	}
	return mark - int64(a.Keep)
}
