package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/txstate"
)

// newlyLookedUp returns the sources whose watermarks release only the rows of as-of lookups that the edit adds and
// fills. In the store, such a source has not followed those readers. It must do so in the fill, or their old rows would
// wait until the switch, and then reach the sinks again.
//
// If any other state waits for a source, the fill must not pass its watermark, because no sink would get the results.
func (f *filling) newlyLookedUp(ctx context.Context) (sources []string, _ error) {
	_, last := f.db.Ledger()
	semantics, err := txstate.SemanticsOf(ctx, f.db.Store(), last)
	if err != nil || upgrade.IdleTablesHeldLookups(semantics) {
		return nil, err
	}
	byNewLookup, byOther := map[int]bool{}, map[int]bool{}
	for _, e := range f.Plan.Exchanges {
		st := e.OwnState()
		if st == nil || e.HoldsHistory() {
			continue
		}
		for _, i := range st.TimeSources {
			if st.AsOf != nil && f.backfills(st.Schema.Name) {
				byNewLookup[i] = true
			} else if !slices.Contains(st.LookedUp, i) {
				byOther[i] = true
			}
		}
	}
	for i, s := range f.Plan.Sources {
		if byNewLookup[i] && !byOther[i] {
			sources = append(sources, s.ID)
		}
	}
	return sources, nil
}

// backfills reports whether a state is new and is filled.
func (f *filling) backfills(name string) bool {
	isSame := func(s plan.StateDefinition) bool { return f.r.NewName(s.Schema.Name) == name }
	return f.r.Fills(name) && !slices.ContainsFunc(f.r.Change.Was.States, isSame)
}
