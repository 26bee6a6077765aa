//go:build realsql

package values

import (
	"cmp"
	"encoding/json"
	"flag"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

var record = flag.Bool("record", false, "record the output of Debezium and DuckDB in testdata")

func TestRecord(t *testing.T) {
	if !*record {
		t.Skip("needs -record")
	}
	recordDebezium(t, "testdata")
	recordKeyless(t, "testdata/keyless.gz")
	recordParquet(t, "testdata/duckdb.parquet")
}

func runProducer(t *testing.T, input, command string, args ...string) {
	cmd := exec.CommandContext(t.Context(), command, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// recordDebezium runs Debezium, in one JVM, and writes its events to a directory.
func recordDebezium(t *testing.T, dir string) {
	d := newDatabase(t, testenv.OwnPostgres(t, testenv.Set("wal_level", "logical")), createAwkward()+createOrders)
	runProducer(t, "", "testdata/producers/debezium.sh", "RecordEvents.java", dir, d.url, doubleAwkward()+alterOrders,
		strconv.Itoa(rows+orderChanges))
}

// recordKeyless runs Debezium on a table without a primary key.
func recordKeyless(t *testing.T, file string) {
	server := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"))
	runProducer(t, "", "testdata/producers/debezium.sh", "RecordKeyless.java", file, server.Database(t, testenv.CollationC))
}

// duckTypes has the types of DuckDB that differ from PostgreSQL's. Parquet's own interval has neither a sign nor
// microseconds, so an interval is text. A decimal cannot be NaN, so the column odd is a double.
var duckTypes = map[string]string{
	"numeric": "DECIMAL(38,12)", "bytea": "BLOB", "jsonb": "JSON", "interval": "VARCHAR", "time(3)": "TIME", "odd": "DOUBLE",
	"price": "DECIMAL(4,2)", "mood": `ENUM('sad', 'a "b", c', 'NULL')`, "inet": "VARCHAR", "daterange": "VARCHAR",
	"tsvector": "VARCHAR", "bit(10)": "VARCHAR", "hstore": "VARCHAR", "point": "VARCHAR",
}

func recordParquet(t *testing.T, file string) {
	d := newDatabase(t, testenv.Postgres(t), createAwkward()+doubleAwkward())
	types := map[string]string{"id": "INTEGER"}
	texts := each(columns(), func(c column) string {
		types[c.id()] = cmp.Or(duckTypes[c.name], duckTypes[c.sql], c.sql)
		if c.array {
			types[c.id()] += "[]"
			return c.id() + "::text[]"
		}
		return c.id() + "::text"
	})
	argument, err := json.Marshal(types)
	check(t, err)
	lines := d.lines("SELECT to_json(t)::text FROM (SELECT id, " + texts + " FROM awkward ORDER BY id) t")
	runProducer(t, strings.Join(lines, "\n"), "python3", "testdata/producers/parquet.py", file, string(argument))
}
