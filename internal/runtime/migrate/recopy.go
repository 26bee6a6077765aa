package migrate

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// A migration can empty a database's table, so that it is copied again: see plandiff.Alteration.

// addEmptied replaces the states of the emptied tables with empty ones, unless the fill has copied those tables.
func (f *filling) addEmptied(ctx context.Context) (err error) {
	for _, a := range f.edits.Alter {
		if !a.Emptied {
			continue
		}
		if f.mapped == nil {
			if f.mapped, err = f.stage(ctx); err != nil {
				return err
			}
		}
		f.provide(f.mapped, a.States...)
	}
	return nil
}

// lacksHistory reports whether a fill from the input must do without the recorded changes of a table.
func (r *resolution) lacksHistory(t plan.Replica) bool {
	return r.decisions.FromInput || r.Empties(t.State) || slices.Contains(r.fetched, t.State)
}

// fillsFrom reports whether the replay brings a table's rows to a state that is filled.
func (r *resolution) fillsFrom(t plan.Replica) bool {
	is := &r.change.Is
	return slices.Contains(r.fills.Sources, t.Source) && slices.ContainsFunc(r.fills.Replayed, func(name string) bool {
		return slices.Contains(is.SourcesOf(is.State(name).Paths), t.Source)
	})
}

// emptyFetched handles a migration that reruns the recorded batches, but needs a table whose rows are not in them
// because an earlier fill copied it. It resolves the change again with such tables emptied, so that they are copied
// again. stored and d are the arguments with which r was resolved.
func (r *resolution) emptyFetched(ctx context.Context, db *pebblestate.DB, stored []state.Schema, d plandiff.Decisions) (err error) {
	c := r.change
	if len(c.Is.Replicas) == 0 || !r.fills.NeedsInput() {
		return nil
	}
	fetched, err := fetchedTables(ctx, db)
	if err != nil {
		return err
	}
	for _, name := range fetched {
		r.fetched = append(r.fetched, r.NewName(name))
	}
	for { // filling the readers of one table can concern another
		i := slices.IndexFunc(c.Is.Replicas, func(t plan.Replica) bool {
			return slices.Contains(r.fetched, t.State) && !slices.Contains(d.Empty, t.State) && r.fillsFrom(t)
		})
		if i < 0 {
			return nil
		}
		d.Empty = append(d.Empty, c.Is.Replicas[i].State)
		if r.Resolution, err = plandiff.Resolve(c.Was, c.Is, stored, d); err != nil {
			return usage.Wrap(err)
		}
		if r.fills, err = c.Fills(r.Resolution, d); err != nil {
			return err
		}
	}
}

// fetchedTables returns the present names of the tables that an earlier fill has copied.
func fetchedTables(ctx context.Context, db *pebblestate.DB) (tables []string, _ error) {
	for e, err := range db.Store().Entries(ctx, 1, 0) {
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

// unreplayed lists the sources whose records a fill from the input skips. That includes the tables which it does not need
// and which an earlier migration has altered, because their old records may have other types.
func (f *filling) unreplayed(ctx context.Context) (sources []string, _ error) {
	is := &f.r.change.Is
	if len(is.Replicas) == 0 {
		return nil, nil
	}
	altered := map[string]bool{}
	for e, err := range f.db.Store().Entries(ctx, 1, 0) {
		if err != nil {
			return nil, err
		}
		for _, s := range plandiff.DecodeSteps(e.Migrated) {
			if s.Action == plandiff.ActionAlter {
				altered[s.Name] = true
			}
		}
	}
	for _, t := range is.Replicas {
		needed := t.LookedUp || f.r.fillsFrom(t)
		if f.r.lacksHistory(t) || altered[t.State] && !needed {
			sources = append(sources, t.Source)
		}
	}
	return sources, nil
}

// checkLookups refuses to rerun records that would look up a table without its history, and so find no row.
func (r *resolution) checkLookups() *batch.Error {
	is, sources := &r.change.Is, r.change.Plan.Sources
	for _, t := range is.Replicas {
		if !t.LookedUp || !r.lacksHistory(t) {
			continue
		}
		readers := sources[slices.IndexFunc(sources, func(s *plan.Source) bool { return s.ID == t.Source })].Received.Readers
		for _, name := range r.filledFromInput() {
			_, reads := readers[name]
			if (reads || readers == nil) && plandiff.HasStream(is, is.State(name)) {
				return r.change.Refusal(phrase.Errorf("%s cannot be filled, because its records look up earlier rows of table %s, "+
					"and the database has only the present ones", phrase.State(r.Roles.Owner(name)), t.State))
			}
		}
	}
	return nil
}

// adviseCopy replaces the remedy for a recorded change of a database's table on which a fill has failed.
func (m *migration) adviseCopy(err error) {
	if e, ok := errors.AsType[*batch.Error](err); ok && slices.Contains(m.Plan.DatabaseTables(), e.Partition.Source) {
		*e = *phrase.Advise(e, phrase.Of("name what is to be filled with %s or %s, and add %s, which copies the table instead",
			cmdline.Rebuild, cmdline.Backfill, cmdline.FromInput))
	}
}
