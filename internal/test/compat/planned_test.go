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
func TestAStartStoresSortKeys(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-scales")
	w.edit("p.sql", "FROM totals WHERE total > 1;", "FROM totals WHERE total > 1 ORDER BY upper(k) DESC;")
	w.grow("in/fees.jsonl", []byte(`{"id":2,"k":"b","fee":2}`+"\n"))
	w.do(runLine)
	w.expectCSV("SELECT k FROM large", "k b a")
}

func TestAStartStoresScales(t *testing.T) {
	t.Parallel()
	const totals = "SELECT total::text FROM totals ORDER BY k"
	w := unpack(t, "d8447103/fault-scales")
	w.resume()
	w.expectCSV(totals, "total 16.50 0 0.00")
	w.grow("in/fees.jsonl", []byte(`{"id":2,"k":"b","fee":2}`+"\n"))
	w.do(runLine)
	w.expectCSV(totals, "total 16.50 2.00 0.00")
	w.expectView("large", `[{"k":"a"},{"k":"b"}]`)
	w.verify()
}

// A row that has failed was never inserted. It no longer fails, so it must be added before it is retracted.
func TestRowsThatFailedNeedlesslyAreAdded(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-needless-failures")
	w.do(runLine)
	w.expectView("extended", `[{"id":1},{"id":2},{"id":3}]`)
	w.resume()
	w.expectView("active", `[{"id":2},{"id":3}]`)
	w.expectView("extended", `[{"id":2},{"id":3}]`)
	w.expectView("retrying", `[{"id":1},{"id":3}]`)
}
