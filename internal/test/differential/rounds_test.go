package differential

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/spec"
)

const roundSlots = 4

// call is one round trip between the master and the slots.
type call struct{ slots, frameBytes int }

// changeEvents returns batches in each of which every source updates the same n rows.
func changeEvents(pl *plan.Plan, batches, n int) *scripted.Input {
	steps := make([]scripted.Step, batches)
	for i := range steps {
		steps[i].Records = map[batch.Partition][]batch.Record{}
		for _, s := range pl.Sources {
			p := batch.Partition{Source: s.ID, Topic: s.ID}
			for id := range n {
				row := fmt.Sprintf(`"id":%d,"g":%d,"v":%d,"d":%d.%0*d`, id, (id+i)%50, id*(i+1), id, 1+id%3, i)
				event := fmt.Sprintf(`{%s,"op":"u","after":{%[1]s},"source":{"connector":"postgresql","lsn":%d}}`, row, 1+i*n+id)
				steps[i].Records[p] = append(steps[i].Records[p], batch.Record{Value: []byte(event)})
			}
		}
	}
	return must(scripted.NewScript(pl, "rounds", nil, steps)).Input()
}

// callsOfSecondBatch runs two batches on slots, in each of which every source has n change events. It compares the rows and
// digests with those of one process. The first batch tells the master that no timer is set.
func callsOfSecondBatch(t *testing.T, pl *plan.Plan, n int) (calls []call) {
	t.Helper()
	in, db := changeEvents(pl, 2, n), must(scripted.OpenMemory(t.Context(), pl))
	defer func() { must(0, db.Close()) }()
	must(0, in.Run(t.Context(), pl, db, scripted.Circumstances{Pending: 1}))
	diff, err := in.OnSlots(t.Context(), pl, db, roundSlots, scripted.Circumstances{Pending: 1, OnCall: func(txid batch.Txid, slots, bytes int) {
		if txid == 2 {
			calls = append(calls, call{slots, bytes})
		}
	}})
	if diff != "" || err != nil {
		t.Fatal(diff, err)
	}
	return calls
}

// overTables returns the plan of streams over the Debezium tables a and b.
func overTables(streams string) *plan.Plan {
	return must(must(spec.Parse("rounds.yaml", []byte(`pipeline: rounds
sources:
  a_events: {file: {paths: [a.jsonl]}, decode: debezium, types: {id: int, g: int, v: int, d: decimal}}
  b_events: {file: {paths: [b.jsonl]}, decode: debezium, types: {id: int, g: int, v: int, d: decimal}}
states:
  a: {latest: {from: a_events, key: id}}
  b: {latest: {from: b_events, key: id}}
streams:
  `+streams+"\n"), spec.Options{})).Plan())
}

func TestRoundTripsOfABatch(t *testing.T) {
	const byID, byG = "{group_by: [id]}, {aggregate: {v: sum(v)}}", "{group_by: [g]}, {aggregate: {v: sum(v)}}"
	join := func(on, kind string) string {
		return fmt.Sprintf("{join: {with: b, on: {%s}, kind: %s, unbounded: true, as: r}}", on, kind)
	}
	for streams, want := range map[string]int{
		"x: {from: a, steps: [" + byG + "]}\n  y: {from: b, steps: [" + byG + "]}":                                                 2,
		"x: {from: a, steps: [" + byID + "]}":                                                                                      1,
		"x: {from: a, steps: [{set: {g: id}}, " + byG + "]}":                                                                       1,
		"x: {from: a, steps: [{set: {id: id + 1}}, " + byID + "]}":                                                                 2,
		"x: {from: a, steps: [" + join("id: id", "inner") + ", " + byID + "]}":                                                     1,
		"x: {from: a, steps: [" + join("g: id", "inner") + ", " + byG + "]}":                                                       2,
		"x: {from: a, steps: [" + join("g: id", "inner") + ", " + byID + "]}":                                                      3,
		"x: {from: a, steps: [" + join("v: id", "inner") + ", {set: {g: r.id}}, " + byG + "]}":                                     2,
		"x: {from: a, steps: [" + join("v: id", "left") + ", {set: {g: r.id}}, " + byG + "]}":                                      3,
		"x: {from: a, steps: [{lookup: {state: b, key: g, as: r}}, {set: {g: r.g}}, " + byG + "]}":                                 5, // two for the lookup, and one for the copy after it
		"x: {from: a, steps: [{filter: v < 0}, " + byG + "]}\n  y: {from: x, steps: [{group_by: [v]}, {aggregate: {n: count()}}]}": 2,
	} {
		if got := callsOfSecondBatch(t, overTables(streams), 100); len(got) != want {
			t.Errorf("%s: calls %v, want %d", streams, got, want)
		}
	}
}

func TestRoundGoesToTheSlotsThatHaveInput(t *testing.T) {
	pl := overTables("x: {from: a, steps: [{group_by: [g]}, {aggregate: {v: sum(v)}}]}")
	if got := callsOfSecondBatch(t, pl, 1); got[0].slots != 1 {
		t.Errorf("one key of the tables: calls %v", got)
	}
	if got := callsOfSecondBatch(t, pl, 100); got[0].slots != roundSlots {
		t.Errorf("the tables are not spread over the slots: calls %v", got)
	}
}

type roundRow struct {
	ID, G int
	V     int64
}

// goTables returns the plan of two tables in Go, and of the sums of their updates by a key, or without one.
func goTables(keyed bool) *plan.Plan {
	p := engine.New("rounds")
	for _, name := range []string{"a", "b"} {
		source := gen.New(gen.Config{Partitions: 1, Make: func(*batch.Rand, int32, int64, *batch.Record) {}})
		in := engine.From(p, name, source, codec.JSON[roundRow]())
		rows := engine.Aggregate(engine.GroupBy(in, func(r roundRow) int { return r.ID }, "id"), name+"_rows", agg.Count[roundRow]("n"))
		type counted = engine.Result[int, struct{ N int64 }]
		updates := engine.Updates[struct{ N int64 }](rows)
		if keyed {
			engine.Aggregate(engine.GroupBy(updates, func(r counted) int { return r.Key % 7 }, "g"), name+"_sums", agg.Count[counted]("n"))
		} else {
			engine.AggregateAll(updates, name+"_sums", agg.Count[counted]("n"))
		}
	}
	return must(p.Plan())
}

func TestIndependentExchangesInGoShareARound(t *testing.T) {
	if got := callsOfSecondBatch(t, goTables(true), 100); len(got) != 2 {
		t.Errorf("calls %v, want 2", got)
	}
}

func TestSlotsAddUpGlobalAggregatesThatAreExact(t *testing.T) {
	const fewBytes = roundSlots * 200 // a delta from each of 200 tasks takes several thousand
	total := func(from, values string) *plan.Plan {
		return overTables("x: {from: a, steps: [" + from + "{aggregate: {" + values + "}}]}")
	}
	const events = "{to_events: new_values}, "
	for name, test := range map[string]struct {
		*plan.Plan
		adds bool
	}{
		"retracting sums": {total("", "n: count(), v: sum(v), d: sum(d), m: avg(d)"), true},
		"sums of events":  {total(events, "n: count(), d: sum(d), v: max(v)"), true},
		"Go":              {goTables(false), true},
		"floats":          {total(events, "v: sum(v * 0.1)"), false},
		"order":           {total(events, "v: last(v)"), false},
		"equal decimals":  {total(events, "d: min(d)"), false},
		"retracting max":  {total("", "v: max(v)"), false},
	} {
		calls := callsOfSecondBatch(t, test.Plan, 400)
		slices.Reverse(calls)
		if test.adds != (calls[0].frameBytes < fewBytes) {
			t.Errorf("%s: the last call has %d bytes of frames", name, calls[0].frameBytes)
		}
	}
}
