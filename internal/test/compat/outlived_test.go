//go:build !record

package compat

import (
	"strings"
	"testing"
)

const fractionalRow = `{"id":3,"k":2,"v":1.5}` + "\n"

func TestOutlivedPlansHealFromStoredTables(t *testing.T) {
	t.Parallel()
	w := unpack(t, "7e3183f9/fault-outlived-tables")
	w.grow("in/a.jsonl", []byte(fractionalRow))
	w.do(runLine)
	for _, view := range []string{"retyped", "corrected", "harmless"} {
		w.expectView(view, `[{"n":3}]`)
	}
	if d := difference(w.read("sqlite result"), parseRows(t, []byte(`[{"k":"1","n":"2"},{"k":"2","n":"1"}]`)), nil); d != "" {
		t.Errorf("the sink: %s", d)
	}
	if _, log := w.exits(0, runLine); strings.Contains(log, "--rebuild") || strings.Contains(log, "migration") {
		t.Errorf("the next start is not an ordinary one:\n%s", log)
	}
	w.verify()
}

func TestOutlivedPlansOfStreamsWaitForARebuild(t *testing.T) {
	t.Parallel()
	const remedy = "--rebuild corrected --rebuild retyped"
	w := unpack(t, "7e3183f9/fault-outlived-streams")
	w.grow("in/a.jsonl", []byte(fractionalRow))
	w.resume()
	w.edit("p.sql", "CREATE VIEW sums",
		"SET migration.auto = true; CREATE MATERIALIZED VIEW added AS SELECT max(v) FROM b; CREATE VIEW sums")
	if _, log := w.exits(0, runLine); !strings.Contains(log, remedy) {
		t.Errorf("no warning names the rebuild:\n%s", log)
	}
	w.expectView("harmless", `[{"n":3}]`)
	w.expectCSV("SELECT sum(n) FROM shares", "sum 3")
	for _, view := range []string{"corrected", "retyped"} {
		out, err := w.command("query", "PIPELINE", "--sql", "TABLE "+view).CombinedOutput()
		if err == nil || !strings.Contains(string(out), remedy) {
			t.Errorf("reading %s gives %v:\n%s", view, err, out)
		}
		if rows := w.do("query --data " + dataDir + "/p " + view + " --format csv"); rows != "n\n2\n" {
			t.Errorf("the store has these rows of %s: %q", view, rows)
		}
	}
	w.verify()

	w.do("migrate PIPELINE " + remedy)
	if _, log := w.exits(0, runLine); strings.Contains(log, "--rebuild") {
		t.Errorf("the warning remains:\n%s", log)
	}
	w.expectView("corrected", `[{"n":3}]`)
	w.expectView("retyped", `[{"n":3}]`)
	w.verify()
}
