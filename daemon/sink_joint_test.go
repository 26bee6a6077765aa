package daemon_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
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
	j := newJob(t, nil, ticketsByStatus)
	j.put("in1.jsonl", lines(`{"id":1,"open":true}`, `{"id":2,"open":false}`, `{"id":1,"open":false}`, `{"id":2,"open":true}`))
	j.run(0)
	j.outDBHas(all, "1:0", "2:1")

	fails := func() {
		t.Helper()
		if code, _, log := j.command(j.runArgs("--until", "caught-up")...); code == 0 {
			t.Fatalf("the batch has committed:\n%s", log)
		}
	}
	j.outDBHas(`CREATE TRIGGER fails BEFORE UPDATE OF txid ON tridentd_sinks WHEN NEW.sink = 'open'
		BEGIN SELECT RAISE(ABORT, 'no'); END`)
	j.put("in2.jsonl", lines(`{"id":2,"open":false}`, `{"id":3,"open":true}`))
	fails()
	j.outDBHas(all, "1:0", "2:1")

	// Earlier releases gave each sink its own transaction, and could leave the batch half delivered.
	recorded := j.copyOfData()
	j.outDBHas("DROP TRIGGER fails; CREATE TABLE saved AS SELECT * FROM tridentd_sinks WHERE sink = 'open'")
	j.run(0)
	j.outDBHas("REPLACE INTO tridentd_sinks SELECT * FROM saved; DELETE FROM tickets WHERE id = 3")
	j.outDBHas(all, "1:0", "2:0")
	j.data = recorded
	j.run(0)
	j.outDBHas(all, "1:0", "2:0", "3:1")
}

func TestARowStaysUntilItsLastSinkDeletesIt(t *testing.T) {
	t.Parallel()
	const all = "SELECT id || ':' || coalesce(shop, '') || ':' || coalesce(units, '') || ':' || note FROM t ORDER BY 1"
	j := salesJob(t,
		sqliteSink("northern", "t", "SELECT id, item, shop FROM sales WHERE shop = 'north'"),
		sqliteSink("large", "T", "SELECT item, id, units FROM sales WHERE units > 1"))
	j.replace("table = 't'", "table = 't', key = 'id, item'")
	j.replace("path = 'out.db'", "path = '"+j.dir+"/./out.db'")
	j.replace("table = 'T'", "table = 'T', key = 'item, id'")
	j.outDBHas("CREATE TABLE t (id integer NOT NULL, item text NOT NULL, shop text, units integer, note text DEFAULT '', PRIMARY KEY (id, item))")
	j.lacks(j.run(0), "two sinks write one table")
	j.outDBHas("UPDATE t SET note = 'kept'")
	j.sells("2", "1,west,tea,2,2026-03-02T09:00:00Z", "2,north,jam,1,2026-03-02T15:00:00Z", "3,north,tea,4,2026-03-03T11:00:00Z")
	j.run(0)
	j.outDBHas(all, "1::2:kept", "2:north::kept", "3:north:4:kept")
	j.sells("3", "1,west,tea,1,2026-03-02T09:00:00Z", "3,west,tea,1,2026-03-03T11:00:00Z")
	j.run(0)
	j.outDBHas(all, "2:north::kept")
	j.succeeds("replay", "--verify", "--min-batches", "3")
}

func TestSinksInYAMLShareARow(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, `pipeline: words
sources: {in: {file: {paths: ["in*.jsonl"]}, decode: json, types: {id: int}}}
streams:
  counts: {from: in, steps: [{group_by: [id]}, {aggregate: {n: count()}}]}
  rare: {from: counts, steps: [{filter: n < 2}]}
  seen: {from: counts, steps: [{filter: n < 3}]}
sinks:
  a: {from: rare, changes: upsert, sqlite: {path: out.db, table: t, columns: [id, n], key: id}}
  b: {from: seen, changes: upsert, sqlite: {path: out.db, table: t, columns: [id], key: id}}
`)
	j.outDBHas("CREATE TABLE t (id integer PRIMARY KEY, n integer DEFAULT 0)")
	for i, want := range [][]string{{"1"}, {"0"}, nil} {
		j.put(fmt.Sprintf("in%d.jsonl", i), lines(`{"id":7}`))
		j.lacks(j.run(0), "two sinks write one table")
		j.outDBHas("SELECT n FROM t", want...)
	}
}

func TestSinksInGoShareARow(t *testing.T) {
	t.Parallel()
	type counted struct{ ID, N int64 }
	type seen struct{ ID string }
	type result = engine.Result[string, int64]
	j := sqlJob(t, "")
	j.outDBHas("CREATE TABLE t (id text NOT NULL PRIMARY KEY, n integer DEFAULT 0)")
	out := filepath.Join(j.dir, "out.db")
	for i, want := range [][]string{{"1"}, {"0"}, {"3"}, {"4"}, nil} {
		j.put(fmt.Sprint("in", i), "7\n")
		p := engine.New("words")
		words := engine.From(p, "in", file.Paths(filepath.Join(j.dir, "in*")), codec.String())
		counts := engine.FromState[int64](
			engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }), "counts", agg.Count[string]("n")))
		a := counts.Filter(func(r result) bool { return r.Value != 2 && r.Value < 5 })
		b := counts.Filter(func(r result) bool { return r.Value < 4 })
		engine.UpsertTo(engine.MapRows(a, func(r result) counted { return counted{7, r.Value} }), "a",
			sqlsink.SQLite[counted](out, "t", "id", "n").Key("id"))
		engine.UpsertTo(engine.MapRows(b, func(r result) seen { return seen{r.Key} }), "b",
			sqlsink.SQLite[seen](out, "T", "id").Key("id"))
		if err := engine.Run(t.Context(), p, engine.Options{DataDir: j.data, UntilCaughtUp: true}); err != nil {
			t.Fatal(err)
		}
		j.outDBHas("SELECT n FROM t", want...)
	}
}
