package migrate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// AtStart reports whether a start of p first migrates db, as its declared migration or its AutoMigration asks. Otherwise
// it returns the error with which that start refuses db, as far as that is known without reading any record. It writes
// nothing.
func AtStart(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (migrates bool, _ error) {
	if err := definition.CheckRevision(ctx, db, p); err != nil {
		return false, err
	}
	declared, err := definition.Pending(ctx, db, p)
	if err != nil {
		return false, err
	}
	if !declared {
		edited, err := followsEdit(ctx, p, db)
		if err != nil {
			return false, err
		}
		if !edited {
			return healsAtStart(ctx, p, db)
		}
	}
	r, err := Options{Automatic: p.AutoMigration}.check(ctx, p, db)
	if err != nil || declared {
		return declared, err
	}
	return slices.ContainsFunc(r.Steps, func(s plandiff.Step) bool { return !s.ByItself() }), nil
}

// healsAtStart implements AtStart for a pipeline that requests no migration. A migration is still needed if the store
// has outlived plans to replace, or Go values to rewrite.
func healsAtStart(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (bool, error) {
	if err := definition.Check(ctx, db, p); err != nil {
		return false, err
	}
	if reshapes, err := definition.Reshapes(ctx, db, p); reshapes || err != nil {
		return reshapes, err
	}
	healing, err := definition.HealingOf(ctx, db, p)
	return healing == definition.HealNow, err
}

// followsEdit reports whether p migrates automatically, and is not the pipeline that has committed to db.
func followsEdit(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (bool, error) {
	if !p.AutoMigration {
		return false, nil
	}
	return definition.Differs(ctx, db, p)
}

// check returns the resolution of a run's migration, or the reason why it does not fit db.
func (o Options) check(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	r, err := o.resolve(ctx, p, db)
	switch {
	case err != nil:
		return nil, misfit(p, err)
	case r.declared && p.Journal != nil && p.Savepoints.To == "" && (len(p.Migration.Drop) > 0 || p.Migration.FromInput):
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the migration %s replaces rows that cannot be computed again, and its savepoint would be lost with this "+
				"process's disk", p.Migration.Name),
			"set savepoints.to to a bucket or a lasting volume")
	case r.refusal != nil:
		return nil, r.refusal
	case r.decisions.FromInput || !r.change.NeedsInput(r.Resolution):
		return r, nil
	case r.change.Trimmed:
		return nil, r.change.Unreplayable("its first entries have been trimmed", r.decisions)
	}
	lost, err := lostInput(ctx, p, db)
	if lost != "" {
		return nil, r.change.Unreplayable(lost, r.decisions)
	}
	return r, err
}

// surveyLimit bounds the wait for the sources in lostInput.
const surveyLimit = 10 * time.Second

// lostInput describes a partition whose source has deleted the first records that the ledger refers to, or returns ""
// if there is none. The ledger must not have been trimmed. A source that does not answer is skipped, because the
// migration itself will report it.
func lostInput(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (string, error) {
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return "", err
	}
	type partition struct { // without the source, which may have been renamed
		topic  string
		number int32
	}
	began, read := map[partition]int64{}, map[batch.Txid]bool{0: true}
	for _, at := range snap.Positions {
		if read[at.Joined] {
			continue
		}
		read[at.Joined] = true
		for e, err := range db.Store().Entries(ctx, at.Joined, at.Joined) {
			if err != nil {
				return "", err
			}
			for _, r := range e.Ranges {
				if at, known := began[partition{r.Topic, r.Number}]; !e.Reset && r.Records > 0 && (!known || r.Start < at) {
					began[partition{r.Topic, r.Number}] = r.Start
				}
			}
		}
	}
	if len(began) == 0 { // no source needs to be contacted
		return "", nil
	}
	asking, cancel := context.WithTimeout(ctx, surveyLimit)
	defer cancel()
	for _, source := range exec.Survey(asking, p.Sources, snap.Positions, emitter.SurveyQuery{}) {
		for _, s := range source.Parts {
			if at, known := began[partition{s.Topic, s.Number}]; known && s.Start > at {
				return fmt.Sprintf("%s now begins at offset %d, and was read from offset %d on", s.Partition, s.Start, at), nil
			}
		}
	}
	return "", nil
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
	target *Target
	swap   *dirswap.Swap
}

// Stage is like the function Stage, for the migration at a start. A repeated call reuses the savepoint.
func (d Run) Stage(ctx context.Context) (_ Staged, err error) {
	m := d.migration(Options{Automatic: d.Plan.AutoMigration})
	if m.swap, err = dirswap.New(d.Dir, m.notef); err != nil {
		return Staged{}, err
	}
	m.Dir = m.swap.Dir()
	if _, err := m.prepare(ctx); err != nil {
		return Staged{}, misfit(d.Plan, err)
	}
	return Staged{m.Target, m.swap}, nil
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
