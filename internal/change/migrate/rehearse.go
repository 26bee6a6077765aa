package migrate

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
)

// Types do not show whether a table takes the rows of a changed query: a constraint or a length can refuse one. So
// before a migration takes effect, the sinks write its rows in a transaction that they roll back.

// rehearse refuses a migration whose first batch a table would not accept. e has the computed rows.
func (m *migration) rehearse(ctx context.Context, db *pebblestate.DB, e *Edits, r *resolution) error {
	if m.o.Heals != "" { // a refused row must only hold its sink, and not keep the views suspended
		return nil
	}
	f, err := newSwitchRows(ctx, db, e)
	if err != nil {
		return err
	}
	defer f.close()
	members, names := map[string][]sinkport.Member{}, map[string][]string{} // by address
	for _, edit := range r.editedSinks(nil) {
		pending, err := m.isPending(f, r, edit.Sink.Name)
		if err != nil {
			return err
		}
		// The run holds a sink that it has claimed before if the table cannot be altered, or is locked.
		isClaimed := r.Change.Was.Sink(edit.Sink.Name) != nil
		if m.rehearsed || isClaimed && r.onlyImports(edit.Sink.Name) {
			continue
		}
		opened, err := edit.Sink.Open(plan.Env{Logger: hclog.NewNullLogger()})
		if err != nil {
			return sinkRefusal(edit.Sink.Name, err)
		}
		defer opened.Close(ctx) //nolint:errcheck // nothing is committed
		table, ok := sinkport.As[sinkport.Rehearser](opened)
		if !ok || table.Address() == "" {
			continue
		}
		edit.History.Rekey(opened, edit.Given.Txid)
		at := table.Address()
		member := sinkport.Member{Sink: opened, Out: new(sink.Output), Pending: pending}
		if !pending {
			member.Out = m.firstOutput(f, r, edit.Sink)
		}
		members[at] = append(members[at], member)
		names[at] = append(names[at], edit.Sink.Name)
	}
	for _, at := range slices.Sorted(maps.Keys(members)) {
		m.step("trying the rows of sink " + names[at][0])
		table, _ := sinkport.As[sinkport.Rehearser](members[at][0].Sink)
		failed, err := table.Rehearse(ctx, members[at])
		if err := m.unlessOffline(sinkRefusal(names[at][failed], err)); err != nil {
			return err
		}
	}
	return nil
}

// onlyImports reports whether a sink can be held, and changes only because the database's views have. Nobody could undo
// such a change after a refusal, so its rows are not tried. If they fail, the run holds the sink.
func (r *resolution) onlyImports(sinkName string) bool {
	was, is := r.Change.Was.Import, r.Change.Is.Import
	def := r.Change.Is.Sink(sinkName)
	return was != nil && is != nil && was.File == is.File && !was.Equal(is) && def != nil && def.State != ""
}

// replacedSinks names the running sinks that the change fills again. It omits sinks that the change removes. Those must
// not be held, because the switch could remove them before they have received the withheld rows.
func (r *resolution) replacedSinks() (names []string) {
	for _, s := range r.Change.Was.Sinks {
		if r.Resent(s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// isPending reports whether a sink's rows are not known yet, because it awaits input or its query fails on a row. In the
// second case it refuses a query that the user has added or changed. An adopted type is not the user's change.
func (m *migration) isPending(f *switchRows, r *resolution, name string) (bool, error) {
	was, is := r.Change.Was.Sink(name), r.Change.Is.Sink(name)
	// At a takeover, a refusal would end one replica after the other. If the rows fail, the run holds the sink instead.
	if is == nil || m.takesOver || r.onlyImports(name) || r.awaitsInput(name) || f.Suspended.Has(is.State) {
		return is != nil, nil
	}
	for _, failures := range failing.OfSink(&r.Change.Is, *is) {
		rows, fails, err := f.failingRows(failures)
		if err != nil {
			return false, err
		}
		if !fails {
			continue
		}
		adopts := slices.ContainsFunc(is.Sources, func(source string) bool { return m.Plan.Following.Edits[source] != nil })
		if was != nil && (was.Query == is.Query || adopts) {
			return true, nil
		}
		const advice = "correct the row or the query"
		return false, sinkRefusal(name, batch.NewError(batch.Permanent, batch.CodeBadRecord, "", rows, advice))
	}
	return false, nil
}

// failingRows calls failing.Read on the rows that a state will have after the switch.
func (f *switchRows) failingRows(name string) (_ *failing.Error, fails bool, _ error) {
	snap := f.from(name)
	if snap == nil {
		snap, name = f.was, f.oldName(name)
	}
	if _, stored := snap.Schema(name); !stored {
		return nil, false, nil
	}
	return failing.Read(f.ctx, snap, name)
}

// firstOutput returns what the batch after the migration writes to a sink that upserts. It is empty if a refused row
// would not stop the pipeline.
func (m *migration) firstOutput(f *switchRows, r *resolution, s *plan.Sink) *sink.Output {
	out, def := new(sink.Output), r.Change.Is.Sink(s.Name)
	stops := slices.ContainsFunc(m.Plan.Sources, func(s *plan.Source) bool { return s.OnBad == plan.Stop })
	if def == nil || !def.Upserts || !f.fills(def.State) || !stops {
		return out
	}
	out.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
		return deliver.Encode(m.Plan, s, def.State, resentChanges(f.filledRows(def.State)), yield)
	})
	out.Stream.Room = m.memory().Limit / 4
	return out
}

// awaitsInput reports whether a sink reads a table that is new, altered or suspended. Reading that table can change
// its rows.
func (r *resolution) awaitsInput(sinkName string) bool {
	def := r.Change.Is.Sink(sinkName)
	return def != nil && slices.ContainsFunc(def.Sources, func(source string) bool {
		if r.loaded && r.isCopied(source) {
			return false
		}
		if slices.Contains(r.Suspended, source) {
			return true
		}
		known := slices.ContainsFunc(r.Change.Was.Sources, func(was plan.Part) bool {
			return cmp.Or(r.SourceRenames()[was.Name], was.Name) == source
		})
		a := r.alterationOf(source)
		return !known || a != nil && !a.OnlyDrops()
	})
}

// resentChanges yields the change that the first batch will send for each row of a sink's filled state.
func resentChanges(stored rows) iter.Seq2[deliver.StoredRow, error] {
	return func(yield func(deliver.StoredRow, error) bool) {
		for row, err := range stored {
			resent := deliver.StoredRow{Key: row.Key}
			if err == nil {
				resent.Change, err = upsert.Resent(row.Value)
			}
			if !yield(resent, err) {
				return
			}
		}
	}
}
