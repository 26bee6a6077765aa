package enginetest_test

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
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
	} {
		t.Run(name, func(t *testing.T) { verdictOf(t, inSource(t, c.declare)).expectFailure(c.says...) })
	}
}

func sortPrices(p purchase) purchase {
	slices.Sort(p.Prices)
	return p
}

func TestWhatReachesNoResultPasses(t *testing.T) {
	pool := sync.Pool{New: func() any { return new(purchase) }}
	for name, declare := range map[string]func(purchases){
		"an order that the next step sorts": func(s purchases) {
			unordered := engine.Map(s, func(p purchase) purchase {
				return withPrices(p, slices.Collect(maps.Values(p.Parts))...)
			})
			store(engine.Map(unordered, sortPrices))
		},
		"a sort that the other branch does not notice": func(s purchases) {
			s = engine.Map(s, func(p purchase) purchase { return withPrices(p, 3, 1, 2) })
			store(engine.Map(s, sortPrices))
			engine.Aggregate(engine.GroupBy(s, idOf), "counts", agg.Count[purchase]("n"))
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

func TestAPipelineThatDiffersBetweenProcessesPasses(t *testing.T) {
	salt := int64(os.Getpid())
	salted := func(p purchase) int64 { return p.ID + salt }
	v := verdictOf(t, inSource(t, func(s purchases) { inMap(s, "result", salted) }))
	if len(v.failures) > 0 || len(v.logs) != 1 || !strings.HasPrefix(v.logs[0], "not checked: global variables") {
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
