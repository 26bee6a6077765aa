package decide

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Facts answers the questions about a store and its sources on which a decision depends. Many answers are expensive, so
// each is found only when it is needed. This file has those that need the store alone.
type Facts struct {
	*definition.Facts

	ctx    context.Context
	db     *pebblestate.DB
	survey *Survey
}

// Read returns the facts of a store, which can be used as long as ctx lasts. survey may be nil.
func Read(ctx context.Context, db *pebblestate.DB, survey *Survey) (*Facts, error) {
	stored, err := definition.Read(ctx, db)
	return &Facts{Facts: stored, ctx: ctx, db: db, survey: cmp.Or(survey, new(Survey))}, err
}

func (f *Facts) slotWarnings(p *plan.Plan) ([]string, error) {
	return inbox.SlotWarnings(f.ctx, f.db, p)
}

func (f *Facts) given(p *plan.Plan) ([]compute.Given, error) {
	return compute.LoadGiven(f.ctx, p, f.db)
}

func (f *Facts) marks(p *plan.Plan, given []compute.Given) ([]outbox.Marks, error) {
	return outbox.MarksOfSinks(f.ctx, f.db, p, given)
}

// isInSlots reports whether the slots of a cluster have the rows of the store.
func (f *Facts) isInSlots() bool { return f.db.Placement().Seeded }

func (f *Facts) countWaiting(s state.Schema, items plan.Waiting) (int64, error) {
	return compute.CountWaiting(f.ctx, f.db, s, items)
}

// waitingIn is changeplan.Facts.Waiting for one state of an operator.
func (f *Facts) waitingIn(s state.Schema, h plan.Holder) (count int64, waits bool, _ error) {
	snap, err := f.db.Snapshot()
	if err != nil {
		return 0, false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if h.IsUntimed {   // any key may wait for further rows
		for _, err := range snap.Scan(f.ctx, s.Name, nil, nil) {
			return 0, true, err
		}
		return 0, false, nil
	}
	prefix := value.AppendKeyString(nil, s.Name)
	for row, err := range snap.Scan(f.ctx, compute.WindowsSchema().Name, prefix, enc.PrefixEnd(prefix)) {
		if err != nil {
			return 0, false, err
		}
		_, closedAt, err := compute.WindowOf(row.Key, row.Value)
		if err != nil {
			return 0, false, err
		}
		if closedAt.IsZero() {
			count++
		}
	}
	if s.Window != nil {
		return count, count > 0, nil
	}
	timer, err := compute.FirstTimer(f.ctx, f.db, s.Name)
	if err != nil || timer == compute.Never {
		return 0, false, err
	}
	if h.Unmatched != [2]bool{} && s.Name == h.State && !snap.Outdated(s.Name) {
		count, err = f.countWaiting(s, &join.Interval{Alone: h.Unmatched})
	}
	return count, true, err
}

// mayHaveCells reports whether a state is empty or has a row with these kinds of cells, in any order. One row is enough,
// because windows that closed before an earlier change are never added to.
func (f *Facts) mayHaveCells(name string, kinds []byte) (bool, error) {
	snap, err := f.db.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	want, empty := slices.Sorted(slices.Values(kinds)), true
	for row, err := range snap.Scan(f.ctx, name, nil, nil) {
		if err != nil {
			return false, err
		}
		have := aggcell.Kinds(row.Value)
		slices.Sort(have)
		if have == nil || bytes.Equal(have, want) {
			return true, nil
		}
		empty = false
	}
	return empty, nil
}

// suspendedSources names the sources of a plan whose stored tables are suspended.
func (f *Facts) suspendedSources(p *plan.Plan) (names []string, _ error) {
	snap, err := f.db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, source := range slices.Concat(p.ReceivedByServer()...) {
		s, err := replica.SuspensionOf(f.ctx, snap.Get, source)
		if err != nil {
			return nil, err
		}
		if s != nil {
			names = append(names, source.Table.Source)
		}
	}
	return names, nil
}

// beginsWithImport reports whether the first entry of a store's ledger has imported rows.
func (f *Facts) beginsWithImport() (bool, error) {
	for e, err := range f.db.Store().Entries(f.ctx, 1, 1) {
		return err == nil && e.Imported != "" && len(e.States) > 0, err
	}
	return false, nil
}

// fetchedTables returns the present names of the tables that an earlier fill has copied.
func (f *Facts) fetchedTables() (tables []string, _ error) {
	for e, err := range f.db.Store().Entries(f.ctx, 1, 0) {
		if err != nil {
			return nil, err
		}
		for _, s := range plandiff.DecodeSteps(e.Migrated) {
			if s.Action == plandiff.ActionFetch || s.Action == plandiff.ActionRename && slices.Contains(tables, s.Old) {
				tables = append(tables, s.Name)
			}
		}
	}
	return tables, nil
}
