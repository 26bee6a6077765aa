package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/window"
)

// timeOfWord returns the time of a value of timedWords.
func timeOfWord(word string) time.Time {
	var seconds int64
	if _, err := fmt.Sscan(word[strings.IndexByte(word, '@')+1:], &seconds); err != nil {
		panic(err)
	}
	return time.Unix(seconds, 0)
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runBatch runs one batch of the source "in", and returns the store.
func runBatch(t *testing.T, pl *plan.Plan, values ...string) *pebblestate.DB {
	t.Helper()
	var records []batch.Record
	for _, v := range values {
		records = append(records, batch.Record{Value: []byte(v)})
	}
	script, err := scripted.NewScript(pl, "test", nil, []scripted.Step{{Records: map[batch.Partition][]batch.Record{{Source: "in", Topic: "in"}: records}}, {}})
	mustSucceed(t, err)
	db, err := scripted.OpenMemory(t.Context(), pl)
	mustSucceed(t, err)
	t.Cleanup(func() { mustSucceed(t, db.Close()) })
	mustSucceed(t, script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}))
	return db
}

func snapshotOf(t *testing.T, db *pebblestate.DB) *pebblestate.Snapshot {
	t.Helper()
	snap, err := db.Snapshot()
	mustSucceed(t, err)
	t.Cleanup(func() { mustSucceed(t, snap.Close()) })
	return snap
}

// ageing has the three operators with a retention over a table of words. Each feeds a state of its results.
func ageing(retention time.Duration) *engine.Pipeline {
	p := engine.New("test")
	in := timedWords(p, "in", 0)
	rows := engine.FromTable(engine.Latest(in, "table", initial))
	keep := func(name string, u engine.Updating[string]) {
		engine.AggregateRows(engine.GroupRows(u, initial), name+"_rows", engine.Max("word", func(s string) string { return s }))
	}
	keep("join", engine.MatchRows(rows, rows, initial, initial).Between(timeOfWord, timeOfWord, 0, time.Second, retention).Semi("join"))
	framed := engine.OverRows[int64](engine.GroupRows(rows, initial), "over", engine.Ascending(timeOfWord),
		engine.Frame{Range: time.Second, Retention: retention}, engine.Count[string]("n"))
	keep("over", engine.MapRows(framed, func(f engine.Framed[string, int64]) string { return f.Row }))
	past := engine.Latest(in, "past", initial).History(time.Hour)
	keep("lookup", engine.LookupRowsAsOf(rows, past, "lookup", initial, timeOfWord, retention, func(_ string, found *string) string { return *found }))
	return p
}

func TestChangesBeyondARetentionAreLate(t *testing.T) {
	in := []enginetest.Input{{"in": {"a@10", "b@90", "z@100"}}, {}, {"in": {"a@11", "b@91"}}, enginetest.AdvanceTo(time.Unix(101, 0))}
	r := enginetest.Run(t, ageing(time.Minute), in...)
	for _, name := range []string{"join", "over", "lookup"} {
		want(t, r, name+"_rows", map[string]string{"a": "a@10", "b": "b@91", "z": "z@100"})
		if !slices.ContainsFunc(r.Rejected(), func(late enginetest.Rejected) bool { return late.Step == name }) {
			t.Errorf("%s has rejected nothing: %v", name, r.Rejected())
		}
	}
	r = enginetest.Run(t, ageing(0), in...)
	if len(r.Rejected()) > 0 {
		t.Errorf("without a retention: %v", r.Rejected())
	}
}

func TestRowsAndTheirCopiesEndWithARetention(t *testing.T) {
	pl, err := ageing(time.Minute).Plan()
	mustSucceed(t, err)
	snap := snapshotOf(t, runBatch(t, pl, "a@10", "b@90", "z@100"))
	for name, want := range map[string]int{"over": 2, "lookup": 2, "join_rows.inputs": 2, "over_rows.inputs": 2, "lookup_rows.inputs": 1} {
		got := 0
		for _, err := range snap.Scan(t.Context(), name, nil, nil) {
			mustSucceed(t, err)
			got++
		}
		if got != want {
			t.Errorf("state %s has %d rows, want %d", name, got, want)
		}
	}
}

func TestUpdatingOperatorsAreReadByNameOrSayWhyNot(t *testing.T) {
	p := ageing(time.Minute)
	in := timedWords(p, "other", 0)
	engine.Changes(engine.DedupLast(in, "last", initial), "changes")
	pl, err := p.Plan()
	mustSucceed(t, err)
	snap := snapshotOf(t, runBatch(t, pl, "a@10"))
	for name, want := range map[string]string{"last": "stores only keys", "join": "retention", "over": "retention", "lookup": "is not stored"} {
		var failed error
		for _, failed = range engine.ReadRows[string](t.Context(), p, snap, name) {
			break
		}
		if failed == nil || !strings.Contains(failed.Error(), want) {
			t.Errorf("%s: %v", name, failed)
		}
	}

	p = engine.New("test")
	engine.DedupRows(engine.GroupRows(engine.Inserts(words(p, "in")), initial), "spaced", engine.Ascending(timeOfWord), 10*time.Second)
	pl, err = p.Plan()
	mustSucceed(t, err)
	var got []string
	for word, err := range engine.ReadRows[string](t.Context(), p, snapshotOf(t, runBatch(t, pl, "a@15", "a@9", "a@19", "b@1")), "spaced") {
		mustSucceed(t, err)
		got = append(got, word)
	}
	if !slices.Equal(got, []string{"a@9", "a@19", "b@1"}) {
		t.Errorf("the rows are %v", got)
	}
}

func TestMistakesInTheTimesOfChangingRowsAreNamed(t *testing.T) {
	byTime := engine.Ascending(timeOfWord)
	for want, build := range map[string]func(engine.Updating[string]){
		"call EventTime on each": func(u engine.Updating[string]) {
			engine.MatchRows(u, u, initial, initial).Between(timeOfWord, timeOfWord, 0, 0, time.Hour).Semi("x")
		},
		"pass the lower bound first": func(u engine.Updating[string]) {
			engine.MatchRows(u, u, initial, initial).Between(timeOfWord, timeOfWord, 1, 0, 0).Semi("x")
		},
		"both Between and Expire": func(u engine.Updating[string]) {
			engine.MatchRows(u, u, initial, initial).Between(timeOfWord, timeOfWord, 0, 0, 0).Expire(engine.TTLByBatch(1)).Semi("x")
		},
		"must not be negative": func(u engine.Updating[string]) {
			engine.OverRows[int64](engine.AllRows(u), "x", byTime, engine.Frame{Retention: -1}, engine.Count[string]("n"))
		},
		"begins with Ascending of a time.Time": func(u engine.Updating[string]) {
			engine.OverRows[int64](engine.AllRows(u), "x", engine.Ascending(initial), engine.Frame{Retention: 1}, engine.Count[string]("n"))
		},
		"use only Ascending": func(u engine.Updating[string]) {
			engine.DedupRows(engine.AllRows(u), "x", byTime.Then(engine.Descending(initial)), 1)
		},
		"must be positive": func(u engine.Updating[string]) { engine.DedupRows(engine.AllRows(u), "x", byTime, 0) },
	} {
		p := engine.New("test")
		build(engine.Inserts(words(p, "in")))
		if _, err := p.Plan(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Only an operator that goes by the times of a table's rows keeps a snapshot from advancing the watermark.
func TestASnapshotAdvancesTheWatermarkOfOtherWindows(t *testing.T) {
	type row struct{ ID, At int64 }
	const event = `{"op":"r","source":{"connector":"postgresql","lsn":1},"after":{"id":%d,"at":%[1]d}}`
	timeOf := func(r row) time.Time { return time.Unix(r.At, 0) }
	for _, c := range []struct {
		rowWindows bool
		closed     int
	}{{false, 1}, {true, 0}} {
		p, minutes := engine.New("test"), window.Tumbling(time.Minute)
		events := engine.From(p, "in", nowhere{}, debezium.JSON[row]()).
			EventTime(func(e codec.ChangeEvent[row]) time.Time { return timeOf(e.After.Row) }, 0)
		table := engine.Capture(events, "table", func(r row) int64 { return r.ID }, "id")
		if c.rowWindows {
			engine.AggregateWindows(engine.AllRows(engine.FromTable(table)), "rows", engine.WindowsBy(timeOf, minutes), engine.Count[row]("n"))
		}
		groups := engine.GroupByWindow(events, minutes, func(codec.ChangeEvent[row]) string { return "all" }, "key")
		closed := engine.Closed[int64](engine.Aggregate(groups, "events", agg.Count[codec.ChangeEvent[row]]("n")))
		count(engine.Map(closed, func(r engine.Result[string, int64]) string { return r.Key }), "closed")
		pl, err := p.Plan()
		mustSucceed(t, err)
		snap, got := snapshotOf(t, runBatch(t, pl, fmt.Sprintf(event, 1), fmt.Sprintf(event, 100))), 0
		for _, err := range snap.Scan(t.Context(), "closed", nil, nil) {
			mustSucceed(t, err)
			got++
		}
		if got != c.closed {
			t.Errorf("%+v: %d windows have closed", c, got)
		}
	}
}

// The rate that the orders need comes in the second batch of a snapshot, after a much later one.
func TestLookupsAsOfATimeWaitForASnapshot(t *testing.T) {
	type rate struct {
		ID string
		At int64
	}
	event := func(op, id string, at int) string {
		return fmt.Sprintf(`{"op":%q,"source":{"connector":"postgresql","lsn":1},"after":{"id":%q,"at":%d}}`, op, id, at)
	}
	p := engine.New("test")
	events := engine.From(p, "rates", nowhere{}, debezium.JSON[rate]()).
		EventTime(func(e codec.ChangeEvent[rate]) time.Time { return time.Unix(e.After.Row.At, 0) }, 0)
	rates := engine.Capture(events, "table", func(r rate) string { return r.ID }, "id").History(time.Hour)
	orders, found := timedWords(p, "in", 0), func(_ string, r *rate) string { return fmt.Sprint(r != nil) }
	count(engine.LookupAsOf(orders, rates, "values", initial, found), "by_value")
	count(engine.NewValues(engine.LookupRowsAsOf(engine.Inserts(orders), rates, "rows", initial, timeOfWord, 0, found)), "by_row")
	r := enginetest.Run(t, p, enginetest.Input{"rates": {event("r", "e", 1000)}, "in": {"u@500"}}, enginetest.Input{},
		enginetest.Input{"rates": {event("r", "u", 1), event("c", "z", 1001)}}, enginetest.Input{})
	want(t, r, "by_value", map[string]int64{"true": 1})
	want(t, r, "by_row", map[string]int64{"true": 1})
}

// In a cluster or a large batch, an exchange waits only for its plan.Upstream.
func TestLookupOfRowsWaitsForItsTable(t *testing.T) {
	pl, err := ageing(time.Minute).Plan()
	mustSucceed(t, err)
	lookup := slices.IndexFunc(pl.Exchanges, func(e *plan.Exchange) bool { return e.Name == "lookup" })
	if upstream := pl.Exchanges[lookup].Upstream; upstream != nil {
		t.Errorf("it waits only for the exchanges %v", upstream.Exchanges)
	}
}
