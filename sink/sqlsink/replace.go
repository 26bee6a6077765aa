package sqlsink

import (
	"context"
	"database/sql"
	"iter"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

var (
	_ sinkport.Replacer   = abilities{}
	_ sinkport.Overwriter = abilities{}
)

// OverwritesLastBatch implements sinkport.Overwriter.
func (abilities) OverwritesLastBatch() {}

// Replace implements sinkport.Replacer.
func (s abilities) Replace(ctx context.Context, r sinkport.Refill) error {
	return s.replaceRows(ctx, r, refillHooks{})
}

// ExtraKeys implements sinkport.Replacer.
func (s abilities) ExtraKeys(ctx context.Context, r sinkport.Refill, found func(key string)) error {
	inspect := func(tx *transaction, gone string, args []any) error { return s.selectKeys(ctx, tx, gone, args, found) }
	return s.replaceRows(ctx, r, refillHooks{inspect: inspect})
}

func (s *Sink) replaceRows(ctx context.Context, r sinkport.Refill, hooks refillHooks) error {
	rows := r.Rows
	r.Rows = s.withKeys(rows)
	hooks.first = func(tx *transaction) error { return s.followLabels(ctx, tx, outputOf(rows)) }
	return s.refillWith(ctx, r, hooks)
}

// selectKeys passes the keys of some rows of the table to found, in order. from has the FROM and WHERE clauses.
func (s *Sink) selectKeys(ctx context.Context, tx *transaction, from string, args []any, found func(key string)) error {
	columns := list(s.cfg.Key, sqldb.QuoteColumn)
	rows, err := tx.QueryContext(ctx, "SELECT "+columns+" FROM "+from+" ORDER BY "+columns, args...)
	if err != nil {
		return err
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports a failure
	values := make([]sql.NullString, len(s.cfg.Key))
	var into []any
	for i := range values {
		into = append(into, &values[i])
	}
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return err
		}
		var texts []string
		for _, v := range values {
			texts = append(texts, v.String)
		}
		found(strings.Join(texts, ", "))
	}
	return rows.Err()
}

// withKeys gives each row the key that a refill needs, in the form in which it is written to the table.
func (s *Sink) withKeys(rows iter.Seq2[*sink.Record, error]) iter.Seq2[*sink.Record, error] {
	return func(yield func(*sink.Record, error) bool) {
		for row, err := range rows {
			if err != nil {
				yield(nil, err)
				return
			}
			keyed := *row
			if _, err := s.object(row); err == nil { // otherwise the refill refuses the row
				keyed.Key = s.foundKey()
			}
			if !yield(&keyed, nil) {
				return
			}
		}
	}
}

func outputOf(rows iter.Seq2[*sink.Record, error]) *sink.Output {
	return &sink.Output{Stream: sink.NewStream(func(yield func(sink.Part) bool) error {
		for row, err := range rows {
			if err != nil || !yield(sink.Part{Records: []sink.Record{*row}}) {
				return err
			}
		}
		return nil
	})}
}
