//go:build !record

package compat

import (
	"regexp"
	"strings"
	"testing"
)

var queryWarning = regexp.MustCompile(`corrections="?([\w, -]+?)"? queries=.*` + migrateCommand)

// expectOutdatedQueries runs the pipeline, and checks the corrections and the flags of migrate that its warning names.
func (w *workspace) expectOutdatedQueries(corrections, flags string) {
	w.t.Helper()
	_, log := w.exits(0, runLine)
	got := append(queryWarning.FindStringSubmatch(log), "", "", "")
	if got[1] != corrections || got[2] != flags {
		w.t.Fatalf("want a warning of %q with the remedy %q:\n%s", corrections, flags, log)
	}
}

func (w *workspace) expectView(name, rows string) {
	w.t.Helper()
	if d := difference(w.read("state "+name), parseRows(w.t, []byte(rows)), nil); d != "" {
		w.t.Errorf("view %s: %s", name, d)
	}
}

func TestRollupOverAliasesIsCorrectedByARebuild(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-rollup")
	w.expectOutdatedQueries("grouping-aliases", "--rebuild rolled")
	w.resume()
	if d := difference(w.read("state rolled"), w.Resumed["state rolled"], nil); d != "" {
		t.Errorf("the view has lost its old meaning: %s", d)
	}
	w.verify()

	// Another migration leaves the view as it is.
	w.edit("p.sql", "CREATE MATERIALIZED VIEW plain", "CREATE MATERIALIZED VIEW added AS SELECT max(x) FROM t; CREATE MATERIALIZED VIEW plain")
	w.do("migrate PIPELINE --backfill added")
	w.expectView("added", `[{"max":16}]`)
	w.expectOutdatedQueries("grouping-aliases", "--rebuild rolled")

	w.do("migrate PIPELINE --rebuild rolled")
	w.expectOutdatedQueries("", "")
	w.expectView("rolled", `[{"a":"a","b":null,"n":2},{"a":"a","b":"a","n":2},{"a":"b","b":null,"n":2},{"a":"b","b":"b","n":2},
		{"a":"c","b":null,"n":1},{"a":"c","b":"c","n":1}]`)
	w.verify()
}

func TestFloatSumsAreCorrectedOneByOne(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-float-sum")
	w.expectOutdatedQueries("float-overflow", "--rebuild of_events --rebuild of_latest")
	w.verify()

	// The table holds the rows that overflow, and those fail until the source has changed one.
	log, err := w.command("migrate", "PIPELINE", "--rebuild", "of_latest").CombinedOutput()
	if err == nil || !strings.Contains(string(log), "value out of range: overflow") {
		t.Fatalf("a rebuild over rows that overflow: %v\n%s", err, log)
	}
	w.grow("in/latest.jsonl", []byte(`{"id":2,"k":"huge","x":-1e308}`+"\n"))
	w.do(runLine)
	w.do("migrate PIPELINE --rebuild of_latest")
	w.expectOutdatedQueries("float-overflow", "--rebuild of_events")
	w.expectView("of_latest", `[{"k":"huge","total":0},{"k":"later","total":1e+308},{"k":"small","total":1.5}]`)

	w.grow("in/latest.jsonl", []byte(`{"id":5,"k":"later","x":1e308}`+"\n"))
	if _, log := w.exits(4, runLine); !strings.Contains(log, "value out of range: overflow") {
		t.Errorf("the corrected view does not fail with an overflow:\n%s", log)
	}
}

// The input of an outdated view may be gone. A change beside it, or a query that reads it, must not need that input.
func TestOutdatedViewIsReadFromItsStoredRows(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-float-sum")
	w.edit("p.sql", "CREATE MATERIALIZED VIEW of_latest", `
		CREATE MATERIALIZED VIEW least AS SELECT k FROM of_events ORDER BY total LIMIT 1;
		CREATE TABLE report WITH (connector = 'file', dir = 'report', format = 'json', changes.op = 'op') AS
		  SELECT min(total) AS total FROM of_events;
		CREATE MATERIALIZED VIEW of_latest`)
	log, err := w.command(strings.Fields(runLine)...).CombinedOutput()
	if err == nil || !strings.Contains(string(log), "`SET migration.auto = true;`") {
		t.Fatalf("want a remedy without any decision: %v\n%s", err, log)
	}
	// Computing of_events from the input would fail, because it overflows.
	w.do("migrate PIPELINE")
	_, warning := w.exits(0, runLine)
	w.expectTexts(warning, `queries="least, of_events, of_latest, report"`, "which reads all recorded input again")
	w.expectView("least", `[{"k":"small"}]`)
	w.expectRows("files report", `{"op":"insert","total":1.5}`)
}

func TestRecordedBatchOfOutdatedQueriesIsFinished(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-recorded-queries")
	w.expectOutdatedQueries("float-overflow, grouping-aliases", "--rebuild all")
	w.verify()
}

func TestWindowDefinedTwiceRunsOnlyInAStoreThatHasIt(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-window-name")
	refused := func(args ...string) {
		t.Helper()
		log, err := w.command(args...).CombinedOutput()
		if err == nil || !strings.Contains(string(log), "line 4, column 81: window w is already defined") {
			t.Errorf("%v: %v\n%s", args, err, log)
		}
	}
	if out, _ := w.exits(0, "validate PIPELINE"); !strings.Contains(out, "warning: view sums runs only in a store that has it") {
		t.Errorf("validate does not warn:\n%s", out)
	}
	w.resume()
	if d := difference(w.read("state sums"), w.Resumed["state sums"], nil); d != "" {
		t.Error(d)
	}
	_, log := w.exits(0, runLine)
	w.expectTexts(log, "runs only because the store has it already", "query=sums")
	refused(append(strings.Fields(runLine), "--data", "new")...)

	// A view that reads it is not the one with the mistake.
	w.edit("p.sql", "(ORDER BY x);", "(ORDER BY x); CREATE MATERIALIZED VIEW most AS SELECT max(total) FROM sums;")
	w.do("migrate PIPELINE --backfill most")

	w.edit("p.sql", "sum(x)", "max(x)")
	refused(strings.Fields(runLine)...)
	refused("migrate", "PIPELINE", "--rebuild", "sums", "--rebuild", "most")

	// Without the second definition it is the same query.
	w.edit("p.sql", "max(x)", "sum(x)")
	w.edit("p.sql", ", w AS (ORDER BY x)", "")
	w.do(runLine)
}
