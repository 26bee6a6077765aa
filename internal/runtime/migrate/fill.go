package migrate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/fill"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// filling computes the new rows of one migration in staged stores. Batches may commit until its last round.
type filling struct {
	*migration
	env   fill.Env
	r     *resolution
	edits Edits

	steps   []step // in the order in which they depend on each other
	rounds  int    // the number of completed rounds
	closers []io.Closer
	mapped  *pebblestate.DB // has the results of all mappings; nil if there are none

	wasSuspended runaway.Record // what is suspended before the migration
	suspended    *runaway.Set   // what is suspended after the migration
	freeBefore   int64          // see runaway.Fill
}

// step runs one round of a part of a fill. last says that no batch commits before the switch.
type step func(ctx context.Context, last bool) error

// newFilling returns a fill of db that has no steps yet. The caller closes it.
func (m *migration) newFilling(db *pebblestate.DB, r *resolution, e Edits) *filling {
	env := fill.Env{Host: db, Memory: m.memory(), Warnf: m.warnf, Progress: m.step}
	if m.o.reloading { // batches come first
		env.Procs = max(runtime.GOMAXPROCS(0)-1, 1)
	}
	return &filling{migration: m, env: env, r: r, edits: e, freeBefore: fill.Stores.FreeBytes(db)}
}

// memory divides the memory that a fill may use.
func (m *migration) memory() exec.Budget {
	limit := cmp.Or(m.Plan.Memory, m.MemoryLimit)
	if m.o.reloading {
		return exec.NewBudget(limit, 0, 0).OfFill()
	}
	return exec.NewBudget(limit, 0, 0)
}

// close frees all that the store has not taken over. A failure is only reported, because the next fill or start deletes
// what is left.
func (f *filling) close() {
	var first error
	for _, c := range slices.Backward(f.closers) {
		first = cmp.Or(first, c.Close())
	}
	f.closers = nil
	if first != nil {
		f.warnf("the temporary rows of the fill stay on disk until the next start: %v", first)
	}
}

// stage returns an empty staged store that is closed with the fill.
func (f *filling) stage(ctx context.Context) (*pebblestate.DB, error) {
	db, err := f.env.Stage(ctx)
	if err == nil {
		f.closers = append(f.closers, db)
	}
	return db, err
}

// provide notes that a staged store has the new rows of some states, except for those that an earlier step provides.
func (f *filling) provide(db *pebblestate.DB, states ...state.Schema) {
	for _, s := range states {
		if f.edits.stagedIn(s.Name) == nil {
			f.edits.Staged = append(f.edits.Staged, fill.StagedState{Store: db, Name: s.Name, Schema: s})
		}
	}
}

// inputOf locates the rows that a state has after the steps so far.
func (f *filling) inputOf(name string) fill.Input {
	if db := f.edits.stagedIn(name); db != nil {
		return fill.Input{Store: db, State: name}
	}
	return fill.Input{Store: f.env.Host, State: f.edits.oldName(name)}
}

// followsBatches reports whether the fill can catch up with running batches. Only a few rarely used kinds of migration
// cannot.
func (f *filling) followsBatches() bool {
	return !f.o.FromInput && f.r.correction == nil && f.r.copies.write == nil && len(f.edits.Reorder) == 0
}

// addSteps adds the steps for all edits, after any that copy tables from a database.
func (f *filling) addSteps(ctx context.Context) error {
	if err := f.decideSuspended(ctx); err != nil {
		return err
	}
	for _, add := range []func(context.Context) error{f.addEmptied, f.addCopies, f.addRewrites, f.addComputation, f.addIndexes} {
		if err := add(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (f *filling) addComputation(ctx context.Context) error {
	switch {
	case len(f.edits.Filled) == 0:
		return nil
	case f.r.correction != nil:
		return f.addTableCorrection(ctx)
	case f.r.fromStored:
		return f.addFromStored(ctx)
	}
	return f.addReplay(ctx)
}

// addRewrites adds the steps for the states that keep their rows in another layout.
func (f *filling) addRewrites(ctx context.Context) error {
	all, err := f.reshapes(ctx)
	if err != nil {
		return err
	}
	for _, r := range f.edits.Reorder {
		all = append(all, rewrite{r.Schema, func(_, cells []byte) ([]byte, error) { return agg.Reorder(nil, cells, r.Order) }})
	}
	for _, a := range f.edits.Alter {
		all = append(all, a.rewrites()...)
	}
	for _, r := range all {
		if f.edits.stagedIn(r.schema.Name) != nil { // it is copied from its database
			continue
		}
		convert := func(key, row []byte) (_, converted []byte, err error) {
			converted, err = r.convert(key, row)
			return key, converted, err
		}
		if err := f.addMapping(ctx, r.schema.Name, r.schema, f.r.Roles.Owner(r.schema.Name), convert); err != nil {
			return err
		}
	}
	return nil
}

// rewrite converts the value of each row of a state.
type rewrite struct {
	schema  state.Schema // after the migration
	convert func(key, row []byte) ([]byte, error)
}

func (f *filling) addIndexes(ctx context.Context) error {
	for _, x := range f.edits.Reindex {
		if err := f.addMapping(ctx, x.View, x.Schema, "index "+x.Name, x.NewEncoder(f.env.Host.Shards())); err != nil {
			return err
		}
	}
	return nil
}

func (f *filling) addMapping(ctx context.Context, from string, to state.Schema, subject string, convert fill.MapRow) (err error) {
	if f.mapped == nil {
		if f.mapped, err = f.stage(ctx); err != nil {
			return err
		}
	}
	m := fill.NewMapping(&f.env, f.inputOf(from), convert, f.mapped, to.Name, subject)
	f.closers = append(f.closers, m)
	f.steps = append(f.steps, func(ctx context.Context, _ bool) error { return m.Round(ctx) })
	f.provide(f.mapped, to)
	return nil
}

// round runs each step once.
func (f *filling) round(ctx context.Context, last bool) error {
	if now := time.Now(); now.After(f.now) { // clock: the ledger entry records that of the last round
		f.now = now.Round(0)
	}
	for _, run := range f.steps {
		if err := f.guarded(ctx, run, last); err != nil {
			return err
		}
	}
	f.rounds++
	return context.Cause(ctx)
}

// finish runs the last round, and switches the store to the new rows unless a sink's table refuses them.
func (f *filling) finish(ctx context.Context) error {
	if err := f.decideSuspended(ctx); err != nil {
		return err
	}
	if err := f.round(ctx, true); err != nil {
		return err
	}
	for _, t := range f.r.copied {
		f.edits.Did = append(slices.Clip(f.edits.Did), plandiff.LedgerStep{Action: plandiff.ActionFetch, Name: t.State})
	}
	f.edits.Now = f.now
	f.edits.Digests = !f.o.reloading
	if err := f.rehearse(ctx, f.env.Host, &f.edits, f.r); err != nil {
		return err
	}
	f.step("switching to the new version")
	_, err := Apply(ctx, f.env.Host, f.edits)
	return err
}

// apply fills db and switches it, while no batch runs.
func (m *migration) apply(ctx context.Context, db *pebblestate.DB, e Edits, r *resolution) error {
	for {
		if err := m.tryApply(ctx, db, e, r); !learnToSkip(&m.o.skipped, err) {
			return err
		}
	}
}

func (m *migration) tryApply(ctx context.Context, db *pebblestate.DB, e Edits, r *resolution) error {
	if _, err := db.DiscardStaged(); err != nil {
		return err
	}
	err := m.newFilling(db, r, e).run(ctx)
	uncopied, ok := errors.AsType[*uncopiedError](err)
	if !ok {
		return err
	}
	f := m.newFilling(db, r, e)
	if err := f.addSnapshot(ctx, uncopied); err != nil {
		f.close()
		return err
	}
	return f.run(ctx)
}

// run does the whole fill in one round, and closes it.
func (f *filling) run(ctx context.Context) error {
	defer f.close()
	if err := f.addSteps(ctx); err != nil {
		return err
	}
	return f.finish(ctx)
}
