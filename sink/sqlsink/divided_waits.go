package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A slot that has prepared a batch holds its connection and its locks until all slots have prepared it. Another slot
// may meanwhile wait for a pooler to free a connection, or queue behind an ALTER TABLE that waits for those locks. That
// is a deadlock, and the database cannot detect it. This file puts timeouts on such waits. The attempt then fails, and
// all slots roll back.

// slotLockWait is how long a slot waits for a lock. It is PostgreSQL's default deadlock_timeout.
const slotLockWait = time.Second

const lockNotAvailable = "55P03"

var remedyPool = phrase.Of("if a pooler such as PgBouncer is in between, give its pool at least cluster.slots + 1 connections "+
	"for each sink with %s, or remove that setting; otherwise check the load of the server", bySlots)

// limitBegin bounds the wait for BEGIN, which a pooler holds back until a connection is free. A divided sink gives up
// sooner, because its other slots hold connections meanwhile.
func (s *Sink) limitBegin(ctx context.Context) (context.Context, context.CancelFunc) {
	switch {
	case s.cfg.Divided:
		return context.WithTimeout(ctx, s.cfg.Timeout/3)
	case s.isPostgres():
		return s.limit(ctx)
	}
	return ctx, func() {}
}

// interrupted returns why ctx has ended, along with err if the server was not reached.
func interrupted(ctx context.Context, err error) error {
	if _, connecting := errors.AsType[*sqldb.PostgresConnectError](err); connecting {
		return fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return context.Cause(ctx)
}

// loadCheckedShape is loadShape, followed by checkDivided for a divided sink. Some of their queries lock the table.
func (s *Sink) loadCheckedShape(ctx context.Context) (t shape, err error) {
	if !s.cfg.Divided {
		err = s.withOwnLimits(ctx, func(q Queryer) (err error) {
			t, err = s.loadShape(ctx, q)
			return err
		})
		return t, err
	}
	err = s.in(ctx, func(tx *transaction) (err error) {
		if err := s.limitLockWaits(ctx, tx); err != nil {
			return err
		}
		if t, err = s.loadShape(ctx, tx); err != nil {
			return err
		}
		return s.checkDivided(ctx, tx, &t)
	})
	return t, err
}

// explainWait returns a specific error if a divided sink has timed out waiting for a lock or a connection. It returns
// nil for any other failure.
func (s *Sink) explainWait(op string, err error) *batch.Error {
	_, classified := errors.AsType[*batch.Error](err)
	_, unreachable := errors.AsType[*sqldb.PostgresConnectError](err)
	if !s.cfg.Divided || classified || unreachable {
		return nil
	}
	reply, replied := errors.AsType[*sqldb.PostgresError](err)
	switch {
	case replied && reply.Code == lockNotAvailable:
		return batch.NewError(batch.Transient, batch.CodeTimeout, op,
			fmt.Errorf("%s: another session holds or awaits a lock on table %s, so the slots release theirs: %w",
				op, s.cfg.Table, err),
			"if this persists, find that session in pg_stat_activity and pg_locks")
	case replied && reply.Message == "query_wait_timeout", errors.Is(err, context.DeadlineExceeded):
		return phrase.NewError(batch.Transient, batch.CodeTimeout, op,
			fmt.Errorf("%s: no answer in time, perhaps for lack of connections: all slots and the master need one at once: %w",
				op, err),
			remedyPool)
	}
	return nil
}
