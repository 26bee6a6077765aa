package migrate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A migration has a txid of its own. Its ledger entry lists what it did to the states.

// Edits are the changes that Apply makes to a store.
type Edits struct {
	// Change must permit all that the other fields drop or fill.
	Change *changeplan.Plan

	Plan            pebblestate.Plan      // the plan after the migration
	Did             []plandiff.LedgerStep // what is done, for the ledger; not empty
	Drop            []string              // the names of the states to drop
	Rename, Sources map[string]string
	Schemas         []state.Schema // the new schemas of states that keep their rows
	// Duplicates is plandiff.Resolution.Duplicates.
	Duplicates map[string]string
	// Filled lists the states that are computed again, with their timers and windows.
	Filled []state.Schema
	// Resend holds, by name, the filled states whose rows the next batch sends to a sink.
	Resend map[string]Resend
	// Private names the states of which the ledger entry has no digest.
	Private map[string]bool
	// Retimed lists the sources whose event times are taken from Replayed, in which the ledger has been rerun.
	Retimed  []string
	Replayed *pebblestate.DB // may be nil
	// Alter lists the tables that keep their rows although their columns change.
	Alter []Altered
	// Thinned names the states from which a conversion has deleted rows.
	Thinned []string
	// Timers names the kept states whose timers are taken from Staged.
	Timers []string
	// Unsent is plandiff.Resolution.Unsent.
	Unsent []string
	// Rewrites is plandiff.Resolution.Rewrites. The windows of those states follow their plan.Layout.Delay.
	Rewrites []plandiff.Rewrite
	// Reindex lists the indexes that are filled from the rows that their views have afterwards.
	Reindex []Reindexed
	// Begin lists the new states that are created without rows, so that they can be read before the next batch.
	Begin []state.Schema
	// Staged has the new rows for Filled, Alter, Reindex and the rewritten states, as of the last txid.
	Staged []pebblestate.StagedState
	// Cutoffs has the new ones of the states with incomplete windows.
	Cutoffs plan.Cutoffs
	// Suspended replaces the rows of runaway.State, unless it is nil.
	Suspended runaway.Record
	// Digests adds the digests of the filled states to the ledger entry, which requires scanning those states.
	Digests bool
	// Beneath applies an upgrade beneath a recorded batch, without a txid or a ledger entry.
	Beneath bool
	// slots is nil unless the slots of a cluster hold the store's rows.
	slots *slotEdits
	Build string
	Now   time.Time
}

// Reindexed is an index of a view.
type Reindexed struct {
	plan.Index
	View   string
	Schema state.Schema // the schema of the index's state
}

// Apply applies a migration and returns its ledger entry. A single write makes the migration take effect, so db may be
// read meanwhile. No batch may run.
func Apply(ctx context.Context, db *pebblestate.DB, m Edits) (txstate.Entry, error) {
	if err := m.checkPermitted(); err != nil {
		return txstate.Entry{}, err
	}
	store := db.Store()
	snap, err := store.Load(ctx)
	if err != nil {
		return txstate.Entry{}, err
	}
	if err := checkSettled(&snap); err != nil && !m.Beneath {
		return txstate.Entry{}, err
	}
	e := txstate.Entry{
		Txid: snap.Txid + 1, Attempt: batch.Attempt{Epoch: snap.Epoch + 1, N: 1}, Attempts: 1, Time: entryTime(m.Now, &snap),
		Reset: true, Migrated: plandiff.EncodeSteps(m.Did), Build: m.Build, Plan: m.Plan.Sum, Committed: m.Now.UTC(),
	}
	e.Semantics = txstate.CurrentSemantics // an earlier release must not continue the rows that this one has computed
	for last, err := range store.Entries(ctx, snap.Txid, snap.Txid) {
		if err != nil {
			return e, err
		}
		for _, w := range last.Watermarks {
			if to, ok := m.Sources[w.Source]; ok {
				w.Source = to
			}
			e.Watermarks = append(e.Watermarks, w)
		}
	}
	positions, err := m.retime(ctx, &e, store, snap.Positions)
	if err != nil {
		return e, err
	}
	sorting.Sort(e.Watermarks, func(a, b txstate.Watermark) int { return strings.Compare(a.Source, b.Source) })
	if m.slots != nil {
		e.Attempt = m.slots.Attempt()
	} else if err := store.Claim(ctx, e.Attempt.Epoch); err != nil {
		return e, err
	}
	if err := describeImport(ctx, db); err != nil {
		return e, err
	}
	f, err := newSwitchRows(ctx, db, &m)
	if err != nil {
		return e, err
	}
	defer f.close()
	migration := pebblestate.Migration{
		Plan: m.Plan, Drop: m.Drop, Rename: m.Rename, Sources: m.Sources, Schemas: m.Schemas, Positions: positions,
		Beneath: m.Beneath,
	}
	if err := f.addLateRows(e.Txid); err != nil {
		return e, err
	}
	if err := f.complete(&migration); err != nil {
		return e, err
	}
	if m.Digests {
		if e.States, err = f.digests(); err != nil {
			return e, err
		}
	}
	e.Chain = compute.Chain(snap.Chain, &e)
	migration.Entry = e
	// A resent sink's state is not taken over as staged. It is rewritten, merged with its old rows.
	taken := slices.DeleteFunc(slices.Clone(m.Staged), func(s pebblestate.StagedState) bool {
		_, resent := m.Resend[s.Schema.Name]
		return resent
	})
	if m.slots != nil {
		return e, f.switchWithSlots(db, migration, taken)
	}
	return e, pebblestate.MigrateStaged(ctx, db, migration, taken)
}

// checkPermitted is the guard against deleting rows unnoticed: every migration passes it before it writes.
func (m *Edits) checkPermitted() error {
	states := slices.Clone(m.Drop)
	for _, s := range m.Filled {
		states = append(states, s.Name)
	}
	if err := m.Change.Permit(states); err != nil {
		return batch.NewError(batch.Permanent, batch.CodeInternal, "migrate", err, "the store is unchanged; report this as a bug")
	}
	return nil
}

// entryTime returns the timestamp of a migration that follows a store's last commit.
func entryTime(now time.Time, head *txstate.Snapshot) time.Time {
	now = now.UTC().Truncate(time.Millisecond)
	if now.Before(head.Time) {
		return head.Time
	}
	return now
}

// describeImport stores a definition for the plan of the import that the ledger begins with, if that plan has never
// run. A later fill needs it to know the columns of the imported rows.
func describeImport(ctx context.Context, db *pebblestate.DB) error {
	for e, err := range db.Store().Entries(ctx, 1, 1) {
		if err != nil || e.Imported == "" {
			return err
		}
		if _, known, err := db.PlanWith(ctx, e.Plan); err != nil || known {
			return err
		}
		was, _, err := definition.Stored(ctx, db, plan.Definition{})
		if err != nil {
			return err
		}
		return db.SetPlan(ctx, definition.PlanFor(e.Plan, was))
	}
	return nil
}

// retime copies watermarks from the replayed store into e, for the retimed sources and for sources that have no
// watermark yet. It returns the positions of those sources that get another event time from the replayed store. It also
// raises the watermarks that the fill has passed: see newlyLookedUp. current has the store's current positions.
func (m *Edits) retime(
	ctx context.Context, e *txstate.Entry, store txstate.Store, current []txstate.SavedPosition,
) ([]txstate.SavedPosition, error) {
	if m.Replayed == nil {
		return nil, nil
	}
	from, err := archive.LoadAll(ctx, m.Replayed.Store())
	if err != nil {
		return nil, err
	}
	e.Watermarks = slices.DeleteFunc(e.Watermarks, func(w txstate.Watermark) bool { return slices.Contains(m.Retimed, w.Source) })
	stays := map[string]bool{}
	for _, w := range e.Watermarks {
		stays[w.Source] = true
	}
	// Reset entries in the replayed store have no watermarks, so search backwards for the last batch.
	for txid, reset := from.Txid, true; txid > 0 && reset; txid-- {
		for last, err := range m.Replayed.Store().Entries(ctx, txid, txid) {
			if err != nil {
				return nil, err
			}
			reset = last.Reset
			e.Watermarks = raiseWatermarks(e.Watermarks, last.Watermarks)
		}
	}
	// The position with a source's latest event time is never archived, so the current ones show whether it has any.
	mayChange := func(p txstate.SavedPosition) bool { return !stays[p.Source] && p.EventTime != txstate.NoTime }
	if !slices.ContainsFunc(from.Positions, mayChange) && !slices.ContainsFunc(m.withNewSources(current), mayChange) {
		return nil, nil
	}
	head, err := archive.LoadAll(ctx, store)
	if err != nil {
		return nil, err
	}
	return m.retimedPositions(m.withNewSources(head.Positions), from.Positions, stays), nil
}

// withNewSources returns positions under the names that their sources have after the migration.
func (m *Edits) withNewSources(saved []txstate.SavedPosition) (positions []txstate.SavedPosition) {
	renamed := slices.Sorted(maps.Values(m.Sources))
	for _, p := range saved {
		if to, ok := m.Sources[p.Source]; ok {
			p.Source = to
		} else if slices.Contains(renamed, p.Source) { // a removed source had this name; its position is dropped
			continue
		}
		positions = append(positions, p)
	}
	return positions
}

// retimedPositions returns the saved positions whose event times the replay has changed. The others are left out,
// because writing a position takes it out of the archive. The exception is the latest one of a changed source,
// which must be current: see package archive.
func (m *Edits) retimedPositions(
	saved, replayed []txstate.SavedPosition, stays map[string]bool,
) []txstate.SavedPosition {
	seen := map[batch.Partition]int64{}
	for _, p := range replayed {
		seen[p.Partition] = p.EventTime
	}
	var positions []txstate.SavedPosition
	latest := map[string]txstate.SavedPosition{}
	changed := map[string]bool{}
	for _, p := range saved {
		at, read := seen[p.Partition]
		if !read {
			at = txstate.NoTime
		}
		followsReplay := read && !stays[p.Source] || slices.Contains(m.Retimed, p.Source)
		if followsReplay && at != p.EventTime {
			p.EventTime = at
			positions = append(positions, p)
			changed[p.Source] = true
		}
		if before, found := latest[p.Source]; !found || p.EventTime > before.EventTime {
			latest[p.Source] = p
		}
	}
	for _, source := range slices.Sorted(maps.Keys(changed)) {
		if p := latest[source]; p.EventTime != txstate.NoTime && !slices.Contains(positions, p) {
			positions = append(positions, p)
		}
	}
	return positions
}

// raiseWatermarks returns the higher watermark of each source in either list. It reuses marks.
func raiseWatermarks(marks, to []txstate.Watermark) []txstate.Watermark {
	for _, w := range to {
		i := slices.IndexFunc(marks, func(m txstate.Watermark) bool { return m.Source == w.Source })
		switch {
		case i < 0:
			marks = append(marks, w)
		case w.Time > marks[i].Time:
			marks[i] = w
		}
	}
	return marks
}

// checkSettled returns an error if the store has batches that are recorded but not committed. Only the pipeline that
// recorded them can finish them.
func checkSettled(snap *txstate.Snapshot) error {
	n := len(snap.Recorded)
	if n == 0 {
		return nil
	}
	e := phrase.NewError(batch.Permanent, batch.CodePlanChanged, "migrate", errors.New("its ranges are recorded, and it hasn't committed yet"),
		phrase.Of("run the pipeline as it was until it has, then migrate; if the batch can never commit, "+
			"%s with the previous version", cmdline.Abandon.Run()))
	e.Txid = snap.Recorded[n-1].Txid
	return e
}

func (m *Edits) fills(name string) bool {
	return slices.ContainsFunc(m.Filled, func(s state.Schema) bool { return s.Name == name })
}

// stagedIn returns the store that has the new rows of a state, or nil.
func (m *Edits) stagedIn(name string) *pebblestate.DB {
	if i := slices.IndexFunc(m.Staged, func(s pebblestate.StagedState) bool { return s.Schema.Name == name }); i >= 0 {
		return m.Staged[i].Store
	}
	return nil
}

// newName returns the name that a stored state has after the migration.
func (m *Edits) newName(old string) string { return cmp.Or(m.Rename[old], old) }

// oldName is the inverse of newName. It is empty if the stored state of that name is dropped or renamed.
func (m *Edits) oldName(name string) string {
	if old := m.Duplicates[name]; old != "" {
		return old
	}
	for old, to := range m.Rename { // order: at most one matches
		if to == name {
			return old
		}
	}
	if m.Rename[name] != "" || slices.Contains(m.Drop, name) {
		return ""
	}
	return name
}
