package backend

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/spec"
)

const fromFile = ` WITH (connector = 'file', paths = 'in.jsonl', format = 'json');`

// embed runs a pipeline in SQL whose tables are fromFile. add appends records, and waits until they have committed.
func embed(t *testing.T, text string, functions ...spec.Func) (w *world, add func(records ...string)) {
	w = &world{T: t, reg: prometheus.NewPedanticRegistry()}
	return w, w.embed(t.TempDir(), text, functions...)
}

// embed is the function embed with its input in dir.
func (w *world) embed(dir, text string, functions ...spec.Func) (add func(records ...string)) {
	t := w.T
	input, err := os.Create(filepath.Join(dir, "in.jsonl"))
	w.check(err)
	t.Cleanup(func() { w.check(input.Close()) })
	file, err := spec.Parse("shop.sql", []byte(text), spec.Options{Dir: dir, Functions: functions})
	w.check(err)
	w.start(engine.FromSpec(file))
	return func(records ...string) {
		w.Helper()
		_, err := input.WriteString(strings.Join(records, "\n") + "\n")
		w.check(err)
		w.check(w.h.WaitCaughtUp(t.Context()))
	}
}

func readView[T any](w *world, name string) []T {
	w.Helper()
	rows, _, err := engine.ReadView[T](w.Context(), w.h, name)
	w.check(err)
	return rows
}

func refusesView[T any](w *world, name, want string) {
	w.Helper()
	if _, _, err := engine.ReadView[T](w.Context(), w.h, name); err == nil || !strings.Contains(err.Error(), want) {
		w.Errorf("reading %s: got %v, want %q", name, err, want)
	}
}

func TestReadViewConvertsEachType(t *testing.T) {
	const columns = `"Name" text, ok boolean, price numeric(8,2), ratio real, day date, at timestamptz, raw bytea,
		doc jsonb, word jsonb, days date[], counts int[], span interval, note text)`
	w, add := embed(t, `CREATE TABLE t (id bigint PRIMARY KEY, `+columns+fromFile+`CREATE TABLE s (id bigint, `+columns+fromFile+`
		CREATE MATERIALIZED VIEW keyed AS SELECT * FROM t;
		CREATE MATERIALIZED VIEW keyless AS SELECT * FROM s;
		CREATE VIEW plain AS SELECT * FROM t;`)
	add(`{"id": 300, "Name": "ann", "ok": true, "price": 1.5, "ratio": 0.25, "day": "2026-01-31", ` +
		`"at": "2026-01-31T10:00:00+01:00", "raw": "\\x00ff", "doc": {"A": [1]}, "word": 7, ` +
		`"days": ["2026-02-01"], "counts": [1, null], "span": "1 day"}`)
	type Key struct{ ID int }
	type row struct {
		Note sql.NullString
		Key
		Name    string `trident:"Name"`
		OK      bool
		Price   decimal.Decimal
		Ratio   float32
		Day, At time.Time
		Due     sql.NullTime `trident:"day"`
		Raw     []byte
		Doc     struct{ A []int }
		Word    json.RawMessage
		Days    []time.Time
		Counts  []*int
		Span    string
		Extra   int `trident:"-"`
	}
	for _, name := range []string{"t", "keyed", "keyless", "plain", "public.keyed"} {
		got, err := json.Marshal(readView[row](w, name))
		w.check(err)
		w.equal(name, string(got), `[{"Note":{"String":"","Valid":false},"ID":300,"Name":"ann","OK":true,"Price":"1.5",`+
			`"Ratio":0.25,"Day":"2026-01-31T00:00:00Z","At":"2026-01-31T09:00:00Z",`+
			`"Due":{"Time":"2026-01-31T00:00:00Z","Valid":true},"Raw":"AP8=","Doc":{"A":[1]},"Word":7,`+
			`"Days":["2026-02-01T00:00:00Z"],"Counts":[1,null],"Span":"1 day","Extra":0}]`)
		type untyped struct{ ID, OK, Price, Ratio, At, Doc, Counts, Span, Note any }
		u := readView[*untyped](w, name)[0]
		w.equal(name, *u, "{300 true 1.5 0.25 2026-01-31 09:00:00 +0000 UTC map[A:[1]] [1 <nil>] 1 day <nil>}")
		w.equal(name, fmt.Sprintf("%T %T %T", u.ID, u.Price, u.Span), "int64 decimal.Decimal string")
	}
	refusesView[struct{ ID int8 }](w, "keyed", "column id: the int 300 does not fit the type int8")
	refusesView[struct{ Price int }](w, "keyed", "does not fit the type int")
	refusesView[struct{ Note string }](w, "plain", "use *string")
	refusesView[struct{ Cost int }](w, "keyed", "no column cost for the field Cost")
	refusesView[int](w, "keyed", "not a struct")
	refusesView[row](w, "keyd", "did you mean keyed?")
	refusesView[row](w, "s", "primary key")
	for _, err := range engine.FollowView[row](t.Context(), w.h, "plain") {
		if err == nil || !strings.Contains(err.Error(), "CREATE MATERIALIZED VIEW") {
			t.Fatalf("following a plain view: %v", err)
		}
	}
}

func TestReadViewComputesOnlyItsColumns(t *testing.T) {
	w, add := embed(t, `CREATE TABLE t (id int PRIMARY KEY)`+fromFile+
		`CREATE VIEW v AS SELECT 1 / id AS inverse, id FROM t ORDER BY id DESC;`)
	add(`{"id": 0}`, `{"id": 1}`)
	w.equal("the rows", readView[struct{ ID int }](w, "v"), "[{1} {0}]")
	refusesView[struct{ Inverse int }](w, "v", "division by zero")
}

func TestResultsInGoAreBounded(t *testing.T) {
	w, add := embed(t, `SET memory_limit = '128MiB'; CREATE TABLE t (id int PRIMARY KEY, n int)`+fromFile+`
		CREATE MATERIALIZED VIEW v AS SELECT id, n FROM t WHERE n > 0;
		CREATE VIEW plain AS TABLE v;`)
	type wide struct {
		ID int
		_  [100 << 10]byte // 163 rows fit
	}
	rows := func(from, n int) (records []string) {
		for id := from; id < from+100; id++ {
			records = append(records, fmt.Sprintf(`{"id": %d, "n": %d}`, id, n))
		}
		return records
	}
	next, stop := iter.Pull2(engine.FollowView[wide](t.Context(), w.h, "v"))
	defer stop()
	expect := func(what string, reset bool) {
		d, err, _ := next()
		w.check(err)
		w.equal(what, []any{d.Reset, len(d.Rows), len(d.Deleted)}, []any{reset, 100, 0})
	}
	add(rows(0, 1)...)
	expect("the first rows", true)
	add(slices.Concat(rows(0, 0), rows(100, 1))...)
	expect("changes that are larger than the view", true)
	add(rows(200, 1)...)
	expect("changes that fit", false)

	const refusal = "raise memory_limit"
	add(slices.Concat(rows(300, 1), rows(400, 1))...)
	if _, err, _ := next(); !strings.Contains(fmt.Sprint(err), refusal) {
		t.Errorf("following too many rows: %v", err)
	}
	for _, name := range []string{"v", "plain"} {
		refusesView[wide](w, name, refusal)
		w.equal("narrow rows", len(readView[struct{ ID int }](w, name)), 400)
	}
}

func TestReadViewOfAStream(t *testing.T) {
	w, add := embed(t, `CREATE TABLE orders (customer text)`+fromFile+`
		CREATE MATERIALIZED VIEW customers AS SELECT customer FROM orders;
		CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM orders;`)
	w.equal("the count without input", readView[int](w, "total"), []int{0})
	w.equal("the rows without input", len(readView[string](w, "customers")), 0)
	add(`{"customer": "bob"}`, `{"customer": "ann"}`, `{"customer": "bob"}`)
	w.equal("the rows", readView[string](w, "customers"), []string{"ann", "bob", "bob"})
}

// A follower in Go and one over HTTP join a running pipeline. At each txid that they report, their rows must be those
// that follow from the input up to that batch.
func TestFollowersHoldTheViewAtEachTxid(t *testing.T) {
	w, add := embed(t, `SET batch.max_records = 7; CREATE TABLE orders (id int PRIMARY KEY, n int)`+fromFile+
		`CREATE MATERIALIZED VIEW large AS SELECT n FROM orders WHERE n > 1;`)
	type order struct{ id, n int }
	var input []order
	random := rand.New(rand.NewPCG(1, 2))
	write := func() {
		var lines []string
		for i := range 30 {
			o := order{random.IntN(20), random.IntN(6)}
			if i == 29 { // the last batch must change the view
				o = order{-1, len(input)}
			}
			input = append(input, o)
			lines = append(lines, fmt.Sprintf(`{"id": %d, "n": %d}`, o.id, o.n))
		}
		add(lines...)
	}
	compare := func(who string, rows map[string]int, txid batch.Txid) (complete bool) {
		var end int64
		for e, err := range w.h.Entries(t.Context(), txid, txid) {
			w.check(err)
			end = e.Ranges[0].End
		}
		table := map[int]int{}
		for _, o := range input[:end] {
			table[o.id] = o.n
		}
		maps.DeleteFunc(table, func(_, n int) bool { return n <= 1 })
		w.equal(fmt.Sprint(who, " at txid ", txid), slices.Sorted(maps.Values(rows)), slices.Sorted(maps.Values(table)))
		return int(end) == len(input)
	}

	nextDelta, stopDeltas := iter.Pull2(engine.FollowView[int](t.Context(), w.h, "large"))
	defer stopDeltas()
	nextEvent, stopEvents := iter.Pull2(w.events("states/large/changes?initial=true&limit=2"))
	defer stopEvents()
	inGo, overHTTP := map[string]int{}, map[string]int{}
	events := 0
	for round := range 4 {
		write()
		for complete := false; !complete; {
			d, err, _ := nextDelta()
			w.check(err)
			w.equal("a reset in Go", d.Reset, round == 0)
			for _, r := range d.Deleted {
				delete(inGo, r.Key)
			}
			for _, r := range d.Rows {
				inGo[r.Key] = r.Value
			}
			complete = compare("Go", inGo, d.Txid)
		}
		for complete := false; !complete; events++ {
			name, data, _ := nextEvent()
			var c server.Changes
			w.check(json.Unmarshal(data, &c))
			if name != "changes" || len(c.Rows)+len(c.Deleted) > 2 || c.Reset != (events == 0) || c.Reset != (c.Columns != nil) {
				t.Fatalf("event %d: %s %s", events, name, data)
			}
			for _, id := range c.Deleted {
				delete(overHTTP, fmt.Sprintf("%x", id))
			}
			for _, r := range c.Rows {
				var n int
				w.check(json.Unmarshal(r.Cells[0], &n))
				overHTTP[fmt.Sprintf("%x", r.ID)] = n
			}
			complete = !c.More && compare("HTTP", overHTTP, c.Txid)
		}
		w.equal("the ids of both", overHTTP, inGo)
	}
}

func TestFollowViewResetsWhenWindowsExpire(t *testing.T) {
	w := newWorld(t, 0, 2*time.Second)
	type row struct{ WindowStart time.Time }
	var oldest time.Time
	for d, err := range engine.FollowView[row](t.Context(), w.h, "minutes") {
		w.check(err)
		if !d.Reset || len(d.Rows) == 0 {
			continue
		}
		start := d.Rows[0].Value.WindowStart
		if !oldest.IsZero() {
			w.equal("the oldest window has gone", start.After(oldest), true)
			return
		}
		oldest = start
	}
	t.Fatal("the changes ended before a window expired")
}

func TestQueriesCallPureGoFunctions(t *testing.T) {
	shout := func(s string) string { return s + "!" }
	w, add := embed(t, `CREATE TABLE t (name text PRIMARY KEY)`+fromFile+`CREATE VIEW own AS SELECT initcap(name) FROM t;`,
		spec.Function("shout", shout, spec.Pure),
		spec.Function("initcap", shout, spec.Pure),
		spec.Function("nth", func(s string, i int) string { return s[i : i+1] }, spec.Pure),
		spec.Function("remote", shout, spec.Outside),
		spec.Function("batch_time", (*spec.Call).Time, spec.OfBatch))
	add(`{"name": "ann"}`)
	for query, want := range map[string]string{
		"SELECT shout(name) FROM t WHERE nth(name, 0) = 'a'": `"ann!"`,
		"SELECT shout('x')":           `"x!"`,
		"SELECT initcap(name) FROM t": `"Ann"`,
		"TABLE own":                   `"ann!"`,
		"SELECT nth(name, 9) FROM t":  "out of range",
		"SELECT remote('x')":          "not declared as spec.Pure",
		"SELECT batch_time()":         "not declared as spec.Pure",
	} {
		if _, body := w.call("GET sql?q=" + url.QueryEscape(query)); !strings.Contains(string(body), want) {
			t.Errorf("%s: got %s, want %s", query, body, want)
		}
	}
}

func TestANewVersionOfAFunctionNeedsAMigration(t *testing.T) {
	for _, c := range []struct{ file, text, accept, rebuild string }{
		{
			file: "p.sql",
			text: `CREATE TABLE t (id int PRIMARY KEY, n int)` + fromFile + `
				CREATE MATERIALIZED VIEW bands AS SELECT band(n) AS band, count(*) AS members FROM t GROUP BY 1;
				CREATE MATERIALIZED VIEW untouched AS SELECT n, count(*) FROM t GROUP BY 1;`,
			accept:  "SET migration.name = 'm'; SET migration.accept = true;",
			rebuild: "SET migration.auto = true;",
		},
		{
			file: "p.yaml",
			text: `pipeline: p
sources:
  input: {file: {paths: [in.jsonl]}, decode: json, types: {id: int, n: int}}
streams:
  t:
    from: input
    steps: [{group_by: id}, {aggregate: {n: max(n)}, emit: updates}]
  bands:
    from: t
    steps: [{set: {band: band(n)}}, {group_by: band}, {aggregate: {members: count()}}]
  untouched:
    from: t
    steps: [{group_by: n}, {aggregate: {members: count()}}]
`,
			accept:  "migration: {name: m, accept: true}",
			rebuild: "migration: {name: m, rebuild: bands}",
		},
	} {
		t.Run(c.file, func(t *testing.T) {
			w := &world{T: t}
			dir := t.TempDir()
			type row struct{ Band, Members int }
			run := func(input string, width int, version, migration string) ([]row, error) {
				w.check(os.WriteFile(filepath.Join(dir, "in.jsonl"), []byte(input), 0o600))
				band := spec.Function("band", func(n int) int { return n / width }, spec.Pure).Version(version)
				file, err := spec.Parse(c.file, []byte(c.text+migration), spec.Options{Dir: dir, Functions: []spec.Func{band}})
				w.check(err)
				if w.h, err = engine.Start(t.Context(), engine.FromSpec(file), engine.Options{DataDir: dir}); err != nil {
					return nil, err
				}
				defer w.h.Wait()
				defer w.h.Drain()
				if err := w.h.WaitCaughtUp(t.Context()); err != nil {
					return nil, err
				}
				return readView[row](w, "bands"), nil
			}
			const inserts = `{"id": 1, "n": 150}` + "\n" + `{"id": 2, "n": 170}` + "\n"
			const updated = inserts + `{"id": 1, "n": 250}` + "\n"
			rows, err := run(inserts, 10, "", "")
			w.check(err)
			w.equal("the first version", rows, []row{{15, 1}, {17, 1}})

			if _, err = run(updated, 100, "", ""); !strings.Contains(fmt.Sprint(err), "its code has changed") {
				t.Errorf("new code without a version: %v", err)
			}
			_, err = run(updated, 100, "2", "")
			if batch.CodeOf(err) != batch.CodePlanChanged || strings.Contains(err.Error(), "untouched") {
				t.Errorf("a new version: %v", err)
			}
			if _, err = run(updated, 100, "2", c.accept); !strings.Contains(strings.ToLower(fmt.Sprint(err)), "rebuild") {
				t.Errorf("keeping rows that the new version cannot retract: %v", err)
			}
			for _, migration := range []string{c.rebuild, ""} {
				rows, err = run(updated, 100, "2", migration)
				w.check(err)
				w.equal("the second version", rows, []row{{1, 1}, {2, 1}})
			}
		})
	}
}

func TestHintForDayNumbersOfASpreadsheet(t *testing.T) {
	w, add := embed(t, `CREATE TABLE t (c numeric)`+fromFile+
		`CREATE MATERIALIZED VIEW v AS SELECT timestamp '1899-12-30' + "c" * interval '1 day' AS at FROM t;`)
	add(`{"c": 46023.5}`)
	w.equal("the time", readView[time.Time](w, "v"), "[2026-01-01 12:00:00 +0000 UTC]")
}
