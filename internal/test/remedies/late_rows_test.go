package remedies

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

const salesInSQL = `
CREATE TABLE sales (k text, at timestamptz) WITH (connector = 'file', paths = 'in*.jsonl', format = 'json', event_time = 'at');
CREATE MATERIALIZED VIEW hourly AS SELECT window_start, k, count(*) AS n FROM sales, tumble(at, interval '1 hour') GROUP BY 1, 2;
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM hourly GROUP BY k;`

// salesAt returns a record with the key a for each time of day.
func salesAt(clocks ...string) (lines string) {
	for _, clock := range clocks {
		lines += `{"k":"a","at":"2026-03-02T` + clock + `Z"}` + "\n"
	}
	return lines
}

// withLateSales runs the project, and then appends two records. The second is 4 seconds behind the watermark.
func (p *project) withLateSales() *project {
	p.t.Helper()
	p.write("in.jsonl", salesAt("09:30:00", "10:00:01"))
	p.run().succeeds()
	p.write("in.jsonl", salesAt("09:30:00", "10:00:01", "09:59:59", "09:59:57"))
	return p
}

func TestRemedyForBadRecordThatIsLate(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", salesInSQL).withLateSales()
	stop := p.run().fails(batch.CodeBadRecord).says("line 4").says("option lateness to 4s or more").says("only a rebuild")
	p.edit("event_time = 'at'", "event_time = 'at', lateness = '4s'")
	p.continuesWith("a,1")
	p.hasRejected("2 3")
	stop.follow("migrate").succeeds()
	p.write("in.jsonl", salesAt("09:30:00", "10:00:01", "09:59:59", "09:59:57", "10:00:05"))
	p.continuesWith("a,3")
}

func TestRemedyForBadRecordThatMissesASlidingWindow(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", salesInSQL)
	p.edit("tumble(at, ", "hop(at, interval '30 minutes', ")
	stop := p.withLateSales().run().fails(batch.CodeBadRecord).says("line 4").says("lateness to 4s").says("only a rebuild")
	p.run().fails(batch.CodeBadRecord)
	p.edit("event_time = 'at'", "event_time = 'at', lateness = '4s'")
	p.continuesWith("a,1")
	p.hasRejected("2 3")
	stop.follow("migrate").succeeds()
	p.write("in.jsonl", salesAt("09:30:00", "10:00:01", "09:59:59", "09:59:57", "10:00:05"))
	p.continuesWith("a,3")
}

func TestRemedyForBadRecordThatMissesASlidingWindowInAFill(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", salesInSQL)
	p.edit("interval '1 hour'", "interval '1 day'")
	p.withLateSales().run().succeeds()
	p.edit("tumble(at, interval '1 day'", "hop(at, interval '30 minutes', interval '1 hour'")
	p.command("migrate", "--rebuild", "all").fails(batch.CodeBadRecord).says("lateness to 4s")
	p.edit("event_time = 'at'", "event_time = 'at', lateness = '4s'")
	p.command("migrate", "--rebuild", "all").succeeds()
	p.write("in.jsonl", salesAt("09:30:00", "10:00:01", "09:59:59", "09:59:57", "10:00:05", "10:00:06"))
	p.continuesWith("a,3")
}

func TestRemedyForBadRecordThatIsAChangeAndMissesASlidingWindow(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", `pipeline: p
sources:
  sales: {file: {paths: [in.jsonl]}, decode: json, types: {k: string, n: int, note: string, at: timestamp}, time: {field: at}}
states:
  current: {latest: {from: sales, key: k}}
streams:
  hourly: {from: current, steps: [{window: {sliding: 1h, every: 30m}}, {aggregate: {n: sum(n)}}]}
  totals: {from: hourly, steps: [{aggregate: {n: sum(n)}}]}
`)
	var lines string
	add := func(fields, clock string) {
		lines += `{` + fields + `,"at":"2026-03-02T` + clock + `Z"}` + "\n"
		p.write("in.jsonl", lines)
	}
	add(`"k":"a","n":1`, "09:45:00")
	add(`"k":"b","n":0`, "10:00:01")
	p.continuesWith("1")
	add(`"k":"a","n":1,"note":"no window reads this"`, "09:45:00")
	p.continuesWith("1")
	add(`"k":"a","n":5`, "09:45:00")
	stop := p.run().fails(batch.CodeBadRecord).says("lateness to 30m1s").says("only a rebuild")
	p.edit("field: at", "field: at, lateness: 30m1s")
	p.continuesWith("1")
	stop.follow("migrate").succeeds()
	add(`"k":"b","n":0`, "10:30:05")
	p.continuesWith("5")
}

func TestALateRecordIsRejectedOnceTheFileSaysSo(t *testing.T) {
	t.Parallel()
	for from, to := range map[string]string{
		"event_time = 'at'": "event_time = 'at', lateness = '0s'",
		"CREATE TABLE":      "SET on_bad_record = 'skip'; CREATE TABLE",
	} {
		p := newProject(t, "p.sql", salesInSQL).withLateSales()
		p.run().fails(batch.CodeBadRecord)
		p.edit(from, to)
		p.continuesWith("a,1")
		p.hasRejected("2 3")
	}
}

func TestRecordedLateRecordsReplayWithoutALateness(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", salesInSQL)
	p.edit("event_time = 'at'", "event_time = 'at', lateness = '0s'")
	p.withLateSales().continuesWith("a,1")
	p.edit(", lateness = '0s'", "")
	p.hasRejected("2 3")
	p.command("migrate", "--rebuild", "all").succeeds()
}

func TestALateRecordStopsEachOperatorInYAML(t *testing.T) {
	t.Parallel()
	const count = "{group_by: [k]}, {aggregate: {n: count()}}"
	for _, steps := range []string{
		"{window: {tumbling: 1h}}, " + count,
		"{window: {session: 1s}}, " + count,
		"{dedup: {by: [at]}}, {window: {tumbling: 1h}}, " + count,
	} {
		p := newProject(t, "p.yaml", `pipeline: p
sources:
  sales: {file: {paths: [in.jsonl]}, decode: json, types: {k: string, at: timestamp}, time: {field: at}}
streams:
  totals: {from: sales, steps: [`+steps+`]}
`).withLateSales()
		p.run().fails(batch.CodeBadRecord).says("time.lateness")
		p.edit("field: at", "field: at, lateness: 0s")
		p.run().succeeds()
	}
}

func TestALateRecordInGoStopsOnlyWithUnsetLateness(t *testing.T) {
	t.Parallel()
	type sale struct {
		K  string
		At time.Time
	}
	p := projectInGo(t)
	declare := func(lateness time.Duration) {
		sales := engine.From(p.rewrite(), "sales", file.Paths(p.path("in.jsonl")), codec.JSON[sale]()).
			EventTime(func(s sale) time.Time { return s.At }, lateness)
		byKey := engine.GroupByWindow(sales, window.Tumbling(time.Hour), func(s sale) string { return s.K }, "k")
		engine.Aggregate(byKey, "totals", agg.Count[sale]("n"))
	}
	declare(engine.UnsetLateness)
	p.withLateSales().run().fails(batch.CodeBadRecord).says("the lateness of EventTime to 4s")
	declare(0)
	p.run().succeeds()
	p.hasRejected("2 3")
}

func TestARecordThatMissesASlidingWindowStopsInGo(t *testing.T) {
	t.Parallel()
	type sale struct {
		K  string
		At time.Time
	}
	p := projectInGo(t)
	declare := func(lateness time.Duration) {
		sales := engine.From(p.rewrite(), "sales", file.Paths(p.path("in.jsonl")), codec.JSON[sale]()).
			EventTime(func(s sale) time.Time { return s.At }, lateness)
		byKey := engine.GroupByWindow(sales, window.Sliding(time.Hour, 30*time.Minute), func(s sale) string { return s.K }, "k")
		engine.Aggregate(byKey, "totals", agg.Count[sale]("n"))
	}
	declare(engine.UnsetLateness)
	p.withLateSales().run().fails(batch.CodeBadRecord).says("the lateness of EventTime to 4s")
	declare(0)
	p.run().succeeds()
}

func TestAGuardedJoinRejectsEachLateRowOnce(t *testing.T) {
	t.Parallel()
	row := func(ids, day string) string {
		return `{"id":1,"ids":"` + ids + `","at":"2026-01-` + day + `T00:00:00Z"}` + "\n"
	}
	for _, from := range []string{"a JOIN b", "b JOIN a"} {
		p := newProject(t, "p.sql", `SET on_bad_record = 'skip';
CREATE TABLE a (id int, ids text, at timestamptz) WITH (connector = 'file', paths = 'a.jsonl', format = 'json', event_time = 'at');
CREATE TABLE b (id int, ids text, at timestamptz) WITH (connector = 'file', paths = 'b.jsonl', format = 'json', event_time = 'at');
CREATE MATERIALIZED VIEW v AS SELECT id FROM `+from+` USING (id)
WHERE 1 IN (SELECT unnest(a.ids::int[])) AND b.at BETWEEN a.at AND a.at + interval '1 hour';`)
		p.write("a.jsonl", row("{1}", "20"))
		p.write("b.jsonl", row("{1}", "20"))
		p.run().succeeds()
		p.write("a.jsonl", row("{1}", "20")+row("{1}", "01")+row("bad", "01"))
		p.write("b.jsonl", row("{1}", "20")+row("{1}", "01"))
		p.run().succeeds()
		if rejected := p.command("query", "_rejected", "--format", "csv").succeeds().out; strings.Count(rejected, ",late,") != 3 {
			t.Errorf("%s: want 3 late rows:\n%s", from, rejected)
		}
		p.command("replay", "--verify").succeeds()
	}
}
