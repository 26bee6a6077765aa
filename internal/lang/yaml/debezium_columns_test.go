package yaml_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// withColumns returns a struct's schema with an id and some columns of text, and a row that has their names as values.
func withColumns(columns ...string) (fields, row string) {
	fields, row = `{"type":"int64","field":"id"}`, `"id":1`
	for _, name := range columns {
		fields += fmt.Sprintf(`,{"type":"string","field":%q}`, name)
		row += fmt.Sprintf(`,%q:%[1]q`, name)
	}
	return `"type":"struct","fields":[` + fields + "]", "{" + row + "}"
}

// updateWith returns an event with a schema.
func updateWith(table string, lsn int, columns ...string) string {
	fields, row := withColumns(columns...)
	return fmt.Sprintf(`{"schema":{"type":"struct","fields":[{"field":"after",%s}]},"payload":{"op":"u","after":%s,`+
		`"source":{"table":%q,"lsn":%d,"ts_ms":%[4]d}}}`, fields, row, table, lsn)
}

// flatWith returns a flattened event with a schema, and without a position.
func flatWith(columns ...string) string {
	fields, row := withColumns(columns...)
	return fmt.Sprintf(`{"schema":{%s},"payload":%s}`, fields, row)
}

type bodyRow struct {
	ID   int64              `json:"id"`
	Body codec.Null[string] `json:"body"`
}

// countingBodies returns a pipeline in each front end that counts a stream of events by their bodies.
func countingBodies(t *testing.T, settings string, format debezium.Format[bodyRow]) map[string]*engine.Pipeline {
	inGo := engine.New("p")
	events := engine.From(inGo, "events", file.Paths("events.jsonl"), format)
	byBody := engine.GroupBy(events, func(e codec.ChangeEvent[bodyRow]) string { return e.After.Row.Body.V }, "body")
	engine.Aggregate(byBody, "bodies", agg.Count[codec.ChangeEvent[bodyRow]]("n"))
	return map[string]*engine.Pipeline{"Go": inGo, "YAML": parsed(t, `
pipeline: p
sources:
  events: {kafka: {brokers: ["b:9092"], topics: [t]}, decode: {debezium: {accept_risks: [events_as_rows]`+settings+`}}, types: {body: string}}
streams:
  bodies: {from: events, steps: [{set: {b: 'body ?? ""'}}, {group_by: [b]}, {aggregate: {n: count()}}]}
`)()}
}

func TestWhichEventsHaveLostAColumn(t *testing.T) {
	type inputs = []enginetest.Input
	has := func(lsn int) string { return updateWith("t", lsn, "body") }
	lacks := func(lsn int) string { return updateWith("t", lsn) }
	deletes := strings.NewReplacer(`"op":"u","after"`, `"op":"d","before"`).Replace
	for name, c := range map[string]struct {
		in        inputs
		flattened bool
		lost      bool
	}{
		"in one batch":            {in: inputs{{"events": {has(1), has(2), lacks(3)}}}, lost: true},
		"in another partition":    {in: inputs{{"events/0": {has(1)}}, {"events/1": {lacks(2)}}}, lost: true},
		"in an earlier partition": {in: inputs{{"events/0": {lacks(2)}, "events/1": {has(1)}}}, lost: true},
		"after it was added":      {in: oneByOne("events", lacks(1), has(2), lacks(3)), lost: true},
		"in a delete":             {in: oneByOne("events", has(1), deletes(lacks(2))), lost: true},
		"not in a delete":         {in: oneByOne("events", has(1), deletes(has(2)))},
		"before it was added":     {in: oneByOne("events", lacks(1), has(2))},
		"repeated":                {in: oneByOne("events", lacks(1), has(2), lacks(1), has(2))},
		"in a lagging partition":  {in: inputs{{"events/0": {has(2)}}, {"events/1": {lacks(1)}}}},
		"of another table":        {in: oneByOne("events", has(1), updateWith("other", 2), has(3))},
		"flattened":               {in: oneByOne("events", flatWith("body"), flatWith()), flattened: true, lost: true},
		"flattened, unordered":    {in: inputs{{"events/0": {flatWith("body")}}, {"events/1": {flatWith()}}}, flattened: true},
		"flattened from MongoDB":  {in: oneByOne("events", flatWith("_id", "body"), flatWith("_id")), flattened: true},
	} {
		settings, format := "", debezium.JSON[bodyRow]()
		if c.flattened {
			settings, format = ", flattened: true", format.Flattened()
		}
		for front, p := range countingBodies(t, settings, format) {
			_, err := enginetest.Try(t, p, c.in...)
			stopped := batch.CodeOf(err) == batch.CodeColumnMissing && strings.Contains(err.Error(), "column body")
			if stopped != c.lost || err != nil && !stopped {
				t.Errorf("%s in %s: %v", name, front, err)
			}
		}
	}
}

func TestDeclaredChangesOfColumns(t *testing.T) {
	in := oneByOne("events", updateWith("t", 1, "text", "body"), updateWith("t", 2, "content", "text"),
		updateWith("t", 3, "content"), updateWith("t", 4))
	format := debezium.JSON[bodyRow]().Renamed("body", "text").Renamed("body", "content").Dropped("body")
	for front, p := range countingBodies(t, ", renamed: {body: [text, content]}, dropped: [body]", format) {
		got := fmt.Sprint(enginetest.State[string, int64](enginetest.Run(t, p, in...), "bodies"))
		if want := "map[:1 body:1 content:1 text:1]"; got != want {
			t.Errorf("in %s: %s, want %s", front, got, want)
		}
	}
}

// A task saves the reports that it remembers from earlier batches, which differ with the schedule and with crashes.
func TestColumnsOfEventsAreNotedDeterministically(t *testing.T) {
	in := []enginetest.Input{
		{"events/0": {updateWith("t", 5, "body")}, "events/1": {updateWith("t", 1)}},
		{"events/0": {updateWith("t", 6, "body"), updateWith("t", 4, "body")}, "events/1": {updateWith("t", 2)}},
		{"events/0": {updateWith("t", 7, "body")}, "events/1": {updateWith("t", 3, "body"), updateWith("t", 8, "body")}},
	}
	enginetest.Deterministic(t, func() *engine.Pipeline { return countingBodies(t, "", debezium.JSON[bodyRow]())["Go"] }, in...)
}
