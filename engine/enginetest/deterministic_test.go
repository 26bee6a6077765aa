package enginetest_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/retest"
)

func inSource(t *testing.T, declare func(purchases)) func() *engine.Pipeline {
	return shopping(t, stages[0].after, declare)
}

func store(s purchases) { engine.Latest(s, "stored", idOf) }

func withPrices(p purchase, prices ...int64) purchase { return purchase{ID: p.ID, Prices: prices} }

func atRandom(p purchase) purchase { return withPrices(p, rand.Int64()) }

type keyedNumber = engine.Keyed[int64, int64, int64]

func TestOtherFunctionsAreNamed(t *testing.T) {
	type sums struct{ Cents agg.Sum[int64] }
	seen := engine.NewKeyedMap[string, int64]("seen")
	for name, c := range map[string]struct {
		declare func(purchases)
		says    []string
	}{
		"fields": {func(s purchases) {
			add := func(a *sums, _ purchase) { a.Cents.Add(rand.Int64N(1e9)) }
			engine.Aggregate(engine.GroupBy(s, idOf), "sums", agg.Fields(add))
		}, []string{"step aggregate sums", `state\["cents"\] is`, "record:"}},
		"fold": {func(s purchases) {
			add := func(sum int64, _ purchase) int64 { return sum + rand.Int64N(1e9) }
			engine.Aggregate(engine.GroupBy(s, idOf), "sums", agg.Fold("sum", func() int64 { return 0 }, add))
		}, []string{"step aggregate sums", "record:"}},
		"after a dedup, far into a long text": {func(s purchases) {
			store(engine.Map(engine.Dedup(s, "once", idOf), func(p purchase) purchase {
				p.Buyer = strings.Repeat("x", 500) + strings.Join(slices.Collect(maps.Keys(p.Parts)), "")
				return p
			}).Name("describe"))
		}, []string{"step describe", `result\.Buyer is …x+[a-e]{5}", then …x+[a-e]{5}"`, "differ only in order"}},
		"a record that waits": {func(s purchases) {
			stamped := engine.Map(s, atRandom)
			ignore := func(*keyedNumber, purchase) error { return nil }
			engine.UpdateInTimeOrder(engine.GroupBy(stamped, idOf), "waiting", ignore)
		}, []string{`step map \d`, `result\.Prices\[0\] is`}},
		"join": {func(s purchases) {
			store(engine.Join(s, s, time.Second, idOf, idOf, func(a, _ purchase) purchase { return atRandom(a) }))
		}, []string{`step join \d`, "record:"}},
		"each": {func(s purchases) {
			store(engine.Each(s, func(_ *engine.Batch, p purchase, emit func(purchase)) { emit(atRandom(p)) }))
		}, []string{`step each \d`, `emitted\[0\]\.Prices\[0\] is`}},
		"updating rows": {func(s purchases) {
			store(engine.NewValues(engine.MapRows(engine.Inserts(s), atRandom)))
		}, []string{`step map \d`, `result\.Prices\[0\] is`}},
		"keyed map": {func(s purchases) {
			table, _ := engine.UpdateByKey(engine.GroupBy(s, idOf), "buyers", func(k *keyedNumber, p purchase) error {
				seen.Of(k).Set(p.Buyer, rand.Int64())
				return nil
			})
			table.Maps(seen)
		}, []string{"step updater buyers", `state\.Entries\["seen `}},
		"timer": {func(s purchases) {
			set := func(k *keyedNumber, _ purchase) error {
				k.SetTimer(k.BatchTime())
				return nil
			}
			fire := func(k *keyedNumber, _ time.Time) error {
				k.Set(rand.Int64())
				return nil
			}
			engine.UpdateByKey(engine.GroupBy(s, idOf), "timed", set, engine.OnTimerByBatch(fire))
		}, []string{"step updater timed", "its timer handler", `state\.Value is`}},
		"append to a captured slice": {func(s purchases) {
			fees := make([]int64, 1, 8)
			store(engine.Map(s, func(p purchase) purchase { return withPrices(p, append(fees, p.ID)...) }))
		}, []string{"overwrites the result", `previous result\.Prices\[1\] is 1, then 2`, "offset 1"}},
		"a persist keeps what a later branch sorts": {func(s purchases) {
			s = engine.Map(s, func(p purchase) purchase { return withPrices(p, 3, 1, 2) })
			keep := func(_ *engine.Batch, all []purchase, kept *engine.KV[int64, int64]) error {
				return kept.Set(all[0].ID, all[0].Prices[0])
			}
			engine.PartitionPersist(s, "kept", keep)
			store(engine.Map(s, sortPrices))
		}, []string{"another branch gets too", `enginetest_test\.sortPrices \(at deterministic_test\.go:`}},
		"a branch sorts an unexported field": {func(s purchases) {
			baskets := engine.Map(s, basketOf)
			store(engine.Map(baskets, sortBasket))
			engine.Latest(engine.Map(baskets, purchaseOf), "unsorted", idOf)
		}, []string{"another branch gets too", `enginetest_test\.sortBasket `, `input\.prices\[0\] is 3, then 1`}},
		"a branch sorts a promoted field": {func(s purchases) {
			type box struct{ purchase }
			boxed := engine.Map(s, func(p purchase) *box { return &box{withPrices(p, 3, 1, 2)} })
			store(engine.Map(boxed, func(b *box) purchase { return sortPrices(b.purchase) }))
			engine.Latest(engine.Map(boxed, func(b *box) purchase { return b.purchase }), "unsorted", idOf)
		}, []string{"another branch gets too"}},
		"a branch sorts after it has compared a pointer": {func(s purchases) {
			s = engine.Map(s, inOutlet)
			store(engine.Map(s.Filter(isInOutlet), sortPrices))
			engine.Latest(s, "unsorted", idOf)
		}, []string{"another branch gets too", `function: +enginetest_test\.sortPrices `}},
		"a branch sorts through a pointer, and compares another": {func(s purchases) {
			boxed := engine.Map(s, func(p purchase) *purchase { return new(inOutlet(p)) })
			chosen := boxed.Filter(func(p *purchase) bool { return isInOutlet(*p) })
			store(engine.Map(chosen, func(p *purchase) purchase { return sortPrices(*p) }))
			engine.Latest(engine.Map(boxed, func(p *purchase) purchase { return *p }), "unsorted", idOf)
		}, []string{"another branch gets too"}},
		"a persist sorts what another persist has kept": {func(s purchases) {
			s = engine.Map(s, inOutlet)
			for _, name := range []string{"one", "other"} {
				engine.PartitionPersist(s, name, func(_ *engine.Batch, all []purchase, kept *engine.KV[int64, int64]) error {
					defer sortPrices(all[0])
					return kept.Set(all[0].ID, all[0].Prices[0])
				})
			}
		}, []string{"step persist", "another branch gets too"}},
		"branches append to bytes": {func(s purchases) {
			names := engine.Map(s, func(p purchase) []byte { return append(make([]byte, 0, 16), p.Buyer...) })
			keep := func(_ *engine.Batch, all [][]byte, kept *engine.KV[string, bool]) error {
				return kept.Set(string(all[0]), true)
			}
			engine.PartitionPersist(engine.Map(names, func(b []byte) []byte { return append(b, '?') }), "asked", keep)
			engine.PartitionPersist(engine.Map(names, func(b []byte) []byte { return append(b, '!') }), "told", keep)
		}, []string{"append to a slice that the branches", "is 63, then 33", "also check:.*is 0, then 63"}},
		"the clock, beside a field that does not matter": {func(s purchases) {
			stamped := engine.Map(s, func(p purchase) purchase {
				return purchase{ID: rand.Int64(), Prices: []int64{int64(time.Now().Year() / 100)}}
			})
			store(engine.Map(stamped, func(p purchase) purchase { return purchase{Prices: p.Prices} }))
		}, []string{"depend on the clock", `result\.Prices\[0\] is 20, then 21`}},
		"whether a record is recent": {func(s purchases) {
			inMap(s, "result", func(p purchase) int64 { return oneIf(time.Since(p.At).Abs() < 5*time.Minute) })
		}, []string{"depend on the clock", `function: +enginetest_test\.inMap`}},
		"whether the batch is from today": {func(s purchases) {
			store(s.TryFilter(func(b *engine.Batch, _ purchase) (bool, error) {
				return dateOf(b.Time()) == dateOf(time.Now()), nil
			}))
		}, []string{"depend on the clock", "step filter"}},
		"a peek sorts": {func(s purchases) {
			s.Peek(func(_ *engine.Batch, p purchase) { slices.Sort(p.Prices) })
		}, []string{"step peek", "another branch gets too"}},
		"random numbers, after values with a lock": {func(s purchases) {
			type locked struct {
				sync.Mutex
				purchase
			}
			boxed := engine.Map(s, func(p purchase) *locked { return &locked{purchase: p} })
			store(engine.Map(engine.Map(boxed, func(l *locked) purchase { return l.purchase }), atRandom))
		}, []string{`function: +enginetest_test\.atRandom`}},
		"the clock, after an order that does not matter": {func(s purchases) {
			inMap(sortedParts(s), "result", func(purchase) int64 { return int64(time.Now().Year() / 100) })
		}, []string{"depend on the clock", `function: +enginetest_test\.inMap`}},
		"random numbers, after an order that does not matter": {func(s purchases) {
			store(engine.Map(sortedParts(s), atRandom))
		}, []string{`(function|also check): +enginetest_test\.atRandom \(at deterministic_test\.go:`}},
		"a cache, after an order that does not matter": {func(s purchases) {
			inMap(sortedParts(s), "result", cachedID)
		}, []string{"a global variable", `function: +enginetest_test\.inMap`}},
		"a cache, after a service whose answers vary": {func(s purchases) {
			ask := func(context.Context, []bool) (map[bool]int64, error) {
				return map[bool]int64{true: rand.Int64()}, nil
			}
			join := func(p purchase, price *int64) purchase { return withPrices(p, *price) }
			store(engine.Call(s, "priced", func(purchase) bool { return true }, ask, join))
			inMap(s, "result", cachedID)
		}, []string{"a global variable", `function: +enginetest_test\.inMap`}},
	} {
		t.Run(name, func(t *testing.T) {
			clear(buyerIDs.byName)
			verdictOf(t, inSource(t, c.declare)).expectFailure(c.says...)
		})
	}
}

func sortPrices(p purchase) purchase {
	slices.Sort(p.Prices)
	return p
}

// sortedParts has a step whose results differ from call to call, and one that removes the difference.
func sortedParts(s purchases) purchases {
	unordered := engine.Map(s, func(p purchase) purchase {
		p.Prices = slices.Collect(maps.Values(p.Parts))
		return p
	})
	return engine.Map(unordered, sortPrices)
}

// outlet is a shop that functions recognize by its address.
var outlet = &shop{Name: "outlet"}

func inOutlet(p purchase) purchase {
	return purchase{ID: p.ID, Prices: []int64{3, 1, 2}, Shop: outlet}
}

func isInOutlet(p purchase) bool { return p.Shop == outlet }

// basket has only unexported fields.
type basket struct {
	id     int64
	prices []int64
}

func basketOf(p purchase) basket { return basket{p.ID, []int64{3, 1, 2}} }

func purchaseOf(b basket) purchase { return purchase{ID: b.id, Prices: b.prices} }

func sortBasket(b basket) purchase { return sortPrices(purchaseOf(b)) }

func TestWhatReachesNoResultPasses(t *testing.T) {
	pool := sync.Pool{New: func() any { return new(purchase) }}
	for name, declare := range map[string]func(purchases){
		"an order that the next step sorts": func(s purchases) { store(sortedParts(s)) },
		"branches that sort the unexported fields of different values": func(s purchases) {
			baskets := engine.Map(s, basketOf)
			odd := baskets.Filter(func(b basket) bool { return b.id%2 == 1 })
			even := baskets.Filter(func(b basket) bool { return b.id%2 == 0 })
			engine.Latest(engine.Map(odd, sortBasket), "odd", idOf)
			engine.Latest(engine.Map(even, sortBasket), "even", idOf)
		},
		"a sort that the other branch does not notice": func(s purchases) {
			s = engine.Map(s, func(p purchase) purchase { return withPrices(p, 3, 1, 2) })
			store(engine.Map(s, sortPrices))
			engine.Aggregate(engine.GroupBy(s, idOf), "counts", agg.Count[purchase]("n"))
		},
		"branches that compare a pointer, and sort different values": func(s purchases) {
			s = engine.Map(s, func(p purchase) purchase {
				if p.ID%2 == 0 {
					return inOutlet(p)
				}
				return withPrices(p, 3, 1, 2)
			})
			others := s.Filter(func(p purchase) bool { return !isInOutlet(p) })
			engine.Latest(engine.Map(s.Filter(isInOutlet), sortPrices), "outlet", idOf)
			engine.Latest(engine.Map(others, sortPrices), "others", idOf)
		},
		"branches that compare pointers of the type that they modify": func(s purchases) {
			none := new(purchase)
			boxed := engine.Map(s, func(p purchase) *purchase {
				if p.ID%2 == 0 {
					return none
				}
				return new(inOutlet(p))
			})
			missing := boxed.Filter(func(p *purchase) bool { return p == none })
			present := boxed.Filter(func(p *purchase) bool { return p != none })
			engine.Aggregate(engine.GroupBy(missing, func(*purchase) bool { return true }), "missing", agg.Count[*purchase]("n"))
			store(engine.Map(present, func(p *purchase) purchase { return sortPrices(*p) }))
		},
		"a branch that sorts a slice which two fields share": func(s purchases) {
			type twins struct{ A, B purchase }
			both := engine.Map(engine.Map(s, inOutlet), func(p purchase) twins { return twins{p, p} })
			store(engine.Map(both, func(t twins) purchase {
				sortPrices(t.A)
				return t.B
			}))
			engine.Aggregate(engine.GroupBy(both, func(t twins) int64 { return t.A.ID }), "counts", agg.Count[twins]("n"))
		},
		"values from a pool": func(s purchases) {
			borrowed := engine.Map(s, func(p purchase) *purchase {
				own := pool.Get().(*purchase)
				own.ID = p.ID
				return own
			})
			store(engine.Map(borrowed, func(p *purchase) purchase {
				defer pool.Put(p)
				return *p
			}))
		},
	} {
		t.Run(name, func(t *testing.T) { verdictOf(t, inSource(t, declare)).expectSuccess() })
	}
}

func TestACacheThatTheTestHasFilledIsFound(t *testing.T) {
	clear(buyerIDs.byName)
	build := inSource(t, func(s purchases) { inMap(s, "result", cachedID) })
	enginetest.Run(t, build(), purchasesInput()...)
	verdictOf(t, build).expectFailure("a global variable", "inMap")
}

// An updater has its own order of keys, which must not hide a cache whichever key comes first.
func TestACacheIsFoundInAnyOrderOfKeys(t *testing.T) {
	build := inSource(t, func(s purchases) {
		byBuyer := engine.GroupBy(s, func(p purchase) string { return p.Buyer })
		engine.UpdateByKey(byBuyer, "ids", func(k *engine.Keyed[string, int64, int64], p purchase) error {
			k.Set(cachedID(p))
			return nil
		})
	})
	for _, buyers := range [][]string{{"ann", "bob"}, {"bob", "ann"}, {"ann", "bob", "ann"}, {"bob", "ann", "bob"}} {
		t.Run(strings.Join(buyers, "-"), func(t *testing.T) {
			clear(buyerIDs.byName)
			verdictOn(t, build, purchasesOf(len(buyers), buyers...)).expectFailure("a global variable", "step updater ids")
		})
	}
}

func TestACacheIsFoundAfterAJoinOfTwoSources(t *testing.T) {
	build := func() *engine.Pipeline {
		p := engine.New("shopping")
		from := func(id string) purchases {
			return engine.From(p, id, file.Paths(id), codec.StdJSON[purchase]()).EventTime(timeOf, month)
		}
		buyerOf := func(p purchase) string { return p.Buyer }
		first := func(a, _ purchase) purchase { return a }
		inMap(engine.Join(from("purchases"), from("refunds"), month, buyerOf, buyerOf, first), "result", cachedID)
		return p
	}
	batches := purchasesOf(2, "ann", "bob")
	batches[0]["refunds"] = purchasesOf(2, "bob", "ann")[0]["purchases"]
	clear(buyerIDs.byName)
	verdictOn(t, build, batches).expectFailure("a global variable", "inMap")
}

func TestAPipelineThatDiffersBetweenProcessesPasses(t *testing.T) {
	salt := int64(os.Getpid())
	salted := func(p purchase) int64 { return p.ID + salt }
	v := verdictOf(t, inSource(t, func(s purchases) { inMap(s, "result", salted) }))
	if len(v.failures) > 0 || len(v.logs) != 1 || !strings.HasPrefix(v.logs[0], "not checked: global variables") {
		t.Errorf("failures: %q, logs: %q", v.failures, v.logs)
	}
}

// signed is a record that cannot be decoded in the far future. No check observes a decoder.
type signed struct{ ID int64 }

func (*signed) UnmarshalJSON([]byte) error {
	if time.Now().Year() > 2100 {
		return errors.New("the certificate has expired")
	}
	return nil
}

func TestAClockWithWhichTheBatchesFailIsLogged(t *testing.T) {
	v := verdictOf(t, func() *engine.Pipeline {
		p := engine.New("signed")
		s := engine.From(p, "purchases", file.Paths("purchases.jsonl"), codec.StdJSON[signed]())
		engine.Latest(s, "stored", func(s signed) int64 { return s.ID })
		return p
	})
	isExplained := len(v.logs) == 1 && strings.HasPrefix(v.logs[0], "not checked: the clock") &&
		strings.Contains(v.logs[0], "the certificate has expired")
	if len(v.failures) > 0 || !isExplained {
		t.Errorf("failures: %q, logs: %q", v.failures, v.logs)
	}
}

func TestChildProcessesCanBeTurnedOff(t *testing.T) {
	t.Setenv(retest.InProcessVar, "1")
	year := func(purchase) int64 { return int64(time.Now().Year() / 100) }
	verdictOf(t, inSource(t, func(s purchases) { inMap(s, "result", year) })).expectSuccess()
}

// The cause of a rejected row is stored, so it must be the same while a check observes the function.
func TestAnObservedPanicHasTheSameCause(t *testing.T) {
	v := verdictOf(t, inSource(t, func(s purchases) {
		s = engine.Map(s, func(p purchase) purchase { return withPrices(p, 3, 1, 2) })
		store(engine.Map(s, sortPrices)) // makes the results of the guarded run count
		failing := engine.Map(s, func(p purchase) purchase { return withPrices(p, 1/(p.ID%2)) })
		engine.Latest(failing.OnBadRecord(engine.Skip), "odd", idOf)
	}))
	if len(v.failures) > 0 || len(v.logs) != 1 || !strings.Contains(v.logs[0], "4 rows were rejected") {
		t.Errorf("failures: %q, logs: %q", v.failures, v.logs)
	}
}

func TestPositionsInTheSourceReachNoHash(t *testing.T) {
	here := func(s purchases) { store(engine.Map(s, func(p purchase) purchase { return sortPrices(p) })) }
	there := func(s purchases) { engine.Latest(engine.Map(s, sortPrices), "stored", idOf) }
	declare := here
	build := inSource(t, func(s purchases) { declare(s) })
	first := enginetest.Run(t, build(), purchasesInput()...).Entries
	declare = there
	second := enginetest.Run(t, build(), purchasesInput()...).Entries
	if a, b := first[len(first)-1], second[len(second)-1]; a.Plan != b.Plan || a.Chain != b.Chain {
		t.Errorf("plans %x and %x, chains %x and %x", a.Plan, b.Plan, a.Chain, b.Chain)
	}
}
