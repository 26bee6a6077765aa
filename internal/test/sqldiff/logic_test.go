//go:build realsql

package sqldiff

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/spec"
)

var (
	logicFiles = flag.String("logic", "sample.slt", "a pattern of files in the format of sqllogictest")
	logicEvery = flag.Int("every", 1, "run only every n-th query of those files")
)

// TestLogic runs files in the format of SQLite's sqllogictest. PostgreSQL executes the statements and is the judge of the
// queries, so the results in the files are ignored, and so is the order of rows. Each query becomes a view over what the
// tables hold at that point. A wrong answer fails the test; refusals are counted and logged.
func TestLogic(t *testing.T) {
	files, err := filepath.Glob(*logicFiles)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", *logicFiles, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			l := &logicRun{pg: newOracle(t), counts: map[string]int{}}
			l.runFile(t, string(text))
			for _, outcome := range slices.Sorted(maps.Keys(l.counts)) {
				t.Logf("%5d %s", l.counts[outcome], outcome)
			}
			if l.counts["right"] == 0 {
				t.Error("no query was answered")
			}
		})
	}
}

// logicRecord is a statement, or a query with the number of its columns.
type logicRecord struct {
	sql     string
	columns int // 0 for a statement
}

// logicRecords returns the records that apply to PostgreSQL, without statements that are meant to fail.
func logicRecords(text string) (all []logicRecord) {
	text = regexp.MustCompile(`(?m)^#.*\n|\r`).ReplaceAllString(text, "")
	for _, paragraph := range regexp.MustCompile(`\n\s*\n`).Split(text, -1) {
		applies := true
		for rest := strings.TrimSpace(paragraph); rest != "" && applies; {
			var line string
			line, rest, _ = strings.Cut(rest, "\n")
			switch words := append(strings.Fields(line), "", ""); words[0] {
			case "skipif", "onlyif":
				applies = (words[1] == "postgresql") == (words[0] == "onlyif")
			case "halt":
				return all
			case "statement":
				applies = false
				if words[1] == "ok" {
					all = append(all, logicRecord{sql: rest})
				}
			case "query":
				sql, _, _ := strings.Cut(rest, "\n----")
				all, applies = append(all, logicRecord{sql, len(words[1])}), false
			}
		}
	}
	return all
}

type logicRun struct {
	pg     *pgx.Conn
	tables []logicTable // nil after a statement
	counts map[string]int
}

// logicTable is a table of PostgreSQL as a source. With a primary key it is a table that can change.
type logicTable struct {
	Name, Columns, Key string
	rows               []string
}

func (l *logicRun) runFile(t *testing.T, text string) {
	const viewsPerPipeline = 10
	var views []view
	for i, r := range logicRecords(text) {
		if len(views) > 0 && (r.columns == 0 || len(views) == viewsPerPipeline) {
			l.compare(t, views)
			views = nil
		}
		switch {
		case r.columns == 0:
			if _, err := l.pg.Exec(t.Context(), r.sql); err != nil {
				t.Fatalf("PostgreSQL: %v\n%s", err, r.sql)
			}
			l.tables = nil
		case i%*logicEvery == 0:
			names := make([]string, r.columns)
			for c := range names {
				names[c] = fmt.Sprint("c", c+1)
			}
			v := view{name: fmt.Sprint("v", i), query: fmt.Sprintf("SELECT * FROM (%s) AS q(%s)", r.sql, strings.Join(names, ", "))}
			if l.accepts(t, v) {
				views = append(views, v)
			}
		}
	}
	if len(views) > 0 {
		l.compare(t, views)
	}
}

// accepts reports whether both sides can run a query, and counts it otherwise.
func (l *logicRun) accepts(t *testing.T, v view) bool {
	if _, err := l.pg.Exec(t.Context(), "CREATE TEMPORARY TABLE "+v.name+" AS "+v.query); err != nil {
		l.counts["failed in PostgreSQL"]++
		return false
	}
	text, _ := l.pipeline(t, []view{v})
	_, err := spec.Parse("p.sql", []byte(text), spec.Options{})
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		l.counts["refused: "+regexp.MustCompile(`^\S*:\d+:\d+: |\d+`).ReplaceAllString(reason, "")]++
		l.drop(t, v)
	}
	return err == nil
}

func (l *logicRun) drop(t *testing.T, v view) {
	if _, err := l.pg.Exec(t.Context(), "DROP TABLE "+v.name); err != nil {
		t.Fatal(err)
	}
}

const listTables = `
SELECT c.relname::text,
  (SELECT string_agg(format('%I %s', attname, format_type(atttypid, atttypmod)), ', ' ORDER BY attnum)
   FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
  coalesce((SELECT ', ' || pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p'), '')
FROM pg_class c WHERE relkind IN ('r', 'v') AND relnamespace = 'public'::regnamespace ORDER BY 1`

func (l *logicRun) readTables(t *testing.T) {
	result, _ := l.pg.Query(t.Context(), listTables)
	tables, err := pgx.CollectRows(result, pgx.RowToStructByPos[logicTable])
	for i := 0; i < len(tables) && err == nil; i++ {
		result, _ = l.pg.Query(t.Context(), "SELECT to_json(r.*)::text FROM "+tables[i].Name+" r", pgx.QueryExecModeSimpleProtocol)
		tables[i].rows, err = pgx.CollectRows(result, pgx.RowTo[string])
	}
	l.tables = tables
	if err != nil {
		t.Fatal(err)
	}
}

// pipeline returns a file with the views and the tables that they name, and those tables' rows in two batches.
func (l *logicRun) pipeline(t *testing.T, views []view) (text string, h history) {
	if l.tables == nil {
		l.readTables(t)
	}
	for _, v := range views {
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS %s;\n", v.name, v.query)
	}
	words := regexp.MustCompile(`\w+`).FindAllString(strings.ToLower(text), -1)
	h.steps = []scripted.Step{{Records: map[batch.Partition][]batch.Record{}}, {Records: map[batch.Partition][]batch.Record{}}}
	for n, table := range l.tables {
		if !slices.Contains(words, table.Name) && n > 0 { // a pipeline needs a source
			continue
		}
		format, p := "json", batch.Partition{Source: table.Name, Topic: table.Name}
		for i, r := range table.rows {
			if table.Key != "" {
				r = fmt.Sprintf(`{"op":"c","after":%s,"source":{"connector":"postgresql","lsn":%d}}`, r, i+1)
			}
			h.steps[i%2].Records[p] = append(h.steps[i%2].Records[p], batch.Record{Value: []byte(r)})
		}
		if table.Key != "" {
			format = "debezium"
		}
		text = fmt.Sprintf("CREATE TABLE %s (%s%s) WITH (connector = 'file', paths = '%[1]s.jsonl', format = '%[4]s');\n",
			table.Name, table.Columns, table.Key, format) + text
	}
	return text, h
}

func (l *logicRun) compare(t *testing.T, views []view) {
	t.Run(views[0].name, func(t *testing.T) {
		text, h := l.pipeline(t, views)
		o := run(t, rand.New(rand.NewPCG(uint64(len(text)), 0)), text, h)
		for _, v := range views {
			columns, got := stored(t, o.snapshots[len(o.snapshots)-1], v.name)
			if want := ask(t, l.pg, "SELECT to_json(v.*)::text FROM "+v.name+" v", columns); maps.Equal(got, want) {
				l.counts["right"]++
			} else {
				l.counts["wrong"]++
				t.Errorf("%s\n%s", v.query, difference(got, want))
			}
			l.drop(t, v)
		}
	})
}
