package migrate

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plandiff"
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

// unreplayed lists the sources whose records a fill from the input skips. That includes the tables which it does not need
// and which an earlier migration has altered, because their old records may have other types.
func (f *filling) unreplayed(ctx context.Context) (sources []string, _ error) {
	is := &f.r.Change.Is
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
		needed := t.LookedUp || f.r.FillsFrom(t)
		if f.r.LacksHistory(t) || altered[t.State] && !needed {
			sources = append(sources, t.Source)
		}
	}
	return sources, nil
}

// adviseCopy replaces the remedy for a recorded change of a database's table on which a fill has failed.
func (m *migration) adviseCopy(err error) {
	if e, ok := errors.AsType[*batch.Error](err); ok && slices.Contains(m.Plan.DatabaseTables(), e.Partition.Source) {
		*e = *phrase.Advise(e, phrase.Of("name what is to be filled with %s or %s, and add %s, which copies the table instead",
			cmdline.Rebuild, cmdline.Backfill, cmdline.FromInput))
	}
}
