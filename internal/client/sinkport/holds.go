package sinkport

import (
	"context"
	"errors"
	"time"
)

// When a sink cannot write to its table, the runtime may put the sink on hold: batches then commit without it, so that
// the views stay current. LockLimiter lets the runtime notice that a table is locked. Locator lets it find the other
// sinks that a hold affects.

// ErrLocked means that a sink has stopped waiting for a lock in its database. The sink wraps it in a transient error.
var ErrLocked = errors.New("another session holds a lock")

// LockLimiter is a sink that can limit how long it waits for the locks of other database sessions. No batch commits
// while a sink waits, so the runtime sets a limit on each sink that it can put on hold.
type LockLimiter interface {
	// LimitLockWaits sets the limit. A write that waits longer for a lock fails with ErrLocked.
	//
	// It also makes the sink's Claim fail with ErrLocked at once if the whole table is locked. The runtime can therefore
	// retry a held sink without delaying a batch.
	LimitLockWaits(limit time.Duration)
}

// Locator is a Joiner that can look up its table without claiming it. A sink normally does that in Claim. But the
// runtime does not claim a sink that the plan omits, and still has to know whether that sink shares a table or a
// foreign key with another.
type Locator interface {
	// Address is equal for sinks that connect to the same database in the same way. It can contain a password. It is
	// the same method as Rehearser.Address.
	Address() string
	// Locate looks up the sink's table and the tables that its foreign keys refer to. It writes nothing. Afterwards
	// Joiner.Relation can report whether the sink is Tied to another, even once the sink has been closed.
	Locate(ctx context.Context) error
}
