package daemon_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state/sqlstate"
)

// This file has the tests of the PostgreSQL source that need no server. Nothing connects to unusedDatabase.

const unusedDatabase = "postgres://reader:secret@127.0.0.1:1/shop"

func TestMistakesWithPostgresSources(t *testing.T) {
	t.Parallel()
	const (
		inSQL  = "SET connections.postgres.url = '" + unusedDatabase + "';\nCREATE TABLE orders (id int PRIMARY KEY, at timestamptz) WITH (connector = 'postgres'"
		inYAML = "pipeline: shop\nconnections: {postgres: {url: '" + unusedDatabase + "'}}\nsources: {rows: {postgres: {}, types: {id: int}}}\n"
		table  = "states: {orders: {latest: {from: rows, key: id}}}\n"
		mirror = "states: {orders: {latest: {from: rows, key: id}}, counts: {postgres: {}}}\n" +
			"streams: {counts: {from: orders, steps: [{group_by: id}, {aggregate: {n: count()}}]}}"
	)
	for _, c := range []struct{ file, text, says string }{
		{"a.sql", inSQL + ");", ""},
		{"a.sql", inSQL + ", format = 'json');", "has its own format"},
		{"a.sql", inSQL + ", table = 'a.b.c');", "is not the name of a table"},
		{"a.sql", inSQL + ", event_time = 'at');", "cannot have an event time"},
		{"a.sql", inSQL + ", ttl = '1h', ttl_by = 'batch');", "cannot have ttl"},
		{"a.sql", inSQL + ");\nCREATE TABLE copy WITH (connector = 'postgres', table = 'public.orders') AS TABLE orders;", "sink copy writes to the table that orders reads"},
		{"a.sql", inSQL + ");\nCREATE TABLE copy WITH (connector = 'postgres', table = 'orders', url = '" + unusedDatabase + "2') AS TABLE orders;", ""},
		{"a.sql", inSQL + ");\nCREATE TABLE t (n int) WITH (connector = 'postgres', url = '" + unusedDatabase + "2');", "a connection name of their own"},
		{"a.sql", inSQL + ");\nSET cluster.slots = 2; SET connections.kafka.brokers = '127.0.0.1:1';", "Debezium"},
		{"a.sql", "CREATE TABLE t (n int) WITH (connector = 'postgres');", "names no url"},
		{"a.sql", "CREATE TABLE t WITH (connector = 'postgres');", "write CREATE TABLE name (columns)"},
		{"a.sql", inSQL + ");\nCREATE TABLE t () WITH (connector = 'postgres');\nCREATE VIEW v AS SELECT n FROM t;", "\n1 error,"},
		{"a.sql", inSQL + ");\nCREATE VIEW v AS SELECT shipped_at FROM orders;", "only the columns that this file declares, here id"},
		{"a.yaml", inYAML + table, ""},
		{"a.yaml", strings.Replace(inYAML, "postgres: {},", "postgres: {table: counts},", 1) + mirror, "state counts writes to the table that rows reads"},
		{"a.yaml", inYAML + "streams: {n: {from: rows, steps: [{aggregate: {n: count()}}]}}", "exactly one latest table must read it"},
		{"a.yaml", inYAML + "states: {orders: {latest: {from: rows, key: id + 1}}}", "consists of columns"},
		{"a.yaml", inYAML + "states: {orders: {latest: {from: rows, key: id, fields: [other]}}}", "there is no field other"},
		{"a.yaml", strings.Replace(inYAML, ", types: {id: int}", "", 1) + table, "has no columns"},
	} {
		j := &e2e.Job{T: t, Dir: t.TempDir()}
		j.File = filepath.Join(j.Dir, c.file)
		j.Put(c.file, c.text)
		code, out, errs := j.Command("validate")
		if (code == 0) != (c.says == "") || !strings.Contains(errs, c.says) || strings.Contains(out+errs, "secret") {
			t.Errorf("%s\nexit %d, want %q in:\n%s%s", c.text, code, c.says, out, errs)
		}
	}
}

func TestMistakesWithReplicate(t *testing.T) {
	t.Parallel()
	type row struct{ ID int64 }
	db := postgres.Database{URL: unusedDatabase}
	for says, declare := range map[string]func(p *engine.Pipeline){
		"is not a table of package":  func(p *engine.Pipeline) { engine.Replicate[int64, row](p, "t", gen.New(gen.Config{}), "id") },
		"is not the name of a table": func(p *engine.Pipeline) { engine.Replicate[int64, row](p, "t", db.Table(""), "id") },
		"is a copy of the database's": func(p *engine.Pipeline) {
			engine.Replicate[int64, row](p, "t", db.Table("t"), "id").Remove(func(row) bool { return true })
		},
		"sink copy writes to the table that t reads": func(p *engine.Pipeline) {
			rows := engine.FromTable(engine.Replicate[int64, row](p, "t", db.Table("t"), "id"))
			engine.UpsertTo(rows, "copy", sqlsink.Postgres[row](unusedDatabase, "public.t", "id").Key("id"))
		},
		"state t writes to the table that t reads": func(p *engine.Pipeline) {
			engine.Replicate[int64, row](p, "t", db.Table("t"), "id")
			engine.WriteThrough(p, "t", sqlstate.Postgres(unusedDatabase))
		},
		"different settings": func(p *engine.Pipeline) {
			engine.Replicate[int64, row](p, "t", db.Table("t"), "id")
			engine.Replicate[int64, row](p, "u", postgres.Database{URL: unusedDatabase + "2"}.Table("u"), "id")
		},
	} {
		p := engine.New("shop")
		declare(p)
		if err := p.Validate(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
}

// The command test takes the rows of such a table as JSON.
func TestTestsOfPostgresSources(t *testing.T) {
	t.Parallel()
	j := &e2e.Job{T: t, Dir: t.TempDir()}
	j.Put("shop.sql", "SET connections.postgres.url = '"+unusedDatabase+`';
		CREATE TABLE orders (id int PRIMARY KEY, customer text, amount numeric(8,2)) WITH (connector = 'postgres');
		CREATE MATERIALIZED VIEW revenue AS SELECT customer, sum(amount) AS total FROM orders GROUP BY 1;`)
	j.Put("shop_test.yaml", `tests:
  - name: follows changes
    batches:
      - records:
          orders: [{id: 1, customer: ann, amount: 2.5}, {id: 2, customer: ann, amount: 1}, {id: 3, customer: bob, amount: 7}]
      - records:
          orders: [{id: 2, customer: ann, amount: 4}, {_op: delete, id: 3}]
        expect:
          states:
            revenue: [{customer: ann, total: 6.5}]
`)
	var out e2e.LockedBuffer
	if code := daemon.Execute(t.Context(), []string{"test", "--deterministic", filepath.Join(j.Dir, "shop.sql")}, &out, &out); code != 0 {
		t.Errorf("exit %d\n%s", code, out.String())
	}
}
