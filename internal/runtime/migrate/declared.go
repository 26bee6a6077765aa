package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// AtStart reports whether a start of p first migrates db, as its declared migration or its AutoMigration asks. Otherwise
// it returns the error with which that start refuses db, as far as that is known without reading any record. It writes
// nothing. No batch may run.
func AtStart(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (migrates bool, err error) {
	_, migrates, err = Options{Stopped: true}.atStart(ctx, p, db)
	return migrates, err
}

// AtTakeover is AtStart for a store to which the previous version still commits. If it passes p, so does AtStart later,
// whatever rows wait by then.
func AtTakeover(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (migrates bool, err error) {
	_, migrates, err = Options{}.atStart(ctx, p, db)
	return migrates, err
}

// atStart implements AtStart. It also returns the resolution, if it has got as far as that.
func (o Options) atStart(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (_ *resolution, migrates bool, _ error) {
	if err := definition.CheckRevision(ctx, db, p); err != nil {
		return nil, false, err
	}
	declared, err := definition.Pending(ctx, db, p)
	if err != nil {
		return nil, false, err
	}
	if !declared {
		edited, err := followsEdit(ctx, p, db)
		if err != nil {
			return nil, false, err
		}
		if !edited {
			return o.healsAtStart(ctx, p, db)
		}
	}
	o.Automatic = p.AutoMigration
	r, err := o.check(ctx, p, db)
	if err != nil || declared {
		return r, declared, err
	}
	return r, slices.ContainsFunc(r.Steps, func(s plandiff.Step) bool { return !s.ByItself() }), nil
}

// healsAtStart implements atStart for a pipeline that requests no migration. A migration is still needed if the store
// has outlived plans to replace, or values to rewrite.
func (o Options) healsAtStart(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, bool, error) {
	r, err := o.unmigrated(ctx, p, db)
	if err != nil {
		return r, false, err
	}
	if reshapes, err := definition.Reshapes(ctx, db, p); reshapes || err != nil {
		return r, reshapes, err
	}
	healing, err := definition.HealingOf(ctx, db, p)
	return r, healing == definition.HealNow, err
}

// CheckUnmigrated returns the error with which a run of p would refuse a stopped store, unless a migration comes first.
func CheckUnmigrated(ctx context.Context, p *plan.Plan, db *pebblestate.DB) error {
	_, err := Options{Stopped: true}.unmigrated(ctx, p, db)
	return err
}

// unmigrated resolves the change that a start makes without a migration, and returns its refusal as an error. The
// resolution is nil if the store has no commit.
func (o Options) unmigrated(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	c, resolved, err := definition.Unmigrated(ctx, db, p)
	if err != nil || c == nil {
		return nil, err
	}
	o.ofRun = true
	o.surveyor = cmp.Or(o.surveyor, new(surveyor))
	r := &resolution{Resolution: resolved, change: c, options: o, fills: new(fillplan.Plan)}
	if len(r.Differences) == 0 {
		return r, nil
	}
	if err := r.assess(ctx, db); err != nil || r.refusal == nil {
		return r, err
	}
	c.Survey = o.surveyor.survey(ctx, db)
	r.advise(ctx, p, db)
	return r, r.refusal
}

// followsEdit reports whether p migrates automatically, and is not the pipeline that has committed to db.
func followsEdit(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (bool, error) {
	if !p.AutoMigration {
		return false, nil
	}
	return definition.Differs(ctx, db, p)
}

// check returns the resolution of a run's migration, and the reason why it does not fit db, if there is one.
func (o Options) check(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	o.ofRun = true
	r, err := o.decide(ctx, p, db)
	switch {
	case err != nil:
		return nil, misfit(p, err)
	case r.declared && p.Journal != nil && p.Savepoints.To == "" && losesRows(p.Migration):
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the migration %s replaces rows that cannot be computed again, and its savepoint would be lost with this "+
				"process's disk", p.Migration.Name),
			"set savepoints.to to a bucket or a lasting volume")
	case r.refusal != nil:
		return r, r.refusal
	}
	return r, nil
}

// losesRows reports whether a migration deletes values of which only its savepoint has a copy.
func losesRows(m *plan.Migration) bool {
	return len(m.Drop)+len(m.DropFields)+len(m.StartEmpty) > 0 || m.FromInput
}

// misfit turns a usage error of the declared decisions into one that stops a run.
func misfit(p *plan.Plan, err error) error {
	if _, coded := errors.AsType[*batch.Error](err); coded || !usage.Is(err) {
		return err
	}
	if p.Migration == nil {
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open", err,
			remedy.OrStartOver(phrase.Of("undo the change, or stop the pipeline and pass that decision to %s", cmdline.Migrate)))
	}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		fmt.Errorf("the migration %s does not fit the store: %w", p.Migration.Name, err),
		phrase.Of("correct its declaration, and check it %s", cmdline.Migrate.With(cmdline.DryRun).By()))
}

// Run describes the run that migrates its own store.
type Run struct {
	Plan        *plan.Plan
	DB          *pebblestate.DB // the whole store, open in Dir
	Dir         string
	MemoryLimit int64
	Logger      hclog.Logger
	// Progress is called with a short description of the current step. It does not block.
	Progress func(text string)
	// Reconnected names the sinks whose settings a reload changes. The stored definition lacks their addresses.
	Reconnected []string
	// TakesOver says that the process has replaced the old version, which therefore cannot continue after a refusal.
	TakesOver bool
}

// migration returns the migration of a run. Its target has no swap.
func (d Run) migration(o Options) *migration {
	t := &Target{Plan: d.Plan, Root: filepath.Dir(d.Dir), Dir: d.Dir, MemoryLimit: d.MemoryLimit}
	t.Notify = func(text string) { d.Logger.Info(text) }
	t.warn = func(text string) { d.Logger.Warn(text) }
	o.Progress = replayProgress(d.Progress)
	return &migration{Target: t, o: o, db: d.DB, step: d.Progress, repeats: true, reconnected: d.Reconnected, takesOver: d.TakesOver}
}

// Staged is a migrated store next to the data directory.
type Staged struct {
	Result

	target *Target
	swap   *dirswap.Swap
}

// Stage is like the function Stage, for the migration at a start. A repeated call reuses the savepoint.
func (d Run) Stage(ctx context.Context) (_ Staged, err error) {
	m := d.migration(Options{Automatic: d.Plan.AutoMigration, Stopped: true})
	if m.swap, err = dirswap.New(d.Dir, m.notef); err != nil {
		return Staged{}, err
	}
	m.Dir = m.swap.Dir()
	result, err := m.prepare(ctx)
	if err != nil {
		return Staged{}, misfit(d.Plan, err)
	}
	return Staged{Result: result, target: m.Target, swap: m.swap}, nil
}

// Dir returns the directory of the migrated store.
func (s Staged) Dir() string { return s.swap.Staging() }

// Install makes the migrated store the data directory. The store there must be closed.
func (s Staged) Install(ctx context.Context) error {
	err := s.swap.Begin(ctx, true)
	if err == nil {
		err = Install(s.target, s.swap)
	}
	return errors.Join(err, s.swap.Unlock())
}

// replayProgress reports how many batches a replay has rerun.
func replayProgress(report func(text string)) replay.Progress {
	return func(o *replay.Options) (stop func()) {
		var total, done atomic.Int64
		o.Begins = func(batches int64) { total.Add(batches) }
		o.Committed = func(*txstate.Entry) {
			report(fmt.Sprintf("%s of %s batches rerun", humanize.Int(done.Add(1)), humanize.Int(total.Load())))
		}
		return func() {}
	}
}
