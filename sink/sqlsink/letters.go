package sqlsink

import (
	"context"
	"encoding/base64"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/state"
)

// letterColumns are the fields of a deadletter.TableRow.
var letterColumns = []state.Column{
	{Name: "pipeline", Type: "string"},
	{Name: "txid", Type: "int"},
	{Name: "kind", Type: "string"},
	{Name: "source", Type: "string"},
	{Name: "topic", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "offset", Type: "int"},
	{Name: "timestamp_ms", Type: "int"},
	{Name: "stage", Type: "string"},
	{Name: "step", Type: "string"},
	{Name: "cause", Type: "string"},
	{Name: "key", Type: "bytes"},
	{Name: "value", Type: "bytes"},
	{Name: "headers", Type: "string"},
}

// PostgresDeadLetters returns a target for engine.DeadLetters that writes one row per dead letter to a PostgreSQL
// table. The table is created if missing. Pipelines may share it.
func PostgresDeadLetters(url, table string) Target[*deadletter.Letter] {
	return deadLetters(Config{URL: url, Table: table})
}

// SQLiteDeadLetters is like PostgresDeadLetters for a SQLite file, which is also created if missing.
func SQLiteDeadLetters(path, table string) Target[*deadletter.Letter] {
	return deadLetters(Config{Path: path, Table: table})
}

func deadLetters(cfg Config) Target[*deadletter.Letter] {
	return Target[*deadletter.Letter]{
		destination: ownoutput.InDatabase(cfg.Path), cfg: cfg.ForLetters(),
		encode: func(dst []byte, l *deadletter.Letter) ([]byte, error) { return l.AppendTableRow(dst), nil },
	}
}

// ForLetters returns the settings with the dead-letter columns, for records written by Letter.AppendTableRow.
func (c Config) ForLetters() Config {
	c.Make, c.Columns = letterColumns, nil
	for _, column := range letterColumns {
		c.Columns = append(c.Columns, column.Name)
	}
	return c
}

// ReadLetters reads a pipeline's dead letters from the target's table.
func (t Target[T]) ReadLetters(ctx context.Context, env emitter.Env, pipeline string, yield func(*deadletter.Letter) error) error {
	return ReadLetters(ctx, t.cfg.In(env.Dir), pipeline, yield)
}

// ReadLetters reads a pipeline's dead letters from a table, batch by batch. A missing table has none.
func ReadLetters(ctx context.Context, cfg Config, pipeline string, yield func(*deadletter.Letter) error) error {
	const op = "reading dead letters"
	cfg.readOnly = true
	s, err := New(cfg.ForLetters())
	if err != nil {
		return err
	}
	defer s.db.Close() //nolint:errcheck // nothing was written
	short, cancel := s.limit(ctx)
	defer cancel()
	if there, err := s.exists(short); err != nil || !there {
		return err
	}
	var q Queryer = s.db
	if s.isPostgres() {
		tx, err := s.begin(short)
		if err != nil {
			return s.failure(op, err)
		}
		defer tx.rollback() //nolint:errcheck // it only reads
		if err := s.allowLongStatements(short, tx); err != nil {
			return s.failure(op, err)
		}
		q = tx
	}
	rows, err := q.QueryContext(ctx, "SELECT "+list(s.cfg.Columns, sqldb.QuoteColumn)+" FROM "+sqldb.Quote(cfg.Table)+" WHERE pipeline = "+s.db.Param(1)+
		` ORDER BY txid, source, topic, "partition", "offset", step, cause`, pipeline)
	if err != nil {
		return s.failure(op, err)
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports any failure
	for rows.Next() {
		var r deadletter.TableRow
		var l *deadletter.Letter
		err := rows.Scan(&r.Pipeline, &r.Txid, &r.Kind, &r.Source, &r.Topic, &r.Partition, &r.Offset, &r.Timestamp, &r.Stage, &r.Step, &r.Cause,
			(*stored)(&r.Key), (*stored)(&r.Value), &r.Headers)
		if err == nil {
			l, err = r.Letter()
		}
		if err != nil {
			return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, op,
				fmt.Errorf("table %s: the row of txid %d and offset %d is not a dead letter: %w", cfg.Table, r.Txid, r.Offset, err), "fix the row, or delete it")
		}
		if err := yield(l); err != nil {
			return err
		}
	}
	return s.failure(op, rows.Err())
}

// stored scans a column of bytes, and decodes it from base64 if the database stores it as text. It is nil only for
// NULL.
type stored []byte

// Scan implements sql.Scanner.
func (b *stored) Scan(v any) (err error) {
	switch v := v.(type) {
	case nil:
		*b = nil
	case []byte:
		*b = append([]byte{}, v...)
	case string:
		*b, err = base64.StdEncoding.DecodeString(v)
	default:
		err = fmt.Errorf("%v is neither bytes nor base64", v)
	}
	return err
}
