package run

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/coordinator/runner"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/cluster"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// term is one period in which the process has the store open and processes batches.
//
// It compares the pipeline with the stored one, and applies a declared migration. Then it starts the mirrors, the
// commit gates, the sources and sinks, the background jobs and the runner, in this order. At its end it stops the
// runner and the jobs, then closes sources, sinks and mirrors concurrently, and the store last. A reload closes all
// that but the store, and starts it again with another plan.
type term struct {
	s         *Supervisor
	lease     txstate.Lease   // nil without a lock
	master    *cluster.Master // the open executor's master, or nil without a cluster. Only the term's goroutine uses it
	zones     *zoneWatch      // watches the time zones of the open executor
	retrier   retrier
	connected bool          // an executor has been open. Only the term's goroutine uses it.
	compacts  bool          // the store is to be compacted before it closes: see compact.go. Only the term's goroutine uses it.
	abandoned chan struct{} // closed by abandon
	finished  chan struct{} // closed when everything is closed; ends the term's watchers
	// undelivered is the error with which a bounded run ends, because it has caught up while a sink is held.
	undelivered error

	mu  sync.Mutex // guards now; a leaf
	now termState
}

// termState is the part of a term that other goroutines see.
type termState struct {
	mirrors mirrors
	// These four are set together when the sources are open, and cleared for a reload and when the store is detached.
	plan        *plan.Plan
	exec        *exec.Executor
	runner      *runner.Runner
	commitGates *commitGates

	reloading bool                      // batches wait for a reload
	settle    func() error              // see allowSettling; nil unless the runner of a master is running
	profile   *exec.Profile             // the executor's final profile, set when the store closes
	ends      map[batch.Partition]int64 // the offsets at which a bounded run stops; nil until they are known
	warnings  []string                  // see warnOfUnorderedChange
	fatal     failure                   // passed to abandon
	decided   bool                      // the outcome is fixed, and abandon has no effect any more
}

// get returns the term's state; the zero state for a nil term.
func (t *term) get() termState {
	if t == nil {
		return termState{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.now
}

// update applies a change atomically and returns the new state. f must only assign fields.
func (t *term) update(f func(*termState)) termState {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(&t.now)
	return t.now
}

// runTerm runs one term on the open store, and closes the store. lease is nil without a lock.
func (s *Supervisor) runTerm(ctx context.Context, lease txstate.Lease) (err error) {
	t := &term{s: s, lease: lease, abandoned: make(chan struct{}), finished: make(chan struct{})}
	t.retrier = s.retrier(t.abandoned)
	s.health.update(func(c *condition) { c.term = t })
	// leased ends when the lease is lost. Everything that writes for the pipeline uses it, so nothing is written then.
	leased, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer close(t.finished)
	if lease != nil {
		go when(lease.Lost(), t.finished, func() {
			if !s.member.superseded() {
				s.log.Error("the lock is lost: what is in flight is dropped", "error", lease.Err())
			}
			cancel(lease.Err())
		})
	}
	if s.member != nil {
		defer s.member.Lead(leased)()
		go t.handOver(leased)
	}
	defer func() { err = t.closeStore(ctx, t.outcome(err)) }()
	err = t.prepareAndRun(ctx, leased)
	return s.store.limitAdvisedReset(ctx, err)
}

// when calls f once c is closed, unless over is closed first.
func when(c, over <-chan struct{}, f func()) {
	select {
	case <-c:
		f()
	case <-over:
	}
}

// connect opens mirrors, sources and sinks, processes batches, and closes them again.
func (t *term) connect(ctx, leased context.Context) (err error) {
	s := t.s
	p := s.Plan()
	ms, err := openMirrors(leased, p, t.lease, s.log)
	if err != nil {
		return err
	}
	t.update(func(st *termState) { st.mirrors, st.ends = ms, nil })
	closed := make(chan struct{})
	defer close(closed)
	for r := range only[txstate.Recorder](ms) {
		go when(r.Broken(), closed, func() { t.abandon(r.Err()) })
	}
	g := newCommitGates(leased, t.lease, ms, s.cfg.Plan.Journal != nil)
	defer g.cut(nil)
	go g.cutAfter(s.shutdown.draining.c, t.abandoned)

	var x *exec.Executor
	defer func() {
		s.health.setClosing(err)
		_, _ = s.refreshFailedViews(context.WithoutCancel(ctx)) // for the final status; a failure leaves the previous reading
		var wg sync.WaitGroup
		defer wg.Wait()
		caughtUp := err == nil && s.open.Load() != nil
		wg.Go(func() { t.closeMirrors(leased, ms, caughtUp) })
		if x == nil {
			return
		}
		if cerr := t.closeExecutor(ctx, x); err == nil && errors.Is(cerr, sink.ErrUnfinished) {
			err = cerr
		}
	}()
	x, snap, err := t.openExecutor(leased, ms)
	if x == nil {
		return err
	}
	c := newCommitter(x, g, &s.paused, snap.Txid)
	c.member, c.zones = s.member, t.zones
	c.reloads = s.reloads
	c.repair(ms)
	r, err := runner.New(runner.Config{
		Coordinator: coordination(p), Snapshot: snap, Executor: c, Pacer: &s.pacer, Period: s.periodOf(p),
		Logger: s.log, Observe: t.observer(g, ms), StopTimeout: StopTimeout,
	})
	if err != nil {
		return err
	}
	s.progress.resume(&snap) // before Status reports the term as ready
	t.connected = true
	t.update(func(st *termState) {
		st.plan = p
		st.exec = x
		st.runner = r
		st.commitGates = g
		st.reloading = false
	})
	s.holdWithdrawn()
	s.observers.Resumed(snap.Txid)
	s.log.Info("running", "txid", uint64(snap.Txid), "epoch", uint64(snap.Epoch), "data", s.cfg.Dir)
	s.reloads.resumed()
	err = t.process(leased, x, r)
	if err == nil && isClosed(t.retrier.reloading) {
		t.suspend()
	}
	caughtUp := err == nil && s.open.Load() != nil
	next := s.reloads.next()
	isReloading := err == nil && next != nil && !t.isEnding(leased)
	if isReloading {
		isAltered := func(sink string) bool { return definition.AltersSink(leased, p, next, sink) }
		_ = t.deliverBeforeChange(leased, x, isAltered, reloadGrace) // the reload is refused if rows are left
	}
	if !isReloading || t.isEnding(leased) { // a stop may have come meanwhile
		err = cmp.Or(err, t.deliverWaiting(leased, x, caughtUp))
	}
	if err = cmp.Or(err, t.settle(leased, x, caughtUp)); t.master != nil && caughtUp && err == nil {
		t.master.Finish()
	}
	if err == nil {
		return t.undelivered
	}
	return err
}

// periodOf returns the period of a steady stream. A bounded run has only a backlog.
func (s *Supervisor) periodOf(p *plan.Plan) time.Duration {
	if s.cfg.UntilCaughtUp {
		return 0
	}
	return p.Period()
}

// openExecutor returns an executor whose sources and sinks are open. It returns nil if it fails or is interrupted.
func (t *term) openExecutor(ctx context.Context, ms mirrors) (x *exec.Executor, snap txstate.Snapshot, err error) {
	s := t.s
	cfg := exec.Config{
		Logger: s.notices.Logger(s.log), Procs: s.cfg.Procs, Build: s.cfg.Build, Now: time.Now,
		Mirrors: ms, Reopened: t.reopen, Check: s.cfg.CheckDeterminism, Bounded: s.cfg.UntilCaughtUp,
		Hooks:    exec.Hooks{OnWrites: t.written, OnCommit: t.committed, OnWaiting: t.drainIfCaughtUp},
		Delivery: s.cfg.Delivery, Skips: s.cfg.Skips,
	}
	cfg.Delivery.Deliver = true
	cfg.Delivery.RunsBatches = true
	if t.connected { // the flags for a start have had their effect
		at, _ := s.progress.get()
		cfg.Delivery.Refill, cfg.Delivery.Fresh = nil, s.cfg.Fresh && at.txid == 0
	}
	cfg.Notices = s.notices
	cfg.Pacer, cfg.Period = &s.pacer, s.periodOf(s.Plan())
	cfg.Stopping = s.shutdown.draining.c
	if s.member == nil { // in a cluster, the slots do the work
		cfg.Monitor = &s.monitor
	}
	cfg.Adopter = s.changes.Adopter(s.Plan())
	if s.cfg.Drain {
		cfg.OnDrained = s.shutdown.draining.fire
	}
	s.cfg.Memory.Bound(&cfg)
	if m := s.metrics; m != nil {
		cfg.Hooks.OnChecked, cfg.Hooks.OnPutOff = func(batch.Txid) { m.checked.Inc() }, m.putOff.Inc
	}
	guarded := false
	ok, err := t.retrier.do(ctx, "opening the sources", outageRetryMax, func(ctx context.Context) error {
		db, err := s.store.writable(ctx)
		if err != nil {
			return err
		}
		if !guarded {
			g := guard{
				mirrors: ms, dir: s.cfg.Dir, entries: s.store.Entries, savepoints: s.cfg.Plan.Savepoints.To,
				pipeline: s.cfg.Plan.Name, fresh: cfg.Delivery.Fresh, log: s.log,
				mustKeepPosted: s.cfg.Plan.TakesPosts() && !s.cfg.DiscardPosted,
			}
			if err := g.check(ctx, db); err != nil {
				return err
			}
			guarded = true
		}
		facts, err := definition.Read(ctx, db)
		if err != nil {
			return err
		}
		if cfg.Plan, err = facts.PlanToRun(s.Plan(), s.log); err != nil {
			return err
		}
		if err := cluster.CheckPlacement(db, cfg.Plan); err != nil {
			return err
		}
		if err := t.convertStore(ctx, db, cfg.Plan); err != nil {
			return err
		}
		cfg.DB = db
		cfg.Shards = db.Shards()
		cfg.PlanSum = cfg.Plan.Sum()
		if t.lease != nil {
			cfg.Epoch, cfg.Claim = t.lease.Epoch(), t.lease.Claim
		}
		if s.member != nil {
			x, t.master, snap, err = t.openAsMaster(ctx, cfg)
		} else {
			x = exec.New(cfg)
			snap, err = x.Open(ctx)
		}
		if err == nil {
			t.zones = newZoneWatch(cfg.Plan, s.cfg.AcceptZoneRules, s.store.current, s.log)
			err = t.zones.check(ctx)
		}
		if err == nil {
			err = noteOwnVersion(ctx, s, db)
		}
		if err != nil {
			_ = t.closeExecutor(context.WithoutCancel(ctx), x) // it logs the error
		}
		return err
	})
	if !ok {
		return nil, snap, err
	}
	return x, snap, nil
}

func (t *term) reopen(ctx context.Context) (*pebblestate.DB, error) {
	db, err := t.s.store.Reopen(ctx)
	t.s.member.opened(err)
	return db, err
}

// closeMirrors lets the mirrors write the last positions, and closes them. It waits for CloseGrace, or for MirrorGrace
// if the run has caught up and is not asked to stop.
func (t *term) closeMirrors(leased context.Context, ms mirrors, caughtUp bool) {
	ctx, cancel := context.WithTimeout(leased, MirrorGrace)
	defer cancel()
	ctx, cut := context.WithCancelCause(ctx)
	defer cut(nil)
	if t.lease != nil && t.lease.Err() != nil { // leased ends a moment later
		cancel()
	}
	go func() {
		if caughtUp {
			select {
			case <-t.s.shutdown.requested.c:
			case <-ctx.Done():
			}
		}
		if expires(CloseGrace, ctx.Done()) {
			cut(context.DeadlineExceeded)
		}
	}()
	ms.close(ctx, t.s.log)
}

// closeExecutor closes sources and sinks, and logs the error that it returns.
func (t *term) closeExecutor(ctx context.Context, x *exec.Executor) error {
	if t.master != nil {
		defer t.master.Close()
	}
	err := withinGrace(ctx, x.Close)
	if err != nil {
		t.s.log.Warn("a source or a sink didn't close cleanly", "error", err)
	}
	return err
}

// process runs batches and the background jobs until the runner stops.
func (t *term) process(ctx context.Context, x *exec.Executor, r *runner.Runner) (err error) {
	s := t.s
	if t.master != nil {
		defer t.allowSettling(ctx, x)()
	}
	savepoint.SweepCopies(s.cfg.Dir)
	scratch.Sweep(s.store.placeOfCopies())
	// A bounded run that catches up lets its jobs finish.
	caughtUp := func() bool {
		return s.cfg.UntilCaughtUp && err == nil && ctx.Err() == nil && isClosed(s.shutdown.draining.c) &&
			!isClosed(t.abandoned)
	}
	stopTrimming := s.trimmer.start(ctx, s.shutdown.requested.c)
	defer func() { stopTrimming(caughtUp()) }()
	stopSaving := s.saver.start(ctx, s.shutdown.requested.c)
	defer func() { stopSaving(caughtUp()) }()

	stopped := make(chan struct{})
	defer close(stopped)
	go t.forwardDrain(r, stopped)
	go when(t.retrier.reloading, stopped, r.Drain)
	if isClosed(t.abandoned) { // abandon was called before the runner existed, so it could not stop it
		r.Stop()
	}
	if s.cfg.UntilCaughtUp {
		// Query the end offsets in the background, so that an unreachable partition delays only the end of the run and
		// not its batches.
		asking, cancel := context.WithCancel(ctx)
		asked := make(chan error, 1)
		go func() {
			err := t.findEnds(asking, x)
			if err != nil {
				r.Stop()
			}
			asked <- err
		}()
		defer func() {
			cancel()
			if aerr := <-asked; aerr != nil && !errors.Is(aerr, context.Canceled) {
				err = errors.Join(aerr, err)
			}
		}()
	}
	before := s.store.committed()
	err = r.Run(ctx)
	if caughtUp() && !isClosed(s.shutdown.requested.c) {
		t.compacts = s.store.committed() > before && (before > 0 || hasChangingTable(s.Plan()))
		x.Aligner.WarnOfIncomplete()
		t.undelivered = cmp.Or(x.SuspendedView(), x.PausedStream(), x.FailingSink(ctx))
		var open []exec.OpenWindows
		open, err = x.StillOpen(ctx)
		s.open.Store(&open)
	}
	return err
}

// forwardDrain drains the runner when the run drains, and stops it if that takes longer than Config.Grace.
func (t *term) forwardDrain(r *runner.Runner, stopped <-chan struct{}) {
	select {
	case <-t.s.shutdown.draining.c:
	case <-stopped:
		return
	}
	r.Drain()
	if grace := t.s.cfg.Grace; expires(grace, stopped) {
		t.s.log.Warn("batches in flight didn't finish in time: they are dropped, and the next run repeats them",
			"grace", grace)
		r.Stop()
	}
}

// findEnds queries the sources for the offsets at which a bounded run stops.
func (t *term) findEnds(ctx context.Context, x *exec.Executor) error {
	_, err := t.retrier.do(ctx, "fetching the sources' end offsets", outageRetryMax,
		func(ctx context.Context) error {
			ends, err := x.Ends(ctx)
			if err == nil {
				t.update(func(st *termState) { st.ends = ends })
			}
			return err
		})
	t.drainIfCaughtUp()
	return err
}

func (t *term) drainIfCaughtUp() {
	if st := t.get(); st.ends != nil && st.exec != nil && st.exec.Reached(st.ends) {
		t.s.shutdown.draining.fire()
	}
}

// written is called with the write sets of each committed batch, before term.committed is called.
func (t *term) written(txid batch.Txid, sets []*state.WriteSet) {
	if m := t.s.metrics; m != nil {
		m.written(sets)
	}
	t.s.failedViews.clean.note(txid, sets, t.s.Plan().Roles())
	t.s.feed.publish(txid, sets)
}

// committed is called for each batch, in txid order, after its commit has been synced.
func (t *term) committed(e *txstate.Entry) {
	t.s.observers.Committed(e)
	t.s.notices.Committed()
	t.s.progress.commit(e)
	if t.s.log.IsDebug() {
		took := e.Took.Read + e.Took.Process + e.Took.Commit
		t.s.log.Debug("committed", "txid", uint64(e.Txid), "attempt", e.Attempt.String(),
			"records", e.Counts.Read, "took", took.Round(time.Microsecond))
	}
	t.drainIfCaughtUp()
}

// observer returns the function that forwards the coordinator's failures and attempts.
func (t *term) observer(g *commitGates, ms mirrors) func(time.Time, coordinator.Event, []coordinator.Action) {
	return func(_ time.Time, ev coordinator.Event, actions []coordinator.Action) {
		if err := coordinator.FailureOf(ev); err != nil {
			t.s.observers.Failed(err)
			if batch.KindOf(err) == batch.Permanent {
				g.cut(errCut) // the run is ending, so no batch may keep waiting at a commit gate
			}
		}
		for _, a := range actions {
			if p, ok := a.(coordinator.Process); ok { // an attempt that finds nothing to plan does not count
				t.s.observers.Begun(p.Txid, p.Attempt)
				for m := range only[txstate.Observing](ms) {
					m.Begun(p.Txid, p.Attempt)
				}
			}
		}
	}
}

// abandon ends the term with a permanent failure that belongs to no batch. Batches in flight are dropped, except for a
// commit in progress. Only the first call counts. Unlike a drain it does not end a standby's run if the lock turns out
// to be lost.
func (t *term) abandon(err error) {
	first := false
	st := t.update(func(st *termState) {
		first = !st.decided
		if first {
			st.decided = true
			st.fatal.set(err)
			close(t.abandoned)
		}
	})
	if !first {
		return
	}
	t.s.observers.Failed(err)
	if st.runner != nil {
		st.runner.Stop()
	}
}

// outcome returns the error with which the term ends, given the one with which processing stopped.
func (t *term) outcome(err error) error {
	if fatal := t.update(func(st *termState) { st.decided = true }).fatal.err; fatal != nil {
		err = errors.Join(fatal, err)
	}
	if t.lease != nil {
		if lost := t.s.lossOf(t.lease, err); lost != nil {
			return lost // the other errors are its consequences
		}
	}
	if x := t.get().exec; err != nil && x != nil && batch.KindOf(err) == batch.Permanent {
		t.s.warnOfSlots(x)
	}
	return err
}

// closeStore closes the store of a term that ends with err, and adds its own error.
func (t *term) closeStore(ctx context.Context, err error) error {
	s := t.s
	s.health.setClosing(err)
	db := s.store.detach() // first, so that Status does not take the term for one that is starting
	profile := s.Profile()
	logTotals(s.log, profile)
	t.update(func(st *termState) {
		st.exec = nil
		st.runner = nil
		st.commitGates = nil
		st.profile = &profile
		st.reloading = false
	})
	s.beforeClose()
	if db == nil {
		return err
	}
	if err == nil {
		_ = withinGrace(ctx, db.Flush) // a flush only speeds up the next start, and the store logs its failure
		t.compact(ctx, db)
	}
	return errors.Join(err, s.closeDB(db, s.shutdown.requested.c))
}

func coordination(p *plan.Plan) coordinator.Config {
	l := p.Batch
	return coordinator.Config{
		MaxPending: l.MaxPending, Interval: l.Interval, Timeout: l.Timeout,
		Retry:   batchRetry(l.Retry),
		Seed:    xxhash.Sum64String(p.Name),
		Outside: len(p.Sinks)+len(p.ExternalStates) > 0,
	}
}
