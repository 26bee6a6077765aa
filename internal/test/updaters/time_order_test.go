package updaters

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/window"
)

// notes returns a source of lines that begin with their second, such as "12 hello". Only a script moves its watermark.
func notes(p *engine.Pipeline, source string) engine.Stream[string] {
	return engine.From(p, source, gen.New(gen.Config{Count: 1}), codec.String()).EventTime(func(line string) time.Time {
		var n int64
		must(fmt.Sscan(line, &n))
		return second(n)
	}, time.Hour)
}

func sameKey[T any](T) bool { return true }

func oneKey[T any](s engine.Stream[T]) engine.Grouped[bool, T] { return engine.GroupBy(s, sameKey[T]) }

// diary has one key, whose value is a time.
type diary = engine.Keyed[bool, time.Time, string]

func echo(k *diary, line string) error {
	k.Emit(line)
	return nil
}

func advanceTo(n int64) enginetest.Input { return enginetest.AdvanceTo(second(n)) }

func TestTimeOrderFindsEachSilenceInABacklog(t *testing.T) {
	p := engine.New("test")
	pings := engine.Merge(notes(p, "a"), notes(p, "b"))
	_, silences := engine.UpdateInTimeOrder(oneKey(pings), "x", func(k *diary, _ string) error {
		if previous, ok := k.Value(); ok {
			k.CancelTimer(previous)
		}
		deadline := k.Time().Add(10 * time.Second)
		k.Set(deadline)
		k.SetTimer(deadline)
		return nil
	}, engine.OnTimer(func(k *diary, at time.Time) error { return echo(k, fmt.Sprint(secondOf(at))) }))
	engine.To(silences, "out", target[string]{})
	r := enginetest.Run(t, p,
		enginetest.Input{"a": {"15", "40", "70"}, "b": {"5", "45"}},
		advanceTo(80),
		enginetest.Input{"b": {"80"}}, // it is not late, and goes before the timer
		advanceTo(91))
	expect(t, "silences", stringsIn(r, "out"), []string{"25", "55", "90"})
}

func TestTimeOrderFiresAPastTimerNext(t *testing.T) {
	p := engine.New("test")
	_, calls := engine.UpdateInTimeOrder(oneKey(notes(p, "in")), "x", func(k *diary, line string) error {
		k.SetTimer(second(1))
		k.SetTimer(k.Time())
		return echo(k, line)
	}, engine.OnTimer(func(k *diary, at time.Time) error {
		return echo(k, fmt.Sprintf("timer %d at %d, %d", secondOf(at), secondOf(k.Time()), secondOf(k.Watermark())))
	}))
	engine.To(calls, "out", target[string]{})
	minutes := engine.GroupByWindow(calls, window.Tumbling(time.Minute), sameKey[string], "")
	closed := engine.Closed[int64](engine.Aggregate(minutes, "minutes", agg.Count[string]("n")))
	counts := engine.Map(closed, func(r engine.Result[bool, int64]) string { return fmt.Sprint(r.Value) })
	engine.To(counts, "counts", target[string]{})
	r := enginetest.Run(t, p, enginetest.Input{"in": {"70 a", "70 b"}}, advanceTo(65), advanceTo(600))
	expect(t, "calls", stringsIn(r, "out"),
		[]string{"70 a", "timer 1 at 70, 70", "70 b", "timer 1 at 70, 70", "timer 70 at 70, 70"})
	expect(t, "results in each minute", stringsIn(r, "counts"), []string{"5"})
}

func TestTimeOrderRejectsOrForwardsLateRecords(t *testing.T) {
	for _, forwards := range []bool{false, true} {
		p := engine.New("test")
		g := oneKey(notes(p, "in"))
		_, results := engine.UpdateInTimeOrder(g, "x", echo)
		engine.To(results, "out", target[string]{})
		if forwards {
			engine.To(engine.LateOf(g), "late", target[string]{})
		}
		r := enginetest.Run(t, p,
			enginetest.Input{"in": {"11"}}, advanceTo(10), enginetest.Input{"in": {"9", "10"}}, advanceTo(12))
		expect(t, "results", stringsIn(r, "out"), []string{"10", "11"})
		if forwards {
			expect(t, "late records", stringsIn(r, "late"), []string{"9"})
			expect(t, "rejected records", len(r.Rejected()), 0)
		} else {
			expect(t, "rejected records", len(r.Rejected()), 1)
			expect(t, "their kind", r.Rejected()[0].Kind, "late")
		}
	}
}

func TestTimeOrderKeepsTheLocationOfAWaitingRecord(t *testing.T) {
	p := engine.New("test", engine.OnBadRecord(engine.Skip))
	engine.UpdateInTimeOrder(oneKey(notes(p, "in")), "x", func(_ *diary, line string) error {
		if line == "1 bad" {
			return errors.New("unlucky")
		}
		return nil
	})
	lines := append(slices.Repeat([]string{"2"}, 300), "1 bad")
	rejected := enginetest.Run(t, p, enginetest.Input{"in/2": lines}, advanceTo(3)).Rejected()
	expect(t, "rejected records", len(rejected), 1)
	expect(t, "location", fmt.Sprint(rejected[0].Source, " ", rejected[0].Partition, rejected[0].Offset), "in 2 300")
}

func TestTimeOrderBreaksTiesWhateverTheBatches(t *testing.T) {
	type stream = engine.Stream[string]
	concat := func(a, b string) string { return a + "+" + b }
	for name, combine := range map[string]func(a, b stream) stream{
		"sources": func(a, b stream) stream { return engine.Merge(b, a) },
		"pairs": func(a, b stream) stream {
			return engine.Join(a, b, time.Minute, sameKey[string], sameKey[string], concat)
		},
		"branches": func(a, b stream) stream {
			table := engine.Latest(b, "table", sameKey[string]).History(time.Hour)
			found := engine.LookupAsOf(a, table, "found", sameKey[string], func(v string, row *string) string {
				return concat(v, *row)
			})
			return engine.Merge(found, a)
		},
	} {
		results := func(in ...enginetest.Input) []string {
			p := engine.New("test")
			_, out := engine.UpdateInTimeOrder(oneKey(combine(notes(p, "a"), notes(p, "b"))), "x", echo)
			engine.To(out, "out", target[string]{})
			return stringsIn(enginetest.Run(t, p, append(in, advanceTo(100))...), "out")
		}
		a, b := []string{"5 z", "5 y"}, []string{"5 x", "5 w"}
		want := results(enginetest.Input{"a": a, "b": b})
		expect(t, name+": results", len(want), 4)
		expect(t, name+": a first", results(enginetest.Input{"a": a, "b": b[:1]}, enginetest.Input{"b": b[1:]}), want)
		expect(t, name+": b first", results(enginetest.Input{"a": a[:1], "b": b}, enginetest.Input{"a": a[1:]}), want)
	}
}

func TestTimeOrderHoldsRecordsAtTheLimitOnFirings(t *testing.T) {
	p := engine.New("test")
	_, results := engine.UpdateInTimeOrder(oneKey(notes(p, "in")), "x", func(k *diary, line string) error {
		if line == "2" {
			k.SetTimer(second(1))
		}
		return echo(k, line)
	}, engine.OnTimer(func(k *diary, at time.Time) error {
		if at.Sub(second(1)) == 150_000*time.Nanosecond {
			return echo(k, fmt.Sprint("last timer at ", secondOf(k.Time())))
		}
		k.SetTimer(at.Add(time.Nanosecond))
		return nil
	}))
	engine.To(results, "out", target[string]{})
	minutes := engine.GroupByWindow(results, window.Tumbling(time.Minute), sameKey[string], "")
	engine.Aggregate(minutes, "minutes", agg.Count[string]("n"))
	r := enginetest.Run(t, p, enginetest.Input{"in": {"2", "3"}}, advanceTo(100), advanceTo(101))
	expect(t, "results up to the limit", len(r.Output("out", 2)), 1)
	expect(t, "results", stringsIn(r, "out"), []string{"2", "last timer at 2", "3"})
	expect(t, "results that miss their window", len(r.Rejected()), 2)
}

// The records arrive shuffled, so the updater merges many sorted pieces. Together they fire more timers than the limit.
func TestTimeOrderSortsTheBacklogOfAHotKey(t *testing.T) {
	const records, stride = 120_000, 7919
	shuffle := func(n int64) int64 { return n * stride % records }
	p := engine.New("test")
	source := engine.From(p, "in", countingSource(records), codec.String()).EventTime(func(line string) time.Time {
		return origin.Add(time.Duration(shuffle(parseNumber(line))) * time.Millisecond)
	}, time.Hour)
	type keyed = engine.Keyed[bool, int64, bool]
	engine.UpdateInTimeOrder(oneKey(source), "x", func(k *keyed, line string) error {
		if fired, _ := k.Value(); fired != shuffle(parseNumber(line)) {
			return fmt.Errorf("the record follows %d timers", fired)
		}
		k.SetTimer(k.Time())
		return nil
	}, engine.OnTimer(func(k *keyed, _ time.Time) error {
		fired, _ := k.Value()
		k.Set(fired + 1)
		return nil
	}))
	table := writeThrough(p, "x")
	expect(t, "open", run(t, p, t.TempDir(), true), nil)
	expect(t, "timers", slices.Collect(maps.Values(table.Content())), []string{`{"key":true,"value":120000}`})
}

func TestTimeOrderRefusesInvalidDeclarations(t *testing.T) {
	for text, declare := range map[string]func(*engine.Pipeline){
		"UpdateInTimeOrder x: its input has no event time": func(p *engine.Pipeline) {
			engine.UpdateInTimeOrder(oneKey(engine.From(p, "in", gen.New(gen.Config{}), codec.String())), "x", echo)
		},
		"timers in batch time": func(p *engine.Pipeline) {
			engine.UpdateInTimeOrder(engine.GroupBy(commands(p), keyOf), "x", obey, engine.OnTimerByBatch(obeyTimer))
		},
		"has not been passed to UpdateInTimeOrder": func(p *engine.Pipeline) {
			g := oneKey(notes(p, "in"))
			engine.UpdateByKey(g, "x", echo)
			engine.LateOf(g)
		},
		"called twice": func(p *engine.Pipeline) {
			g := oneKey(notes(p, "in"))
			engine.UpdateInTimeOrder(g, "x", echo)
			engine.LateOf(g)
			engine.LateOf(g)
		},
	} {
		p := engine.New("test")
		declare(p)
		expectError(t, p.Validate(), text)
	}
}

// forwarding describes an updater that emits its records, and sets a timer a minute after each.
type forwarding[T any] struct {
	name      string
	record    T
	byArrival bool
	out       *sinktest.Memory
}

// forwarded records have one key and one time, so they all wait, and need more than one row.
const forwarded = 500

func (f forwarding[T]) pipeline(opts ...engine.PipelineOption) *engine.Pipeline {
	type keyed = engine.Keyed[bool, bool, T]
	update := engine.UpdateInTimeOrder[bool, bool, T, T]
	if f.byArrival {
		update = engine.UpdateByKey[bool, bool, T, T]
	}
	p := engine.New("test", opts...)
	records := engine.Map(numberStream(p, forwarded), func(int64) T { return f.record })
	_, results := update(oneKey(records), f.name, func(k *keyed, record T) error {
		k.Emit(record)
		k.SetTimer(k.Time().Add(time.Minute))
		return nil
	}, engine.OnTimer(func(*keyed, time.Time) error { return nil }))
	engine.To(results, "out", target[T]{f.out})
	return p
}

func newForwarding() forwarding[inEuros] {
	return forwarding[inEuros]{name: "x", record: inEuros{5}, out: new(sinktest.Memory)}
}

func expectForwarded(t *testing.T, out *sinktest.Memory, record string) {
	t.Helper()
	expect(t, "results", strings.Join(linesIn(t, out), ""), strings.Repeat(record, forwarded))
}

func TestTimeOrderDrainsRecordsAndThenTheirTimers(t *testing.T) {
	f := newForwarding()
	dir := t.TempDir()
	expect(t, "open", run(t, f.pipeline(), dir, false), []string{"x: 500 row until 1ns"})
	expect(t, "open after the drain", run(t, f.pipeline(), dir, true), nil)
	expectForwarded(t, f.out, `{"Euros":5}`)
	verify(t, f.pipeline(), dir)
}

func TestTimeOrderDrainsInACluster(t *testing.T) {
	f := newForwarding()
	expect(t, "open", run(t, f.pipeline(inCluster(t)...), t.TempDir(), true), nil)
	expectForwarded(t, f.out, `{"Euros":5}`)
}

func TestTimeOrderConvertsWaitingRecords(t *testing.T) {
	f := newForwarding()
	dir := t.TempDir()
	run(t, f.pipeline(), dir, false)
	edited := forwarding[inCents]{name: "x", out: f.out}
	err := engine.Run(t.Context(), edited.pipeline(), engine.Options{DataDir: dir, UntilCaughtUp: true})
	expectError(t, err, "in its waiting record")

	edited.name = "y"
	run(t, edited.pipeline(engine.WithMigration(engine.Migration{
		Name: "cents", Rename: map[string]string{"x": "y"}, Convert: []engine.Conversion{engine.Convert("y", toCents)},
	})), dir, true)
	expectForwarded(t, f.out, `{"Wallet":{"Cents":500}}`)
}

func TestTimeOrderCannotBeRemovedWhileRecordsWait(t *testing.T) {
	accept := engine.WithMigration(engine.Migration{Name: "edit", Accept: true})
	for _, remedy := range []string{"drain", "Rebuild"} {
		f := newForwarding()
		dir := t.TempDir()
		run(t, f.pipeline(), dir, false)
		edited := f
		edited.byArrival = true
		err := engine.Run(t.Context(), edited.pipeline(accept), engine.Options{DataDir: dir, UntilCaughtUp: true})
		expectError(t, err, "500 records still wait")
		expectError(t, err, remedy)
		if remedy == "drain" {
			run(t, f.pipeline(), dir, true)
			run(t, edited.pipeline(accept), dir, false)
			expectForwarded(t, f.out, `{"Euros":5}`)
		} else {
			rebuild := engine.WithMigration(engine.Migration{Name: "edit", Rebuild: []string{"x"}, AcceptLoss: []string{"out"}})
			expect(t, "open", run(t, edited.pipeline(rebuild), dir, false), []string{"x: 1 timer until 1m0s"})
			expectError(t, err, "sink out may miss the results")
			expect(t, "results", linesIn(t, f.out), nil)
		}
	}
}

func TestTimeOrderTakesOverStoredTimers(t *testing.T) {
	f := newForwarding()
	f.byArrival = true
	dir := t.TempDir()
	run(t, f.pipeline(), dir, false)
	f.byArrival = false
	err := engine.Run(t.Context(), f.pipeline(), engine.Options{DataDir: dir, UntilCaughtUp: true})
	expectError(t, err, "in time order")
	accept := engine.WithMigration(engine.Migration{Name: "edit", Accept: true})
	expect(t, "open", run(t, f.pipeline(accept), dir, false), []string{"x: 1 timer until 1m0.000000001s"})
	expect(t, "open after the drain", run(t, f.pipeline(accept), dir, true), nil)
}
