package migrate

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file keeps a replay from looking up a table that the recorded batches had not read yet. Those records would find
// no row.

// checkArrivals sets r.refusal for such a replay, or r.earlyTables if the fill can read the tables first.
func (r *resolution) checkArrivals(ctx context.Context, db *pebblestate.DB, s *surveyor) error {
	if !r.change.HasCommitted {
		return nil
	}
	d := r.decisions
	isRequested := d.RebuildAll || len(d.Rebuild)+len(d.Backfill) > len(d.StartEmpty)
	for _, lookup := range r.fills.Lookups {
		table := lookup.Table
		arrival, err := s.arrival(ctx, db, r, lookup)
		switch {
		case err != nil:
			return err
		case arrival == replay.InTime:
		case arrival != replay.Unread && d.FromInput && r.canReadEarly(table):
			r.earlyTables = append(r.earlyTables, table)
			r.warn("all earlier records look up the present rows of table %s", table)
		case arrival != replay.Unread && d.FromInput, arrival == replay.PerhapsLate && isRequested:
			r.warn("earlier records find only what had been read of table %s at their time, which may not be all of it", table)
		default:
			r.refusal = r.lateTableError(table, arrival)
			return nil
		}
	}
	return nil
}

// canReadEarly reports whether the replay may move all records of a source into its first batches. That gives them an
// old batch timestamp, and puts them before every recorded deletion.
func (r *resolution) canReadEarly(source string) bool {
	computed := slices.Concat(r.fills.Replayed, r.fills.Scratch)
	isFed := func(name string) bool {
		owner := r.Roles.Owner(name)
		s := r.change.Is.State(owner)
		return s != nil && slices.Contains(computed, owner) && slices.Contains(plan.SourcesOf(s.Paths), source)
	}
	repeatsDeletion := func(d plan.FirstDeletion) bool { return isFed(d.Names[0]) }
	needsBatchTime := func(e *plan.Exchange) bool {
		st := e.OwnState()
		if st == nil || st.Clock != plan.ClockBatch || !isFed(st.Schema.Name) {
			return false
		}
		// The other operators that follow a table in SQL use that clock only for their own bookkeeping.
		return !plandiff.IsTable(&r.change.Is, source) || st.HasTTL || r.Roles.Is(st.Schema.Name, plan.RoleTTL)
	}
	return !slices.ContainsFunc(r.change.Deletions(r.Resolution), repeatsDeletion) &&
		!slices.ContainsFunc(r.change.Plan.Exchanges, needsBatchTime)
}

func (s *surveyor) arrival(ctx context.Context, db *pebblestate.DB, r *resolution, lookup fillplan.Lookup) (replay.Arrival, error) {
	question := fmt.Sprintf("%#v %q", lookup, r.newSourceNames())
	if arrival, ok := s.arrivals[question]; ok {
		return arrival, nil
	}
	arrival, err := replay.ArrivalOf(ctx, r.change.Plan, replay.Options{Store: db}, r.newSourceNames(), lookup)
	if err != nil {
		return arrival, err
	}
	if s.arrivals == nil {
		s.arrivals = map[string]replay.Arrival{}
	}
	s.arrivals[question] = arrival
	return arrival, nil
}

func (r *resolution) lateTableError(table string, arrival replay.Arrival) *batch.Error {
	cause := fmt.Errorf("a lookup in table %s could miss rows during the fill, because the table was not loaded before the stream", table)
	isCopied := slices.Contains(r.change.Plan.DatabaseTables(), table) // a fill from the input has none of its rows
	if arrival == replay.Unread && !isCopied && r.canReadEarly(table) {
		cause = fmt.Errorf("%w; to look up its present rows for earlier records, first add only the table and let it be read", cause)
	}
	return r.change.Refusal(cause)
}
