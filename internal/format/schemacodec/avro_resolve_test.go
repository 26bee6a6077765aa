package schemacodec

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// resolved reads a record, which is given in hexadecimal, and returns its row or the error.
func resolved(t *testing.T, writer, reader, record string, paths ...string) string {
	t.Helper()
	w, err := ParseAvroWriter(writer)
	if err != nil {
		t.Fatal(err)
	}
	var as *AvroSchema
	if reader != "" {
		as = mustAvro(t, reader)
	}
	ts := columns(paths...)
	r, err := NewAvroReader(w, as, ts, new(vec.Arena), noText)
	if err != nil {
		return err.Error()
	}
	var b []byte
	if _, err := fmt.Sscanf(record, "%x", &b); err != nil && record != "" {
		t.Fatal(err)
	}
	if err := r.Read(b, 0); err != nil {
		return err.Error()
	}
	return rowText(t, r, b, ts)
}

func TestAvroResolution(t *testing.T) {
	record := func(name, fields string) string {
		return `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`
	}
	one := func(typ string) string { return record("R", `{"name":"f","type":`+typ+`}`) }
	mapOf := func(typ string) string { return `{"type":"map","values":` + typ + `}` }
	const (
		abc     = `{"type":"enum","name":"E","symbols":["A","B","C"]}`
		ac      = `{"type":"enum","name":"E","symbols":["A","C"]}`
		other   = `{"type":"enum","name":"E","symbols":["A","OTHER"],"default":"OTHER"}`
		millis  = `{"type":"long","logicalType":"timestamp-millis"}`
		micros  = `{"type":"long","logicalType":"timestamp-micros"}`
		cents   = `{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`
		tenths  = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":1}`
		refunds = `{"type":"record","name":"Refund","fields":[{"name":"why","type":"string"}]}`
	)
	inner := record("In", `{"name":"a","type":"int","default":1},{"name":"b","type":"int","default":2},`+
		`{"name":"z","type":["string","null"]}`)
	renamed := record("V", `{"name":"now","aliases":["was"],"type":"int"},{"name":"more","type":"int","default":9}`)
	events := "[" + one(`"int"`) + "," + refunds + "]"
	two := func(typ string) string { return record("R", `{"name":"f","type":`+typ+`},{"name":"n","type":"int"}`) }
	twice := func(typ string) string {
		return record("R", `{"name":"a","type":`+record("T", `{"name":"f","type":`+typ+`}`)+`},{"name":"b","type":"T"}`)
	}
	aliased := record("R", `{"name":"g","aliases":["f"],"type":`+millis+`}`)
	filled := record("P", `{"name":"x","type":"double"},{"name":"y","type":["string","null"]}`)
	for _, c := range []struct{ name, writer, reader, record, paths, want string }{
		{
			"a record's default", record("R", ""), record("R", `{"name":"f","type":`+inner+`,"default":{"b":7,"z":"x"}}`),
			"", "f.a f.b f.z", `f.a=1 f.b=7 f.z="x"`,
		},
		{
			"aliases and defaults in a map", one(mapOf(record("V", `{"name":"was","type":"int"}`))), one(mapOf(renamed)),
			"02026b0a00", "f.k.now f.k.more", "f.k.now=5 f.k.more=9",
		},
		{
			"the same map as a whole", one(mapOf(record("V", `{"name":"was","type":"int"}`))), one(mapOf(renamed)),
			"02026b0a00", "f", `f={"k":{"more":9,"now":5}}`,
		},
		{"an enum's default in a map", one(mapOf(abc)), one(mapOf(other)), "02026b0400", "f.k", `f.k="OTHER"`},
		{"an enum's default in a union", one(abc), one(`["null","int",` + other + `]`), "02", "f", `f="OTHER"`},
		{"a symbol that the reader has", one(abc), one(ac), "04", "f", `f="C"`},
		{"a symbol that it lacks", one(abc), one(ac), "02", "f", "no symbol B"},
		{"a branch that the reader has", one(`["boolean","null","int"]`), one(`["null","long"]`), "0406", "f", "f=3"},
		{"a branch that it lacks", one(`["boolean","null","int"]`), one(`["null","long"]`), "0001", "f", "union branch boolean"},
		{"a field that became optional", one(`["null","int"]`), one(`"int"`), "0206", "f", "f=3"},
		{"its null", one(`["null","int"]`), one(`"int"`), "00", "f", "union branch null"},
		{"a long as a double", one(`"long"`), one(`"double"`), "828080808080808001", "f", "f=36028797018963968"},
		{"no match", one(`"string"`), one(`"int"`), "00", "f", "incompatible"},
		{"a finer unit", one(millis), one(micros), "d00f", "f", `f="1970-01-01T00:00:01Z"`},
		{"a coarser unit", one(micros), one(millis), "d00f", "f", `f="1970-01-01T00:00:00.001Z"`},
		{"one that is too coarse", one(micros), one(millis), "02", "f", "cannot be read exactly"},
		{"an unused time", two(micros), two(millis), "0206", "n", "n=3"},
		{"an unused decimal", two(cents), two(tenths), "027906", "n", "n=3"},
		{"an unused symbol", two(abc), two(ac), "0206", "n", "n=3"},
		{"an unused branch", two(`["string",` + filled + `]`), two(filled), "00027806", "n", "n=3"},
		{"a type used in one place", twice(micros), twice(millis), "02d00f", "b.f", `b.f="1970-01-01T00:00:00.001Z"`},
		{"its other place", twice(micros), twice(millis), "02d00f", "a.f", "cannot be read exactly"},
		{"an unused entry", one(mapOf(micros)), one(mapOf(millis)), "04026102026bd00f00", "f.k", `00:00:00.001Z"`},
		{"a time under an alias", one(micros), aliased, "d00f", "g", `g="1970-01-01T00:00:00.001Z"`},
		{"a date as a timestamp", one(`{"type":"int","logicalType":"date"}`), one(millis), "02", "f", `f="1970-01-02T00:00:00Z"`},
		{"the last day", one(`{"type":"int","logicalType":"date"}`), "", "c082e602", "f", `f="9999-12-31T00:00:00Z"`},
		{"another scale", one(cents), one(tenths), "0278", "f", `f="1.2"`},
		{"one that is too small", one(cents), one(tenths), "0279", "f", "1.21 has more"},
		{"a top-level union", events, "", "020278", "f why", `f=null why="x"`},
		{"one of its records", events, one(`"int"`), "0006", "f", "f=3"},
		{"the other one", events, one(`"int"`), "020278", "f", "union branch record Refund"},
		{"a top-level string", `"string"`, "", "0278", "value", `value="x"`},
		{"a field of it", `"string"`, "", "0278", "f", "read it as the field value"},
		{"a hyphen in a namespace", strings.Replace(one(`"int"`), `"R"`, `"my-db.R"`, 1), one(`"int"`), "06", "f", "f=3"},
		{"a writer's invalid default", one(`"int","default":null`), one(`"int"`), "06", "f", "f=3"},
		{"an invalid decimal", one(`{"type":"bytes","logicalType":"decimal","precision":1,"scale":5}`), "", "0278", "f", `f="eA=="`},
		{
			"a reader's invalid default", one(`"int"`),
			record("R", `{"name":"f","type":"int","default":"x"},{"name":"g","type":"int","default":4}`), "06", "f g", "f=3 g=4",
		},
		{"a byte order mark", one(`"int"`), "\ufeff" + strings.ReplaceAll(one(`"int"`), ",", ",\r\n"), "06", "f", "f=3"},
		{
			"a list of records", one(`{"type":"array","items":` + refunds + `}`), "", "040278027900", "f",
			`f=[{"why":"x"},{"why":"y"}]`,
		},
	} {
		if got := resolved(t, c.writer, c.reader, c.record, strings.Fields(c.paths)...); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestGoValuesGetTheWritersUnit(t *testing.T) {
	const schema = `{"type":"record","name":"R","fields":[{"name":"At","type":{"type":"long","logicalType":"timestamp-%s"}}]}`
	r, err := ResolveAvro(mustAvro(t, fmt.Sprintf(schema, "millis")), mustAvro(t, fmt.Sprintf(schema, "micros")))
	if err != nil {
		t.Fatal(err)
	}
	var got struct{ At time.Time }
	if err := r.Decode([]byte{0xd0, 0x0f}, &got); err != nil || got.At.UnixMilli() != 1000 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestGoValuesConvertOnlyTheirFields(t *testing.T) {
	const schema = `{"type":"record","name":"R","fields":[{"name":"Items","type":{"type":"array","items":
{"type":"record","name":"Item","fields":[{"name":"updated","type":%[1]s},{"name":"at","type":%[1]s}]}}}]}`
	in := func(unit string) *AvroSchema {
		return mustAvro(t, fmt.Sprintf(schema, `{"type":"long","logicalType":"timestamp-`+unit+`"}`))
	}
	type stamp struct {
		At time.Time `avro:"at"`
	}
	var got struct{ Items []*struct{ stamp } }
	r, err := ResolveAvroInto(in("micros"), in("millis"), reflect.TypeOf(got))
	if err != nil {
		t.Fatal(err)
	}
	err = r.Decode([]byte{2, 2, 0xd0, 0x0f, 0}, &got, avro.SkipUnknown())
	if err != nil || got.Items[0].At.UnixMilli() != 1 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestSchemaFilesInUTF16(t *testing.T) {
	for _, text := range []string{"\xff\xfe\"\x00i\x00n\x00t\x00\"\x00", "\xfe\xff\x00\"\x00i\x00n\x00t\x00\""} {
		if got := mustAvro(t, text).String(); got != `"int"` {
			t.Errorf("%q is %s", text, got)
		}
	}
}
