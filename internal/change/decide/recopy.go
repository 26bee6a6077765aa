package decide

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A migration can empty a database's table, so that it is copied again: see plandiff.Alteration.

// LacksHistory reports whether a fill from the input must do without the recorded changes of a table.
func (d *Decision) LacksHistory(t plan.Replica) bool {
	return d.decisions.FromInput || d.Empties(t.State) || slices.Contains(d.fetched, t.State)
}

// FillsFrom reports whether the replay brings a table's rows to a state that is filled.
func (d *Decision) FillsFrom(t plan.Replica) bool {
	is := &d.Change.Is
	return slices.Contains(d.Fill.Sources, t.Source) && slices.ContainsFunc(d.Fill.Replayed, func(name string) bool {
		return slices.Contains(is.SourcesOf(is.State(name).Paths), t.Source)
	})
}

// emptyFetched handles a migration that reruns the recorded batches, but needs a table whose rows are not in them
// because an earlier fill copied it. It resolves the change again with such tables emptied, so that they are copied
// again. stored and all are the arguments with which d was resolved.
func (d *Decision) emptyFetched(f *Facts, stored []state.Schema, all plandiff.Decisions) (err error) {
	c := d.Change
	if len(c.Is.Replicas) == 0 || !d.Fill.NeedsInput() {
		return nil
	}
	fetched, err := f.fetchedTables()
	if err != nil {
		return err
	}
	for _, name := range fetched {
		d.fetched = append(d.fetched, d.NewName(name))
	}
	for { // filling the readers of one table can concern another
		i := slices.IndexFunc(c.Is.Replicas, func(t plan.Replica) bool {
			return slices.Contains(d.fetched, t.State) && !slices.Contains(all.Empty, t.State) && d.FillsFrom(t)
		})
		if i < 0 {
			return nil
		}
		all.Empty = append(all.Empty, c.Is.Replicas[i].State)
		if d.Resolution, err = plandiff.Resolve(c.Was, c.Is, stored, all); err != nil {
			return cmdline.UsageError(err)
		}
		if d.Fill, err = c.Fills(d.Resolution, all); err != nil {
			return err
		}
	}
}

// checkLookups refuses to rerun records that would look up a table without its history, and so find no row.
func (d *Decision) checkLookups() *batch.Error {
	is, sources := &d.Change.Is, d.Change.Plan.Sources
	for _, t := range is.Replicas {
		if !t.LookedUp || !d.LacksHistory(t) {
			continue
		}
		readers := sources[slices.IndexFunc(sources, func(s *plan.Source) bool { return s.ID == t.Source })].Received.Readers
		for _, name := range d.Fill.Replayed {
			_, reads := readers[name]
			if (reads || readers == nil) && plandiff.HasStream(is, is.State(name)) {
				d.missing.StartEmpty = plandiff.UserNames(is, []string{name})
				return d.Change.Refusal(phrase.Errorf("%s cannot be filled, because its records look up earlier rows of table %s, "+
					"and the database has only the present ones", phrase.State(d.Roles.Owner(name)), t.State))
			}
		}
	}
	return nil
}
