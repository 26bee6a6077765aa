package arrival

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/window"
)

// rowAt returns a line of a fileTable, at a time of one day.
func rowAt(k, clock string) string { return k + ",1999-01-01T" + clock + ":00Z" }

func (j *job) expectRows(view string, want int) {
	j.t.Helper()
	if got := j.rowsOf(view); got != want {
		j.t.Errorf("%s has %d rows, want %d", view, got, want)
	}
}

// migrateTo edits the pipeline, and runs it with a migration that has the given decision.
func (j *job) migrateTo(old, edited, decision string) {
	j.text = strings.ReplaceAll(j.text, old, edited) + "SET migration.name = 'edit';\nSET migration." + decision + ";\n"
	j.run()
}

const ratesWithHistory = `CREATE TABLE rates (k text PRIMARY KEY, at timestamptz)
  WITH (connector = 'file', paths = 'rates.csv', format = 'csv', event_time = 'at', lateness = '0s', history = '%s');
CREATE VIEW priced AS SELECT o.k, o.at, r.at AS version FROM orders o JOIN rates FOR SYSTEM_TIME AS OF o.at r ON r.k = o.k;
`

func TestALongerTTLDoesNotBringForgottenKeysBack(t *testing.T) {
	j := newJob(t, fileTable("orders", "timestamptz", ", dedup.by = 'k', dedup.ttl = '1h'")+
		"CREATE TABLE out WITH (connector = 'file', dir = 'out') AS SELECT * FROM orders;")
	j.add("orders", rowAt("forgotten", "10:00"), rowAt("kept", "11:30"), rowAt("last", "13:00"))
	j.run()
	j.migrateTo("'1h'", "'24h'", "accept = 'true'")
	j.add("orders", rowAt("forgotten", "10:00"), rowAt("kept", "12:10"), rowAt("new", "12:00"), rowAt("later", "20:00"))
	j.run()
	j.expectRows(compute.RejectedState, 1)

	j.add("orders", rowAt("new", "12:00"), rowAt("other", "12:00"))
	j.run()
	j.expectRows(compute.RejectedState, 1)
	if got := j.output(); got != 6 {
		t.Errorf("the sink has %d rows, want one for each of 6 keys", got)
	}
}

func TestALateRecordWithoutAKeyPassesADeduplication(t *testing.T) {
	noKey := func(event) *int64 { return nil }
	inGo := compile(func(s events) { engine.To(engine.Dedup(s, "firsts", noKey, engine.TTL(time.Minute)), "sink", target{}) })
	inSQL := parse(t, "order.sql", strings.NewReplacer("(n bigint", "(absent int, n bigint", "'account'", "'absent'").Replace(dedupInSQL))
	steps := []scripted.Step{sentTo(0, event{N: 1, At: start.Add(time.Hour)}), sentTo(0, event{N: 2, At: start})}
	for language, pl := range map[string]*plan.Plan{"Go": inGo, "SQL": inSQL} {
		if got := run(t, pl, steps)["sink/"]; len(got) != 2 {
			t.Errorf("in %s, the sink has %q, want both records", language, got)
		}
	}
}

func TestADeduplicationThatStartsEmptyHasForgottenNothing(t *testing.T) {
	j := newJob(t, fileTable("orders", "timestamptz", "")+"CREATE TABLE out WITH (connector = 'file', dir = 'out') AS SELECT * FROM orders;")
	j.add("orders", rowAt("first", "12:00"))
	j.run()
	j.migrateTo("lateness = '0s'", "lateness = '0s', dedup.by = 'k', dedup.ttl = '1h'", "accept = 'true'; SET migration.accept_loss = 'out'")
	j.add("orders", rowAt("second", "11:50"))
	j.run()
	j.expectRows(compute.RejectedState, 0)
}

func TestAFillReportsTheRowsThatAreLateForIt(t *testing.T) {
	const windows = "CREATE MATERIALIZED VIEW %s AS SELECT window_start, count(*) FROM orders, tumble(at, interval '%s') GROUP BY 1;"
	for policy, settings := range map[string]string{
		"stop":        "",
		"dead_letter": "SET on_bad_record = 'dead_letter'; SET dead_letters.file.dir = 'dead';",
		"retention":   "SET rejected.retention = '1h';",
	} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			j := newJob(t, settings+fileTable("orders", "timestamptz", "")+"CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM orders;")
			migrate := func(o admin.MigrateOptions) string {
				return fmt.Sprint(must(admin.Migrate(t.Context(), admin.Target{Pipeline: engine.Wrap(j.target().Plan), DataDir: j.dir}, o)))
			}
			j.add("orders", rowAt("k", "12:00"))
			j.run()
			j.add("orders", rowAt("k", "08:00"), rowAt("k", "10:30"))
			j.run()
			j.text += fmt.Sprintf(windows, "hours", "1 hour")
			expectText(t, "the report", migrate(admin.MigrateOptions{}), "the fill of hours has left out late rows (2)")
			j.expectRows(compute.RejectedState, 2)

			migrate(admin.MigrateOptions{Rebuild: []string{"hours"}})
			j.expectRows(compute.RejectedState, 2)

			j.text += fmt.Sprintf(windows, "halves", "30 minutes")
			migrate(admin.MigrateOptions{})
			j.add("orders", rowAt("k", "12:10"))
			j.run()
			j.expectRows(compute.RejectedState, 4)
		})
	}
}

func TestAFillDoesNotJudgeTheRowsOfOtherViews(t *testing.T) {
	j := newJob(t, "SET on_bad_record = 'dead_letter'; SET dead_letters.file.dir = 'dead';"+fileTable("orders", "timestamptz", "")+
		"CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) FROM orders, tumble(at, interval '1 hour') GROUP BY 1;")
	j.add("orders", rowAt("k", "12:00"))
	j.run()
	j.add("orders", rowAt("k", "08:00"))
	j.run()
	j.text += "CREATE MATERIALIZED VIEW keys AS SELECT k, count(*) FROM orders GROUP BY 1;"
	report := must(admin.Migrate(t.Context(), admin.Target{Pipeline: engine.Wrap(j.target().Plan), DataDir: j.dir}, admin.MigrateOptions{}))
	if text := fmt.Sprint(report); strings.Contains(text, "late rows") {
		t.Errorf("the report is %s", text)
	}
	j.expectRows("keys", 1)
	j.expectRows(compute.RejectedState, 0)
}

// The join takes the late record for the sake of one window, and the other window rejects its pair.
func TestALatePairIsReportedWithItsRecord(t *testing.T) {
	const inYAML = `pipeline: order
sources:
  events: {file: {paths: [unused]}, decode: json, types: {n: int, account: int, at: timestamp}, time: {field: at, lateness: 1s}}
streams:
  pairs: {from: events, steps: [{join: {with: events, on: {account: account}, as: other, within: 1s}}]}
  corrected: {from: pairs, steps: [{window: {tumbling: 1m, allowed_lateness: 6h}}, {aggregate: {x: sum(n)}}]}
  punctual: {from: pairs, steps: [{window: {session: 1m}}, {aggregate: {x: sum(n)}}]}
`
	inGo := compile(func(s events) {
		pairs := engine.Join(s, s, time.Second, account, account, func(a, _ event) event { return a })
		minutes := window.Tumbling(time.Minute)
		engine.Aggregate(engine.GroupByWindow(pairs, minutes, account, "k", engine.AllowedLateness(6*time.Hour)), "corrected", agg.Count[event]("x"))
		engine.Aggregate(engine.GroupByWindow(pairs, minutes, account, "k"), "punctual", agg.Count[event]("x"))
	})
	steps := []scripted.Step{sentTo(0, event{At: start.Add(time.Hour)}), sentTo(0, event{At: start.Add(time.Hour)}, event{At: start})}
	for _, pl := range []*plan.Plan{parse(t, "order.yaml", inYAML), inGo} {
		script := must(scripted.NewScript(pl, "order", nil, steps))
		results, db := runOnce(t, script.Plan(pl), script.Input(), scripted.Circumstances{Procs: 1, Pending: 1, Wire: true})
		snap := must(db.Snapshot())
		var locations []string
		for row, err := range snap.Scan(t.Context(), compute.RejectedState, nil, nil) {
			locations = append(locations, value.KeyText(must(row.Key, err)))
		}
		must(0, snap.Close())
		want := value.AppendKeyString(value.AppendKeyString(nil, "events"), "events")
		for _, n := range []int64{0, 2, 0} { // the partition, the offset, and the number of the rejection
			want = value.AppendKeyInt(want, n)
		}
		if !slices.Equal(locations, []string{value.KeyText(want)}) || len(results["corrected"]) != 2 {
			t.Errorf("rejected %q, want %q; results: %v", locations, value.KeyText(want), results)
		}
	}
}

func TestAJoinTakesLateRowsOnlyWhileItHasTheirMatches(t *testing.T) {
	const hours = `CREATE MATERIALIZED VIEW hours WITH (allowed_lateness = '6h') AS
  SELECT window_start, k, count(*) FROM pairs, tumble(at, interval '1 hour') GROUP BY 1, 2;`
	j := newJob(t, "SET migration.auto = true;\n"+fileTable("a", "timestamptz", "")+fileTable("b", "timestamptz", "")+`
CREATE VIEW pairs AS SELECT a.k, a.at FROM a JOIN b ON a.k = b.k AND b.at BETWEEN a.at - interval '5 minutes' AND a.at
  WHERE a.at IS NOT NULL; -- the window has this condition, so it shares the join with the sink
CREATE TABLE out WITH (connector = 'file', dir = 'out') AS SELECT * FROM pairs;
`)
	advance := func(clock string) {
		j.add("a", rowAt("only a", clock))
		j.add("b", rowAt("only b", clock))
		j.run()
	}
	// sendLate has a pair whose second row is two hours late.
	sendLate := func(clock, twoHoursLater string, edit func()) {
		j.add("b", rowAt("k", clock))
		advance(twoHoursLater)
		edit()
		j.add("a", rowAt("k", clock))
		j.run()
	}
	expect := func(pairs, rejected int) {
		t.Helper()
		if got := j.output(); got != pairs {
			t.Errorf("the sink has %d pairs, want %d", got, pairs)
		}
		j.expectRows(compute.RejectedState, rejected)
	}
	addView := func() {
		j.text += hours
		j.run()
	}
	sendLate("01:00", "03:00", addView)
	expect(0, 1)
	sendLate("04:00", "06:00", func() {})
	expect(1, 1)

	j.text = strings.Replace(j.text, hours, "", 1)
	sendLate("07:00", "09:00", addView)
	expect(1, 2)
}

// One batch releases a row that has waited for the table, and brings rows that are behind the watermark.
func TestWindowsAfterALookupRejectOnlyTheRowsThatHaveNotWaited(t *testing.T) {
	for windows, want := range map[string]int{
		"tumble(at, interval '1 hour')":                         3,
		"hop(at, interval '30 minutes', interval '1 hour')":     6,
		"hop(at, interval '5 minutes', interval '1 hour')":      36,
		"tumble(at, interval '1 hour', 'America/New_York')":     3,
		"tumble(at, interval '1 hour', interval '15 minutes') ": 3,
	} {
		for _, call := range []string{"count(*)", "count(DISTINCT version)", "percentile_disc(0.5) WITHIN GROUP (ORDER BY at)"} {
			t.Run(windows+call, func(t *testing.T) {
				t.Parallel()
				j := newJob(t, "SET batch.max_records = 1;\n"+fileTable("orders", "timestamptz", "")+fmt.Sprintf(ratesWithHistory, "1d")+`
CREATE TABLE out WITH (connector = 'file', dir = 'out') AS SELECT * FROM priced;
CREATE MATERIALIZED VIEW hours WITH (emit = 'final') AS SELECT window_start, `+call+` FROM priced, `+windows+` GROUP BY 1;`)
				j.add("rates", rowAt("k", "00:00"), rowAt("k", "06:00"))
				j.add("orders", rowAt("k", "04:00"), rowAt("k", "09:00"))
				j.run()
				j.add("rates", rowAt("k", "20:00"))
				j.add("orders", rowAt("k", "14:00"), rowAt("k", "02:00"), rowAt("k", "02:10"), rowAt("k", "02:20"))
				j.drain()
				if got := j.output(); got != 6 {
					t.Errorf("the lookup has answered %d of 6 rows", got)
				}
				j.expectRows(compute.RejectedState, 3)
				j.expectRows("hours", want)
			})
		}
	}
}

func TestARowThatMissesSomeOfItsWindowsCountsInNone(t *testing.T) {
	for _, options := range []string{"", "WITH (emit = 'final')"} {
		for _, call := range []string{"count(*)", "percentile_disc(0.5) WITHIN GROUP (ORDER BY at)"} {
			t.Run(options+call, func(t *testing.T) {
				t.Parallel()
				j := newJob(t, fileTable("orders", "timestamptz", "")+`CREATE MATERIALIZED VIEW hours `+options+` AS
  SELECT window_start, k, `+call+` FROM orders, hop(at, interval '30 minutes', interval '1 hour') GROUP BY 1, 2;`)
				j.add("orders", rowAt("first", "12:10"))
				j.run()
				j.add("orders", rowAt("late", "11:50"), rowAt("behind", "12:05"))
				j.drain()
				j.expectRows("hours", 4)
				j.expectRows(compute.RejectedState, 1)
			})
		}
	}
}

func TestAnAllowedLatenessExtendsTheHistoryOfATable(t *testing.T) {
	j := newJob(t, fileTable("orders", "timestamptz", "")+fmt.Sprintf(ratesWithHistory, "10m")+`
CREATE MATERIALIZED VIEW hours WITH (allowed_lateness = '6h') AS
  SELECT window_start, version, count(*) FROM priced, tumble(at, interval '1 hour') GROUP BY 1, 2;`)
	for _, clock := range []string{"08:00", "08:30", "10:00", "11:00", "12:00"} {
		j.add("rates", rowAt("k", clock))
		j.add("orders", rowAt("other", clock))
		j.run()
	}
	j.add("orders", rowAt("k", "08:10"), rowAt("k", "08:40"), rowAt("k", "05:00"))
	j.run()
	j.expectRows("hours", 2)
	j.expectRows(compute.RejectedState, 1)
}

func TestAnAllowedLatenessIsRefusedAfterFinalResultsInYAML(t *testing.T) {
	const text = `pipeline: p
sources:
  a: {file: {paths: [a]}, decode: json, types: {k: int, at: timestamp}, time: {field: at}}
  b: {file: {paths: [b]}, decode: json, types: {k: int, at: timestamp}, time: {field: at}}
streams:
  before: {from: a, steps: [%s]}
  counts: {from: before, steps: [{dedup: {by: [k]}}, {window: {tumbling: 1h, allowed_lateness: 1h}}, {aggregate: {n: count()}}]}
  other: {from: b, steps: [{aggregate: {n: count()}}]}
`
	for steps, want := range map[string]string{
		"{over: {per: [k], set: {n: count()}}}":                               "the step over in stream before",
		"{join: {with: b, on: {k: k}, as: b, within: 1m, kind: left}}":        "the join in stream before",
		"{window: {session: 1m}}, {group_by: [k]}, {aggregate: {n: count()}}": "the window in stream before",
	} {
		refused := fmt.Sprintf(text, steps)
		_, err := spec.Parse("p.yaml", []byte(refused), spec.Options{})
		expectText(t, steps, fmt.Sprint(err), "allowed_lateness would correct nothing: "+want)
		parse(t, "p.yaml", strings.Replace(refused, ", allowed_lateness: 1h", "", 1))
	}
}

func TestAnAllowedLatenessIsRefusedAfterFinalResultsInGo(t *testing.T) {
	hour := window.Tumbling(time.Hour)
	for want, step := range map[string]func(events) events{
		"the anti_join": func(s events) events { return engine.AntiJoin(s, s, time.Minute, account, account) },
		"the window of state first": func(s events) events {
			first := engine.Aggregate(engine.GroupByWindow(s, hour, account, "account"), "first", agg.Count[event]("n"))
			return engine.Map(engine.Closed[int64](first), func(r engine.Result[int64, int64]) event { return event{N: r.Value} })
		},
	} {
		p := engine.New("p")
		in := engine.From(p, "events", file.Paths("unused"), codec.JSON[event]()).EventTime(func(e event) time.Time { return e.At }, 0)
		grouped := engine.GroupByWindow(engine.Dedup(step(in), "firsts", account), hour, account, "account", engine.AllowedLateness(time.Hour))
		engine.Aggregate(grouped, "counts", agg.Count[event]("n"))
		_, err := p.Plan()
		expectText(t, "the error", fmt.Sprint(err), "AllowedLateness would correct nothing: "+want)
	}
}
