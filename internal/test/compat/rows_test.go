package compat

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
)

// row maps columns to their values in JSON.
type row map[string]json.RawMessage

// tables holds rows by where they come from: "state NAME", "files DIRECTORY", "sqlite TABLE", "postgres TABLE",
// "topic NAME", "sql QUERY" or "command LINE".
type tables map[string][]row

// read returns the current rows of a table.
func (w *workspace) read(table string) []row {
	w.t.Helper()
	kind, name, _ := strings.Cut(table, " ")
	switch kind {
	case "state":
		// In this process: there are hundreds of states, and a query needs neither the program nor its directory.
		var out, errs bytes.Buffer
		args := []string{"query", "--data", w.path(dataDir), name, "--format", "json"}
		if code := daemon.Execute(w.t.Context(), args, &out, &errs); code != 0 {
			w.t.Fatalf("query %s: exit code %d\n%s", name, code, &errs)
		}
		return parseRows(w.t, out.Bytes())
	case "sql":
		out, _ := w.exitsWith(0, "query", "PIPELINE", "--format", "json", "--sql", name)
		return parseRows(w.t, []byte(out))
	case "files":
		return w.readFiles(name)
	case "topic":
		return w.consume(name)
	case "sqlite":
		db := w.sqlite()
		defer db.Close()
		return selectAll(w.t, db, name)
	case "postgres":
		db := openPostgres(w.t)
		defer db.Close()
		return selectAll(w.t, db, name)
	default:
		return parseRows(w.t, []byte(w.do(name)))
	}
}

// parseRows reads a JSON array of objects, an object per line, or lines of any other text.
func parseRows(t *testing.T, text []byte) (rows []row) {
	t.Helper()
	if bytes.HasPrefix(text, []byte("[")) {
		check(t, json.Unmarshal(text, &rows))
		return rows
	}
	for line := range bytes.Lines(text) {
		var r row
		if json.Unmarshal(line, &r) != nil {
			r = row{"line": toJSON(t, string(line))}
		}
		rows = append(rows, r)
	}
	return rows
}

func toJSON(t *testing.T, v any) json.RawMessage {
	t.Helper()
	text, err := json.Marshal(v)
	check(t, err)
	return text
}

// readFiles returns the rows of all visible files below a sink's directory, in the order of their paths.
func (w *workspace) readFiles(dir string) (rows []row) {
	w.t.Helper()
	check(w.t, filepath.WalkDir(w.path(dir), func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case strings.ContainsAny(d.Name()[:1], "._") && d.IsDir():
			return fs.SkipDir
		case strings.ContainsAny(d.Name()[:1], "._") || d.IsDir():
		case filepath.Ext(path) == ".parquet":
			rows = append(rows, parquetRows(w.t, path)...)
		default:
			rows = append(rows, parseRows(w.t, readFile(w.t, path))...)
		}
		return nil
	}))
	return rows
}

func parquetRows(t *testing.T, path string) (rows []row) {
	t.Helper()
	reader := parquet.NewReader(bytes.NewReader(readFile(t, path)))
	for buffer := make([]parquet.Row, 1); ; {
		n, err := reader.ReadRows(buffer)
		if n == 1 {
			r := row{"directory": toJSON(t, filepath.Base(filepath.Dir(path)))}
			for _, v := range buffer[0] {
				r[reader.Schema().Columns()[v.Column()][0]] = toJSON(t, fmt.Sprintf("%x", v.Bytes()))
			}
			rows = append(rows, r)
		}
		if errors.Is(err, io.EOF) {
			return rows
		}
		check(t, err)
	}
}

// sqlite opens the database that the fixtures' sinks and external states share.
func (w *workspace) sqlite() *sql.DB {
	w.t.Helper()
	db, err := sqlitedb.Open(w.path("out.db"))
	check(w.t, err)
	return db.DB
}

// databaseVar names the PostgreSQL database of the fixtures that need one.
const databaseVar = "DATABASE_URL"

func openPostgres(t *testing.T) *sql.DB {
	t.Helper()
	config, err := pgx.ParseConfig(os.Getenv(databaseVar))
	check(t, err)
	return stdlib.OpenDB(*config)
}

// databasePrefix marks an input that consists of statements for that database.
const databasePrefix = "database/"

func execPostgres(t *testing.T, statements string) {
	t.Helper()
	db := openPostgres(t)
	defer db.Close()
	_, err := db.ExecContext(t.Context(), statements)
	check(t, err)
}

// selectAll returns the rows of a table in a fixed order.
func selectAll(t *testing.T, db *sql.DB, table string) (rows []row) {
	t.Helper()
	result, err := db.QueryContext(t.Context(), `SELECT * FROM "`+table+`"`)
	check(t, err)
	defer result.Close()
	columns, err := result.Columns()
	check(t, err)
	for result.Next() {
		values := make([]any, len(columns))
		for i := range values {
			values[i] = new(*string)
		}
		check(t, result.Scan(values...))
		r := row{}
		for i, column := range columns {
			r[column] = toJSON(t, values[i])
		}
		rows = append(rows, r)
	}
	check(t, result.Err())
	slices.SortFunc(rows, func(a, b row) int { return bytes.Compare(toJSON(t, a), toJSON(t, b)) })
	return rows
}

// difference describes the first row that differs from the release's, or returns "". Fields that the release did not
// print, at any depth, are no difference; neither are the ignored columns.
func difference(got, want []row, ignored []string) string {
	for i := range min(len(got), len(want)) {
		for _, column := range slices.Sorted(maps.Keys(want[i])) {
			if !slices.Contains(ignored, column) && !covers(decode(got[i][column]), decode(want[i][column])) {
				return fmt.Sprintf("row %d, column %s\n     got: %s\n release: %s", i, column, got[i], want[i])
			}
		}
	}
	if len(got) != len(want) {
		return fmt.Sprintf("%d rows, the release has %d", len(got), len(want))
	}
	return ""
}

// decode keeps the digits of numbers. A missing value becomes the decoder's error, which equals no value.
func decode(text json.RawMessage) (v any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return err
	}
	return v
}

// covers reports whether got equals want, except for additional fields of objects.
func covers(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, field := range want {
			if v, has := object[name]; !has || !covers(v, field) {
				return false
			}
		}
		return ok
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, covers)
	default:
		return got == want
	}
}

func TestDifference(t *testing.T) {
	const want = `[{"k":null,"v":[{"n":9007199254740993}],"clock":1}]`
	for got, differs := range map[string]bool{
		want: false,
		`[{"k":null,"v":[{"n":9007199254740993,"new":1}],"clock":2,"new":1}]`: false,
		`[{"k":null,"v":[{"n":9007199254740992}]}]`:                           true,
		`[{"k":null,"v":[{}]}]`:                                               true,
		`[{"k":null,"v":[]}]`:                                                 true,
		`[{"v":[{"n":9007199254740993}]}]`:                                    true,
		`[{"k":null,"v":[{"n":9007199254740993}]},{}]`:                        true,
		`[]`: true,
	} {
		d := difference(parseRows(t, []byte(got)), parseRows(t, []byte(want)), []string{"clock"})
		if (d != "") != differs {
			t.Errorf("%s: difference %q", got, d)
		}
	}
}
