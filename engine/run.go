package engine

import (
	"cmp"
	"context"
	"iter"
	"path/filepath"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Run runs a pipeline until ctx is cancelled, until it has caught up if o.UntilCaughtUp is set, or until a permanent
// failure, which it returns. After cancellation it finishes the batches in flight and returns nil.
func Run(ctx context.Context, p *Pipeline, o Options) error {
	h, err := Start(ctx, p, o)
	if err != nil {
		return err
	}
	err = h.Wait()
	for _, open := range h.Status().Open {
		o.withDefaults().Logger.Warn(open.String(), "pipeline", p.name)
	}
	return err
}

// Handle controls and inspects a running pipeline. Its methods are safe for concurrent use.
type Handle struct {
	forOperations

	run         *run.Supervisor
	memoryLimit int64
	schemas     []state.Schema
	sql         func() query.SQL // runs the queries of plain views, which share one set of limits
}

// forOperations holds the supervisor of a Handle, for run.Of.
type forOperations = unexported.Field

// Start opens the store and runs the pipeline in the background. It returns errors in the pipeline's definition, errors
// of opening the store, and batch.CodePlanChanged if the pipeline has changed in a way that needs a migration. If
// the store is opened late ([Handle.OpensLate]), [Handle.Wait] returns the last two kinds, as it does all other errors.
func Start(ctx context.Context, p *Pipeline, o Options) (*Handle, error) {
	pl, err := p.Plan()
	if err != nil {
		return nil, err
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	if o.CheckDeterminism > 0 { // before any reader can call a function
		pl.Probes.Install()
	}
	pl.Caller = cmdline.CallerOf(ctx)
	pl.Revision.Name, pl.Revision.WantedAt = o.deployment()
	memory := exec.NewBudget(cmp.Or(pl.Memory, o.MemoryLimit, exec.DefaultMemoryLimit()), o.CacheBytes, pl.Batch.MaxBytes)
	o.Logger = runLogger{o.Logger, pl.Speller()}
	for _, w := range p.warnings {
		o.Logger.Warn(w.Subject+": "+w.Text, "pipeline", pl.Name, "remedy", w.Remedy)
	}
	cfg := run.Config{
		Plan: pl, Dir: filepath.Join(o.DataDir, pl.Name), Build: Build(), Memory: memory, TuneStore: o.store,
		Logger: o.Logger, UntilCaughtUp: o.UntilCaughtUp, Procs: o.Procs, CheckDeterminism: o.CheckDeterminism,
		Drain: o.Drain, Grace: o.Grace, Standby: o.Standby, Worker: o.Worker, Revision: o.Revision, AcceptZoneRules: o.AcceptZoneRules,
		DiscardPosted: o.DiscardPosted,
		Delivery:      exec.Delivery{Fresh: o.Fresh, Refill: o.Refill, ApproveOverwrite: o.ApproveOverwrite},
		AfterOpen:     o.AfterOpen, BeforeClose: o.BeforeClose, Registerer: o.Registerer, Observer: o.Observer,
	}
	if cfg.Skips, err = exec.ParseSkips(pl, o.SkipRecords); err != nil {
		return nil, err
	}
	if pl.Caller.IsProgram { // a command skips this check, so that it can still serve the status of a refused run
		cfg.Check = func(ctx context.Context, db *pebblestate.DB) error {
			_, err := run.Compare(ctx, db, pl)
			return err
		}
	}
	s, err := run.Start(ctx, cfg)
	if err != nil {
		return nil, pl.Speller().Error(err)
	}
	return newHandle(s, pl, memory.Limit), nil
}

func newHandle(s *run.Supervisor, pl *plan.Plan, memoryLimit int64) *Handle {
	h := &Handle{forOperations: unexported.New(s), run: s, memoryLimit: memoryLimit, schemas: compute.SchemasOf(pl)}
	h.sql = sync.OnceValue(func() query.SQL {
		answers := h.run.ReadGate().Own()
		return query.NewSQL(answers, query.SQLOptions{Dir: h.Dir(), Memory: query.NewBudget(memoryLimit)})
	})
	return h
}

// spell words an error in the language (SQL, YAML or Go) and with the names of the running version of the pipeline.
func (h *Handle) spell(err error) error { return h.run.Plan().Speller().Error(err) }

// Wait blocks until the run has ended. It returns nil after a drain, and otherwise the error that ended the run.
func (h *Handle) Wait() error { return h.spell(h.run.Wait()) }

// Done returns a channel that is closed when the run has ended.
func (h *Handle) Done() <-chan struct{} { return h.run.Done() }

// WaitFor blocks until txid has committed. It returns an error if the run or ctx ends first.
func (h *Handle) WaitFor(ctx context.Context, txid batch.Txid) error {
	return h.spell(h.run.WaitFor(ctx, txid))
}

// WaitCaughtUp blocks until everything that the sources held when it was called has committed. A read after it sees the
// program's own earlier writes to a source. After an edit, it first waits until the store has this version of the
// pipeline. It fails if a source cannot be queried, and on a standby that has no journal or whose leader has another
// version. A worker of a cluster keeps asking its master until ctx ends.
func (h *Handle) WaitCaughtUp(ctx context.Context) error {
	err := h.run.CatchUpAsOwn(ctx)
	if err == nil {
		err = h.run.AwaitResyncs(ctx)
	}
	if failure := h.Status().Failure; err != nil && failure != nil && batch.KindOf(failure) == batch.Permanent {
		return failure // this failure is the reason why the sources are no longer read
	}
	return h.spell(err)
}

// Drain starts a graceful shutdown: the batches in flight finish and no other begins. Batches that do not finish
// within Options.Grace are dropped, and the next run repeats them.
func (h *Handle) Drain() { h.run.Drain() }

// Status reports the state of the run from memory, without querying any server.
func (h *Handle) Status() Status { return h.run.Status() }

// Dir returns the pipeline's data directory.
func (h *Handle) Dir() string { return h.run.Store().Dir() }

// MemoryLimit returns the run's memory limit in bytes, or 0 if it has none because the machine's memory is unknown.
func (h *Handle) MemoryLimit() int64 { return h.memoryLimit }

// OpensLate reports whether the store is opened only once the process leads, rather than by Start. That is the case
// with Options.Standby and with a journal (Ledger.In).
func (h *Handle) OpensLate() bool { return h.run.OpensLate() }

// Snapshot returns a view of all states as of the last committed batch. The caller closes it. Until then the
// store keeps those rows on disk, as do all slots of a cluster once one of them has been read.
func (h *Handle) Snapshot() (*pebblestate.Snapshot, error) {
	h.run.NoteRead()
	return h.run.Store().Snapshot()
}

// Positions reads the last committed txid and all source positions as of it from the store. It also works while the
// sources cannot be opened.
func (h *Handle) Positions(ctx context.Context) (txstate.Snapshot, error) {
	return h.run.Store().Positions(ctx)
}

// Entries iterates over the committed ledger entries with from <= txid <= to, in order. A to of 0 means the last.
func (h *Handle) Entries(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error] {
	return h.run.Store().Entries(ctx, from, to)
}

// Checkpoint copies the store as of the last committed batch to dir, which must not exist, and returns that batch's
// txid. Commits wait for it. If dir is on the store's device it takes milliseconds, because immutable files are shared
// through hard links.
func (h *Handle) Checkpoint(ctx context.Context, dir string) (batch.Txid, error) {
	return h.run.Store().Checkpoint(ctx, dir)
}
