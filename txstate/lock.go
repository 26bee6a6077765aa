package txstate

import (
	"context"

	"github.com/tridentd/tridentd/batch"
)

// Observing is a Mirror that also shows the batch in progress.
type Observing interface {
	Mirror
	// Begun is called each time a batch starts. It doesn't block.
	Begun(txid batch.Txid, attempt batch.Attempt)
}

// Gate temporarily blocks commits. Examples are a mirror that must not lag far behind, and a lock whose session is in
// doubt.
type Gate interface {
	// Pass blocks until batches may be planned and committed, then returns nil. It fails when ctx is done. It returns a
	// permanent *batch.Error if this run can never commit again, or a transient one if the caller should retry.
	Pass(ctx context.Context) error
}

// Lock elects the one process that may run a pipeline.
//
// No lock check is atomic with a write to another system. The guarantee is that a leader that has lost the lock changes
// nothing outside its private directory, because external writes are conditional on the lock's epoch. It also stops
// planning and committing as soon as it can detect the loss.
type Lock interface {
	// Name identifies the lock and its location, for logs and metrics.
	Name() string
	// Acquire takes the lock. If another process holds it and wait is true, Acquire waits until ctx is done. If wait is
	// false, it fails with CodeLockHeld and names the holder.
	Acquire(ctx context.Context, wait bool) (Lease, error)
	// Holder returns the last known holder of the lock, or "" if none is known. It does no I/O.
	Holder() string
	// Close releases the lock or stops waiting for it.
	Close(ctx context.Context) error
}

// Lease is a lock that is held.
type Lease interface {
	Gate
	// Epoch is the highest epoch that any process has claimed under the lock. The run takes a higher one.
	Epoch() batch.Epoch
	// Claim writes the run's epoch under the lock, on condition that it is still held.
	Claim(ctx context.Context, epoch batch.Epoch) error
	// Lost is closed once the lock is known or must be assumed to be lost: at the latest when the session timeout has
	// passed on the local clock without a response. A brief disconnection does not close it. The lease of a Journal
	// never assumes a loss, because its writes are conditional on the lease.
	Lost() <-chan struct{}
	// Err returns the reason, with CodeLockLost, once Lost is closed.
	Err() error
	// Release releases the lock.
	Release(ctx context.Context) error
}

// Confirming is a Lease that can be revalidated on demand.
type Confirming interface {
	Lease
	// Confirm is like Pass, but waits for the response to a request sent after the call instead of relying on the
	// clock.
	Confirm(ctx context.Context) error
}

// Leased is a Mirror that can write under a lease.
type Leased interface {
	Mirror
	// Under makes the mirror write under lease. If it is called, that must be before any other method. Each write then
	// waits until the lease allows it, and none starts once the lease is lost. The mirror also has the servers reject
	// writes from a former leader that has not yet detected the loss.
	Under(lease Lease)
}
