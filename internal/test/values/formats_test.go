package values_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/avro"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter/file/container"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/spec"
)

const kafka = "connector = 'kafka', brokers = 'b:9092', topics = 't', "

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// input is what the table t reads, in one batch.
type input struct {
	setup   string   // statements before the table
	options string   // of the table
	header  []string // of a file
	records []batch.Record
}

func texts(options string, values ...string) input {
	in := input{options: options}
	for _, v := range values {
		in.records = append(in.records, batch.Record{Value: []byte(v)})
	}
	return in
}

// rows runs a table t with the given columns and a view of it, and returns the view's rows. If a record is rejected, it
// returns the cause and the remedy instead.
func (in input) rows(t *testing.T, columns, selected string) string {
	t.Helper()
	text := fmt.Sprintf("CREATE TABLE t (%s) WITH (%s);\nCREATE MATERIALIZED VIEW v AS SELECT %s FROM t;", columns, in.options, selected)
	p, err := spec.Parse("p.sql", []byte(in.setup+text), spec.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	pl := must(p.Plan())
	step := scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "t", Topic: "t"}: in.records}}
	script := must(scripted.NewScript(pl, "p", map[string][]string{"t": in.header}, []scripted.Step{step}))
	db := must(scripted.OpenMemory(t.Context(), pl))
	defer db.Close() //nolint:errcheck // it is in memory
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		if batch.CodeOf(err) != batch.CodeBadRecord {
			t.Fatal(err)
		}
		return "rejected: " + err.Error()
	}
	snap := must(db.Snapshot())
	defer snap.Close() //nolint:errcheck // it only reads
	var all []string
	err = query.Rows(t.Context(), snap, must(query.Schema(snap, "v")), nil, func(row []value.Value) error {
		var cells []string
		for _, v := range row {
			if v.IsNull() {
				v = value.StringOf("NULL")
			}
			cells = append(cells, string(value.AppendText(nil, v)))
		}
		all = append(all, strings.Join(cells, "|"))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}

// expect checks the value of the column c, in a stream and in a table. want is its text in PostgreSQL, or "!" and a part of
// the message for a bad record.
func (in input) expect(t *testing.T, typ, want string) {
	t.Helper()
	others := []string{"id bigint PRIMARY KEY", "id bigint"}
	if strings.Contains(in.options, "debezium") {
		others[1] = "_op text"
	}
	for _, other := range others {
		got := in.rows(t, other+", c "+typ, "c::text")
		cause, rejected := strings.CutPrefix(want, "!")
		if rejected != strings.HasPrefix(got, "rejected") || rejected && !strings.Contains(got, cause) || !rejected && got != want {
			t.Errorf("%s, c %s with %s from %.300q:\n got %s\nwant %s", other, typ, in.options, in.records[0].Value, got, want)
		}
	}
}

// valueCase is a type, a value as a format has it, and the argument want of expect.
type valueCase struct{ typ, sent, want, options string }

const (
	exactDocument = `{"a": 1.50, "b": [0.1234567890123456789, 12345678901234567890123], "c": null}`
	someUUID      = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
)

func TestSQLFromJSON(t *testing.T) {
	t.Parallel()
	for _, c := range []valueCase{
		{typ: "jsonb", sent: exactDocument, want: exactDocument},
		{typ: "jsonb", sent: `1e400`, want: "1" + strings.Repeat("0", 400)},
		{typ: "jsonb", sent: `"{}"`, want: `"{}"`},
		{typ: "jsonb[]", sent: `[[1.0],null,"a"]`, want: `{[1.0],NULL,"\"a\""}`},
		{typ: "numeric[]", sent: `[0.1234567890123456789,"2.5",null]`, want: "{0.1234567890123456789,2.5,NULL}"},
		{typ: "numeric(5,1)[]", sent: `[1.05]`, want: "{1.1}"},
		{typ: "numeric", sent: `"NaN"`, want: "NaN"},
		{typ: "numeric", sent: `"Infinity"`, want: "!use double precision"},
		{typ: "bytea", sent: `"\\x00ff"`, want: `\x00ff`},
		{typ: "bytea", sent: `"AP8="`, want: `\x00ff`},
		{typ: "bytea[]", sent: `["AP8=","\\x01"]`, want: `{"\\x00ff","\\x01"}`},
		{typ: "bytea[]", sent: `["?"]`, want: "!element 1"},
		{typ: "timestamp", sent: `"2024-02-29T12:00:00+02:00"`, want: "2024-02-29 10:00:00"},
		{typ: "timestamp[]", sent: `["2024-02-29T12:00:00+02:00"]`, want: `{"2024-02-29 10:00:00"}`},
		{typ: "timestamp[]", sent: `[1]`, want: `{"1970-01-01 00:00:01"}`, options: ", types.c = 'timestamp_s'"},
		{typ: "timestamptz", sent: `"1880-01-01T00:19:32+00:19:32"`, want: "1880-01-01 00:00:00+00"},
		{typ: "timestamp", sent: `"03/04/2026"`, want: `!"types.c.layout" =`},
		{typ: "date", sent: `19000`, want: "2022-01-08", options: `, "types.c" = 'timestamp_days'`},
		{typ: "date", sent: `20240229`, want: "2024-02-29", options: `, "types.c.layout" = '%Y%m%d'`},
		{typ: "integer", sent: `1.0`, want: "1"},
		{typ: "bigint", sent: `9007199254740993.0`, want: "9007199254740993"},
		{typ: "integer", sent: `1.5`, want: "!1.5"},
		{typ: "smallint", sent: `40000`, want: "!out of range"},
		{typ: "integer[]", sent: `"{1,NULL}"`, want: "{1,NULL}"},
		{typ: "integer[]", sent: `[[1]]`, want: "!one dimension"},
		{typ: "double precision", sent: `"-Infinity"`, want: "-Infinity"},
		{typ: "real[]", sent: `[0.1,"NaN"]`, want: "{0.1,NaN}"},
		{typ: "interval", sent: `"P1Y2DT3H"`, want: "1 year 2 days 03:00:00"},
		{typ: "interval", sent: `90`, want: `!"types.c" = 'timestamp_s'`},
		{typ: "interval", sent: `90`, want: "00:01:30", options: `, "types.c" = 'timestamp_s'`},
		{typ: "text", sent: `1`, want: "!a string"},
	} {
		texts(kafka+"format = 'json'"+c.options, `{"id":1,"c":`+c.sent+`}`).expect(t, c.typ, c.want)
	}
}

func TestSQLInTheTimeZoneOfTheFile(t *testing.T) {
	t.Parallel()
	for _, c := range []valueCase{
		{typ: "timestamptz", sent: `"2024-01-01 12:00"`, want: "2024-01-01 12:00:00+01"},
		{typ: "timestamptz", sent: `"2024-01-01 24:00"`, want: "2024-01-02 00:00:00+01"},
		{typ: "timestamptz[]", sent: `["2024-01-01 12:00","infinity"]`, want: `{"2024-01-01 12:00:00+01",infinity}`},
		{typ: "timestamptz[]", sent: `"{2024-07-01,2024-07-01T00:00Z}"`, want: `{"2024-07-01 00:00:00+02","2024-07-01 02:00:00+02"}`},
		{typ: "timestamptz[]", sent: `[1]`, want: `{"1970-01-01 01:00:01+01"}`, options: ", types.c = 'timestamp_s'"},
		{typ: "timestamp[]", sent: `["2024-01-01 12:00"]`, want: `{"2024-01-01 12:00:00"}`},
	} {
		in := texts(kafka+"format = 'json'"+c.options, `{"id":1,"c":`+c.sent+`}`)
		in.setup = "SET timezone = 'Europe/Paris';"
		in.expect(t, c.typ, c.want)
	}
}

func TestSQLFromCSV(t *testing.T) {
	t.Parallel()
	const copies = ", nulls = 'unquoted'"
	for _, c := range []valueCase{
		{typ: "boolean", sent: "t", want: "true"},
		{typ: "boolean[]", sent: `"{t,f,NULL}"`, want: "{t,f,NULL}"},
		{typ: "boolean", sent: "maybe", want: "!neither true nor false"},
		{typ: "real", sent: "Infinity", want: "Infinity"},
		{typ: "integer", sent: `"1,000"`, want: "!ambiguous"},
		{typ: "bytea", sent: `\x00ff`, want: `\x00ff`},
		{typ: "bytea", sent: "ab", want: `\x6162`},
		{typ: "bytea", sent: `\xzz`, want: "!hexadecimal"},
		{typ: "bytea[]", sent: `"{""\\x00ff""}"`, want: `{"\\x00ff"}`},
		{typ: "text[]", sent: `"{a,"""",""NULL"",NULL}"`, want: `{a,"","NULL",NULL}`},
		{typ: "numeric[]", sent: `"[0.1234567890123456789]"`, want: "{0.1234567890123456789}"},
		{typ: "timestamp[]", sent: `"{""2024-02-29 12:00:00+02""}"`, want: `{"2024-02-29 10:00:00"}`},
		{typ: "jsonb", sent: `"` + strings.ReplaceAll(exactDocument, `"`, `""`) + `"`, want: exactDocument},
		{typ: "jsonb", sent: "null", want: "null"},
		{typ: "jsonb[]", sent: `"{""null"",NULL}"`, want: `{"null",NULL}`},
		{typ: "jsonb", sent: "plain", want: "!not a valid JSON text"},
		{typ: "date", sent: "20240229", want: "2024-02-29"},
		{typ: "date", sent: "19000.5", want: "2022-01-08", options: ", types.c = 'timestamp_days'"},
		{typ: "timestamp", sent: "20260131", want: `!"types.c.layout" = '%Y%m%d' to read it as 2026-01-31`},
		{typ: "timestamp", sent: "20260131", want: "2026-01-31 00:00:00", options: `, "types.c.layout" = '%Y%m%d'`},
		{typ: "date", sent: "26/01/31", want: `!"types.c.layout" = '%y/%m/%d' to read it as 2026-01-31`},
		{typ: "date", sent: "26/01/31", want: "2026-01-31", options: `, "types.c.layout" = '%y/%m/%d'`},
		{typ: "uuid", want: "NULL"},
		{typ: "interval", want: "NULL"},
		{typ: "jsonb", want: "NULL"},
		{typ: "text[]", want: "NULL"},
		{typ: "text", want: "NULL"},
		{typ: "text", sent: `""`, want: ""},
		{typ: "text", want: "", options: ", nulls = 'listed'"},
		{typ: "text", sent: `""`, want: "NULL", options: ", null_values = ''"},
		{typ: "text", want: "NULL", options: copies},
		{typ: "text", sent: `""`, want: "", options: copies},
		{typ: "bytea", want: "NULL", options: copies},
		{typ: "text", sent: "NA", want: "NULL", options: copies + ", null_values = 'NA'"},
		{typ: "text", sent: `"NA"`, want: "NA", options: copies + ", null_values = 'NA'"},
		{typ: "text", want: "", options: copies + ", null_values = 'NA'"},
	} {
		in := texts("connector = 'file', paths = 'none.csv', format = 'csv'"+c.options, `"a "",b",1,`+c.sent)
		in.header = []string{"other", "id", "c"}
		in.expect(t, c.typ, c.want)
	}
}

func changeEvent(op, before, after string) string {
	return fmt.Sprintf(`{"before":%s,"after":%s,"source":{"connector":"postgresql"},"op":%q}`, before, after, op)
}

func TestSQLFromDebezium(t *testing.T) {
	t.Parallel()
	const text = ", decimals = 'string'"
	named := func(primitive, name string) string {
		return fmt.Sprintf(`"type":%q,"name":"io.debezium.%s"`, primitive, name)
	}
	document := named("string", "data.Json")
	for _, c := range []struct {
		schema string // of the column; empty for an event without one
		valueCase
	}{
		{document, valueCase{typ: "jsonb", sent: strconv.Quote(exactDocument), want: exactDocument}},
		{"", valueCase{typ: "jsonb", sent: strconv.Quote(exactDocument), want: exactDocument}},
		{"", valueCase{typ: "jsonb", sent: exactDocument, want: exactDocument}},
		{"", valueCase{typ: "jsonb", sent: `"null"`, want: "null"}},
		{"", valueCase{typ: "jsonb", sent: `"{\"a\":1,\"a\":2}"`, want: `{"a": 2}`}},
		{"", valueCase{typ: "jsonb", sent: `["1"]`, want: `["1"]`}},
		{"", valueCase{typ: "jsonb", sent: `"plain"`, want: "!not a valid JSON text"}},
		{"", valueCase{typ: "jsonb[]", sent: `["[1]","null",null]`, want: `{[1],"null",NULL}`}},
		{"", valueCase{typ: "numeric[]", sent: `[0.1234567890123456789]`, want: "{0.1234567890123456789}"}},
		{"", valueCase{typ: "numeric[]", sent: `["1234"]`, want: "!can be text or base64"}},
		{"", valueCase{typ: "bigint", sent: `"1234"`, want: "!expected an int"}},
		{"", valueCase{typ: "bigint", sent: `9007199254740993.0`, want: "9007199254740993"}},
		{"", valueCase{typ: "bytea[]", sent: `["AP8="]`, want: `{"\\x00ff"}`}},
		{"", valueCase{typ: "date[]", sent: `[19782]`, want: "{2024-02-29}"}},
		{"", valueCase{typ: "timestamp[]", sent: `[1]`, want: `{"1970-01-01 00:00:00.000001"}`, options: ", types.c = 'timestamp_us'"}},
		{"", valueCase{typ: "interval", sent: `45296789012`, want: "12:34:56.789012"}},
		{"", valueCase{typ: "interval", sent: `45296789`, want: "12:34:56.789", options: ", types.c = 'timestamp_ms'"}},
		{named("int32", "time.Time"), valueCase{typ: "interval", sent: `45296789`, want: "12:34:56.789"}},
		{named("int64", "time.MicroTime"), valueCase{typ: "interval", sent: `45296789012`, want: "12:34:56.789012"}},
		{named("int64", "time.MicroTime"), valueCase{typ: "bigint", sent: `45296789012`, want: "45296789012"}},
		{named("int64", "time.MicroDuration"), valueCase{typ: "interval", sent: `-90000000000`, want: "-25:00:00"}},
		{named("string", "time.Interval"), valueCase{typ: "interval", sent: `"P1Y2M3DT4H5M6.78S"`, want: "1 year 2 mons 3 days 04:05:06.78"}},
		{"", valueCase{typ: "numeric", sent: `"NAN"`, want: "NaN", options: text}},
		{"", valueCase{typ: "numeric", sent: `"POSITIVE_INFINITY"`, want: "!double precision in SQL", options: text}},
		{`"type":"string"`, valueCase{typ: "numeric", sent: `"NAN"`, want: "NaN"}},
		{"", valueCase{typ: "double precision[]", sent: `["NAN","NEGATIVE_INFINITY","1234"]`, want: "{NaN,-Infinity,1234}", options: text}},
		{`"type":"string"`, valueCase{typ: "double precision", sent: `"1.5"`, want: "1.5"}},
	} {
		event := changeEvent("c", "null", `{"id":1,"c":`+c.sent+`}`)
		if c.schema != "" {
			const envelope = `{"schema":{"type":"struct","fields":[{"field":"after","fields":[{"field":"c",%s}]}]},"payload":%s}`
			event = fmt.Sprintf(envelope, c.schema, event)
		}
		texts(kafka+"format = 'debezium'"+c.options, event).expect(t, c.typ, c.want)
	}
}

// MongoDB sends values, so neither a string nor binary data is the text of a document.
func TestJSONBFromMongoDB(t *testing.T) {
	t.Parallel()
	const (
		options = kafka + "format = 'debezium'"
		twelve  = `{"$binary":"MTI=","$type":"00"}`
	)
	for _, c := range []valueCase{
		{typ: "jsonb", sent: `"12"`, want: `"12"`},
		{typ: "jsonb", sent: twelve, want: `"MTI="`},
		{typ: "jsonb[]", sent: "[" + twelve + "]", want: `{"\"MTI=\""}`},
	} {
		event := fmt.Sprintf(`{"op":"c","source":{"connector":"mongodb"},"after":%q}`, `{"id":1,"c":`+c.sent+`}`)
		texts(options, event).expect(t, c.typ, c.want)
	}
	flat := `{"_id":"a","id":1,"c":"12","__op":"c","__source_connector":"mongodb"}`
	texts(options+", flattened = 'true'", flat).expect(t, "jsonb", `"12"`)
}

// withSchemaFile returns one record of a format whose schema is in a file.
func withSchemaFile(t *testing.T, format, schema string, record []byte) input {
	path := filepath.Join(t.TempDir(), "schema."+format)
	if err := os.WriteFile(path, []byte(schema), 0o600); err != nil {
		t.Fatal(err)
	}
	return texts(fmt.Sprintf("%sformat = '%s', schema = '%s'", kafka, format, path), string(record))
}

func TestSQLFromAvro(t *testing.T) {
	t.Parallel()
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`
	duration := binary.LittleEndian.AppendUint32([]byte{14, 0, 0, 0, 3, 0, 0, 0}, 1500)
	for _, c := range []struct {
		typ, avro string
		sent      any
		want      string
	}{
		{"jsonb", `["null","string"]`, exactDocument, exactDocument},
		{"jsonb", `["long","string"]`, "1", `"1"`},
		{"jsonb", `{"type":"map","values":"string"}`, map[string]any{"a": "1"}, `{"a": "1"}`},
		{"jsonb[]", `{"type":"array","items":"string"}`, []any{"[1]"}, "{[1]}"},
		{"integer", `"double"`, 3.0, "3"},
		{"integer", `"double"`, 3.5, "!3.5 is not an integer"},
		{"bigint", decimal, big.NewRat(7, 1), "7"},
		{"bigint", decimal, big.NewRat(7, 2), "!3.5 is not an integer"},
		{"numeric", `"double"`, 0.1, "0.1"},
		{"numeric", `"double"`, math.NaN(), "NaN"},
		{"numeric", `"double"`, math.Inf(1), "!use double precision"},
		{"double precision", decimal, big.NewRat(1, 10), "0.1"},
		{"double precision", decimal, big.NewRat(1<<62+1, 1), "!more digits than a float"},
		{"double precision", `"long"`, int64(1 << 60), "1.152921504606847e+18"},
		{"double precision", `"long"`, int64(1<<60 + 1), "!more digits than a float"},
		{"bytea", `"string"`, `\x00ff`, `\x00ff`},
		{"uuid", `"bytes"`, bytes.Repeat([]byte{0xab}, 16), "abababab-abab-abab-abab-abababababab"},
		{"interval", `{"type":"int","logicalType":"time-millis"}`, 1500 * time.Millisecond, "00:00:01.5"},
		{"interval", `{"type":"fixed","name":"d","size":12}`, duration, "1 year 2 mons 3 days 00:00:01.5"},
	} {
		schema := `{"type":"record","name":"r","fields":[{"name":"id","type":"long"},{"name":"c","type":` + c.avro + `}]}`
		record := must(must(avro.Parse(schema)).Encode(map[string]any{"id": 1, "c": c.sent}))
		withSchemaFile(t, "avro", schema, record).expect(t, c.typ, c.want)
	}
}

func TestSQLFromProtobuf(t *testing.T) {
	t.Parallel()
	delimited := func(field protowire.Number, content string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, field, protowire.BytesType), content))
	}
	for _, c := range []struct{ typ, proto, sent, want string }{
		{"jsonb", "string", exactDocument, exactDocument},
		{"jsonb", "google.protobuf.Value", delimited(3, "1"), `"1"`},
		{"jsonb[]", "repeated string", "[1]", "{[1]}"},
		{"interval", "google.protobuf.Duration", "\x08\x5a", "00:01:30"},
	} {
		schema := `syntax = "proto3"; import "google/protobuf/struct.proto"; import "google/protobuf/duration.proto";
			message R { int64 id = 1; ` + c.proto + ` c = 2; }`
		withSchemaFile(t, "protobuf", schema, []byte("\x08\x01"+delimited(2, c.sent))).expect(t, c.typ, c.want)
	}
}

func TestSQLFromParquet(t *testing.T) {
	t.Parallel()
	type row struct {
		ID int64  `parquet:"id"`
		C  string `parquet:"c,json"`
	}
	var file bytes.Buffer
	if err := parquet.Write(&file, []row{{1, exactDocument}}); err != nil {
		t.Fatal(err)
	}
	header, next, err := container.Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	in := texts("connector = 'file', paths = 'none.parquet', format = 'parquet'", string(must(next())))
	if _, err := next(); !errors.Is(err, io.EOF) {
		t.Fatalf("after the row: %v", err)
	}
	in.header = header
	in.expect(t, "jsonb", exactDocument)
}

// Two spellings of a key are one key: in updates, in remove, in record keys, in tombstones and in change events.
func TestSQLKeysAreConverted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ typ, first, second, want string }{
		{"uuid", strconv.Quote(strings.ToUpper(someUUID)), `"{` + someUUID + `}"`, someUUID},
		{"numeric(5,1)", "1.01", "1.02", "1.0"},
		{"real", "0.1", "0.100000001", "0.1"},
		{"varchar(2)", `"ab "`, `"ab  "`, "ab"},
		{"date", `"2024-02-29T01:00:00Z"`, `"2024-02-29T02:00:00Z"`, "2024-02-29"},
		{"timestamp(0)", `"2024-02-29T01:00:00.1Z"`, `"2024-02-29T01:00:00.2Z"`, "2024-02-29 01:00:00"},
		{"timestamptz", `"2024-02-29T01:00:00.0000001Z"`, `"2024-02-29T01:00:00.0000002Z"`, "2024-02-29 01:00:00+00"},
	} {
		row := func(key string, n int) string { return fmt.Sprintf(`{"k":%s,"n":%d}`, key, n) }
		check := func(in input, key, want string) {
			t.Helper()
			if got := in.rows(t, key+" "+c.typ+" PRIMARY KEY, n int", key+"::text, n"); got != want {
				t.Errorf("%s with %s: rows %q, want %q", c.typ, in.options, got, want)
			}
		}
		first, second, last := row(c.first, 1), row(c.second, 2), c.want+"|2"
		check(texts(kafka+"format = 'json'", first, second), "k", last)
		check(texts(kafka+"format = 'json', remove = 'n == 2'", first, second), "k", "")

		keyed := input{options: kafka + "format = 'json', decode_key = 'json'"}
		keyed.records = []batch.Record{{Key: []byte(first), Value: []byte(first)}, {Key: []byte(second), Value: []byte(second)}}
		check(keyed, `"_key.k"`, last)
		keyed.records[1].Value = nil
		check(keyed, `"_key.k"`, "")

		changes, insert := kafka+"format = 'debezium'", changeEvent("c", "null", first)
		check(texts(changes, insert, changeEvent("u", first, second)), "k", last)
		check(texts(changes, insert, changeEvent("d", second, "null")), "k", "")
		tombstone := texts(changes, insert)
		tombstone.records = append(tombstone.records, batch.Record{Key: []byte(second)})
		check(tombstone, "k", "")
	}
}

func TestSQLRemoveSeesConvertedValues(t *testing.T) {
	t.Parallel()
	in := texts(kafka+"format = 'json', remove = 'left == 0'", `{"id":1,"left":0.04}`, `{"id":2,"left":0.05}`)
	if got := in.rows(t, `id int PRIMARY KEY, "left" numeric(5,1)`, "id"); got != "2" {
		t.Errorf("rows %q", got)
	}
}

func TestTheTimesOfSchemasAndChangeEventsAreConverted(t *testing.T) {
	t.Parallel()
	avro := func(logicalType string) input { // the time is 0
		schema := `{"type":"record","name":"R","fields":[{"name":"id","type":"long"},
			{"name":"c","type":{"type":"long","logicalType":"` + logicalType + `"}}]}`
		return withSchemaFile(t, "avro", schema, []byte("\x02\x00"))
	}
	const message = `syntax = "proto3"; import "google/protobuf/timestamp.proto";
		message R { int64 id = 1; google.protobuf.Timestamp c = 2; }`
	event := func(at string) input {
		return texts(kafka+"format = 'debezium'", `{"op":"c","after":{"id":1,"c":"`+at+`"}}`)
	}
	for _, c := range []struct {
		in        input
		typ, want string
	}{
		{avro("timestamp-millis"), "timestamp", "1970-01-01 01:00:00"},
		{avro("local-timestamp-millis"), "timestamp", "1970-01-01 00:00:00"},
		{avro("local-timestamp-millis"), "timestamptz", "1970-01-01 00:00:00+01"},
		{withSchemaFile(t, "protobuf", message, []byte("\x08\x01\x12\x02\x08\x3c")), "timestamp", "1970-01-01 01:01:00"},
		{event("2026-07-01T10:00:00Z"), "timestamp", "2026-07-01 12:00:00"},
		{event("2026-07-01T10:00:00"), "timestamp", "2026-07-01 10:00:00"},
	} {
		c.in.setup += "SET timezone = 'Europe/Paris';"
		c.in.expect(t, c.typ, c.want)
	}
}
