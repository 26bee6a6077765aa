package sqlstate

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// place is a database as the suite sees it.
type place struct {
	t     *testing.T
	store Store
}

func sqliteFile(t *testing.T) place { return place{t, SQLite(filepath.Join(t.TempDir(), "a b.db"))} }

func (p place) open(s state.Schema) sink.Table {
	p.t.Helper()
	k, err := p.store.Open("p", s, emitter.Env{})
	must(p.t, err)
	p.t.Cleanup(func() { k.Close(context.Background()) }) //nolint:errcheck // the database goes
	return k
}

func (p place) Open() (sink.Table, error) { return p.open(sinktest.TableSchema()), nil }

func (p place) connect() (*sqldb.DB, error) {
	if url := p.store.cfg.URL; url != "" {
		return sqldb.OpenPostgres(url, "")
	}
	return sqlitedb.Open(p.store.cfg.Path)
}

func (p place) db() *sqldb.DB {
	db, err := p.connect()
	must(p.t, err)
	p.t.Cleanup(func() { db.Close() }) //nolint:errcheck // the database goes
	return db
}

func (p place) exec(statement string) {
	p.t.Helper()
	_, err := p.db().ExecContext(p.t.Context(), statement)
	must(p.t, err)
}

func (p place) Rows(ctx context.Context) ([]sinktest.Row, error) {
	rows, err := p.db().QueryContext(ctx, "SELECT window_start, name, n FROM suite")
	if err != nil {
		return nil, err
	}
	defer rows.Close() //nolint:errcheck // Err tells
	var all []sinktest.Row
	for rows.Next() {
		var r sinktest.Row
		var start any
		if err := rows.Scan(&start, &r.Name, &r.N); err != nil {
			return nil, err
		}
		if r.Start, err = instant(start); err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, rows.Err()
}

func TestConformanceSQLite(t *testing.T) {
	sinktest.RunTables(t, func(t *testing.T) sinktest.Tables { return sqliteFile(t) })
}

// changed has tables that the state doesn't fit, and mends them as the error says.
func changed(t *testing.T, newPlace func(t *testing.T) place, tables map[string]string) {
	for made, want := range tables {
		t.Run(want, func(t *testing.T) {
			p := newPlace(t)
			p.exec(made)
			k := p.open(sinktest.TableSchema())
			_, err := k.Claim(t.Context(), 1)
			e, ok := errors.AsType[*batch.Error](err)
			if !ok || e.Kind != batch.Permanent || e.Code != batch.CodeConfiguration || !strings.Contains(e.Error(), want) {
				t.Fatalf("%v, want %s", err, want)
			}
			_, remedy, _ := strings.Cut(e.Remedy, "run in ")
			_, statement, ok := strings.Cut(remedy, ": ")
			if !ok {
				t.Fatalf("remedy %s", e.Remedy)
			}
			p.exec(statement)
			if _, err := k.Claim(t.Context(), 1); err != nil {
				t.Fatalf("after %s: %v", statement, err)
			}
		})
	}
}

func TestChangedTableSQLite(t *testing.T) {
	changed(t, sqliteFile, map[string]string{
		"CREATE TABLE suite (window_start text NOT NULL, name text NOT NULL, PRIMARY KEY (window_start, name))": "no column n",
	})
}

// TestNoKey has a state that no row can be told by.
func TestNoKey(t *testing.T) {
	s := sinktest.TableSchema()
	s.Key = nil
	if _, err := SQLite("x").Describe(s); batch.CodeOf(err) != batch.CodeConfiguration {
		t.Errorf("%v", err)
	}
}
