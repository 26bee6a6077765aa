//go:build !record

package compat

import (
	"strings"
	"testing"
)

func (w *workspace) expectCSV(query, want string) {
	w.t.Helper()
	out, err := w.command("query", "PIPELINE", "--format", "csv", "--sql", query).Output()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
		w.t.Errorf("%s gives %q (%v), want %q", query, got, err, want)
	}
}

// That release stored the same for a view with and without ORDER BY.
func TestSortKeysAreStoredAfterARebuild(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-scales")
	w.edit("p.sql", "FROM fees GROUP BY k;", "FROM fees GROUP BY k ORDER BY upper(k) DESC;")
	w.resume()
	w.expectCSV("SELECT k FROM totals", "k a b c")

	w.do("migrate PIPELINE --rebuild totals")
	w.expectCSV("SELECT k FROM totals", "k c b a")
}

func TestScalesAreStoredAfterARebuild(t *testing.T) {
	t.Parallel()
	const totals = "SELECT total::text FROM totals ORDER BY k"
	w := unpack(t, "d8447103/fault-scales")
	w.expectOutdatedQueries("numeric-scale", "--rebuild totals")
	w.resume()
	w.expectCSV(totals, "total 16.5 0 0")
	w.verify()

	w.do("migrate PIPELINE --rebuild totals")
	w.expectOutdatedQueries("", "")
	w.expectCSV(totals, "total 16.50 0 0.00")
	w.grow("in/fees.jsonl", []byte(`{"id":2,"k":"b","fee":2}`+"\n"))
	w.do(runLine)
	w.expectCSV(totals, "total 16.50 2.00 0.00")
	w.expectView("large", `[{"k":"a"},{"k":"b"}]`)
	w.verify()
}

// A row that has failed was never inserted, so it must fail again when it is retracted.
func TestStoredPlansFailOnTheSameRowsUntilTheyAreRebuilt(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-needless-failures")
	w.verify()
	w.edit("p.sql", "CREATE MATERIALIZED VIEW active", "CREATE MATERIALIZED VIEW n AS SELECT count(*) FROM plans; CREATE MATERIALIZED VIEW active")
	w.do("migrate PIPELINE --backfill n")
	w.resume()
	w.expectView("active", `[{"id":3}]`)
	w.expectView("extended", `[{"id":3}]`)

	w.edit("p.sql", "'skip'", "'fail_view'")
	w.grow("in/plans.jsonl", []byte(`{"id":4,"ends":"9999-12-31 23:59:59","name":"colour","value":"green"}`+"\n"))
	w.do(runLine)
	const remedy = "--rebuild active --rebuild extended --rebuild retrying"
	if _, log := w.exits(0, runLine); !strings.Contains(log, remedy) {
		t.Fatalf("no warning names the rebuild:\n%s", log)
	}
	w.do("migrate PIPELINE " + remedy)
	if _, log := w.exits(0, runLine); strings.Contains(log, "--rebuild") {
		t.Errorf("the warning remains:\n%s", log)
	}
	w.expectView("active", `[{"id":2},{"id":3},{"id":4}]`)
	w.expectView("extended", `[{"id":2},{"id":3},{"id":4}]`)
	w.expectView("retrying", `[{"id":1},{"id":3}]`)
	w.verify()
}

// The store holds row 2 with the message of its failure, which its retraction must repeat without the expression.
func TestStoredPlansNameTheirExpressionsAndHeal(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-needless-failures")
	w.resume()
	w.grow("in/plans.jsonl", []byte(`{"id":2,"ends":"2200-01-01 00:00:00","name":"retries","value":"2"}`+"\n"))
	w.do(runLine)
	w.expectView("active", `[{"id":2},{"id":3}]`)

	w.edit("p.sql", "'skip'", "'fail_view'")
	w.grow("in/plans.jsonl", []byte(`{"id":4,"ends":"9999-12-31 23:59:59","name":"colour","value":"green"}`+"\n"))
	_, log := w.exits(0, runLine)
	for _, want := range []string{"ends) > now(): the time", "key 4: ends + '1 day': the time", "key 4: value: "} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
	w.grow("in/plans.jsonl", []byte(`{"id":4,"ends":"2200-01-01 00:00:00","name":"retries","value":"2"}`+"\n"))
	w.do(runLine)
	w.expectView("active", `[{"id":2},{"id":3},{"id":4}]`)
	w.expectView("extended", `[{"id":2},{"id":3},{"id":4}]`)
	w.verify()
}
