package sqlstate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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

// refillKeepsEndedSessions refills a table of sessions in which the earliest start is that of one that is still stored.
func refillKeepsEndedSessions(t *testing.T, p place) {
	schema := sinktest.TableSchema()
	schema.Key = slices.Insert(schema.Key, 1, state.Column{Name: "window_end", Type: "timestamp"})
	k := p.open(schema)
	_, err := k.Claim(t.Context(), 1)
	must(t, err)
	session := func(name, start, end string) *sink.Record {
		key := fmt.Sprintf(`{"window_start":"2026-03-01T%s:00Z","window_end":"2026-03-01T%sZ","name":%q`, start, end, name)
		return &sink.Record{Key: []byte(key + "}"), Value: []byte(key + `,"n":1}`)}
	}
	refill := func(r sink.Refill, rows ...*sink.Record) {
		r.Rows = func(yield func(*sink.Record, error) bool) {
			for _, row := range rows {
				if !yield(row, nil) {
					return
				}
			}
		}
		must(t, k.Refill(t.Context(), r))
	}
	long := session("long", "09:00", "12:00:00")
	refill(sink.Refill{Progress: sink.Progress{Txid: 1, Epoch: 1}, Keep: sink.NoTimestamp},
		session("early", "08:00", "11:30:00"), long, session("ended", "09:10", "10:59:59.5"),
		session("at the bound", "09:20", "11:00:00"), session("later", "09:30", "11:00:00.5"))

	hour := func(n int) int64 { return time.Date(2026, 3, 1, n, 0, 0, 0, time.UTC).UnixNano() }
	refill(sink.Refill{Progress: sink.Progress{Txid: 2, Epoch: 1}, Keep: hour(9), KeepEnded: hour(11)}, long)
	names, err := sqldb.Texts(p.db().QueryContext(t.Context(), "SELECT name FROM suite ORDER BY name"))
	must(t, err)
	if want := []string{"early", "ended", "long"}; !slices.Equal(names, want) {
		t.Errorf("the table has %q, want %q", names, want)
	}
}

func TestRefillKeepsEndedSessionsSQLite(t *testing.T) { refillKeepsEndedSessions(t, sqliteFile(t)) }
