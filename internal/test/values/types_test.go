//go:build realsql

package values

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// A table has a primary key of each type, and its rows are replaced and removed under other spellings of their keys.
func TestPrimaryKeysOfEachType(t *testing.T) {
	keys := map[string][4]string{ // the first two are equal in SQL
		"char(3)":     {"a", "a  ", "", "ab"},
		"time":        {"4:05", "04:05:00.0", "24:00", "00:00"},
		"mood":        {"sad", "sad", "NULL", `a "b", c`},
		"price":       {"1.5", "1.501", "0.01", "2"},
		"numeric":     {"NaN", "nan", "0", "-1"},
		"date":        {"infinity", "Infinity", "-infinity", "2024-02-29"},
		"timestamptz": {"-infinity", "-Infinity", "infinity", "2024-02-29 12:00Z"},
		"inet":        {"10.0.0.1", "10.0.0.1", "::1", "10.0.0.0/8"},
	}
	for sqlType, values := range keys {
		t.Run(sqlType, func(t *testing.T) {
			t.Parallel()
			columns := "(k " + sqlType + " PRIMARY KEY, n integer)"
			d := newDatabase(t, testenv.Postgres(t), declarations+"CREATE TABLE src "+columns+"; CREATE TABLE copied "+columns)
			p, input := newProject(t), ""
			pipeline := declarations + "CREATE TABLE src " + columns +
				" WITH (connector = 'file', paths = 'in.jsonl', format = 'json', remove = 'n < 0');" +
				"CREATE TABLE copied WITH (" + d.sink("copied") + ") AS SELECT * FROM src;"
			for _, step := range [][][2]int{{{0, 1}, {2, 2}, {3, 3}}, {{1, 4}, {2, -1}}, {{0, -1}, {2, 5}}, {{1, 6}}} {
				for _, change := range step {
					k, n := values[change[0]], change[1]
					d.exec("INSERT INTO src VALUES ($1::text::"+sqlType+", $2) ON CONFLICT (k) DO UPDATE SET n = excluded.n", k, n)
					input += fmt.Sprintf(`{"k":%q,"n":%d}`+"\n", k, n)
				}
				d.exec("DELETE FROM src WHERE n < 0")
				p.write("in.jsonl", input)
				p.run(0, pipeline)
				d.expectLines("SELECT copied::text FROM copied ORDER BY k", d.lines("SELECT src::text FROM src ORDER BY k")...)
			}
			expectText(t, p.exits(0, "query", "src", "--format", "csv", "--", shownKey(sqlType, values[0])), ",6\n")
			if sqlType != "inet" {
				sorted := strings.Join(d.lines("SELECT n::text FROM src ORDER BY k"), "\n")
				expectText(t, p.exits(0, "query", "--sql", "SELECT n FROM src ORDER BY k", "--format", "csv"), "n\n"+sorted+"\n")
				expectText(t, p.exits(0, "query", "--sql", "SELECT n FROM src WHERE k = '"+values[0]+"'", "--format", "csv"), "n\n6\n")
			}
			p.exits(0, "replay", "--verify")
		})
	}
}

// shownKey returns a key of TestPrimaryKeysOfEachType as a query prints it.
func shownKey(sqlType, key string) string {
	switch sqlType {
	case "char(3)":
		return fmt.Sprintf("%-3s", key)
	case "time":
		return "0" + key + ":00"
	}
	return key
}

// The test follows the remedy.
func TestNewLabelOfAnEnum(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	pipeline := func(labels string) string {
		return "CREATE TYPE status AS ENUM (" + labels + ");" + fromJSON("orders (id int PRIMARY KEY, status status)") +
			"CREATE MATERIALIZED VIEW least AS SELECT min(status) AS status FROM orders;"
	}
	const first = `{"id":1,"status":"paid"}` + "\n"
	p.write("in.jsonl", first)
	p.run(0, pipeline("'paid'"))
	p.write("in.jsonl", first+`{"id":2,"status":"waiting"}`+"\n")
	expectText(t, p.run(exitStopped, pipeline("'paid'")), `"waiting" is not a label of the enum status`, "add it to CREATE TYPE")
	p.write("p.sql", pipeline("'waiting', 'paid'"))
	p.exits(0, "migrate", "--rebuild", "least")
	p.run(0, pipeline("'waiting', 'paid'"))
	expectText(t, p.exits(0, "query", "least", "--format", "csv"), "status\nwaiting\n")
}

func TestValuesThatASinkCannotHold(t *testing.T) {
	avro := func(of string) string {
		return `{"type":"record","name":"R","fields":[{"name":"v","type":` + of + "}]}"
	}
	for name, c := range map[string]struct{ sqlType, value, format, schema, want string }{
		"NaN in Parquet": {"numeric(5,2)", "NaN", "parquet", "", "cannot be NaN"},
		"NaN in Avro": {
			"numeric", "NaN", "avro", avro(`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`), "cannot hold NaN",
		},
		"infinity in Avro": {"date", "infinity", "avro", avro(`{"type":"int","logicalType":"date"}`), "cannot hold infinity"},
		"infinity in Protobuf": {
			"timestamptz", "-infinity", "protobuf",
			`syntax = "proto3"; import "google/protobuf/timestamp.proto"; message R { google.protobuf.Timestamp v = 1; }`,
			"cannot hold -infinity",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, sink := newProject(t), "connector = 'file', dir = 'out'"
			if c.schema != "" {
				p.write("schema.proto", c.schema)
				sink = "connector = 'kafka', topic = 'rows', schema = 'schema.proto', brokers = '" + newBroker(t).addr + "'"
			}
			p.write("in.jsonl", `{"v":"`+c.value+`"}`+"\n")
			pipeline := fromJSON("src (v "+c.sqlType+" NOT NULL)") + "CREATE TABLE s WITH (" + sink + ", format = '" + c.format + "') AS TABLE src"
			expectText(t, p.run(exitStopped, pipeline), c.want)
		})
	}
}

func TestEmptyCellIsNullUnlessItIsAValue(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("in.csv", "id,address,clock,lexemes,code\n1,,,,\n")
	p.run(0, `CREATE TABLE src (id int PRIMARY KEY, address inet, clock time, lexemes tsvector, code char(1))
		WITH (connector = 'file', paths = 'in.csv', format = 'csv', nulls = 'listed')`)
	expectText(t, p.exits(0, "query", "src", "--format", "json"), `"address": null, "clock": null, "lexemes": "", "code": " "`)
}
