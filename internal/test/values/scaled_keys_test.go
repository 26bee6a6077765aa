package values

import "testing"

func TestCommandsFindARowThatHasScalesInItsKey(t *testing.T) {
	t.Parallel()
	const file = `CREATE TABLE t (id int PRIMARY KEY, fee numeric(6,2)) WITH (connector = 'file', paths = '*.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW v AS SELECT coalesce(fee, 0) AS x FROM t;
		CREATE MATERIALIZED VIEW indexed AS SELECT id / 10 AS k, coalesce(fee, 0) AS x FROM t;
		CREATE INDEX ON indexed (x);
		CREATE MATERIALIZED VIEW total AS SELECT coalesce(sum(fee), 0) AS x FROM t`
	p := newProject(t)
	p.write("1.jsonl", `{"id":1}`+"\n"+`{"id":2,"fee":0}`+"\n"+`{"id":3,"fee":0}`+"\n")
	p.run(0, file)
	p.write("2.jsonl", `{"id":4,"fee":16.5}`+"\n")
	p.run(0, file)
	for _, view := range []string{"v", "indexed"} {
		p.selects("SELECT x::text FROM "+view+" WHERE x = 0 ORDER BY 1", "0", "0.00", "0.00")
		p.selects("SELECT x::text FROM "+view+" WHERE x > 0 AND x <= 16.5", "16.50")
		p.selects("SELECT count(*) FROM t JOIN "+view+" ON x = fee WHERE id = 2", "3")
	}
	expectText(t, p.exits(0, "query", "v", "16.5", "--format", "table"), "16.50")
	expectText(t, p.exits(0, "explain", "v", "16.5"), "insert", "2.jsonl")
	expectText(t, p.exits(0, "diff", "v", "1", "--format", "table"), "16.50")
	expectText(t, p.exits(0, "diff", "total", "1", "--format", "table"), "0.00", "16.50")
}
