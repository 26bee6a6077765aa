package enginetest_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

type purchase struct {
	ID     int64
	Buyer  string
	At     time.Time
	Prices []int64
	Parts  map[string]int64
	Shop   *shop
}

type shop struct {
	Name   string
	Visits int64
	Fees   []int64
}

// measure is the part of a step's function that can have a mistake.
type measure func(purchase) int64

type mistake struct {
	name         string
	wrong, right measure
	// says is what the failure must say about the cause.
	says string
	// sharesMemory says that the function modifies its argument. That is no mistake in an updater, which gets a copy.
	sharesMemory bool
	// prepare, if not nil, declares the steps that come before the function, and returns the function's stream.
	prepare func(purchases) purchases
	// buyers, if not nil, replaces purchasesInput with one batch.
	buyers []string
}

func (m mistake) batches() []enginetest.Input {
	if m.buyers == nil {
		return purchasesInput()
	}
	return purchasesOf(len(m.buyers), m.buyers...)
}

func (m mistake) input(s purchases) purchases {
	if m.prepare == nil {
		return s
	}
	return m.prepare(s)
}

// withAppendingBranch adds a branch that appends to the prices, and keeps them until the end of the batch.
func withAppendingBranch(s purchases) purchases {
	s = engine.Map(s, func(p purchase) purchase {
		p.Prices = slices.Grow(slices.Clone(p.Prices), 1)
		return p
	})
	tipped := engine.Map(s, func(p purchase) purchase { return withPrices(p, append(p.Prices, -1)...) })
	engine.PartitionPersist(tipped, "tipped", func(_ *engine.Batch, all []purchase, kept *engine.KV[int64, int64]) error {
		return kept.Set(all[0].ID, slices.Min(all[0].Prices))
	})
	return s
}

var (
	counter  atomic.Int64
	buyerIDs = struct {
		sync.Mutex
		byName map[string]int64
	}{byName: map[string]int64{}}
)

func cachedID(p purchase) int64 {
	buyerIDs.Lock()
	defer buyerIDs.Unlock()
	if _, ok := buyerIDs.byName[p.Buyer]; !ok {
		buyerIDs.byName[p.Buyer] = int64(len(buyerIDs.byName))
	}
	return buyerIDs.byName[p.Buyer]
}

func oneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}

// finishingOrder returns the indexes of some goroutines in the order in which they finish. They work for long enough
// that a busy machine starts a second thread meanwhile. On one thread the order is fixed, and there is no mistake to find.
func finishingOrder() (order []int64) {
	const n = 8
	done := make(chan int64, n)
	for i := range int64(n) {
		go func() {
			sha256.Sum256(make([]byte, 192<<10))
			done <- i
		}()
	}
	for range n {
		order = append(order, <-done)
	}
	return order
}

// weighted depends on the order of the numbers, also in its lowest bit.
func weighted(numbers []int64) int64 { return int64(sha256.Sum256(fmt.Append(nil, numbers))[0]) }

func dateOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

const month = 30 * 24 * time.Hour

var mistakes = []mistake{
	{
		name:  "today",
		wrong: func(p purchase) int64 { return int64(time.Now().UTC().Year()) + p.ID },
		right: func(p purchase) int64 { return int64(p.At.UTC().Year()) + p.ID },
		says:  "varied: +the clock",
	}, {
		name:  "since",
		wrong: func(p purchase) int64 { return oneIf(time.Since(p.At) > month) },
		right: func(p purchase) int64 { return oneIf(enginetest.Clock.Sub(p.At) > month) },
		says:  "varied: +the clock",
	}, {
		name:  "is_today",
		wrong: func(p purchase) int64 { return oneIf(dateOf(p.At) == dateOf(time.Now())) },
		right: func(p purchase) int64 { return oneIf(dateOf(p.At) == dateOf(enginetest.Clock)) },
		says:  "varied: +the clock",
	}, {
		name:  "zone",
		wrong: func(p purchase) int64 { return int64(time.Unix(p.At.Unix(), 0).YearDay()) },
		right: func(p purchase) int64 { return int64(time.Unix(p.At.Unix(), 0).UTC().YearDay()) },
		says:  "varied: +the local time zone",
	}, {
		name:  "now",
		wrong: func(purchase) int64 { return weighted([]int64{time.Now().UnixNano()}) },
		right: func(p purchase) int64 { return p.At.UnixNano() + oneIf(time.Now().IsZero()) },
		says:  "the clock",
	}, {
		name:  "cache",
		wrong: func(p purchase) int64 { return weighted([]int64{cachedID(p)}) },
		right: func(p purchase) int64 { return int64(p.Buyer[0]) + oneIf(cachedID(p) < 0) },
		says:  "a global variable",
	}, {
		name:  "cache_in_one_batch",
		wrong: cachedID,
		right: func(p purchase) int64 { return int64(p.Buyer[0]) + oneIf(cachedID(p) < 0) },
		says:  "a global variable", buyers: []string{"ann", "bob", "ann"},
	}, {
		name:  "counter",
		wrong: func(purchase) int64 { return weighted([]int64{counter.Add(1)}) },
		right: func(p purchase) int64 { return p.ID + oneIf(counter.Add(1) < 0) },
		says:  "a counter",
	}, {
		name:  "random",
		wrong: func(purchase) int64 { return rand.Int64N(100) },
		right: func(p purchase) int64 { return rand.New(rand.NewPCG(1, uint64(p.ID))).Int64N(100) },
		says:  "random numbers",
	}, {
		name:  "map_order",
		wrong: func(p purchase) int64 { return weighted(slices.Collect(maps.Values(p.Parts))) },
		right: func(p purchase) int64 { return weighted(slices.Sorted(maps.Values(p.Parts))) },
		says:  "the order of a map",
	}, {
		name:  "goroutines",
		wrong: func(purchase) int64 { return weighted(finishingOrder()) },
		right: func(purchase) int64 { return weighted(slices.Sorted(slices.Values(finishingOrder()))) },
		says:  "of goroutines",
	}, {
		name: "sort",
		wrong: func(p purchase) int64 {
			slices.Sort(p.Prices)
			return p.Prices[0]
		},
		right: func(p purchase) int64 { return slices.Sorted(slices.Values(p.Prices))[0] },
		says:  `another branch gets too(?s).*input\.Prices\[0\] is 30, then 10`, sharesMemory: true,
	}, {
		name:  "append",
		wrong: func(p purchase) int64 { return weighted(append(p.Shop.Fees, p.ID)) },
		right: func(p purchase) int64 { return weighted(append(slices.Clip(p.Shop.Fees), p.ID)) },
		says:  "append to a slice of the row", sharesMemory: true,
	}, {
		name:  "append_in_branches",
		wrong: func(p purchase) int64 { return weighted(append(p.Prices, p.ID)) },
		right: func(p purchase) int64 { return weighted(append(slices.Clip(p.Prices), p.ID)) },
		says:  "append to a slice that the branches", sharesMemory: true, prepare: withAppendingBranch,
	}, {
		name: "row",
		wrong: func(p purchase) int64 {
			p.Shop.Visits++
			return p.Shop.Visits
		},
		right: func(p purchase) int64 { return p.Shop.Visits + 1 },
		says:  `a row that was looked up(?s).*input\.Shop\.Visits is 7, then 8`, sharesMemory: true,
	},
}

type purchases = engine.Stream[purchase]

// place is a kind of function. Its name is that of the Go function that declares it.
type place struct {
	name    string
	step    string // a pattern of the step's label
	declare func(s purchases, state string, f measure)
}

var places = []place{
	{"inMap", `map \d+`, inMap},
	{"inFilter", `filter \d+`, inFilter},
	{"inKey", `group by \[key\]`, inKey},
	{"inAggregate", "aggregate result", inAggregate},
	{"inUpdater", "updater result", inUpdater},
}

func idOf(p purchase) int64 { return p.ID }

func inMap(s purchases, state string, f measure) {
	measured := engine.Map(s, func(p purchase) purchase { return purchase{ID: p.ID, Prices: []int64{f(p)}} })
	engine.Latest(measured, state, idOf)
}

func inFilter(s purchases, state string, f measure) {
	even := s.Filter(func(p purchase) bool { return f(p)%2 == 0 })
	engine.Aggregate(engine.GroupBy(even, idOf), state, agg.Count[purchase]("n"))
}

func inKey(s purchases, state string, f measure) {
	engine.Aggregate(engine.GroupBy(s, func(p purchase) int64 { return f(p) }), state, agg.MaxOf("id", idOf))
}

func inAggregate(s purchases, state string, f measure) {
	engine.Aggregate(engine.GroupBy(s, idOf), state, agg.MaxOf("max", func(p purchase) int64 { return f(p) }))
}

func inUpdater(s purchases, state string, f measure) {
	engine.UpdateByKey(engine.GroupBy(s, idOf), state, func(k *engine.Keyed[int64, int64, int64], p purchase) error {
		k.Set(f(p))
		return nil
	})
}

// stages return the stream in which the function runs.
var stages = []struct {
	name  string
	after func(purchases) purchases
}{
	{"source", func(s purchases) purchases { return s }},
	{"call", func(s purchases) purchases {
		ask := func(_ context.Context, ids []int64) (map[int64]bool, error) { return map[int64]bool{ids[0]: true}, nil }
		join := func(p purchase, _ *bool) purchase { return p }
		return engine.Call(s, "asked", func(purchase) int64 { return 0 }, ask, join)
	}},
	{"join", func(s purchases) purchases {
		return engine.Join(s, s, time.Second, idOf, idOf, func(a, b purchase) purchase {
			a.ID += 100 * b.ID
			return a
		})
	}},
}

// purchasesInput has two batches, with times throughout one day.
func purchasesInput() []enginetest.Input {
	return purchasesOf(4, "ann", "bob", "cy", "di", "ed", "flo", "gus", "hal")
}

func purchasesOf(perBatch int, buyers ...string) (batches []enginetest.Input) {
	for i, buyer := range buyers {
		if i%perBatch == 0 {
			batches = append(batches, enginetest.Input{})
		}
		at := enginetest.Clock.Add(time.Duration(3*i-48) * time.Hour).Format(time.RFC3339)
		record := fmt.Sprintf(`{"ID":%d,"Buyer":%q,"At":%q,"Prices":[30,10,20],"Parts":{"a":1,"b":2,"c":3,"d":4,"e":5}}`,
			i+1, buyer, at)
		last := batches[len(batches)-1]
		last["purchases"] = append(last["purchases"], record)
	}
	return batches
}

// shopping returns a pipeline in which declare gets purchases with their shop. Another branch stores the prices.
func shopping(t *testing.T, after func(purchases) purchases, declare func(purchases)) func() *engine.Pipeline {
	path := filepath.Join(t.TempDir(), "shops.jsonl")
	if err := os.WriteFile(path, []byte(`{"Name":"corner","Visits":7,"Fees":[1,2,3]}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return func() *engine.Pipeline {
		p := engine.New("shopping")
		nameOf := func(s shop) string { return s.Name }
		shops := engine.Static(p, "shops", file.Paths(path), codec.StdJSON[shop](), nameOf)
		s := engine.From(p, "purchases", file.Paths("purchases.jsonl"), codec.StdJSON[purchase]())
		s = after(s.EventTime(func(p purchase) time.Time { return p.At }, month))
		s = engine.Lookup(s, shops, func(purchase) string { return "corner" }, func(p purchase, found *shop) purchase {
			p.Shop = found
			return p
		})
		declare(s)
		firstPrice := func(p purchase) int64 { return p.Prices[0] }
		engine.Aggregate(engine.GroupBy(s, idOf), "first_prices", agg.MaxOf("price", firstPrice))
		return p
	}
}

// verdict collects the failures and the logs of a check. Except in a full run, it tries few crashes.
type verdict struct {
	testing.TB
	failures, logs []string
}

func (v *verdict) Errorf(format string, args ...any) {
	v.failures = append(v.failures, fmt.Sprintf(format, args...))
}

func (v *verdict) Logf(format string, args ...any) {
	v.logs = append(v.logs, fmt.Sprintf(format, args...))
}

func (v *verdict) VerifyOptions() scripted.Options {
	if testenv.Full() {
		return scripted.Options{}
	}
	return scripted.Options{Crashes: 3}
}

func verdictOf(t *testing.T, build func() *engine.Pipeline) *verdict {
	return verdictOn(t, build, purchasesInput())
}

func verdictOn(t *testing.T, build func() *engine.Pipeline, batches []enginetest.Input) *verdict {
	v := &verdict{TB: t}
	enginetest.Deterministic(v, build, batches...)
	return v
}

// expectFailure checks that there is one failure, which fits on a screen and matches the patterns.
func (v *verdict) expectFailure(patterns ...string) {
	v.Helper()
	if len(v.failures) != 1 {
		v.TB.Errorf("failures: %q, logs: %q", v.failures, v.logs)
		return
	}
	failure := v.failures[0]
	if lines := strings.Count(failure, "\n") + 1; lines > 16 {
		v.TB.Errorf("the failure has %d lines:\n%s", lines, failure)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(failure) {
			v.TB.Errorf("%s\ndoes not match %s", failure, pattern)
		}
	}
}

func (v *verdict) expectSuccess() {
	v.Helper()
	if len(v.failures)+len(v.logs) > 0 {
		v.TB.Errorf("failures: %s\nlogs: %s", strings.Join(v.failures, "\n"), strings.Join(v.logs, "\n"))
	}
}

func runsOfEachCase() int {
	if testenv.Full() {
		return 20
	}
	return 1
}

// Except in a full run, each pair of a mistake and a place is tried in one stage. The stages take turns, so that every
// mistake and every place still meets each of them.
func TestEachMistakeIsFoundInItsFunction(t *testing.T) {
	chosen := testenv.Share(t, len(stages))
	for i, m := range mistakes {
		for j, at := range places {
			if m.sharesMemory && at.name == "inUpdater" { // see TestCorrectVersionsPass
				continue
			}
			for k, stage := range stages {
				if !chosen(i + j + k) {
					continue
				}
				t.Run(m.name+"-"+at.name+"-"+stage.name, func(t *testing.T) {
					build := shopping(t, stage.after, func(s purchases) { at.declare(m.input(s), "result", m.wrong) })
					for range runsOfEachCase() {
						clear(buyerIDs.byName)
						verdictOn(t, build, m.batches()).expectFailure(
							`step `+at.step+` \(at mistakes_test\.go:\d+\)`,
							`function: +enginetest_test\.`+at.name+`\.func1 \(at mistakes_test\.go:\d+\)`,
							`record: +purchases/purchases-0, offset \d`,
							`difference: +\S.* is \S.*, then \S`,
							m.says,
						)
					}
				})
			}
		}
	}
}

func TestCorrectVersionsPass(t *testing.T) {
	for _, stage := range stages {
		t.Run(stage.name, func(t *testing.T) {
			verdictOf(t, shopping(t, stage.after, func(s purchases) {
				for _, m := range mistakes {
					s := m.input(s)
					for _, at := range places {
						at.declare(s, m.name+"_"+at.name, m.right)
					}
					if m.sharesMemory {
						inUpdater(s, m.name+"_on_a_copy", m.wrong)
					}
				}
			})).expectSuccess()
		})
	}
}
