// Package runner drives a coordinator.Machine in real time. It supplies the time, performs the machine's actions
// through an Executor, and reports their results.
//
// It guarantees that actions are performed in order, and that Abort is called only after every call for its batches has
// returned. It also guarantees that Run returns: after Drain once the batches in flight have ended, and after Stop
// within Config.StopTimeout, even if a call hangs.
//
// Run's goroutine determines the order of events. Each Executor call that can block runs in another goroutine, which
// does nothing else meanwhile.
//
// The runner reports new input to the machine when its pacer admits it, so that one batch takes several changes of a
// steady stream.
//
// This package is part of tridentd's implementation, not of its supported API (docs/reference/compatibility.md). Run
// pipelines with package engine.
package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/base/pace"
	"github.com/tridentd/tridentd/txstate"
)

// ErrUnknown is wrapped in an error of Executor.Commit if the write may or may not have happened.
var ErrUnknown = errors.New("outcome of the commit is unknown")

// DefaultStopTimeout is how long a stop waits for calls that don't return.
const DefaultStopTimeout = 20 * time.Second

// Executor does the work of batches. Methods that take a context return soon after it is cancelled.
type Executor interface {
	// Plan chooses the ranges of b. If recorded is true, it must use the ranges that b already has. ok is false if
	// there is nothing to do. It is called for one batch at a time, in txid order.
	Plan(ctx context.Context, b *batch.Batch, recorded bool) (ok bool, err error)
	// Record makes the ranges of a processed batch durable. It is called for one batch at a time, in txid order.
	Record(ctx context.Context, b *batch.Batch) error
	// Process computes what a planned batch changes. It is called for several batches at once.
	Process(ctx context.Context, b *batch.Batch) error
	// Commit makes consecutive batches durable. If its error doesn't wrap ErrUnknown, nothing has been written. Its
	// context is never cancelled.
	Commit(ctx context.Context, bs []*batch.Batch) error
	// Abort releases the resources of the batches, which are listed newest first. No other call for them is running.
	Abort(bs []*batch.Batch)
	// Reopen reopens the store after an unknown outcome and returns its last txid. The runner then calls Success for
	// the commit's batches up to that txid, and Abort for the others.
	Reopen(ctx context.Context) (batch.Txid, error)
	// Success reports that b has committed. It is called in txid order and must not block.
	Success(b *batch.Batch)
	// Ready receives a value when Plan may have something new.
	Ready() <-chan struct{}
}

// Timer is implemented by an Executor whose pipeline wants batches at certain times even without data.
type Timer interface {
	// Due returns the next such time, or zero if there is none. It is called at the start, after every commit and after
	// a planning that found nothing, and must not block. Once Plan has found nothing to do at a due time, Due must not
	// return that time again.
	Due() time.Time
}

// Config configures a Runner.
type Config struct {
	Coordinator coordinator.Config
	// Snapshot is the store's committed position. Its Epoch is the one that this run has claimed.
	Snapshot txstate.Snapshot
	Executor Executor
	Logger   hclog.Logger // nil: nothing is logged
	// Pacer is the one that the executor's sources and readers use. If it is nil, the runner has its own.
	Pacer *pace.Pacer
	// Period is pace.Config.Period.
	Period time.Duration
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// StopTimeout is how long a stop, or the end after a permanent failure, waits for calls that don't return.
	// 0 means DefaultStopTimeout.
	StopTimeout time.Duration
	// Observe, if not nil, is called with every event and its resulting actions, in order, before they are performed.
	// It must not block or keep the slice.
	Observe func(now time.Time, ev coordinator.Event, actions []coordinator.Action)
}

// Runner runs the batches of one pipeline.
type Runner struct {
	cfg    Config
	exec   Executor
	timer  Timer // nil if the executor does not implement Timer
	log    hclog.Logger
	pacer  *pace.Pacer
	events chan coordinator.Event
	idle   chan func() // idle goroutines receive their next job from it
	drain  chan struct{}
	stop   chan struct{}
	ended  chan struct{} // closed when Run returns: late reports are dropped

	mu      sync.Mutex
	machine *coordinator.Machine // guarded by mu
	last    *coordinator.Failure // guarded by mu
	calls   []*call              // guarded by mu; those running, in the order they began

	// The rest belongs to Run's goroutine.
	flights map[batch.Txid]*flight
	aborted chan struct{} // closed when the latest Abort is done; nil before the first
	tick    *time.Timer
	pause   *time.Timer // ends the wait that the pacer has asked for
	paused  bool        // new input need not be noticed before that
	busy    bool        // a planned batch is in flight
	limit   *time.Timer // enforces Config.StopTimeout; it runs once bounded is set
	bounded bool
	warned  *coordinator.Failure
	err     error
	done    bool
	// clockBehind says that reportClock has warned, and the clock has not caught up since.
	clockBehind bool
}

// flight is one attempt of a batch from its beginning to its commit or abort.
type flight struct {
	id     coordinator.ID
	b      *batch.Batch
	ctx    context.Context
	cancel context.CancelFunc
	calls  sync.WaitGroup
}

// New returns a runner; Run starts it. It fails if the configuration is not valid.
func New(cfg Config) (*Runner, error) {
	m, err := coordinator.New(cfg.Coordinator)
	if err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.StopTimeout <= 0 {
		cfg.StopTimeout = DefaultStopTimeout
	}
	r := &Runner{
		cfg: cfg, exec: cfg.Executor, log: cfg.Logger, machine: m,
		pacer:   cmp.Or(cfg.Pacer, new(pace.Pacer)),
		events:  make(chan coordinator.Event, 64),
		idle:    make(chan func()),
		drain:   make(chan struct{}, 1),
		stop:    make(chan struct{}, 1),
		ended:   make(chan struct{}),
		flights: map[batch.Txid]*flight{},
	}
	r.timer, _ = cfg.Executor.(Timer)
	return r, nil
}

// Drain asks Run to finish what is in flight and to return. It doesn't wait.
func (r *Runner) Drain() { signal(r.drain) }

// Stop asks Run to drop what has not reached its commit and to return. It doesn't wait.
func (r *Runner) Stop() { signal(r.stop) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run processes batches until Drain, Stop, the end of ctx (which means Stop) or a permanent failure, which it
// returns. It may be called once.
func (r *Runner) Run(ctx context.Context) error {
	defer close(r.ended)
	r.tick = newTimer()
	r.pause = newTimer()
	r.limit = newTimer()
	defer r.tick.Stop()
	defer r.pause.Stop()
	defer r.limit.Stop()
	defer func() {
		for _, f := range r.flights { // the order of cancellation does not matter
			f.cancel()
		}
	}()
	paced := r.pacer.Begin(pace.Config{Period: r.cfg.Period, Interval: r.cfg.Coordinator.Interval})
	defer r.pacer.End()
	ended := ctx.Done()
	s := r.cfg.Snapshot
	start := coordinator.Start{Txid: s.Txid, Time: s.Time, Epoch: s.Epoch}
	for _, e := range s.Recorded {
		start.Recorded = append(start.Recorded, batchOf(e))
	}
	r.step(start)
	r.updateDue()
	for stopping := false; !r.done; {
		ready := r.exec.Ready()
		if r.paused {
			ready = nil // further input need not wake this goroutine
		}
		select {
		case ev := <-r.events:
			r.step(ev)
			if mayChangeDue(ev) {
				r.updateDue()
			}
		case <-ready:
			r.pace(true)
		case <-r.pause.C:
			r.pace(false)
		case <-paced:
			r.pace(false)
		case <-r.tick.C:
			r.step(coordinator.Tick{})
		case <-r.drain:
			r.step(coordinator.Drain{})
		case <-r.stop:
			r.step(coordinator.Stop{})
			if !stopping {
				stopping, r.bounded = true, true
				r.limit.Reset(r.cfg.StopTimeout)
			}
		case <-ended:
			ended = nil
			r.Stop()
		case <-r.limit.C:
			if stopping {
				return r.stopTimeoutError()
			}
			r.Stop() // draining after a permanent failure takes too long
		}
	}
	return r.err
}

// pace reports new input to the machine if the pacer admits it, and arranges its own next call.
func (r *Runner) pace(arrived bool) {
	select {
	case <-r.exec.Ready():
		arrived = true
	default:
	}
	v := r.pacer.Step(arrived, r.busy)
	r.paused = !v.Listen
	if v.Wait > 0 {
		r.pause.Reset(v.Wait)
	} else {
		r.pause.Stop()
	}
	if v.Admit {
		r.step(coordinator.DataReady{})
	}
}

// newTimer returns a timer that is not running.
func newTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

func batchOf(e txstate.Entry) batch.Batch {
	b := batch.Batch{
		Txid: e.Txid, Attempt: e.Attempt, Time: e.Time, Seed: e.Seed, Idle: e.Idle, Joined: e.Joined, Drain: e.Drain,
		Advanced: e.Advanced, HeldClocks: e.HeldClocks, HeldWatermarks: e.HeldWatermarks, Active: e.Active,
		ReadThrough: e.ReadThrough,
	}
	for _, re := range e.Ranges {
		b.Ranges = append(b.Ranges, re.Range)
	}
	return b
}

func recordsOf(b *batch.Batch) (records int64) {
	for _, r := range b.Ranges {
		records += r.End - r.Start
	}
	return records
}

// mayChangeDue reports whether Timer.Due may have changed with ev. That is so if batches may have committed, or if a
// planning found nothing.
func mayChangeDue(ev coordinator.Event) bool {
	switch ev := ev.(type) {
	case coordinator.Committed, coordinator.Reopened:
		return true
	case coordinator.Planned:
		return !ev.OK
	default:
		return false
	}
}

func (r *Runner) updateDue() {
	if r.timer == nil || r.done {
		return
	}
	r.step(coordinator.Due{At: r.timer.Due()})
}

// step passes an event to the machine and performs the resulting actions.
func (r *Runner) step(ev coordinator.Event) {
	now := r.cfg.Now()
	r.mu.Lock()
	actions := r.machine.Step(now, ev)
	stats := r.machine.Stats()
	if stats.Failing != nil {
		r.last = stats.Failing
	}
	r.mu.Unlock()
	if r.cfg.Observe != nil {
		r.cfg.Observe(now, ev, actions)
	}
	r.report(ev, stats)
	r.busy = len(stats.InFlight) > 0 && stats.InFlight[0].Phase > coordinator.PhasePlanning
	if stats.Cause != nil && !r.bounded {
		r.bounded = true
		r.limit.Reset(r.cfg.StopTimeout)
	}
	for _, a := range actions {
		r.perform(now, a)
	}
}

// report logs each new failure, and the recovery from it.
func (r *Runner) report(ev coordinator.Event, st coordinator.Stats) {
	f := st.Failing
	switch {
	case f == nil && r.warned != nil:
		if st.Committed >= r.warned.Txid {
			r.log.Info("recovered", "txid", uint64(r.warned.Txid), "failures", r.warned.Failures)
		}
		r.warned = nil
	case f != nil && (r.warned == nil || f.ID != r.warned.ID || f.Failures != r.warned.Failures):
		r.warned = f
		args := []any{
			"txid", uint64(f.Txid), "attempt", f.Attempt.String(), "phase", f.Phase.String(), "kind", f.Kind.String(), "code", string(f.Code),
			"failures", f.Failures, "error", f.Err,
		}
		if st.Mode == "running" {
			if !st.BackoffUntil.IsZero() {
				args = append(args, "retry_in", st.BackoffUntil.Sub(f.At).String())
			}
			r.log.Warn("batch failed and will be retried", args...)
		} else {
			r.log.Error("batch failed", args...)
		}
	}
	if e, ok := ev.(coordinator.CommitUnknown); ok {
		r.log.Error("the outcome of a commit is unknown", "txid", uint64(e.Txid), "error", e.Err)
	}
}

// clockTolerance is how far the clock may be behind the last batch without a warning.
const clockTolerance = 5 * time.Second

// reportClock warns when the timestamps of batches begin to stand still because the clock has been set back.
func (r *Runner) reportClock(now, stamp time.Time) {
	switch behind := stamp.Sub(now); {
	case behind <= 0:
		r.clockBehind = false
	case behind > clockTolerance && !r.clockBehind:
		r.clockBehind = true
		r.log.Warn("the clock is behind the last batch, so now() stands still until the clock has caught up",
			"last_batch", stamp.Format(time.RFC3339), "behind", behind.Round(time.Second).String())
	}
}

// longestSleep limits each wait for a tick. A timer does not notice when the clock is set or the host is suspended, so
// the runner must read the clock regularly. If a tick comes early, the coordinator requests it again.
const longestSleep = time.Second

func (r *Runner) perform(now time.Time, a coordinator.Action) {
	switch a := a.(type) {
	case coordinator.Begin:
		if !a.Recorded {
			r.reportClock(now, a.Batch.Time)
		}
		r.begin(a)
	case coordinator.Process:
		f := r.flight(a.ID)
		r.pacer.Started(recordsOf(f.b))
		r.call("process", f, func() coordinator.Event {
			began := r.cfg.Now()
			if err := r.exec.Process(f.ctx, f.b); err != nil {
				return coordinator.Failed{ID: a.ID, Err: err}
			}
			r.pacer.Processed(r.cfg.Now().Sub(began))
			return coordinator.Processed{ID: a.ID}
		})
	case coordinator.Record:
		f := r.flight(a.ID)
		r.call("record", f, func() coordinator.Event {
			if err := r.exec.Record(f.ctx, f.b); err != nil {
				return coordinator.Failed{ID: a.ID, Err: err}
			}
			return coordinator.Recorded{ID: a.ID}
		})
	case coordinator.Commit:
		r.commit(a)
	case coordinator.Abort:
		r.abort(a)
	case coordinator.Success:
		f := r.flight(a.ID)
		delete(r.flights, a.Txid)
		f.cancel()
		r.exec.Success(f.b)
		if r.log.IsDebug() {
			r.log.Debug("batch committed", "txid", uint64(a.Txid), "attempt", a.Attempt.String())
		}
	case coordinator.Reopen:
		r.reopen(a)
	case coordinator.SetTimer:
		if a.At.IsZero() {
			r.tick.Stop()
		} else {
			r.tick.Reset(min(a.At.Sub(now), longestSleep))
		}
	case coordinator.Stopped:
		r.done, r.err = true, a.Err
	}
}

func (r *Runner) flight(id coordinator.ID) *flight {
	f := r.flights[id.Txid]
	if f == nil || f.id != id {
		panic(fmt.Sprintf("runner: %s is not in flight", id))
	}
	return f
}

func (r *Runner) begin(a coordinator.Begin) {
	b := a.Batch
	if empty := r.flights[b.Txid]; empty != nil { // its planning found nothing
		empty.cancel()
	}
	id := coordinator.ID{Txid: b.Txid, Attempt: b.Attempt}
	f := &flight{id: id, b: &b}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	r.flights[b.Txid] = f
	r.call("plan", f, func() coordinator.Event {
		ok, err := r.exec.Plan(f.ctx, f.b, a.Recorded)
		if err != nil {
			return coordinator.Failed{ID: id, Err: err}
		}
		return coordinator.Planned{
			ID: id, Plan: a.Plan, OK: ok, Ranges: b.Ranges, Idle: b.Idle, Joined: b.Joined, Drain: b.Drain,
			Advanced: b.Advanced, HeldClocks: b.HeldClocks, HeldWatermarks: b.HeldWatermarks, Active: b.Active,
			ReadThrough: b.ReadThrough,
		}
	})
}

func (r *Runner) commit(a coordinator.Commit) {
	fs := make([]*flight, len(a.Batches))
	bs := make([]*batch.Batch, len(a.Batches))
	for i, id := range a.Batches {
		fs[i] = r.flight(id)
		bs[i] = fs[i].b
	}
	last := a.Batches[len(a.Batches)-1]
	r.spawn("commit", fs, func() coordinator.Event {
		err := r.exec.Commit(context.Background(), bs)
		switch {
		case err == nil:
			return coordinator.Committed{ID: last}
		case errors.Is(err, ErrUnknown):
			return coordinator.CommitUnknown{ID: last, Err: err}
		default:
			return coordinator.Failed{ID: last, Err: err}
		}
	})
}

// abort cancels the calls of the batches. In the background, it waits for those calls and for the previous abort, and
// then calls Executor.Abort.
func (r *Runner) abort(a coordinator.Abort) {
	fs := make([]*flight, len(a.Batches))
	bs := make([]*batch.Batch, len(a.Batches))
	for i, id := range a.Batches {
		fs[i] = r.flight(id)
		bs[i] = fs[i].b
		fs[i].cancel()
		delete(r.flights, id.Txid)
	}
	before := r.aborted
	done := make(chan struct{})
	r.aborted = done
	go func() {
		defer close(done)
		for _, f := range fs {
			f.calls.Wait()
		}
		if before != nil {
			<-before
		}
		select {
		case <-r.ended: // the stop has timed out and Run has returned, so the executor must not be called
			return
		default:
		}
		r.exec.Abort(bs)
		r.send(coordinator.Aborted{Abort: a.Abort})
	}()
}

func (r *Runner) reopen(a coordinator.Reopen) {
	r.spawn("reopen", nil, func() coordinator.Event {
		txid, err := r.exec.Reopen(context.Background())
		if err != nil {
			return coordinator.ReopenFailed{Reopen: a.Reopen, Err: err}
		}
		return coordinator.Reopened{Reopen: a.Reopen, Txid: txid}
	})
}

func (r *Runner) call(op string, f *flight, fn func() coordinator.Event) {
	r.spawn(op, []*flight{f}, fn)
}

// spawn runs fn in an idle goroutine or a new one, as a call for the flights, and sends the event that it returns.
func (r *Runner) spawn(op string, fs []*flight, fn func() coordinator.Event) {
	c := &call{op: op, flights: fs, since: r.cfg.Now()}
	for _, f := range fs {
		f.calls.Add(1)
	}
	r.mu.Lock()
	r.calls = append(r.calls, c)
	r.mu.Unlock()
	job := func() {
		ev := fn()
		r.mu.Lock()
		r.calls = slices.DeleteFunc(r.calls, func(d *call) bool { return d == c })
		r.mu.Unlock()
		for _, f := range fs {
			f.calls.Done()
		}
		r.send(ev)
	}
	select {
	case r.idle <- job:
	default:
		go r.work(job)
	}
}

// work runs job, and then further jobs until Run returns. Goroutines are reused because growing a new stack takes
// longer than a small batch does.
func (r *Runner) work(job func()) {
	for {
		job()
		select {
		case job = <-r.idle:
		case <-r.ended:
			return
		}
	}
}

func (r *Runner) send(ev coordinator.Event) {
	select {
	case r.events <- ev:
	case <-r.ended:
	}
}

// stopTimeoutError returns the error of a stop that has timed out. It lists the calls that are still running.
func (r *Runner) stopTimeoutError() error {
	now := r.cfg.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	var calls []string
	for _, c := range r.calls {
		calls = append(calls, strings.TrimSpace(fmt.Sprintf("%s %s (for %s)", c.op, c.batches(), now.Sub(c.since).Round(time.Millisecond))))
	}
	what := strings.Join(calls, "; ")
	if what == "" {
		what = "the abort of batches"
	}
	err := batch.NewError(batch.Transient, batch.CodeTimeout, "stop",
		fmt.Errorf("after %s still running: %s", r.cfg.StopTimeout, what),
		"uncommitted batches are retried at the next start; find out what hangs")
	if cause := r.machine.Stats().Cause; cause != nil {
		return errors.Join(cause, err)
	}
	return err
}
