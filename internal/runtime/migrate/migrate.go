// Package migrate adapts a store to a changed pipeline.
//
// Package plandiff resolves the differences between the two pipelines with the user's decisions, and with those that SQL
// implies. Package changeplan says what that keeps and loses. If a difference is open, or no decision allows a loss, the
// change is refused with a list of offers. Otherwise the states that need new rows are filled where no reader sees them:
// from stored states upstream where those suffice, or else from a replay of the ledger. [Apply] switches the store to
// them with one write.
//
// [Reload] does that to the store of a running pipeline, and [InPlace] to that of a stopped one. [Stage] creates a
// savepoint and does it to a copy, which [Install] makes the data directory. That also works for a store of an earlier
// format and for the gathered rows of a cluster. The command migrate and a start use it for a user's decisions.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/convert"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Target is a changed pipeline and the location of its data.
type Target struct {
	Plan *plan.Plan
	Root string // holds the data directories of pipelines, and by default their savepoints
	Dir  string // this pipeline's data directory

	// MemoryLimit bounds the computation of states, in bytes. Zero means the default.
	MemoryLimit int64
	// Notify receives warnings and intermediate steps as they happen, one sentence at a time. It may be nil.
	Notify func(text string)
	// warn receives the warnings instead, unless it is nil.
	warn func(text string)
}

func (t *Target) warnf(format string, args ...any) {
	if t.warn == nil {
		t.notef("warning: "+format, args...)
		return
	}
	t.warn(t.Plan.Speller().Sprintf(format, args...))
}

func (t *Target) notef(format string, args ...any) {
	if t.Notify != nil {
		t.Notify(t.Plan.Speller().Sprintf(format, args...))
	}
}

// Options holds the decisions that a change of the pipeline needs.
type Options struct {
	Accept     bool            // states continue although the steps that feed them have changed
	Rename     []Rename        // states and sources with a new name
	Rebuild    []string        // existing states to recompute from the recorded batches
	RebuildAll bool            // recompute every state
	Backfill   []string        // new states to compute from the recorded batches
	FromInput  bool            // rebuild and backfill from what the sources still hold
	StartEmpty []string        // new or existing states that do without the input that has been read so far
	Drop       []string        // states to remove, with their rows
	AcceptLoss []string        // sinks and states that may miss results, or get them twice
	Progress   replay.Progress // may be nil
	// Stopped says that no batch can commit before the migration, so that an operator without waiting rows has none to lose.
	Stopped bool

	// DropFields lists the fields of Go types whose stored values are deleted.
	DropFields []plan.StoredField

	// Automatic makes the decisions that a pipeline in SQL implies, unless another field decides anything. It fills the
	// views and sinks that are new or changed, and deletes the removed states whose loss costs nothing. For an
	// exception, see Options.completed.
	Automatic bool

	convert   []plan.Conversion // those of the declared migration
	reloading bool              // the migration has a ledger entry even if a start would need none
	// suffices says that the declared decisions leave no difference open.
	suffices bool
	// ofRun says that a run checks its own change: see resolution.reliesOnInput.
	ofRun bool
	// describing says that the change is only reported, so the stored aggregates need not be checked. A cluster's slots
	// may not answer before its master has started.
	describing bool
	// fillsQueries is plandiff.Decisions.FillsQueries.
	fillsQueries bool
	// surveyor is nil until the change is resolved, unless the caller has one.
	surveyor *surveyor
	// healing is Reload.Healing.
	healing *Healing
	// skipped lists the operators that have exceeded a limit in earlier attempts at the fill.
	skipped []txstate.Suspension
}

// Decides reports whether the options hold a user's decision.
func (o Options) Decides() bool {
	named := len(o.Rename) + len(o.Rebuild) + len(o.Backfill) + len(o.Drop) + len(o.DropFields) + len(o.convert)
	return o.Accept || o.RebuildAll || named+len(o.StartEmpty)+len(o.AcceptLoss) > 0
}

// With returns the options with the decisions of m added.
func (o Options) With(m *plan.Migration) Options {
	union := func(a, b []string) []string {
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
	}
	o.Accept, o.FromInput = o.Accept || m.Accept, o.FromInput || m.FromInput
	o.RebuildAll = o.RebuildAll || slices.Contains(m.Rebuild, plan.EveryState)
	o.Rebuild = union(o.Rebuild, slices.DeleteFunc(slices.Clone(m.Rebuild), func(name string) bool { return name == plan.EveryState }))
	o.Rename = slices.Concat(o.Rename, m.Rename)
	o.Backfill = union(o.Backfill, m.Backfill)
	o.StartEmpty = union(o.StartEmpty, m.StartEmpty)
	o.Drop = union(o.Drop, m.Drop)
	o.AcceptLoss = union(o.AcceptLoss, m.AcceptLoss)
	o.DropFields = slices.Concat(o.DropFields, m.DropFields)
	if o.convert == nil { // otherwise it has those of the declaration already
		o.convert = m.Convert
	}
	return o
}

// Rename maps the stored name of a state or source to its name in the pipeline.
type Rename = plan.Rename

// Result describes a migration.
type Result struct {
	// Plan is nil if the pipeline was not compared with the store.
	Plan *changeplan.Plan
	// Offers lists the ways to settle a change that is refused.
	Offers []changeplan.Offer

	Steps []plandiff.Step       // what is done, automatically or by decision
	Open  []plandiff.Difference // differences that still need a decision
	Dir   string                // the data directory, after following links
	Txid  batch.Txid            // of the migration's ledger entry; 0 if nothing was written
	// Changes says what happens to the user's tables, views, states and sinks, in a line each.
	Changes []string
	// Warnings lists effects that the user may not have intended, such as what is left outside the store.
	Warnings []string

	refusal error
}

// Notices returns the losses that are side effects of an applied change, followed by its warnings. They are for callers
// that do not show the plan.
func (m *Result) Notices() (texts []string) {
	if m.Plan != nil && m.refusal == nil {
		for _, l := range m.Plan.Losses {
			if !l.IsIntended() {
				texts = append(texts, l.String())
			}
		}
	}
	return append(texts, m.Warnings...)
}

// Summary returns Changes, followed by Notices as warnings.
func (m *Result) Summary() []string {
	lines := slices.Clone(m.Changes)
	for _, text := range m.Notices() {
		lines = append(lines, "warning: "+text)
	}
	return lines
}

// Undecided returns the error with which the change is refused, or nil. After a Preview
// without decisions, it is not nil whenever a start would stop.
func (m *Result) Undecided() error { return m.refusal }

// Preview compares the pipeline with the one that wrote db, and returns what Stage would do.
func Preview(ctx context.Context, t *Target, db *pebblestate.DB, o Options) (Result, error) {
	o.surveyor = &surveyor{rereads: true}
	r, err := o.decide(ctx, t.Plan, db)
	if err != nil {
		return Result{}, err
	}
	result := t.announce(r)
	t.reportSinks(r.Resolution)
	if result.refusal == nil {
		result.refusal = t.warnIfUnavailable(CheckDeclarations(ctx, t.Plan, db))
	}
	if result.refusal == nil {
		result.refusal = t.warnIfUnavailable(checkExternalStates(ctx, r.change))
	}
	if result.refusal == nil {
		result.refusal = t.previewDestinations(ctx, r)
	}
	if result.refusal != nil || o.Decides() {
		return result, nil
	}
	start, _, err := Options{Stopped: o.Stopped, surveyor: o.surveyor}.atStart(ctx, t.Plan, db)
	if start != nil {
		result.Offers = start.offers
	}
	if batch.CodeOf(err) == batch.CodePlanChanged {
		result.refusal, err = err, nil
	}
	return result, err
}

// Stage creates a savepoint of db, and then a migrated copy in the staging directory of swap. It does neither if no
// step needs a migration. db is the whole store of t, open for writing. If the pipeline declares a migration that the
// store has not applied, its decisions are added to o.
func Stage(ctx context.Context, t *Target, db *pebblestate.DB, swap *dirswap.Swap, o Options) (Result, error) {
	m := &migration{Target: t, swap: swap, o: o, db: db, step: func(string) {}}
	return m.prepare(ctx)
}

// migratedSuffix ends the name of a store that a migration replaced. The next migration removes it.
const migratedSuffix = ".migrated"

// Install makes the staged store the data directory, and removes those that earlier migrations have replaced. The
// caller has begun the swap, and has closed the old store.
func Install(t *Target, swap *dirswap.Swap) error {
	earlier, err := pebblestate.Aside(swap.Dir())
	if err != nil {
		return err
	}
	if err := swap.Install(migratedSuffix); err != nil {
		return err
	}
	for _, dir := range earlier {
		if !strings.HasSuffix(dir, migratedSuffix) {
			continue
		}
		if err := os.RemoveAll(dir); err != nil { // its migration made a savepoint of it
			return err
		}
		t.notef("%s, which an earlier migration had replaced, is removed", dir)
	}
	return nil
}

// migration stages one migrated store.
type migration struct {
	*Target // Dir is that of swap
	swap    *dirswap.Swap
	o       Options
	db      *pebblestate.DB   // the old store
	step    func(text string) // is called when the next step begins
	now     time.Time         // when the latest round of the fill began
	// resolved is the resolution that the next call of decide uses, or nil if that has to compute one.
	resolved *resolution
	// running is set while batches still commit.
	running bool
	// filled is set if the change has been decided once before, for its fill.
	filled bool
	// rehearsed is set if the tables of the sinks have accepted their rows while batches ran.
	rehearsed bool
	// repeats is set if a failed migration is retried automatically. Creating a new savepoint for each attempt would
	// then fill the disk.
	repeats bool
	// reconnected is Run.Reconnected.
	reconnected []string
	// takesOver is Run.TakesOver.
	takesOver bool
}

// prepare creates the savepoint and stages the migrated store, unless no step needs a migration.
func (m *migration) prepare(ctx context.Context) (Result, error) {
	result, r, edits, err := m.decide(ctx)
	if err != nil || len(edits.Did) == 0 {
		return result, err
	}
	if err := m.keepSavepoint(ctx); err != nil {
		return result, err
	}
	m.reportSinks(r.Resolution)
	m.step("changing a copy of the store")
	_, last := m.db.Ledger()
	result.Txid = last + 1
	err = m.swap.Stage(func(dir string) error { return m.build(ctx, dir, edits, r) })
	result.Warnings = r.warnings // the fill may have added some
	return result, err
}

// decide resolves the change. Edits.Did is empty if no step needs a migration.
func (m *migration) decide(ctx context.Context) (Result, *resolution, Edits, error) {
	snap, err := m.db.Store().Load(ctx)
	if err == nil && !m.o.reloading { // see checkSettledForReload
		err = checkSettled(&snap)
	}
	if err != nil {
		return Result{}, nil, Edits{}, err
	}
	r := m.resolved
	m.resolved = nil
	if r == nil {
		if r, err = m.o.decide(ctx, m.Plan, m.db); err != nil {
			return Result{}, nil, Edits{}, err
		}
	}
	m.o, m.Target = r.options, new(*m.Target)
	m.Plan = r.change.Plan
	result, edits := m.announce(r), m.edits(r)
	if err := result.Undecided(); err != nil {
		return result, r, edits, usage.Wrap(err)
	}
	if !m.filled {
		if err := m.unlessOffline(CheckDeclarations(ctx, m.Plan, m.db)); err != nil {
			return result, r, edits, err
		}
		if err := m.unlessOffline(checkExternalStates(ctx, r.change)); err != nil {
			return result, r, edits, err
		}
	}
	if m.running {
		err = m.previewDestinations(ctx, r)
	} else {
		err = m.checkDestinations(ctx, r)
	}
	if err != nil || len(edits.Did) == 0 {
		return result, r, edits, err
	}
	notes, err := definition.CorrectionNotes(ctx, m.db, m.Plan, r.Filled)
	edits.Did = slices.Concat(edits.Did, notes, r.change.MisreadNotes())
	return result, r, edits, err
}

// keepSavepoint creates the savepoint from which the migration can be undone.
func (m *migration) keepSavepoint(ctx context.Context) error {
	m.step("creating a savepoint")
	info, err := m.savepoint(ctx)
	if err != nil {
		return fmt.Errorf("creating the savepoint before the migration: %w", err)
	}
	m.notef("savepoint %s holds the pipeline as it was, txid %d", info.Name, info.Txid)
	return nil
}

func (m *migration) savepoint(ctx context.Context) (savepoint.Info, error) {
	abs, err := filepath.Abs(m.Dir)
	if err != nil {
		return savepoint.Info{}, err
	}
	where := cmp.Or(m.Plan.Savepoints.To, filepath.Join(m.Root, names.Savepoints))
	place, err := savepoint.Open(ctx, where, m.Plan.Name)
	if err != nil {
		return savepoint.Info{}, err
	}
	defer place.Close() //nolint:errcheck // every write has been acknowledged
	if m.repeats {
		all, _ := place.List(ctx) // one that cannot be read is of no use
		_, last := m.db.Ledger()
		for i := range all {
			if ours, _ := replay.InHistory(ctx, m.db, &all[i]); ours && all[i].Txid == last && all[i].Made == savepoint.ForMigration {
				return all[i], nil
			}
		}
	}
	return place.BeforeMigration(ctx, m.db, abs, time.Now()) // clock: for the savepoint's description
}

// edits translates a resolution into changes to the store.
func (m *migration) edits(r *resolution) Edits {
	_, last := m.db.Ledger()
	is := r.change.After(r.transition(last+1, m.now))
	copies := &r.copies
	e := Edits{
		Plan: definition.PlanFor(m.Plan.Sum(), is), Schemas: r.Schemas, Retimed: r.Retimed,
		Rename: map[string]string{}, Sources: map[string]string{}, Build: exec.Build(),
		Filled: copies.filled, Drop: copies.dropped, Private: compute.PrivateStates(m.Plan), Resend: resends(r.Resolution),
	}
	e.Change = r.plan
	e.Duplicates = r.Duplicates
	for _, s := range copies.filled {
		e.Private[s.Name] = true
	}
	if r.declared {
		e.Did = append(e.Did, plandiff.LedgerStep{Action: plandiff.ActionDeclared, Name: m.Plan.Migration.Name})
	}
	for _, name := range r.options.AcceptLoss {
		e.Did = append(e.Did, plandiff.LedgerStep{Action: plandiff.ActionAcceptLoss, Name: name})
	}
	schemas := compute.SchemasOf(m.Plan)
	for _, s := range r.Steps {
		if !s.ByItself() {
			e.Did = append(e.Did, s.Ledger())
		}
		switch s.Action {
		case plandiff.ActionRename:
			e.Rename[s.Old] = s.Name
		case plandiff.ActionRenameSource:
			e.Sources[s.Old] = s.Name
		case plandiff.ActionDrop:
			e.Drop = append(e.Drop, s.Name)
		}
	}
	for _, s := range schemas {
		if slices.Contains(r.Filled, s.Name) {
			e.Filled = append(e.Filled, s)
		}
	}
	for _, s := range is.States {
		if slices.Contains(r.Reindex, s.Schema.Name) {
			indexes := m.Plan.Indexes[s.IndexOf]
			i := slices.IndexFunc(indexes, func(x plan.Index) bool { return x.State == s.Schema.Name })
			e.Reindex = append(e.Reindex, Reindexed{Index: indexes[i], View: s.IndexOf, Schema: s.Schema})
		}
	}
	for _, a := range r.Alterations {
		ofTable := slices.DeleteFunc(slices.Clone(schemas), func(s state.Schema) bool { return r.Roles.Owner(s.Name) != a.Is.Name })
		e.Alter = append(e.Alter, Altered{a, ofTable})
	}
	e.followRecordKeys(r, schemas)
	return e
}

// build creates a copy of the old store in dir and applies a resolution to it.
func (m *migration) build(ctx context.Context, dir string, e Edits, r *resolution) (err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if _, err := m.db.Checkpoint(ctx, dir); err != nil {
		return err
	}
	if err := pebblestate.LinkBases(ctx, m.Dir, dir); err != nil { // for replays with the old pipeline
		return err
	}
	copied, err := pebblestate.Open(ctx, m.memory().BoundStore(pebblestate.Options{Dir: dir, Pipeline: m.Plan.Name}))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, copied.Close()) }()
	// The states that keep their rows and their names are converted first, since others may be computed from them.
	unchanged := func(name string) bool {
		return r.Keeps(r.Roles.Owner(name)) && len(e.Rename) == 0 && !slices.Contains(r.Filled, name)
	}
	if err := convert.Store(ctx, copied, m.Plan, unchanged, hclog.NewNullLogger()); err != nil {
		return err
	}
	if err := m.apply(ctx, copied, e, r); err != nil {
		return err
	}
	if err := convert.Store(ctx, copied, m.Plan, nil, hclog.NewNullLogger()); err != nil {
		return err
	}
	// A migration cannot be replayed from the ledger, so later replays start at this base.
	_, err = copied.MakeBase(ctx, m.now)
	return err
}
