package remedies

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

const (
	fromFile = "connector = 'file', paths = 'in.jsonl'"
	twoSinks = `
CREATE TABLE one WITH (connector = 'sqlite', path = 'one/out.db', table = 'totals', create_table = true) AS
  SELECT * FROM totals;
CREATE TABLE two WITH (connector = 'sqlite', path = 'two/out.db', table = 'totals', create_table = true) AS
  SELECT * FROM totals;`
	countingInYAML = `pipeline: p
sources: {events: {file: {paths: [in.jsonl]}, decode: json, types: {k: string}}}
streams: {totals: {from: events, steps: [{group_by: k}, {aggregate: {n: count()}}]}}
`
)

// counting returns a project that counts the records of a source by their field k.
func counting(t *testing.T, source, sinks string) *project {
	p := newProject(t, "p.sql", "CREATE TABLE events (k text NOT NULL) WITH (format = 'json', "+source+");\n"+
		"CREATE MATERIALIZED VIEW totals AS SELECT k, count(*) AS n FROM events GROUP BY k;\n"+sinks)
	p.database("one")
	p.database("two")
	return p
}

// events returns a line of JSON for each letter.
func events(letters string) string {
	var lines strings.Builder
	for _, k := range letters {
		lines.WriteString(`{"k":"` + string(k) + `"}` + "\n")
	}
	return lines.String()
}

// withRecordedBatch commits the event a, and leaves a batch with b recorded.
func (p *project) withRecordedBatch() *project {
	p.write("in.jsonl", events("a"))
	p.run().succeeds()
	p.write("in.jsonl", events("ab"))
	p.leaveRecorded("two")
	return p
}

func (p *project) renameSink(name string) {
	p.t.Helper()
	p.edit("TABLE "+name, "TABLE new_"+name)
	p.run().fails(batch.CodePlanChanged).follow("migrate").succeeds()
}

func TestRemedyForSinkBehindWithARecordedBatch(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, twoSinks).withRecordedBatch()
	p.exec("two", "DROP TABLE totals")
	p.run().fails(batch.CodeSinkBehind).says("sinks reset")

	p.edit("TABLE two", "TABLE new_two")
	refused := p.command("migrate").fails(batch.CodePlanChanged).says("with the previous version")
	p.edit("TABLE new_two", "TABLE two")
	refused.follow("abandon").fails(batch.CodeSinkBehind).follow("abandon").succeeds()
	p.renameSink("two")
	p.continuesWith("a,1 b,1")
	p.tableHolds("one", "a,1 b,1")
	p.tableHolds("two", "a,1 b,1")
	p.command("replay", "--verify").succeeds()
}

func TestRemedyForStoreDamagedInAnExternalState(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", countingInYAML+"states: {totals: {sqlite: {path: two/out.db}}}")
	p.database("two")
	p.withRecordedBatch()
	p.write("two/out.db", strings.Repeat("corrupt ", 1000))
	p.run().fails(batch.CodeStoreDamaged).says("name another file")
	p.command("abandon").fails(batch.CodeStoreDamaged).follow("abandon").succeeds()
	p.edit("two/out.db", p.database("one"))
	p.continuesWith("a,1 b,1")
	p.tableHolds("one", "a,1 b,1")
}

// One sink has the batch, and the other will never accept it.
func TestRemedyForBadRecordInAHalfDeliveredBatch(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, strings.TrimSuffix(twoSinks, ";")+" WHERE k <> 'z';").withRecordedBatch()
	p.deliverExcept("two")
	p.exec("two", "CREATE TRIGGER never BEFORE INSERT ON totals WHEN new.k = 'b' BEGIN SELECT raise(ABORT, 'no'); END")
	p.run().fails(batch.CodeBadRecord).follow("abandon").succeeds()
	p.edit("'z'", "'b'")
	p.renameSink("one")
	p.continuesWith("a,1 b,1")
	p.tableHolds("one", "a,1 b,1")
	p.tableHolds("two", "a,1")
}

func TestAbandonWithoutASinkNeedsItsNameAndConsent(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, twoSinks).withRecordedBatch()
	p.deliverExcept("two")
	p.command("abandon", "--without", "won", "--yes").fails(batch.CodeConfiguration).says("one, two")
	p.command("abandon", "--without", "two", "--yes").fails(batch.CodeSinkAhead)
	p.command("abandon", "--without", "one").says("--yes")
	p.continuesWith("a,1 b,1") // sink one would be ahead if the batch were gone
	p.tableHolds("two", "a,1 b,1")
}

func TestRemedyForStoreDamagedInTheProgressOfATable(t *testing.T) {
	t.Parallel()
	for name, fix := range map[string]func(*project, outcome){
		"sinks reset": func(p *project, stop outcome) {
			p.exec("two", "DELETE FROM tridentd_sinks")
			stop.follow("sinks reset").succeeds()
		},
		"remove the row": func(p *project, stop outcome) {
			p.exec("two", "DELETE FROM tridentd_sinks; DELETE FROM totals")
			stop.follow("run").succeeds()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := counting(t, fromFile, twoSinks)
			p.write("in.jsonl", events("a"))
			p.run().succeeds()
			p.exec("two", "UPDATE tridentd_sinks SET chain = 'corrupt'")
			p.write("in.jsonl", events("ab"))
			fix(p, p.run().fails(batch.CodeStoreDamaged).says(name))
			p.continuesWith("a,1 b,1")
			p.tableHolds("two", "a,1 b,1")
		})
	}
}

func TestRemedyForStoreDamagedInTheProgressOfFiles(t *testing.T) {
	t.Parallel()
	for name, fix := range map[string]func(*project, outcome){
		"sinks reset": func(p *project, stop outcome) {
			p.remove("out/.tridentd/p.copied")
			stop.follow("sinks reset", "SINK", "copied").succeeds()
		},
		"move the directory away": func(p *project, stop outcome) {
			p.remove("out")
			stop.follow("run").succeeds()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := counting(t, fromFile, "CREATE TABLE copied WITH (connector = 'file', dir = 'out') AS SELECT k FROM events;")
			p.write("in.jsonl", events("a"))
			p.run().succeeds()
			p.write("out/.tridentd/p.copied/00000000000000000002.json", "corrupt")
			p.write("in.jsonl", events("ab"))
			fix(p, p.run().fails(batch.CodeStoreDamaged).says(name))
			p.continuesWith("a,1 b,1")

			files, err := filepath.Glob(p.path("out/*.jsonl"))
			p.check(err)
			var written []byte
			for _, file := range files {
				content, err := os.ReadFile(file)
				p.check(err)
				written = append(written, content...)
			}
			if string(written) != events("ab") {
				t.Errorf("the files hold %q", written)
			}
		})
	}
}
