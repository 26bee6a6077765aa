package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/tridentd/tridentd/sink"
)

// transaction is a database transaction that stays open after the context that began it has ended. Its commit and its
// rollback are limited by the sink's timeout.
type transaction struct {
	*sql.Tx
	limit time.Duration
	stop  context.CancelFunc
	// statementLimit is the server's statement_timeout, or zero. ended is canceled by stop.
	statementLimit time.Duration
	ended          context.Context
	// lockWait is the limit that limitLockWaits has set, or zero.
	lockWait time.Duration
	// unchecked is set if a deferred constraint can still fail the commit.
	unchecked bool
	// deferred counts the rows written to tables that may have deferred constraints.
	deferred int
	// reinserts is set while rows are deleted only to be written again.
	reinserts bool

	// These are set if several sinks share the transaction.
	joint           *joint
	selects         func(*sink.Record) bool // the records that a write applies
	rekeyed         []*Sink                 // those that write all their rows under new keys
	postponesChecks bool                    // deferred constraints are checked after the last write
}

// exec runs a statement within the sink's time limit.
func (t *transaction) exec(ctx context.Context, statement string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, t.limit)
	defer cancel()
	_, err := t.ExecContext(ctx, statement, args...)
	return err
}

func (s *Sink) begin(ctx context.Context) (*transaction, error) {
	ctx, cancel := s.limitBegin(ctx)
	defer cancel()
	own, stop := context.WithCancel(context.WithoutCancel(ctx))
	done := context.AfterFunc(ctx, stop)
	tx, err := s.db.BeginTx(own, nil)
	if !done() { // ctx has ended, which also rolls the transaction back
		err = interrupted(ctx, err)
	}
	if err != nil {
		stop()
		return nil, err
	}
	t := &transaction{Tx: tx, limit: s.cfg.Timeout, stop: stop, ended: own}
	if !s.isPostgres() {
		return t, nil
	}
	if err := t.setLimits(ctx); err != nil {
		t.rollback() //nolint:errcheck // the first failure is the one to report
		return nil, err
	}
	t.statementLimit = t.limit
	go t.keepAlive(own, t.limit)
	return t, nil
}

// commit commits within the sink's timeout, or the time for the deferred triggers that are left. If it fails, the
// outcome is unknown.
func (t *transaction) commit() error {
	timeout := t.limit
	if t.unchecked {
		timeout = t.limitFor(t.deferred)
	}
	limit := time.AfterFunc(timeout, t.stop)
	defer t.stop()
	defer limit.Stop()
	return t.Commit()
}

func (t *transaction) rollback() error {
	limit := time.AfterFunc(t.limit, t.stop)
	defer t.stop()
	defer limit.Stop()
	if err := t.Rollback(); err != nil && !errors.Is(err, sql.ErrTxDone) {
		return err
	}
	return nil
}

// in runs f in a transaction, which is committed if f succeeds.
func (s *Sink) in(ctx context.Context, f func(tx *transaction) error) error {
	tx, err := s.begin(ctx)
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		tx.rollback() //nolint:errcheck // f's error is the one to report
		return err
	}
	return tx.commit()
}
