package sqlsink

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/sqldb"
	"github.com/tridentd/tridentd/sink"
)

var _ sink.Table = (*Sink)(nil)

// kept is the temporary table of the keys that a refill has rows for.
const kept = "tridentd_refill"

// windowStart is the column by which rows of old windows are told.
const windowStart = "window_start"

// Empty implements sink.Table.
func (s *Sink) Empty(ctx context.Context) (empty bool, err error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	err = s.db.QueryRowContext(ctx, "SELECT NOT EXISTS (SELECT 1 FROM "+sqldb.Quote(s.cfg.Table)+")").Scan(&empty)
	return empty, s.failure("looking for rows", err)
}

// CountRows returns the number of rows in the table.
func (s *Sink) CountRows(ctx context.Context) (n int64, err error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	err = s.db.QueryRowContext(ctx, "SELECT count(*) FROM "+sqldb.Quote(s.cfg.Table)).Scan(&n)
	return n, s.failure("counting rows", err)
}

// Refill implements sink.Table, in one transaction. Rows that are there already are updated, so that columns that aren't the sink's stay as they
// are. The sink needs a key.
func (s *Sink) Refill(ctx context.Context, r sink.Refill) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed || s.out != nil {
		return s.failure("refill", errUnclaimed)
	}
	err := s.in(ctx, func(tx *transaction) error { return s.refill(ctx, tx, r) })
	if err != nil {
		s.drop()
		return s.failure("refill", err)
	}
	s.progress = r.Progress
	return nil
}

func (s *Sink) refill(ctx context.Context, tx *transaction, r sink.Refill) error {
	if err := s.dialect.Lock(ctx, tx, s.lockName(), s.cfg.Timeout*2/3); err != nil {
		return err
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
	keys := s.cfg
	keys.Table, keys.Columns, keys.Key = kept, s.cfg.Key, nil
	var types []sqldb.Column
	for _, name := range keys.Columns {
		for _, c := range s.columns {
			if c.Name == name {
				types = append(types, c)
			}
		}
	}
	note := s.dialect.Statements(&keys, types).Write

	var part sink.Part
	var names []byte
	size := 0
	flush := func() error {
		if len(part.Records) == 0 {
			return nil
		}
		if err := s.write(ctx, tx, &sink.Output{Parts: []sink.Part{part}}); err != nil {
			return err
		}
		err := exec(note, string(append(names, ']')), len(part.Records))
		part.Records, names, size = part.Records[:0], names[:0], 0
		return err
	}
	part.Partition = batch.Partition{Source: s.cfg.Sink}
	for rec, err := range r.Rows {
		if err != nil {
			return err
		}
		sep := byte(',')
		if len(names) == 0 {
			sep = '['
		}
		names = append(append(names, sep), rec.Key...)
		part.Records = append(part.Records, *rec)
		if size += len(rec.Key) + len(rec.Value); size > chunkBytes {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	if err := flush(); err != nil {
		return err
	}
	gone := "DELETE FROM " + sqldb.Quote(s.cfg.Table) + " AS t WHERE NOT EXISTS (SELECT 1 FROM " + sqldb.Quote(kept) + " AS r WHERE " + same(&s.cfg) + ")"
	var err error
	if r.Keep == sink.NoTimestamp {
		err = exec(gone)
	} else {
		err = exec(gone+" AND t."+sqldb.QuoteColumn(windowStart)+" >= "+s.dialect.Instant(1), time.Unix(0, r.Keep).UTC().Format("2006-01-02T15:04:05"))
	}
	if err == nil {
		err = exec(drop)
	}
	if err != nil {
		return fmt.Errorf("removing rows that the state hasn't: %w", err)
	}
	return s.advance(ctx, tx, r.Progress)
}
