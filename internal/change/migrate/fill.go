package migrate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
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

	partial    map[string]time.Time // see notePartial
	cutoffs    plan.Cutoffs         // see cutWindows
	cutReaders []string             // see cutKeptReaders
	restored   map[string]bool      // the filled updaters that have got their stored rows back

	wasSuspended runaway.Record // what is suspended before the migration
	suspended    *runaway.Set   // what is suspended after the migration
	freeBefore   int64          // see runaway.Fill

	doubtful []string // the corrected tables that may keep wrong rows
}

// step runs one round of a part of a fill. last says that no batch commits before the switch.
type step func(ctx context.Context, last bool) error

// newFilling returns a fill of db that has no steps yet. The caller closes it.
func (m *migration) newFilling(db *pebblestate.DB, r *resolution, e Edits) *filling {
	env := fill.Env{Host: db, Memory: m.memory(), Warnf: m.warnf, Progress: m.step}
	if m.o.Reloading { // batches come first
		env.Procs = max(runtime.GOMAXPROCS(0)-1, 1)
	}
	return &filling{migration: m, env: env, r: r, edits: e, cutoffs: plan.Cutoffs{}, freeBefore: pebblestate.FreeBytes(db)}
}

// memory divides the memory that a fill may use.
func (m *migration) memory() exec.Budget {
	limit := cmp.Or(m.Plan.Memory, m.MemoryLimit)
	if m.o.Reloading {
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
			f.edits.Staged = append(f.edits.Staged, pebblestate.StagedState{Store: db, Name: s.Name, Schema: s})
		}
	}
}

// inputOf locates the rows that a state has after the steps so far.
func (f *filling) inputOf(name string) fill.Input {
	for _, s := range f.edits.Staged {
		if s.Schema.Name == name {
			return fill.Input{Store: s.Store, State: s.Name}
		}
	}
	return fill.Input{Store: f.env.Host, State: f.edits.oldName(name)}
}

// followsBatches reports whether the fill can catch up with running batches. Only a few rarely used kinds of migration
// cannot.
func (f *filling) followsBatches() bool {
	return !f.o.FromInput && f.r.Fill.FollowsBatches() && len(f.r.CorrectedTables()) == 0 &&
		f.r.Copies.Write == nil && len(f.r.Rewrites)+len(f.r.Timers)+len(f.r.Unsent) == 0
}

// addSteps adds the steps for all edits, after any that copy tables from a database.
func (f *filling) addSteps(ctx context.Context) error {
	if err := f.decideSuspended(ctx); err != nil {
		return err
	}
	for _, add := range []func(context.Context) error{f.addEmptied, f.addCopies, f.addRewrites, f.addDuplicates, f.addTimers, f.addComputation, f.addIndexes} {
		if err := add(ctx); err != nil {
			return err
		}
	}
	return nil
}

// addComputation adds the steps of the fill's plan.
func (f *filling) addComputation(ctx context.Context) error {
	fills := f.r.Fill
	if err := f.addTableCorrection(ctx); err != nil {
		return err
	}
	if err := f.addEmptyStates(ctx); err != nil {
		return err
	}
	if fills.NeedsInput() {
		if err := f.addReplay(ctx, f.filledBy(fillplan.FromReplay)); err != nil {
			return err
		}
	}
	for _, s := range fills.Steps {
		if !fills.FollowsBatches() { // there is only one round, and the step needs its earlier results when it is created
			if err := f.round(ctx, true); err != nil {
				return err
			}
			f.steps = nil
		}
		if err := f.addRowStep(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// filledBy returns the states that are filled in one way. The engine's states of a table go with the table.
func (f *filling) filledBy(way fillplan.Way) []state.Schema {
	names := map[string]bool{}
	for _, name := range f.r.Filled {
		if f.r.Fill.Way(name) == way {
			names[name] = true
			for _, own := range plan.EngineStatesOf(name) {
				names[own] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(f.edits.Filled), func(s state.Schema) bool { return !names[s.Name] })
}

// addRewrites adds the steps for the states that keep their rows in another layout.
func (f *filling) addRewrites(ctx context.Context) error {
	if err := f.addReshapes(ctx); err != nil {
		return err
	}
	var all []rewrite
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
	return f.addRelayouts(ctx)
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

func (f *filling) addMapping(ctx context.Context, from string, to state.Schema, subject string, convert fill.MapRow) error {
	_, err := f.newMapping(ctx, from, to, subject, convert)
	return err
}

// newMapping is addMapping, and returns the step.
func (f *filling) newMapping(
	ctx context.Context, from string, to state.Schema, subject string, convert fill.MapRow,
) (_ *fill.Mapping, err error) {
	if f.mapped == nil {
		if f.mapped, err = f.stage(ctx); err != nil {
			return nil, err
		}
	}
	m := fill.NewMapping(&f.env, f.inputOf(from), convert, f.mapped, to.Name, subject)
	f.closers = append(f.closers, m)
	f.steps = append(f.steps, func(ctx context.Context, _ bool) error { return m.Round(ctx) })
	f.provide(f.mapped, to)
	return m, nil
}

// round runs each step once.
func (f *filling) round(ctx context.Context, last bool) error {
	// Beneath a recorded batch, time must not pass that batch. The fill then has the time of the last commit.
	if now := time.Now(); now.After(f.now) && !f.edits.Beneath { // clock: the ledger entry records that of the last round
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
	if err := f.cutKeptReaders(ctx); err != nil {
		return err
	}
	if err := f.markHistories(ctx); err != nil {
		return err
	}
	f.clearCutoffs()
	f.edits.Cutoffs = f.cutoffs
	f.edits.Now = f.now
	f.edits.Digests = !f.o.Reloading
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
