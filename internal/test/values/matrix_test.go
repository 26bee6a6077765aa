//go:build realsql

package values

import (
	"database/sql"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// trip takes the rows of the table awkward to a format, and from there to another table of the same database.
type trip struct {
	database
	columns []column
}

// newTrip returns a trip for each column but those named.
func newTrip(t *testing.T, without ...string) trip {
	t.Parallel()
	return trip{
		newDatabase(t, testenv.Postgres(t), createAwkward()+doubleAwkward()),
		slices.DeleteFunc(columns(), func(c column) bool { return slices.Contains(without, c.id()) }),
	}
}

// copyRows runs a pipeline that copies a source to a sink. Each has the given options.
func (r trip) copyRows(p project, source, sink string) {
	r.t.Helper()
	p.run(0, declarations+fmt.Sprintf("CREATE TABLE awkward %s WITH (%s);\nCREATE TABLE copied WITH (%s) AS SELECT * FROM awkward;",
		definition(r.columns), source, sink))
}

// expectBack reads a source into PostgreSQL, and compares its rows with those that the trip has started with.
func (r trip) expectBack(p project, source string, lost losses) {
	r.t.Helper()
	r.exec("CREATE TABLE back " + definition(r.columns))
	r.copyRows(p, source, r.sink("back"))
	r.expectEqual("back", r.columns, lost)
}

// expectLinesBack is expectBack for lines of JSON.
func (r trip) expectLinesBack(lines []string, lost losses) {
	r.t.Helper()
	p := newProject(r.t)
	p.write("in.jsonl", strings.Join(lines, "\n")+"\n")
	r.expectBack(p, "connector = 'file', paths = 'in.jsonl', format = 'json'", lost)
}

// fromCopy writes the rows with COPY, which loses nothing, and returns the options that read them.
func (r trip) fromCopy(p project) string {
	p.write("in.csv", r.copyOut("TABLE awkward"))
	return "connector = 'file', paths = 'in.csv', format = 'csv', nulls = 'unquoted'"
}

// writeTo writes the rows to a sink. Its rows are appended, so that any connector takes them.
func (r trip) writeTo(p project, sink string) {
	r.t.Helper()
	stream := strings.Replace(definition(r.columns), "PRIMARY KEY", "NOT NULL", 1)
	p.run(0, declarations+fmt.Sprintf("CREATE TABLE awkward %s WITH (%s);\nCREATE TABLE copied WITH (%s) AS SELECT * FROM awkward;",
		stream, r.fromCopy(p), sink))
}

// JSON has a single null, so SQL's takes the place of a document that is null. A json within JSON is on one line.
const inlined = `nullif(translate(v::text, E'\n', ' '), 'null')`

var (
	nullsOfLists = losses{"doc_list": inlined, "verbatim_list": inlined}
	nullsOfJSON  = losses{"doc_list": inlined, "verbatim_list": inlined, "doc": inlined, "verbatim": inlined}
)

func TestCopy(t *testing.T) {
	r, p := newTrip(t), newProject(t)
	r.expectBack(p, r.fromCopy(p), nil)
}

// The PostgreSQL sink has a faster path for a table of the most common types.
func TestCopyOfPlainColumns(t *testing.T) {
	r, p := newTrip(t, "span", "short", "code", "verbatim", "clock", "tick", "feeling", "address", "period", "lexemes", "bits", "tags",
		"spot"), newProject(t)
	r.columns = slices.DeleteFunc(r.columns, func(c column) bool { return c.array })
	r.expectBack(p, r.fromCopy(p), nil)
}

func TestToJSON(t *testing.T) {
	r := newTrip(t, "tags", "tags_list") // to_json makes an object of an hstore
	r.expectLinesBack(r.lines(`SELECT translate(to_json(awkward)::text, E'\n', ' ') FROM awkward`), nullsOfJSON)
}

func TestParquet(t *testing.T) {
	r := newTrip(t)
	file, err := filepath.Abs("testdata/duckdb.parquet")
	check(t, err)
	r.expectBack(newProject(t), "connector = 'file', format = 'parquet', paths = '"+file+"'", nil)
}

func TestDebezium(t *testing.T) {
	t.Parallel()
	dirs := map[string]string{"recorded": "testdata"}
	if testenv.Full() {
		dirs["live"] = t.TempDir()
		recordDebezium(t, dirs["live"])
	}
	// By default an interval is sent in microseconds, with 365.25 / 12 days to a month, and 24 hours to a day.
	// NaN is sent as null.
	byDefault := losses{"odd": "nullif(v, 'NaN')", "span": `(extract(year FROM v) * 12 + extract(month FROM v)) * interval '730.5 hours' +
		extract(day FROM v) * interval '24 hours' + (v - date_trunc('day', v))`}
	const units = `, types.wall = 'timestamp_us', types.wall_list = 'timestamp_us',
		types.coarse = 'timestamp_ms', types.coarse_list = 'timestamp_ms',
		types.clock = 'timestamp_us', types.clock_list = 'timestamp_us', types.tick = 'timestamp_ms', types.tick_list = 'timestamp_ms',
		types.last_wall = 'timestamp_us', types.last_wall_list = 'timestamp_us'`
	// Debezium leaves out these arrays, or sends null for some or all of their values.
	unsent := []string{"span_list", "spot_list", "cost_list", "odd_list", "feeling_list", "lexemes_list", "bits_list"}
	for _, c := range []struct {
		connector, format, options string
		lost                       losses
	}{
		{"default", "schemas", "", byDefault},
		{"default", "avro", "", byDefault},
		{"default", "plain", units + ", types.span = 'timestamp_us', scales.money = 2, scales.money_list = 2, scales.cost = 2", byDefault},
		{"strings", "schemas", "", nil},
		{"strings", "avro", "", nil},
		{"strings", "plain", units + ", decimals = 'string'", nil},
	} {
		for _, how := range slices.Sorted(maps.Keys(dirs)) {
			t.Run(how+" "+c.connector+" "+c.format, func(t *testing.T) {
				r, p := newTrip(t, unsent...), newProject(t)
				source := newEvents(p, c.format)
				source.add(recorded(t, dirs[how], c.connector, c.format, "awkward")...)
				r.expectBack(p, source.options+c.options, c.lost)
			})
		}
	}
}

// The first rows come from the load, and the others from the log.
func TestPostgresSource(t *testing.T) {
	t.Parallel()
	server := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"))
	r, p := trip{newDatabase(t, server, createAwkward()), columns()}, newProject(t)
	source := "connector = 'postgres', url = '" + r.url + "'"
	r.expectBack(p, source, nil)
	r.exec(doubleAwkward())
	r.copyRows(p, source, r.sink("back"))
	r.expectEqual("back", r.columns, nil)
}

func TestFileSink(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		format, extension, writing, reading string
		lost                                losses
		without                             []string
	}{
		{"json", "jsonl", "", "", nullsOfJSON, nil},
		{"csv", "csv", "", ", nulls = 'unquoted'", nullsOfLists, nil},
		{"parquet", "parquet", ", time_unit = 'us', scale = 12", "", nil, []string{"odd", "odd_list"}},
		{"parquet", "parquet", ", sql_types = true, scale = 12", "", nil, []string{"odd", "odd_list"}},
	} {
		t.Run(c.format, func(t *testing.T) {
			r, p := newTrip(t, c.without...), newProject(t)
			files := "connector = 'file', format = '" + c.format + "'"
			r.writeTo(p, files+", dir = 'out'"+c.writing)
			r.expectBack(newProject(t), files+", paths = '"+p.path("out/*."+c.extension)+"'"+c.reading, c.lost)
		})
	}
}

// The types that a schema has for each kind. The others are strings.
var (
	avroTypes = map[string]string{
		"flag": `"boolean"`, "small": `"int"`, "medium": `"int"`, "big": `"long"`, "single": `"float"`, "wide": `"double"`,
		"exact":   `{"type":"bytes","logicalType":"decimal","precision":38,"scale":12}`,
		"money":   `{"type":"bytes","logicalType":"decimal","precision":20,"scale":2}`,
		"raw":     `"bytes"`,
		"token":   `{"type":"string","logicalType":"uuid"}`,
		"due":     `{"type":"int","logicalType":"date"}`,
		"wall":    `{"type":"long","logicalType":"local-timestamp-micros"}`,
		"coarse":  `{"type":"long","logicalType":"local-timestamp-millis"}`,
		"instant": `{"type":"long","logicalType":"timestamp-micros"}`,
	}
	protobufTypes = map[string]string{
		"flag": "bool", "small": "int32", "medium": "sint32", "big": "int64", "single": "float", "wide": "double", "raw": "bytes",
		"due": "google.protobuf.Timestamp", "wall": "google.protobuf.Timestamp", "instant": "google.protobuf.Timestamp",
	}
)

func typeIn(types map[string]string, c column, text string) string {
	if t, ok := types[c.name]; ok {
		return t
	}
	return text
}

func TestKafkaSink(t *testing.T) {
	t.Parallel()
	through := func(r trip, format, schema string, lost losses) {
		p := newProject(r.t)
		topic := fmt.Sprintf("connector = 'kafka', brokers = '%s', format = '%s'", newBroker(r.t).addr, format)
		if schema != "" {
			p.write("schema.proto", schema)
			topic += ", schema = '" + p.path("schema.proto") + "'"
		}
		r.writeTo(p, topic+", topic = 'rows'")
		r.expectBack(newProject(r.t), topic+", topics = 'rows'", lost)
	}
	t.Run("json", func(t *testing.T) { through(newTrip(t), "json", "", nullsOfJSON) })
	for name, types := range map[string]map[string]string{"avro": avroTypes, "avro with strings": withStrings(avroTypes)} {
		t.Run(name, func(t *testing.T) {
			r := newTrip(t)
			fields := each(r.columns, func(c column) string {
				avro := `["null",` + typeIn(types, c, `"string"`) + "]"
				if c.array {
					avro = `["null",{"type":"array","items":` + avro + "}]"
				}
				return fmt.Sprintf(`{"name":%q,"type":%s}`, c.id(), avro)
			})
			through(r, "avro", `{"type":"record","name":"Row","fields":[{"name":"id","type":"int"},`+fields+"]}", nil)
		})
	}
	t.Run("protobuf", func(t *testing.T) {
		r := newTrip(t)
		r.columns = slices.DeleteFunc(r.columns, func(c column) bool { return c.array }) // a repeated field has no nulls
		schema := `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Row { int32 id = 1;`
		for i, c := range r.columns {
			schema += fmt.Sprintf("optional %s %s = %d;\n", typeIn(protobufTypes, c, "string"), c.id(), i+2)
		}
		through(r, "protobuf", schema+"}", nil)
	})
}

// withStrings returns only those of Avro's types that cannot be replaced with a string. A real becomes a double.
func withStrings(types map[string]string) map[string]string {
	types = maps.Clone(types)
	maps.DeleteFunc(types, func(name, avro string) bool { return name == "raw" || strings.Contains(avro, "logicalType") })
	types["single"] = `"double"`
	return types
}

func TestHTTPSink(t *testing.T) {
	r := newTrip(t)
	var mu sync.Mutex
	var lines []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, err := io.ReadAll(request.Body)
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		lines = append(lines, strings.TrimSpace(string(body)))
	}))
	r.writeTo(newProject(t), "connector = 'http', lines = true, url = '"+server.URL+"'")
	server.Close()
	r.expectLinesBack(lines, nullsOfJSON)
}

func TestRedisSink(t *testing.T) {
	r, p := newTrip(t), newProject(t)
	addr, hash := testenv.Redis(t).Addr, testenv.Unique("awkward")
	r.copyRows(p, r.fromCopy(p), fmt.Sprintf("connector = 'redis', url = 'redis://%s', hash = '%s'", addr, hash))
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	stored, err := client.HGetAll(t.Context(), hash).Result()
	check(t, err)
	var lines []string
	for id, others := range stored {
		lines = append(lines, `{"id":`+id+","+strings.TrimPrefix(others, "{"))
	}
	r.expectLinesBack(lines, nullsOfJSON)
}

// No source reads SQLite, so PostgreSQL itself parses what the table holds.
func TestSQLiteSink(t *testing.T) {
	r, p := newTrip(t), newProject(t)
	affinities := map[string]string{"flag": "BOOLEAN", "small": "INT", "medium": "INT", "big": "INT", "single": "", "wide": ""}
	lite := openSQLite(p, "CREATE TABLE copied (id INTEGER PRIMARY KEY, "+each(r.columns, func(c column) string {
		if c.array {
			return c.id() + " TEXT"
		}
		return c.id() + " " + typeIn(affinities, c, "TEXT")
	})+")")
	r.copyRows(p, r.fromCopy(p), "connector = 'sqlite', path = 'out.db', table = 'copied'")

	r.exec("CREATE TABLE back " + definition(r.columns))
	n := 1
	insert := "INSERT INTO back VALUES ($1::text::int, " + each(r.columns, func(c column) string {
		parse := "v::" + c.sql
		if c.sql == "bytea" {
			parse = "decode(v, 'base64')"
		}
		n++
		if !c.array {
			return fmt.Sprintf("(SELECT %s FROM (SELECT $%d::text) s (v))", parse, n)
		}
		elements := fmt.Sprintf("json_array_elements_text($%d::text::json)", n)
		if c.sql == "jsonb" || c.sql == "json" {
			elements, parse = fmt.Sprintf("json_array_elements($%d::text::json)", n), "nullif(v::text, 'null')::"+c.sql
		}
		return fmt.Sprintf("CASE WHEN $%d::text IS NOT NULL THEN ARRAY(SELECT %s FROM %s s (v)) END", n, parse, elements)
	}) + ")"
	stored, err := lite.QueryContext(t.Context(), "SELECT * FROM copied")
	check(t, err)
	defer stored.Close()
	for stored.Next() {
		texts := make([]any, n)
		for i := range texts {
			texts[i] = new(sql.NullString)
		}
		check(t, stored.Scan(texts...))
		r.exec(insert, texts...)
	}
	check(t, stored.Err())
	// JSON writes -0 without a fraction, which makes it an integer for SQLite.
	// It also removes the spaces from a JSON array.
	r.expectEqual("back", r.columns, losses{
		"doc_list": inlined, "verbatim_list": "replace(" + inlined + ", ' ', '')", "single": "v + real '0'", "wide": "v + 0",
	})
}
