package pgjournal

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/txstate"
)

// createTables is one statement, so it creates all tables or none. Its advisory lock serializes processes that start at
// the same time. Records are already compressed, so STORAGE EXTERNAL keeps the server from compressing them again.
// pebblestate/README.md explains the columns.
const createTables = `DO $$ BEGIN
PERFORM pg_advisory_xact_lock(hashtext('tridentd_journals'));
CREATE TABLE IF NOT EXISTS tridentd_journals (
	pipeline text PRIMARY KEY, txid bigint NOT NULL DEFAULT 0, epoch bigint NOT NULL DEFAULT 0,
	holder text NOT NULL, token text NOT NULL, expires timestamptz NOT NULL, turn bigint NOT NULL DEFAULT 0,
	id bigint NOT NULL DEFAULT 0, end_offset bigint NOT NULL DEFAULT 0, stamp bigint NOT NULL DEFAULT 0,
	image bigint NOT NULL DEFAULT 0, image_offset bigint NOT NULL DEFAULT 0, image_bytes bigint NOT NULL DEFAULT 0, images bigint NOT NULL DEFAULT 0);
CREATE TABLE IF NOT EXISTS tridentd_journal_writes (
	pipeline text REFERENCES tridentd_journals ON DELETE CASCADE, end_offset bigint, record bytea NOT NULL, PRIMARY KEY (pipeline, end_offset));
CREATE TABLE IF NOT EXISTS tridentd_journal_images (
	pipeline text REFERENCES tridentd_journals ON DELETE CASCADE, image bigint, part integer, record bytea NOT NULL, PRIMARY KEY (pipeline, image, part));
ALTER TABLE tridentd_journal_writes ALTER record SET STORAGE EXTERNAL;
ALTER TABLE tridentd_journal_images ALTER record SET STORAGE EXTERNAL;
END $$`

// Conditions on the pipeline's row. Each Fence ends a turn, after which delayed statements of that turn have no effect.
const (
	ours    = " WHERE pipeline = $1 AND token = $2" + durably
	ourTurn = ours + " AND turn = $3"
)

// durably is a condition that is always true. It makes its transaction wait for the log to be flushed, even if the
// application's database has synchronous_commit = off. A setting of the session would not pass a connection pooler.
const durably = " AND (current_setting('synchronous_commit') <> 'off' OR set_config('synchronous_commit', 'on', true) = 'on')"

// journal is the journal of one pipeline, as one process sees it.
type journal struct {
	db       *sqldb.DB
	pipeline string
	term     time.Duration // of a lease
	token    string        // is stored in the pipeline's row while this process holds the lock
	self     string

	turn   atomic.Int64
	lease  atomic.Pointer[lease]  // the latest lease; nil before Acquire and after Release
	holder atomic.Pointer[string] // who was last seen to hold the lock
}

var _ txstate.Journal = (*journal)(nil)

// Name implements txstate.Lock.
func (j *journal) Name() string { return "the journal in postgres " + j.db.Place }

// row runs a statement in a transaction of its own and scans the one row that it returns, if it returns one.
func (j *journal) row(ctx context.Context, op, query string, args []any, into ...any) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	switch err := j.db.QueryRowContext(ctx, query, args...).Scan(into...); {
	case errors.Is(err, sql.ErrNoRows):
		return false, nil
	case err != nil:
		return false, j.failure(op, err)
	}
	return true, nil
}

func (j *journal) failure(op string, err error) error {
	e := j.db.Failure(op, err)
	e.Op, e.Pipeline = "journal in postgres "+j.db.Place, j.pipeline
	return e
}

// write runs a statement that is conditional on the lock, and that returns one number if it takes effect. $1 and $2 are
// the pipeline and the token, and args follow them. If the statement returns no row, write checks whether the lock is
// lost.
func (j *journal) write(ctx context.Context, op, query string, args ...any) (n int64, err error) {
	l := j.lease.Load()
	if l == nil {
		return 0, j.lost()
	}
	done, err := j.row(ctx, op, query, append([]any{j.pipeline, j.token}, args...), &n)
	if done || err != nil {
		return n, err
	}
	if err := l.Confirm(ctx); err != nil {
		return 0, err
	}
	return 0, j.failure(op, batch.NewError(batch.Transient, batch.CodeUnavailable, "", fmt.Errorf("%s: the journal is not at the expected position", op), ""))
}

// Fence implements txstate.Journal.
func (j *journal) Fence(ctx context.Context) error {
	turn, err := j.write(ctx, "settling earlier writes", "UPDATE tridentd_journals SET turn = turn + 1"+ours+" RETURNING turn")
	if err == nil {
		j.turn.Store(turn)
	}
	return err
}

// Append implements txstate.Journal.
func (j *journal) Append(ctx context.Context, after, to txstate.Mark, record []byte) error {
	_, err := j.write(ctx, "writing",
		"WITH j AS (UPDATE tridentd_journals SET end_offset = $6, stamp = $7, txid = $8"+ourTurn+" AND end_offset = $4 AND stamp = $5 RETURNING pipeline, end_offset)"+
			" INSERT INTO tridentd_journal_writes SELECT pipeline, end_offset, $9 FROM j RETURNING end_offset",
		j.turn.Load(), after.Offset, int64(after.Stamp), to.Offset, int64(to.Stamp), int64(to.Txid), record)
	return err
}

// Replace implements txstate.Journal. Images are numbered; only the one that was begun last can become the journal's.
func (j *journal) Replace(ctx context.Context, at txstate.Mark, records iter.Seq2[[]byte, error]) error {
	const op = "writing an image"
	turn := j.turn.Load()
	image, err := j.write(ctx, op, "UPDATE tridentd_journals SET images = images + 1, txid = CASE end_offset WHEN 0 THEN $4 ELSE txid END"+ourTurn+" RETURNING images", turn, int64(at.Txid))
	if err != nil {
		return err
	}
	if err := j.sweep(ctx); err != nil { // delete the parts of interrupted images
		return err
	}
	var part, bytes int64
	for record, err := range records {
		if err == nil {
			_, err = j.write(ctx, op, "INSERT INTO tridentd_journal_images SELECT pipeline, images, $5, $6 FROM tridentd_journals"+ourTurn+" AND images = $4 RETURNING part", turn, image, part, record)
		}
		if err != nil {
			return err
		}
		part, bytes = part+1, bytes+int64(len(record))
	}
	_, err = j.write(ctx, op, `UPDATE tridentd_journals SET image = images, image_offset = $5, image_bytes = $6, id = $7, end_offset = greatest(end_offset, $5),
		stamp = CASE WHEN $5 > end_offset THEN $8 ELSE stamp END, txid = CASE WHEN $5 > end_offset THEN $9 ELSE txid END`+ourTurn+" AND images = $4 RETURNING image",
		turn, image, at.Offset, bytes, int64(at.Journal), int64(at.Stamp), int64(at.Txid))
	if err != nil {
		return err
	}
	_ = j.sweep(ctx) // the image is complete; the next Replace sweeps again and reports any failure
	return nil
}

// sweep deletes rows that are not part of the journal. Any process can run it safely at any time. Each statement
// deletes only some of the rows, so that none exceeds its time limit.
func (j *journal) sweep(ctx context.Context) error {
	for _, stale := range []string{
		"DELETE FROM tridentd_journal_images WHERE ctid = ANY (ARRAY (SELECT i.ctid FROM tridentd_journal_images i JOIN tridentd_journals j USING (pipeline) WHERE pipeline = $1 AND i.image NOT IN (j.image, j.images) LIMIT 32))",
		"DELETE FROM tridentd_journal_writes WHERE ctid = ANY (ARRAY (SELECT w.ctid FROM tridentd_journal_writes w JOIN tridentd_journals j USING (pipeline) WHERE pipeline = $1 AND w.end_offset <= j.image_offset LIMIT 1000))",
	} {
		for gone := 1; gone > 0; {
			if _, err := j.row(ctx, "deleting what an image has replaced", "WITH gone AS ("+stale+" RETURNING 1) SELECT count(*) FROM gone", []any{j.pipeline}, &gone); err != nil {
				return err
			}
		}
	}
	return nil
}

// exists reports whether the journal's tables exist.
func (j *journal) exists(ctx context.Context) (there bool, err error) {
	_, err = j.row(ctx, "looking for its tables", "SELECT to_regclass('tridentd_journals') IS NOT NULL", nil, &there)
	return there, err
}

// Read implements txstate.Journal.
func (j *journal) Read(ctx context.Context, f func(txstate.JournalView) error) error {
	there, err := j.exists(ctx)
	if err != nil {
		return err
	}
	if !there {
		return f(&view{})
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	v := &view{j: j, ctx: ctx, limit: time.AfterFunc(callTimeout, func() { cancel(context.DeadlineExceeded) })}
	defer v.limit.Stop()
	if v.tx, err = j.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}); err != nil {
		return v.failure(err)
	}
	defer func() {
		v.limit.Reset(callTimeout)
		_ = v.tx.Rollback() // it has written nothing
	}()
	var id, stamp int64
	err = v.tx.QueryRowContext(ctx, "SELECT id, end_offset, stamp, txid, image, image_offset, image_bytes FROM tridentd_journals WHERE pipeline = $1", j.pipeline).
		Scan(&id, &v.head.End.Offset, &stamp, &v.head.End.Txid, &v.image, &v.head.Image, &v.head.ImageBytes)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return v.failure(err)
	}
	v.head.End.Journal, v.head.End.Stamp = uint64(id), uint64(stamp)
	v.limit.Stop()
	return f(v)
}

// view is a snapshot of the journal, in a read-only transaction.
type view struct {
	j     *journal
	ctx   context.Context
	tx    *sql.Tx
	limit *time.Timer // cancels ctx on a timeout; it runs only while the view waits for the server
	head  txstate.JournalHead
	image int64
}

func (v *view) failure(err error) error {
	if cause := context.Cause(v.ctx); cause != nil {
		err = cause
	}
	return v.j.failure("reading", err)
}

func (v *view) Head() txstate.JournalHead { return v.head }

func (v *view) Image() iter.Seq2[[]byte, error] {
	return v.records("SELECT record FROM tridentd_journal_images WHERE pipeline = $1 AND image = $2 ORDER BY part", v.image)
}

func (v *view) Writes(after int64) iter.Seq2[[]byte, error] {
	return v.records("SELECT record FROM tridentd_journal_writes WHERE pipeline = $1 AND end_offset > $2 ORDER BY end_offset", after)
}

func (v *view) records(query string, n int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if v.tx == nil {
			return
		}
		v.limit.Reset(callTimeout)
		defer v.limit.Stop()
		rows, err := v.tx.QueryContext(v.ctx, query, v.j.pipeline, n)
		if err != nil {
			yield(nil, v.failure(err))
			return
		}
		defer rows.Close() //nolint:errcheck // rows.Err reports any failure
		for rows.Next() {
			var record []byte
			if err = rows.Scan(&record); err != nil {
				break
			}
			v.limit.Stop()
			more := yield(record, nil)
			v.limit.Reset(callTimeout)
			if !more {
				return
			}
		}
		if err = errors.Join(err, rows.Err()); err != nil {
			yield(nil, v.failure(err))
		}
	}
}
