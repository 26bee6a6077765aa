package yaml_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// sqlCase is a stream with the integer fields id, x and y, and the query that gives its rows. The tables a and b have
// the columns seq, id, k, v and at (in seconds). The view t holds the last row of each id in a, unless its v is 0.
type sqlCase struct{ from, steps, query string }

func overCase(from, settings, x, y, window, sqlX, sqlY string) sqlCase {
	return sqlCase{
		from, fmt.Sprintf("{over: {%s, set: {x: %q, y: %q}}}", settings, x, y),
		fmt.Sprintf("SELECT id, %s, %s FROM %s WINDOW w AS (%s)", sqlX, sqlY, from, window),
	}
}

func joinCase(settings, kind, condition string) sqlCase {
	return sqlCase{
		"a", fmt.Sprintf("{join: {with: b, on: {k: k}, as: b, kind: %s, %s}}, {set: {x: b.id, y: b.v}}", kind, settings),
		fmt.Sprintf("SELECT a.id, b.id, b.v FROM a %s JOIN b ON a.k = b.k AND %s", kind, condition),
	}
}

// closedCases are right once the watermark has passed all rows.
var closedCases = []sqlCase{
	overCase("a", "per: [k], rows: 3", "sum(v)", "lag(v, 4)", "PARTITION BY k ORDER BY at, seq ROWS 2 PRECEDING", "sum(v) OVER w", "lag(v, 4) OVER w"),
	overCase("a", "per: [k], range: 5s", "count()", "max(v)", "PARTITION BY k ORDER BY at RANGE 5 PRECEDING", "count(*) OVER w", "max(v) OVER w"),
	overCase("a", "range: 90s", "min(id)", "lag(id)", "ORDER BY at RANGE 90 PRECEDING", "min(id) OVER w", "lag(id) OVER (ORDER BY at, seq)"),
	overCase("a", "per: [k]", "sum(v)", "first(id)", "PARTITION BY k ORDER BY at, seq", "sum(v) OVER w", "first_value(id) OVER w"),
	overCase("a", "per: [k]", "lag(v)", "lag(id, 2)", "PARTITION BY k ORDER BY at, seq", "lag(v) OVER w", "lag(id, 2) OVER w"),
	joinCase("between: [-1s, 3s]", "full", "b.at - a.at BETWEEN -1 AND 3"),
	joinCase("between: [2s, 4s]", "left", "b.at - a.at BETWEEN 2 AND 4"),
	joinCase("window: {tumbling: 4s, offset: 1s}", "full", "(a.at - 1) / 4 = (b.at - 1) / 4"),
}

// currentCases are right after every batch.
var currentCases = []sqlCase{
	overCase("t", "per: [k], by: [at, id], rows: 3", "sum(v)", "lag(v, 4)", "PARTITION BY k ORDER BY at, id ROWS 2 PRECEDING", "sum(v) OVER w", "lag(v, 4) OVER w"),
	overCase("t", "by: [v desc, id]", "count()", "max(k)", "ORDER BY v DESC, id", "count(*) OVER w", "max(k) OVER w"),
	overCase("t", "by: [at, id], range: 2s", "sum(v)", "lag(id)", "ORDER BY at RANGE 2 PRECEDING", "sum(v) OVER w", "lag(id) OVER (ORDER BY at, id)"),
	overCase("t", "per: [k], by: [at], range: 9s", "min(v)", "count()", "PARTITION BY k ORDER BY at RANGE 9 PRECEDING", "min(v) OVER w", "count(*) OVER w"),
	{
		"t", "{set: {id: k}}, {over: {by: [id], rows: 4, set: {x: sum(id), y: lag(id)}}}", // many rows are equal
		"SELECT k, sum(k) OVER w, lag(k) OVER w FROM t WINDOW w AS (ORDER BY k ROWS 3 PRECEDING)",
	},
	{
		"distinct_values", "{set: {id: k}}",
		`SELECT k, count(DISTINCT v), count(DISTINCT id) + count(*) FROM a, (SELECT 0 AS back UNION SELECT 1) GROUP BY k, at / 5 - back`,
	},
	{
		"shared_values", "{set: {id: k, x: 'vs + 100 * odd + 10000 * ids', y: 'low + 1000 * n'}}",
		`SELECT k, count(DISTINCT v) + 100 * count(DISTINCT iif(id % 2 = 1, v, NULL)) + 10000 * count(DISTINCT id),
			count(DISTINCT iif(v < 3, id, NULL)) + 1000 * count(*) FROM a GROUP BY k`,
	},
	{
		"a", "{top_n: {rows: 3, by: [v desc, id], per: [k], rank: y}}, {set: {x: v}}",
		"SELECT * FROM (SELECT id, v, row_number() OVER (PARTITION BY k ORDER BY v DESC, id) AS y FROM a) WHERE y <= 3",
	},
	{ // the fields break the ties
		"a", "{top_n: {rows: 1, by: [k]}}, {set: {x: id, y: k}}",
		"SELECT id, id, k FROM a ORDER BY k, id LIMIT 1",
	},
	{
		"padded", "{join: {with: b, on: {k: k}, as: b, unbounded: true}}, {set: {x: b.v, y: len(pad)}}",
		fmt.Sprintf("SELECT a.id, b.v, %d FROM a JOIN b ON a.k = b.k", padding),
	},
	{
		"b", "{join: {with: padded, on: {k: k}, as: a, unbounded: true}}, {set: {x: a.v, y: len(a.pad)}}",
		fmt.Sprintf("SELECT b.id, a.v, %d FROM a JOIN b ON a.k = b.k", padding),
	},
}

// padding is the length of a field that makes a join keep rows in chunks, and large batches need several.
const padding = 3000

func sqlPipeline(cases []sqlCase) string {
	const source = "{file: {paths: [x]}, decode: json, types: {id: int, k: int, v: int, at: timestamp}, time: {field: at, lateness: 4s}}"
	text := "pipeline: p\nsources:\n  a: " + source + "\n  b: " + source + `
states:
  t: {latest: {from: a, key: id, remove: (v ?? 1) == 0}}
streams:
  windows:
    from: a
    steps:
      - window: {sliding: 10s, every: 5s, retention: 1h}
      - group_by: [k]
      - {aggregate: {x: count_distinct(v), n: count(), ids: count_distinct(id)}, emit: updates}
  distinct_values: {from: windows, steps: [{set: {y: ids + n}}]}
  shared_values: # more than eight functions
    from: a
    steps:
      - group_by: [k]
      - aggregate:
          {vs: count_distinct(v), odd: 'count_distinct(id % 2 == 1 ? v : nil)', n: count(), c1: count_distinct(k),
           c2: count_distinct(k), c3: count_distinct(k), c4: count_distinct(k), c5: count_distinct(k), c6: count_distinct(k),
           ids: count_distinct(id * 512 - 5000),
           low: 'count_distinct((v ?? 3) < 3 ? string(id) : nil)'}
  padded: {from: a, steps: [{set: {pad: '"` + strings.Repeat("x", padding) + `"'}}]}
`
	for i, c := range cases {
		text += fmt.Sprintf("  c%d: {from: %s, steps: [%s, {group_by: [id, x, y]}, {aggregate: {n: count()}}]}\n", i, c.from, c.steps)
	}
	return text
}

// TestOrderedOperatorsEqualSQL compares OVER windows, joins, top_n and count_distinct with SQLite.
func TestOrderedOperatorsEqualSQL(t *testing.T) {
	cases := slices.Concat(currentCases, closedCases)
	seeds := uint64(4)
	if testenv.Full() {
		seeds = 40
	} else if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		r, db := rand.New(rand.NewPCG(seed, 0)), openOracle(t)
		var in []enginetest.Input
		var want [][][]string
		size, ids, now := []int{4, 20, 10, 120}[seed%4], []int{6, 30, 12, 250}[seed%4], 1000
		for range 7 {
			records := enginetest.Input{}
			for range 1 + r.IntN(size) {
				source, id, k, v, at := []string{"a", "a", "b"}[r.IntN(3)], r.IntN(ids), r.IntN(3), new(r.IntN(7)), now+r.IntN(4)
				if r.IntN(9) == 0 {
					v = nil
				}
				record, _ := json.Marshal(map[string]any{"id": id, "k": k, "v": v, "at": stamp(at)})
				records[source], now = append(records[source], string(record)), now+r.IntN(2)*r.IntN(4)
				if _, err := db.ExecContext(t.Context(), "INSERT INTO "+source+" VALUES (NULL, ?, ?, ?, ?)", id, k, v, at); err != nil {
					t.Fatal(err)
				}
			}
			in, want = append(in, records), append(want, oracleRows(t, db, currentCases))
		}
		in = append(in, enginetest.AdvanceTo(time.Unix(int64(now)+200, 0)))
		build := parsed(t, sqlPipeline(cases))
		if testenv.Full() && seed == 0 {
			enginetest.Deterministic(t, build, in...)
		}
		result := enginetest.Run(t, build(), in...)
		for i := range want {
			compareCases(t, seed, result.At(batch.Txid(i+1)), cases, want[i])
		}
		compareCases(t, seed, result, cases, oracleRows(t, db, cases))
	}
}

func openOracle(t *testing.T) *sql.DB {
	db, err := sql.Open("sqlite", ":memory:")
	if err == nil {
		t.Cleanup(func() { db.Close() })
		db.SetMaxOpenConns(1)
		_, err = db.ExecContext(t.Context(), `CREATE TABLE a (seq INTEGER PRIMARY KEY, id, k, v, at);
			CREATE TABLE b (seq INTEGER PRIMARY KEY, id, k, v, at);
			CREATE VIEW t AS SELECT * FROM a WHERE seq IN (SELECT max(seq) FROM a GROUP BY id) AND v IS NOT 0`)
	}
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// oracleRows returns the sorted rows of each case.
func oracleRows(t *testing.T, db *sql.DB, cases []sqlCase) (all [][]string) {
	for _, c := range cases {
		var text sql.NullString
		query := "WITH q(id, x, y) AS (" + c.query + ") SELECT group_concat(json_array(id, x, y), ' ') FROM q"
		if err := db.QueryRowContext(t.Context(), query).Scan(&text); err != nil {
			t.Fatalf("%s: %v", c.query, err)
		}
		all = append(all, slices.Sorted(strings.FieldsSeq(text.String)))
	}
	return all
}

// countedRows returns the sorted rows of a state that counts them by id, x and y.
func countedRows(r *enginetest.Result, state string) (all []string) {
	text := func(v codec.Null[int64]) string {
		if !v.Valid {
			return "null"
		}
		return fmt.Sprint(v.V)
	}
	for k, n := range enginetest.State[struct{ ID, X, Y codec.Null[int64] }, int64](r, state) { // order: sorted below
		all = append(all, slices.Repeat([]string{"[" + text(k.ID) + "," + text(k.X) + "," + text(k.Y) + "]"}, int(n))...)
	}
	slices.Sort(all)
	return all
}

func compareCases(t *testing.T, seed uint64, r *enginetest.Result, cases []sqlCase, want [][]string) {
	t.Helper()
	for i := range want {
		if got := countedRows(r, fmt.Sprint("c", i)); !slices.Equal(got, want[i]) {
			t.Fatalf("seed %d, txid %d: %s\n got %v\nwant %v", seed, r.Txid(), cases[i].steps, got, want[i])
		}
	}
}
