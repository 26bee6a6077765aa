package decide

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/replay"
)

// This file keeps a replay from looking up a table that the recorded batches had not read yet. Those records would find
// no row.

// checkArrivals sets d.Refusal for such a replay, or d.EarlyTables if the fill can read the tables first.
func (d *Decision) checkArrivals(f *Facts) error {
	if !d.Change.HasCommitted {
		return nil
	}
	given := d.decisions
	isRequested := given.RebuildAll || len(given.Rebuild)+len(given.Backfill) > len(given.StartEmpty)
	for _, lookup := range d.Fill.Lookups {
		table := lookup.Table
		arrival, err := f.arrival(d, lookup)
		switch {
		case err != nil:
			return err
		case arrival == replay.InTime:
		case arrival != replay.Unread && given.FromInput && d.canReadEarly(table):
			d.EarlyTables = append(d.EarlyTables, table)
			d.Warn("all earlier records look up the present rows of table %s", table)
		case arrival != replay.Unread && given.FromInput, arrival == replay.PerhapsLate && isRequested:
			d.Warn("earlier records find only what had been read of table %s at their time, which may not be all of it", table)
		default:
			d.Refusal = d.lateTableError(table, arrival)
			d.missing.FromInput = arrival != replay.Unread
			if arrival == replay.Unread {
				d.missing.StartEmpty = d.replayedWith(table)
			}
			return nil
		}
	}
	return nil
}

// replayedWith returns the user's names of the states whose replay needs a source.
func (d *Decision) replayedWith(source string) []string {
	c := d.Change
	return plandiff.UserNames(&c.Is, slices.DeleteFunc(slices.Clone(d.Fill.Replayed), func(name string) bool {
		return !slices.Contains(c.Plan.SourcesFor(&c.Is, []string{name}), source)
	}))
}

// canReadEarly reports whether the replay may move all records of a source into its first batches. That gives them an
// old batch timestamp, and puts them before every recorded deletion.
func (d *Decision) canReadEarly(source string) bool {
	computed := slices.Concat(d.Fill.Replayed, d.Fill.Scratch)
	isFed := func(name string) bool {
		owner := d.Roles.Owner(name)
		s := d.Change.Is.State(owner)
		return s != nil && slices.Contains(computed, owner) && slices.Contains(plan.SourcesOf(s.Paths), source)
	}
	repeatsDeletion := func(given plan.FirstDeletion) bool { return isFed(given.Names[0]) }
	needsBatchTime := func(e *plan.Exchange) bool {
		st := e.OwnState()
		if st == nil || st.Clock != plan.ClockBatch || !isFed(st.Schema.Name) {
			return false
		}
		// The other operators that follow a table in SQL use that clock only for their own bookkeeping.
		return !plandiff.IsTable(&d.Change.Is, source) || st.HasTTL || d.Roles.Is(st.Schema.Name, plan.RoleTTL)
	}
	return !slices.ContainsFunc(d.Change.Deletions(d.Resolution), repeatsDeletion) &&
		!slices.ContainsFunc(d.Change.Plan.Exchanges, needsBatchTime)
}

func (d *Decision) lateTableError(table string, arrival replay.Arrival) *batch.Error {
	cause := fmt.Errorf("a lookup in table %s could miss rows during the fill, because the table was not loaded before the stream", table)
	isCopied := slices.Contains(d.Change.Plan.DatabaseTables(), table) // a fill from the input has none of its rows
	if arrival == replay.Unread && !isCopied && d.canReadEarly(table) {
		cause = fmt.Errorf("%w; to look up its present rows for earlier records, first add only the table and let it be read", cause)
	}
	return d.Change.Refusal(cause)
}
