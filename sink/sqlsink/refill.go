package sqlsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

var _ sink.Table = (*Sink)(nil)

// kept is the name of the temporary table that collects the keys that a refill writes.
const kept = "tridentd_refill"

// These columns identify the rows of old windows.
const (
	windowStart = "window_start"
	windowEnd   = "window_end"
)

// Empty implements sink.Table.
func (s *Sink) Empty(ctx context.Context) (empty bool, err error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	err = s.queryValue(ctx, &empty, "SELECT NOT EXISTS (SELECT 1 FROM "+sqldb.Quote(s.cfg.Table)+")")
	return empty, s.failure("looking for rows", err)
}

// CountRows returns the number of rows in the table.
func (s *Sink) CountRows(ctx context.Context) (n int64, err error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	err = s.queryValue(ctx, &n, "SELECT count(*) FROM "+sqldb.Quote(s.cfg.Table))
	return n, s.failure("counting rows", err)
}

// Refill implements sink.Table in one transaction. It updates existing rows, so that other columns keep their values.
// The sink needs a key.
func (s *Sink) Refill(ctx context.Context, r sink.Refill) error {
	return s.refillWith(ctx, sinkport.Refill{Refill: r, Bound: windowStart}, refillHooks{})
}

// refillHooks are optional steps in the transaction of a refill.
type refillHooks struct {
	// first runs before any row is written.
	first func(*transaction) error
	// inspect makes the refill a dry run. It gets the FROM and WHERE clauses of the rows that would be deleted, and
	// their arguments.
	inspect func(tx *transaction, gone string, args []any) error
}

// errDryRun rolls back the transaction of a dry run.
var errDryRun = errors.New("the refill was a dry run")

func (s *Sink) refillWith(ctx context.Context, r sinkport.Refill, hooks refillHooks) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed || s.out != nil {
		return s.failure("refill", errUnclaimed)
	}
	err := s.in(ctx, func(tx *transaction) error { return s.refill(ctx, tx, r, hooks) })
	if errors.Is(err, errDryRun) {
		return nil
	}
	if err != nil {
		s.drop()
		return s.failure("refill", err)
	}
	s.progress = r.Progress
	s.pieces.committed()
	return nil
}

func (s *Sink) refill(ctx context.Context, tx *transaction, r sinkport.Refill, hooks refillHooks) error {
	if err := s.dialect.Lock(ctx, tx, s.lockName(), s.cfg.Timeout*2/3); err != nil {
		return err
	}
	if err := s.allowLongStatements(ctx, tx); err != nil {
		return err
	}
	if hooks.first != nil {
		if err := hooks.first(tx); err != nil {
			return err
		}
	}
	exec := func(statement string, args ...any) error {
		_, err := tx.ExecContext(ctx, statement, args...)
		return err
	}
	create, drop := s.dialect.Keys(&s.cfg, sqldb.Quote(kept))
	for _, statement := range create {
		if err := exec(statement); err != nil {
			return err
		}
	}
	s.keys.holders, s.keys.idle = kept, false // the table's other rows are about to be replaced or deleted
	defer func() { s.keys.holders, s.keys.idle = s.cfg.Table, false }()
	keys := s.cfg
	keys.Table = kept
	keys.Columns = s.cfg.Key
	keys.Key = nil
	var types []sqldb.Column
	for _, i := range s.shape.key {
		types = append(types, s.shape.columns[i])
	}
	f := filler{Sink: s, tx: tx, note: s.dialect.Statements(&keys, types).Write, refused: r.Refused}
	for rec, err := range r.Rows {
		if err == nil {
			err = f.add(ctx, rec)
		}
		if err != nil {
			return err
		}
	}
	if err := f.flush(ctx); err != nil {
		return err
	}
	gone := sqldb.Quote(s.cfg.Table) + " AS t WHERE NOT EXISTS (SELECT 1 FROM " + sqldb.Quote(kept) + " AS r WHERE " + same(&s.cfg, s.shape.columns) + ")"
	var args []any
	keepBefore := func(column string, nanos int64) {
		args = append(args, time.Unix(0, nanos).UTC().Format("2006-01-02T15:04:05"))
		gone += " AND t." + sqldb.QuoteColumn(column) + " >= " + s.dialect.Instant(len(args))
	}
	if r.Keep != sink.NoTimestamp {
		keepBefore(r.Bound, r.Keep)
	}
	if r.KeepEnded != 0 {
		keepBefore(windowEnd, r.KeepEnded)
	}
	if hooks.inspect != nil {
		return cmp.Or(hooks.inspect(tx, gone, args), exec(drop), errDryRun)
	}
	if err := exec("DELETE FROM "+gone, args...); err != nil {
		return fmt.Errorf("removing rows that the state does not have: %w", err)
	}
	if err := s.checkDeleted(ctx, tx, gone, args...); err != nil {
		return err
	}
	if err := s.checkNoneHidden(ctx, tx, "rows that the state does not have"); err != nil {
		return err
	}
	if err := f.retry(ctx); err != nil {
		return err
	}
	if err := exec(drop); err != nil {
		return err
	}
	return s.advance(ctx, tx, r.Progress)
}

// filler writes the rows of a refill in chunks and notes their keys.
type filler struct {
	*Sink
	tx      *transaction
	note    string // the statement that inserts keys into the table kept
	refused func(key []byte, cause string)

	rows  []sink.Record // of the next chunk
	bytes int
	// aside holds the refused rows. They are retried, as they may conflict only with rows that the refill deletes.
	aside []sink.Record
	final bool // the rows that were set aside are being retried
}

// mostAside is how many refusals a refill that must write every row collects before it gives up.
const mostAside = 1024

func (f *filler) add(ctx context.Context, r *sink.Record) error {
	f.rows = append(f.rows, *r)
	f.bytes += len(r.Key) + len(r.Value)
	most := chunkBytes
	if f.shape.selfReferring {
		most = undividedRefillBytes
	}
	if f.bytes > most {
		return f.flush(ctx)
	}
	return nil
}

func (f *filler) flush(ctx context.Context) error {
	rows := f.rows
	f.rows, f.bytes = rows[:0], 0
	if len(rows) == 0 {
		return nil
	}
	limit := math.MaxInt
	if f.refused == nil {
		limit = mostAside - len(f.aside)
	}
	refusals, err := f.write(ctx, f.tx, &sink.Output{Parts: []sink.Part{{Records: rows}}}, limit)
	if err != nil {
		return err
	}
	if f.refused == nil && len(refusals) > 0 && (f.final || len(refusals) >= limit) {
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, "refill",
			fmt.Errorf("key %s: %s", rows[refusals[0].Index].Key, refusals[0].Cause),
			phrase.Of("change the table so that it accepts the row, or %s", remedy.SkipBad))
	}
	var keys chunk
	for i, r := range rows {
		switch {
		case len(refusals) == 0 || refusals[0].Index != i:
			keys.add(r.Key, false)
			continue
		case f.final:
			f.refused(r.Key, refusals[0].Cause)
		default:
			f.aside = append(f.aside, r)
		}
		refusals = refusals[1:]
	}
	if err := f.tx.exec(ctx, "RELEASE SAVEPOINT "+beforeWrite); err != nil {
		return err
	}
	return f.tx.exec(ctx, f.note, keys.text(), keys.rows)
}

// retry writes the rows that were set aside, and reports those that are still refused.
func (f *filler) retry(ctx context.Context) error {
	f.rows = f.aside
	f.aside = nil
	f.final = true
	return f.flush(ctx)
}
