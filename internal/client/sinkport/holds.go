package sinkport

import (
	"context"
	"errors"
	"time"
)

// ErrLocked is wrapped by the transient error of a LockLimiter that has given up waiting for a lock.
var ErrLocked = errors.New("another session holds a lock")

// LockLimiter is a sink whose destination other sessions can lock.
type LockLimiter interface {
	// LimitLockWaits makes a batch fail with ErrLocked once it has waited that long for a lock. A claim fails in the
	// same way, without waiting, while the whole table is locked.
	LimitLockWaits(limit time.Duration)
}

// Locator is a Joiner that can identify its table without a claim.
type Locator interface {
	// Address is as in Rehearser.
	Address() string
	// Locate reads what Joiner.Relation needs to report Tied. It writes nothing, and its result outlasts Close.
	Locate(ctx context.Context) error
}
