package yaml_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
)

// countRows are the steps that end a stream in the state that countedRows reads.
const countRows = "{group_by: [id, x, y]}, {aggregate: {rows: count()}}"

func wantCounted(t *testing.T, r *enginetest.Result, state string, byTxid ...string) {
	t.Helper()
	for i, want := range byTxid {
		if got := strings.Join(countedRows(r.At(batch.Txid(i+1)), state), " "); got != want {
			t.Errorf("state %s, txid %d: got %q, want %q", state, i+1, got, want)
		}
	}
}

func plainRecord(k string, n int) string { return fmt.Sprintf(`{"k":%q,"n":%d}`, k, n) }

func TestJoinRowsExpire(t *testing.T) {
	const join = "on: {k: k}, as: o, unbounded: true, ttl: 10s"
	const set = "{set: {id: n, x: o.n, y: '0'}}, " + countRows
	build := parsed(t, ttlHead+`
states:
  table: {latest: {from: plain, key: n}}
streams:
  left: {from: table, steps: [{join: {with: timed, kind: left, ttl_by: batch, `+join+`}}, `+set+`]}
  inner: {from: timed, steps: [{join: {with: timed, `+join+`}}, `+set+`]}
`)
	at := func(seconds time.Duration, in enginetest.Input) enginetest.Input {
		return in.At(enginetest.Clock.Add(seconds * time.Second))
	}
	r := enginetest.Run(t, build(),
		at(0, enginetest.Input{"timed": {timedRecord("a", 1, 100)}}),
		at(5, enginetest.Input{"timed": {timedRecord("z", 9, 110)}, "plain": {plainRecord("a", 7), plainRecord("b", 8)}}),
		at(10, enginetest.Input{"plain": {plainRecord("b", 8)}}), // row 1 expires by both clocks; row 8 is renewed
		at(15, enginetest.Input{"timed": {timedRecord("a", 2, 50)}}),
		at(16, enginetest.Input{"timed": {timedRecord("a", 3, 111)}, "plain": {plainRecord("a", 7)}}), // replaces an expired row
	)
	wantCounted(t, r, "left", "", "[7,1,0] [8,null,0]", "[7,null,0] [8,null,0]", "[8,null,0]", "[7,2,0] [7,3,0] [8,null,0]")
	wantCounted(t, r, "inner", "[1,1,0]", "[1,1,0] [9,9,0]", "[1,1,0] [9,9,0]", "[1,1,0] [2,2,0] [9,9,0]",
		"[1,1,0] [2,2,0] [2,3,0] [3,2,0] [3,3,0] [9,9,0]")
}

func mustPlan(t *testing.T, text string) *plan.Plan {
	t.Helper()
	p, err := spec.Parse("p.yaml", []byte(text), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

// storedRows runs batches and returns the number of rows in each state that is not empty.
func storedRows(t *testing.T, text string, steps ...scripted.Step) map[string]int {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	pl := mustPlan(t, text)
	script, err := scripted.NewScript(pl, "stored", nil, steps)
	check(err)
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: "d", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: 2, CreateIfMissing: true})
	check(err)
	defer db.Close()
	check(script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}))
	snap, err := db.Snapshot()
	check(err)
	defer snap.Close()
	rows := map[string]int{}
	for _, s := range pl.Definition.States {
		for _, err := range snap.Scan(t.Context(), s.Schema.Name, nil, nil) {
			check(err)
			rows[s.Schema.Name]++
		}
	}
	return rows
}

// TestStateEndsWithItsWindow checks that only results remain once time has passed, also of keys that need an index.
func TestStateEndsWithItsWindow(t *testing.T) {
	var records []batch.Record
	for n := range 300 {
		records = append(records, batch.Record{Value: []byte(timedRecord("a", n, 100+n/100))})
	}
	load := scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "timed", Topic: "timed"}: records}}
	steps := []scripted.Step{load, {Watermark: time.Unix(103, 0)}, {Watermark: time.Unix(200, 0)}, {Clock: scripted.Clock.Add(time.Hour)}, {Clock: scripted.Clock.Add(3 * time.Hour)}}
	const sums = ", retention: 1h}}, {aggregate: {x: sum(n)}, emit: updates}"
	for _, c := range []struct{ steps, state string }{
		{"{window: {tumbling: 10s" + sums, "total.inputs"},
		{"{window: {tumbling: 1m, by: batch" + sums, "total.inputs"},
		{"{window: {session: 10s" + sums, "total.inputs"},
		{"{window: {count: 300" + sums, ""},
		{"{window: {tumbling: 10s}}, {aggregate: {x: count_distinct(n)}}", "s.seen"},
		{"{over: {range: 10s, set: {x: max(n)}}}", "s.over.index"},
		{"{join: {with: timed, kind: semi, on: {k: k}, unbounded: true, ttl: 10s}}, {set: {x: n}}", "s.join.index"},
	} {
		text := ttlHead[:strings.Index(ttlHead, "  plain:")] + "streams:\n  s: {from: timed, steps: [" + c.steps + "]}\n" +
			"  total: {from: s, steps: [{filter: now() != nil}, {aggregate: {x: sum(x)}}]}\n" // it needs a copy
		if c.state != "" && storedRows(t, text, load)[c.state] == 0 {
			t.Errorf("%s: state %s is not used", c.steps, c.state)
		}
		left := storedRows(t, text, steps...)
		if expired := strings.Contains(c.steps, "ttl"); left["total"] != 1 || expired && left["total.groups"] > 0 {
			t.Errorf("%s: the total has %d rows and %d groups", c.steps, left["total"], left["total.groups"])
		}
		for _, results := range []string{"s", "s.open", "total", "total.groups"} {
			delete(left, results)
		}
		if len(left) > 0 {
			t.Errorf("%s: rows are left: %v", c.steps, left)
		}
	}
}

func TestOverRejectsOrForwardsLateRows(t *testing.T) {
	build := parsed(t, ttlHead[:strings.Index(ttlHead, "  plain:")]+`
streams:
  strict: {from: timed, steps: [{over: {set: {x: sum(n), y: lag(n)}}}, {set: {id: n}}, `+countRows+`]}
  lenient: {from: timed, steps: [{over: {set: {x: sum(n), y: lag(n)}, late: missed}}, {set: {id: n}}, `+countRows+`]}
  others: {from: missed, steps: [{set: {id: n, x: '0', y: '0'}}, `+countRows+`]}
`)
	r := enginetest.Run(t, build(),
		enginetest.Input{"timed": {timedRecord("a", 2, 101), timedRecord("a", 1, 100)}},
		enginetest.Input{"timed": {timedRecord("a", 4, 100), timedRecord("a", 8, 102)}},
		enginetest.AdvanceTo(time.Unix(200, 0)))
	wantCounted(t, r, "strict", "", "[1,1,null]", "[1,1,null] [2,3,1] [8,11,2]")
	wantCounted(t, r, "others", "", "[4,0,0]")
	if got := r.Rejected(); len(got) != 1 || got[0].Step != "strict step 1 (over)" {
		t.Errorf("rejected: %+v", got)
	}
}

func TestCountDistinctInBatches(t *testing.T) {
	build := parsed(t, ttlHead+`
streams:
  each: {from: [timed, plain], steps: [{batch_aggregate: {id: count_distinct(k), x: sum(n), y: count_distinct(u)}}, `+countRows+`]}
  minutes: {from: plain, steps: [{window: {tumbling: 1m, by: batch}}, {aggregate: {id: count_distinct(k), x: sum(n), y: count()}}]}
  closed: {from: minutes, steps: [`+countRows+`]}
`)
	r := enginetest.Run(t, build(),
		enginetest.Input{"timed": {timedRecord("a", 1, 100)}, "plain": {`{"k":"a","u":2}`, `{"k":"b","u":2.0}`, `{"u":"2"}`}},
		enginetest.Input{"plain": {plainRecord("a", 2)}},
		enginetest.Input{}.At(enginetest.Clock.Add(time.Hour)))
	wantCounted(t, r, "each", "[2,1,2]", "[1,2,0] [2,1,2]")
	wantCounted(t, r, "closed", "", "", "[2,2,4]")
}

// TestCountDistinctOfDenseIntegers fills buckets until they become bitmaps, and goes on.
func TestCountDistinctOfDenseIntegers(t *testing.T) {
	build := parsed(t, ttlHead+`
streams:
  all: {from: [timed, plain], steps: [{aggregate: {id: count_distinct(n), x: 'count_distinct(k == "a" ? n : nil)', y: count_distinct(-n)}}]}
  counted: {from: all, steps: [`+countRows+`]}
`)
	rng, all, ofA := rand.New(rand.NewPCG(1, 2)), map[int]bool{}, map[int]bool{}
	var in []enginetest.Input
	var want []string
	for range 8 {
		var records []string
		for range 400 {
			k, n := []string{"a", "b"}[rng.IntN(2)], rng.IntN(6000)-1000
			records, all[n] = append(records, plainRecord(k, n)), true
			if k == "a" {
				ofA[n] = true
			}
		}
		in = append(in, enginetest.Input{"plain": records})
		want = append(want, fmt.Sprintf("[%d,%d,%d]", len(all), len(ofA), len(all)))
	}
	wantCounted(t, enginetest.Run(t, build(), in...), "counted", want...)
}

func TestCountDistinctMergesEqualNumbersOfSeveralInputs(t *testing.T) {
	build := parsed(t, `
pipeline: p
sources:
  typed: {file: {paths: [x]}, decode: json, types: {n: float}}
  untyped: {file: {paths: [x]}, decode: json}
streams:
  all: {from: [typed, untyped], steps: [{aggregate: {id: count_distinct(n), x: count(), y: count()}}]}
  counted: {from: all, steps: [`+countRows+`]}
`)
	r := enginetest.Run(t, build(), enginetest.Input{"typed": {`{"n":2.0}`, `{"n":2.5}`}, "untyped": {`{"n":2.0}`}})
	wantCounted(t, r, "counted", "[2,3,3]")
}

func TestReport(t *testing.T) {
	pl := mustPlan(t, ttlHead+`
states:
  table: {latest: {from: plain, key: k, ttl: 1h, ttl_by: batch}}
streams:
  a: {from: table, steps: [{group_by: [n]}, {aggregate: {lo: min(k), one: first(k)}}]}
  b: {from: a, steps: [{top_n: {rows: 2, by: [lo]}}, {set: {seen: now()}}]}
  c: {from: [a, b], steps: [{keep: [n]}]}
  d: {from: c, steps: [{window: {count: 2}}, {aggregate: {rows: count()}}]}
  e: {from: timed, steps: [{over: {range: 1h, per: [k], set: {total: sum(n)}}}, {lookup: {state: table, key: k, as: t}}]}
  f: {from: a, steps: [{to_events: new_values}, {sort: [n]}]}
  g: {from: timed, steps: [{window: {count: 2}}, {aggregate: {rows: count()}}]}
sinks:
  sorted: {from: f, file: {dir: sorted}, fields: [n]}
  ranks: {from: b, changes: new_values, file: {dir: ranks}, fields: [n]}
  totals: {from: e, file: {dir: totals}, fields: [total]}
`)
	var got strings.Builder
	for _, remarks := range [][]plan.Remark{pl.Report.Streams, pl.Explain(1).Unbounded, pl.Report.BatchDependent} {
		for _, r := range remarks {
			fmt.Fprintf(&got, "%s: %s\n", r.What, r.Says)
		}
	}
	for _, w := range pl.Report.Warnings {
		text, _, _ := strings.Cut(w, ";")
		fmt.Fprintln(&got, text)
	}
	const want = `a: updating, keyed by (n)
b: updating, keyed by (rank)
c: updating, keyed by (n) of a and keyed by (rank) of b
d: updating, keyed by (window); no stream reads it
e: append-only
f: append-only
g: updating, keyed by (window); no stream reads it
table: updating, keyed by (k)
state g: grows with the number of windows; to limit it, set their retention
state a: grows with the number of keys and values, because min() keeps every value
state b.top: grows with the number of input rows
state d: grows with the number of input rows
f step 1 (to_events): makes one event of all changes to a row in a batch
b step 2 (set): now() depends on the batch
e step 1 (over): which rows are late depends on when the watermark advances
e step 2 (lookup): finds the row of table as the current batch leaves it
f step 2 (sort): works on each batch separately
g step 2 (aggregate): depends on the order in which rows of different partitions arrive
latest table: rows expire between batches (ttl)
latest table: which row of a key is kept depends on the order in which rows of different partitions arrive
`
	if got.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &got, want)
	}
}

func TestReportNamesAJoinWithATTL(t *testing.T) {
	pl := mustPlan(t, ttlHead[:strings.Index(ttlHead, "  plain:")]+`
streams:
  j: {from: timed, steps: [{join: {with: timed, on: {k: k}, unbounded: true, ttl: 1h, as: r}},
    {aggregate: {n: count()}}]}
`)
	got := fmt.Sprint(pl.Report.BatchDependent)
	if !strings.Contains(got, "j step 1 (join) rows expire between batches") {
		t.Errorf("batch-dependent steps: %s", got)
	}
}
