//go:build realsql

package sqldiff

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
)

// failingFile returns a file in which failing rows fail views. plain are statements that precede the views.
func failingFile(plain string, views []view) string {
	var b strings.Builder
	b.WriteString("SET on_bad_record = 'fail_view';\n")
	for _, t := range tables {
		fmt.Fprintf(&b, "%s WITH (%s);\n", t.definition(), t.options())
	}
	b.WriteString(plain)
	for _, v := range views {
		fmt.Fprintf(&b, "CREATE MATERIALIZED VIEW %s AS %s\n;\n", v.name, v.query)
	}
	return b.String()
}

// failureOf returns the error that a reader of a view gets, or nil.
func failureOf(t *testing.T, snap *pebblestate.Snapshot, name string) *failing.Error {
	err := query.Failure(t.Context(), snap, name)
	failed, _ := errors.AsType[*failing.Error](err)
	if err != nil && (failed == nil || batch.CodeOf(err) != batch.CodeViewFailed) {
		t.Fatal(err)
	}
	return failed
}

// session begins a transaction that has the tables.
func session(t *testing.T, pg *pgx.Conn) (exec func(sql string), end func()) {
	exec = func(sql string) {
		if _, err := pg.Exec(t.Context(), sql); err != nil {
			t.Fatalf("PostgreSQL: %v\n%s", err, sql)
		}
	}
	exec("BEGIN")
	for _, table := range tables {
		exec(table.definition())
	}
	return exec, func() { exec("ROLLBACK") }
}

// recoveries counts how often views have failed, and how often they could be read again.
type recoveries struct {
	failed    map[string]bool
	failures  map[string]int
	recovered map[string]int
}

func newRecoveries() *recoveries {
	return &recoveries{map[string]bool{}, map[string]int{}, map[string]int{}}
}

func (c *recoveries) note(name string, fails bool) {
	if fails {
		c.failures[name]++
	} else if c.failed[name] {
		c.recovered[name]++
	}
	c.failed[name] = fails
}

// failingQueries fail in each place of a query, for exactly the rows for which they do in PostgreSQL.
var failingQueries = []string{
	"SELECT id, 12 / (x + id - 3) AS r FROM a",
	"SELECT 12 / (x + id - 3) AS r FROM a UNION ALL SELECT 12 / (x + id - 2) FROM a",
	"SELECT id FROM a WHERE 12 / (x + id - 3) > 2",
	"SELECT id, (CASE WHEN x = 4 AND id < 3 THEN s || '?' ELSE '1' END)::integer AS r FROM b",
	"SELECT id, (x * id * 2800)::smallint AS r FROM b",
	"SELECT x, sum(12 / (x + id - 3)) AS r FROM a GROUP BY x",
	"SELECT max(12 / (x + id - 3)) AS r, count(DISTINCT s) AS n FROM a",
	"SELECT 12 / (x + id - 3) AS r, count(*) AS n FROM a GROUP BY 1",
	"SELECT x, 12 / (count(*) - 2) AS r FROM b GROUP BY x",
	"SELECT k FROM e GROUP BY k HAVING 12 / (count(*) - 3) <> 5",
	"SELECT 12 / (count(*) % 3) AS r FROM c",
	"SELECT id, (SELECT b.id FROM b WHERE b.aid = a.id) AS r FROM a",
	"SELECT (SELECT id FROM a WHERE x < 2) AS r",
	"SELECT a.id, 12 / (a.x - b.x) AS r FROM a JOIN b ON b.aid = a.id",
	"SELECT a.id, b.id AS other FROM a JOIN b ON b.aid = a.id AND 12 / (a.x - b.x) > 0",
	"SELECT a.x, b.s FROM a LEFT JOIN b ON b.aid = a.id AND 12 / (a.x - b.x) > 0",
	"SELECT count(*) AS n FROM e JOIN a ON a.id = e.k AND 12 / (a.x - e.x) < 0",
	"SELECT id, sum(12 / (x + id - 3)) OVER (ORDER BY id) AS r FROM a",
	"SELECT id, 12 / (x - lag(x) OVER (ORDER BY id)) AS r FROM b",
	"SELECT id, 12 / x AS r FROM (SELECT id, x FROM b ORDER BY id DESC LIMIT 2) top",
	"SELECT id, 12 / (n - 7) AS r FROM b, generate_series(id, id + x / 2) n",
	"SELECT id, (SELECT sum(12 / (n - 7)) FROM generate_series(id, id + x / 2) n) AS r FROM b",
	"SELECT id, (SELECT sum(n + 12 / (x + id - 3)) FROM generate_series(1, x) n) AS r FROM b",
	"SELECT d.id, jsonb_array_length(j -> 'l') AS r FROM (SELECT id, jsonb_build_object('n', x, 'l', " +
		"CASE WHEN x + id = 4 THEN '0' ELSE '[0]'::jsonb END) AS j FROM b) d, generate_series(1, (j ->> 'n')::int) i " +
		"JOIN a ON a.id = i",
	// The rules of a time zone make the next operator keep a copy of its input.
	"SELECT id, 12 / (extract(second FROM at AT TIME ZONE 'Europe/Oslo')::integer + id - 22) AS r FROM a",
	"SELECT extract(hour FROM at AT TIME ZONE 'Europe/Oslo')::integer AS h, sum(12 / (x + id - 3)) AS r FROM a GROUP BY 1",
	"SELECT count(*) AS n, sum(r) AS total FROM v5 WHERE r IS NOT NULL",
	// A comparison with a moving bound fails in the rows, and in the bound.
	"SELECT id FROM a WHERE 12 / (x + id - 3) > (SELECT count(*) FROM c)",
	"SELECT n FROM (VALUES (1), (5)) v(n) WHERE n > (SELECT 12 / (count(*) % 3) FROM c)",
}

func failingViews() (all []view) {
	for i, q := range failingQueries {
		all = append(all, view{name: fmt.Sprint("v", i), query: q})
	}
	return all
}

// causes has a part of the message for each SQLSTATE.
var causes = map[string]string{
	"22012": "division by zero", "22P02": "is not a valid", "22003": "out of range", "21000": "more than one row",
}

// compareFailures requires each view to have the rows or the error that it has in PostgreSQL.
func compareFailures(t *testing.T, pg *pgx.Conn, snap *pebblestate.Snapshot, views []view, content map[string][]row, seen *recoveries) {
	exec, end := session(t, pg)
	defer end()
	exec(fill(content))
	for _, v := range views {
		exec(fmt.Sprintf("CREATE VIEW %s AS %s; SAVEPOINT probe", v.name, v.query))
		statement := "SELECT to_json(v.*)::text FROM " + v.name + " v"
		_, err := pg.Exec(t.Context(), statement)
		exec("ROLLBACK TO probe")
		want, _ := errors.AsType[*pgconn.PgError](err)
		got := failureOf(t, snap, v.name)
		seen.note(v.name, got != nil)
		switch {
		case err == nil && got == nil:
			columns, rows := stored(t, snap, v.name)
			if want := ask(t, pg, statement, columns); !maps.Equal(rows, want) {
				t.Errorf("txid %d: %s\n%s", snap.Txid(), v.query, difference(rows, want))
			}
		case want == nil || got == nil || string(got.Code) != want.Code || !strings.Contains(got.Cause, causes[want.Code]):
			t.Errorf("txid %d: %s\ngot %#v; PostgreSQL: %v\n%s", snap.Txid(), v.query, got, err, marshal(content))
		}
	}
}

// A view fails exactly while its query fails in PostgreSQL, also with restarts, spilling, crashes and on a cluster.
func TestFailingPlaces(t *testing.T) {
	t.Parallel()
	pg, views, seen := newOracle(t), failingViews(), newRecoveries()
	text := failingFile("", views)
	for seed := *first; seed < *first+max(*seeds, 3); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 5))
			h := newHistory(r, 14)
			o := run(t, r, text, h)
			clear(seen.failed)
			for i, content := range h.content[:14] {
				compareFailures(t, pg, o.snapshots[i], views, content, seen)
			}
			if seed == *first {
				crash(t, text, h)
				onCluster(t, text, h)
			}
		})
	}
	for _, v := range views {
		if seen.recovered[v.name] == 0 {
			t.Errorf("it has failed %d times, and never recovered: %s", seen.failures[v.name], v.query)
		}
	}
}

// onCluster requires the slots of a cluster to hold the same rows as one process, in the failure states too.
func onCluster(t *testing.T, text string, h history) {
	pl := compile(t, text)
	script, err := scripted.NewScript(pl, "p", nil, h.steps)
	if err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		t.Fatal(err)
	}
	diff, err := script.Input().OnSlots(t.Context(), script.Plan(pl), db, 3, onSlots(text))
	if diff != "" || err != nil {
		t.Errorf("on a cluster: %s%v", diff, err)
	}
}

// A view that a migration adds fails for the rows that are stored, also if it shares operators that have seen them.
func TestFailingBackfill(t *testing.T) {
	t.Parallel()
	pg, seen := newOracle(t), newRecoveries()
	views := failingViews()
	var early, derivable []view
	var fromStates, fromInput []string
	for i, v := range views {
		switch {
		case v.name == "v5" || i%3 == 0 && !strings.Contains(v.query, "FROM v5"):
			early = append(early, v)
		case strings.Contains(v.query, "FROM e") || strings.Contains(v.query, "AT TIME ZONE"):
			fromInput = append(fromInput, v.name)
			continue
		default:
			fromStates = append(fromStates, v.name)
		}
		derivable = append(derivable, v)
	}
	for seed := *first; seed < *first+max(*seeds, 1); seed++ {
		h, dir := newHistory(rand.New(rand.NewPCG(seed, 6)), 14), t.TempDir()
		h.write(t, dir, 3)
		catchUp(t, failingFile("", early), dir)
		h.write(t, dir, 0)
		migrate(t, failingFile("", derivable), dir, fromStates, true)
		h.write(t, dir, 3)
		migrate(t, failingFile("", views), dir, fromInput, true)
		clear(seen.failed)
		for _, steps := range []int{3, 5, 7, 9, 11, 14} {
			if steps == 7 { // the operators after the table get copies of their input, which must have the failures
				migrate(t, failingFile("", views), dir, []string{"a"}, false)
			}
			h.write(t, dir, steps)
			catchUp(t, failingFile("", views), dir)
			withStore(t, dir, func(snap *pebblestate.Snapshot) { compareFailures(t, pg, snap, views, h.content[steps-1], seen) })
		}
	}
	if !slices.ContainsFunc(fromStates, func(name string) bool { return seen.recovered[name] > 0 }) {
		t.Error("no added view has failed and recovered")
	}
}

func withStore(t *testing.T, dir string, f func(*pebblestate.Snapshot)) {
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "p"), Pipeline: "p"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	f(snap)
}

// poisoned selects the rows of each table with a key whose column x cannot be computed in riskyViews.
var poisoned = map[string]string{"a": "x = 4 AND id < 4", "b": "x = 3 AND id > 2", "c": "x = 1 AND p = 1"}

// riskyViews returns a plain view of each such table. x is the expression of that column, given the condition.
func riskyViews(x func(table, condition string) string) (statements string) {
	for _, t := range tables {
		if poisoned[t.name] == "" {
			continue
		}
		var columns []string
		for _, c := range t.columns {
			columns = append(columns, c.name)
		}
		columns[slices.Index(columns, "x")] = x(t.name, poisoned[t.name]) + " AS x"
		statements += fmt.Sprintf("CREATE VIEW risky_%s AS SELECT %s FROM %[1]s;\n", t.name, strings.Join(columns, ", "))
	}
	return statements
}

func failingColumn(table, condition string) string {
	if table == "b" {
		return "(CASE WHEN " + condition + " THEN 'none' ELSE x::text END)::integer"
	}
	return "x / CASE WHEN " + condition + " THEN 0 ELSE 1 END"
}

func replacedColumn(_, condition string) string {
	return "CASE WHEN " + condition + " THEN (SELECT v FROM replacement) ELSE x END"
}

var aliasedTable = regexp.MustCompile(`\b([abc] r\d+)\b`)

// Generated queries read tables in which a value cannot be computed for some rows. PostgreSQL and the planner may both
// evaluate an expression needlessly, so PostgreSQL computes the query with several values in its place:
//
//   - If those give different results, the query needs the value, and the view must fail.
//   - If the view does not fail, it must have that one result.
//   - If no row is poisoned, the view must not fail.
//   - All input in one batch must give the same error as the batches have left.
func TestGeneratedFailures(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = 4
		if testenv.Full() {
			n = 200
		}
	}
	pg, seen, needed := newOracle(t), newRecoveries(), 0
	for seed := *first; seed < *first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			clear(seen.failed)
			needed += compareGeneratedFailures(t, pg, rand.New(rand.NewPCG(seed, 7)), seen)
		})
	}
	t.Logf("%d times a view had to fail", needed)
	if n >= 4 && (needed == 0 || len(seen.recovered) == 0) {
		t.Error("too few views fail and recover for the test to mean much")
	}
}

// compareGeneratedFailures returns how often a view had to fail.
func compareGeneratedFailures(t *testing.T, pg *pgx.Conn, r *rand.Rand, seen *recoveries) (needed int) {
	const batches = 7
	exec, end := session(t, pg)
	defer end()
	exec("CREATE TABLE replacement AS SELECT 0 AS v;" + riskyViews(replacedColumn))
	views := newViews(r, 10)
	for i := range views {
		v := &views[i]
		v.query = aliasedTable.ReplaceAllString(v.query, "risky_$1")
		exec(fmt.Sprintf("CREATE VIEW %s AS %s", v.name, aliasedTable.ReplaceAllString(v.oracle, "risky_$1")))
	}
	text, h := failingFile(riskyViews(failingColumn), views), newHistory(r, batches)
	o := run(t, r, text, h)
	for i, content := range h.content[:batches] {
		exec(fill(content))
		clean := !hasPoison(t, pg)
		for _, v := range views {
			got := failureOf(t, o.snapshots[i], v.name)
			seen.note(v.name, got != nil)
			if got != nil && clean {
				t.Errorf("%s after batch %d fails without a cause: %v\n%s", v.name, i+1, got, v.query)
			}
			if v.waits {
				continue
			}
			columns, rows := stored(t, o.snapshots[i], v.name)
			var results []map[string]int
			for _, value := range []string{"0", "2", "4"} {
				exec("UPDATE replacement SET v = " + value)
				results = append(results, ask(t, pg, "SELECT to_json(v.*)::text FROM "+v.name+" v", columns))
				if want := results[len(results)-1]; got == nil && !maps.Equal(rows, want) {
					t.Errorf("%s after batch %d does not fail, and differs if x is %s: %s\n%s\n%s",
						v.name, i+1, value, v.query, difference(rows, want), marshal(content))
				}
				if clean {
					break
				}
			}
			if slices.ContainsFunc(results, func(rows map[string]int) bool { return !maps.Equal(rows, results[0]) }) {
				needed++
			}
		}
	}
	upTo := 1 + r.IntN(batches)
	whole := run(t, r, text, history{steps: []scripted.Step{merged(h.steps[:upTo])}})
	for _, v := range views {
		got, want := failureOf(t, o.snapshots[upTo-1], v.name), failureOf(t, whole.snapshots[0], v.name)
		if !v.waits && fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s after batch %d: %v, and in one batch: %v\n%s", v.name, upTo, got, want, v.query)
		}
	}
	return needed
}

func hasPoison(t *testing.T, pg *pgx.Conn) (found bool) {
	var tests []string
	for _, name := range slices.Sorted(maps.Keys(poisoned)) {
		tests = append(tests, "EXISTS (SELECT FROM "+name+" WHERE "+poisoned[name]+")")
	}
	if err := pg.QueryRow(t.Context(), "SELECT "+strings.Join(tests, " OR "), pgx.QueryExecModeSimpleProtocol).Scan(&found); err != nil {
		t.Fatal(err)
	}
	return found
}

// merged returns one step with the records of several.
func merged(steps []scripted.Step) scripted.Step {
	all := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
	for _, s := range steps {
		for p, records := range s.Records {
			all.Records[p] = append(all.Records[p], records...)
		}
	}
	return all
}
