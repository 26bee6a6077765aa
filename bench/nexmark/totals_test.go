//go:build duckdb

package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/bench/nexmark/oracle"
)

var rewrite = flag.Bool("rewrite", false, "rewrite testdata/totals.jsonl")

// TestTotalsMatchDuckDB recomputes what TestQueries expects: the number of rows of each result, and for each column the
// sum of its numbers or lengths.
func TestTotalsMatchDuckDB(t *testing.T) {
	db := oracle.DB{Data: t.TempDir()}
	if err := write(db.Data, events, rate, seed); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("queries/*.sql")
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	for _, file := range files {
		sql, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		columns, err := db.Describe(t.Context(), string(sql))
		if err != nil {
			t.Fatal(err)
		}
		sums := "count(*) AS rows"
		for _, c := range columns {
			switch c.Type {
			case "TIMESTAMP":
			case "VARCHAR":
				sums += fmt.Sprintf(", sum(length(%q)) AS %[1]q", c.Name)
			default:
				sums += fmt.Sprintf(", sum(%q) AS %[1]q", c.Name)
			}
		}
		var rows []map[string]float64
		const rounded = "printf('%.14g', COLUMNS(*)::DOUBLE)::DOUBLE" // the last digits depend on the order of additions
		query := fmt.Sprintf("SELECT %s FROM (SELECT %s FROM (%s))", rounded, sums, sql)
		if err := db.Query(t.Context(), query, &rows); err != nil {
			t.Fatal(err)
		}
		line := map[string]any{"query": strings.TrimSuffix(filepath.Base(file), ".sql"), "totals": rows[0]}
		if err := json.NewEncoder(&got).Encode(line); err != nil {
			t.Fatal(err)
		}
	}
	if *rewrite {
		if err := os.WriteFile("testdata/totals.jsonl", got.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile("testdata/totals.jsonl"); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("testdata/totals.jsonl differs (%v); -rewrite replaces it with\n%s", err, &got)
	}
}
