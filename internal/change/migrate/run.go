package migrate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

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
func (d Run) migration(q decide.Request) *migration {
	t := &Target{Plan: d.Plan, Root: filepath.Dir(d.Dir), Dir: d.Dir, MemoryLimit: d.MemoryLimit}
	t.Notify = func(text string) { d.Logger.Info(text) }
	t.warn = func(text string) { d.Logger.Warn(text) }
	o := Options{Request: q, Progress: replayProgress(d.Progress)}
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
	m := d.migration(decide.Request{Automatic: d.Plan.AutoMigration, Stopped: true})
	if m.swap, err = dirswap.New(d.Dir, m.notef); err != nil {
		return Staged{}, err
	}
	m.Dir = m.swap.Dir()
	result, err := m.prepare(ctx)
	if err != nil {
		return Staged{}, decide.Misfit(d.Plan, err)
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
			report(fmt.Sprintf("%s of %s batches rerun", phrase.Int(done.Add(1)), phrase.Int(total.Load())))
		}
		return func() {}
	}
}
