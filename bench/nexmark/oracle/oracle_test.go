//go:build duckdb

package oracle

import (
	"os"
	"path/filepath"
	"testing"
)

func TestChecksumMatchesOnlyTheSameRows(t *testing.T) {
	const (
		rows   = `SELECT auction, bidder, price / 3 AS third, ts FROM bids`
		totals = "-- compare: SELECT auction, sum(price) AS price FROM ours GROUP BY ALL\n" +
			"SELECT auction, sum(price) AS price FROM bids GROUP BY ALL"

		a = `"auction":1,"bidder":2,"third":0.3333333333333334,"ts":"2025-03-01T08:00:00.5Z"`
		b = `"auction":1,"bidder":3,"third":2,"ts":"2025-03-01T08:00:01Z"`

		swapped = `"auction":3,"bidder":1,"third":2,"ts":"2025-03-01T08:00:01Z"`
		later   = `"auction":1,"bidder":3,"third":2,"ts":"2025-03-01T08:00:01.001Z"`
	)
	db := DB{Data: t.TempDir()}
	write := func(name string, objects ...string) string {
		var text []byte
		for _, fields := range objects {
			text = append(text, "{"+fields+"}\n"...)
		}
		name = filepath.Join(db.Data, name)
		if err := os.WriteFile(name, text, 0o644); err != nil {
			t.Fatal(err)
		}
		return name
	}
	write("bids.jsonl", `"price":1,`+a, `"price":6,`+b)
	maxwell := func(kind, fields string) string { return `"type":"` + kind + `","data":{` + fields + `}` }
	for _, c := range []struct {
		name, sql string
		format    Format
		lines     []string
		equal     bool
	}{
		{"other order", rows, Flat, []string{b, a}, true},
		{"deleted row", rows, Flat, []string{a, later, `"op":"delete",` + later, `"op":"insert",` + b}, true},
		{"Maxwell", rows, Maxwell, []string{
			maxwell("insert", later), maxwell("delete", later), maxwell("insert", a), maxwell("insert", b),
		}, true},
		{"no rows", rows, Flat, nil, false},
		{"duplicate for a missing row", rows, Flat, []string{a, a}, false},
		{"two duplicates", rows, Flat, []string{a, b, b, b}, false},
		{"swapped columns", rows, Flat, []string{a, swapped}, false},
		{"other millisecond", rows, Flat, []string{a, later}, false},
		{"wrong row deleted", rows, Flat, []string{a, b, later, `"op":"delete",` + swapped}, false},
		{"same total", totals, Flat, []string{`"auction":1,"price":3`, `"auction":1,"price":4`}, true},
		{"other total", totals, Flat, []string{`"auction":1,"price":3`, `"auction":1,"price":5`}, false},
	} {
		want, err := db.Expected(t.Context(), c.sql)
		if err != nil {
			t.Fatal(err)
		}
		got, written, err := db.Actual(t.Context(), c.sql, []string{write("result", c.lines...)}, c.format)
		if err != nil || (got == want) != c.equal || c.sql == rows && written != int64(len(c.lines)) {
			t.Errorf("%s: %+v from %d changes, %v; DuckDB has %+v", c.name, got, written, err, want)
		}
	}
}
