package adhoc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

const pipeline = `pipeline: p
sources:
  in:
    file: {paths: [in.jsonl]}
    decode: json
    types: {id: int, g: string, at: timestamp, text: string}
states:
  t: {latest: {from: in, key: [g, id], fields: [text]}}
  times: {latest: {from: in, key: at, fields: [id]}}
streams:
  best: {from: t, steps: [{top_n: {rows: 2, by: [id desc], per: [g], rank: place}}]}
  ids: {from: t, steps: [{top_n: {rows: 1, by: [id]}}]}
  lowest: {from: ids, steps: [{aggregate: {id: min(id)}}]}
  untyped: {from: in, steps: [{filter: id < 3}, {group_by: [tag]}, {aggregate: {n: count()}}]}
`

// The state t has rows with the ids 0 to size-1, in the groups g0 to g9. Their times are 400 ns apart.
const size = 6000

type world struct {
	*testing.T
	db      *pebblestate.DB
	answers *query.Answers
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t *testing.T) *world {
	pl := must(must(spec.Parse("p.yaml", []byte(pipeline), spec.Options{})).Plan())
	var records []batch.Record
	for id := range size {
		at := time.Date(2026, 1, 1, 0, 0, 0, 400*id, time.UTC).Format(time.RFC3339Nano)
		records = append(records, batch.Record{Value: fmt.Appendf(nil, `{"id":%d,"g":"g%d","at":%q,"text":"%0100d","tag":"x"}`, id, id%10, at, id)})
	}
	script := must(scripted.NewScript(pl, "p", nil, []scripted.Step{{Records: map[batch.Partition][]batch.Record{{Source: "in", Topic: "in"}: records}}}))
	db := must(scripted.OpenMemory(t.Context(), pl))
	t.Cleanup(func() { _ = db.Close() })
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		t.Fatal(err)
	}
	return &world{t, db, query.NewAnswers(pl)}
}

// lines holds the names of the columns, and then the rows.
type lines []string

func (l *lines) Begin(_ batch.Txid, columns []state.Column) error {
	var names []value.Value
	for _, c := range columns {
		names = append(names, value.StringOf(c.Name))
	}
	return l.Row(names)
}

func (l *lines) Row(values []value.Value) error {
	var cells []string
	for _, v := range values {
		cells = append(cells, string(value.AppendText(nil, v)))
	}
	*l = append(*l, strings.Join(cells, ","))
	return nil
}

func (w *world) ask(r *Engine, text string, timeout time.Duration) (l lines, err error) {
	err = r.Answer(w.Context(), query.SQLRequest{Text: text, Snapshot: w.db.Snapshot, Timeout: timeout}, &l)
	if err != nil && l != nil {
		w.Errorf("%s: rows were written before the error %v", text, err)
	}
	return l, err
}

func TestAdHoc(t *testing.T) {
	t.Parallel()
	shared := newWorld(t)
	for name, test := range map[string]func(*world){
		"results": results, "keys": keys, "mistakes": mistakes, "spilling": spilling, "limits": limits, "turns": turns,
		"costly": costly, "parameters": parameters, "supplied": supplied, "kept plans": keptPlans, "long texts": longTexts,
		"key order": keyOrder,
	} {
		t.Run(name, func(t *testing.T) { test(&world{t, shared.db, shared.answers}) })
	}
}

func results(w *world) {
	r := New(w.answers, query.SQLOptions{})
	for text, want := range map[string]string{
		"SELECT count(*), count(*), 1 + 1 FROM t":                                 "count,count_2,?column? 6000,6000,2",
		"SELECT id FROM t LIMIT 2 OFFSET 1":                                       "id 10 20",
		"SELECT id FROM t LIMIT 0":                                                "id",
		"SELECT g, place, id FROM best WHERE g >= 'g9' ORDER BY place DESC":       "g,place,id g9,2,5989 g9,1,5999",
		"SELECT sum(b.id - t.id) FROM best b JOIN t USING (g) WHERE t.id < 1":     "sum 11970",
		`SELECT n FROM untyped WHERE tag = '"x"' AND tag #>> '{}' = 'x'`:          "n 3",
		"SELECT 10 / (20 - id) AS n FROM t LIMIT 2":                               "n 0 1",
		"SELECT sum(length(repeat(text, 500))) FROM t WHERE id < 2000":            "sum 100000000",
		"SELECT now() > '2020-01-01' AS later":                                    "later true",
		"SELECT count(*) FROM t a WHERE EXISTS (SELECT FROM t WHERE id = a.id*2)": "count 3000",
	} {
		if got, err := w.ask(r, text, time.Minute); err != nil || strings.Join(got, " ") != want {
			w.Errorf("%s: got %q, %v; want %s", text, got, err, want)
		}
	}
}

// keyOrder checks that what SQL leaves open does not depend on the shards of the rows.
func keyOrder(w *world) {
	var sum float64
	for g := range 10 {
		for id := g; id < size; id += 10 {
			sum += 1 / (float64(id) + 0.1)
		}
	}
	r := New(w.answers, query.SQLOptions{})
	for text, want := range map[string]string{
		"SELECT id FROM t ORDER BY id % 2 DESC LIMIT 4":                     "1 11 21 31",
		"SELECT id FROM t WHERE id < 6 ORDER BY id / 3 DESC":                "3 4 5 0 1 2",
		"SELECT id FROM t WHERE id < 3 UNION ALL SELECT -id FROM t LIMIT 6": "0 1 2 0 -10 -20",
		"SELECT sum(1 / (id::float8 + 0.1)) FROM t":                         fmt.Sprint(sum),
	} {
		if got := strings.Join(must(w.ask(r, text, time.Minute))[1:], " "); got != want {
			w.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

// A join does not copy a list for each row that it is joined with. The test measures the process, so it runs alone.
func TestJoinSharesLists(t *testing.T) {
	w := newWorld(t)
	const text = "SELECT count(ids) FROM t LEFT JOIN (SELECT array_agg(id) AS ids FROM t WHERE id < 1000) a ON true"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := must(w.ask(New(w.answers, query.SQLOptions{}), text, time.Minute))
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; got[1] != "6000" || allocated > 32<<20 {
		t.Errorf("got %s with %d MiB", got[1], allocated>>20)
	}
}

// keys checks how many rows a query reads, and that it still finds all that match.
func keys(w *world) {
	r := New(w.answers, query.SQLOptions{})
	for from, want := range map[string]struct{ read, found int }{
		"t WHERE g = 'g3' AND id = 13":                          {1, 1},
		"t WHERE 'g3' = g":                                      {600, 600},
		"t WHERE g IN ('g1', 'g2', 'g1') AND id IN (1, 2, 12)":  {3, 3},
		"t WHERE (g = 'g1' OR g = 'g2') AND id < 21":            {4, 4},
		"t WHERE g = 'g0' AND id BETWEEN 10 AND 30":             {3, 3},
		"t WHERE g = 'g0' AND id > 50 AND id < 10":              {0, 0},
		"t WHERE g > 'g8'":                                      {600, 600},
		"t WHERE g = 'g0' AND id < 10.5":                        {600, 2},
		"t WHERE g = 'g0' OR id = 1":                            {size, 601},
		"t WHERE g <> 'g0'":                                     {size, 5400},
		"t WHERE g NOT IN ('g0', 'g1')":                         {size, 4800},
		"t WHERE id = 1":                                        {size, 1},
		"t a, t b WHERE a.g = 'g1' AND b.g = 'g2' AND b.id = 2": {601, 600},
		"t WHERE g = ANY ('{g1,NULL,g2}') AND id = 11":          {1, 1},
		"t WHERE (g, id) IN (('g1', 1), ('g2', 2), ('g2', 11))": {3, 2},
		"t WHERE g = ANY (ARRAY(VALUES ('g1')))":                {600, 600},
		"t WHERE g IS NULL":                                     {0, 0},

		"t a JOIN t b ON b.g = a.g AND b.id = a.id + 10 WHERE a.g = 'g1' AND a.id < 30":  {6, 3},
		"t a WHERE g = 'g1' AND id = 1 AND 600 = (SELECT count(*) FROM t WHERE g = a.g)": {601, 1},

		"(SELECT FROM t ORDER BY g, id LIMIT 3) s":        {1360, 3},
		"best WHERE g = 'g4'":                             {2, 2},
		"times WHERE at = '2026-01-01 00:00:00.000002Z'":  {5, 3},
		"times WHERE at <= '2026-01-01 00:00:00.000002Z'": {8, 7},
	} {
		text := "SELECT count(*) FROM " + from
		read, _ := w.analyze(r, text)
		if got := must(w.ask(r, text, time.Minute))[1]; read != want.read || got != fmt.Sprint(want.found) {
			w.Errorf("%s: read %d rows and found %s, want %v", from, read, got, want)
		}
	}
}

// analyze returns how many rows a query reads, and its plan.
func (w *world) analyze(r *Engine, text string) (read int, plan string) {
	w.Helper()
	l, err := w.ask(r, "EXPLAIN ANALYZE "+text, time.Minute)
	if err == nil {
		_, err = fmt.Sscanf(l[len(l)-1], "rows read: %d,", &read)
	}
	if err != nil {
		w.Fatalf("%s: %v", text, err)
	}
	return read, strings.Join(l, "\n")
}

func (w *world) refuses(r *Engine, text string, timeout time.Duration, code batch.Code, message string) {
	w.Helper()
	if _, err := w.ask(r, text, timeout); err == nil || batch.CodeOf(err) != code || !strings.Contains(err.Error(), message) {
		w.Errorf("%s: got %v, want %s with %q", text, err, code, message)
	}
}

func mistakes(w *world) {
	r := New(w.answers, query.SQLOptions{})
	for text, want := range map[string]string{
		"":                          "a query is one SELECT",
		"DELETE FROM t":             "cannot change anything",
		"SELECT 1; SELECT 2":        "a query is one SELECT",
		"SELECT * INTO copy FROM t": "SELECT INTO is not supported",
		"WITH d AS (DELETE FROM t RETURNING id) SELECT * FROM d": "a WITH query must be a SELECT",
		"SELECT text FROM ids":          "only its key and the fields that those read",
		"SELECT $1":                     "only over PostgreSQL's protocol",
		"EXPLAIN (FORMAT xml) SELECT 1": "option of EXPLAIN is not supported: format",
		"SELECT FROM t":                 "no columns",
		"SELECT id\nFROM t WHERE":       "line 2",
		"SELECT txet FROM t":            "line 1, column 8",
		"SELECT * FROM bets":            "a query can read _rejected, best, ids, lowest, t, times, untyped",
		`SELECT * FROM "best.top"`:      "an encoding that SQL cannot read",
		"SELECT 1 / (id - 5999) FROM t": "division by zero",

		"SELECT rank() OVER w FROM t WINDOW w AS (ORDER BY id), w AS (ORDER BY g)":          "window w is already defined",
		"SELECT sum(x::int) FROM (VALUES ('1'), ('oops')) v(x)":                             "oops",
		"SELECT count(*) FROM generate_series(1, 3) a WHERE repeat('x', a * 12000000) > ''": "more than 32 MiB",
		"SELECT * FROM (VALUES (1)) a(x) LEFT JOIN (VALUES (1)) b(y) ON 1 / (x - y) > 0":    "division by zero",
	} {
		w.refuses(r, text, time.Minute, batch.CodeConfiguration, want)
	}
	if _, err := w.ask(r, "SELECT 'ids', unknown_column FROM t", time.Minute); err == nil || batch.RemedyOf(err) != "" {
		w.Errorf("a query that reads no stream gets %v", err)
	}
}

// tight is a budget in which the rows of t must spill.
const tight = 8 << 20

const sortedJoin = "SELECT a.id, b.text FROM t a JOIN t b ON a.id = b.id ORDER BY b.text DESC"

func spilling(w *world) {
	dir := w.TempDir()
	r := New(w.answers, query.SQLOptions{Memory: quota.NewPool(tight), Dir: dir})
	want := lines{"id,text"}
	for id := size - 1; id >= 0; id-- {
		want = append(want, fmt.Sprintf("%d,%0100[1]d", id))
	}
	if got, err := w.ask(r, sortedJoin, time.Minute); err != nil || !slices.Equal(got, want) {
		w.Errorf("got %d lines, %v", len(got), err)
	}
	if left := must(os.ReadDir(dir)); len(left) > 0 {
		w.Errorf("%v are left", left)
	}

	// Each gives the same rows in memory and on disk.
	roomy := New(w.answers, query.SQLOptions{})
	for _, text := range []string{
		"SELECT a.id, b.id FROM t a FULL JOIN t b ON a.text = b.text AND a.id % 3 = 0",
		"SELECT a.id, b.text FROM t a LEFT JOIN t b ON nullif(a.id, 7) = b.id * 2",
		"SELECT id FROM t a WHERE NOT EXISTS (SELECT FROM t WHERE text = a.text AND id % 5 <> a.id % 4)",
		"SELECT id FROM t a WHERE text IN (SELECT text FROM t WHERE id % 7 > 0)",
		"SELECT a.id, count(b.id) FROM t a LEFT JOIN t b ON a.text > b.text WHERE a.id < 5 GROUP BY 1",
		"SELECT text, count(*), sum(n), min(g), count(DISTINCT n % 2), array_agg(n) FROM t, generate_series(1, 3) n GROUP BY 1",
		"SELECT count(DISTINCT text), max(text) FROM t",
		"WITH RECURSIVE r AS (SELECT id, text || text AS s FROM t UNION ALL SELECT id - 999, s FROM r WHERE id > 4000) TABLE r",
		"SELECT id, rank() OVER (ORDER BY lpad(g, 20000), id) FROM t WHERE id < 200",
		"SELECT id, lag(text) OVER w, sum(id) OVER w FROM t WINDOW w AS (ORDER BY text DESC ROWS 2 PRECEDING)",
		"SELECT text FROM t ORDER BY id DESC LIMIT 5000 OFFSET 7",
	} {
		got, want := must(w.ask(r, text, time.Minute)), must(w.ask(roomy, text, time.Minute))
		slices.Sort(got)
		if !slices.Equal(got, slices.Sorted(slices.Values(want))) || len(got) < 2 {
			w.Errorf("%s: got %d rows on disk, and %d or others in memory", text, len(got), len(want))
		}
	}
}

func TestSpillingCreatesTheTemporaryDirectory(t *testing.T) {
	w := newWorld(t)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "new"))
	if got, err := w.ask(New(w.answers, query.SQLOptions{Memory: quota.NewPool(tight)}), sortedJoin, time.Minute); len(got) != size+1 {
		t.Errorf("got %d lines, %v", len(got), err)
	}
}

func limits(w *world) {
	r := New(w.answers, query.SQLOptions{Memory: quota.NewPool(tight), Dir: w.TempDir()})
	w.refuses(r, "SELECT string_agg(repeat(text, 10), '') FROM t", time.Minute, batch.CodeConfiguration, "6 MiB of memory")
	w.refuses(r, "SELECT max(repeat(text, 20)) OVER (ORDER BY id ROWS 5000 PRECEDING) FROM t", time.Minute, batch.CodeConfiguration, "6 MiB of memory")

	// Each would take minutes within one key of a join: the first with many results, and the second without any.
	r = New(w.answers, query.SQLOptions{Dir: w.TempDir()})
	for _, text := range []string{"SELECT count(*) FROM m a, m b", "SELECT count(b.n) FROM m a LEFT JOIN m b ON a.n + b.n < 0"} {
		w.refuses(r, "WITH m AS (SELECT id * 9 + n AS n FROM t, generate_series(1, 8) n) "+text, 300*time.Millisecond, batch.CodeTimeout, "no result within 300ms")
	}
}

// turns checks that only long queries wait for each other, and that a busy pipeline makes them pause.
func turns(w *world) {
	const long = "SELECT count(*) FROM t a, t b WHERE a.id < 100"
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	r := New(w.answers, query.SQLOptions{Busy: func() bool {
		cancel()
		return true
	}})
	var leave func()
	for range max(runtime.GOMAXPROCS(0)/2, 1) {
		leave = must(r.limits.TakeTurn(w.Context(), time.Hour))
	}
	must(w.ask(r, "SELECT count(*) FROM t", time.Minute))
	w.refuses(r, long, 100*time.Millisecond, batch.CodeTimeout, "no result within")
	leave()

	// Nor does a query that cannot give up its turn, as in pg_sleep.
	leave = must(r.limits.TakeTurn(w.Context(), execute.LongestTurn))
	must(r.limits.TakeTurn(w.Context(), time.Hour))()
	leave()

	// A reader that takes its rows slowly keeps no other query waiting.
	snap := must(w.db.Snapshot())
	defer snap.Close()
	rows := r.Open(w.Context(), snap, must(prepare(r, snap, "SELECT a.id FROM t a, t b")), nil, time.Now())
	defer rows.Close()
	for range 100_000 {
		must(rows.Next())
	}
	slow := &nested{during: func() { must(w.ask(r, long, time.Minute)) }}
	if err := r.Answer(w.Context(), query.SQLRequest{Text: long, Snapshot: w.db.Snapshot, Timeout: time.Minute}, slow); err != nil {
		w.Error(err)
	}

	request := query.SQLRequest{Text: "SELECT count(*) FROM t a, t b, t c", Snapshot: w.db.Snapshot, Timeout: time.Hour}
	if err := r.Answer(ctx, request, new(lines)); !errors.Is(err, context.Canceled) {
		w.Errorf("a query that is cancelled when it pauses: %v", err)
	}
}

// nested calls a function before it takes the first row.
type nested struct {
	lines
	during func()
}

func (n *nested) Begin(txid batch.Txid, columns []state.Column) error {
	n.during()
	return n.lines.Begin(txid, columns)
}

// costly checks that the timeout ends an expression that would take minutes, wherever it is computed.
func costly(w *world) {
	const (
		long    = "repeat('a', 3000000)"
		pattern = "repeat('.{255}', 60) || 'b'"
		numbers = "('[' || repeat('1,', 100000) || '2]')::jsonb"
		names   = "string_to_array(repeat('b,', 100000), ',')"
	)
	r := New(w.answers, query.SQLOptions{})
	for _, text := range []string{
		"SELECT " + long + " ~ (" + pattern + ")",
		"SELECT regexp_match(" + long + " || id, " + pattern + ") FROM t",
		"SELECT regexp_replace(" + long + ", 'a*b|a', '', 'g')",
		"SELECT regexp_split_to_array(" + long + ", 'a*b|a')",
		"SELECT " + long + " ~ ANY (ARRAY[" + pattern + "])",
		"SELECT " + long + " LIKE '%' || repeat('a_', 50000) || 'b%'",
		"SELECT translate(" + long + ", repeat('b', 3000000), '')",
		"SELECT ltrim(" + long + ", repeat('é', 2000000) || 'a')",
		"SELECT " + numbers + " @> ('[' || repeat('2,', 100000) || '2]')::jsonb",
		"SELECT " + numbers + " ?| " + names,
		"SELECT ('[' || repeat('\"a\",', 200000) || '1]')::jsonb - " + names,
		"SELECT sum(ln(n + 1e-990)) FROM generate_series(2, 100000) n",
		"SELECT count(*) FROM t a LEFT JOIN t b ON a.id = b.id AND (" + long + " || a.g || b.g) ~ (" + pattern + ")",
		// The binder computes each of these terms, and the planner those of the next query.
		"SELECT " + conjunction(2000, "repeat('a', 4000) !~ '.{255}.{255}.{255}b%d'"),
		"SELECT * FROM (SELECT repeat('a', 4000) AS s, count(*) FROM t) c WHERE " + conjunction(900, "s !~ '.{255}.{255}.{255}b%d'"),
		"SELECT count(*) FROM t a JOIN t b ON " + conjunction(5000, "a.id + b.id <> -%d"),
	} {
		// A query that ignored its timeout would return the same error, but much later.
		began := time.Now()
		w.refuses(r, text, 200*time.Millisecond, batch.CodeTimeout, "no result within 200ms")
		if took := time.Since(began); took > 20*time.Second {
			w.Errorf("%.100s: the timeout took effect after %s", text, took)
		}
	}
}

// conjunction returns n terms, each of which is the format with another number.
func conjunction(n int, format string) string {
	terms := make([]string, n)
	for i := range terms {
		terms[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(terms, " AND ")
}

// longTexts checks that the searches which check their limit find what Go's own do.
func longTexts(w *world) {
	r := New(w.answers, query.SQLOptions{})
	text := strings.Repeat("ab é,, aab b ", 200)
	for _, pattern := range []string{`a`, `^a|b $`, `\ya+(b)\y`, `é|,+`, `(a)(x)?`, `a.*?b`, `a|ab|aab`} {
		re := regexp.MustCompile(strings.ReplaceAll(pattern, `\y`, `\b`))
		if !strings.Contains(pattern, "*?") {
			re.Longest()
		}
		got, err := w.ask(r, fmt.Sprintf(`SELECT regexp_replace('%s' COLLATE "C", '%s', '<\&\1>', 'g')`, text, pattern), time.Minute)
		if want := re.ReplaceAllString(text, "<${0}${1}>"); err != nil || got[1] != want {
			w.Errorf("%s: got %.80q, %v; want %.80q", pattern, got, err, want)
		}
	}
	got, err := w.ask(r, fmt.Sprintf(`SELECT array_to_string(regexp_split_to_array('%s', ',*'), '|')`, text), time.Minute)
	if want := strings.Join(strings.Split(strings.ReplaceAll(text, ",", ""), ""), "|"); err != nil || got[1] != want {
		w.Errorf("split at empty matches: got %.80q, %v; want %.80q", got, err, want)
	}
	// This one is too costly for a constant, so it is computed like any other expression.
	got, err = w.ask(r, "SELECT regexp_match(repeat('a', 200000) || 'xy', 'b{0,255}x(y)')::text", time.Minute)
	if err != nil || got[1] != "{y}" {
		w.Errorf("a costly constant: got %q, %v", got, err)
	}
}
