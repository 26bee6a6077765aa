package updaters

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
)

// In these tests, a command's N is its event time in milliseconds, of which only whole seconds count. Many commands
// therefore tie, but have different effects.
func (c command) second() int64 { return c.N / 1000 }

func accountsInTimeOrder() *engine.Pipeline {
	p := engine.New("test")
	in := engine.From(p, "in", gen.New(gen.Config{Count: 1}), codec.JSON[command]()).
		EventTime(func(c command) time.Time { return second(c.second()) }, time.Hour)
	_, results := engine.UpdateInTimeOrder(engine.GroupBy(in, keyOf), "accounts", obey, engine.OnTimer(obeyTimer))
	engine.To(results.OnBadRecord(engine.Skip), "results", target[result]{})
	return p
}

// The commands are spread over commandSpan seconds, and at most commandDisorder out of order.
const commandSpan, commandDisorder, finalWatermark = 600, 100, 1000

// randomLog gives half of all commands to one key. Some set timers in the past.
func randomLog(random *rand.Rand, records int) (log [3][]command) {
	for n := range records {
		at := int64(50+n*commandSpan/records) + random.Int64N(commandDisorder)
		near := func() int64 { return at - 10 + random.Int64N(40) }
		log[n%3] = append(log[n%3], command{
			Key: fmt.Sprint("key", random.IntN(2)*random.IntN(records/4)), N: 1000*at + random.Int64N(1000),
			Set: []int64{near()}, Cancel: []int64{near()}, Delete: random.IntN(9) == 0, Fail: random.IntN(20) == 0,
		})
	}
	return log
}

// cutLog divides a log into rounds with up to size commands of each partition. Each has the highest watermark that
// makes no command late.
func cutLog(random *rand.Rand, log [3][]command, size int) (rounds []round) {
	for rest := slices.Concat(log[:]...); len(rest) > 0; rest = slices.Concat(log[:]...) {
		r := round{clock: slices.MinFunc(rest, bySecond).second()}
		for i := range log {
			n := min(1+random.IntN(size), len(log[i]))
			r.partitions[i], log[i] = log[i][:n], log[i][n:]
		}
		rounds = append(rounds, r)
	}
	return append(rounds, round{clock: finalWatermark})
}

func bySecond(a, b command) int { return cmp.Compare(a.second(), b.second()) }

// modelInTimeOrder sorts the whole log, and knows nothing of batches.
func modelInTimeOrder(log [3][]command) *model {
	m := &model{values: map[string]account{}, timers: map[string]map[int64]bool{}, results: map[string][]int64{}}
	fireBefore := func(key string, end int64) {
		for len(m.timers[key]) > 0 {
			first := slices.Min(slices.Collect(maps.Keys(m.timers[key])))
			if first >= end {
				return
			}
			delete(m.timers[key], first)
			m.call(commandOfTimer(key, first))
		}
	}
	all := slices.Concat(log[:]...)
	slices.SortStableFunc(all, bySecond)
	for _, c := range all {
		fireBefore(c.Key, c.second())
		m.call(c)
	}
	for key := range m.timers {
		fireBefore(key, finalWatermark)
	}
	return m
}

func wholeOutput(r *enginetest.Result, name string) (all []sink.Record) {
	for txid := batch.Txid(1); txid <= r.Txid(); txid++ {
		all = append(all, r.Output(name, txid)...)
	}
	return all
}

func stringsIn(r *enginetest.Result, name string) (all []string) {
	for _, record := range wholeOutput(r, name) {
		var text string
		must(0, json.Unmarshal(record.Value, &text))
		all = append(all, text)
	}
	return all
}

func TestTimeOrderAgainstTheModel(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 1) {
		random := rand.New(rand.NewPCG(seed, 2))
		log := randomLog(random, 2400)
		want := modelInTimeOrder(log)
		for _, size := range []int{20, 300, 1 << 30} {
			got := enginetest.Run(t, accountsInTimeOrder(), inputsOf(cutLog(random, log, size))...)
			expect(t, fmt.Sprint("results in batches of ", size), hashesIn(wholeOutput(got, "results")), want.results)
			expect(t, "values", enginetest.State[string, account](got, "accounts"), want.values)
			expect(t, "rejected calls", len(got.Rejected()), want.rejected)
		}
	}
}

func TestTimeOrderWithSpillingAndSlots(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	rounds := cutLog(random, randomLog(random, 2400), 400)
	want := enginetest.Run(t, accountsInTimeOrder(), inputsOf(rounds)...)
	in, pl, db := scriptOf(t, accountsInTimeOrder(), rounds)
	spilling := scripted.Circumstances{Procs: 3, Pending: 3, Wire: true, Spill: 4 << 10}
	must(0, in.Run(t.Context(), pl, db, spilling))
	for i, e := range must(scripted.Entries(t.Context(), db)) {
		expect(t, "digests with spilling", e.States, want.Entries[i].States)
		expect(t, "output with spilling", e.Sinks, want.Entries[i].Sinks)
	}
	expect(t, "difference on slots", must(in.OnSlots(t.Context(), pl, db, 3, spilling)), "")
}

func TestTimeOrderWithCrashesAndWorkers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	enginetest.Deterministic(t, accountsInTimeOrder, inputsOf(cutLog(random, randomLog(random, 120), 40))...)
}
