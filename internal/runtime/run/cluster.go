package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/cluster"
	"github.com/tridentd/tridentd/internal/cluster/slotdir"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// leaveGrace bounds closing a worker's slots and leaving the group.
const leaveGrace = 10 * time.Second

// membership connects a run to its cluster. Every worker waits for the journal's lock, and the worker that holds it is
// the master.
type membership struct {
	*cluster.Worker
	s       *Supervisor
	reports atomic.Pointer[Reporter] // nil until ServeReports
	// stopCopying is set while base snapshots are copied. It belongs to the goroutine that owns the follower's store.
	stopCopying func()

	mu    sync.Mutex // guards fatal; a leaf
	fatal error      // the first permanent failure of a slot
}

// newMembership prepares the worker, and lets the store read the rows of the slots. It does no I/O.
func newMembership(s *Supervisor) (_ *membership, err error) {
	m := &membership{s: s}
	host, _ := os.Hostname() // for people only
	name := cmp.Or(s.cfg.Worker, fmt.Sprintf("%s-%d", cmp.Or(host, "worker"), os.Getpid()))
	m.Worker, err = cluster.New(cluster.Config{
		Plan: s.cfg.Plan, Name: name, Store: slotOptions(&s.cfg, s.store.options), Procs: s.cfg.Procs,
		Build: s.cfg.Build, Revision: s.cfg.Revision, Dir: s.cfg.Dir, Pause: m.ownPause, Report: m.report,
		CheckDisk: func() error { return checkWritable(string(slotdir.Of(s.cfg.Dir))) },
		Limits:    s.cfg.Memory.OfWorker(),
		Notices:   s.notices, Logger: s.log, Failed: m.slotFailed, Monitor: &s.monitor,
		Stopping: func() bool { return isClosed(s.shutdown.draining.c) },
		Finished: func() {
			if s.cfg.UntilCaughtUp {
				s.shutdown.draining.fire()
			}
		},
	})
	if err != nil {
		return nil, err
	}
	s.store.options.Remote = m.Remote()
	return m, nil
}

// checkWritable creates a directory if it is missing, and a file in it.
func checkWritable(dir string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "check-")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// opened records the result of an attempt to open the master's store. It does nothing if m is nil, which is the case
// outside a cluster.
func (m *membership) opened(err error) {
	if m != nil && batch.KindOf(err) != batch.Permanent {
		m.Attempted("opening the store", err)
		if err != nil && m.Fault().Err != nil {
			m.Yield() // no term exists to yield; this matters only if no worker of this version can take over the lock
		}
	}
}

// Hanging returns an error while the run is a worker of a cluster that hangs. It does no I/O.
func (s *Supervisor) Hanging() error {
	if s.member == nil {
		return nil
	}
	return s.member.Hanging()
}

// FetchBases gives a worker of a cluster the master's base snapshots, so that replays through it cover the same batches.
// It only logs a failure, because most readers of the store need no base.
func (s *Supervisor) FetchBases(ctx context.Context) {
	if db := s.store.follower(); s.member != nil && db != nil {
		if err := s.member.FetchBases(ctx, db); err != nil && ctx.Err() == nil {
			s.log.Warn("the master's base snapshots could not be copied, so a replay may have no beginning", "error", err)
		}
	}
}

// startCopyingBases copies the master's base snapshots in the background, if the worker follows the journal. It does
// nothing if m is nil, or if the copying has begun already.
func (m *membership) startCopyingBases(ctx context.Context) {
	if m == nil || m.stopCopying != nil {
		return
	}
	if db := m.s.store.follower(); db != nil {
		m.stopCopying = m.CopyBases(ctx, db)
	}
}

// stopCopyingBases returns when the copying no longer writes to the data directory. m may be nil.
func (m *membership) stopCopyingBases() {
	if m != nil && m.stopCopying != nil {
		m.stopCopying()
		m.stopCopying = nil
	}
}

// closeDB closes a database that readers no longer get. In a cluster, it ends the reads that wait for a slot, because they
// can hold their snapshots for longer than the database waits. hurry is as for CloseBy.
func (s *Supervisor) closeDB(db *pebblestate.DB, hurry <-chan struct{}) error {
	if s.member != nil {
		resume := s.member.SuspendReads()
		defer resume()
	}
	return db.CloseBy(hurry)
}

// slotOptions derives the options of the slots' stores from those of the pipeline's.
func slotOptions(cfg *Config, whole pebblestate.Options) func(int) pebblestate.Options {
	cache, memTable := cfg.Memory.OfSlot(cfg.Plan.Cluster.Slots)
	return func(slot int) pebblestate.Options {
		o := whole
		o.Dir, o.Logger = slotdir.Of(whole.Dir).Path(slot), whole.Logger.With("slot", slot)
		o.CacheBytes = cache
		o.MaxCacheBytes = cache
		o.ResidentBytes = 0
		o.MemTableBytes = memTable
		if cfg.TuneStore != nil {
			cfg.TuneStore(&o)
		}
		return o
	}
}

// slotFailed reports the failure of a slot, and ends the run if it is permanent.
func (m *membership) slotFailed(err error) {
	s := m.s
	s.observers.Failed(err)
	if batch.KindOf(err) != batch.Permanent {
		return
	}
	m.mu.Lock()
	m.fatal = cmp.Or(m.fatal, err)
	m.mu.Unlock()
	s.health.setClosing(err)
	s.Drain()
	if r := s.health.get().term.get().runner; r != nil {
		r.Stop() // the batches in flight would wait for the slot
	}
}

// run joins the cluster, and runs a term whenever the worker is the master.
func (m *membership) run(ctx context.Context) error {
	s := m.s
	ok, err := s.retrier(nil).do(ctx, "joining the cluster", lockRetryMax, m.Join)
	if ok {
		stop := m.relayReads(ctx)
		err = s.underLock(ctx)
		stop()
	}
	if err == nil && isClosed(s.shutdown.requested.c) && !m.failed() && s.cfg.Plan.SlotSinks() != nil {
		lingering, cancel := context.WithTimeout(ctx, s.cfg.Grace+CloseGrace)
		m.Linger(lingering)
		cancel()
	}
	leaving, cancel := context.WithTimeout(ctx, leaveGrace)
	defer cancel()
	if err := m.Close(leaving); err != nil {
		s.log.Warn("the worker didn't leave the cluster cleanly", "error", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.fatal, err)
}

// Cluster returns the state of the cluster, or nil if the pipeline has none. It does no I/O.
func (s *Supervisor) Cluster() *cluster.Status {
	if s.member == nil {
		return nil
	}
	return new(s.member.Status())
}

// PauseMaster pauses or resumes the master of the run's cluster, wherever it runs. The pipeline must have a cluster.
func (s *Supervisor) PauseMaster(ctx context.Context, paused bool) error {
	return s.member.SetPaused(ctx, paused)
}

// Reporter returns a report on the master's run for another worker. The Reporter defines the values of about, except
// that the empty string requests a short summary.
type Reporter func(ctx context.Context, about string) ([]byte, error)

// ServeReports makes r answer the other workers whenever the run is the master of a cluster.
func (s *Supervisor) ServeReports(r Reporter) {
	if s.member != nil {
		s.member.reports.Store(&r)
	}
}

func (m *membership) report(ctx context.Context, about string) ([]byte, error) {
	switch about {
	case reportEnds:
		return m.s.freshness.report(ctx)
	case reportRead:
		m.s.NoteRead()
		return nil, nil
	}
	if r := m.reports.Load(); r != nil {
		return (*r)(ctx, about)
	}
	return nil, errors.New("the master serves no API")
}

// MasterSummary returns the last summary of a master in another process, or nil if there is none. It does no I/O.
func (s *Supervisor) MasterSummary() []byte {
	if s.member == nil {
		return nil
	}
	return s.member.MasterSummary()
}

// AskMaster returns a report of the master. The pipeline must have a cluster.
func (s *Supervisor) AskMaster(ctx context.Context, about string) ([]byte, error) {
	return s.member.AskMaster(ctx, about)
}

func (m *membership) setOwnPause(paused bool) {
	if paused {
		m.s.Pause()
	} else {
		m.s.Resume()
	}
}

// ownPause describes the master's pause to other workers.
func (m *membership) ownPause() *cluster.Pause {
	if !m.s.paused.Load() { // first, so that every batch that began before the pause is listed
		return nil
	}
	st := m.s.Status()
	at, _ := m.s.progress.get() // again, because a batch may have left st.InFlight after st.Txid was read
	last := cluster.Batch{Txid: at.txid, Phase: coordinator.PhaseCommitting.String()}
	if at.last != nil {
		last.Attempt = at.last.Attempt
	}
	p := &cluster.Pause{Batches: []cluster.Batch{last}}
	for _, f := range st.InFlight {
		if f.Txid > last.Txid {
			p.Batches = append(p.Batches, cluster.Batch(f))
		}
	}
	return p
}

// addMasterPause adds the batches of a paused master in another process to st.InFlight, except those that this worker
// already knows to be committed.
func (m *membership) addMasterPause(st *Status) {
	if p := m.MasterPause(); p != nil {
		for _, b := range p.Batches {
			if b.Txid > st.Txid {
				st.InFlight = append(st.InFlight, InFlight(b))
			}
		}
	}
}

// conflict is cluster.MasterConfig.Conflict.
func (t *term) conflict(ctx context.Context, err error) {
	if lease, ok := t.lease.(txstate.Confirming); !ok || lease.Confirm(ctx) == nil {
		t.abandon(err)
	}
}

// openAsMaster creates and opens an executor that runs its batches on the slots. The caller closes both results, also
// after a failure.
func (t *term) openAsMaster(ctx context.Context, cfg exec.Config) (x *exec.Executor, m *cluster.Master, snap txstate.Snapshot, err error) {
	m = t.s.member.NewMaster(cluster.MasterConfig{
		Plan:       cfg.Plan,
		DB:         t.s.store.current,
		ServeTable: func(request []byte) ([]byte, error) { return x.ServeTable(request) },
		Conflict:   t.conflict,
		SetPaused:  t.s.member.setOwnPause,
	})
	claim := cfg.Claim
	cfg.Cluster, cfg.Claim = m, func(ctx context.Context, epoch batch.Epoch) error {
		if err := claim(ctx, epoch); err != nil {
			return err
		}
		if err := m.Start(ctx, epoch); err != nil { // at once, because opening external states may read the slots
			return err
		}
		stored, known, err := cfg.DB.Plan(ctx)
		if known && stored.Sum != cfg.PlanSum { // the base snapshot at the change copies the rows of all slots
			return m.AwaitSlots(ctx, cfg.DB)
		}
		return err
	}
	cfg.AcceptsTable, cfg.Hooks.OnStore = t.s.member.AcceptsTable, t.s.member.WatchLedger
	x = exec.New(cfg)
	if snap, err = x.Open(ctx); err == nil {
		err = m.Place(ctx, t.s.cfg.Fresh)
	}
	if err == nil {
		err = exec.Settle(ctx, x, true, m.AwaitDelivery)
	}
	return x, m, snap, err
}
