package outbox

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

const (
	// capacityInReleases is the size of a full outbox, as a multiple of sink.Pace.Bytes. It has room for the next
	// release while one is being written.
	capacityInReleases = 2
	// maxBackoff is the longest pause after a release has failed.
	maxBackoff = 10 * time.Second
)

// Destination is where a Releaser releases output to. It is called by one goroutine at a time.
type Destination interface {
	// LastTxid returns the last txid that the destination has. It fails unless the outbox continues from there.
	LastTxid(ctx context.Context) (batch.Txid, error)
	// Write commits an output. After an error, LastTxid determines the outcome.
	Write(ctx context.Context, out *sink.Output) error
	// Maintain does a limited amount of the work that a Write has left, and reports whether more remains.
	Maintain(ctx context.Context) (hasMore bool)
}

// Releaser decides when the output in a Box is released. It is safe for concurrent use.
type Releaser struct {
	box  *Box
	pace sink.Pace
	to   Destination
	log  hclog.Logger

	destinationLock chan struct{} // it can be awaited with a context
	interrupt       chan struct{} // cancels the maintenance that is in progress
	wake            chan struct{}
	failure         atomic.Pointer[error]

	needsMaintenance atomic.Bool // it is set only while the lock is held

	cancel     context.CancelFunc
	background sync.WaitGroup
}

// NewReleaser returns a releaser that releases nothing by itself until Start is called.
func NewReleaser(box *Box, pace sink.Pace, to Destination, log hclog.Logger) *Releaser {
	pace.Bytes = cmp.Or(pace.Bytes, sink.DefaultPaceBytes)
	return &Releaser{
		box: box, pace: pace, to: to, log: log,
		destinationLock: make(chan struct{}, 1), interrupt: make(chan struct{}), wake: make(chan struct{}, 1), cancel: func() {},
	}
}

// Start releases output in the background whenever it is due, and maintains the destination between releases, until Stop
// is called. It retries after any error, and leaves it to the caller to stop for a permanent Failure.
func (r *Releaser) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.background.Go(func() { r.run(ctx) })
}

// Stop interrupts the work that Start has begun, and waits for its end.
func (r *Releaser) Stop() {
	r.cancel()
	r.background.Wait()
}

// Wake says that a batch may have committed.
func (r *Releaser) Wake() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// run is the background work of Start.
func (r *Releaser) run(ctx context.Context) {
	pauses := backoff.NewExponentialBackOff()
	pauses.MaxInterval = maxBackoff
	for {
		err := r.releaseWhenDue(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			r.failure.Store(nil)
			pauses.Reset()
			r.maintain(ctx)
			continue
		}
		r.failure.Store(&err)
		r.log.Warn("the sink cannot write its rows, which keep waiting in the store", "error", err)
		select {
		case <-time.After(pauses.NextBackOff()): // clock: it only delays a retry
		case <-ctx.Done():
		}
	}
}

// releaseWhenDue waits until the oldest batch is due, and releases it with those that follow it. It returns at once if
// nothing is due and the destination needs maintenance.
func (r *Releaser) releaseWhenDue(ctx context.Context) error {
	var oldest batch.Txid
	var due time.Time
	for {
		waiting, err := r.box.Waiting(ctx)
		if err != nil {
			return err
		}
		now := time.Now() // clock: no result depends on when it is released
		if waiting.first != oldest {
			oldest = waiting.first
			// If the clock has been set back, the rows still wait no longer than the interval.
			due = now.Add(r.pace.Every - max(now.Sub(waiting.Since), 0))
		}
		var timer <-chan time.Time
		if !waiting.IsEmpty() {
			if waiting.Bytes >= r.pace.Bytes || !now.Before(due) {
				return r.releaseWhile(ctx, func(s Summary) bool { return s.first == oldest })
			}
			timer = time.After(due.Sub(now)) // clock: as above
		}
		if r.needsMaintenance.Load() {
			return nil
		}
		r.failure.Store(nil)
		select {
		case <-timer:
		case <-r.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// MakeRoom returns once the outbox can take another batch. That bounds its size if the destination is slow or down.
func (r *Releaser) MakeRoom(ctx context.Context) error {
	isFull := func(s Summary) bool { return s.Bytes/capacityInReleases >= r.pace.Bytes }
	if waiting, err := r.box.Waiting(ctx); err != nil || !isFull(waiting) {
		return err
	}
	return r.releaseWhile(ctx, isFull)
}

// ReleaseAll empties the outbox as soon as possible. It interrupts any maintenance.
func (r *Releaser) ReleaseAll(ctx context.Context) error {
	for {
		select {
		case r.destinationLock <- struct{}{}:
			defer r.unlock()
			return r.releaseWhileLocked(ctx, always)
		case r.interrupt <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Finish empties the outbox, and completes the destination's maintenance.
func (r *Releaser) Finish(ctx context.Context) error {
	if err := r.releaseWhile(ctx, always); err != nil {
		return err
	}
	for r.maintain(ctx) {
	}
	return nil
}

func always(Summary) bool { return true }

func (r *Releaser) lock(ctx context.Context) error {
	select {
	case r.destinationLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *Releaser) unlock() { <-r.destinationLock }

// maintain does a step of maintenance if any is needed, and reports whether more is.
func (r *Releaser) maintain(ctx context.Context) (hasMore bool) {
	if r.lock(ctx) != nil {
		return false
	}
	defer r.unlock()
	if !r.needsMaintenance.Load() {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-r.interrupt:
			cancel()
		case <-ctx.Done():
		}
	}()
	hasMore = r.to.Maintain(ctx)
	r.needsMaintenance.Store(hasMore)
	return hasMore
}

// releaseWhile waits for the destination, and then releases output for as long as some waits and satisfies isDue.
func (r *Releaser) releaseWhile(ctx context.Context, isDue func(Summary) bool) error {
	if err := r.lock(ctx); err != nil {
		return err
	}
	defer r.unlock()
	return r.releaseWhileLocked(ctx, isDue)
}

func (r *Releaser) releaseWhileLocked(ctx context.Context, isDue func(Summary) bool) error {
	for {
		waiting, err := r.box.Waiting(ctx)
		if err != nil {
			return err
		}
		if waiting.IsEmpty() || !isDue(waiting) {
			return nil
		}
		if err := r.release(ctx, waiting); err != nil {
			return err
		}
	}
}

// release removes the oldest of the waiting batches from the outbox. It writes them first, unless an earlier attempt has.
func (r *Releaser) release(ctx context.Context, waiting Summary) error {
	r.needsMaintenance.Store(false) // maintenance is unsafe until this release is known to have succeeded
	delivered, err := r.to.LastTxid(ctx)
	if err != nil {
		return err
	}
	if delivered >= waiting.first {
		return r.box.Trim(ctx, delivered)
	}
	began := time.Now() // clock: for the log
	oldest, err := r.box.oldest(ctx, r.pace.Bytes)
	if err != nil {
		return err
	}
	out := r.box.Output(ctx, oldest)
	if err := r.to.Write(ctx, out); err != nil {
		return err
	}
	r.needsMaintenance.Store(true)
	took := time.Since(began).Round(time.Microsecond) // clock: for the log
	r.log.Debug("released", "first_txid", uint64(out.First), "txid", uint64(out.Txid), "records", out.Count, "took", took)
	return r.box.Trim(context.WithoutCancel(ctx), out.Txid) // an edit would otherwise be refused for rows that are written
}

// Status is the state of a Releaser.
type Status struct {
	Summary
	// Failure is why the release that is due has not succeeded yet, or nil.
	Failure error
}

// Failure returns Status.Failure. It does no I/O.
func (r *Releaser) Failure() error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Status describes the output that waits. If the store cannot be read, it lacks the latest batches.
func (r *Releaser) Status() Status {
	waiting, _ := r.box.Waiting(context.Background()) // batches report a failure of the store
	return Status{waiting, r.Failure()}
}
