package remedies

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// exportByShop returns a sale in each hour of a day for each of three shops, and a last line that closes the day.
func exportByShop() (lines string) {
	for _, shop := range []string{"a", "b", "c"} {
		for hour := range 24 {
			lines += fmt.Sprintf(`{"k":%q,"at":"2026-03-02T%02d:30:00Z"}`+"\n", shop, hour)
		}
	}
	return lines + `{"k":"a","at":"2026-03-03T00:00:00Z"}` + "\n"
}

func (p *project) gzipped(text string) string {
	p.t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write([]byte(text))
	p.check(err)
	p.check(w.Close())
	return b.String()
}

func TestNoRecordOfAnUnsortedFileIsLate(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"plain", "compressed", "without a last line end"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.sql", "SET batch.max_records = 10;"+salesInSQL)
			switch text := exportByShop(); form {
			case "compressed":
				p.write("in.jsonl", p.gzipped(text))
			case "plain":
				p.write("in.jsonl", text)
			default:
				last := strings.LastIndex(text, "{")
				p.write("in.jsonl", text[last:]+strings.TrimSuffix(text[:last], "\n"))
			}
			p.continuesWith("a,24 b,24 c,24")
			p.hasRejected("")
			p.command("migrate", "--rebuild", "all").succeeds()
			p.continuesWith("a,24 b,24 c,24")
		})
	}
}

func TestTheWatermarkOfAnUnsortedFileRisesInSteps(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", "SET batch.max_records = 10; SET batch.max_pending = 1;"+salesInSQL)
	p.write("in.jsonl", exportByShop())
	p.continuesWith("a,24 b,24 c,24")
	marks := map[string]bool{}
	var entries []struct{ Watermarks []struct{ Time string } }
	p.check(json.Unmarshal([]byte(p.command("ledger", "--format", "json").succeeds().out), &entries))
	for _, e := range entries {
		for _, w := range e.Watermarks {
			marks[w.Time] = true
		}
	}
	if len(marks) < 7 {
		t.Errorf("a file of eight batches has raised the watermark to %v", marks)
	}
}

const shortLedger = "SET ledger.retention.age = '0s'; SET ledger.retention.batches = 2;"

func TestAnUnsortedFileIsRebuiltAfterTheLedgerIsTrimmed(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", "SET batch.max_records = 10;"+shortLedger+salesInSQL)
	p.write("in.jsonl", exportByShop())
	p.continuesWith("a,24 b,24 c,24")
	p.continuesWith("a,24 b,24 c,24")
	p.command("migrate", "--rebuild", "all", "--from-input").succeeds()
	p.continuesWith("a,24 b,24 c,24")
}

// withDailyPrices writes six files, more than are open at a time. Each is shorter than the one before, and sets the price
// of the key a to its own number in its last line.
func (p *project) withDailyPrices() *project {
	for day := 1; day <= 6; day++ {
		text := strings.Repeat(`{"k":"b","n":0}`+"\n", 60-10*day) + fmt.Sprintf(`{"k":"a","n":%d}`, day)
		if day > 1 { // the first has no last line end
			text += "\n"
		}
		p.write(fmt.Sprintf("days/%d.jsonl", day), text)
	}
	return p
}

func TestFilesAreAppliedInTheOrderOfTheirNames(t *testing.T) {
	t.Parallel()
	inSQL := newProject(t, "p.sql", "SET batch.max_records = 10;"+shortLedger+`
CREATE TABLE prices (k text PRIMARY KEY, n int) WITH (connector = 'file', paths = 'days', format = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM prices GROUP BY k;`)
	inYAML := newProject(t, "p.yaml", `pipeline: p
batch: {max_records: 10}
sources:
  prices: {file: {paths: [days]}, decode: json, types: {k: string, n: int}}
streams:
  totals: {from: prices, steps: [{repartition: {into: 2}}, {group_by: [k]}, {aggregate: {n: last(n)}}]}
`)
	type price struct {
		K string
		N int64
	}
	inGo := projectInGo(t)
	pipeline := inGo.rewrite(engine.WithBatching(engine.Batching{MaxRecords: 10}))
	prices := engine.From(pipeline, "prices", file.Paths(inGo.path("days")), codec.JSON[price]())
	byKey := engine.GroupBy(prices, func(v price) string { return v.K }, "k")
	engine.Aggregate(byKey, "totals", agg.LastOf("n", func(v price) int64 { return v.N }))

	for _, p := range []*project{inSQL, inYAML, inGo} {
		p.withDailyPrices().continuesWith("a,6 b,0")
		p.write("days/5.jsonl", strings.Repeat(`{"k":"b","n":0}`+"\n", 10)+`{"k":"a","n":5}`+"\n"+`{"k":"b","n":7}`+"\n")
		p.continuesWith("a,6 b,7")
		p.command("migrate", "--rebuild", "all", "--from-input").succeeds()
		p.continuesWith("a,6 b,7")
	}
}

func TestFilesAreAppliedInTheListedOrderAndByTheirCounters(t *testing.T) {
	t.Parallel()
	inSQL := newProject(t, "p.sql", shortLedger+`
CREATE TABLE prices (k text PRIMARY KEY, n int)
  WITH (connector = 'file', paths = 'export.jsonl', paths = 'changes/*', format = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM prices GROUP BY k;`)
	inYAML := newProject(t, "p.yaml", `pipeline: p
sources:
  prices: {file: {paths: [export.jsonl, changes/*]}, decode: json, types: {k: string, n: int}}
streams:
  totals: {from: prices, steps: [{group_by: [k]}, {aggregate: {n: last(n)}}]}
`)
	type price struct {
		K string
		N int64
	}
	inGo := projectInGo(t)
	files := file.Paths(inGo.path("export.jsonl"), inGo.path("changes/*"))
	prices := engine.From(inGo.rewrite(), "prices", files, codec.JSON[price]())
	byKey := engine.GroupBy(prices, func(v price) string { return v.K }, "k")
	engine.Aggregate(byKey, "totals", agg.LastOf("n", func(v price) int64 { return v.N }))

	for _, p := range []*project{inSQL, inYAML, inGo} {
		p.write("export.jsonl", `{"k":"a","n":1}`+"\n"+`{"k":"b","n":1}`+"\n")
		p.write("changes/9.jsonl", `{"k":"a","n":9}`+"\n"+`{"k":"b","n":9}`+"\n")
		p.write("changes/10.jsonl", `{"k":"a","n":10}`+"\n")
		p.continuesWith("a,10 b,9")
		for n := 11; n <= 14; n++ { // a short ledger then lacks the first files
			p.write(fmt.Sprintf("changes/%d.jsonl", n), `{"k":"c","n":0}`+"\n")
			p.continuesWith("a,10 b,9 c,0")
		}
		p.command("migrate", "--rebuild", "all", "--from-input").succeeds()
		p.continuesWith("a,10 b,9 c,0")
	}
}

const countedExports = `CREATE TABLE prices (k text, n int) WITH (connector = 'file', paths = 'in/*', format = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM prices GROUP BY k;`

func (p *project) export(n int) {
	p.write(fmt.Sprintf("in/export-%d.jsonl", n), fmt.Sprintf(`{"k":"a","n":%d}`+"\n", n))
}

// In the next two tests, the order by name stands for a concurrent read that happens to take the changes first.

func (p *project) writeExportAndChanges() {
	p.write("export.jsonl", `{"k":"a","n":9}`+"\n")
	p.write("changes.jsonl", `{"k":"a","n":10}`+"\n")
}

func TestRemedyForConfigurationWithAFillOverFilesInByteOrder(t *testing.T) {
	t.Parallel()
	const input = "WITH (connector = 'file', paths = 'export.jsonl', paths = 'changes.jsonl', format = 'json'"
	const view = "\nCREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM prices GROUP BY k;"
	const original = "CREATE TABLE prices (k text, n int) " + input + ", order = 'name');"
	p := newProject(t, "p.sql", original+view)
	p.writeExportAndChanges()
	p.continuesWith("a,19")
	p.write("p.sql", "CREATE TABLE prices (k text PRIMARY KEY, n int) "+input+");"+view)
	p.command("migrate", "--rebuild", "all").fails(batch.CodeConfiguration).
		says("table prices").says("changes.jsonl").says("under a new name")

	p.write("p.sql", original+"\nCREATE TABLE latest (k text PRIMARY KEY, n int) "+input+");"+view)
	p.edit("FROM prices", "FROM latest")
	p.run().fails(batch.CodePlanChanged).follow("migrate").succeeds()
	p.continuesWith("a,10")
}

func TestAFillOverFilesInByteOrderIsRefusedInGo(t *testing.T) {
	t.Parallel()
	type price struct {
		K string
		N int64
	}
	p := projectInGo(t)
	files := file.Paths(p.path("export.jsonl"), p.path("changes.jsonl"))
	byKey := func(v price) string { return v.K }
	amount := func(v price) int64 { return v.N }
	prices := engine.From(p.rewrite(), "prices", files.OrderByName(), codec.JSON[price]())
	engine.Aggregate(engine.GroupBy(prices, byKey, "k"), "totals", agg.SumOf("n", amount))
	p.writeExportAndChanges()
	p.continuesWith("a,19")
	prices = engine.From(p.rewrite(), "prices", files, codec.JSON[price]())
	engine.Aggregate(engine.GroupBy(prices, byKey, "k"), "totals", agg.LastOf("n", amount))
	p.command("migrate", "--rebuild", "all").fails(batch.CodeConfiguration).says("changes.jsonl").follow("run").succeeds()
	p.continuesWith("a,10")
}

// A real concurrent read may happen to be in order. Here a bad record interrupts the export, and the order by name then
// puts the changes before its rest.
func TestAFillIsRefusedAfterFilesWereReadConcurrently(t *testing.T) {
	t.Parallel()
	const begin = `{"k":"a","n":1}` + "\n" + `{"k":"b","n":1}` + "\n"
	const badRest = `{"k":"c","n":?}` + "\n"
	const rest = `{"k":"c","n":1}` + "\n"
	for name, c := range map[string]struct {
		isRestRead bool
		modified   time.Duration // the time of the export, from now
	}{
		"an old export":               {isRestRead: true, modified: -time.Hour},
		"an export that is touched":   {isRestRead: true, modified: time.Hour},
		"an export that is half read": {modified: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.sql", "SET batch.max_records = 1;\n"+countedExports)
			p.edit("paths = 'in/*'", "paths = 'export*', paths = 'changes*', order = 'name'")
			p.write("export.jsonl", begin+badRest)
			p.run().fails(batch.CodeBadRecord)
			p.write("changes.jsonl", `{"k":"d","n":2}`+"\n"+`{"k":"e","n":2}`+"\n") // the last line may share the failing batch
			p.run().fails(batch.CodeBadRecord)
			p.write("export.jsonl", begin+rest)
			if c.isRestRead {
				p.continuesWith("a,1 b,1 c,1 d,2 e,2")
			}
			p.check(os.Chtimes(p.path("export.jsonl"), time.Time{}, time.Now().Add(c.modified)))

			p.edit("k text,", "k text PRIMARY KEY,")
			p.edit(", order = 'name'", "")
			p.command("migrate", "--rebuild", "all").fails(batch.CodeConfiguration).says("changes.jsonl").says("order = 'arrival'")

			p.edit("format = 'json'", "format = 'json', order = 'arrival'")
			p.command("migrate", "--rebuild", "all").succeeds()
			p.continuesWith("a,1 b,1 c,1 d,2 e,2")
		})
	}
}

func TestAFillIsRefusedIfAppendedLinesWereOvertaken(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", countedExports)
	p.export(9)
	p.continuesWith("a,9")
	p.export(10)
	p.continuesWith("a,19")
	p.write("in/export-9.jsonl", `{"k":"a","n":9}`+"\n"+`{"k":"b","n":1}`+"\n")
	p.check(os.Chtimes(p.path("in/export-9.jsonl"), time.Time{}, time.Now().Add(-time.Hour))) // before export-10 was found
	p.continuesWith("a,19 b,1")
	p.edit("k text,", "k text PRIMARY KEY,")
	p.command("migrate", "--rebuild", "all").fails(batch.CodeConfiguration).says("export-10.jsonl")
}

func TestAFillAcceptsFilesThatWereAppliedOnArrival(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", countedExports)
	p.export(9)
	p.continuesWith("a,9")
	p.export(10)
	p.continuesWith("a,19")
	p.write("in/export-9.jsonl", `{"k":"a","n":9}`+"\n"+`{"k":"b","n":1}`+"\n")
	p.check(os.Chtimes(p.path("in/export-9.jsonl"), time.Time{}, time.Now().Add(time.Minute))) // the clock of files is coarse
	p.continuesWith("a,19 b,1")
	p.edit("k text,", "k text PRIMARY KEY,")
	p.command("migrate", "--rebuild", "all").succeeds()
	p.continuesWith("a,10 b,1")
}

func TestRemediesForConfigurationWithAnUnclearOrderOfFiles(t *testing.T) {
	t.Parallel()
	for remedy, want := range map[string]string{
		"paths = 'days', order = 'arrival'":                            "a,1",
		"paths = 'days', order = 'name'":                               "a,28",
		"paths = 'days/28-02-2026.csv', paths = 'days/01-03-2026.csv'": "a,1",
	} {
		p := newProject(t, "p.sql", `
CREATE TABLE prices (k text PRIMARY KEY, n int) WITH (connector = 'file', paths = 'days', format = 'csv');
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM prices GROUP BY k;`)
		p.write("days/28-02-2026.csv", "k,n\na,28\n")
		p.write("days/01-03-2026.csv", "k,n\na,1\n")
		p.check(os.Chtimes(p.path("days/28-02-2026.csv"), time.Time{}, time.Now().Add(-24*time.Hour)))
		p.run().fails(batch.CodeConfiguration).says("28-02-2026.csv").says("order = 'arrival'").says("order = 'name'")
		p.edit("paths = 'days'", remedy)
		p.continuesWith(want)
	}
}

const countingALake = `CREATE TABLE t (k text) WITH (connector = 'file', paths = 'lake', format = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT k, count(*) AS n FROM t GROUP BY k;`

func TestRemedyForFileChangedByAnOverwrite(t *testing.T) {
	t.Parallel()
	overwritten := func() (*project, outcome) {
		p := newProject(t, "p.sql", countingALake)
		p.write("lake/day=1/part-0-first.json", events("ab"))
		p.continuesWith("a,1 b,1")
		p.remove("lake")
		p.write("lake/day=1/part-0-second.json", events("bc"))
		return p, p.run().fails(batch.CodeFileChanged).says("part-0-second.json").says("rotate = 'false'")
	}
	p, stop := overwritten()
	stop.follow("run").succeeds()
	p.continuesWith("b,1 c,1")

	p, _ = overwritten()
	p.edit("format = 'json'", "format = 'json', rotate = 'false'")
	p.continuesWith("a,1 b,2 c,1")
}

func TestAnOverwriteOnDatabricksStops(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", countingALake)
	p.write("lake/part-0-tid-1-a.json", events("ab"))
	p.write("lake/_committed_1", `{"added":["part-0-tid-1-a.json"]}`)
	p.continuesWith("a,1 b,1")
	p.write("lake/part-0-tid-2-b.json", events("bc"))
	p.write("lake/_committed_2", `{"added":["part-0-tid-2-b.json"],"removed":["part-0-tid-1-a.json"]}`)
	p.run().fails(batch.CodeFileChanged).says("overwritten")
}

func TestRemedyForConfigurationThatBypassesATableLog(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", countingALake)
	p.edit("'lake'", "'lake/*.json'")
	p.write("lake/part-0.json", events("ab"))
	p.write("lake/_delta_log/0.json", "{}")
	p.run().fails(batch.CodeConfiguration).says("ignore_table_log")
	p.edit("format = 'json'", "format = 'json', ignore_table_log = true")
	p.continuesWith("a,1 b,1")
}

func TestRemedyForFileChangedByAnEarlierName(t *testing.T) {
	t.Parallel()
	overtaken := func() (*project, outcome) {
		p := newProject(t, "p.sql", `
CREATE TABLE prices (k text PRIMARY KEY, n int) WITH (connector = 'file', paths = 'days', format = 'csv');
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) AS n FROM prices GROUP BY k;`)
		p.write("days/2.csv", "k,n\na,2\n")
		p.continuesWith("a,2")
		p.write("days/1.csv", "k,n\na,1\nb,1\n")
		return p, p.run().fails(batch.CodeFileChanged).says("1.csv").says("order = 'arrival'")
	}
	p, stop := overtaken()
	stop.follow("run").succeeds()
	p.continuesWith("a,2 b,1")

	p, _ = overtaken()
	p.edit("format = 'csv'", "format = 'csv', order = 'arrival'")
	p.continuesWith("a,1 b,1")
}

func TestAnEarlierNameIsReadIfNoResultDependsOnTheOrder(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", countingALake)
	p.write("lake/2.json", events("a"))
	p.continuesWith("a,1")
	p.write("lake/1.json", events("ab"))
	p.continuesWith("a,2 b,1")
}

func TestARerunStopsBeforeItHasSucceeded(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", countingALake)
	p.write("lake/first.json", events("ab"))
	p.write("lake/_SUCCESS", "")
	p.continuesWith("a,1 b,1")
	p.remove("lake")
	p.write("lake/second.json", events("bc"))
	p.run().fails(batch.CodeFileChanged).says("would count").follow("run").succeeds()
	p.continuesWith("b,1 c,1")
}

func TestARerunThatHasBeenCountedStopsEveryStart(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", countingALake)
	p.write("lake/first.json", events("ab"))
	p.continuesWith("a,1 b,1")
	p.remove("lake")
	p.write("lake/second.json", events("bc"))
	p.continuesWith("a,1 b,2 c,1") // so far, this is a spool
	p.write("lake/_SUCCESS", "")
	p.run().fails(batch.CodeFileChanged)
	p.run().fails(batch.CodeFileChanged).says("may have been counted").follow("run").succeeds()
	p.continuesWith("b,1 c,1")
}
