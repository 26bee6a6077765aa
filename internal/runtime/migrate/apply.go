package migrate

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A migration has a txid of its own. Its ledger entry lists what it did to the states.

// Edits are the changes that Apply makes to a store.
type Edits struct {
	Plan            pebblestate.Plan // of the pipeline as it is from now on
	Did             []string         // what is done, for the ledger; not empty
	Drop            []string         // states
	Rename, Sources map[string]string
	Schemas         []state.Schema // of kept states that are described otherwise
	// Refill lists the states that are taken over whole from another store, as of the same txid.
	Refill []state.Schema
	From   *pebblestate.DB // may be nil if Refill is empty
	// Resend has those of them, by name, whose rows the next batch sends to a sink.
	Resend map[string]Resend
	// Private names the states of which the ledger entry has no digest.
	Private map[string]bool
	// Retimed lists the sources whose event times are taken from there, too.
	Retimed []string
	Reorder []Reordered
	Build   string
	Now     time.Time
}

// Reordered is a kept state whose aggregates change places, as agg.Reorder has it.
type Reordered struct {
	Schema state.Schema // as it is from now on
	Order  []int
}

// Apply applies a migration and returns its ledger entry. It may take several writes, so db must be a copy that is not
// used until Apply has returned.
func Apply(ctx context.Context, db *pebblestate.DB, m Edits) (txstate.Entry, error) {
	store := db.Store()
	snap, err := store.Load(ctx)
	if err != nil {
		return txstate.Entry{}, err
	}
	if err := checkSettled(&snap); err != nil {
		return txstate.Entry{}, err
	}
	e := txstate.Entry{
		Txid: snap.Txid + 1, Attempt: batch.Attempt{Epoch: snap.Epoch + 1, N: 1}, Attempts: 1, Time: m.Now.UTC().Truncate(time.Millisecond),
		Reset: true, Migrated: m.Did, Build: m.Build, Plan: m.Plan.Sum, Committed: m.Now.UTC(),
	}
	if e.Semantics, err = txstate.SemanticsOf(ctx, store, snap.Txid); err != nil { // only a run raises the version
		return e, err
	}
	if e.Time.Before(snap.Time) {
		e.Time = snap.Time
	}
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
	positions, err := m.retime(ctx, &e, snap.Positions)
	if err != nil {
		return e, err
	}
	sorting.Sort(e.Watermarks, func(a, b txstate.Watermark) int { return strings.Compare(a.Source, b.Source) })
	if err := store.Claim(ctx, e.Attempt.Epoch); err != nil {
		return e, err
	}
	if err := describeImport(ctx, db); err != nil {
		return e, err
	}
	for _, s := range []state.Schema{compute.WindowsSchema(), compute.TimersSchema()} {
		if err := m.index(ctx, db, s); err != nil {
			return e, err
		}
	}
	if e.States, err = m.digests(ctx); err != nil {
		return e, err
	}
	e.Chain = compute.Chain(snap.Chain, &e)
	err = db.Migrate(ctx, pebblestate.Migration{
		Entry: e, Plan: m.Plan, Drop: m.Drop, Rename: m.Rename, Sources: m.Sources, Schemas: m.Schemas, Positions: positions,
	})
	if err != nil {
		return e, err
	}
	// Only now do the names mean what the pipeline means by them.
	for _, s := range m.Refill {
		if r, ok := m.Resend[s.Name]; ok {
			err = r.load(ctx, db, m.From, s)
		} else {
			err = load(ctx, db, m.From, s, nil)
		}
		if err != nil {
			return e, err
		}
	}
	for _, r := range m.Reorder {
		if err := load(ctx, db, db, r.Schema, r.Order); err != nil {
			return e, err
		}
	}
	return e, nil
}

// describeImport keeps what the states are like under the plan of the import that the ledger begins with, if that plan has never
// run: a later refill must know the columns of the imported rows.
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

// loadState makes a state's rows in db those that it has in from.
func loadState(ctx context.Context, db, from *pebblestate.DB, s state.Schema) error {
	return load(ctx, db, from, s, nil)
}

// load makes a state's rows in db those that it has in from, with their aggregates in another order unless that is nil.
func load(ctx context.Context, db, from *pebblestate.DB, s state.Schema, order []int) error {
	snap, err := from.Snapshot()
	if err != nil {
		return err
	}
	_, err = db.Load(ctx, s, func(yield func(pebblestate.Row, error) bool) {
		for row, err := range snap.Scan(ctx, s.Name, nil, nil) {
			if err == nil && order != nil {
				row.Value, err = agg.Reorder(nil, row.Value, order)
			}
			if !yield(row, err) {
				return
			}
		}
	})
	if err := errors.Join(err, snap.Close()); err != nil {
		return fmt.Errorf("state %s: %w", s.Name, err)
	}
	return nil
}

// retime gives e the refill's watermarks of the retimed sources, and of those that have none. It returns their positions, with the
// refill's event times.
func (m *Edits) retime(ctx context.Context, e *txstate.Entry, saved []txstate.SavedPosition) ([]txstate.SavedPosition, error) {
	if m.From == nil {
		return nil, nil
	}
	from, err := m.From.Store().Load(ctx)
	if err != nil {
		return nil, err
	}
	e.Watermarks = slices.DeleteFunc(e.Watermarks, func(w txstate.Watermark) bool { return slices.Contains(m.Retimed, w.Source) })
	stays := map[string]bool{}
	for _, w := range e.Watermarks {
		stays[w.Source] = true
	}
	// The resets of a refill carry no watermarks on.
	for txid, reset := from.Txid, true; txid > 0 && reset; txid-- {
		for last, err := range m.From.Store().Entries(ctx, txid, txid) {
			if err != nil {
				return nil, err
			}
			reset = last.Reset
			e.Watermarks = append(e.Watermarks, slices.DeleteFunc(last.Watermarks, func(w txstate.Watermark) bool { return stays[w.Source] })...)
		}
	}
	seen := map[batch.Partition]int64{}
	for _, p := range from.Positions {
		seen[p.Partition] = p.EventTime
	}
	var positions []txstate.SavedPosition
	renamed := slices.Sorted(maps.Values(m.Sources))
	for _, p := range saved {
		if to, ok := m.Sources[p.Source]; ok {
			p.Source = to
		} else if slices.Contains(renamed, p.Source) { // an earlier source of that name has left it, and it ends
			continue
		}
		at, read := seen[p.Partition]
		if !read {
			at = txstate.NoTime
		}
		if read && !stays[p.Source] || slices.Contains(m.Retimed, p.Source) {
			p.EventTime = at
			positions = append(positions, p)
		}
	}
	return positions, nil
}

// checkSettled refuses a store with batches that are recorded and haven't committed: the pipeline that recorded them
// settles them.
func checkSettled(snap *txstate.Snapshot) error {
	n := len(snap.Recorded)
	if n == 0 {
		return nil
	}
	e := batch.NewError(batch.Permanent, batch.CodePlanChanged, "migrate", errors.New("its ranges are recorded, and it hasn't committed yet"),
		"run the pipeline as it was until it has, then migrate")
	e.Txid = snap.Recorded[n-1].Txid
	return e
}

// digests tells what the refilled states hold, by name.
func (m *Edits) digests(ctx context.Context) (refilled []txstate.StateDigest, err error) {
	if m.From == nil {
		return nil, nil
	}
	all, err := m.From.StateDigests(ctx)
	for _, d := range all {
		if m.refills(d.State) && !m.Private[d.State] {
			refilled = append(refilled, txstate.StateDigest{State: d.State, Writes: d.Rows, Digest: d.Digest})
		}
	}
	return refilled, err
}

func (m *Edits) refills(name string) bool {
	return slices.ContainsFunc(m.Refill, func(s state.Schema) bool { return s.Name == name })
}

// index brings what the store remembers of windows, or timers, in line with the states, whose names lead the keys there.
func (m *Edits) index(ctx context.Context, db *pebblestate.DB, index state.Schema) error {
	kept := func(name string) (string, bool) {
		if slices.Contains(m.Drop, name) {
			return name, false
		}
		if to, ok := m.Rename[name]; ok {
			name = to
		}
		return name, !m.refills(name)
	}
	own, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer own.Close() //nolint:errcheck // it only reads
	parts := []iter.Seq2[pebblestate.Row, error]{indexRows(ctx, own, index.Name, kept)}
	if m.From != nil {
		from, err := m.From.Snapshot()
		if err != nil {
			return err
		}
		defer from.Close() //nolint:errcheck // it only reads
		parts = append(parts, indexRows(ctx, from, index.Name, func(name string) (string, bool) { return name, m.refills(name) }))
	}
	rows := func(yield func(pebblestate.Row, error) bool) {
		for _, part := range parts {
			for row, err := range part {
				if !yield(row, err) {
					return
				}
			}
		}
	}
	if isEmpty(own.Scan(ctx, index.Name, nil, nil)) && isEmpty(rows) { // the store may not have the index at all
		return nil
	}
	_, err = db.Load(ctx, index, rows)
	return err
}

// indexRows yields the rows of an index whose states are kept, under the names that rename gives those.
func indexRows(ctx context.Context, snap *pebblestate.Snapshot, index string, rename func(string) (_ string, keep bool)) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		for row, err := range snap.Scan(ctx, index, nil, nil) {
			if err != nil {
				yield(row, err)
				return
			}
			name, rest, err := value.DecodeKey(row.Key)
			if err != nil {
				yield(row, fmt.Errorf("state %s: %w", index, err))
				return
			}
			to, keep := rename(name.Str())
			if keep && !yield(pebblestate.Row{Key: append(value.AppendKey(nil, value.StringOf(to)), rest...), Value: row.Value}, nil) {
				return
			}
		}
	}
}

// isEmpty reports whether there is neither a row nor an error.
func isEmpty(rows iter.Seq2[pebblestate.Row, error]) bool {
	for range rows { //nolint:errcheck // the caller reads the rows again, and meets the error then
		return false
	}
	return true
}
