package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pace"
	"github.com/tridentd/tridentd/internal/base/reuse"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/notice"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Supervisor runs one pipeline in the background. Its fields do not change after Start, and each part synchronizes
// itself, so its methods are safe for concurrent use.
type Supervisor struct {
	cfg       Config
	log       hclog.Logger
	observers observers
	metrics   *Metrics // nil without Config.Registerer
	onlyReads bool     // see Inspect

	store    *Store
	progress *progress
	health   *health
	shutdown *shutdown
	notices  *notice.Board
	open     atomic.Pointer[[]exec.OpenWindows] // set when a bounded run has caught up
	paused   atomic.Bool
	pacer    pace.Pacer
	feed     feed
	readers  readers
	sizes    stateSizes
	trimmer  *trimmer
	saver    *saver      // nil if no savepoints are scheduled
	member   *membership // nil without a cluster

	failedViews failedViews
	monitor     monitor.Monitor
	slow        slowness

	version   atomic.Pointer[version]
	reloads   *reloads
	changes   *reconcile.Controller
	starting  atomic.Pointer[starting] // nil unless a term runs the previous version
	holding   sync.Mutex               // orders the calls of holdWithdrawn
	freshness *freshness
	conns     reuse.Pool // the connections through which a standby queries the sources
	drift     driftCache
	// baseline is the stored version that the run has seen first, until the store takes the run's own version.
	baseline atomic.Pointer[storedVersion]
	// postedBytes counts the bytes of the bodies of all running posts.
	postedBytes atomic.Int64
}

// newSupervisor returns a supervisor that has opened nothing yet.
func newSupervisor(cfg Config) *Supervisor {
	s := &Supervisor{
		cfg: cfg, log: cfg.Logger.With("pipeline", cfg.Plan.Name),
		progress: newProgress(), shutdown: newShutdown(), reloads: newReloads(),
	}
	s.paused.Store(cfg.OnlyDeletes)
	s.changes = reconcile.New(s.log, cfg.Standby || cfg.Plan.Journal != nil)
	s.version.Store(s.newVersion(cfg.Plan))
	s.freshness = newFreshness(s)
	role := Sole
	if s.OpensLate() {
		role = Standby
	}
	s.health = newHealth(role)
	s.notices = notice.New(notice.Config{
		Plan: cfg.Plan, Logger: s.log, Now: time.Now, Bounded: cfg.UntilCaughtUp, Locate: s.locate,
		LateRemedies: s.lateRemedies,
	})
	s.store = newStore(&s.cfg, s.log)
	s.trimmer = &trimmer{plan: func() *plan.Plan { return s.Plan() }, input: s.heldInput, store: s.store, log: s.log}
	return s
}

// Start opens the store, unless OpensLate, and starts the run. Cancelling ctx has the effect of Drain.
func Start(ctx context.Context, cfg Config) (_ *Supervisor, err error) {
	cfg.Standby = cfg.Standby || cfg.Plan.Cluster != nil
	s := newSupervisor(cfg)
	if s.saver, err = newSaver(cfg.Plan, s.store, s.log); err != nil {
		return nil, err
	}
	if cfg.Plan.Cluster != nil {
		private := compute.PrivateStates(cfg.Plan)
		s.feed.keyless, s.feed.unlisted = true, func(name string) bool { return private[name] || plan.IsEngineState(name) }
		if s.member, err = newMembership(s); err != nil {
			return nil, err
		}
	}
	if cfg.Registerer != nil {
		s.metrics = NewMetrics(cfg.Plan.Name, s.Status)
		s.metrics.run = s
		if err := s.metrics.register(cfg.Plan.Name, cfg.Registerer); err != nil {
			if s.member != nil {
				err = errors.Join(err, s.member.Close(ctx))
			}
			return nil, err
		}
		s.observers = append(s.observers, s.metrics)
	}
	if cfg.Observer != nil {
		s.observers = append(s.observers, cfg.Observer)
	}
	switch {
	case cfg.Standby && cfg.Plan.NewLock() == nil:
		err = errNoLock(cfg.Plan.Name)
	case !s.OpensLate():
		err = s.openStore(ctx, cfg.Check)
	}
	if err != nil {
		if s.metrics != nil {
			cfg.Registerer.Unregister(s.metrics)
		}
		return nil, err
	}
	go func() {
		var err error
		defer func() { s.health.end(err) }()
		defer s.notices.Close()
		defer s.followFailedViews()()
		defer s.watchSlowWork()()
		err = s.serve(ctx)
	}()
	return s, nil
}

// OpensLate reports whether the store is opened only once the process holds the lock, rather than by Start.
func (s *Supervisor) OpensLate() bool { return s.cfg.Standby || s.cfg.Plan.Journal != nil }

// Store gives access to the pipeline's database.
func (s *Supervisor) Store() *Store { return s.store }

// Drain starts a graceful shutdown and returns at once.
func (s *Supervisor) Drain() {
	s.shutdown.requested.fire()
	s.shutdown.draining.fire()
}

// Pause keeps new batches from beginning, until Resume or the loss of the lock. Batches in flight still commit.
func (s *Supervisor) Pause() {
	if !s.paused.Swap(true) {
		s.log.Info("paused")
	}
}

// Paused reports whether Pause is in effect, in this process or in the master of its cluster.
func (s *Supervisor) Paused() bool {
	return s.paused.Load() || s.member != nil && s.member.MasterPause() != nil
}

// Resume ends a pause.
func (s *Supervisor) Resume() {
	if !s.paused.Swap(false) {
		return
	}
	s.log.Info("resumed")
	if x := s.health.get().term.get().exec; x != nil {
		x.Wake()
	}
}

// Done is closed when the run has ended.
func (s *Supervisor) Done() <-chan struct{} { return s.health.done }

// Wait blocks until the run has ended, and returns the error that ended it, if any.
func (s *Supervisor) Wait() error {
	<-s.Done()
	return s.health.get().result.err
}

// WaitFor blocks until txid has committed, the run has ended or ctx is done.
func (s *Supervisor) WaitFor(ctx context.Context, txid batch.Txid) error {
	defer s.pacer.Attend()()
	for {
		at, changed := s.progress.get()
		if at.txid >= txid {
			return nil
		}
		select {
		case <-changed:
		case <-s.Done():
			if err := s.Wait(); err != nil {
				return err
			}
			return fmt.Errorf("the pipeline ended at txid %d: %w", at.txid, errEnded)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// serve runs the pipeline, under its lock if it has one.
func (s *Supervisor) serve(ctx context.Context) error {
	defer func() { go s.changes.Close() }() // in the background, because a reader may still use its connection
	// Cancellation must leave time for the batches in flight, so it becomes a drain and is not passed on.
	defer context.AfterFunc(ctx, s.Drain)()
	work, cancel := context.WithCancel(monitor.With(context.WithoutCancel(ctx), &s.monitor))
	defer cancel()
	if s.member != nil {
		return s.member.run(work)
	}
	if s.cfg.Plan.NewLock() != nil {
		return s.underLock(work)
	}
	return s.runTerm(work, nil)
}

// openStore opens the store for the next term. If check is not nil and fails, the store is closed again.
func (s *Supervisor) openStore(ctx context.Context, check func(context.Context, *pebblestate.DB) error) error {
	if err := s.guardJournal(ctx); err != nil {
		return err
	}
	var snap txstate.Snapshot
	db, err := s.promote(ctx)
	if db != nil {
		snap, err = s.store.use(ctx, db)
	} else if err == nil {
		snap, err = s.store.open(ctx)
	}
	if err != nil {
		return err
	}
	if check != nil {
		if _, err := read(s.store, func(db *pebblestate.DB) (any, error) { return nil, check(ctx, db) }); err != nil {
			return errors.Join(err, s.store.detach().Close())
		}
	}
	if open, err := s.store.current(); err == nil {
		s.takeStoredTypes(ctx, open)
	}
	if db != nil { // it has been promoted, and its watchers continue
		before, _ := s.progress.get()
		s.feed.followed(ctx, db.Store(), before.txid, snap.Txid)
	}
	s.progress.resume(&snap)
	afterOpen(s)
	return nil
}

func afterOpen(s *Supervisor) {
	s.readers.begin()
	if s.cfg.AfterOpen != nil {
		s.cfg.AfterOpen()
	}
}

func (s *Supervisor) beforeClose() {
	s.readers.end()
	s.feed.end()
	if s.cfg.BeforeClose != nil {
		s.cfg.BeforeClose()
	}
}

// retrier returns a retrier that gives up when the run drains or abandoned is closed. abandoned may be nil.
func (s *Supervisor) retrier(abandoned <-chan struct{}) retrier {
	return retrier{
		draining: s.shutdown.draining.c, abandoned: abandoned,
		health: s.health, observer: s.observers, log: s.log,
	}
}
