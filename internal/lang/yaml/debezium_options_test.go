package yaml_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// note is a row with an event time, in seconds.
type note struct {
	ID   int64  `json:"id"`
	At   int64  `json:"at"`
	Body string `json:"body"`
}

// noteEvent commits at the time of its row. A delete has only the key.
func noteEvent(op string, at, id int64, body, header string) string {
	if op == "d" || op == "t" {
		return changeEvent(op, at*1000, id, map[string]any{"id": id}, nil, header)
	}
	return changeEvent(op, at*1000, id, nil, note{id, at, body}, header)
}

const notesYAML = `
pipeline: p
sources:
  events:
    kafka: {brokers: ["b:9092"], topics: [t]}
    decode: debezium
    types: {id: int, at: timestamp_s, body: string}
    time: {field: at, lateness: 0s}
states:
  notes: {latest: {from: events, key: id, fields: [body], %s}}
streams:
  bodies: {from: notes, steps: [{group_by: [body]}, {aggregate: {n: count()}}]}
`

// notesGo returns the pipeline of notesYAML. option adds to the table.
func notesGo(option func(*engine.Pipeline, engine.Table[int64, note])) func() *engine.Pipeline {
	return func() *engine.Pipeline {
		p := engine.New("p")
		events := engine.From(p, "events", file.Paths("events.jsonl"), debezium.JSON[note]()).
			EventTime(func(e codec.ChangeEvent[note]) (at time.Time) {
				if e.After.Valid { // a delete has no time
					at = time.Unix(e.After.Row.At, 0)
				}
				return at
			}, 0)
		notes := engine.Capture(events, "notes", func(n note) int64 { return n.ID }, "id")
		option(p, notes)
		byBody := engine.GroupRows(engine.FromTable(notes), func(n note) string { return n.Body }, "body")
		engine.AggregateRows(byBody, "bodies", engine.Count[note]("n"))
		return p
	}
}

// expectBodies compares the counts of the table's bodies after each batch.
func expectBodies(t *testing.T, build func() *engine.Pipeline, in []enginetest.Input, want ...string) {
	t.Helper()
	res := enginetest.Run(t, build(), in...)
	for i := range in {
		if got := fmt.Sprint(enginetest.State[string, int64](res.At(batch.Txid(i+1)), "bodies")); got != want[i] {
			t.Errorf("after batch %d: %s, want %s", i+1, got, want[i])
		}
	}
}

func TestTableOfChangeEventsExpiresByEventTime(t *testing.T) {
	in := []enginetest.Input{
		{"events": {noteEvent("c", 10, 1, "a", ""), noteEvent("c", 11, 2, "b", ""), noteEvent("c", 12, 3, "c", "")}},
		{"events": {noteEvent("d", 50, 2, "", "newkey"), noteEvent("c", 50, 4, unavailable, "oldkey"), noteEvent("u", 71, 3, unavailable, "")}},
		{"events": {noteEvent("c", 115, 5, "e", "")}},
		{"events": {noteEvent("c", 10, 1, "a", ""), noteEvent("u", 116, 1, "again", "")}}, // the first is repeated
	}
	for _, build := range []func() *engine.Pipeline{
		parsed(t, fmt.Sprintf(notesYAML, "ttl: 1m")),
		notesGo(func(_ *engine.Pipeline, t engine.Table[int64, note]) { t.TTL(time.Minute) }),
	} {
		expectBodies(t, build, in, "map[a:1 b:1 c:1]", "map[a:1 b:1 c:1]", "map[b:1 c:1 e:1]", "map[again:1 c:1 e:1]")
	}
}

func TestTableOfChangeEventsExpiresByBatchTime(t *testing.T) {
	after := func(d time.Duration, events ...string) enginetest.Input {
		return enginetest.Input{"events": events}.At(enginetest.Clock.Add(d))
	}
	in := []enginetest.Input{
		after(0, noteEvent("r", 1, 1, "a", ""), noteEvent("r", 1, 2, "b", "")),
		after(40*time.Second, noteEvent("u", 2, 2, "c", "")),
		after(70*time.Second, noteEvent("c", 3, 3, "d", "")),
		after(100*time.Second, noteEvent("d", 4, 1, "", "")),
	}
	for _, build := range []func() *engine.Pipeline{
		parsed(t, fmt.Sprintf(notesYAML, "ttl: 1m, ttl_by: batch")),
		notesGo(func(_ *engine.Pipeline, t engine.Table[int64, note]) { t.TTLByBatch(time.Minute) }),
	} {
		expectBodies(t, build, in, "map[a:1 b:1]", "map[a:1 c:1]", "map[c:1 d:1]", "map[d:1]")
	}
}

func TestTableOfChangeEventsRemovesRows(t *testing.T) {
	const odd = `remove: "unix_s(at) % 2 == 1"`
	in := []enginetest.Input{
		{"events": {noteEvent("c", 10, 1, "a", ""), noteEvent("c", 11, 2, "b", ""), noteEvent("c", 13, 3, "c", "")}},
		{"events": {noteEvent("u", 15, 1, unavailable, ""), noteEvent("u", 16, 2, unavailable, "")}},
		{"events": {noteEvent("d", 18, 1, "", "newkey"), noteEvent("c", 18, 4, unavailable, "oldkey")}},
		{"events": {noteEvent("t", 20, 0, "", ""), noteEvent("c", 22, 5, "e", "")}},
	}
	for _, options := range []string{odd, odd + ", ttl: 1h", odd + ", history: 1h"} {
		expectBodies(t, parsed(t, fmt.Sprintf(notesYAML, options)), in, "map[a:1]", "map[b:1]", "map[a:1 b:1]", "map[e:1]")
	}
	isOdd := func(n note) bool { return n.At%2 == 1 }
	for _, option := range []func(*engine.Pipeline, engine.Table[int64, note]){
		func(_ *engine.Pipeline, t engine.Table[int64, note]) { t.Remove(isOdd) },
		func(_ *engine.Pipeline, t engine.Table[int64, note]) { t.TTL(time.Hour).Remove(isOdd) },
		func(_ *engine.Pipeline, t engine.Table[int64, note]) { t.History(time.Hour).Remove(isOdd) },
		func(_ *engine.Pipeline, t engine.Table[int64, note]) { t.Remove(isOdd).History(time.Hour) },
	} {
		expectBodies(t, notesGo(option), in, "map[a:1]", "map[b:1]", "map[a:1 b:1]", "map[e:1]")
	}
	expectBodies(t, parsed(t, fmt.Sprintf(notesYAML, odd+", ttl: 2s")), []enginetest.Input{in[0], {}}, "map[a:1]", "map[]")
	_, err := enginetest.Try(t, parsed(t, fmt.Sprintf(notesYAML, `remove: body == "x"`))(), in...)
	if err == nil || !strings.Contains(err.Error(), "remove reads a column whose unchanged value the event lacks") {
		t.Errorf("a condition on an unchanged value gives %v", err)
	}
}

func TestLatestInGoRemovesRows(t *testing.T) {
	build := func() *engine.Pipeline {
		p := engine.New("p")
		all := engine.From(p, "events", file.Paths("events.jsonl"), codec.JSON[note]())
		notes := engine.Latest(all, "notes", func(n note) int64 { return n.ID }, "id").Remove(func(n note) bool { return n.At < 0 })
		byBody := engine.GroupRows(engine.FromTable(notes), func(n note) string { return n.Body }, "body")
		engine.AggregateRows(byBody, "bodies", engine.Count[note]("n"))
		return p
	}
	in := oneByOne("events", `{"id":1,"at":1,"body":"a"}`, `{"id":1,"at":-1,"body":"b"}`, `{"id":1,"at":1,"body":"c"}`)
	expectBodies(t, build, in, "map[a:1]", "map[]", "map[c:1]")
}

func TestTableOfChangeEventsKeepsAHistory(t *testing.T) {
	text := strings.Replace(fmt.Sprintf(notesYAML, "history: 1h"), "states:", `  reads:
    kafka: {brokers: ["b:9092"], topics: [r]}
    decode: json
    types: {id: int, at: timestamp_s, n: int}
    time: {field: at, lateness: 0s}
states:`, 1) + `  seen:
    from: reads
    steps:
      - lookup: {state: notes, key: id, as: r, as_of: at}
      - filter: r.body != nil
      - set: {body: r.body}
      - group_by: [body]
      - aggregate: {n: sum(n)}
`
	type read struct {
		ID int64 `json:"id"`
		At int64 `json:"at"`
		N  int64 `json:"n"`
	}
	type found struct {
		Body string
		N    int64
	}
	inGo := notesGo(func(p *engine.Pipeline, notes engine.Table[int64, note]) {
		notes.History(time.Hour)
		reads := engine.From(p, "reads", file.Paths("reads.jsonl"), codec.JSON[read]()).
			EventTime(func(r read) time.Time { return time.Unix(r.At, 0) }, 0)
		all := engine.LookupAsOf(reads, notes, "waiting", func(r read) int64 { return r.ID }, func(r read, n *note) found {
			if n == nil {
				return found{}
			}
			return found{n.Body, r.N}
		}).Filter(func(f found) bool { return f.N > 0 })
		engine.Aggregate(engine.GroupBy(all, func(f found) string { return f.Body }, "body"), "seen",
			agg.SumOf("n", func(f found) int64 { return f.N }))
	})
	var reads []string
	for i, r := range [][2]int{{1, 5}, {1, 15}, {1, 25}, {1, 35}, {2, 35}, {2, 45}, {3, 45}, {3, 55}} {
		reads = append(reads, fmt.Sprintf(`{"id":%d,"at":%d,"n":%d}`, r[0], r[1], 1<<i))
	}
	events := []string{
		noteEvent("c", 10, 1, "a", ""), noteEvent("u", 20, 1, "b", ""), noteEvent("c", 10, 1, "a", ""), // repeated
		noteEvent("d", 30, 1, "", "newkey"), noteEvent("c", 30, 2, unavailable, "oldkey"),
		noteEvent("t", 40, 0, "", ""), noteEvent("c", 42, 3, "c", ""), noteEvent("d", 50, 3, "", ""), noteEvent("c", 100, 9, "z", ""),
	}
	for _, build := range []func() *engine.Pipeline{parsed(t, text), inGo} {
		for _, in := range [][]enginetest.Input{oneByOne("events", events...), {{"events": events}}} {
			res := enginetest.Run(t, build(), append(in, enginetest.Input{"reads": reads}, enginetest.Input{})...)
			if got := fmt.Sprint(enginetest.State[string, int64](res, "seen")); got != "map[a:2 b:20 c:64]" {
				t.Errorf("in %d batches: %s", len(in), got)
			}
		}
	}
}
