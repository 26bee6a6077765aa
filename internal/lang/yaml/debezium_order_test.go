package yaml_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// bodies returns the bodies in the table of documents by ID, or the error.
func (f frontEnd) bodies(t *testing.T, in ...enginetest.Input) string {
	t.Helper()
	res, err := enginetest.Try(t, f.build(), in...)
	if err != nil {
		return err.Error()
	}
	bodies := map[int64]string{}
	for id, row := range f.read(res) {
		bodies[id] = row.Body
	}
	return fmt.Sprint(bodies)
}

// eventAt is an event with a whole row, which is the old one in a delete.
func eventAt(op string, id int, body, source string, headers ...batch.Header) string {
	image := "after"
	if op == "d" {
		image = "before"
	}
	return enginetest.Record(batch.Record{
		Key: fmt.Appendf(nil, `{"id":%d}`, id), Headers: headers,
		Value: fmt.Appendf(nil, `{"op":%q,%q:{"id":%d,"owner":"o","body":%q},"source":{%s}}`, op, image, id, body, source),
	})
}

func postgresAt(commit, lsn, time int) string {
	return fmt.Sprintf(`"sequence":"[\"%d\",\"%d\"]","lsn":%[2]d,"txId":%[1]d,"ts_ms":%[3]d`, commit, lsn, time)
}

func binlogAt(file, pos, time int) string {
	return fmt.Sprintf(`"connector":"mysql","file":"bin.%06d","pos":%d,"ts_ms":%d`, file, pos, time)
}

// oneByOne puts each record into a batch of its own.
func oneByOne(partition string, records ...string) (in []enginetest.Input) {
	for _, r := range records {
		in = append(in, enginetest.Input{partition: {r}})
	}
	return in
}

func TestChangeEventsFollowTheCommitOrder(t *testing.T) {
	type inputs = []enginetest.Input
	update, remove := eventAt("u", 22, "a", postgresAt(10, 38821960, 5)), eventAt("d", 22, "a", postgresAt(10, 38822104, 5))
	tombstone, insert := changeEvent("", 0, 22, nil, nil, ""), eventAt("c", 22, "b", postgresAt(38822200, 38822040, 5))
	incremental := func(id, commit, clock int) string {
		return eventAt("r", id, "read", fmt.Sprintf(`"sequence":"[\"%d\",\"%[1]d\"]","lsn":null,"ts_ms":%d`, commit, clock))
	}
	truncate := eventAt("t", 0, "", postgresAt(20, 21, 500))
	waited, during := eventAt("t", 0, "", binlogAt(7, 300, 1000)), eventAt("c", 1, "a", binlogAt(7, 200, 5000))
	for name, tc := range map[string]struct {
		in   inputs
		want string
	}{
		"an insert that has waited for the delete of its key": {oneByOne("events", update, remove, tombstone, insert), "map[22:b]"},
		"and their repetition": {
			oneByOne("events", update, remove, tombstone, insert, update, remove, tombstone), "map[22:b]",
		},
		"a truncate after an incremental snapshot": {oneByOne("events", incremental(1, 10, 900), truncate), "map[]"},
		"which arrives late":                       {inputs{{"events/0": {truncate}}, {"events/1": {incremental(1, 10, 900)}}}, "map[]"},
		"or twice":                                 {oneByOne("events", incremental(1, 10, 900), truncate, incremental(1, 10, 900)), "map[]"},
		"a late truncate before an incremental snapshot": {
			inputs{{"events/1": {incremental(1, 30, 100)}}, {"events/0": {truncate}}}, "map[1:read]",
		},
		"a snapshot of a restored database":      {oneByOne("events", truncate, incremental(1, 3, 900)), "map[1:read]"},
		"a truncate that has waited for a lock":  {inputs{{"events/0": {waited}}, {"events/1": {during}}}, "map[]"},
		"and a repetition of what it waited for": {oneByOne("events", during, waited, during), "map[]"},
		"a truncate that arrives after an insert that a restart repeats with an earlier commit": {
			inputs{
				{"events/1": {eventAt("c", 1, "a", `"sequence":"[\"10\",\"50\"]","lsn":50,"txId":20,"ts_ms":5`)}},
				{"events/0": {eventAt("t", 0, "", postgresAt(20, 40, 5))}},
			},
			"map[1:a]",
		},
		"a binlog that has been reset": {
			inputs{
				{"events/0": {waited, eventAt("c", 1, "a", binlogAt(7, 400, 2000))}},
				{"events/0": {eventAt("u", 1, "b", binlogAt(1, 100, 9000))}},
				{"events/1": {eventAt("c", 2, "c", binlogAt(1, 200, 9000))}},
			},
			"map[1:b 2:c]",
		},
		"an insert and a delete that overtake a truncate": {
			inputs{
				{"events/1": {
					eventAt("c", 1, "old", postgresAt(10, 11, 400)),
					eventAt("c", 1, "new", postgresAt(30, 31, 600)), eventAt("d", 1, "new", postgresAt(30, 32, 600)),
				}},
				{"events/0": {truncate}},
			},
			"map[]",
		},
	} {
		fronts := frontEnds(t)
		if name == "a binlog that has been reset" {
			fronts = frontEndsWith(t, debezium.JSON[document]().AcceptRisks("new_log"), "accept_risks: [new_log]")
		}
		for front, f := range fronts {
			if got := f.bodies(t, tc.in...); got != tc.want {
				t.Errorf("%s in %s: %s, want %s", name, front, got, tc.want)
			}
		}
	}
}

// The events are those of UPDATE t SET id = id + 1. The connector restarts at each of them in turn.
func TestDeferrableKey(t *testing.T) {
	for database, at := range map[string]func(commit, step int) string{
		"PostgreSQL": func(commit, step int) string { return postgresAt(commit, commit+step, commit) },
		"Oracle": func(commit, step int) string {
			return fmt.Sprintf(`"connector":"oracle","commit_scn":"%d","txId":"x%[1]d","txSeq":%d`, commit, step)
		},
		"SQL Server": func(commit, _ int) string {
			return fmt.Sprintf(`"connector":"sqlserver","commit_lsn":"00000001:%08x:0001"`, commit)
		},
	} {
		var loaded, shift []string
		for i, body := range []string{"a", "b", "c"} {
			loaded = append(loaded, eventAt("c", i+1, body, at(10, i+1)))
			shift = append(shift, eventAt("d", i+1, body, at(20, i+1), batch.Header{Key: "__debezium.newkey"}),
				changeEvent("", 0, int64(i+1), nil, nil, "newkey"),
				eventAt("c", i+2, body, at(20, i+1), batch.Header{Key: "__debezium.oldkey"}))
		}
		for front, f := range frontEnds(t) {
			for _, restart := range []int{len(shift), 0, 2, 3, 5, 6} {
				in := []enginetest.Input{{"events": loaded}, {"events": shift[:3]}, {"events": shift[3:]}}
				if restart < len(shift) {
					in = append(in, enginetest.Input{"events": shift[restart:]})
				}
				if got := f.bodies(t, in...); got != "map[2:a 3:b 4:c]" {
					t.Errorf("%s in %s, repeated from %d: %s", database, front, restart, got)
				}
				in = slices.Insert(in, 3, enginetest.Input{}.At(enginetest.Clock.Add(26*time.Hour)))
				if got := f.bodies(t, in...); got != "map[2:a 3:b 4:c]" {
					t.Errorf("%s in %s, repeated from %d a day later: %s", database, front, restart, got)
				}
			}
		}
	}
}

// byOwner returns the front ends for a table whose key is not the primary key.
func byOwner(t *testing.T, decode string, format debezium.Format[document]) map[string]frontEnd {
	inGo := func() *engine.Pipeline {
		p := engine.New("p")
		events := engine.From(p, "events", file.Paths("events.jsonl"), format)
		engine.Capture(events, "documents", func(d document) string { return d.Owner }, "owner")
		return p
	}
	text, _, _ := strings.Cut(documentsYAML, "streams:")
	text = strings.NewReplacer("key: id", "key: owner", "decode: debezium", "decode: "+decode).Replace(text)
	type stored struct {
		Body string
		ID   int64
	}
	return map[string]frontEnd{
		"go":   {inGo, byID(func(d document) document { return d })},
		"yaml": {parsed(t, text), byID(func(s stored) document { return document{ID: s.ID, Body: s.Body} })},
	}
}

// byID reads a table whose key is the owner.
func byID[V any](convert func(V) document) func(*enginetest.Result) map[int64]document {
	return func(r *enginetest.Result) map[int64]document {
		rows := map[int64]document{}
		for _, row := range enginetest.State[string, V](r, "documents") {
			rows[convert(row).ID] = convert(row)
		}
		return rows
	}
}

func TestDeleteThatLacksTheTablesKey(t *testing.T) {
	const refused, deleted = "has not logged", "map[2:b 3:c]"
	const withDefault = `{"schema":{"fields":[{"field":"after","fields":[{"field":"id","type":"int64"},` +
		`{"field":"owner","type":"string","default":"bob"},{"field":"body","type":"string"}]}]},` +
		`"payload":{"op":"d","before":{"id":%d,"owner":%q},"source":{"lsn":9,"ts_ms":9}}}`
	remove := func(id int64, owner, body any) string {
		return changeEvent("d", 9, id, map[string]any{"id": id, "owner": owner, "body": body}, nil, "")
	}
	for name, tc := range map[string]struct{ event, want string }{
		"the whole row":                      {remove(1, "ann", "a"), deleted},
		"the whole row with an empty key":    {remove(3, "", "c"), "map[1:a 2:b]"},
		"null":                               {remove(1, nil, nil), "REPLICA IDENTITY FULL"},
		"a filler that is another row's key": {remove(1, "", nil), refused},
		"a default that is another's key":    {remove(1, "bob", nil), refused},
		"a default that is no row's key":     {remove(1, "nobody", nil), refused},
		"the schema's default":               {fmt.Sprintf(withDefault, 1, "bob"), refused},
		"not the schema's default":           {fmt.Sprintf(withDefault, 1, "ann"), deleted},
	} {
		for front, f := range byOwner(t, "debezium", debezium.JSON[document]()) {
			got := f.bodies(t, enginetest.Input{"events": {
				changeEvent("c", 1, 1, nil, document{1, "ann", "a"}, ""), changeEvent("c", 2, 2, nil, document{2, "bob", "b"}, ""),
				changeEvent("c", 3, 3, nil, document{3, "", "c"}, ""), tc.event,
			}})
			if !strings.Contains(got, tc.want) {
				t.Errorf("%s in %s: %s, want %s", name, front, got, tc.want)
			}
		}
	}
}

func TestDeleteWithTheDefaultOfAnAvroSchema(t *testing.T) {
	const envelope = `{"type":"record","name":"Envelope","fields":[{"name":"op","type":"string"},
		{"name":"before","type":{"type":"record","name":"Value","fields":[{"name":"id","type":"long"},
		  {"name":"body","type":"string"},
		  {"name":"owner","type":{"type":"string","connect.default":"bob"},"default":"bob"}]}},{"name":"after","type":"Value"}]}`
	url, registry, encode := avroWriter(t)
	event := func(op string, id int) string {
		row := map[string]any{"id": id, "owner": "bob", "body": ""}
		return enginetest.Record(batch.Record{Value: encode("t-value", envelope, map[string]any{"op": op, "before": row, "after": row})})
	}
	for front, f := range byOwner(t, "{debezium: {format: avro, registry: {url: '"+url+"'}}}", debezium.Avro[document](registry)) {
		for id, want := range map[int]string{1: "map[]", 7: "has not logged"} {
			if got := f.bodies(t, oneByOne("events", event("c", 1), event("d", id))...); !strings.Contains(got, want) {
				t.Errorf("delete of %d in %s: %s, want %s", id, front, got, want)
			}
		}
	}
}

func TestFlattenedTombstoneThatLacksTheTablesKey(t *testing.T) {
	const row, refused = `{"id":%d,"owner":"o%[1]d","body":"a","__deleted":"%t"}`, "the tombstone lacks the table's key"
	one, two, remove := fmt.Sprintf(row, 1, false), fmt.Sprintf(row, 2, false), fmt.Sprintf(row, 1, true)
	tombstone := func(id int64) string { return changeEvent("", 0, id, nil, nil, "") }
	for front, f := range byOwner(t, "{debezium: {flattened: true}}", debezium.JSON[document]().Flattened()) {
		for i, tc := range []struct {
			records []string
			want    string
		}{
			{[]string{one, tombstone(1)}, refused},
			{[]string{one, two, remove, tombstone(1)}, "map[2:a]"},
			{[]string{one, two, remove, tombstone(1), tombstone(2)}, refused},
			{[]string{one, remove, two, tombstone(2)}, refused},
		} {
			for _, in := range [][]enginetest.Input{oneByOne("events", tc.records...), {{"events": tc.records}}} {
				if got := f.bodies(t, in...); !strings.Contains(got, tc.want) {
					t.Errorf("case %d in %s, in %d batches: %s, want %s", i, front, len(in), got, tc.want)
				}
			}
		}
	}
}

// The insert has waited for the delete of the row that had its key, and its partition is read first.
func TestKeyThatMovesToAnotherPartition(t *testing.T) {
	for front, f := range byOwner(t, "debezium", debezium.JSON[document]()) {
		got := f.bodies(t,
			enginetest.Input{"events/0": {eventAt("c", 1, "a", binlogAt(7, 100, 500))}},
			enginetest.Input{"events/1": {eventAt("c", 2, "b", binlogAt(7, 300, 1000))}},
			enginetest.Input{"events/0": {eventAt("d", 1, "a", binlogAt(7, 200, 5000))}})
		if got != "map[2:b]" {
			t.Errorf("%s: %s", front, got)
		}
	}
}
