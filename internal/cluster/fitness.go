package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
)

const (
	// A worker gives up its slots after maxFailures consecutive failures of one task. Unless its disk has caused them,
	// they must also have lasted for failingLimit, because other workers would probably fail too.
	maxFailures  = 3
	failingLimit = time.Minute
	// A task that has not failed for this long is no longer being tried.
	staleFailure = 2 * time.Minute
	// The worker offers to work again after a pause, which doubles each time, because an attempt that fails delays
	// batches.
	offerRetryMin, offerRetryMax = 10 * time.Second, 5 * time.Minute

	// A step hangs when it has outlasted the batch timeout by hangGrace. Without a timeout, it hangs when the worker
	// has made no progress for hangLimit. That is also the limit for the operations of a store.
	hangGrace = 10 * time.Second
	hangLimit = 5 * time.Minute
	// progressEvery is the time between two checks of that progress.
	progressEvery = 10 * time.Second
)

// fitness decides whether a worker can work.
type fitness struct {
	changed chan struct{} // receives when the worker's fabric.Offer may have changed

	offering sync.Mutex // held while an offer is passed to the fabric, so that none overtakes another; taken before mu

	mu      sync.Mutex // guards the fields below; a leaf
	checked bool
	streaks map[string]streak // by task
	faults  map[string]Fault  // by task
	hung    []*Fault
}

// streak is the consecutive failures of a task.
type streak struct {
	failures    int
	since, last time.Time
}

// Fault is the reason why a worker cannot work.
type Fault struct {
	Err   error
	Since time.Time

	shared bool // other workers may fail for the same reason
}

func newFault(code batch.Code, cause error, remedy string) Fault {
	return Fault{Since: time.Now(), Err: batch.NewError(batch.Transient, code, "cluster",
		fmt.Errorf("this worker cannot work, and leaves its slots to the others if they can: %w", cause), remedy)}
}

// Checked notes that the worker's pipeline fits the stored one.
func (w *Worker) Checked() {
	f := &w.fitness
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.checked {
		f.checked = true
		signal(f.changed)
	}
}

// Attempted notes the outcome of a task that is retried until it succeeds, such as "opening the store".
func (w *Worker) Attempted(task string, err error) {
	f := &w.fitness
	f.mu.Lock()
	defer f.mu.Unlock()
	_, faulty := f.faults[task]
	if err == nil {
		delete(f.streaks, task)
		delete(f.faults, task)
		if faulty {
			signal(f.changed)
		}
		return
	}
	s := f.streaks[task]
	s.failures, s.last = s.failures+1, time.Now()
	if s.failures == 1 {
		s.since = s.last
	}
	f.streaks[task] = s
	if !faulty && s.failures >= maxFailures && (isOfDisk(err) || time.Since(s.since) >= failingLimit) {
		fault := newFault(batch.CodeOf(err), fmt.Errorf("%s: %w", task, err), remedyFault)
		fault.shared = !isOfDisk(err)
		f.faults[task] = fault
		signal(f.changed)
	}
}

// attemptedRead notes the outcome of a step that reads.
func (w *Worker) attemptedRead(err error) {
	if batch.KindOf(err) != batch.Permanent {
		w.Attempted("reading the sources", err)
	}
}

// abandoned forgets the failures of a task that have not made the worker unfit.
func (w *Worker) abandoned(task string) {
	f := &w.fitness
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, faulty := f.faults[task]; !faulty {
		delete(f.streaks, task)
	}
}

const remedyFault = "fix the cause or replace the worker; it tries again automatically"

func isOfDisk(err error) bool {
	_, ofFile := errors.AsType[*fs.PathError](err)
	return ofFile || batch.CodeOf(err) == batch.CodeStoreDamaged
}

// forgive clears the worker's faults so that it can try again, unless its disk is still broken. The streaks remain, so
// a task that has made the worker unfit does so again with its next failure.
//
// A shared fault remains if the worker has kept its slots during an outage, because it is already retrying. Otherwise
// it would appear healthy and be given the slots of the other workers.
func (w *Worker) forgive() {
	err, trying := w.cfg.CheckDisk(), w.hasSlots()
	f := &w.fitness
	f.mu.Lock()
	defer f.mu.Unlock()
	const task = "checking the disk"
	earlier, repeated := f.faults[task]
	kept := map[string]Fault{}
	for name, fault := range f.faults { // order: each fault by itself
		if trying && fault.shared && time.Since(f.streaks[name].last) < staleFailure {
			kept[name] = fault
		}
	}
	f.faults = kept
	switch {
	case err != nil && repeated:
		f.faults[task] = earlier
	case err != nil:
		f.faults[task] = newFault(batch.CodeUnavailable, err, remedyFault)
	}
}

// watch counts an operation as hanging if done is not called within a limit. extend restarts the limit.
func (w *Worker) watch(operation string, limit time.Duration) (extend, done func()) {
	f := &w.fitness
	var fault *Fault // guarded by f.mu, like ended
	ended := false
	timer := time.AfterFunc(limit, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if !ended && fault == nil {
			fault = new(newFault(batch.CodeTimeout, fmt.Errorf("%s has not returned after %s", operation, limit),
				"restart the worker; if batches need that long, raise batch.timeout or lower batch.max_records"))
			f.hung = append(f.hung, fault)
			signal(f.changed)
		}
	})
	return func() { timer.Reset(limit) }, func() {
		timer.Stop()
		f.mu.Lock()
		defer f.mu.Unlock()
		ended = true
		if fault != nil {
			f.hung = slices.DeleteFunc(f.hung, func(other *Fault) bool { return other == fault })
			signal(f.changed)
		}
	}
}

// WatchLedger counts the master as hanging if done is not called in time, after a write to its own store.
func (w *Worker) WatchLedger() (done func()) {
	return w.watchWrite("a write to the master's store")
}

// watchWrite detects a write to a store that hangs. A large write shows its progress by reading a temporary file. With
// a batch timeout a fixed limit applies instead, because later batches are retried meanwhile and access such files too.
func (w *Worker) watchWrite(operation string) (done func()) {
	if timeout := w.cfg.Plan.Batch.Timeout; timeout > 0 {
		_, done = w.watch(operation, max(timeout, hangLimit))
		return done
	}
	return w.watchProgress(operation, w.fileAccesses.Load)
}

// watchStep is watch for a step of a batch.
func (w *Worker) watchStep(operation string) (done func()) {
	if timeout := w.cfg.Plan.Batch.Timeout; timeout > 0 {
		_, done = w.watch(operation, timeout+hangGrace)
		return done
	}
	return w.watchProgress(operation, w.workDone)
}

// watchProgress counts an operation as hanging once the result of progress has not changed for hangLimit.
func (w *Worker) watchProgress(operation string, progress func() int64) (done func()) {
	extend, end := w.watch(operation, hangLimit)
	ctx, cancel := context.WithCancel(context.Background())
	checks := time.AfterFunc(progressEvery, func() { // most operations end sooner, and need no goroutine
		for last := progress(); nextTick(ctx, progressEvery); {
			if now := progress(); now != last {
				last = now
				extend()
			}
		}
	})
	return func() {
		checks.Stop()
		cancel()
		end()
	}
}

// workDone changes while any slot of the worker processes rows or temporary files. One slot's count would not do,
// because its step may be waiting for the cores that the others use.
func (w *Worker) workDone() int64 {
	sum := w.fileAccesses.Load()
	for _, work := range w.cfg.Monitor.Running() {
		for _, stage := range work.Usage() {
			sum += stage.Examined + stage.Emitted + stage.Timers
		}
	}
	return sum
}

// Hanging returns an error while an operation of a slot or of the master does not return. Only a restart is sure to end that.
func (w *Worker) Hanging() error {
	f := &w.fitness
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.hung) == 0 {
		return nil
	}
	return f.hung[0].Err
}

// Fault returns why the worker cannot work. Its Err is nil if it can.
func (w *Worker) Fault() Fault {
	_, fault := w.fitness.offer()
	return fault
}

func (f *fitness) offer() (fabric.Offer, Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var fault Fault
	if len(f.hung) > 0 {
		fault = *f.hung[0]
	}
	for _, task := range slices.Sorted(maps.Keys(f.faults)) {
		if other := f.faults[task]; fault.Err == nil || fault.shared && !other.shared {
			fault = other
		}
	}
	return fabric.Offer{Checked: f.checked, Unfit: fault.Err != nil && !fault.shared, Failing: fault.shared}, fault
}

// sendOffer tells the group whether the worker can work, and returns why it cannot.
func (w *Worker) sendOffer() Fault {
	w.fitness.offering.Lock()
	defer w.fitness.offering.Unlock()
	offer, fault := w.fitness.offer()
	w.fabric.Offer(offer)
	return fault
}

// keepOffering tells the group whether the worker can work, until ctx ends.
func (w *Worker) keepOffering(ctx context.Context) {
	var retry <-chan time.Time
	var reported Fault
	var recovered time.Time
	for backoff := offerRetryMin; ; {
		fault := w.sendOffer()
		switch {
		case fault.Err != nil && reported.Err == nil:
			w.log.Error("the worker gives up its slots if others can run them", "error", fault.Err)
			w.cfg.Failed(fault.Err)
			if time.Since(recovered) > offerRetryMax {
				backoff = offerRetryMin
			}
		case fault.Err == nil && reported.Err != nil:
			w.log.Info("the worker offers to run slots again")
			recovered = time.Now()
		}
		reported = fault
		if fault.Err != nil && retry == nil {
			retry = time.After(backoff)
		}
		select {
		case <-w.fitness.changed:
		case <-retry:
			w.forgive()
			retry = nil
			if w.Fault().Err == nil {
				backoff = delay.Next(backoff, offerRetryMin, offerRetryMax)
			}
		case <-ctx.Done():
			return
		}
	}
}
