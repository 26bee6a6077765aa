package arrival

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/window"
)

type events = engine.Stream[event]

func number(e event) int64  { return e.N }
func account(e event) int64 { return e.Account }
func isEven(e event) bool   { return e.N%2 == 0 }
func isOdd(e event) bool    { return !isEven(e) }

func compile(build func(events)) *plan.Plan {
	p := engine.New("order")
	in := engine.From(p, "events", file.Paths("unused"), codec.JSON[event]())
	build(in.EventTime(func(e event) time.Time { return e.At }, time.Second))
	return must(p.Plan())
}

// target writes the numbers of events, with their accounts as keys if keyed is set.
type target struct {
	keyed bool
	to    sink.Sink
}

func (target) Describe() string { return "numbers" }

func (t target) Encode(e event, r *sink.Record) error {
	if t.keyed {
		r.Key = fmt.Append(nil, e.Account)
	}
	r.Value = fmt.Append(nil, e.N)
	return nil
}

func (t target) Open(string, string, emitter.Env) (sink.Sink, error) { return t.to, nil }

func call(s events) events {
	ask := func(context.Context, []int64) (map[int64]bool, error) { return map[int64]bool{}, nil }
	return engine.Call(s, "risk", number, ask, func(e event, _ *bool) event { return e })
}

func relay(s events) events {
	_, out := engine.UpdateByKey(engine.GroupBy(s, number), "relay", func(k *engine.Keyed[int64, bool, event], e event) error {
		k.Emit(e)
		return nil
	})
	return out
}

// evenThrough sends only the even events through a step.
func evenThrough(step func(events) events) func(events) events {
	return func(s events) events { return engine.Merge(step(s.Filter(isEven)), s.Filter(isOdd)) }
}

// goPaths leave the events as they are.
var goPaths = map[string]func(events) events{
	"call":    evenThrough(call),
	"dedup":   evenThrough(func(s events) events { return engine.Dedup(s, "once", number) }),
	"updater": relay,
	"lookup": evenThrough(func(s events) events {
		return engine.Lookup(s, engine.Latest(s, "known", account), account, func(e event, _ *event) event { return e })
	}),
	"shuffle": func(s events) events { return s.Shuffle(7) },
	"chain":   func(s events) events { return engine.Dedup(relay(evenThrough(call)(s).Shuffle(3)), "once", number) },
}

// Each of 100 accounts has a deposit, and then a withdrawal of the same amount.
func TestCoveredWithdrawalsAreAccepted(t *testing.T) {
	book := func(k *engine.Keyed[int64, bool, event], e event) error {
		if covered, _ := k.Value(); isOdd(e) && !covered {
			k.Emit(e)
		}
		k.Set(isEven(e))
		return nil
	}
	for name, path := range goPaths {
		t.Run(name, func(t *testing.T) {
			pl := compile(func(s events) {
				_, declined := engine.UpdateByKey(engine.GroupBy(path(s), account), "out", book)
				engine.To(declined, "declined", target{})
			})
			steps := backlog(200, func(n int) int { return n / 2 })
			if got := run(t, pl, steps); len(got["declined/"]) != 0 || len(got["out"]) != 100 {
				t.Errorf("%d accounts have declined %v", len(got["out"]), got["declined/"])
			}
		})
	}
}

func TestOperatorsInGo(t *testing.T) {
	observe := func(s events) {
		g := engine.GroupBy(s, account)
		list := agg.CollectOf("n", number)
		engine.Aggregate(g, "out_collect", list)
		engine.Aggregate(g, "out_first", agg.FirstOf("n", number))
		engine.Aggregate(g, "out_last", agg.LastOf("n", number))
		engine.Aggregate(g, "out_event_ttl", list).TTL(1000 * time.Hour)
		engine.Aggregate(g, "out_batch_ttl", list).TTLByBatch(time.Hour)
		engine.Aggregate(g, "out_fold", agg.Fold("n", func() int64 { return 0 }, func(h int64, e event) int64 { return 31*h + e.N }))
		text := func(e event) string { return fmt.Sprint(e.N, " ") }
		engine.Aggregate(g, "out_combine", agg.Combine("n", text, func(a, b string) string { return a + b }))
		engine.Aggregate(engine.GroupByWindow(s, window.Sliding(4*time.Second, 2*time.Second), account, "account"), "out_sliding", list)
		engine.Aggregate(engine.GroupByWindow(s, window.Count(7), account, "account"), "out_count", agg.SumOf("n", number))
		engine.Latest(s, "out_latest", account)
		engine.Latest(engine.Dedup(s, "first", account), "out_dedup", account)
		previous := engine.Over[*int64](g, "previous", engine.Frame{}, engine.Lag("n", 1, number))
		engine.Latest(previous, "lagged", func(f engine.Framed[event, *int64]) int64 { return f.Row.N })
		engine.To(s, "sink", target{keyed: true})
	}
	for name, path := range goPaths {
		t.Run(name, func(t *testing.T) {
			checkPath(t, compile(func(s events) { observe(path(s)) }), compile(observe), 15)
		})
	}
}

func TestRowsOfOneRecordGoByBranchAndThenByEmission(t *testing.T) {
	pl := compile(func(s events) {
		pair := func(first int64) events {
			return engine.FlatMap(s, func(e event) []event { return []event{{N: 6*e.N + first}, {N: 6*e.N + first + 1}} })
		}
		engine.To(engine.Merge(relay(pair(0)), pair(2), call(pair(4))), "sink", target{keyed: true})
	})
	checkSequence(t, run(t, pl, backlog(100, threeAccounts))["sink/0"], "%d", 600)
}

func checkSequence(t *testing.T, got []string, format string, n int) {
	t.Helper()
	var want []string
	for i := range n {
		want = append(want, fmt.Sprintf(format, i))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want the first %d numbers", got, n)
	}
}

func TestSinkWithoutKeysKeepsTheOrderOfBranches(t *testing.T) {
	pl := compile(func(s events) { engine.To(goPaths["call"](s), "sink", target{}) })
	checkSequence(t, run(t, pl, backlog(100, threeAccounts))["sink/"], "%d", 100)
}

func TestPlansThatNeedNoOrderDoNotSort(t *testing.T) {
	for name, build := range map[string]func(events){
		"a single path":        func(s events) { engine.Latest(engine.Dedup(call(s), "once", number), "out", account) },
		"branches in one task": func(s events) { engine.Latest(engine.Merge(s.Filter(isEven), s), "out", account) },
		"a count":              func(s events) { engine.AggregateAll(goPaths["call"](s), "out", agg.Count[event]("n")) },
		"shuffled files":       func(s events) { engine.To(relay(s), "out", filesink.JSON[event]("unused")) },
	} {
		if sortsAny(compile(build)) {
			t.Errorf("%s: the plan sorts", name)
		}
	}
}

// All events have one key, so a quadratic merge would show.
func BenchmarkCollect(b *testing.B) {
	pl := compile(func(s events) { engine.AggregateAll(goPaths["lookup"](s), "list", agg.CollectOf("n", number)) })
	in := must(scripted.NewScript(pl, "order", nil, backlog(200_000, threeAccounts))).Input()
	for b.Loop() {
		runOnce(b, pl, in, scripted.Circumstances{Procs: 1, Pending: 1})
	}
}
