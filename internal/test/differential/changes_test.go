package differential

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

// This file runs whole pipelines over files of Debezium events, with sinks and restarts. Its tables have hundreds of rows
// for each key, so that operators use their indexes, which the small cases of TestEveryCommitEqualsSQL do not.

// tables are the database's. Each has the columns id, g and v. In SQLite, tag is what the static table had for g when the
// row last changed.
var tables = []string{"a", "b"}

// A step turns the relation in into one with the columns id, g and v, in YAML and in SQL. other is a table.
type changeStep func(r *rand.Rand, in, other string) (yaml, query string)

var changeSteps = []changeStep{
	func(_ *rand.Rand, in, _ string) (string, string) {
		return `{filter: "v != nil && v % 3 != 0"}`, "SELECT id, g, v FROM " + in + " WHERE v % 3 != 0"
	},
	func(_ *rand.Rand, in, _ string) (string, string) { // rejects the rows with g = 0
		return `{set: {v: "id % (g ?? 1)"}}`, "SELECT id, g, id % coalesce(g, 1) FROM " + in + " WHERE g IS NOT 0"
	},
	func(_ *rand.Rand, in, _ string) (string, string) { // makes equal rows
		return `{set: {id: id % 7}}`, "SELECT id % 7, g, v FROM " + in
	},
	func(r *rand.Rand, in, _ string) (string, string) {
		n := pick(r, 1, 5, 60)
		return fmt.Sprintf("{top_n: {per: [g], rows: %d, by: [v desc, id], rank: place}}, {set: {id: id * 100 + place}}", n),
			fmt.Sprintf("SELECT id * 100 + place, g, v FROM (SELECT *, row_number() OVER (PARTITION BY g ORDER BY v DESC, id) "+
				"AS place FROM %s) WHERE place <= %d", in, n)
	},
	func(r *rand.Rand, in, _ string) (string, string) {
		f := pick(r, [2]string{"min(v)", "min(v)"}, [2]string{"max(v)", "max(v)"}, [2]string{"sum(v)", "sum(v)"},
			[2]string{"count_distinct(v)", "count(DISTINCT v)"})
		return "{group_by: [g]}, {aggregate: {id: count(), v: " + f[0] + "}}", "SELECT count(*), g, " + f[1] + " FROM " + in + " GROUP BY g"
	},
	func(r *rand.Rand, in, _ string) (string, string) {
		n := pick(r, 2, 70)
		return fmt.Sprintf("{over: {per: [g], by: [v, id], rows: %d, set: {m: max(id), s: sum(v)}}}, {set: {id: m, v: s}}", n),
			fmt.Sprintf("SELECT max(id) OVER w, g, sum(v) OVER w FROM %s WINDOW w AS (PARTITION BY g ORDER BY v, id ROWS %d PRECEDING)", in, n-1)
	},
	func(r *rand.Rand, in, other string) (string, string) { // many rows have one match
		kind := pick(r, "inner", "left")
		return fmt.Sprintf("{join: {with: %s, kind: %s, on: {g: id}, unbounded: true, as: o}}, {set: {g: o.g}}", other, kind),
			fmt.Sprintf("SELECT l.id, o.g, l.v FROM %s l %s JOIN %s o ON l.g = o.id", in, kind, other)
	},
	func(r *rand.Rand, in, other string) (string, string) {
		kind := pick(r, [2]string{"semi", ""}, [2]string{"anti", "NOT"})
		return fmt.Sprintf("{join: {with: %s, kind: %s, on: {v: v}, unbounded: true}}", other, kind[0]),
			fmt.Sprintf("SELECT id, g, v FROM %s l WHERE %s EXISTS (SELECT 1 FROM %s o WHERE o.v = l.v)", in, kind[1], other)
	},
}

// changeCase is a generated pipeline with its database.
type changeCase struct {
	t       *testing.T
	r       *rand.Rand
	dir     string
	db      *sql.DB
	streams string
	results []string // the streams that have sinks, which are views in SQLite
	lsn     int
	version int          // of the static table
	run     func() error // if set, it replaces runCaseIn
}

func newChangeCase(t *testing.T, seed uint64) *changeCase {
	c := &changeCase{t: t, r: rand.New(rand.NewPCG(seed, 2)), dir: t.TempDir(), db: must(sql.Open("sqlite", ":memory:"))}
	t.Cleanup(func() { _ = c.db.Close() })
	c.db.SetMaxOpenConns(1)
	for _, table := range tables {
		c.exec("CREATE TABLE " + table + " (id INTEGER PRIMARY KEY, g, v, tag)")
	}
	in := "a"
	if c.r.IntN(3) == 0 {
		in = c.add("a", "{lookup: {state: tags, key: g, as: t}}, {set: {g: t.tag}}", "SELECT id, tag, v FROM a")
	}
	for range 2 + c.r.IntN(3) {
		yaml, query := pick(c.r, changeSteps...)(c.r, in, pick(c.r, tables...))
		name := c.add(in, yaml, query)
		if c.r.IntN(3) > 0 {
			in = name
		}
	}
	return c
}

func (c *changeCase) exec(query string, args ...any) {
	if _, err := c.db.ExecContext(c.t.Context(), query, args...); err != nil {
		c.t.Fatalf("%s: %v", query, err)
	}
}

// add adds a stream. It may get a sink, which makes its producer keep identities.
func (c *changeCase) add(in, yaml, query string) (name string) {
	name = fmt.Sprint("r", strings.Count(c.streams, "\n"))
	c.streams += fmt.Sprintf("  %s: {from: %s, steps: [%s]}\n", name, in, yaml)
	c.exec("CREATE VIEW " + name + " (id, g, v) AS " + query)
	if c.r.IntN(3) == 0 {
		c.results = append(c.results, name)
		return name
	}
	c.streams += fmt.Sprintf("  %[1]s_sum: {from: %[1]s, steps: [{group_by: [g, v]}, {aggregate: {id: sum(id)}}]}\n", name)
	c.exec("CREATE VIEW " + name + "_sum (id, g, v) AS SELECT sum(id), g, v FROM " + name + " GROUP BY g, v")
	c.results = append(c.results, name+"_sum")
	return name
}

func (c *changeCase) yaml() string {
	text := fmt.Sprintf("pipeline: changes\nbatch: {max_records: %d}\nsources:\n", pick(c.r, 37, 150, 5000))
	states := "states:\n"
	if strings.Contains(c.streams, "tags") {
		states += "  tags: {static: {file: {paths: [tags.jsonl]}, decode: json, types: {g: int, tag: int}, key: g}}\n"
	}
	for _, table := range tables {
		text += fmt.Sprintf("  %s_events: {file: {paths: [%[1]s.jsonl]}, decode: debezium, types: {id: int, g: int, v: int}, "+
			"on_bad_record: skip}\n", table)
		states += fmt.Sprintf("  %s: {latest: {from: %[1]s_events, key: id, fields: [g, v]}}\n", table)
	}
	text += states + "streams:\n" + c.streams + "sinks:\n"
	for _, name := range c.results {
		text += fmt.Sprintf("  %s_out: {from: %[1]s, file: {dir: out/%[1]s}, changes: {op: op}, fields: [op, id, g, v]}\n", name)
	}
	return text
}

func (c *changeCase) write(file, text string, mode int) {
	f := must(os.OpenFile(filepath.Join(c.dir, file), os.O_CREATE|os.O_WRONLY|mode, 0o600))
	if _, err := f.WriteString(text); errors.Join(err, f.Close()) != nil {
		c.t.Fatal(file, err)
	}
}

// change makes n changes to a table, of which the given fraction are deletes.
func (c *changeCase) change(table string, n int, deletes float64) {
	var events strings.Builder
	emit := func(op, before, after string) {
		c.lsn += 8
		fmt.Fprintf(&events, `{"op":%q,"before":%s,"after":%s,"source":{"connector":"postgresql","schema":"s","table":%q,`+
			`"lsn":%d,"ts_ms":%[5]d}}`+"\n", op, before, after, table, c.lsn)
	}
	nullable := func(n int) *int {
		if c.r.IntN(20) == 0 {
			return nil
		}
		return new(c.r.IntN(n))
	}
	for range n {
		id := 1 + c.r.IntN(400) // 0 could be a filler for a column that was not logged
		exists := len(queryRows(c.t, c.db, fmt.Sprintf("SELECT 1 FROM %s WHERE id = %d", table, id))) > 0
		switch draw := c.r.Float64(); {
		case draw < 0.0003:
			emit("t", "null", "null")
			c.exec("DELETE FROM " + table)
		case draw < deletes && exists:
			emit("d", fmt.Sprintf(`{"id":%d}`, id), "null")
			c.exec("DELETE FROM "+table+" WHERE id = ?", id)
		case draw >= deletes:
			g, v := nullable(3), nullable(250)
			emit(map[bool]string{true: "u", false: "c"}[exists], "null", string(must(json.Marshal(map[string]any{"id": id, "g": g, "v": v}))))
			c.exec("REPLACE INTO "+table+" VALUES (?1, ?2, ?3, (?2 + ?4) % 3)", id, g, v, c.version)
		}
	}
	c.write(table+".jsonl", events.String(), os.O_APPEND)
}

// delivered applies the inserts and deletes of a sink.
func (c *changeCase) delivered(name string) (rows []string) {
	counts := map[string]int{}
	for _, file := range must(filepath.Glob(filepath.Join(c.dir, "out", name, "*.jsonl"))) {
		for line := range bytes.Lines(must(os.ReadFile(file))) {
			var e struct {
				Op       string
				ID, G, V *int64
			}
			if err := json.Unmarshal(line, &e); err != nil {
				c.t.Fatal(err)
			}
			row := []any{nil, nil, nil}
			for i, v := range [...]*int64{e.ID, e.G, e.V} {
				if v != nil {
					row[i] = *v
				}
			}
			key := text(row)
			counts[key] += map[string]int{"insert": 1, "delete": -1}[e.Op]
			if counts[key] < 0 {
				c.t.Fatalf("%s deletes a row that it does not have: %s", name, line)
			}
		}
	}
	for _, row := range slices.Sorted(maps.Keys(counts)) {
		rows = append(rows, slices.Repeat([]string{row}, counts[row])...)
	}
	return rows
}

const caseFile = "changes.yaml"

// runCaseIn runs the pipeline in a directory until it has caught up. log may be nil. memory, unless it is 0, is a limit
// that may be far below what a user can set.
func runCaseIn(ctx context.Context, dir string, memory int64, log hclog.Logger) error {
	p, err := spec.Load(filepath.Join(dir, caseFile), spec.Options{})
	if err != nil {
		return err
	}
	pl := must(p.Plan())
	pl.Memory = memory
	return engine.Run(ctx, engine.Wrap(pl), engine.Options{DataDir: filepath.Join(dir, "data"), UntilCaughtUp: true, Logger: log})
}

// round changes the tables, runs the pipeline until it has caught up, and returns the number of rows in its sinks.
func (c *changeCase) round(changes int, deletes float64) (rows int) {
	c.version += c.r.IntN(2)
	var tags strings.Builder
	for g := range 3 {
		fmt.Fprintf(&tags, `{"g":%d,"tag":%d}`+"\n", g, (g+c.version)%3)
	}
	c.write("tags.jsonl", tags.String(), os.O_TRUNC)
	for _, table := range tables {
		c.change(table, changes, deletes)
	}
	file := c.yaml()
	c.write(caseFile, file, os.O_TRUNC)
	run := c.run
	if run == nil {
		run = func() error { return runCaseIn(c.t.Context(), c.dir, 0, nil) }
	}
	if err := run(); err != nil {
		c.t.Fatalf("%v\n%s", err, file)
	}
	for _, name := range c.results {
		got, want := c.delivered(name), queryRows(c.t, c.db, "SELECT id, g, v FROM "+name)
		if !slices.Equal(got, want) {
			c.t.Fatalf("%s:\n got %q\nwant %q\n%s", name, got, want, file)
		}
		rows += len(got)
	}
	return rows
}

func TestSinksOfChangeStreamsEqualSQL(t *testing.T) {
	n, rows := max(cases()/25, 1), 0
	var log bytes.Buffer
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Debug, Exclude: func(_ hclog.Level, msg string, _ ...any) bool {
		return !strings.Contains(msg, "spilled")
	}})
	for seed := *first; seed < *first+n && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := newChangeCase(t, seed)
			if seed%8 == 7 {
				c.run = func() error { return runCaseIn(t.Context(), c.dir, 256<<10, logger) }
			}
			rows += c.round(700, 0.1) + c.round(20, 0.5) + c.round(600, 0.9) + c.round(200, 0.2)
		})
	}
	if rows == 0 {
		t.Error("no sink has had rows")
	}
	t.Log("batches that have spilled:", bytes.Count(log.Bytes(), []byte("\n")))
	if log.Len() == 0 && n >= 8 {
		t.Error("no batch has spilled")
	}
}
