// Package migrate adapts a store to a changed pipeline, as package decide has decided.
//
// The states that need new rows are filled where no reader sees them: from stored states upstream where those suffice, or
// else from a replay of the ledger. [Apply] switches the store to them with one write.
//
// [Reload] does that to the store of a running pipeline, and [InPlace] to that of a stopped one. [Stage] creates a
// savepoint and does it to a copy, which [Install] makes the data directory. That also works for a store of an earlier
// format. The command migrate and a start use it for a user's decisions.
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
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/upgrade/convert"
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

// Options describes the migration that a user asks for.
type Options struct {
	decide.Request

	Progress replay.Progress // may be nil

	// patience is Healing.Patience.
	patience float64
	// skipped lists the operators that have exceeded a limit in earlier attempts at the fill.
	skipped []txstate.Suspension
}

// resolution is a decision, together with the copies of tables that its fill has turned out to need.
type resolution struct {
	decide.Decision

	// beneath says that it is an upgrade beneath a recorded batch.
	beneath bool
	// copied has the tables that the fill copies from a database. loaded says that no batch needs to load them afterwards.
	copied []*plan.Received
	loaded bool
	// outdated names the copied sources whose stored rows may differ from the copy. All their readers are filled.
	outdated []string
}

// Preview compares the pipeline with the one that wrote db, and returns what Stage would do.
func Preview(ctx context.Context, t *Target, db *pebblestate.DB, o Options) (Result, error) {
	facts, err := decide.Read(ctx, db, &decide.Survey{Rereads: true})
	if err != nil {
		return Result{}, err
	}
	d, err := decide.Change(facts, t.Plan, o.Request)
	if err != nil {
		return Result{}, err
	}
	r := &resolution{Decision: *d}
	result := t.announce(d)
	if result.refusal == nil {
		result.refusal = t.warnIfUnavailable(CheckDeclarations(ctx, t.Plan, db))
	}
	if result.refusal == nil {
		result.refusal = t.warnIfUnavailable(checkExternalStates(ctx, r.Change))
	}
	if result.refusal == nil {
		result.refusal = t.previewDestinations(ctx, r)
	}
	if result.refusal != nil || o.Decides() {
		return result, nil
	}
	start, err := decide.AtStart(facts, t.Plan, o.Stopped)
	if start.Decision != nil {
		result.Offers = start.Offers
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
	// decided is what the next call of decide uses, or nil if that has to decide the change.
	decided *decide.Decision
	survey  *decide.Survey // may be nil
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
	result.Txid = r.txidAfter(last)
	err = m.swap.Stage(func(dir string) error { return m.build(ctx, dir, edits, r) })
	result.Warnings = r.Warnings // the fill may have added some
	return result, err
}

// decide resolves the change. Edits.Did is empty if no step needs a migration.
func (m *migration) decide(ctx context.Context) (Result, *resolution, Edits, error) {
	facts, err := decide.Read(ctx, m.db, m.survey)
	if err != nil {
		return Result{}, nil, Edits{}, err
	}
	upgrades, err := facts.NeedsUpgrade(m.Plan)
	if err == nil && !upgrades && !m.o.Reloading { // see checkBeneath and checkSettledForReload
		err = checkSettled(&facts.Head)
	}
	if err != nil {
		return Result{}, nil, Edits{}, err
	}
	if upgrades { // the fill would notice changed input too late to keep the rows instead
		facts.Reread()
	}
	d := m.decided
	m.decided = nil
	if d == nil {
		if d, err = decide.Change(facts, m.Plan, m.o.Request); err != nil {
			return Result{}, nil, Edits{}, err
		}
	}
	r := &resolution{Decision: *d, beneath: upgrades && len(facts.Head.Recorded) > 0}
	m.o.Request = d.Request
	m.Target = new(*m.Target)
	m.Plan = r.Change.Plan
	result, edits := m.announce(d), m.edits(r)
	if err := result.Undecided(); err != nil {
		return result, r, edits, cmdline.UsageError(err)
	}
	if r.beneath {
		if err := checkBeneath(&facts.Head, r); err != nil {
			return result, r, edits, err
		}
	}
	if !m.filled {
		if err := m.unlessOffline(CheckDeclarations(ctx, m.Plan, m.db)); err != nil {
			return result, r, edits, err
		}
		if err := m.unlessOffline(checkExternalStates(ctx, r.Change)); err != nil {
			return result, r, edits, err
		}
	}
	if m.running {
		err = m.previewDestinations(ctx, r)
	} else {
		err = m.checkDestinations(ctx, r)
	}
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
	is := r.Change.After(r.transition(r.txidAfter(last), m.now))
	copies := &r.Copies
	e := Edits{
		Plan: definition.PlanFor(m.Plan.Sum(), is), Schemas: r.Schemas, Retimed: r.Retimed,
		Rename: r.Renames(), Sources: r.SourceRenames(), Build: exec.Build(),
		Filled: copies.Filled, Drop: slices.Concat(copies.Dropped, r.Dropped()), Duplicates: r.Duplicates,
		Private: compute.PrivateStates(m.Plan), Resend: resends(r), Change: r.Plan, Beneath: r.beneath,
		Rewrites: r.Rewrites, Unsent: r.Unsent,
	}
	for _, s := range copies.Filled {
		e.Private[s.Name] = true
	}
	if r.Declared {
		e.Did = append(e.Did, plandiff.LedgerStep{Action: plandiff.ActionDeclared, Name: m.Plan.Migration.Name})
	}
	for _, name := range r.Request.AcceptLoss {
		e.Did = append(e.Did, plandiff.LedgerStep{Action: plandiff.ActionAcceptLoss, Name: name})
	}
	if r.Upgrades() {
		e.Did = append(e.Did, r.Change.UpgradeSteps()...)
	}
	schemas := compute.SchemasOf(m.Plan)
	for _, s := range r.Steps {
		if !s.ByItself() {
			e.Did = append(e.Did, s.Ledger())
		}
	}
	for _, s := range schemas {
		if r.Fills(s.Name) {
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
	e.followEngineStates(r, schemas)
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
	// The bases serve replays with the old pipeline. Without a txid of its own, the new base would collide with them.
	if !e.Beneath {
		if err := pebblestate.LinkBases(ctx, m.Dir, dir); err != nil {
			return err
		}
	}
	copied, err := pebblestate.Open(ctx, m.memory().BoundStore(pebblestate.Options{Dir: dir, Pipeline: m.Plan.Name}))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, copied.Close()) }()
	// The states that keep their rows and their names are converted first, since others may be computed from them.
	unchanged := func(name string) bool {
		return r.Keeps(r.Roles.Owner(name)) && len(e.Rename) == 0 && !r.Fills(name)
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
	if e.Beneath {
		if err := m.adoptRecorded(ctx, copied, r); err != nil {
			return err
		}
	}
	// A migration cannot be replayed from the ledger, so later replays start at this base.
	_, err = copied.MakeBase(ctx, m.now)
	return err
}

// announce returns the result of a migration that has written nothing yet.
func (t *Target) announce(d *decide.Decision) Result {
	if d.Declared {
		t.notef("the pipeline declares the migration %s, which the store has not applied yet", t.Plan.Migration.Name)
	}
	for _, found := range d.Change.Findings {
		names := plandiff.UserNames(&d.Change.Is, found.Names())
		t.notef("upgrading %s, because an earlier release %s (%s)", strings.Join(names, ", "), found.Cause, found.Step)
	}
	result := resultOf(d)
	result.Dir = t.Dir
	return result
}
