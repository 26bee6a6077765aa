package sqlstate_test

// This file imports only what another module can.

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/state/sqlstate"
)

// own is a dialect for the suites' tables. It uses SQLite's driver, so that it needs no server, in another way than the built-in one
// does: placeholders without numbers, other types, REPLACE instead of ON CONFLICT.
type own struct{ path string }

func (own) Name() string { return "own" }

func (d own) Open(*sqlsink.Config) (*sql.DB, string, error) {
	db, err := sql.Open("sqlite", d.path+"?_txlock=immediate&_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)")
	return db, d.path, err
}

func (own) Version(ctx context.Context, q sqlsink.Queryer) (v string, err error) {
	err = q.QueryRowContext(ctx, "SELECT sqlite_version()").Scan(&v)
	return v, err
}

func (own) Failure(op string, err error) *batch.Error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	if strings.Contains(err.Error(), "constraint failed") {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, op, err, "correct the value")
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, "see to the database")
}

func (own) Param(int) string { return "?" }

func (own) Instant(int) string { return "?" }

func (d own) TableExists(ctx context.Context, q sqlsink.Queryer, table string) (bool, error) {
	columns, err := d.Columns(ctx, q, table)
	return len(columns) > 0, err
}

func (own) Columns(ctx context.Context, q sqlsink.Queryer, table string) ([]sqlsink.Column, error) {
	return ask(ctx, q, func(c *sqlsink.Column) []any { return []any{&c.Name, &c.Type, &c.NotNull} },
		`SELECT name, type, "notnull" FROM pragma_table_info(?)`, strings.Trim(table, `"`))
}

func (own) Unique(ctx context.Context, q sqlsink.Queryer, table string) ([][]string, error) {
	key, err := ask(ctx, q, func(name *string) []any { return []any{name} }, "SELECT name FROM pragma_table_info(?) WHERE pk > 0", strings.Trim(table, `"`))
	return [][]string{key}, err
}

func (own) Type(c state.Column, key bool) string {
	switch {
	case c.Type == "int":
		return "BIGINT"
	case c.Type == "timestamp":
		return "DATETIME"
	case key:
		return "VARCHAR(255)"
	}
	return "LONGTEXT"
}

func (d own) Mend(c state.Column, key bool, have sqlsink.Column) (wrong, alter []string) {
	if want := d.Type(c, key); have.Type != want {
		return []string{c.Name + " is no " + want}, []string{"MODIFY " + c.Name + " " + want}
	}
	return nil, nil
}

func (own) Statements(cfg *sqlsink.Config, _ []sqlsink.Column) sqlsink.Statements {
	fields := func(names ...string) string {
		return `value ->> '$."` + strings.Join(names, `"', value ->> '$."`) + `"'`
	}
	table := sqlsink.Quote(cfg.Table)
	into := fmt.Sprintf("INTO %s (%s) SELECT %s", table, strings.Join(cfg.Columns, ", "), fields(cfg.Columns...))
	if len(cfg.Key) == 0 {
		return sqlsink.Statements{Write: "INSERT " + into + " FROM json_each(?) WHERE key < ? ORDER BY key"}
	}
	last := fmt.Sprintf("FROM (SELECT max(key) AS place, value FROM json_each(?) GROUP BY %s) WHERE place < ? AND %s", fields(cfg.Key...), fields(sqlsink.Deleted))
	return sqlsink.Statements{
		Write:  fmt.Sprintf("REPLACE %s %s IS NULL ORDER BY place", into, last),
		Remove: fmt.Sprintf("DELETE FROM %s WHERE (%s) IN (SELECT %s %s)", table, strings.Join(cfg.Key, ", "), fields(cfg.Key...), last),
	}
}

func (own) Keys(cfg *sqlsink.Config, table string) (create []string, drop string) {
	key := strings.Join(cfg.Key, ", ")
	return []string{
		fmt.Sprintf("CREATE TEMPORARY TABLE %s AS SELECT %s FROM %s LIMIT 0", table, key, sqlsink.Quote(cfg.Table)),
		fmt.Sprintf("CREATE INDEX own_keys ON %s (%s)", table, key),
	}, "DROP TABLE " + table
}

// Lock: a transaction has the whole database to itself.
func (own) Lock(context.Context, sqlsink.Queryer, string, time.Duration) error { return nil }

func (own) EndOthers(context.Context, sqlsink.Queryer, string) error { return nil }

func (own) Holds() bool { return false }

func ask[T any](ctx context.Context, q sqlsink.Queryer, into func(*T) []any, query string, args ...any) (all []T, err error) {
	rows, err := q.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close() //nolint:errcheck // Err tells
	for err == nil && rows.Next() {
		all = append(all, *new(T))
		err = rows.Scan(into(&all[len(all)-1])...)
	}
	return all, errors.Join(err, rows.Err())
}

// database is one of the dialect, with a table for a sink.
type database struct {
	t       *testing.T
	dialect own
	db      *sql.DB
}

func newDatabase(t *testing.T) database {
	d := own{filepath.Join(t.TempDir(), "own.db")}
	db, _, err := d.Open(nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() }) //nolint:errcheck // the database goes
	if _, err := db.ExecContext(t.Context(), "CREATE TABLE lines (text LONGTEXT)"); err != nil {
		t.Fatal(err)
	}
	return database{t, d, db}
}

func (d database) closeAtEnd(k sink.Sink) {
	if k != nil {
		d.t.Cleanup(func() { k.Close(context.Background()) }) //nolint:errcheck // the database goes
	}
}

type states struct{ database }

func (s states) Open() (sink.Table, error) {
	k, err := sqlstate.Database(s.dialect).Open("p", sinktest.TableSchema(), emitter.Env{})
	s.closeAtEnd(k)
	return k, err
}

func (s states) Rows(ctx context.Context) ([]sinktest.Row, error) {
	return ask(ctx, s.db, func(r *sinktest.Row) []any { return []any{&r.Start, &r.Name, &r.N} }, "SELECT window_start, name, n FROM suite")
}

func TestOwnDialectForStates(t *testing.T) {
	sinktest.RunTables(t, func(t *testing.T) sinktest.Tables { return states{newDatabase(t)} })
}

type line struct{ Text string }

// lineSink makes rows of the suite's values.
type lineSink struct {
	sink.Sink
	target sqlsink.Target[line]
}

func (s lineSink) Prepare(ctx context.Context, out *sink.Output) error {
	rows := *out
	rows.Parts = make([]sink.Part, 1)
	for _, r := range out.All() {
		var row sink.Record
		if err := s.target.Encode(line{string(r.Value)}, &row); err != nil {
			return err
		}
		rows.Parts[0].Records = append(rows.Parts[0].Records, row)
	}
	return s.Sink.Prepare(ctx, &rows)
}

type lines struct{ database }

func (l lines) Open() (sink.Sink, error) {
	target := sqlsink.Database[line](l.dialect, "lines", "text")
	k, err := target.Open("p", "out", emitter.Env{})
	l.closeAtEnd(k)
	return lineSink{k, target}, err
}

func (l lines) Records(ctx context.Context) ([]sink.Record, error) {
	return ask(ctx, l.db, func(r *sink.Record) []any { return []any{&r.Value} }, "SELECT text FROM lines ORDER BY rowid")
}

func TestOwnDialectForSinks(t *testing.T) {
	sinktest.Run(t, func(t *testing.T) sinktest.Target { return lines{newDatabase(t)} }, sinktest.ValuesOnly())
}
