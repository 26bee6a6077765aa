package migrate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// A database's table that is new or has other columns must be copied. There are three ways:
//
//   - While batches run, the fill takes the copy and the later changes, and switches when both have the same position.
//   - Otherwise the fill reads the table as it is stored, and the first batch of the new version loads it.
//   - If a query fails on those incomplete rows, the fill reads a snapshot of the table instead. The first batch still
//     loads it, because the snapshot is ahead of the other tables.

// Copy is a copy of some tables that follows the batches of the running version: see inbox.Staged.
type Copy interface {
	Sources() []string
	Ready(ctx context.Context) (bool, error)
	CopySize(table int) (records, bytes int64)
	ReadCopy(ctx context.Context, table int, yield func(*batch.Chunk) error) error
	ReadChanges(ctx context.Context, yield fill.TakeRecords) error
	Status() receiver.Status
	Prepare(ctx context.Context) error
	Finish(ctx context.Context) error
	Close()
}

// preparing returns the step that prepares a copy for the switch. It must follow all other steps.
func preparing(c Copy) step {
	return func(ctx context.Context, last bool) error {
		if !last {
			return nil
		}
		return c.Prepare(ctx)
	}
}

// errNeedsLoad means that a Copy cannot replace the stored table without a batch.
var errNeedsLoad = errors.New("the copied tables must be loaded by a batch")

// uncopiedError is the failure of a query that reads tables which have not been copied yet.
type uncopiedError struct {
	error
	sources []*plan.Received
}

func (e *uncopiedError) Unwrap() error { return e.error }

// uncopied returns the tables that a fill reads, and that wait for a copy.
func (f *filling) uncopied(d *plan.Plan) (sources []*plan.Received) {
	for _, s := range f.Plan.Sources {
		if s.Received == nil || f.r.isCopied(s.ID) {
			continue
		}
		reads := slices.ContainsFunc(d.Sources, func(input *plan.Source) bool {
			_, follows := s.Received.Readers[input.ID]
			return follows
		})
		if reads && (!f.r.Keeps(s.Received.State) || f.r.alterationOf(s.Received.State) != nil) {
			sources = append(sources, s.Received)
		}
	}
	return sources
}

// alterationOf returns how a table's columns change, or nil.
func (r *resolution) alterationOf(table string) *plandiff.Alteration {
	return lists.Find(r.Alterations, func(a plandiff.Alteration) bool { return a.Is.Name == table })
}

// readersOf lists the states that are computed from some tables.
func (r *resolution) readersOf(tables ...*plan.Received) (names []string) {
	for _, s := range r.Change.Is.States {
		name := s.Schema.Name
		feeds := func(t *plan.Received) bool {
			_, reads := t.Readers[name]
			return reads && r.Roles.Owner(name) != t.State
		}
		if slices.ContainsFunc(tables, feeds) {
			names = append(names, name)
		}
	}
	return names
}

// keepsOwner reports whether the operator that a state belongs to keeps its rows.
func (r *resolution) keepsOwner(name string) bool { return r.Keeps(r.Roles.Owner(name)) }

// fillReaders extends the fill to the states that read some copied tables, because no batch will bring them the rows.
// aligned means that the copy is at the same position as the batches, in which case only new states and the readers of
// outdated tables need the fill. It returns false, and changes nothing, if those cannot be computed from stored rows.
func (f *filling) fillReaders(tables []*plan.Received, aligned bool) bool {
	if !f.Plan.InSQL || !f.followsBatches() {
		return false
	}
	r := *f.r
	r.Resolution = new(*r.Resolution)
	r.copied, r.loaded = tables, aligned
	stale := r.readersOf(slices.DeleteFunc(slices.Clone(tables), func(t *plan.Received) bool { return !r.isOutdated(t) })...)
	readers := slices.DeleteFunc(r.readersOf(tables...), func(name string) bool {
		return aligned && r.keepsOwner(name) && !slices.Contains(stale, name)
	})
	for _, name := range readers {
		r.alsoFill(name)
	}
	if len(readers) > 0 {
		r.PlanFillAgain()
	}
	if len(readers) > 0 && r.Fill.NeedsInput() || !r.Fill.FollowsBatches() {
		return false
	}
	lacksReader := slices.ContainsFunc(readers, func(name string) bool { return r.Fill.Way(name) != fillplan.FromRows })
	onlyAppends := slices.ContainsFunc(r.Change.Is.Sinks, func(s plan.QuerySink) bool {
		return s.State == "" && slices.ContainsFunc(s.Sources, r.isCopied)
	})
	if lacksReader || onlyAppends {
		return false
	}
	r.Plan = r.Plan.WithRecomputed(readers)
	e := f.migration.edits(&r)
	e.Did, e.Begin = f.edits.Did, f.edits.Begin
	f.r, f.edits = &r, e
	return true
}

func (r *resolution) isCopied(source string) bool {
	return slices.ContainsFunc(r.copied, func(t *plan.Received) bool { return t.Table.Source == source })
}

// alsoFill adds a state to those that are filled, with its indexes and its sink. It does not write to shared slices.
func (r *resolution) alsoFill(name string) {
	if r.Fills(name) {
		return
	}
	r.Filled = append(slices.Clip(r.Filled), name)
	for _, s := range r.Change.Is.States {
		if s.IndexOf == name && !slices.Contains(r.Reindex, s.Schema.Name) {
			r.Reindex = append(slices.Clip(r.Reindex), s.Schema.Name)
		}
	}
	for _, s := range r.Change.Is.Sinks {
		if s.State != name {
			continue
		}
		resend := plandiff.Resend{QuerySink: s}
		if r.Keeps(name) {
			resend.Written = s.Columns
		}
		r.Resends = append(slices.Clip(r.Resends), resend)
	}
	for _, c := range r.Change.Plan.Copies {
		if c.Schema.Name == name && c.Needed == "" {
			r.Copies.Dropped = append(slices.Clip(r.Copies.Dropped), name)
		}
	}
}

// stageTables returns the step that stores the copied tables.
func (f *filling) stageTables(ctx context.Context) (*fill.Tables, error) {
	var sources []string
	for _, t := range f.r.copied {
		sources = append(sources, t.Table.Source)
	}
	tables, err := fill.NewTables(ctx, &f.env, f.Plan, sources)
	if err != nil {
		return nil, err
	}
	f.closers = append(f.closers, tables)
	for _, t := range f.r.copied {
		f.provide(tables.Store(), f.r.Change.Is.State(t.State).Schema)
		load := pebblestate.StagedState{Store: tables.Store(), Schema: replica.LoadSchema(t.State)}
		if f.r.loaded { // otherwise the state is empty, and readers wait for the load
			load.Name = load.Schema.Name
		}
		f.edits.Staged = append(f.edits.Staged, load)
	}
	return tables, nil
}

// addSnapshot copies the tables on whose incomplete rows a query has failed.
func (f *filling) addSnapshot(ctx context.Context, failed *uncopiedError) error {
	if !f.fillReaders(failed.sources, false) {
		return failed.error
	}
	tables, err := f.stageTables(ctx)
	if err != nil {
		return err
	}
	env := receiver.Env{Pipeline: f.Plan.Name, Logger: hclog.NewNullLogger()}
	for _, sources := range f.Plan.ReceivedByServer() {
		sources = slices.DeleteFunc(sources, func(s *plan.Received) bool { return !f.r.isCopied(s.Table.Source) })
		if len(sources) == 0 {
			continue
		}
		f.step("copying the tables of connection " + sources[0].Server.Name())
		err := tables.Apply(ctx, func(take fill.TakeRecords) error {
			chunk := batch.Chunk{Records: make([]batch.Record, 1)}
			return sources[0].Server.Snapshot(ctx, env, plan.TablesOf(sources), func(table int, record []byte) error {
				chunk.Fields = sources[table].Table.Columns
				chunk.Records[0].Value = record
				return take(sources[table].Table.Source, &chunk)
			})
		})
		if err != nil {
			return f.explain(err)
		}
	}
	return nil
}

// receivedBy returns the sources of some copies.
func (m *migration) receivedBy(copies []Copy) (sources []*plan.Received) {
	for _, s := range m.Plan.Sources {
		if slices.ContainsFunc(copies, func(c Copy) bool { return slices.Contains(c.Sources(), s.ID) }) {
			sources = append(sources, s.Received)
		}
	}
	return sources
}

// addLiveCopies adds the steps for copies that follow the batches.
func (f *filling) addLiveCopies(ctx context.Context, copies []Copy) error {
	if !f.fillReaders(f.receivedBy(copies), true) {
		return errNeedsLoad
	}
	tables, err := f.stageTables(ctx)
	if err != nil {
		return err
	}
	for _, c := range copies {
		f.steps = append(f.steps, func(ctx context.Context, _ bool) error {
			err := f.followCopy(ctx, c, tables)
			if errors.Is(err, receiver.ErrNotSubscribed) {
				return errNeedsLoad
			}
			if err == nil && tables.HasRejected() { // only a batch can record those rows
				return errNeedsLoad
			}
			return f.explain(err)
		})
	}
	for _, t := range f.r.copied {
		if !f.r.isOutdated(t) && slices.ContainsFunc(f.r.readersOf(t), f.r.keepsOwner) {
			f.addComparison(t)
		}
	}
	return nil
}

// followCopy brings the staged tables of a copy to the position of the running batches.
func (f *filling) followCopy(ctx context.Context, c Copy, tables *fill.Tables) error {
	if f.rounds == 0 {
		if err := f.awaitCopy(ctx, c); err != nil {
			return err
		}
		if err := tables.Load(ctx, tablesOf(c)); err != nil {
			return err
		}
	}
	return tables.Apply(ctx, func(take fill.TakeRecords) error { return c.ReadChanges(ctx, take) })
}

// tablesOf lists the tables of a copy that is ready.
func tablesOf(c Copy) (tables []fill.TableCopy) {
	for i, source := range c.Sources() {
		records, bytes := c.CopySize(i)
		read := func(ctx context.Context, yield func(*batch.Chunk) error) error { return c.ReadCopy(ctx, i, yield) }
		tables = append(tables, fill.TableCopy{Source: source, Records: records, Bytes: bytes, Read: read})
	}
	return tables
}

// copyPoll is how often a fill checks whether a copy is ready.
const copyPoll = 10 * time.Millisecond

// awaitCopy reports the progress of a copy until it is ready. Batches must be running.
func (f *filling) awaitCopy(ctx context.Context, c Copy) error {
	for {
		if ready, err := c.Ready(ctx); ready || err != nil {
			return err
		}
		switch status := c.Status(); {
		case status.Blocked != "":
			f.step(status.Blocked)
		case status.Copy != nil:
			copying := status.Copy
			f.step("copying table " + copying.Table + ": " + fill.RowsDone(copying.Rows, copying.Expected))
		default:
			f.step("waiting for the copy of " + strings.Join(c.Sources(), ", "))
		}
		if err := delay.Sleep(ctx, copyPoll); err != nil {
			return err
		}
	}
}

// addComparison adds the step that compares the copy of a table with its stored rows, in the columns that both have.
// They differ if the stored rows were stale. The step then fails, because the states that keep their rows must be
// filled too, or get the difference from a batch.
func (f *filling) addComparison(t *plan.Received) {
	table := t.State
	stored, copied := fill.Input{Store: f.env.Host, State: f.edits.oldName(table)}, f.inputOf(table)
	a := f.r.alterationOf(table)
	if a == nil && t.Table.Follows {
		schema := f.r.Change.Is.State(table).Schema
		a = &plandiff.Alteration{Was: schema, Is: schema}
	}
	if a != nil {
		common := a.Is
		common.Values = slices.DeleteFunc(slices.Clone(a.Is.Values), func(c state.Column) bool {
			return plandiff.ColumnIndex(a.Was.Values, c.Name) < 0 || f.r.mayHaveLost(t, c.Name)
		})
		stored.Convert = alterationOf(plandiff.Alteration{Was: a.Was, Is: common}).Row
		copied.Convert = alterationOf(plandiff.Alteration{Was: a.Is, Is: common}).Row
	}
	was, is := fill.NewDigest(stored), fill.NewDigest(copied)
	f.closers = append(f.closers, was, is)
	f.steps = append(f.steps, func(ctx context.Context, last bool) error {
		err := cmp.Or(was.Round(ctx), is.Round(ctx))
		switch {
		case err != nil || !last || was.Sum == is.Sum:
			return err
		case t.Table.Follows:
			return &outdatedError{t.Table.Source}
		}
		return errNeedsLoad
	})
}

// mayHaveLost reports whether the comparison may ignore a column, whose stored values may be outdated. It may if the
// table follows the database's schema and none of the states that keep their rows reads the column.
func (r *resolution) mayHaveLost(t *plan.Received, column string) bool {
	needs := func(name string) bool { return r.keepsOwner(name) && slices.Contains(t.Readers[name], column) }
	return t.Table.Follows && !slices.ContainsFunc(r.readersOf(t), needs)
}
