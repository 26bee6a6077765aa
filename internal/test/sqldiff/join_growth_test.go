package sqldiff

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/txstate"
)

// workOfLoadAndInsert returns the rows that a file's operators examine and emit to load n rows, and then to add one
// before them. Each value of a and of b occurs once, and c has two values.
func workOfLoadAndInsert(t *testing.T, statements string, n int) (load, insert int64) {
	t.Helper()
	pl := updatedTables["debezium"].plan(t, "stop", statements)
	partition, err := scripted.ParsePartition(pl, "t")
	if err != nil {
		t.Fatal(err)
	}
	var records []batch.Record
	for i := range n + 1 {
		const event = `{"op":"c","after":{"id":%d,"a":%d,"b":%d,"c":%d,"note":"%[1]d"}}`
		records = append(records, batch.Record{Value: fmt.Appendf(nil, event, i, i+2, i+4, i%2)})
	}
	script, err := scripted.NewScript(pl, "growth", nil, []scripted.Step{
		{Records: map[batch.Partition][]batch.Record{partition: records[1:]}},
		{Records: map[batch.Partition][]batch.Record{partition: records[:1]}},
	})
	if err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	runUpTo := func(batches int) (rows int64) {
		var m monitor.Monitor
		count := func(*txstate.Entry) {
			for _, stage := range m.Running()[0].Usage() {
				rows += stage.Examined + stage.Emitted
			}
		}
		in := &scripted.Input{Sources: script.Input().Sources, Batches: script.Input().Batches[:batches]}
		c := scripted.Circumstances{Procs: 1, Pending: 1, OnCommit: count}
		if err := in.Run(monitor.With(t.Context(), &m), script.Plan(pl), db, c); err != nil {
			t.Fatal(err)
		}
		return rows
	}
	return runUpTo(1), runUpTo(2)
}

func TestPlannedJoinsCostWhatChanged(t *testing.T) {
	t.Parallel()
	const byTenant = "SELECT z.id FROM t x JOIN t y ON y.c = x.c JOIN t z ON z.a = x.b AND z.note = y.note"
	for _, tc := range []struct{ hints, query string }{
		{"ALTER TABLE t ADD UNIQUE (b);", byTenant},
		{"ALTER TABLE t SET (estimated_rows = 1000, estimated_distinct.c = 2, estimated_distinct.a = 900);", byTenant},
		{query: "SELECT x.id FROM t x JOIN t y ON y.a = x.a JOIN t z ON z.b = y.b AND z.c = x.c WHERE x.id >= 0 AND z.id >= 0"},
		{query: "SELECT x.id, l.* FROM t x, LATERAL (SELECT b, min(b) OVER () FROM t WHERE a = x.id ORDER BY id DESC LIMIT 1) l"},
		{query: "SELECT id FROM t x WHERE EXISTS (SELECT FROM t y, t z WHERE y.a = x.id AND z.b = x.id)"},
		{query: "SELECT id, sum(a) OVER (ORDER BY id ROWS BETWEEN 3 PRECEDING AND 0 FOLLOWING) FROM t"},
		{query: "SELECT id, sum(a) OVER (ORDER BY id DESC RANGE BETWEEN UNBOUNDED PRECEDING AND 0 FOLLOWING) FROM t"},
		{query: "SELECT x.id, y.b FROM t x JOIN t y ON y.a = x.b OR y.note = x.note"},
		{query: "SELECT x.id, y.b FROM t x JOIN t y ON y.c = x.c AND y.id IN (x.a, x.b)"},
		{query: "SELECT x.id, y.b FROM t x LEFT JOIN t y ON y.a = x.note::int OR y.b + 1 = x.a"},
		{query: "SELECT x.id, y.b FROM t x FULL JOIN t y ON y.id = ANY (ARRAY[x.a, x.b])"},
		{query: "SELECT x.id, y.b FROM t x JOIN t y ON y.a = x.b OR x.b IS NULL"},
		{query: "SELECT id FROM t x WHERE EXISTS (SELECT FROM t y WHERE y.a = x.id OR y.b = x.id)"},
		{query: "SELECT id FROM t x WHERE NOT EXISTS (SELECT FROM t y WHERE x.id IN (y.a, y.b) AND y.c <> x.c)"},
		{query: "SELECT id, (SELECT count(*) FROM t y WHERE x.id IN (y.a, y.b)) FROM t x"},
		{query: "SELECT x.id, l.* FROM t x, LATERAL (SELECT b FROM t WHERE x.id IN (a, b) ORDER BY id LIMIT 1) l"},
	} {
		statements := tc.hints + "CREATE MATERIALIZED VIEW v AS " + tc.query
		load, insert := workOfLoadAndInsert(t, statements, 100)
		largerLoad, laterInsert := workOfLoadAndInsert(t, statements, 400)
		if insert == 0 || largerLoad > 5*load || 2*laterInsert > 3*insert {
			t.Errorf("%s\nwith four times the rows, a load grows from %d to %d, and an insert from %d to %d",
				statements, load, largerLoad, insert, laterInsert)
		}
	}
}
