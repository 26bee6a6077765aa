package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

const (
	// The master probes the slots, and broadcasts its view, every probeEvery while something changes, and otherwise
	// every idleEvery.
	probeEvery, idleEvery = time.Second, 30 * time.Second
	// silentAfter is when status stops showing an owner or a master that no longer answers. Nothing else depends on it.
	silentAfter = 4 * probeEvery
)

// MasterConfig configures a Master.
type MasterConfig struct {
	// Plan is the plan as compiled for the existing store. It can have other states than the worker's plan, which is
	// compiled for a new store.
	Plan *plan.Plan
	// DB returns the master's store, whose journal's lock the caller holds.
	DB func() (*pebblestate.DB, error)
	// ServeTable is exec.Executor.ServeTable. It is nil for a master that runs no batches.
	ServeTable func(request []byte) ([]byte, error)
	// Conflict is called regularly while a slot holds data that the ledger does not know. If the caller still has the
	// lock, the error is permanent.
	Conflict func(ctx context.Context, err error)
	// SetPaused pauses or resumes the run for another worker.
	SetPaused func(bool)
}

// Master drives a protocol.Master for one executor. It implements remote.Cluster, and is safe for concurrent use.
type Master struct {
	worker *Worker
	cfg    MasterConfig
	homes  map[string]func(key []byte) int // the result of compute.Homes for cfg.Plan
	seeder *share.Seeder
	stop   func()      // set by Start
	epoch  batch.Epoch // set by Start
	closed chan struct{}
	pauses pauseRequests
	change atomic.Pointer[Change] // set by Change.Prepare

	// carrying guards courier, and is taken before mu. It is held during writes to temporary files.
	carrying sync.Mutex
	courier  *protocol.Courier // nil before Start and after Close

	mu       sync.Mutex       // guards the fields below; a leaf
	machine  *protocol.Master // nil before Start
	attempts map[batch.Txid]batch.Attempt
	calls    map[protocol.Run]chan protocol.Completion
	last     batch.Txid    // the last committed txid
	awaited  []time.Time   // by slot: when it was sent its first unanswered probe, or zero
	arrivals []arrival     // by slot
	reported chan struct{} // receives after each report
}

// arrival is the first report of a slot's latest owner.
type arrival struct {
	owner     batch.Epoch
	committed batch.Txid // the last committed txid at that time
}

var _ remote.Colocated = (*Master)(nil)

// NewMaster returns a master that has not started.
func (w *Worker) NewMaster(cfg MasterConfig) *Master {
	homes := compute.Homes(cfg.Plan, plan.DefaultShards)
	return &Master{
		worker: w, cfg: cfg, stop: func() {}, attempts: map[batch.Txid]batch.Attempt{},
		calls: map[protocol.Run]chan protocol.Completion{}, awaited: make([]time.Time, w.slots),
		reported: make(chan struct{}, 1), closed: make(chan struct{}), homes: homes, seeder: share.NewSeeder(homes),
		arrivals: make([]arrival, w.slots),
	}
}

// Start tells the slots what the store has committed. The store and its journal must hold the epoch.
func (m *Master) Start(ctx context.Context, epoch batch.Epoch) error {
	db, err := m.cfg.DB()
	if err != nil {
		return err
	}
	committed, err := lastCommit(ctx, db)
	if err != nil {
		return err
	}
	m.epoch = epoch
	m.attempts[committed.Txid], m.last = committed.Attempt, committed.Txid
	var placement protocol.Placement
	if p := db.Placement(); m.continues(p) {
		placement = protocol.Placement{Generation: p.Generation, Seeded: p.Seeded, Delivered: p.Delivered}
	}
	stopListening, err := m.worker.post.listen(ctx, protocol.ToMaster, epoch, m)
	if err != nil {
		return err
	}
	m.carrying.Lock()
	m.courier = m.worker.newCourier(epoch, m.needsRun, m.courierFailed)
	m.carrying.Unlock()
	m.mu.Lock()
	m.machine = protocol.NewMaster(epoch, m.worker.slots, committed, placement)
	m.mu.Unlock()
	signal(m.worker.bulletin.urgent)
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var probing sync.WaitGroup
	probing.Go(func() { m.probe(ctx) })
	m.stop = func() {
		cancel()
		probing.Wait()
		stopListening()
	}
	return nil
}

func lastCommit(ctx context.Context, db placed) (protocol.Ref, error) {
	snap, err := db.Store().Load(ctx)
	if err != nil || snap.Txid == 0 {
		return protocol.Ref{}, err
	}
	for e, err := range db.Store().Entries(ctx, snap.Txid, snap.Txid) {
		return protocol.Ref{Txid: e.Txid, Attempt: e.Attempt}, err
	}
	return protocol.Ref{Txid: snap.Txid}, nil // the executor refuses a store without its last entry
}

// Close stops the master. It is called once, and not concurrently with Start.
func (m *Master) Close() {
	close(m.closed)
	m.pauses.close()
	m.stop()
	m.seeder.Close()
	m.carry(func(courier *protocol.Courier) {
		courier.Close()
		m.courier = nil
	})
}

// Finish tells the other workers that a bounded run has reached its end.
func (m *Master) Finish() { m.step((*protocol.Master).Finish) }

// step calls f with the state machine, if there is one, and then carries out what the machine requests.
func (m *Master) step(f func(*protocol.Master)) {
	m.mu.Lock()
	if m.machine == nil {
		m.mu.Unlock()
		return
	}
	f(m.machine)
	out := m.machine.Take()
	for _, done := range out.Done {
		if c := m.calls[done.Run]; c != nil {
			c <- done
			delete(m.calls, done.Run)
		}
	}
	m.mu.Unlock()
	for _, e := range out.Send {
		m.worker.post.send(e)
	}
}

func (m *Master) probe(ctx context.Context) {
	var probed time.Time
	for ok := true; ok; ok = nextTick(ctx, probeEvery) {
		var conflict error
		m.step(func(machine *protocol.Master) {
			if !m.idle() || time.Since(probed) >= idleEvery {
				probed = time.Now()
				for slot, since := range m.awaited {
					m.awaited[slot] = cmp.Or(since, probed)
				}
				machine.Probe()
			}
			conflict = machine.Conflict()
		})
		if conflict != nil {
			m.cfg.Conflict(ctx, dataLost(conflict))
		}
	}
}

// idle reports whether a probe would show nothing new. A slot's new owner reports without being probed. The caller
// holds m.mu.
func (m *Master) idle() bool {
	for slot, r := range m.machine.Reports() {
		if !m.machine.Placed(slot) || r.Applied != m.last || !m.awaited[slot].IsZero() {
			return false
		}
	}
	return len(m.calls) == 0
}

// carry calls f with the courier, if there is one.
func (m *Master) carry(f func(*protocol.Courier)) {
	m.carrying.Lock()
	defer m.carrying.Unlock()
	if m.courier != nil {
		f(m.courier)
	}
}

func (m *Master) needsRun(id protocol.Run) (ok bool) {
	m.step(func(machine *protocol.Master) { ok = machine.NeedsRun(id) })
	return ok
}

func (m *Master) courierFailed(id protocol.Run, cause error) {
	m.step(func(machine *protocol.Master) { machine.Fail(id, cause) })
}

func (m *Master) store() *pebblestate.DB {
	db, _ := m.cfg.DB() // the error only says why there is none
	return db
}

func (m *Master) receive(e protocol.Envelope) {
	var complete bool
	m.carry(func(courier *protocol.Courier) { e, complete = courier.Receive(e) })
	if !complete {
		return
	}
	m.step(func(machine *protocol.Master) {
		if r, ok := e.Message.(protocol.Report); ok {
			m.noteReport(r)
		}
		machine.Receive(e)
	})
}

// noteReport records that a slot has reported. The caller holds m.mu.
func (m *Master) noteReport(r protocol.Report) {
	m.awaited[r.Slot] = time.Time{}
	if r.Epoch > m.arrivals[r.Slot].owner {
		m.arrivals[r.Slot] = arrival{owner: r.Epoch, committed: m.last}
	}
	signal(m.reported)
}

func (m *Master) lost(cause error) { m.step(func(machine *protocol.Master) { machine.Break(cause) }) }

func (m *Master) answer(ctx context.Context, about subject, request []byte) ([]byte, error) {
	switch about {
	case askSeed:
		db, err := m.cfg.DB()
		if err != nil {
			return nil, errNotYet
		}
		return m.seeder.Serve(ctx, db, request)
	case askChange:
		return m.serveChange(request)
	case askTable:
		if m.cfg.ServeTable != nil {
			return m.cfg.ServeTable(request)
		}
	case askPause:
		if err := m.pauses.apply(request, m.cfg.SetPaused); err != nil {
			return nil, err
		}
		fallthrough
	case askStatus:
		return json.Marshal(m.worker.ownView(ctx))
	case askReport:
		return m.worker.cfg.Report(ctx, string(request))
	case askBase:
		if db, err := m.cfg.DB(); err == nil {
			return m.worker.serveBase(db, request)
		}
	case askRows, askProgress:
	}
	return nil, errNotYet
}

// slots returns what the slots have reported.
func (m *Master) slots() (all []SlotStatus) {
	m.step(func(machine *protocol.Master) {
		for slot, r := range machine.Reports() {
			status, since := statusOf(r), m.awaited[slot]
			if r.Epoch == 0 || !since.IsZero() && time.Since(since) > silentAfter {
				status.Worker, status.Phase = "", Unassigned
			}
			status.Behind = r.Applied < m.arrivals[slot].committed
			all = append(all, status)
		}
	})
	return all
}

// Owners implements remote.Cluster.
func (m *Master) Owners() (owners []string) {
	m.step(func(machine *protocol.Master) {
		for _, r := range machine.Reports() {
			owners = append(owners, r.Worker)
		}
	})
	return owners
}

// LocalSlot implements remote.Colocated.
func (m *Master) LocalSlot() (slot int, ok bool) {
	for slot := range m.worker.slots {
		if _, local := m.worker.post.lookup(slot); local != nil {
			return slot, true
		}
	}
	return 0, false
}

// Begin implements remote.Cluster.
func (m *Master) Begin(ref protocol.Ref) remote.Run {
	r := &run{master: m, ref: ref}
	m.step(func(machine *protocol.Master) {
		m.attempts[ref.Txid] = ref.Attempt
		r.id = machine.Begin(ref, protocol.Ref{Txid: ref.Txid - 1, Attempt: m.attempts[ref.Txid-1]})
	})
	return r
}

// run implements remote.Run.
type run struct {
	master *Master
	id     protocol.Run
	ref    protocol.Ref
}

func (r *run) Call(ctx context.Context, kind protocol.Kind, requests [][]byte) ([]protocol.Reply, error) {
	completed := make(chan protocol.Completion, 1)
	r.master.step(func(machine *protocol.Master) {
		r.master.calls[r.id] = completed
		machine.Call(r.id, kind, requests)
	})
	select {
	case done := <-completed:
		if errors.Is(done.Err, protocol.ErrMoved) {
			r.master.worker.log.Info("the batch is repeated", "txid", uint64(r.ref.Txid), "reason", done.Err)
			done.Err = fmt.Errorf("%w: %w", coordinator.ErrInterrupted, done.Err)
		}
		if failure, ok := errors.AsType[protocol.Failure](done.Err); ok {
			return nil, remote.DecodeError(failure.Cause)
		}
		if fileFailure(done.Err) != nil { // the master's own disk has failed
			return nil, done.Err
		}
		if done.Err != nil {
			return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "cluster", done.Err, "")
		}
		return done.Replies, nil
	case <-r.master.closed: // a batch that is amended while it commits has a context that never ends
		return nil, errors.New("this worker is no longer the master")
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (r *run) Commit() {
	r.master.step(func(machine *protocol.Master) {
		delete(r.master.attempts, r.ref.Txid-1)
		r.master.last = r.ref.Txid
		machine.Commit(r.id)
	})
	r.release()
}

func (r *run) End() {
	r.master.step(func(machine *protocol.Master) {
		delete(r.master.calls, r.id)
		machine.End(r.id)
	})
	r.release()
}

// release frees the replies.
func (r *run) release() {
	r.master.carry(func(courier *protocol.Courier) { courier.Release(r.id) })
}
