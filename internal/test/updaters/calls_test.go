package updaters

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/window"
)

func expectError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("the error does not mention %q: %v", text, err)
	}
}

// setting returns a round in which one record sets timers.
func setting(clock int64, timers ...int64) round {
	return round{clock: clock, partitions: [3][]command{{{Key: "ann", Set: timers, Cancel: []int64{}}}}}
}

func TestInvalidDeclarations(t *testing.T) {
	type group = engine.Grouped[string, command]
	onTimer := engine.OnTimer(obeyTimer)
	table := func(g group) engine.Table[string, account] {
		values, _ := engine.UpdateByKey(g, "x", obey)
		return values
	}
	for text, declare := range map[string]func(*engine.Pipeline, group){
		"has no event time": func(_ *engine.Pipeline, g group) { engine.UpdateByKey(g, "x", obey, onTimer) },
		"the same clock":    func(_ *engine.Pipeline, g group) { engine.UpdateByKey(g, "x", obey, onTimer, onTimer) },
		"a function is nil": func(_ *engine.Pipeline, g group) { engine.UpdateByKey(g, "x", obey, handler{}) },
		"sessions or count windows": func(p *engine.Pipeline, _ group) {
			table(engine.GroupByWindow(commands(p), window.Session(time.Minute), keyOf, ""))
		},
		"end with their windows": func(p *engine.Pipeline, _ group) {
			table(engine.GroupByWindow(commands(p), window.Tumbling(time.Minute), keyOf, "", engine.Retention(time.Hour)))
		},
		"a value for each window and key": func(p *engine.Pipeline, _ group) {
			engine.FromTable(table(engine.GroupByWindow(commands(p), window.Tumbling(time.Minute), keyOf, "")))
		},
		"can't be kept": func(_ *engine.Pipeline, g group) {
			engine.UpdateByKey(g, "x", func(*engine.Keyed[string, chan int, int], command) error { return nil })
		},
		"send the updater's results to Latest": func(p *engine.Pipeline, g group) {
			engine.LookupAsOf(commands(p), table(g), "then", keyOf, func(c command, _ *account) command { return c })
		},
		"TTL: table x belongs":     func(_ *engine.Pipeline, g group) { table(g).TTLByBatch(time.Hour) },
		"History: table x belongs": func(_ *engine.Pipeline, g group) { table(g).History(time.Hour) },
		"Remove: table x belongs":  func(_ *engine.Pipeline, g group) { table(g).Remove(func(account) bool { return true }) },
	} {
		p := engine.New("test")
		declare(p, engine.GroupBy(engine.From(p, "untimed", gen.New(gen.Config{}), codec.JSON[command]()), keyOf))
		expectError(t, p.Validate(), text)
	}
}

func TestValidateNamesTheDependenceOnBatches(t *testing.T) {
	report := must(accounts(engine.OnTimer(obeyTimer)).Plan()).Report
	if text := fmt.Sprint(report.BatchDependent); !strings.Contains(text, "timers fire after all its records") {
		t.Errorf("the report has only %s", text)
	}
}

func TestValidateListsTheTableAsUnbounded(t *testing.T) {
	explained := must(accounts(engine.OnTimer(obeyTimer)).Plan()).Explain(1)
	if text := fmt.Sprint(explained.Unbounded); !strings.Contains(text, "state accounts grows unless") {
		t.Errorf("the unbounded states are only %s", text)
	}
}

func TestInvalidTimersFailTheirCall(t *testing.T) {
	next := func(f func(time.Time) time.Time) []handler {
		return []handler{engine.OnTimer(func(k *keyed, at time.Time) error {
			k.SetTimer(f(at))
			return nil
		})}
	}
	for text, handlers := range map[string][]handler{
		"has no handler":     nil,
		"after its own time": next(func(at time.Time) time.Time { return at }),
		"outside the years":  next(func(time.Time) time.Time { return time.Time{} }),
	} {
		p := engine.New("test")
		engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "x", obey, handlers...)
		_, err := enginetest.Try(t, p, inputsOf([]round{setting(0, 1), {clock: 1}})...)
		expectError(t, err, text)
	}
}

func TestARejectedRecordHasItsLocation(t *testing.T) {
	good := command{Key: "ann", Set: []int64{}, Cancel: []int64{}}
	bad := good
	bad.Fail = true
	rounds := []round{
		{partitions: [3][]command{{good}, {good}, {good, good}}},
		{clock: 1, partitions: [3][]command{{good}, {}, {good, bad}}},
	}
	rejected := enginetest.Run(t, accounts(engine.OnTimer(obeyTimer)), inputsOf(rounds)...).Rejected()
	expect(t, "rejected records", len(rejected), 1)
	expect(t, "partition", rejected[0].Partition, 2)
	expect(t, "offset", rejected[0].Offset, 3)
}

type counter = engine.Keyed[string, int64, struct{}]

func setTimers(k *counter, c command) error {
	for _, at := range c.Set {
		k.SetTimer(second(at))
	}
	return nil
}

func count(k *counter) {
	n, _ := k.Value()
	k.Set(n + 1)
}

func TestATransientErrorRejectsNothing(t *testing.T) {
	p := engine.New("test", engine.OnBadRecord(engine.Skip))
	failure := engine.Transient(errors.New("busy"))
	engine.UpdateByKey(numbers(p, 1), "x", func(k *ticker, _ int64) (err error) {
		k.Set(7)
		err, failure = failure, nil
		return err
	})
	out := writeThrough(p, "x")
	run(t, p, t.TempDir(), false)
	expect(t, "rows", len(out.Content()), 1)
}

func TestATimerCannotHoldUpABatch(t *testing.T) {
	p := engine.New("test")
	tick := engine.OnTimer(func(k *counter, at time.Time) error {
		if k.Watermark().Before(at) {
			return fmt.Errorf("the watermark is only %s", k.Watermark())
		}
		count(k)
		k.SetTimer(at.Add(time.Nanosecond))
		return nil
	})
	engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "x", setTimers, tick)
	r := enginetest.Run(t, p, inputsOf([]round{setting(0, 1), {clock: 1000}, {clock: 1001}})...)
	expect(t, "calls in one batch", enginetest.State[string, int64](r.At(2), "x")["ann"], 100_001)
	expect(t, "calls in two", enginetest.State[string, int64](r, "x")["ann"], 200_002)
}

func TestOnlyATimerThatIsSetTooLateMissesItsWindow(t *testing.T) {
	p := engine.New("test")
	fire := engine.OnTimer(func(k *counter, at time.Time) error {
		k.Emit(struct{}{})
		if secondOf(at) == 10 {
			k.SetTimer(second(20))
		}
		return nil
	})
	_, fired := engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "x", setTimers, fire)
	minutes := engine.GroupByWindow(fired, window.Tumbling(time.Minute), func(struct{}) bool { return true }, "")
	closed := engine.Closed[int64](engine.Aggregate(minutes, "minutes", agg.Count[struct{}]("n")))
	engine.To(engine.Map(closed, func(r engine.Result[bool, int64]) int64 { return r.Value }), "out", target[int64]{})
	r := enginetest.Run(t, p, inputsOf([]round{setting(0, 10), {clock: 600}, setting(601, 30)})...)
	expect(t, "the window's count", string(r.Output("out", 2)[0].Value), "2")
	expect(t, "later output", len(r.Output("out", 3)), 0)
	expect(t, "rejected results", len(r.Rejected()), 1)
	expect(t, "their kind", r.RejectedIn(3)[0].Kind, "late")
}
