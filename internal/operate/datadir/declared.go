package datadir

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/txstate"
)

func init() { run.RegisterOperations(runOperations{}) }

// With returns the options with the decisions of m added.
func (o MigrateOptions) With(m *plan.Migration) MigrateOptions {
	union := func(a, b []string) []string {
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
	}
	o.Accept, o.FromInput = o.Accept || m.Accept, o.FromInput || m.FromInput
	o.RebuildAll = o.RebuildAll || slices.Contains(m.Rebuild, plan.EveryState)
	o.Rebuild = union(o.Rebuild, slices.DeleteFunc(slices.Clone(m.Rebuild), func(name string) bool { return name == plan.EveryState }))
	o.Rename, o.Backfill, o.Drop = slices.Concat(o.Rename, m.Rename), union(o.Backfill, m.Backfill), union(o.Drop, m.Drop)
	return o
}

// runOperations implements run.Operations.
type runOperations struct{}

func targetOfRun(p *plan.Plan, dir string) *Target {
	return &Target{Pipeline: engine.Wrap(released.Of(p)), Plan: p, Root: filepath.Dir(dir), Dir: dir}
}

func (runOperations) CheckMigration(ctx context.Context, p *plan.Plan, db *pebblestate.DB) error {
	r, err := MigrateOptions{}.resolve(ctx, p, db)
	switch {
	case err != nil:
		return misfit(p, err)
	case r.refusal != nil:
		return r.refusal
	case r.decisions.FromInput || !r.change.NeedsInput(r.Resolution):
		return nil
	case r.change.Trimmed:
		return r.change.Unreplayable("its first entries have been trimmed", r.decisions)
	}
	lost, err := lostInput(ctx, p, db)
	if lost != "" {
		return r.change.Unreplayable(lost, r.decisions)
	}
	return err
}

// lostInput describes a partition whose source has deleted the first records that a whole ledger has read, or returns "".
// It leaves a source that does not answer to the migration itself.
func lostInput(ctx context.Context, p *plan.Plan, db ledgerReader) (string, error) {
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
	asking, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	for _, source := range survey(asking, p.Sources, &Head{Positions: snap.Positions}, emitter.SurveyQuery{}) {
		for _, s := range source.parts {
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
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		fmt.Errorf("the migration %s does not fit the store: %w", p.Migration.Name, err),
		"correct its declaration, and check it with `tridentd migrate FILE --dry-run`")
}

func (runOperations) StageMigration(ctx context.Context, m run.Migration) (run.Staged, error) {
	t := targetOfRun(m.Plan, m.Dir)
	t.MemoryLimit = m.MemoryLimit
	t.Notify = func(text string) {
		if warning, ok := strings.CutPrefix(text, "warning: "); ok {
			m.Logger.Warn(warning)
		} else {
			m.Logger.Info(text)
		}
	}
	r, err := newReplacement(t)
	if err != nil {
		return run.Staged{}, err
	}
	job := &migration{replacement: r, o: MigrateOptions{Progress: replayProgress(m.Progress)}, db: m.DB, step: m.Progress, repeats: true}
	if _, err := job.prepare(ctx); err != nil {
		return run.Staged{}, misfit(m.Plan, err)
	}
	return run.Staged{Dir: r.staging(), Install: func(ctx context.Context) error {
		err := r.begin(ctx, true)
		if err == nil {
			err = r.installMigrated()
		}
		return errors.Join(err, r.unlock())
	}}, nil
}

// replayProgress reports how many batches a replay has rerun.
func replayProgress(report func(text string)) Progress {
	return func(o *replay.Options) (stop func()) {
		var total, done atomic.Int64
		o.Begins = func(batches int64) { total.Add(batches) }
		o.Committed = func(*txstate.Entry) {
			report(fmt.Sprintf("%s of %s batches rerun", humanize.Int(done.Add(1)), humanize.Int(total.Load())))
		}
		return func() { report("storing the recomputed states") }
	}
}

func (runOperations) ReadRunning(ctx context.Context, p *plan.Plan, dir string, f func(*pebblestate.DB) error) error {
	if !running(dir) {
		return fmt.Errorf("%w in %s", server.ErrNotRunning, dir)
	}
	return targetOfRun(p, dir).withLedgerOnce(ctx, f)
}
