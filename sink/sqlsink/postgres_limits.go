package sqlsink

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

// The timeouts of a role or a database are meant for the application, and a batch that exceeds one would exceed it in
// each attempt. So each transaction sets its own timeouts. They are local to the transaction, so they work through a
// pooler. They are finite, so that the server releases the locks of a process that is frozen or cut off.

// longestTransaction limits a whole transaction, and also the statements whose duration grows with the size of the
// table.
const longestTransaction = 24 * time.Hour

func (s *Sink) isPostgres() bool {
	_, is := s.dialect.(postgres)
	return is
}

// setLimits replaces the timeouts of a transaction that has just begun. PostgreSQL has transaction_timeout from version 17
// on, and restarts its timer only after it has been turned off.
func (t *transaction) setLimits(ctx context.Context) error {
	return t.exec(ctx, fmt.Sprintf(`SET LOCAL statement_timeout = %d; SET LOCAL lock_timeout = %d;
SET LOCAL idle_in_transaction_session_timeout = %d;
SELECT set_config('transaction_timeout', ms, true) FROM unnest(ARRAY['0', '%d']) ms
WHERE current_setting('transaction_timeout', true) IS NOT NULL`,
		asTimeout(t.limit), asTimeout(t.limit*2/3), asTimeout(t.limit*2), asTimeout(longestTransaction)))
}

// bounded gives a statement a deadline if it has none. A healthy server cancels the statement before that.
func (t *transaction) bounded(ctx context.Context) context.Context {
	if _, has := ctx.Deadline(); has || t.statementLimit == 0 {
		return ctx
	}
	ctx, cancel := context.WithTimeout(ctx, t.statementLimit+t.limit/3)
	context.AfterFunc(t.ended, cancel) // the caller reads its rows later
	return ctx
}

// ExecContext is that of sql.Tx, with a deadline.
func (t *transaction) ExecContext(ctx context.Context, statement string, args ...any) (sql.Result, error) {
	return t.Tx.ExecContext(t.bounded(ctx), statement, args...)
}

// QueryContext is that of sql.Tx, with a deadline.
func (t *transaction) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return t.Tx.QueryContext(t.bounded(ctx), query, args...)
}

// QueryRowContext is that of sql.Tx, with a deadline.
func (t *transaction) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	return t.Tx.QueryRowContext(t.bounded(ctx), query, args...)
}

// asTimeout converts d to the milliseconds of a timeout setting. It returns at least 1, because 0 turns a timeout off.
func asTimeout(d time.Duration) int64 { return max(1, min(d, longestTransaction).Milliseconds()) }

// keepAlive keeps the transaction from counting as idle until ctx ends. A prepared batch waits for the other sinks, however
// long they take.
func (t *transaction) keepAlive(ctx context.Context, limit time.Duration) {
	ticker := time.NewTicker(max(limit/3, time.Millisecond))
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		// An empty statement is valid in a failed transaction too. The driver refuses it while a result is being read, and the
		// sink's next statement reports any other failure.
		sending, cancel := context.WithTimeout(ctx, limit)
		_, _ = t.ExecContext(sending, "-- waiting to commit")
		cancel()
	}
}

// allowLongStatements lifts the server's limit on the transaction's statements to longestTransaction.
func (s *Sink) allowLongStatements(ctx context.Context, tx *transaction) error {
	if !s.isPostgres() {
		return nil
	}
	tx.statementLimit = longestTransaction
	return tx.setStatementTimeout(ctx, longestTransaction)
}

func (t *transaction) setStatementTimeout(ctx context.Context, limit time.Duration) error {
	return t.exec(ctx, fmt.Sprintf("SET LOCAL statement_timeout = %d", asTimeout(limit)))
}

// withOwnLimits runs f under the sink's timeouts instead of the role's. On PostgreSQL it opens a transaction for that
// purpose.
func (s *Sink) withOwnLimits(ctx context.Context, f func(Queryer) error) error {
	if !s.isPostgres() {
		return f(s.db)
	}
	return s.in(ctx, func(tx *transaction) error { return f(tx) })
}

// queryValue is withOwnLimits for a query of one value.
func (s *Sink) queryValue(ctx context.Context, into any, query string, args ...any) error {
	return s.withOwnLimits(ctx, func(q Queryer) error { return q.QueryRowContext(ctx, query, args...).Scan(into) })
}
