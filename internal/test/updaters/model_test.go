package updaters

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func expect[T any](t testing.TB, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s:\n got %.600s\nwant %.600s", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// command says what a call does. Times are seconds after the first batch.
type command struct {
	Key    string  `json:"key"`
	N      int64   `json:"n"`
	Set    []int64 `json:"set"`
	Cancel []int64 `json:"cancel"`
	Delete bool    `json:"delete"`
	Fail   bool    `json:"fail"`
}

func keyOf(c command) string      { return c.Key }
func second(n int64) time.Time    { return enginetest.Clock.Add(time.Duration(n) * time.Second) }
func secondOf(at time.Time) int64 { return int64(at.Sub(enginetest.Clock) / time.Second) }

// commandOfTimer returns what the timer for a second does.
func commandOfTimer(key string, at int64) command {
	c := command{Key: key, N: at, Cancel: []int64{at + 2}, Delete: at%5 == 0, Fail: at%11 == 0}
	if at%3 == 0 {
		c.Set = []int64{at + 39}
	}
	return c
}

type account struct {
	Hash int64 // depends on the order of all calls
	Seen map[int64]int
}

func (a *account) book(n int64) {
	if a.Seen == nil {
		a.Seen = map[int64]int{}
	}
	a.Seen[n%3]++
	a.Hash = (31*a.Hash + n) % 1_000_003
}

type result struct {
	Key  string
	Hash int64
}

type keyed = engine.Keyed[string, account, result]

// obey fails only after it has had all its effects.
func obey(k *keyed, c command) error {
	a, _ := k.Value()
	a.book(c.N)
	k.Set(a)
	clear(a.Seen) // Set has made a copy
	k.Emit(result{k.Key(), a.Hash})
	for _, at := range c.Set {
		k.SetTimer(second(at))
	}
	for _, at := range c.Cancel {
		k.CancelTimer(second(at))
	}
	if c.Delete {
		k.Delete()
	}
	switch {
	case c.Fail && c.N%2 == 0:
		panic("unlucky")
	case c.Fail:
		return errors.New("unlucky")
	}
	return nil
}

func obeyTimer(k *keyed, at time.Time) error { return obey(k, commandOfTimer(k.Key(), secondOf(at))) }

// model follows the documentation, with maps and without the engine.
type model struct {
	values   map[string]account
	timers   map[string]map[int64]bool
	results  map[string][]int64
	rejected int
}

func (m *model) call(c command) {
	if c.Fail {
		m.rejected++
		return
	}
	a := m.values[c.Key]
	a.book(c.N)
	m.values[c.Key] = a
	m.results[c.Key] = append(m.results[c.Key], a.Hash)
	if m.timers[c.Key] == nil {
		m.timers[c.Key] = map[int64]bool{}
	}
	for _, at := range c.Set {
		m.timers[c.Key][at] = true
	}
	for _, at := range c.Cancel {
		delete(m.timers[c.Key], at)
	}
	if c.Delete {
		delete(m.values, c.Key)
	}
}

func (m *model) run(r round) {
	m.results = map[string][]int64{}
	for _, c := range slices.Concat(r.partitions[:]...) {
		m.call(c)
	}
	for key, timers := range m.timers {
		for len(timers) > 0 {
			first := slices.Min(slices.Collect(maps.Keys(timers)))
			if first > r.clock {
				break
			}
			delete(timers, first)
			m.call(commandOfTimer(key, first))
		}
	}
}

// round is a batch. Its clock is both its timestamp and, after the first round, its watermark.
type round struct {
	clock      int64
	partitions [3][]command
}

// randomRounds gives half of all records to one key, whose timers do not fit in one row. Every third round has no
// input.
func randomRounds(seed uint64, count, records int) []round {
	random := rand.New(rand.NewPCG(seed, 1))
	rounds := make([]round, count)
	for i := range rounds {
		r := &rounds[i]
		r.clock = int64(100 * i)
		if i%3 == 2 {
			continue
		}
		near := func() int64 { return max(1, r.clock-30+random.Int64N(400)) }
		for n := range records {
			c := command{
				Key: fmt.Sprint("key", random.IntN(2)*random.IntN(records/4)), N: random.Int64N(1000),
				Set: []int64{near(), near()}, Cancel: []int64{near()},
				Delete: random.IntN(9) == 0, Fail: random.IntN(20) == 0,
			}
			r.partitions[n%3] = append(r.partitions[n%3], c)
		}
	}
	return rounds
}

func inputsOf(rounds []round) (all []enginetest.Input) {
	for i, r := range rounds {
		in := enginetest.Input{}
		if i > 0 {
			in = enginetest.AdvanceTo(second(r.clock))
		}
		for n, commands := range r.partitions {
			for _, c := range commands {
				name := fmt.Sprint("in/", n)
				in[name] = append(in[name], string(must(json.Marshal(c))))
			}
		}
		all = append(all, in.At(second(r.clock)))
	}
	return all
}

// scriptOf is inputsOf for the circumstances that enginetest does not offer. It also returns an empty store.
func scriptOf(t testing.TB, p *engine.Pipeline, rounds []round) (*scripted.Input, *plan.Plan, *pebblestate.DB) {
	pl := must(p.Plan())
	var steps []scripted.Step
	for i, r := range rounds {
		step := scripted.Step{Clock: second(r.clock), Records: map[batch.Partition][]batch.Record{}}
		if i > 0 {
			step.Watermark = step.Clock
		}
		for n, commands := range r.partitions {
			part := must(scripted.ParsePartition(pl, fmt.Sprint("in/", n)))
			for _, c := range commands {
				step.Records[part] = append(step.Records[part], batch.Record{Value: must(json.Marshal(c))})
			}
		}
		steps = append(steps, step)
	}
	script := must(scripted.NewScript(pl, "enginetest", nil, steps))
	db := must(scripted.OpenMemory(t.Context(), pl))
	t.Cleanup(func() { must(0, db.Close()) })
	return script.Input(), script.Plan(pl), db
}

// target is a sink of JSON values.
type target[T any] struct{ memory *sinktest.Memory }

func (target[T]) Describe() string                                      { return "memory" }
func (t target[T]) Open(string, string, emitter.Env) (sink.Sink, error) { return t.memory.Open() }

func (target[T]) Encode(v T, r *sink.Record) (err error) {
	r.Value, err = json.Marshal(v)
	return err
}

// commands returns a stream whose records and watermarks come from a script.
func commands(p *engine.Pipeline) engine.Stream[command] {
	in := engine.From(p, "in", gen.New(gen.Config{Count: 1}), codec.JSON[command]())
	return in.EventTime(func(command) time.Time { return second(0) }, time.Hour)
}

type handler = engine.TimerHandler[string, account, result]

// accounts sends an updater's results to a sink, looks its table up, and sums it.
func accounts(onTimer handler, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("test", opts...)
	table, results := engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "accounts", obey, onTimer)
	engine.To(results.OnBadRecord(engine.Skip), "results", target[result]{})
	sum := engine.Sum("sum", func(a account) int64 { return a.Hash })
	engine.AggregateRows(engine.AllRows(engine.FromTable(table)), "total", sum)
	found := engine.Lookup(results, table, func(r result) string { return r.Key }, func(r result, a *account) result {
		if a == nil {
			return result{Key: r.Key}
		}
		return result{r.Key, a.Hash}
	})
	engine.To(found, "found", target[result]{})
	return p
}

func hashesIn(records []sink.Record) map[string][]int64 {
	all := map[string][]int64{}
	for _, record := range records {
		var r result
		must(0, json.Unmarshal(record.Value, &r))
		all[r.Key] = append(all[r.Key], r.Hash)
	}
	return all
}

func TestAgainstTheModel(t *testing.T) {
	for name, build := range map[string]func() *engine.Pipeline{
		"event time": func() *engine.Pipeline { return accounts(engine.OnTimer(obeyTimer)) },
		"batch time": func() *engine.Pipeline { return accounts(engine.OnTimerByBatch(obeyTimer), engine.PureFunctions) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, seed := range testenv.Seeds(t, 1) {
				rounds := randomRounds(seed, 7, 600)
				got := enginetest.Run(t, build(), inputsOf(rounds)...)
				compareWithModel(t, got, rounds)

				in, pl, db := scriptOf(t, build(), rounds)
				spilling := scripted.Circumstances{Procs: 3, Pending: 3, Wire: true, Spill: 4 << 10}
				must(0, in.Run(t.Context(), pl, db, spilling))
				for i, e := range must(scripted.Entries(t.Context(), db)) {
					expect(t, "digests with spilling", e.States, got.Entries[i].States)
					expect(t, "output with spilling", e.Sinks, got.Entries[i].Sinks)
				}
				expect(t, "difference on slots", must(in.OnSlots(t.Context(), pl, db, 3, spilling)), "")
			}
		})
	}
}

func compareWithModel(t *testing.T, run *enginetest.Result, rounds []round) {
	m := model{values: map[string]account{}, timers: map[string]map[int64]bool{}}
	for i, r := range rounds {
		m.run(r)
		txid := batch.Txid(i + 1)
		got := run.At(txid)
		expect(t, fmt.Sprint("values of txid ", txid), enginetest.State[string, account](got, "accounts"), m.values)
		expect(t, "results", hashesIn(got.Output("results", txid)), m.results)
		expect(t, "rejected calls", len(got.Rejected()), m.rejected)
		var total int64
		for _, a := range m.values {
			total += a.Hash
		}
		expect(t, "sum of the table", enginetest.State[bool, int64](got, "total")[true], total)
		found := map[string][]int64{}
		for key, results := range m.results {
			found[key] = slices.Repeat([]int64{m.values[key].Hash}, len(results))
		}
		expect(t, "lookups", hashesIn(got.Output("found", txid)), found)
	}
}

func TestCrashesAndWorkers(t *testing.T) {
	build := func() *engine.Pipeline { return accounts(engine.OnTimer(obeyTimer)) }
	enginetest.Deterministic(t, build, inputsOf(randomRounds(1, 3, 60))...)
}
