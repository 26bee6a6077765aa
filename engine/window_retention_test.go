package engine_test

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

func TestTheDefaultRetentionDependsOnTheReaders(t *testing.T) {
	t.Parallel()
	type result = engine.Result[string, int64]
	p := engine.New("p")
	brokers := kafka.New("127.0.0.1:9092")
	days := func(s engine.Stream[string], opts ...engine.WindowOption) engine.Grouped[string, string] {
		return engine.GroupByWindow(s, window.Tumbling(24*time.Hour).ByBatchTime(), func(v string) string { return v }, "k", opts...)
	}
	words := engine.From(p, "words", brokers.Topics("words"), codec.String())
	shared := days(words)
	closed := func(name string) engine.Stream[result] {
		return engine.Closed[int64](engine.Aggregate(shared, name, agg.Count[string]("n")))
	}
	key := func(r result) string { return r.Key }
	closed("alone")
	engine.AggregateAll(engine.Map(closed("mapped"), key), "all", agg.Count[string]("n"))
	engine.AggregateAll(closed("filtered").Filter(func(r result) bool { return r.Value > 1 }), "some", agg.Count[result]("n"))
	engine.Aggregate(days(words, engine.Retention(time.Hour)), "limited", agg.Count[string]("n"))
	compiled, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]time.Duration{
		"alone": plan.UnlimitedRetention, "filtered": plan.UnlimitedRetention, "mapped": engine.DefaultRetention, "limited": time.Hour,
	} {
		if got := time.Duration(compiled.Written(name).Window.Retention); got != want {
			t.Errorf("state %s keeps its windows for %s, want %s", name, got, want)
		}
	}
}
