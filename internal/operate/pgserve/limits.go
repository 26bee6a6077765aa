package pgserve

import (
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// limits bound what clients can take. README.md lists the defaults.
type limits struct {
	sessions   int
	arriving   int // connections that have not logged in
	message    int // bytes
	statements int // named prepared statements of a session
	portals    int // portals and cursors of a session
	savepoints int

	login time.Duration
	// idle is for how long a session may hold a snapshot while its client neither sends nor reads anything.
	idle time.Duration
	// readAfter limits the wait for tridentd.read_after in a session without a statement_timeout.
	readAfter     time.Duration
	recheckTokens time.Duration
	// slow is the time from which a statement is listed as slow, and its connection is watched.
	slow time.Duration

	// After freeLogins failures within a minute, each login from the same address waits for loginDelay.
	freeLogins int
	loginDelay time.Duration
}

var defaultLimits = limits{
	sessions: 256, arriving: 256, message: 4 << 20, statements: 1000, portals: 64, savepoints: 1000,
	login: 10 * time.Second, idle: time.Minute, readAfter: time.Minute, recheckTokens: time.Second / 2,
	slow: time.Second, freeLogins: 10, loginDelay: time.Second,
}

// Prepared statements and savepoints have their own budget of 1/memoryShare of the memory limit, of which one session
// may take half. Idle sessions keep them indefinitely, so they must not use the budget of readers, for which queries
// wait. Messages, portals and queries do use the budget of readers.
const (
	memoryShare   = 16
	minMemory     = 20 << 20
	defaultMemory = 128 << 20 // without a memory limit
	// ownMemory is the number of bytes that a session may hold outside the shared budget. It lets the session run short
	// queries even if other sessions have exhausted that budget.
	ownMemory = 64 << 10
)

const (
	// A message up to smallMessage is covered by the limit on sessions. A longer one counts messageCopies times, for
	// its decoded forms.
	smallMessage  = 8 << 10
	messageCopies = 8
	// objectCost is what a statement, a portal or a savepoint takes besides its texts and values.
	objectCost = 512
	// columnCost is for the description of a column or a parameter.
	columnCost = 128
	// argumentCost is what a parameter's constant takes besides its value.
	argumentCost = 384
	// cursorCost is for the goroutine of a query that is suspended.
	cursorCost = 32 << 10
)

// budget counts the bytes that sessions hold.
type budget struct {
	limit int64
	used  atomic.Int64
}

// account is one session's part of a budget.
type account struct {
	*budget
	own int64
}

// shared returns the part of a session's bytes that comes from the budget.
func shared(own int64) int64 { return max(own-ownMemory, 0) }

func (a *account) take(n int64) error {
	more := shared(a.own+n) - shared(a.own)
	if a.own+n <= a.limit/2 {
		if more == 0 || a.used.Add(more) <= a.limit {
			a.own += n
			return nil
		}
		a.used.Add(-more)
	}
	return failure(pgerror.OutOfMemory,
		"out of memory: sessions may hold %d MiB, and one session half of that", a.limit>>20).
		withHint("deallocate prepared statements, or raise memory_limit")
}

func (a *account) give(n int64) {
	if less := shared(a.own) - shared(a.own-n); less > 0 {
		a.used.Add(-less)
	}
	a.own -= n
}

var errEvicted = failure(pgerror.OutOfMemory,
	"terminating connection: it has held memory that other queries wait for, while its client did nothing").
	withHint("read results and cursors without long pauses, or raise memory_limit")
