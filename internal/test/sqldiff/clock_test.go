//go:build realsql

package sqldiff

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// This is TestGenerated with many conditions on the clock, and on subqueries that do not read the row.
func TestGeneratedWithMovingBounds(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = 6
		if testenv.Full() {
			n = 300
		}
	}
	pg, all := newOracle(t), tally{}
	for seed := *first; seed < *first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 35))
			all.add(compare(t, pg, r, (&generator{Rand: r, moving: true}).views(10), seed%40 == 3))
		})
	}
	t.Logf("%d queries, of which %d had rows and %d changed", all.views, all.filled, all.changed)
	if all.views >= 60 && 3*all.changed < all.views {
		t.Error("too few views change for the test to mean much")
	}
}

// timeline runs a view over the table logins in batches at given times.
type timeline struct {
	t     testing.TB
	plan  *plan.Plan
	db    *pebblestate.DB
	steps []scripted.Step
}

// newTimeline declares the columns id, at and ttl. key is empty for a stream.
func newTimeline(t testing.TB, settings, key, query string) *timeline {
	pl := compile(t, settings+"CREATE TABLE logins (id int "+key+", at timestamptz, ttl interval) "+
		"WITH (connector = 'file', paths = 'logins.jsonl', format = 'json'); CREATE MATERIALIZED VIEW v AS "+query)
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return &timeline{t: t, plan: pl, db: db}
}

func login(id int, at time.Time) batch.Record {
	return batch.Record{Value: fmt.Appendf(nil, `{"id":%d,"at":%q,"ttl":"1 hour"}`, id, at.Format(time.RFC3339Nano))}
}

// add appends a batch.
func (l *timeline) add(now time.Time, records ...batch.Record) {
	partition := batch.Partition{Source: "logins", Topic: "logins"}
	l.steps = append(l.steps, scripted.Step{Clock: now, Records: map[batch.Partition][]batch.Record{partition: records}})
}

// run runs the batches that have not run yet.
func (l *timeline) run(c scripted.Circumstances) {
	script := history{steps: l.steps}.script(l.t, l.plan)
	c.Procs, c.Pending = 1, 1
	if err := script.Input().Run(l.t.Context(), script.Plan(l.plan), l.db, c); err != nil {
		l.t.Fatal(err)
	}
}

// state returns the rows of each state, and the first timer.
func (l *timeline) state() (rows map[string]int64, timer int64) {
	digests, err := l.db.StateDigests(l.t.Context())
	rows, timer = map[string]int64{}, compute.Never
	for _, d := range digests {
		first, timerErr := compute.FirstTimer(l.t.Context(), l.db, d.State)
		kind, _, _ := strings.Cut(d.State, ".")
		rows[kind], timer, err = rows[kind]+d.Rows, min(timer, first), errors.Join(err, timerErr)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return rows, timer
}

// A pipeline starts a batch without input only for a timer. Each must be the moment at which a row enters or leaves.
func TestTimersAreTheCrossingsAndStreamsAreForgotten(t *testing.T) {
	start := time.Date(2026, 3, 28, 12, 0, 0, 0, time.UTC) // the next day has 23 hours in Oslo
	times := []time.Duration{-100 * time.Hour, -30 * time.Minute, -30 * time.Minute, 0, 5 * time.Hour, 24 * time.Hour}
	hourly := []time.Duration{30 * time.Minute, time.Hour, 6 * time.Hour, 25 * time.Hour}
	for _, c := range []struct {
		settings, condition string
		timers              []time.Duration
	}{
		{"", "at > now() - interval '1 hour'", hourly},
		{"", "now() - at < interval '1 hour'", hourly},
		{"", "now() - ttl < at", hourly},
		{"", "at <= now() AND at + ttl > now()", []time.Duration{
			30 * time.Minute, time.Hour, 5 * time.Hour, 6 * time.Hour, 24 * time.Hour, 25 * time.Hour,
		}},
		{"", "extract(epoch FROM at) > floor(extract(epoch FROM now()))::int - 3600", hourly},
		{"", "floor(extract(epoch FROM now()))::int - extract(epoch FROM at) < 3600", hourly},
		// It cannot be foreseen that the second condition never changes.
		{"", "at > now() - interval '1 hour' AND extract(hour FROM now()) < 24", hourly},
		{"", "at > now() - ttl AND extract(hour FROM now()) < 24", hourly},
		{"", "at::date = current_date", []time.Duration{12 * time.Hour, 36 * time.Hour}},
		{"SET timezone = 'Europe/Oslo';", "at >= date_trunc('day', now())", []time.Duration{11 * time.Hour, 34 * time.Hour}},
	} {
		t.Run(c.condition, func(t *testing.T) {
			l := newTimeline(t, c.settings, "", "SELECT at FROM logins WHERE "+c.condition)
			var records []batch.Record
			for id, after := range times {
				records = append(records, login(id, start.Add(after)))
			}
			l.add(start, records...)
			l.run(scripted.Circumstances{})
			var timers []time.Duration
			rows, timer := l.state()
			for timer != compute.Never && len(timers) < 10 {
				timers = append(timers, time.Unix(0, timer).Sub(start))
				l.add(time.Unix(0, timer))
				l.run(scripted.Circumstances{})
				rows, timer = l.state()
			}
			if !slices.Equal(timers, c.timers) {
				t.Errorf("batches after %v, want %v", timers, c.timers)
			}
			if rows["v"] != 0 || rows["track"] != 0 {
				t.Errorf("rows are left: %v", rows)
			}
		})
	}
}

// The row of a stream cannot be corrected, so its failure must end when it leaves the window.
func TestViewRecoversWhenAFailingRowLeaves(t *testing.T) {
	const window = "at > now() - interval '1 hour' AND "
	for _, c := range []struct {
		condition string
		mustFail  bool // while the row is in the window
	}{
		{window + "at + ttl / id > now()", true},
		{window + "at > now() - ttl / id", true},
		{window + "8 / id > 0 AND at > now() - interval '1 minute'", false},
		{window + "8 / id > 0 AND at > now() - ttl / 60", false},
	} {
		t.Run(c.condition, func(t *testing.T) {
			l := newTimeline(t, "SET on_bad_record = 'fail_view';", "", "SELECT at FROM logins WHERE "+c.condition)
			failsAfter := func(d time.Duration, records ...batch.Record) bool {
				l.add(scripted.Clock.Add(d), records...)
				l.run(scripted.Circumstances{})
				snap, err := l.db.Snapshot()
				if err != nil {
					t.Fatal(err)
				}
				defer snap.Close()
				return failureOf(t, snap, "v") != nil
			}
			if !failsAfter(0, login(0, scripted.Clock)) {
				t.Error("the view does not fail")
			}
			if !failsAfter(30*time.Minute) && c.mustFail {
				t.Error("the view recovers too early")
			}
			if failsAfter(2 * time.Hour) {
				t.Error("the view still fails after the row has left")
			}
			if rows, _ := l.state(); rows["track"] != 0 {
				t.Errorf("rows are left: %v", rows)
			}
		})
	}
}

// A step after the operator that depends on a zone's rules makes the aggregate keep a copy of its input.
func TestCopiesOfSettledRowsAreForgotten(t *testing.T) {
	l := newTimeline(t, "SET timezone = 'Europe/Oslo';", "",
		"SELECT count(*) FILTER (WHERE at > now() AND at::date > '2020-01-01') AS n FROM logins")
	var records []batch.Record
	for id := range 200 {
		records = append(records, login(id, scripted.Clock.Add(time.Duration(id%100-50)*time.Second)))
	}
	l.add(scripted.Clock, records...)
	l.run(scripted.Circumstances{})
	before, _ := l.state()
	l.add(scripted.Clock.Add(time.Hour))
	l.run(scripted.Circumstances{})
	if after, _ := l.state(); before["groups"] < 98 || before["groups"] > 102 || after["groups"] > 4 {
		t.Errorf("the aggregate has %d rows while 98 can change, and %d after that", before["groups"], after["groups"])
	}
}

// expiring writes the files of a stream and of a table whose rows leave at the given times, and returns their
// statements.
func expiring(t *testing.T, dir string, times ...time.Time) string {
	var lines []byte
	for id, at := range times {
		lines = append(append(lines, login(id, at).Value...), '\n')
	}
	if err := os.WriteFile(filepath.Join(dir, "logins.jsonl"), lines, 0o600); err != nil {
		t.Fatal(err)
	}
	const options = " WITH (connector = 'file', paths = 'logins.jsonl', format = 'json');\n"
	return "CREATE TABLE logins (id int, at timestamptz)" + options + "CREATE TABLE last_logins (id int PRIMARY KEY, at timestamptz)" + options
}

func viewOfFuture(name, table string) string {
	return "CREATE MATERIALIZED VIEW " + name + " AS SELECT id FROM " + table + " WHERE at > now();\n"
}

func TestRowsLeaveAnIdlePipelineInFewBatches(t *testing.T) {
	t.Parallel()
	dir, start := t.TempDir(), time.Now().Add(time.Second)
	var times []time.Time
	for i := range 600 {
		times = append(times, start.Add(time.Duration(i)*time.Millisecond))
	}
	h, err := engine.Start(t.Context(), pipelineIn(t, expiring(t, dir, times...)+viewOfFuture("v", "logins"), dir), engine.Options{DataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		h.Drain()
		if err := h.Wait(); err != nil {
			t.Error(err)
		}
	}()
	var last time.Time
	for txid := batch.Txid(1); last.Before(times[len(times)-1]); txid++ {
		if err := h.WaitFor(t.Context(), txid); err != nil {
			t.Fatal(err)
		}
		for e, err := range h.Entries(t.Context(), txid, txid) {
			if err != nil {
				t.Fatal(err)
			}
			if len(e.Ranges) == 0 && (e.Time.Before(start) || e.Time.Sub(last) < 500*time.Millisecond) {
				t.Errorf("a batch without input at %s follows one at %s, and the first row leaves at %s", e.Time, last, start)
			}
			last = e.Time
		}
	}
	snap, err := h.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	if _, rows := stored(t, snap, "v"); len(rows) > 0 {
		t.Errorf("%d rows have not left", len(rows))
	}
}

// A row leaves while the pipeline is stopped.
func TestBoundedRunsAndAddedViewsAreAtThePresent(t *testing.T) {
	t.Parallel()
	dir, soon := t.TempDir(), time.Now().Add(1500*time.Millisecond)
	text := expiring(t, dir, soon, soon.Add(time.Hour)) + viewOfFuture("old", "logins")
	expect := func(views ...string) {
		t.Helper()
		withStore(t, dir, func(snap *pebblestate.Snapshot) {
			for _, name := range views {
				if _, rows := stored(t, snap, name); !maps.Equal(rows, map[string]int{"[1]": 1}) {
					t.Errorf("%s has %v", name, rows)
				}
			}
		})
	}
	catchUp(t, text, dir)
	<-time.After(time.Until(soon) + time.Millisecond)

	text += viewOfFuture("of_table", "last_logins")
	migrate(t, text, dir, []string{"of_table"}, true)
	expect("of_table")

	text += strings.Replace(viewOfFuture("of_stream", "logins"), ">", ">=", 1)
	migrate(t, text, dir, []string{"of_stream"}, true)
	expect("of_stream")

	// This one shares the operator of the old view, which is still at the last batch.
	text += "CREATE MATERIALIZED VIEW of_view AS SELECT max(id) FROM old HAVING count(*) = 1;\n"
	migrate(t, text, dir, []string{"of_view"}, true)
	// And this one shares an operator that is ahead of the last batch.
	text += "CREATE MATERIALIZED VIEW of_both AS SELECT min(id) FROM of_table JOIN logins USING (id);\n"
	migrate(t, text, dir, []string{"of_both"}, true)
	migrate(t, text, dir, []string{"old"}, false)
	catchUp(t, text, dir)
	expect("old", "of_table", "of_stream", "of_view", "of_both")
}

// BenchmarkMovingBound lets the same number of rows cross a bound while 100,000 and then 1,000,000 are stored. The
// metric ratio compares the costs for each such row, and must stay below 2.
func BenchmarkMovingBound(b *testing.B) {
	few := 100_000
	if testing.Short() {
		few = 2000
	}
	const window = "SELECT id % 100 AS k, count(*) AS n FROM logins WHERE "
	for _, c := range []struct{ name, key, query string }{
		{"stream", "", window + "at > now() - interval '1 hour' GROUP BY 1"},
		{"table", "PRIMARY KEY", window + "at > now() - interval '1 hour' GROUP BY 1"},
		{"timers", "", window + "now() - ttl < at GROUP BY 1"},
		{"subquery", "PRIMARY KEY", window + "at > (SELECT max(at) - interval '1 hour' FROM logins) GROUP BY 1"},
	} {
		b.Run(c.name, func(b *testing.B) {
			var costs [2]time.Duration
			for b.Loop() {
				costs[0] += costOfCrossing(newTimeline(b, "", c.key, c.query), few, few/50)
				costs[1] += costOfCrossing(newTimeline(b, "", c.key, c.query), 10*few, few/50)
			}
			b.ReportMetric(float64(costs[0])/float64(b.N), "ns/row")
			b.ReportMetric(float64(costs[1])/float64(b.N), "ns/row-x10")
			b.ReportMetric(float64(costs[1])/float64(costs[0]), "ratio")
		})
	}
}

// costOfCrossing spreads rows over the last hour, and returns the time for each that later batches push out of it.
func costOfCrossing(l *timeline, stored, perBatch int) time.Duration {
	const batches, loaded = 25, 50_000
	start, gap := scripted.Clock, time.Hour/time.Duration(stored)
	var records []batch.Record
	for i, id := range rand.New(rand.NewPCG(1, 1)).Perm(stored) {
		records = append(records, login(id, start.Add(-time.Duration(i)*gap)))
	}
	for part := range slices.Chunk(records, loaded) {
		l.add(start, part...)
	}
	l.run(scripted.Circumstances{})
	for i := range batches + 1 {
		now := start.Add(time.Duration((i+1)*perBatch) * gap)
		l.add(now, login(stored+i, now)) // which moves the subquery
	}
	var commits []time.Time
	l.run(scripted.Circumstances{OnCommit: func(*txstate.Entry) { commits = append(commits, time.Now()) }})
	return commits[batches].Sub(commits[0]) / time.Duration(batches*perBatch)
}
