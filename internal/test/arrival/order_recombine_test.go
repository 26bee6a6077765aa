package arrival

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestRowsOfABusyKeyNeedNotFitInMemory(t *testing.T) {
	observe := func(s events) {
		g := engine.GroupBy(s, account)
		sum := agg.Combine("n", number, func(a, b int64) int64 { return a + b })
		engine.Aggregate(g, "combine", sum)
		engine.Aggregate(g, "combine_event", sum).TTL(1000 * time.Hour)
		engine.Aggregate(g, "combine_batch", sum).TTLByBatch(time.Hour)
		engine.Aggregate(g, "last_event", agg.LastOf("n", number)).TTL(1000 * time.Hour)
		engine.Aggregate(g, "last_batch", agg.LastOf("n", number)).TTLByBatch(time.Hour)
		engine.Latest(s, "latest_event", account).TTL(1000 * time.Hour)
		engine.Latest(s, "latest_batch", account).TTLByBatch(time.Hour)
	}
	steps := backlog(20_000, oneAccount)[:1]
	inLittleMemory := func(pl *plan.Plan) results {
		in := must(scripted.NewScript(pl, "order", nil, steps)).Input()
		got, _ := runOnce(t, pl, in, scripted.Circumstances{Procs: 1, Pending: 1, Spill: 256 << 10, Ceiling: 512 << 10})
		return got
	}
	want := inLittleMemory(compile(observe))
	got := inLittleMemory(compile(func(s events) { observe(relay(s)) }))
	if len(want) != 7 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The events are a second apart in groups of twenty, so the shorter TTL keeps only the last group.
func TestSortedFoldsWithATTLRejectOnlyTheBadValue(t *testing.T) {
	hash := agg.Fold("n", func() int64 { return 0 }, func(h int64, e event) int64 {
		if e.N == 95 {
			panic("not this one")
		}
		return 31*h + e.N
	})
	resultsOf := func(path func(events) events) results {
		p := engine.New("order", engine.OnBadRecord(engine.Skip))
		s := engine.From(p, "events", file.Paths("unused"), codec.JSON[event]())
		g := engine.GroupBy(path(s.EventTime(func(e event) time.Time { return e.At }, time.Second)), account)
		engine.Aggregate(g, "short", hash).TTL(time.Second)
		engine.Aggregate(g, "long", hash).TTL(time.Hour)
		engine.Aggregate(g, "by_batch", hash).TTLByBatch(time.Hour)
		return run(t, must(p.Plan()), backlog(100, threeAccounts)[:1])
	}
	want := resultsOf(func(s events) events { return s.Filter(func(e event) bool { return e.N != 95 }) })
	if got := resultsOf(goPaths["call"]); slices.Equal(want["short"], want["long"]) || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSortedCombineRejectsOnlyTheBadValue(t *testing.T) {
	digits := agg.Combine("n", func(e event) string { return string(rune('0' + e.N)) }, func(a, b string) string {
		if b == "3" {
			panic("not this one")
		}
		return a + b
	})
	p := engine.New("order", engine.OnBadRecord(engine.Skip))
	g := engine.GroupBy(goPaths["call"](engine.From(p, "events", file.Paths("unused"), codec.JSON[event]())), account)
	engine.Aggregate(g, "kept", digits)
	engine.Aggregate(g, "expiring", digits).TTLByBatch(time.Hour)
	pl := must(p.Plan())
	in := must(scripted.NewScript(pl, "order", nil, backlog(6, oneAccount)[:1])).Input()
	got, _ := runOnce(t, pl, in, scripted.Circumstances{Procs: 1, Pending: 1})
	if want := (results{"kept": {`[0,"01245"]`}, "expiring": {`[0,"01245"]`}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
