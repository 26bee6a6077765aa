package calling

import (
	"context"
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
)

type priceList struct{ Prices map[int64]int64 }

// pricing gives each number the price list of its key. Key 0 has none.
func pricing[R any](p *engine.Pipeline, count, entries int64, join func(int64, *priceList) R, options ...engine.CallOption) engine.Stream[R] {
	ask := func(_ context.Context, keys []int64) (map[int64]priceList, error) {
		lists := map[int64]priceList{}
		for _, key := range keys {
			lists[key] = priceList{map[int64]int64{}}
			for item := range entries {
				lists[key].Prices[item] = 100*key + item
			}
		}
		delete(lists, 0)
		return lists, nil
	}
	return engine.Call(numbers(p, count), "prices", modulo7, ask, join, options...)
}

func price(n int64, list *priceList) scored {
	if list == nil {
		return scored{n, -1}
	}
	return scored{n, list.Prices[n%3]}
}

func TestSharedAnswersGiveTheSameResults(t *testing.T) {
	want := map[int64]int64{}
	for n := range int64(60) {
		want[n] = 100*(n%7) + n%3
		if n%7 == 0 {
			want[n] = -1
		}
	}
	for _, name := range []string{"alone", "cluster"} {
		t.Run(name, func(t *testing.T) {
			p := engine.New("test", append(deployments[name](t), inThreeBatches)...)
			keep(pricing(p, 60, 20, price, engine.ShareAnswers()), "paid")
			expect(t, "prices", run(t, p, in(t.TempDir()), "paid"), want)
		})
	}
}

// The service gives other answers in each batch.
func TestSharedAnswersReplayWithoutTheOption(t *testing.T) {
	build := func(ask askFunc, options ...engine.CallOption) *engine.Pipeline {
		p := engine.New("test", inThreeBatches)
		keep(engine.Call(numbers(p, 60), "risk", modulo7, ask, score, options...), "serials")
		return p
	}
	dir := t.TempDir()
	run(t, build(new(service).ask, engine.ShareAnswers()), in(dir), "serials")
	verify(t, build(stopped), dir)
}

func surcharge(n int64, list *priceList) scored {
	if list != nil {
		list.Prices[n%3]++
	}
	return price(n, list)
}

func TestModifyingASharedAnswerStopsThePipeline(t *testing.T) {
	build := func(options ...engine.CallOption) *engine.Pipeline {
		p := engine.New("test")
		keep(pricing(p, 60, 3, surcharge, options...), "paid")
		return p
	}
	dir := t.TempDir()
	expectError(t, try(t, build(engine.ShareAnswers()), dir), batch.CodeUserError, "has modified the shared answer")
	expect(t, "a price without the option", run(t, build(), in(dir), "paid")[43], 102)
}

// persisting passes the results of a call to a PartitionPersist, which keeps their prices.
func persisting[R any](join func(int64, *priceList) R, priceOf func(R) scored, options ...engine.CallOption) *engine.Pipeline {
	p := engine.New("test")
	engine.PartitionPersist(pricing(p, 60, 3, join, options...), "paid", func(_ *engine.Batch, all []R, paid *engine.KV[int64, int64]) error {
		for _, r := range all {
			s := priceOf(r)
			if err := paid.Set(s.N, s.Serial); err != nil {
				return err
			}
		}
		return nil
	})
	return p
}

func TestPartitionPersistCannotModifyASharedAnswer(t *testing.T) {
	type listed struct {
		N    int64
		List *priceList
	}
	attach := func(n int64, list *priceList) listed { return listed{n, list} }
	charge := func(l listed) scored { return surcharge(l.N, l.List) }
	err := persisting(attach, charge, engine.ShareAnswers()).Validate()
	expectError(t, err, batch.CodeConfiguration, "could modify a shared answer of call prices")

	expect(t, "without the option", run(t, persisting(attach, charge), in(t.TempDir()), "paid")[43], 102)
	flat := persisting(price, func(s scored) scored { return s }, engine.ShareAnswers())
	expect(t, "without pointers", run(t, flat, in(t.TempDir()), "paid")[43], 101)
}

func BenchmarkLargeAnswers(b *testing.B) {
	for _, entries := range []int64{3, 1000} {
		for _, options := range [][]engine.CallOption{nil, {engine.ShareAnswers()}} {
			b.Run(fmt.Sprintf("entries=%d/shared=%t", entries, options != nil), func(b *testing.B) {
				for b.Loop() {
					p := engine.New("test")
					byKey := engine.GroupBy(pricing(p, 50_000, entries, price, options...), func(s scored) int64 { return s.N % 7 })
					engine.Aggregate(byKey, "paid", agg.SumOf("price", func(s scored) int64 { return s.Serial }))
					must(0, try(b, p, b.TempDir()))
				}
			})
		}
	}
}
