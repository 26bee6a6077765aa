package updaters

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
	"github.com/tridentd/tridentd/window"
)

const patience = 2 * time.Minute

// origin is the event time of all numbers.
var origin = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

func numberStream(p *engine.Pipeline, count int64) engine.Stream[int64] {
	return numbersAt(p, count, func(int64) time.Time { return origin })
}

// numbersAt is numberStream with other event times.
func numbersAt(p *engine.Pipeline, count int64, timeOf func(int64) time.Time) engine.Stream[int64] {
	lines := engine.From(p, "in", countingSource(count), codec.String())
	return engine.Map(lines.EventTime(func(line string) time.Time { return timeOf(parseNumber(line)) }, 0), parseNumber)
}

// countingSource has the numbers below count, as text.
func countingSource(count int64) gen.Source {
	return gen.New(gen.Config{Count: count, MaxBytes: 20, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = strconv.AppendInt(r.Value, n, 10)
	}})
}

func parseNumber(line string) int64 { return must(strconv.ParseInt(line, 10, 64)) }

// numbers has one record for each key below count.
func numbers(p *engine.Pipeline, count int64) engine.Grouped[int64, int64] {
	return engine.GroupBy(numberStream(p, count), func(n int64) int64 { return n })
}

type outside struct{ table *sinktest.MemoryTable }

func (outside) Describe(state.Schema) (string, error) { return "memory", nil }
func (outside) Expires() bool                         { return false }

func (o outside) Open(string, state.Schema, emitter.Env) (sink.Table, error) { return o.table.Open() }

func writeThrough(p *engine.Pipeline, name string) *sinktest.MemoryTable {
	table := new(sinktest.MemoryTable)
	engine.WriteThrough(p, name, outside{table})
	return table
}

// run processes all input, and returns what stays open.
func run(t *testing.T, p *engine.Pipeline, dir string, drain bool) (open []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	h, err := engine.Start(ctx, p, engine.Options{DataDir: dir, UntilCaughtUp: true, Drain: drain})
	if err == nil {
		err = h.Wait()
	}
	if err != nil || ctx.Err() != nil {
		t.Fatal(err, ctx.Err())
	}
	for _, o := range h.Status().Open {
		open = append(open, fmt.Sprint(o.State, ": ", o.Count, " ", o.Kind, " until ", o.Until.Sub(origin)))
	}
	return open
}

func verify(t *testing.T, p *engine.Pipeline, dir string) {
	t.Helper()
	report, err := admin.Verify(t.Context(), admin.Target{Pipeline: p, DataDir: dir}, admin.VerifyOptions{})
	if err != nil || report.Batches == 0 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
}

func linesIn(t *testing.T, out *sinktest.Memory) (lines []string) {
	for _, r := range must(out.Records(t.Context())) {
		lines = append(lines, string(r.Value))
	}
	slices.Sort(lines)
	return lines
}

// inCluster returns the options of a cluster with a broker of its own.
func inCluster(t *testing.T) []engine.PipelineOption {
	broker := must(kfake.NewCluster(kfake.NumBrokers(1)))
	t.Cleanup(broker.Close)
	journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute}).Lease(time.Minute)
	return []engine.PipelineOption{
		engine.WithLedger(engine.Ledger{In: journal}), engine.WithCluster(engine.Cluster{Slots: 2}),
	}
}

// ticker counts the timers of its key.
type ticker = engine.Keyed[int64, int64, int64]

func tickEvery(period time.Duration) func(*ticker, time.Time) error {
	return func(k *ticker, at time.Time) error {
		n, _ := k.Value()
		k.Set(n + 1)
		k.Emit(k.Key())
		k.SetTimer(at.Add(period))
		return nil
	}
}

func tickInBatchTime(p *engine.Pipeline, period time.Duration) {
	engine.UpdateByKey(numbers(p, 4), "ticks", func(k *ticker, _ int64) error {
		k.SetTimer(k.BatchTime().Add(period))
		return nil
	}, engine.OnTimerByBatch(tickEvery(period)))
}

// Closing a window fires a timer here, whose result opens the next window.
func TestADrainEndsAlthoughTimersRecur(t *testing.T) {
	out := new(sinktest.Memory)
	build := func() *engine.Pipeline {
		p := engine.New("test")
		_, ticks := engine.UpdateByKey(numbers(p, 2), "ticks", func(k *ticker, _ int64) error {
			k.SetTimer(origin.Add(time.Minute))
			return nil
		}, engine.OnTimer(tickEvery(time.Minute)))
		hours := engine.GroupByWindow(ticks, window.Tumbling(time.Hour), func(int64) bool { return true }, "")
		closed := engine.Closed[int64](engine.Aggregate(hours, "hours", agg.Count[int64]("n")))
		counts := engine.Map(closed, func(r engine.Result[bool, int64]) int64 { return r.Value })
		engine.To(counts, "out", target[int64]{out})
		return p
	}
	dir := t.TempDir()
	expect(t, "open before the drain", run(t, build(), dir, false), []string{"ticks: 2 timer until 1m0s"})
	open := run(t, build(), dir, true)
	expect(t, "open after it", open, []string{"hours: 1 window until 2h0m0s", "ticks: 2 timer until 1h1m0s"})
	expect(t, "ticks in the first hour", linesIn(t, out), []string{fmt.Sprint(2 * 59)})
	verify(t, build(), dir)
}

func TestABoundedRunEndsAlthoughATimerIsAlwaysDue(t *testing.T) {
	for _, drain := range []bool{false, true} {
		p := engine.New("test")
		engine.UpdateByKey(numbers(p, 1), "ticks", func(k *ticker, _ int64) error {
			k.SetTimer(k.BatchTime())
			return nil
		}, engine.OnTimerByBatch(tickEvery(time.Nanosecond)))
		expect(t, "states with timers", len(run(t, p, t.TempDir(), drain)), 1)
	}
}

func TestTimersInBatchTimeFireWithoutInput(t *testing.T) {
	for workers, opts := range map[int][]engine.PipelineOption{1: nil, 2: inCluster(t)} {
		t.Run(fmt.Sprint(workers, " workers"), func(t *testing.T) {
			var last *engine.Handle
			for i := range workers {
				p := engine.New("test", opts...)
				tickInBatchTime(p, 50*time.Millisecond)
				h := must(engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), Worker: fmt.Sprint(i)}))
				t.Cleanup(func() { _ = h.Wait() })
				last = h
			}
			deadline := time.After(patience)
			for {
				ticks, _, err := engine.ReadState[int64, int64](t.Context(), last, "ticks")
				if len(ticks) == 4 && slices.Min(slices.Collect(maps.Values(ticks))) >= 3 {
					return
				}
				select {
				case <-last.Done():
					t.Fatal(last.Wait())
				case <-deadline:
					t.Fatal(ticks, err)
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
}

type (
	inEuros struct{ Euros int64 }
	inCents struct{ Wallet struct{ Cents int64 } }
)

func toCents(old inEuros) (v inCents, _ error) {
	v.Wallet.Cents = 100 * old.Euros
	return v, nil
}

// holding stores a value for the keys 0 and 1, with more timers than fit in a row. The last timer emits the value, and
// deletes that of key 0.
func holding[V any](p *engine.Pipeline, name, version string, v V, out *sinktest.Memory) *engine.Pipeline {
	type keyed = engine.Keyed[int64, V, V]
	last := origin.Add(100 * time.Second)
	table, results := engine.UpdateByKey(numbers(p, 2), name, func(k *keyed, _ int64) error {
		k.Set(v)
		for i := range 101 {
			k.SetTimer(origin.Add(time.Duration(i+1) * time.Second))
		}
		k.CancelTimer(last.Add(time.Second))
		return nil
	}, engine.OnTimer(func(k *keyed, at time.Time) error {
		if at.Equal(last) {
			stored, _ := k.Value()
			k.Emit(stored)
			if k.Key() == 0 {
				k.Delete()
			}
		}
		return nil
	}))
	table.Version(version)
	engine.To(results, "out", target[V]{out})
	return p
}

func TestWriteThrough(t *testing.T) {
	p := holding(engine.New("test"), "held", "", inEuros{5}, new(sinktest.Memory))
	table := writeThrough(p, "held")
	dir := t.TempDir()
	expect(t, "open", run(t, p, dir, false), []string{"held: 200 timer until 1m40s"})
	expect(t, "rows", len(table.Content()), 2)
	run(t, p, dir, true)
	expect(t, "rows after the timers", slices.Collect(maps.Values(table.Content())), []string{`{"key":1,"euros":5}`})
}

func TestEditsKeepTheTimers(t *testing.T) {
	type program func(*engine.Pipeline, *sinktest.Memory) *engine.Pipeline
	euros := func(name, version string) program {
		return func(p *engine.Pipeline, out *sinktest.Memory) *engine.Pipeline {
			return holding(p, name, version, inEuros{6}, out)
		}
	}
	cents := func(p *engine.Pipeline, out *sinktest.Memory) *engine.Pipeline {
		return holding(p, "held", "", inCents{}, out)
	}
	convert := []engine.Conversion{engine.Convert("held", toCents)}
	for _, c := range []struct {
		migration engine.Migration
		edited    program
		want      string
	}{
		{engine.Migration{Name: "convert", Convert: convert}, cents, `{"Wallet":{"Cents":500}}`},
		{engine.Migration{Name: "accept", Accept: true}, euros("held", "2"), `{"Euros":5}`},
		{engine.Migration{Name: "rebuild", Rebuild: []string{"held"}, AcceptLoss: []string{"out"}}, euros("held", "2"), `{"Euros":6}`},
		{engine.Migration{Name: "rename", Rename: map[string]string{"held": "kept"}}, euros("kept", ""), `{"Euros":5}`},
	} {
		t.Run(c.migration.Name, func(t *testing.T) {
			dir := t.TempDir()
			out := new(sinktest.Memory)
			run(t, holding(engine.New("test"), "held", "", inEuros{5}, out), dir, false)
			err := engine.Run(t.Context(), c.edited(engine.New("test"), out), engine.Options{DataDir: dir, UntilCaughtUp: true})
			expect(t, "a start without the migration", batch.CodeOf(err), batch.CodePlanChanged)
			p := c.edited(engine.New("test", engine.WithMigration(c.migration)), out)
			expect(t, "open", run(t, p, dir, true), nil)
			expect(t, "results", linesIn(t, out), []string{c.want, c.want})
			verify(t, p, dir)
		})
	}
}

func TestADrainInACluster(t *testing.T) {
	out := new(sinktest.Memory)
	p := holding(engine.New("test", inCluster(t)...), "held", "", inEuros{5}, out)
	expect(t, "open", run(t, p, t.TempDir(), true), nil)
	expect(t, "results", linesIn(t, out), []string{`{"Euros":5}`, `{"Euros":5}`})
}

func TestNewStatesDownstreamAreBackfilled(t *testing.T) {
	declare := func(p *engine.Pipeline) (engine.Table[int64, int64], engine.Stream[int64]) {
		return engine.UpdateByKey(numbers(p, 3), "ticks", func(k *ticker, _ int64) error {
			k.SetTimer(origin.Add(time.Minute))
			return nil
		}, engine.OnTimer(tickEvery(time.Minute)))
	}
	dir := t.TempDir()
	p := engine.New("test")
	declare(p)
	run(t, p, dir, true)

	p = engine.New("test", engine.WithMigration(engine.Migration{Name: "add", Backfill: []string{"sum", "count"}}))
	table, results := declare(p)
	engine.AggregateRows(engine.AllRows(engine.FromTable(table)), "sum", engine.Sum("n", func(n int64) int64 { return n }))
	engine.Aggregate(engine.GroupBy(results, func(int64) bool { return true }, "all"), "count", agg.Count[int64]("n"))
	totals := []*sinktest.MemoryTable{writeThrough(p, "sum"), writeThrough(p, "count")}
	run(t, p, dir, true)
	for _, total := range totals {
		expect(t, "two ticks of three keys", slices.Collect(maps.Values(total.Content())), []string{`{"all":true,"n":6}`})
	}
}

func TestRemovingTheHandlerNeedsADecision(t *testing.T) {
	dir := t.TempDir()
	run(t, holding(engine.New("test"), "held", "", inEuros{5}, new(sinktest.Memory)), dir, false)
	edited := func(opts ...engine.PipelineOption) *engine.Pipeline {
		p := engine.New("test", opts...)
		engine.UpdateByKey(numbers(p, 2), "held", func(*engine.Keyed[int64, inEuros, bool], int64) error { return nil })
		return p
	}
	err := engine.Run(t.Context(), edited(), engine.Options{DataDir: dir, UntilCaughtUp: true})
	expectError(t, err, "timers in event time")
	p := edited(engine.WithMigration(engine.Migration{Name: "edit", Accept: true}))
	table := writeThrough(p, "held")
	expect(t, "open", run(t, p, dir, true), nil)
	expect(t, "rows", len(table.Content()), 2)
}
