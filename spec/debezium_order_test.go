package spec_test

import (
	"fmt"
	"strings"
	"testing"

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
		for front, f := range frontEnds(t) {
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
			}
		}
	}
}

func TestDeleteThatLacksTheTablesKey(t *testing.T) {
	p := func() *engine.Pipeline {
		p := engine.New("p")
		events := engine.From(p, "events", file.Paths("events.jsonl"), debezium.JSON[document]())
		engine.Capture(events, "documents", func(d document) string { return d.Owner }, "owner")
		return p
	}
	yaml := parsed(t, strings.Replace(documentsYAML, "key: id", "key: owner", 1))
	for front, build := range map[string]func() *engine.Pipeline{"go": p, "yaml": yaml} {
		for _, owner := range []any{"ann", "", nil} { // the whole row, the filler for NOT NULL, and null
			_, err := enginetest.Try(t, build(), enginetest.Input{"events": {
				changeEvent("c", 1, 1, nil, document{1, "ann", "a"}, ""),
				changeEvent("d", 2, 1, map[string]any{"id": 1, "owner": owner}, nil, ""),
			}})
			want := map[any]string{"ann": "<nil>", "": "has not logged", nil: "REPLICA IDENTITY FULL"}[owner]
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s, owner %#v: %v", front, owner, err)
			}
		}
	}
}
