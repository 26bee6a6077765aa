package daemon_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// Each record is a deletion for one sink and a row for the other.
const ticketsByStatus = `pipeline: tickets
batch: {retries: {attempts: 1}}
sources: {in: {file: {paths: ["in*.jsonl"]}, decode: json, types: {id: int, open: bool}}}
sinks:
  closed: {from: in, sqlite: {path: out.db, table: tickets, columns: [id, open], key: id, delete_if: open, create_table: true}}
  open: {from: in, sqlite: {path: out.db, table: tickets, columns: [id, open], key: id, delete_if: open == false}}
`

func TestRowsMoveBetweenSinksOfOneFile(t *testing.T) {
	t.Parallel()
	const all = "SELECT id || ':' || open FROM tickets ORDER BY id"
	j := e2e.NewJob(t, nil, ticketsByStatus)
	j.Put("in1.jsonl", e2e.Lines(`{"id":1,"open":true}`, `{"id":2,"open":false}`, `{"id":1,"open":false}`, `{"id":2,"open":true}`))
	j.Run(0)
	outDBHas(j, all, "1:0", "2:1")

	fails := func() {
		t.Helper()
		if code, _, log := j.Command(j.RunArgs("--until", "caught-up")...); code == 0 {
			t.Fatalf("the batch has committed:\n%s", log)
		}
	}
	outDBHas(j, `CREATE TRIGGER fails BEFORE UPDATE OF txid ON tridentd_sinks WHEN NEW.sink = 'open'
		BEGIN SELECT RAISE(ABORT, 'no'); END`)
	j.Put("in2.jsonl", e2e.Lines(`{"id":2,"open":false}`, `{"id":3,"open":true}`))
	fails()
	outDBHas(j, all, "1:0", "2:1")

	// Earlier releases gave each sink its own transaction, and could leave the batch half delivered.
	recorded := j.CopyOfData()
	outDBHas(j, "DROP TRIGGER fails; CREATE TABLE saved AS SELECT * FROM tridentd_sinks WHERE sink = 'open'")
	j.Run(0)
	outDBHas(j, "REPLACE INTO tridentd_sinks SELECT * FROM saved; DELETE FROM tickets WHERE id = 3")
	outDBHas(j, all, "1:0", "2:0")
	j.Data = recorded
	j.Run(0)
	outDBHas(j, all, "1:0", "2:0", "3:1")
}

func TestARowStaysUntilItsLastSinkDeletesIt(t *testing.T) {
	t.Parallel()
	const all = "SELECT id || ':' || coalesce(shop, '') || ':' || coalesce(units, '') || ':' || note FROM t ORDER BY 1"
	j := e2e.SalesJob(t,
		sqliteSink("northern", "t", "SELECT id, item, shop FROM sales WHERE shop = 'north'"),
		sqliteSink("large", "T", "SELECT item, id, units FROM sales WHERE units > 1"))
	j.Replace("table = 't'", "table = 't', key = 'id, item'")
	j.Replace("path = 'out.db'", "path = '"+j.Dir+"/./out.db'")
	j.Replace("table = 'T'", "table = 'T', key = 'item, id'")
	outDBHas(j, "CREATE TABLE t (id integer NOT NULL, item text NOT NULL, shop text, units integer, note text DEFAULT '', PRIMARY KEY (id, item))")
	j.Lacks(j.Run(0), "two sinks write one table")
	outDBHas(j, "UPDATE t SET note = 'kept'")
	j.Sells("2", "1,west,tea,2,2026-03-02T09:00:00Z", "2,north,jam,1,2026-03-02T15:00:00Z", "3,north,tea,4,2026-03-03T11:00:00Z")
	j.Run(0)
	outDBHas(j, all, "1::2:kept", "2:north::kept", "3:north:4:kept")
	j.Sells("3", "1,west,tea,1,2026-03-02T09:00:00Z", "3,west,tea,1,2026-03-03T11:00:00Z")
	j.Run(0)
	outDBHas(j, all, "2:north::kept")
	j.Succeeds("replay", "--verify", "--min-batches", "3")
}

func TestSinksInYAMLShareARow(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: words
sources: {in: {file: {paths: ["in*.jsonl"]}, decode: json, types: {id: int}}}
streams:
  counts: {from: in, steps: [{group_by: [id]}, {aggregate: {n: count()}}]}
  rare: {from: counts, steps: [{filter: n < 2}]}
  seen: {from: counts, steps: [{filter: n < 3}]}
sinks:
  a: {from: rare, changes: upsert, sqlite: {path: out.db, table: t, columns: [id, n], key: id}}
  b: {from: seen, changes: upsert, sqlite: {path: out.db, table: t, columns: [id], key: id}}
`)
	outDBHas(j, "CREATE TABLE t (id integer PRIMARY KEY, n integer DEFAULT 0)")
	for i, want := range [][]string{{"1"}, {"0"}, nil} {
		j.Put(fmt.Sprintf("in%d.jsonl", i), e2e.Lines(`{"id":7}`))
		j.Lacks(j.Run(0), "two sinks write one table")
		outDBHas(j, "SELECT n FROM t", want...)
	}
}

func TestSinksInGoShareARow(t *testing.T) {
	t.Parallel()
	type counted struct{ ID, N int64 }
	type seen struct{ ID string }
	type result = engine.Result[string, int64]
	j := e2e.SQLJob(t, "")
	outDBHas(j, "CREATE TABLE t (id text NOT NULL PRIMARY KEY, n integer DEFAULT 0)")
	out := filepath.Join(j.Dir, "out.db")
	for i, want := range [][]string{{"1"}, {"0"}, {"3"}, {"4"}, nil} {
		j.Put(fmt.Sprint("in", i), "7\n")
		p := engine.New("words")
		words := engine.From(p, "in", file.Paths(filepath.Join(j.Dir, "in*")), codec.String())
		counts := engine.FromState[int64](
			engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }), "counts", agg.Count[string]("n")))
		a := counts.Filter(func(r result) bool { return r.Value != 2 && r.Value < 5 })
		b := counts.Filter(func(r result) bool { return r.Value < 4 })
		engine.UpsertTo(engine.MapRows(a, func(r result) counted { return counted{7, r.Value} }), "a",
			sqlsink.SQLite[counted](out, "t", "id", "n").Key("id"))
		engine.UpsertTo(engine.MapRows(b, func(r result) seen { return seen{r.Key} }), "b",
			sqlsink.SQLite[seen](out, "T", "id").Key("id"))
		if err := engine.Run(t.Context(), p, engine.Options{DataDir: j.Data, UntilCaughtUp: true}); err != nil {
			t.Fatal(err)
		}
		outDBHas(j, "SELECT n FROM t", want...)
	}
}
