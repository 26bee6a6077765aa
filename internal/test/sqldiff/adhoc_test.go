//go:build realsql

package sqldiff

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	_ "github.com/tridentd/tridentd/adhoc"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/state"
)

// typedView has a column of each type that a view stores in another form than SQL computes with.
const typedView = `SELECT id, date '2025-01-30' + id::int AS day, id * interval '36 hours' AS span, id::text::bytea AS raw,
  to_jsonb(ARRAY[id, 1]) AS doc, ARRAY[date '2025-01-01' + id::int] AS days, (id / 4.0)::real AS part, (id / 3.0)::numeric(6,2) AS third,
  id::smallint AS small, ('00000000-0000-0000-0000-00000000000' || id)::uuid AS uid,
  id::char(3) AS code, time '22:00' + id * interval '1 hour' AS clock, json_build_object('b', id, 'a', 1.50) AS verbatim,
  (ARRAY['infinity', '-infinity']::date[])[id] AS due FROM (SELECT generate_series(0, 6)::bigint AS id) s`

// orderedQueries have only one right order of rows.
var orderedQueries = []string{
	`SELECT * FROM typed ORDER BY span DESC`,
	`SELECT day + 1 AS a, span / 2 AS b, length(raw) AS c, doc -> 0 AS d, days[1] - 1 AS e, third::text AS f, part * 2 AS g FROM typed ORDER BY uid DESC`,
	`SELECT id FROM typed ORDER BY nullif(id % 3, 1), doc DESC`,
	`SELECT id FROM typed ORDER BY nullif(id % 3, 1) DESC, id LIMIT 4 OFFSET 1`,
	`SELECT id FROM typed ORDER BY nullif(id % 3, 1) NULLS FIRST, -id LIMIT 5000 OFFSET 2`,
	`SELECT id FROM typed ORDER BY days DESC OFFSET 3`,
	`SELECT id / 3 AS n FROM typed ORDER BY 1 DESC FETCH FIRST 2 ROWS WITH TIES`,
	`SELECT DISTINCT id % 3 AS n FROM typed ORDER BY n DESC`,
	`SELECT DISTINCT ON (id % 2) id FROM typed ORDER BY id % 2 DESC, id DESC`,
	`SELECT id % 3 AS n FROM typed GROUP BY 1 ORDER BY sum(id) DESC, 1`,
	`SELECT id FROM typed WHERE id IN (5, 1, 9) UNION ALL SELECT small FROM typed WHERE id BETWEEN 2 AND 3 ORDER BY 1 DESC`,
	`SELECT count(*) AS n, sum(id) AS total FROM typed WHERE id > 6`,
	`SELECT id FROM typed ORDER BY id LIMIT 0`,
	`SELECT id FROM (SELECT * FROM typed ORDER BY day DESC) s WHERE id <> 2 LIMIT 5`,
	`SELECT verbatim::text AS v, concat(code, '|') AS c FROM typed WHERE due IS NULL OR due > '2025-01-01' ORDER BY clock DESC`,
	`SELECT id, mood, until FROM b WHERE mood >= 'ok'::mood ORDER BY mood DESC, until, id`,
	`SELECT code, sum(odd) AS odd FROM c WHERE code <> 'a' GROUP BY code ORDER BY 2, 1`,
	`SELECT * FROM generate_series(12, 1, -5) n`,
	`VALUES (1), (3), (2) ORDER BY 1 DESC`,
}

// The ad hoc queries read the tables that have a primary key, and a view in place of each stream.
func TestAdHoc(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = 4
		if testenv.Full() {
			n = 200
		}
	}
	pg := newOracle(t)
	chosen := chosenSeeds(t, n)
	for _, seed := range chosen {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 2))
			answer := adHocCase(t, pg, r)
			for range 20 {
				v := newViews(r, 1)[0]
				got, want := answer(v.query, v.oracle)
				slices.Sort(got)
				if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
					t.Errorf("%s\n got %s\nwant %s", v.query, got, want)
				}
			}
			for i := 0; i < len(orderedQueries) && seed == chosen[0]; i++ {
				if got, want := answer(orderedQueries[i], orderedQueries[i]); !slices.Equal(got, want) {
					t.Errorf("%s\n got %s\nwant %s", orderedQueries[i], got, want)
				}
			}
		})
	}
}

// adHocCase runs a pipeline, and gives PostgreSQL the same rows. It returns a function that asks both.
func adHocCase(t *testing.T, pg *pgx.Conn, r *rand.Rand) func(text, oracle string) (got, want []string) {
	exec := func(sql string, args ...any) {
		if _, err := pg.Exec(t.Context(), sql, args...); err != nil {
			t.Fatalf("PostgreSQL: %v\n%s", err, sql)
		}
	}
	exec("DROP TABLE IF EXISTS typed; CREATE TABLE typed AS " + typedView)
	var file strings.Builder
	fmt.Fprintf(&file, "CREATE MATERIALIZED VIEW typed AS %s;\n", typedView)
	h := newHistory(r, 5)
	for _, table := range tables {
		exec("DROP TABLE IF EXISTS " + table.name + "; " + table.definition())
		exec(fmt.Sprintf("INSERT INTO %s SELECT * FROM json_populate_recordset(null::%[1]s, $1::text::json)", table.name),
			string(marshal(append([]row{}, h.content[len(h.content)-1][table.name]...))))
		if table.keys > 0 {
			fmt.Fprintf(&file, "%s WITH (%s);\n", table.definition(), table.options())
			continue
		}
		own := batch.Partition{Source: table.name, Topic: table.name}
		table.name += "_in"
		fmt.Fprintf(&file, "%s WITH (%s);\n", table.definition(), table.options())
		fmt.Fprintf(&file, "CREATE MATERIALIZED VIEW %s AS SELECT * FROM %s;\n", own.Source, table.name)
		for _, step := range h.steps {
			step.Records[batch.Partition{Source: table.name, Topic: table.name}] = step.Records[own]
			delete(step.Records, own)
		}
	}
	pl := compile(t, file.String())
	script, err := scripted.NewScript(pl, "p", nil, h.steps)
	if err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		t.Fatal(err)
	}
	sql := query.NewSQL(query.NewAnswers(pl), query.SQLOptions{}).Answer
	return func(text, oracle string) (got, want []string) {
		rows := &canonicalRows{t: t}
		q := query.SQLRequest{Text: text, Timeout: time.Minute, Snapshot: db.Snapshot}
		if err := sql(t.Context(), q, rows); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		result, _ := pg.Query(t.Context(), "SELECT to_json(v.*)::text FROM ("+oracle+"\n) v", pgx.QueryExecModeSimpleProtocol)
		want, err := pgx.CollectRows(result, pgx.RowTo[string])
		if err != nil {
			t.Fatalf("PostgreSQL: %v\n%s", err, text)
		}
		for i := range want {
			want[i] = canonical(t, rows.columns, []byte(want[i]))
		}
		return rows.rows, want
	}
}

type canonicalRows struct {
	t       *testing.T
	columns []state.Column
	rows    []string
}

func (c *canonicalRows) Begin(_ batch.Txid, columns []state.Column) error {
	c.columns = columns
	return nil
}

func (c *canonicalRows) Row(values []value.Value) error {
	r := map[string]json.RawMessage{}
	for i, column := range c.columns {
		r[column.Name] = value.AppendJSON(nil, values[i])
	}
	c.rows = append(c.rows, canonical(c.t, c.columns, marshal(r)))
	return nil
}
