package reading

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	_ "modernc.org/sqlite"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

const header = `pipeline: p
sources:
  changes:
    file: {paths: [changes.jsonl]}
    decode: json
    types: {id: int, g: string, n: int, gone: bool}
    on_bad_record: skip
states:
  t: {latest: {from: changes, key: id, fields: [g, n], remove: gone}}
streams:
  totals: {from: t, steps: [{group_by: [g]}, {aggregate: {total: sum(n)}}]}
`

// In SQLite, log has every record, and t has the last one of each id unless that is gone.
const oracleSchema = `
CREATE TABLE log (id, g, n, gone);
CREATE VIEW t AS SELECT id, g, n FROM log WHERE rowid IN (SELECT max(rowid) FROM log GROUP BY id) AND NOT gone;
CREATE VIEW totals AS SELECT g, sum(n) AS total FROM t GROUP BY g;`

// streams has the columns of each stream, with a bar after its key. One without an oracle only reads another.
var streams = []struct{ name, definition, columns, oracle string }{
	{
		"best", `{from: t, steps: [{top_n: {rows: 2, by: [n desc, id], per: [g], rank: place}}]}`, "g | place id n",
		`SELECT * FROM (SELECT g, row_number() OVER (PARTITION BY g ORDER BY n DESC, id) r, id, n FROM t) WHERE r <= 2`,
	},
	{
		"tied", `{from: t, steps: [{top_n: {rows: 30, offset: 1, by: [n], ties: keep, rank: place}}]}`, "| place g id n",
		`SELECT * FROM (SELECT rank() OVER (ORDER BY n) r, g, id, n FROM t) WHERE r BETWEEN 2 AND 31`,
	},
	{
		"narrow", `{from: totals, steps: [{top_n: {rows: 2, by: [total desc, g], rank: place}}]}`, "| place total",
		`SELECT row_number() OVER (ORDER BY total DESC, g), total FROM totals ORDER BY total DESC, g LIMIT 2`,
	},
	{"narrow_sum", `{from: narrow, steps: [{aggregate: {s: sum(total)}}]}`, "", ""},
	{
		"large", `{from: totals, steps: [{filter: total > 8}, {set: {twice: total * 2}}]}`, "g | total twice",
		`SELECT g, total, total * 2 FROM totals WHERE total > 8`,
	},
	{
		"spread", `{from: t, steps: [{filter: n < 2}, {flat_map: {one: '[1, 1]'}}, {drop: [g]}]}`, "id | n one",
		`SELECT id, n, 1 FROM t, (SELECT 1 UNION ALL SELECT 1) WHERE n < 2`,
	},
	{
		"failing", `{from: t, steps: [{set: {rest: 7 % n}}, {keep: [id, rest]}]}`, "id | rest",
		`SELECT id, 7 % n FROM t WHERE n <> 0`,
	},
	{
		"pairs", `{from: t, steps: [{join: {with: t, on: {g: g}, nulls: equal, unbounded: true, as: o}}, {keep: [g, id, o.id]}]}`, "g | id o.id",
		`SELECT a.g, a.id, b.id FROM t a JOIN t b ON a.g IS b.g`,
	},
	{
		"left", `{from: t, steps: [{join: {with: t, kind: left, on: {n: id}, nulls: distinct, where: o.n > 1, unbounded: true, as: o}}, {keep: [n, id, o.g]}]}`,
		"n | id o.g", `SELECT a.n, a.id, b.g FROM t a LEFT JOIN t b ON a.n = b.id AND b.n > 1`,
	},
	{
		"full", `{from: t, steps: [{join: {with: large, kind: full, on: {g: g}, nulls: distinct, unbounded: true, as: o}}, {keep: [g, o.total]}]}`,
		"| g o.total", `SELECT a.g, b.total FROM t a FULL JOIN (SELECT * FROM totals WHERE total > 8) b ON a.g = b.g`,
	},
	{
		"appended", `{from: changes, steps: [{join: {with: changes, on: {id: id}, nulls: distinct, unbounded: true, as: o}}, {keep: [id, n, o.n]}]}`,
		"id | n o.n", `SELECT a.id, a.n, b.n FROM log a JOIN log b USING (id)`,
	},
	{
		"running", `{from: t, steps: [{over: {per: [g], by: [id], set: {sum: sum(n)}}}]}`, "g | id n sum",
		`SELECT g, id, n, sum(n) OVER (PARTITION BY g ORDER BY id) FROM t`,
	},
	{
		"merged", `{from: [best, t], steps: [{keep: [id, n]}]}`, "| id n",
		`SELECT id, n FROM t UNION ALL
		 SELECT id, n FROM (SELECT row_number() OVER (PARTITION BY g ORDER BY n DESC, id) r, id, n FROM t) WHERE r <= 2`,
	},
	{
		"firsts", `{from: t, steps: [{dedup: {by: [g], nulls: equal}}]}`, "g | id n",
		`SELECT g, min(id), n FROM t GROUP BY g`,
	},
	{
		"firsts_and_nulls", `{from: t, steps: [{dedup: {by: [g]}}]}`, "g | id n",
		`SELECT g, min(id), n FROM t GROUP BY g, iif(g IS NULL, id, NULL)`,
	},
	{"threes", `{from: changes, steps: [{window: {count: 3}}, {group_by: [g]}, {aggregate: {rows: count()}, emit: updates}]}`, "", ""},
	{
		"windows", `{from: threes, steps: [{filter: rows > 1}]}`, "window_start window_end g | rows",
		`SELECT w * 3, w * 3 + 3, g, count(*) FROM (SELECT g, (row_number() OVER (PARTITION BY g) - 1) / 3 w FROM log)
		 GROUP BY w, g HAVING count(*) > 1`,
	},
	{"counted", `{from: t, steps: [{filter: n > 99}, {aggregate: {rows: count()}}]}`, "", ""},
	{"nothing", `{from: counted, steps: [{set: {next: rows + 1}}]}`, "| rows next", `SELECT 0, 1`},
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func compile(t *testing.T, text string) *plan.Plan {
	t.Helper()
	p, err := spec.Parse("p.yaml", []byte(text), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return must(p.Plan())
}

// run returns the store that the batches leave, and a snapshot after each.
func run(t *testing.T, pl *plan.Plan, batches [][]batch.Record, slots pebblestate.Remote) (db *pebblestate.DB, snaps []*pebblestate.Snapshot) {
	t.Helper()
	var steps []scripted.Step
	for _, records := range batches {
		steps = append(steps, scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "changes", Topic: "changes"}: records}})
	}
	script := must(scripted.NewScript(pl, "p", nil, steps))
	db = must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: "d", FS: vfs.NewMem(), Pipeline: pl.Name, CreateIfMissing: true, Remote: slots}))
	t.Cleanup(func() {
		for _, s := range snaps {
			_ = s.Close()
		}
		_ = db.Close()
	})
	c := scripted.Circumstances{Procs: 1, Pending: 1, OnCommit: func(*txstate.Entry) { snaps = append(snaps, must(db.Snapshot())) }}
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, c); err != nil {
		t.Fatal(err)
	}
	return db, snaps
}

// slotsOf serves the rows of another store as those of a cluster's slots.
type slotsOf struct {
	pebblestate.Remote
	snap *pebblestate.Snapshot
}

func (s slotsOf) Scan(ctx context.Context, _ pebblestate.Point, name string, shard int, from, to []byte) iter.Seq2[pebblestate.Row, error] {
	if shard == pebblestate.AllShards {
		return s.snap.Scan(ctx, name, from, to)
	}
	return s.snap.ScanShard(ctx, name, shard, from, to)
}

// ReadRanges reads forward only.
func (s slotsOf) ReadRanges(ctx context.Context, at pebblestate.Point, read pebblestate.SlotRead, yield func(pebblestate.Row) bool) error {
	if read.Access == pebblestate.Backward {
		return errors.ErrUnsupported
	}
	for _, keys := range read.Ranges {
		if read.Access == pebblestate.Points {
			keys.To = append(slices.Clip(keys.From), 0)
		}
		for row, err := range s.Scan(ctx, at, read.State, read.Shard, keys.From, keys.To) {
			if err != nil || !yield(row) {
				return err
			}
		}
	}
	return nil
}

func TestStreamsEqualSQLite(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	text.WriteString(header)
	for _, s := range streams {
		fmt.Fprintf(&text, "  %s: %s\n", s.name, s.definition)
	}
	pl, oracle := compile(t, text.String()), must(sql.Open("sqlite", ":memory:"))
	defer oracle.Close()
	oracle.SetMaxOpenConns(1)
	must(oracle.ExecContext(t.Context(), oracleSchema))

	r := rand.New(rand.NewPCG(1, 2))
	var batches [][]batch.Record
	var want []map[string][]string
	for _, size := range []int{1, 5, 200, 30} { // a key of pairs gets more results than a piece holds
		var records []batch.Record
		for range size {
			id, g, n, gone := r.IntN(120), []string{`"a"`, `"a"`, `"b"`, `"c"`, "null"}[r.IntN(5)], r.IntN(12), r.IntN(5) == 0
			records = append(records, batch.Record{Value: fmt.Appendf(nil, `{"id":%d,"g":%s,"n":%d,"gone":%t}`, id, g, n, gone)})
			must(oracle.ExecContext(t.Context(), `INSERT INTO log VALUES (?, ? ->> '$', ?, ?)`, id, g, n, gone))
		}
		batches, want = append(batches, records), append(want, map[string][]string{})
		for _, s := range streams {
			if s.oracle != "" {
				want[len(want)-1][s.name] = ask(t, oracle, s.oracle)
			}
		}
	}
	_, snaps := run(t, pl, batches, nil)
	placed, _ := run(t, pl, batches, slotsOf{snap: snaps[len(snaps)-1]})
	placement := pebblestate.Placement{Generation: 1, Slots: 1, Seeded: true}
	for _, s := range must(snaps[0].Schemas()) {
		placement.States = append(placement.States, s.Name)
	}
	if err := placed.Place(t.Context(), placement); err != nil {
		t.Fatal(err)
	}
	onSlots := must(placed.Snapshot())
	defer onSlots.Close()

	answers := query.NewAnswers(pl)
	for i, snap := range append(slices.Clip(snaps), onSlots) {
		for _, s := range streams {
			if s.oracle == "" {
				continue
			}
			table, want := must(answers.Table(snap, s.name)), want[min(i, len(want)-1)][s.name]
			if got := columnsOf(table); got != s.columns {
				t.Fatalf("%s has the columns %q, want %q", s.name, got, s.columns)
			}
			if got := rowsOf(t, table); !slices.Equal(got, want) {
				t.Fatalf("%s in snapshot %d:\n got %q\nwant %q", s.name, i, got, want)
			}
			if i >= len(snaps)-1 {
				checkKey(t, table, want)
				checkResuming(t, table)
			}
		}
	}
}

func ask(t *testing.T, db *sql.DB, text string) (all []string) {
	rows := must(db.QueryContext(t.Context(), text))
	defer rows.Close()
	for rows.Next() {
		cells := make([]sql.NullString, len(must(rows.Columns())))
		var into []any
		for i := range cells {
			into = append(into, &cells[i])
		}
		if err := rows.Scan(into...); err != nil {
			t.Fatal(err)
		}
		line := ""
		for _, c := range cells {
			line += c.String + ","
		}
		all = append(all, line)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return all
}

func columnsOf(t *query.Table) string {
	var names []string
	for _, c := range query.Columns(t.Schema) {
		names = append(names, c.Name)
	}
	return strings.Join(slices.Insert(names, len(t.Schema.Key), "|"), " ")
}

func rowsOf(t *testing.T, table *query.Table, keys ...string) (all []string) {
	t.Helper()
	if err := table.Rows(t.Context(), keys, func(row []value.Value) error {
		var line []byte
		for _, v := range row {
			line = append(value.AppendText(line, v), ',')
		}
		all = append(all, string(line))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return all
}

// checkKey selects the rows that have the same first key column as the last one.
func checkKey(t *testing.T, table *query.Table, all []string) {
	if len(table.Schema.Key) == 0 {
		return
	}
	key, _, _ := strings.Cut(all[len(all)-1], ",")
	want := slices.DeleteFunc(slices.Clone(all), func(row string) bool { return !strings.HasPrefix(row, key+",") })
	if got := rowsOf(t, table, key); !slices.Equal(got, want) {
		t.Errorf("%s %s:\n got %q\nwant %q", table.Schema.Name, key, got, want)
	}
}

// checkResuming checks that a scan which starts at a row has that row and the ones after it.
func checkResuming(t *testing.T, table *query.Table) {
	ids := func(start []byte) (all []string) {
		for row, err := range table.Scan(t.Context(), query.Span{}, start) {
			all = append(all, string(must(row, err).Key))
		}
		return all
	}
	all := ids(nil)
	if len(slices.Compact(slices.Sorted(slices.Values(all)))) != len(all) {
		t.Errorf("%s: two rows have the same id", table.Schema.Name)
	}
	for _, i := range []int{len(all) / 3, len(all) - 1} {
		if got := ids([]byte(all[i])); !slices.Equal(got, all[i:]) {
			t.Errorf("%s: from row %d of %d, a scan has %d rows", table.Schema.Name, i, len(all), len(got))
		}
	}
}

func TestStreamsThatCannotBeComputedSayWhy(t *testing.T) {
	t.Parallel()
	timed := strings.NewReplacer("gone: bool}", "gone: bool, at: timestamp}\n    time: {field: at, lateness: 0s}", "fields: [g, n]", "fields: [g, n, at]")
	for _, c := range []struct{ from, step, cause string }{
		{"t", "{set: {at: now()}}", "depends on more than the row"},
		{"t", "{lookup: {state: totals, key: g, as: o}}", "what its lookup in totals has found is not stored"},
		{"changes", "{dedup: {by: [id], keep: last}}", "stores only keys"},
		{"changes", "{join: {with: t, on: {id: id}, within: 1m, as: o}}", "when their retention ends"},
		{"[t, changes]", "{keep: [n]}", "append-only"},
	} {
		text := fmt.Sprintf("%s  s: {from: %s, steps: [%s]}\n", timed.Replace(header), c.from, c.step)
		if _, err := spec.Parse("p.yaml", []byte(text), spec.Options{}); err == nil || !strings.Contains(err.Error(), c.cause) {
			t.Errorf("a pipeline that ends in %s: %v", c.step, err)
		}
		pl := compile(t, text+"  sum: {from: s, steps: [{aggregate: {n: sum(n)}}]}\n")
		_, snaps := run(t, pl, [][]batch.Record{{{Value: []byte(`{"id":1,"n":1,"at":"2020-01-01T00:00:00Z"}`)}}}, nil)
		if err := must(query.NewAnswers(pl).Table(snaps[0], "s")).Check(t.Context()); err == nil || !strings.Contains(err.Error(), c.cause) {
			t.Errorf("reading after %s: %v", c.step, err)
		}
	}
}

func TestAStreamIsNotReadWithAnotherLayout(t *testing.T) {
	t.Parallel()
	top := func(fields string) *plan.Plan {
		return compile(t, header+"  s: {from: t, steps: [{top_n: {rows: 1, by: [n]}}, {keep: ["+fields+"]}]}\n")
	}
	_, snaps := run(t, top("id"), [][]batch.Record{{{Value: []byte(`{"id":1,"g":"a","n":1}`)}}}, nil)
	if err := must(query.NewAnswers(top("g")).Table(snaps[0], "s")).Check(t.Context()); err == nil || !strings.Contains(err.Error(), "in another form") {
		t.Errorf("got %v", err)
	}
}

func TestAJoinWithoutResultsCanBeInterrupted(t *testing.T) {
	t.Parallel()
	pl := compile(t, header+"  s: {from: t, steps: [{join: {with: t, on: {g: g}, where: o.id + id < 0, unbounded: true, as: o}}]}\n")
	var records []batch.Record
	for id := range 50 {
		records = append(records, batch.Record{Value: fmt.Appendf(nil, `{"id":%d,"g":"a","n":1,"gone":false}`, id)})
	}
	_, snaps := run(t, pl, [][]batch.Record{records}, nil)
	table, steps := must(query.NewAnswers(pl).Table(snaps[0], "s")), 0
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	table.Pace = func() {
		steps++
		if steps == 100 {
			cancel()
		}
	}
	if err := table.Rows(ctx, []string{"a"}, func([]value.Value) error { return nil }); !errors.Is(err, context.Canceled) || steps > 110 {
		t.Errorf("after %d of about 2,500 steps: %v", steps, err)
	}
}
