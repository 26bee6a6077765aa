package yaml_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/notice"
	"github.com/tridentd/tridentd/spec"
)

// stepsOf converts the input of enginetest to that of rerun.
func stepsOf(t *testing.T, pl *plan.Plan, in []enginetest.Input) []scripted.Step {
	steps := make([]scripted.Step, len(in))
	for i, records := range in {
		steps[i].Records = map[batch.Partition][]batch.Record{}
		for name, texts := range records {
			p, err := scripted.ParsePartition(pl, name)
			for _, text := range texts {
				r := batch.Record{Value: []byte(text)}
				if text[0] != '{' {
					r.Value = nil
					err = errors.Join(err, json.Unmarshal([]byte(text[strings.IndexByte(text, '{'):]), &r))
				}
				steps[i].Records[p] = append(steps[i].Records[p], r)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return steps
}

// warningsOf returns the warnings of a run, one in each line.
func warningsOf(t *testing.T, p *engine.Pipeline, in ...enginetest.Input) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	pl, err := p.Plan()
	check(err)
	script, err := scripted.NewScript(pl, "warnings", nil, stepsOf(t, pl, in))
	check(err)
	db, err := scripted.OpenMemory(t.Context(), pl)
	check(err)
	board := notice.New(notice.Config{Plan: pl, Logger: hclog.NewNullLogger(), Now: time.Now, Bounded: true})
	check(errors.Join(script.Input().Run(t.Context(), pl, db, scripted.Circumstances{Procs: 1, Pending: 1, Notices: board}), db.Close()))
	board.Close()
	_, warnings := board.Report()
	return strings.Join(warnings, "\n")
}

// expectWarning checks that a run's warnings contain a text, or that there are none if it is empty.
func expectWarning(t *testing.T, name string, p *engine.Pipeline, want string, records ...string) {
	t.Helper()
	if got := warningsOf(t, p, oneByOne("events", records...)...); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: the warnings are %q, want %q", name, got, want)
	}
}

// tableOfC returns the front ends for a table of change events with the columns id and c.
func tableOfC[T any](t *testing.T, format debezium.Format[rowWithC[T]], settings, yamlType, sqlType string) map[string]*engine.Pipeline {
	inGo := engine.New("p")
	engine.Capture(engine.From(inGo, "events", file.Paths("unused"), format), "rows", func(r rowWithC[T]) int64 { return r.ID }, "id")
	option := ""
	if name, value, ok := strings.Cut(settings, ": "); ok {
		option = fmt.Sprintf(", %s = '%s'", name, value)
	}
	inSQL, err := spec.Parse("p.sql", fmt.Appendf(nil, `CREATE TABLE events (id bigint PRIMARY KEY, c %s)
WITH (connector = 'file', paths = 'unused', format = 'debezium'%s);`, sqlType, option), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := inSQL.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return map[string]*engine.Pipeline{"go": inGo, "sql": engine.Wrap(pl), "yaml": parsed(t, fmt.Sprintf(`
pipeline: p
sources:
  events: {file: {paths: [unused]}, decode: {debezium: {%s}}, types: {id: int, c: %s}}
states:
  rows: {latest: {from: events, key: id}}
`, settings, yamlType))()}
}

type rowWithC[T any] struct {
	ID int64
	C  T
}

// rowEvent is an event from PostgreSQL with a record key.
func rowEvent(op string, lsn int64, before, after, header string) string {
	return changeEvent(op, lsn, 1, json.RawMessage(before), json.RawMessage(after), header)
}

func TestBytesOfChangeEventsInEachMode(t *testing.T) {
	for _, tc := range []struct{ mode, text, want, warning string }{
		{"hex", "deadbeef", "3q2+7w==", ""},
		{"base64-url-safe", "3q2-7w==", "3q2+7w==", ""},
		{"base64", "deadbeef", "deadbeef", ""},
		{"", "3q2+7w==", "3q2+7w==", ""},
		{"", "deadbeef", "deadbeef", "binary.handling.mode=hex"},
	} {
		format, settings := debezium.JSON[rowWithC[[]byte]]().Binary(tc.mode), ""
		if tc.mode != "" {
			settings = "binary: " + tc.mode
		}
		event := rowEvent("c", 1, "null", fmt.Sprintf(`{"id":1,"c":%q}`, tc.text), "")
		for front, p := range tableOfC(t, format, settings, "bytes", "bytea") {
			expectWarning(t, fmt.Sprint(front, tc), p, tc.warning, event)
		}
		var e codec.ChangeEvent[rowWithC[[]byte]]
		typed := withSchema(`"type":"string"`, `"`+tc.text+`"`)
		err := format.New().Decode(&batch.Record{Value: []byte(strings.Replace(typed, `"after":{`, `"after":{"id":1,`, 1))}, &e)
		yaml := decodedEvents(t, "decode: {debezium: {"+settings+"}}, types: {c: bytes}", "c", typed)
		if inGo := base64.StdEncoding.EncodeToString(e.After.Row.C); err != nil || inGo != tc.want || !strings.Contains(yaml, tc.want) {
			t.Errorf("%v: %s in YAML, and %s, %v in Go", tc, yaml, inGo, err)
		}
	}
}

func TestArrayThatMayBeAnUnchangedToastValue(t *testing.T) {
	const whole, nulled, warning = `{"id":1,"c":[1.5]}`, `{"id":1,"c":null}`, "column c: an update"
	for name, tc := range map[string]struct{ event, warning string }{
		"null without an old row":          {rowEvent("u", 2, "null", nulled, ""), warning},
		"a key change without the old row": {rowEvent("d", 2, nulled, "null", "newkey"), warning},
		"null with the whole old row":      {rowEvent("u", 2, whole, nulled, ""), ""},
		"a value without an old row":       {rowEvent("u", 2, "null", whole, ""), ""},
		"a delete without the old row":     {rowEvent("d", 2, nulled, "null", ""), ""},
	} {
		for front, p := range tableOfC(t, debezium.JSON[rowWithC[codec.Null[[]decimal.Decimal]]](), "", "any", "numeric[]") {
			expectWarning(t, name+" in "+front, p, tc.warning, rowEvent("c", 1, "null", whole, ""), tc.event)
		}
	}
}

func TestDeleteWithoutASchemaOrARecordKey(t *testing.T) {
	const insert, remove = `{"op":"c","after":{"id":2,"owner":"bob","body":"b"}}`, `{"op":"d","before":%s}`
	for before, warning := range map[string]string{
		`{"id":1,"owner":"bob","body":null}`:    "may be the column's default",
		`{"id":2,"owner":"bob","body":"b"}`:     "",
		`{"id":null,"owner":"bob","body":null}`: "",
	} {
		for front, f := range byOwner(t, "debezium", debezium.JSON[document]()) {
			expectWarning(t, before+" in "+front, f.build(), warning, insert, fmt.Sprintf(remove, before))
		}
	}
}

// Two rows, each in its own partition, share the key "o" in one transaction. However the partitions interleave, the
// table is right or the run names the remedy.
func TestDeferrableKeyAcrossPartitions(t *testing.T) {
	event := func(op string, id, commit, lsn int) string {
		image := map[string]string{"c": "after", "d": "before"}[op]
		return fmt.Sprintf(`{"schema":{},"payload":{"op":%q,%q:{"id":%d,"owner":"o","body":"x"},"source":{%s}}}`,
			op, image, id, postgresAt(commit, lsn, commit))
	}
	for _, tc := range []struct {
		first, second []string
		want          string
	}{
		{[]string{event("c", 1, 10, 11), event("d", 1, 20, 22)}, []string{event("c", 2, 20, 21)}, "map[2:x]"},
		{[]string{event("c", 1, 10, 11), event("d", 1, 20, 22)}, []string{event("c", 2, 20, 21), event("d", 2, 20, 23)}, "map[]"},
		{[]string{event("c", 1, 10, 11), event("d", 1, 20, 21)}, []string{event("c", 2, 20, 22), event("d", 2, 20, 23)}, "map[]"},
		{[]string{event("c", 1, 10, 11)}, []string{event("c", 2, 20, 21), event("d", 2, 20, 22)}, "map[1:x]"},
	} {
		n := len(tc.first) + len(tc.second)
		for order := range uint(1 << n) {
			if bits.OnesCount(order) != len(tc.second) {
				continue
			}
			var in []enginetest.Input
			rest := [2][]string{tc.first, tc.second}
			for i := range n {
				p := order >> i & 1
				in, rest[p] = append(in, enginetest.Input{fmt.Sprint("events/", p): rest[p][:1]}), rest[p][1:]
			}
			for front, f := range byOwner(t, "debezium", debezium.JSON[document]()) {
				if got := f.bodies(t, in...); got != tc.want && !strings.Contains(warningsOf(t, f.build(), in...), "message.key.columns") {
					t.Errorf("%s, in the order %0*b: %s without a warning, want %s", front, n, order, got, tc.want)
				}
			}
		}
	}
}

func TestMisspeltFieldOfASchemaInARegistry(t *testing.T) {
	const order = `{"type":"record","name":"Order","fields":[{"name":"amount","type":"long"}]}`
	const later = `{"type":"record","name":"Order","fields":[{"name":"amount","type":"long"},{"name":"amont","type":"long"}]}`
	const envelope = `{"type":"record","name":"Envelope","fields":[{"name":"op","type":"string"},{"name":"after","type":` + order + `}]}`
	const misspelt = "source events, field amont: no record has it, so it is null (checked 1 record) (did you mean amount?)"
	server := schematest.New(t)
	record := func(kind, text string, data ...byte) string {
		b := append(schema.AppendID(nil, server.Add(fmt.Sprint("s", len(text)), kind, text)), data...)
		return enginetest.Record(batch.Record{Key: b, Value: b})
	}
	avro, proto := record("AVRO", order, 2), record("PROTOBUF", `syntax = "proto3"; message Order { int64 amount = 1; }`, 0, 8, 1)
	for _, tc := range []struct {
		decode, field, want string
		records             []string
	}{
		{"avro", "amont", misspelt, []string{avro}},
		{"avro", "amount", "", []string{avro}},
		{"avro", "amont", "", []string{avro, record("AVRO", later, 2, 4)}},
		{"avro, decode_key: avro", "_key.amont", "key of " + misspelt, []string{avro}},
		{"protobuf", "amont", misspelt, []string{proto}},
		{"protobuf", "amount", "", []string{proto}},
		{"{debezium: {format: avro, accept_risks: [events_as_rows]}}", "amont", misspelt, []string{record("AVRO", envelope, 2, 'c', 2)}},
		{"{debezium: {format: avro, flattened: true, accept_risks: [events_as_rows]}}", "amont", misspelt, []string{avro}},
		{"{debezium: {accept_risks: [events_as_rows]}}", "amont", misspelt, []string{`{"schema":null,"payload":{"op":"c","after":{"amount":1}}}`}},
		{"debezium", "_op", "", []string{`{"op":"c","after":{"amount":1}}`}},
	} {
		expectWarning(t, tc.decode+", "+tc.field, parsed(t, fmt.Sprintf(`
pipeline: p
connections: {registry: {url: %q}}
sources:
  events: {kafka: {brokers: ["b:9092"], topics: [t]}, decode: %s}
streams:
  n: {from: events, steps: [{aggregate: {n: last(%s)}}]}
`, server.URL, tc.decode, tc.field))(), tc.want, tc.records...)
	}

	registry, err := schema.New(schema.Config{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	type row struct {
		Amont codec.Null[int64]
	}
	type avroRow struct {
		Amont int64 `avro:"amont"`
	}
	plain, changes := engine.New("p"), engine.New("p")
	enginetest.Watch(engine.From(plain, "events", file.Paths("unused"), schema.Avro[avroRow](order).Registry(registry)), "out")
	expectWarning(t, "Avro in Go", plain, misspelt, avro)
	enginetest.Watch(engine.From(changes, "events", file.Paths("unused"), debezium.JSON[row]()), "out")
	expectWarning(t, "Debezium in Go", changes, misspelt, `{"op":"c","after":{"amount":1}}`)
}

func TestRowsThatMaySurviveATruncate(t *testing.T) {
	in := func(table, op string, commit int) string {
		return eventAt(op, 1, "a", postgresAt(commit, commit+1, commit)+`,"table":"`+table+`"`)
	}
	snapshot := eventAt("r", 1, "a", `"sequence":"[\"40\",\"40\"]","lsn":null,"ts_ms":40,"table":"new"`)
	for name, tc := range map[string]struct {
		records []string
		warning string
	}{
		"another name":                  {[]string{in("old", "c", 10), in("new", "t", 20)}, "under an earlier name"},
		"the same name":                 {[]string{in("new", "c", 10), in("new", "t", 20)}, ""},
		"a snapshot of an inserted row": {[]string{in("new", "t", 20), in("new", "c", 30), snapshot}, ""},
	} {
		for front, f := range frontEnds(t) {
			expectWarning(t, name+" in "+front, f.build(), tc.warning, tc.records...)
		}
	}
	for front, f := range frontEnds(t) {
		f.expectStop(t, "a snapshot of an unknown row in "+front, "no event has inserted", in("new", "t", 20), snapshot)
	}
}

func TestAnUpdateMayHideTheChangeOfAnotherKey(t *testing.T) {
	update := eventAt("u", 1, "a", postgresAt(10, 11, 1))
	for front, f := range byOwner(t, "debezium", debezium.JSON[document]()) {
		f.expectStop(t, front, "other_key", update)
	}
	accepting := debezium.JSON[document]().AcceptRisks("other_key")
	for front, f := range byOwner(t, "{debezium: {accept_risks: [other_key]}}", accepting) {
		expectWarning(t, front, f.build(), "not in the records' keys", update)
	}
}
