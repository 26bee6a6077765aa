//go:build realsql

package sqldiff

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestGenerated(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = 20
		if testenv.Full() {
			n = 500
		}
	}
	pg, all := newOracle(t), tally{}
	for seed := *first; seed < *first+n; seed++ { // fixed, because a random sample could fail the last check by chance
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			all.add(compare(t, pg, r, newViews(r, 10), seed%40 == 10))
		})
	}
	t.Logf("%d queries, of which %d had rows and %d changed", all.views, all.filled, all.changed)
	if all.views >= 200 && 5*all.changed < 3*all.views {
		t.Error("too few views change for the test to mean much")
	}
}

// tally counts views.
type tally struct{ views, filled, changed int }

// add counts the views of a case, given the rows of each after each batch.
func (c *tally) add(views [][]map[string]int) {
	for _, rows := range views {
		c.views++
		if slices.ContainsFunc(rows, func(r map[string]int) bool { return len(r) > 0 }) {
			c.filled++
		}
		if slices.ContainsFunc(rows, func(r map[string]int) bool { return !maps.Equal(r, rows[0]) }) {
			c.changed++
		}
	}
}

// Each file in testdata has queries that end in semicolons. A comment "-- waits" sets view.waits, and the query after a
// comment "-- in PostgreSQL" is view.oracle.
func TestWritten(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	files, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	chosen := testenv.Share(t, 2)
	for _, f := range files {
		views := viewsIn(t, f.Name())
		for seed := *first; seed < *first+max(*seeds, 2); seed++ {
			if *seeds == 0 && !chosen(int(seed)) {
				continue
			}
			t.Run(fmt.Sprint(f.Name(), "/", seed), func(t *testing.T) { compare(t, pg, rand.New(rand.NewPCG(seed, 1)), views, false) })
		}
	}
}

func viewsIn(t *testing.T, file string) (views []view) {
	text, err := os.ReadFile("testdata/" + file)
	if err != nil {
		t.Fatal(err)
	}
	for q := range strings.SplitSeq(strings.TrimSuffix(string(text), ";\n"), ";\n") {
		own, oracle, _ := strings.Cut(q, "-- in PostgreSQL")
		views = append(views, view{name: fmt.Sprint("v", len(views)), query: own, oracle: oracle, waits: strings.Contains(q, "-- waits")})
	}
	return views
}

// Once the watermark has passed all windows, no join and no top-N has a row. An aggregate keeps its results for a while.
func TestClosedWindowsAreForgotten(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(*first, 1))
	text := pipelineFile(viewsIn(t, "closing.sql"))
	for _, line := range compile(t, text).Lines {
		if strings.Contains(line, "[state ") && !strings.HasSuffix(line, ", bounded]") && !strings.HasSuffix(line, ", as above]") {
			t.Errorf("not bounded: %s", line)
		}
	}
	o := run(t, r, text, newHistory(r, 5))
	rowsOfOperators := func(snap *pebblestate.Snapshot) (states []string) {
		all, err := snap.StateDigests(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range all {
			if kind, _, _ := strings.Cut(s.State, "."); s.Rows > 0 && slices.Contains([]string{"join", "top", "changes"}, kind) {
				states = append(states, s.State)
			}
		}
		return states
	}
	if before, after := rowsOfOperators(o.snapshots[4]), rowsOfOperators(o.snapshots[6]); len(before) == 0 || len(after) > 0 {
		t.Errorf("%q have rows while windows are open, and %q after that", before, after)
	}
}

// oracleFunctions are the functions of windows in PostgreSQL, and a clock that the test sets.
const oracleFunctions = `
CREATE FUNCTION hop(at timestamptz, slide interval, size interval) RETURNS TABLE (window_start timestamptz, window_end timestamptz)
LANGUAGE sql AS $$
  SELECT s, s + size FROM generate_series(date_bin(slide, at, 'epoch'), at - size, -slide) s WHERE at < s + size
$$;
CREATE FUNCTION tumble(at timestamptz, size interval) RETURNS TABLE (window_start timestamptz, window_end timestamptz)
LANGUAGE sql AS $$ SELECT * FROM hop(at, size, size) $$;
CREATE FUNCTION test_clock() RETURNS timestamptz STABLE LANGUAGE sql AS $$ SELECT current_setting('test.clock')::timestamptz $$;
SET timezone = 'UTC';
SET jit = off;
`

func newOracle(t *testing.T) *pgx.Conn {
	conn, err := pgx.Connect(t.Context(), testenv.PostgresWithoutSlots(t).Database(t, testenv.CollationC))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.PgConn().Conn().Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := conn.Exec(t.Context(), oracleFunctions); err != nil {
		t.Fatal(err)
	}
	return conn
}

func compile(t testing.TB, text string) *plan.Plan {
	t.Helper()
	p, err := spec.Parse("p.sql", []byte(text), spec.Options{})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

// openStore makes a store in memory. Depending on the pipeline's text, it has room for no resident shard, for a few, or
// for all.
func openStore(t *testing.T, pl *plan.Plan, text string) (*pebblestate.DB, error) {
	disk := vfs.NewMem()
	created, err := scripted.OpenStore(t.Context(), pl, disk)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(inbox.MarkSupplied(t.Context(), created, pl), created.Close()); err != nil {
		return nil, err
	}
	room := []int64{0, 16 << 10, 16 << 20, 16 << 20}
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "data", FS: disk, Pipeline: pl.Name, ResidentBytes: room[len(text)%len(room)],
	})
	if err != nil {
		return nil, err
	}
	db.NoteBacklog(1, false) // no shard is loaded during a backlog
	return db, nil
}

// outcome is what a run has left after each batch.
type outcome struct {
	snapshots []*pebblestate.Snapshot
	outputs   scripted.Outputs
}

// run runs the batches, and restarts in between. At times it compiles the plan again for that, or spills, or also runs
// the batches on a cluster.
func run(t *testing.T, r *rand.Rand, text string, h history) *outcome {
	pl, o := compile(t, text), &outcome{outputs: scripted.Outputs{}}
	script := h.script(t, pl)
	db, err := openStore(t, pl, text)
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	t.Cleanup(func() {
		for _, s := range o.snapshots {
			failed = errors.Join(failed, s.Close())
		}
		failed = errors.Join(failed, db.Close())
		if failed != nil {
			t.Error(failed)
		}
	})
	c := scripted.Circumstances{Procs: 1 + r.IntN(2), Pending: 1 + r.IntN(3), OnOutput: o.outputs.Add, OnCommit: func(*txstate.Entry) {
		snap, err := db.Snapshot()
		o.snapshots, failed = append(o.snapshots, snap), errors.Join(failed, err)
	}}
	if r.IntN(8) == 0 {
		c.Wire, c.Spill = true, 4<<10
	}
	all := script.Input()
	part := &scripted.Input{Sources: all.Sources, Batches: all.Batches[:1+r.IntN(len(all.Batches))]}
	if err = part.Run(t.Context(), script.Plan(pl), db, c); err == nil {
		if r.IntN(4) == 0 {
			pl = compile(t, text)
		}
		err = all.Run(t.Context(), script.Plan(pl), db, c)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	if r.IntN(12) == 0 {
		if diff, err := all.OnSlots(t.Context(), script.Plan(pl), db, 2, onSlots(text)); diff != "" || err != nil {
			t.Fatalf("on a cluster: %s%v\n%s", diff, err, text)
		}
	}
	return o
}

// verifying is held during scripted.Input.Verify, which changes GOMAXPROCS and then restores it.
var verifying sync.Mutex

// crash runs the batches under several schedules, and with crashes that lose what has not been synced.
func crash(t *testing.T, text string, h history) {
	pl := compile(t, text)
	script := h.script(t, pl)
	build := func() (*plan.Plan, error) { return script.Plan(pl), nil }
	verifying.Lock()
	defer verifying.Unlock()
	if diff, err := script.Input().Verify(t.Context(), build, scripted.Options{Crashes: 2}); diff != "" || err != nil {
		t.Fatalf("with crashes: %q %v\n%s", diff, err, text)
	}
}

// compare returns the rows that each view has had after each batch. With crashes, it also checks that a crash of the
// store changes no result.
func compare(t *testing.T, pg *pgx.Conn, r *rand.Rand, views []view, crashes bool) [][]map[string]int {
	exec := func(sql string) {
		if _, err := pg.Exec(t.Context(), sql); err != nil {
			t.Fatalf("PostgreSQL: %v\n%s", err, sql)
		}
	}
	exec("BEGIN")
	defer exec("ROLLBACK; DEALLOCATE ALL")
	for _, table := range tables {
		exec(table.definition())
	}
	for _, v := range views {
		if v.oracle == "" {
			v.oracle = v.query
		}
		exec(fmt.Sprintf("CREATE VIEW %s AS %s\n; PREPARE %[1]s AS SELECT to_json(v.*)::text FROM %[1]s v", v.name, onTestClock.Replace(v.oracle)))
	}
	text, h := pipelineFile(views), newHistory(r, 5)
	o, sunk, wrong := run(t, r, text, h), map[string]int{}, map[string]bool{}
	if crashes {
		crash(t, text, h)
	}
	had, wanted := make([][]map[string]int, len(views)), make([]map[string]int, len(views))
	for i, content := range h.content {
		if len(h.steps[i].Records) > 0 {
			exec(fill(content))
		}
		exec("SET LOCAL test.clock = '" + h.clocks[i].Format(time.RFC3339Nano) + "'")
		if len(h.steps[i].Records) > 0 || readsClock(text) {
			clear(wanted)
		}
		for n, v := range views {
			columns, got := stored(t, o.snapshots[i], v.name)
			had[n] = append(had[n], got)
			if n == 0 {
				o.fold(t, sunk, i, columns)
			}
			if wrong[v.name] || v.waits && i < len(h.content)-1 {
				continue
			}
			if wanted[n] == nil {
				wanted[n] = ask(t, pg, "EXECUTE "+v.name, columns)
			}
			want := wanted[n]
			if n == 0 && maps.Equal(got, want) {
				got = sunk
			}
			wrong[v.name] = !maps.Equal(got, want)
			if wrong[v.name] {
				t.Errorf("%s after batch %d: %s\n%s\n%s", v.name, i+1, v.query, difference(got, want), marshal(content))
			}
		}
	}
	return had
}

// fill returns the statements that give the tables their rows.
func fill(content map[string][]row) string {
	var b strings.Builder
	for _, t := range tables {
		fmt.Fprintf(&b, "DELETE FROM %s; INSERT INTO %[1]s SELECT * FROM json_populate_recordset(null::%[1]s, '%s');",
			t.name, marshal(append([]row{}, content[t.name]...)))
	}
	return b.String()
}

// stored returns the columns of a view, and how often it has each row.
func stored(t *testing.T, snap *pebblestate.Snapshot, name string) ([]state.Column, map[string]int) {
	schema, err := query.Schema(snap, name)
	if err != nil {
		t.Fatal(err)
	}
	columns, rows := query.Columns(schema), map[string]int{}
	if err := query.Rows(t.Context(), snap, schema, nil, func(values []value.Value) error {
		r := map[string]json.RawMessage{}
		for i, c := range columns {
			r[c.Name] = value.AppendJSON(nil, values[i])
		}
		rows[canonical(t, columns, marshal(r))]++
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return columns, rows
}

// fold applies what a batch has written to the sink.
func (o *outcome) fold(t *testing.T, rows map[string]int, step int, columns []state.Column) {
	for _, r := range o.outputs["changes"][o.snapshots[step].Txid()] {
		applyChange(t, rows, columns, r.Value)
	}
}

// applyChange applies a record of a sink with the option changes.op.
func applyChange(t *testing.T, rows map[string]int, columns []state.Column, record []byte) {
	text := canonical(t, columns, record)
	rows[text]++
	if bytes.HasPrefix(record, []byte(`{"op":"delete"`)) {
		rows[text] -= 2
	}
	if rows[text] < 0 {
		t.Errorf("the sink deletes a row that it does not have: %s", record)
	}
	if rows[text] == 0 {
		delete(rows, text)
	}
}

// ask runs a statement that returns rows as JSON, and counts them.
func ask(t *testing.T, pg *pgx.Conn, statement string, columns []state.Column) map[string]int {
	result, _ := pg.Query(t.Context(), statement, pgx.QueryExecModeSimpleProtocol)
	texts, err := pgx.CollectRows(result, pgx.RowTo[string])
	if err != nil {
		t.Fatalf("PostgreSQL: %s: %v", statement, err)
	}
	rows := map[string]int{}
	for _, text := range texts {
		rows[canonical(t, columns, []byte(text))]++
	}
	return rows
}

var zone = regexp.MustCompile(`(T\d\d:\d\d:\d\d(?:\.\d+)?)(?:Z|\+00:00)`)

// canonical rewrites a row in JSON without the differences that the reference allows.
func canonical(t *testing.T, columns []state.Column, text []byte) string {
	var r map[string]any
	d := json.NewDecoder(bytes.NewReader(zone.ReplaceAll(text, []byte("$1"))))
	d.UseNumber()
	if d.Decode(&r) != nil {
		t.Fatalf("not a row: %s", text)
	}
	var values []any
	for _, c := range columns {
		v, ok := r[c.Name]
		if !ok {
			t.Fatalf("there is no column %s in %s", c.Name, text)
		}
		switch n, isNumber := new(big.Rat).SetString(fmt.Sprint(v)); {
		case isNumber && c.Type == "decimal":
			v = strings.TrimSuffix(strings.TrimRight(n.FloatString(60), "0"), ".")
		case isNumber && c.Type == "float":
			f, _ := n.Float64()
			v = fmt.Sprintf("%.12g", f)
		}
		values = append(values, v)
	}
	return string(marshal(values))
}

func difference(got, want map[string]int) string {
	var lines []string
	for _, r := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want))))) {
		if got[r] != want[r] {
			lines = append(lines, fmt.Sprintf("%s occurs %d times, and %d times in PostgreSQL", r, got[r], want[r]))
		}
	}
	return strings.Join(lines[:min(len(lines), 6)], "\n")
}

// onSlots returns the circumstances of a run on slots. Its budget varies with the pipeline's text.
func onSlots(text string) scripted.Circumstances {
	budgets := []int64{0, 0, 1, 300, 4 << 10}
	return scripted.Circumstances{Pending: 2, Spill: budgets[len(text)%len(budgets)]}
}
