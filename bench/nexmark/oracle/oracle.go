// Package oracle computes the results of the Nexmark queries with DuckDB's command-line program, and checksums of them
// and of the files that an engine wrote.
//
// This package is part of tridentd's implementation, not of its supported API (docs/reference/compatibility.md).
package oracle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

var tables = map[string]string{
	"side":    "key: 'BIGINT', value: 'TEXT'",
	"persons": "id: 'BIGINT', name: 'TEXT', email: 'TEXT', card: 'TEXT', city: 'TEXT', state: 'TEXT', " + common,
	"auctions": "id: 'BIGINT', item: 'TEXT', description: 'TEXT', initial: 'BIGINT', reserve: 'BIGINT', " +
		"expires: 'TIMESTAMP', seller: 'BIGINT', category: 'BIGINT', " + common,
	"bids": "auction: 'BIGINT', bidder: 'BIGINT', price: 'BIGINT', channel: 'TEXT', url: 'TEXT', " + common,
}

const common = "ts: 'TIMESTAMP', extra: 'TEXT'"

// DB runs SQL on the generator's files. Each call starts a process with one thread.
type DB struct {
	Data string // the generator's directory
}

// Checksum identifies a multiset of rows. Only checksums from one version of DuckDB can be compared.
type Checksum struct {
	Rows int64  `json:"rows"`
	Hash string `json:"hash"` // the sum of the rows' hashes
}

// Format is how the lines of a result file hold inserts and deletes.
type Format int

const (
	Flat    Format = iota // the row's fields, with "op": "delete" for a delete
	Maxwell               // the row in "data", with "type": "delete" for a delete
)

// Column is a column of a query's result.
type Column struct {
	Name string `json:"column_name"`
	Type string `json:"column_type"`
}

// Version returns the version of the duckdb program on the PATH.
func Version(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "duckdb", "-version").Output()
	if err != nil {
		return "", fmt.Errorf("%w; DuckDB's program must be on the PATH (pip install duckdb-cli)", err)
	}
	version, _, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	return version, nil
}

// Export writes the result of a query to a file of JSON lines, and returns the process that did so.
func (db DB) Export(ctx context.Context, sql, file string) (*os.ProcessState, error) {
	_, process, err := db.run(ctx, fmt.Sprintf("COPY (%s) TO %s (FORMAT json)", sql, quote(file)))
	return process, err
}

// Query decodes the rows of a query's result into the slice that rows points to.
func (db DB) Query(ctx context.Context, sql string, rows any) error {
	out, _, err := db.run(ctx, sql)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, rows)
}

// Describe returns the columns of a query's result.
func (db DB) Describe(ctx context.Context, sql string) (columns []Column, err error) {
	err = db.Query(ctx, "DESCRIBE "+sql, &columns)
	return columns, err
}

// Expected returns the checksum of a query's result.
func (db DB) Expected(ctx context.Context, sql string) (Checksum, error) {
	columns, err := db.Describe(ctx, sql)
	if err != nil {
		return Checksum{}, err
	}
	sum, _, err := db.checksum(ctx, columns, "SELECT *, 1 AS sign FROM ("+sql+")")
	return sum, err
}

// compareNote is a comment in a query that derives the rows to compare from an engine's rows, the table "ours".
var compareNote = regexp.MustCompile(`(?m)^-- compare: (.*)$`)

// Actual returns the checksum of the rows that an engine's files for a query insert and do not delete, and the number
// of inserts and deletes. The order of the lines does not matter. For a query with a compare note, the number is that
// of the rows compared.
func (db DB) Actual(ctx context.Context, sql string, files []string, format Format) (Checksum, int64, error) {
	if len(files) == 0 {
		return Checksum{Hash: "0"}, 0, nil
	}
	columns, err := db.Describe(ctx, sql)
	if err != nil {
		return Checksum{}, 0, err
	}
	var flat, nested []string
	for _, c := range columns {
		flat = append(flat, fmt.Sprintf("%q: '%s'", c.Name, c.Type))
		nested = append(nested, fmt.Sprintf("%q %s", c.Name, c.Type))
	}
	changes := "SELECT * EXCLUDE op, if(op = 'delete', -1, 1) AS sign FROM " +
		readJSON(files, strings.Join(flat, ", ")+", op: 'TEXT'")
	if format == Maxwell {
		changes = "SELECT data.*, if(type = 'delete', -1, 1) AS sign FROM " +
			readJSON(files, "data: 'STRUCT("+strings.Join(nested, ", ")+")', type: 'TEXT'")
	}
	if note := compareNote.FindStringSubmatch(sql); note != nil {
		changes = fmt.Sprintf(`WITH changes AS (%s), ours AS (
			SELECT * EXCLUDE sign FROM changes WHERE sign = 1 EXCEPT ALL SELECT * EXCLUDE sign FROM changes WHERE sign = -1)
			SELECT *, 1 AS sign FROM (%s)`, changes, note[1])
	}
	return db.checksum(ctx, columns, changes)
}

// checksum adds up the rows of a query that has the columns and a sign, and also returns their unsigned count.
func (db DB) checksum(ctx context.Context, columns []Column, changes string) (Checksum, int64, error) {
	var values []string
	for _, c := range columns {
		value := fmt.Sprintf("%q::%s", c.Name, c.Type)
		if c.Type == "DOUBLE" { // the last digits depend on the order of additions
			value = "printf('%.12g', " + value + ")"
		}
		values = append(values, value)
	}
	var rows []struct {
		Checksum
		Changes int64
	}
	const sums = `SELECT coalesce(sum(sign), 0)::BIGINT AS rows, count(*) AS changes,
		coalesce(sum(sign * hash(hash(%s))::HUGEINT), 0)::TEXT AS hash FROM (%s)`
	if err := db.Query(ctx, fmt.Sprintf(sums, strings.Join(values, ", "), changes), &rows); err != nil {
		return Checksum{}, 0, err
	}
	return rows[0].Checksum, rows[0].Changes, nil
}

func (db DB) run(ctx context.Context, sql string) ([]byte, *os.ProcessState, error) {
	var script strings.Builder
	fmt.Fprintf(&script, "SET threads = 1; SET temp_directory = %s;\n", quote(filepath.Join(db.Data, "spill")))
	for table, columns := range tables {
		if !strings.Contains(sql, table) { // an unused view would add to DuckDB's measured time
			continue
		}
		source := readJSON([]string{filepath.Join(db.Data, table+".jsonl")}, columns)
		fmt.Fprintf(&script, "CREATE VIEW %s AS FROM %s;\n", table, source)
	}
	cmd := exec.CommandContext(ctx, "duckdb", "-init", os.DevNull, "-bail", "-json", "-c", script.String()+sql)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("duckdb: %w: %s", err, bytes.TrimSpace(exit.Stderr))
	}
	return out, cmd.ProcessState, err
}

func readJSON(files []string, columns string) string {
	var quoted []string
	for _, f := range files {
		quoted = append(quoted, quote(f))
	}
	return fmt.Sprintf("read_json([%s], format = 'newline_delimited', hive_partitioning = false, columns = {%s})",
		strings.Join(quoted, ", "), columns)
}

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
