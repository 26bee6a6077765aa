package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// While a sink waits for a lock, no batch commits. A sink that the runtime can hold therefore gives up early.

// LimitLockWaits implements sinkport.LockLimiter.
func (s abilities) LimitLockWaits(limit time.Duration) {
	if s.isPostgres() {
		s.lockWait = min(limit, s.cfg.Timeout*2/3)
	}
}

// limitLockWaits applies the sink's limit to the rest of a transaction. The limit also covers the sinks that enter the
// transaction later.
func (s *Sink) limitLockWaits(ctx context.Context, tx *transaction) error {
	tx.lockWait = max(tx.lockWait, s.lockWait)
	if s.cfg.Divided {
		tx.lockWait = slotLockWait
	}
	if tx.lockWait == 0 {
		return nil
	}
	return tx.exec(ctx, fmt.Sprintf("SET LOCAL lock_timeout = %d", asTimeout(tx.lockWait)))
}

// lockersQuery lists the sessions that hold or await a lock which blocks all writes to a table.
const lockersQuery = `SELECT DISTINCT coalesce('pid ' || pid, 'a prepared transaction') FROM pg_locks
WHERE locktype = 'relation' AND relation = to_regclass($1)
AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock') ORDER BY 1`

// checkUnlocked fails if the table is locked, so that the retries of a held sink delay no batch.
func (s *Sink) checkUnlocked(ctx context.Context, epoch batch.Epoch) error {
	if s.lockWait == 0 {
		return nil
	}
	if err := s.endEarlierRuns(ctx, epoch); err != nil { // the other session may be waiting for one of them
		return err
	}
	lockers, err := sqldb.Texts(s.db.QueryContext(ctx, lockersQuery, sqldb.Quote(s.cfg.Table)))
	if err != nil || len(lockers) == 0 {
		return s.failure("looking for locks", err)
	}
	return s.lockedError("claim", errors.New(strings.Join(lockers, ", ")))
}

// exceedsLockWait reports whether an error results from the limit of LimitLockWaits.
func (s *Sink) exceedsLockWait(err error) bool {
	reply, replied := errors.AsType[*sqldb.PostgresError](err)
	return s.lockWait > 0 && replied && reply.Code == lockNotAvailable && !errors.Is(err, sinkport.ErrLocked)
}

func (s *Sink) lockedError(op string, cause error) error {
	return batch.NewError(batch.Transient, batch.CodeTimeout, op,
		fmt.Errorf("%w that blocks writes to table %s: %w", sinkport.ErrLocked, s.cfg.Table, cause),
		"wait for that session, or find it in pg_stat_activity and terminate it")
}
