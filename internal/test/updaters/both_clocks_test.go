package updaters

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/window"
)

// In this file, times are seconds since enginetest.Clock. Batch i, counted from 0, has the timestamp i.

// reminder sets or cancels timers on both clocks.
type reminder struct {
	Key          string
	At           int64
	Event, Batch []int64
	Cancels      bool
}

type reminded = engine.Keyed[string, int64, string]

func afterClock(seconds int64) time.Time {
	return enginetest.Clock.Add(time.Duration(seconds) * time.Second)
}

func sinceClock(t time.Time) int64 { return int64(t.Sub(enginetest.Clock) / time.Second) }

// shape describes windows of ten seconds. The zero value stands for none.
type shape struct {
	slide   int64
	byBatch bool
}

const windowSeconds = 10

// bounds returns the last times for which the timers of a window can be set.
func (s shape) bounds(start int64) (event, batch int64) {
	const none = 1 << 20
	switch {
	case s.slide == 0:
		return none, none
	case s.byBatch:
		return none, start + windowSeconds
	}
	return start + windowSeconds, none
}

// reminders counts the records of each window and key, in its value and in a map. A timer emits both.
func reminders(s shape) *engine.Pipeline {
	seen := engine.NewKeyedMap[int64, struct{}]("seen")
	startOf := func(k *reminded) int64 {
		if s.slide == 0 {
			return 0
		}
		return sinceClock(k.Window().Start)
	}
	onRecord := func(k *reminded, r reminder) error {
		n, _ := k.Value()
		k.Set(n + 1)
		seen.Of(k).Set(n, struct{}{})
		editEvent, editBatch := k.SetTimer, k.SetTimerByBatch
		if r.Cancels {
			editEvent, editBatch = k.CancelTimer, k.CancelTimerByBatch
		}
		lastEvent, lastBatch := s.bounds(startOf(k))
		for _, at := range r.Event {
			editEvent(afterClock(min(at, lastEvent)))
		}
		for _, at := range r.Batch {
			editBatch(afterClock(min(at, lastBatch)))
		}
		return nil
	}
	emitting := func(clock string) func(*reminded, time.Time) error {
		return func(k *reminded, at time.Time) error {
			n, _ := k.Value()
			k.Emit(fmt.Sprintln(k.Key(), startOf(k), clock, sinceClock(at), n, seen.Of(k).Len()))
			return nil
		}
	}
	p := engine.New("test")
	in := engine.From(p, "in", gen.New(gen.Config{}), codec.StdJSON[reminder]()).
		EventTime(func(r reminder) time.Time { return afterClock(r.At) }, 0)
	key := func(r reminder) string { return r.Key }
	g := engine.GroupBy(in, key)
	if s.slide > 0 {
		w := window.Sliding(windowSeconds*time.Second, time.Duration(s.slide)*time.Second)
		if s.byBatch {
			w = w.ByBatchTime()
		}
		g = engine.GroupByWindow(in, w, key, "")
	}
	table, results := engine.UpdateByKey(g, "x", onRecord, engine.OnTimerByBatch(emitting("batch")), engine.OnTimer(emitting("event")))
	table.Maps(seen)
	enginetest.Watch(results, "out")
	return p
}

type paneID struct {
	key   string
	start int64
}

type pane struct {
	count        int64
	event, batch map[int64]bool
}

// reminderModel is what reminders should do.
type reminderModel struct {
	shape
	panes     map[paneID]*pane
	watermark int64
	late      int
}

func (m *reminderModel) hasEnded(start, now int64) bool {
	if m.byBatch {
		return start+windowSeconds <= now
	}
	return m.slide > 0 && start+windowSeconds <= m.watermark
}

// windowsOf returns the starts of a record's windows, or nil if it is late.
func (m *reminderModel) windowsOf(r reminder, now int64) (starts []int64) {
	if m.slide == 0 {
		return []int64{0}
	}
	at := r.At
	if m.byBatch {
		at = now
	}
	for start := at - windowSeconds + 1; start <= at; start++ {
		if start%m.slide != 0 {
			continue
		}
		if m.hasEnded(start, now) {
			return nil
		}
		starts = append(starts, start)
	}
	return starts
}

func (m *reminderModel) add(r reminder, now int64) {
	starts := m.windowsOf(r, now)
	if starts == nil {
		m.late++
	}
	for _, start := range starts {
		id := paneID{r.Key, start}
		if m.panes[id] == nil {
			m.panes[id] = &pane{event: map[int64]bool{}, batch: map[int64]bool{}}
		}
		p := m.panes[id]
		p.count++
		lastEvent, lastBatch := m.bounds(start)
		for _, at := range r.Event {
			p.event[min(at, lastEvent)] = !r.Cancels
		}
		for _, at := range r.Batch {
			p.batch[min(at, lastBatch)] = !r.Cancels
		}
	}
}

// run returns the sorted results of one batch.
func (m *reminderModel) run(records []reminder, now int64) (results []string) {
	for _, r := range records {
		m.add(r, now)
	}
	for id, p := range m.panes {
		fire := func(clock string, timers map[int64]bool, until int64) {
			for at, isSet := range timers {
				if isSet && at <= until {
					results = append(results, fmt.Sprintln(id.key, id.start, clock, at, p.count, p.count))
					delete(timers, at)
				}
			}
		}
		fire("event", p.event, m.watermark)
		fire("batch", p.batch, now)
		if m.hasEnded(id.start, now) {
			delete(m.panes, id)
		}
	}
	for _, r := range records {
		m.watermark = max(m.watermark, r.At)
	}
	slices.Sort(results)
	return results
}

func randomReminders(random *rand.Rand, now int64) (records []reminder) {
	times := func() (all []int64) {
		count := []int{0, 1, 2, 60}[random.IntN(4)] // 60 do not fit in a row
		for range count {
			all = append(all, now-2+random.Int64N(8+2*int64(count)))
		}
		return all
	}
	for range random.IntN(3) {
		records = append(records, reminder{
			Key: fmt.Sprint("k", random.IntN(3)), At: now - random.Int64N(2)*random.Int64N(20),
			Event: times(), Batch: times(), Cancels: random.IntN(4) == 0,
		})
	}
	return records
}

func TestBothClocksAndWindowsFollowTheModel(t *testing.T) {
	type paneKey struct {
		Start, End time.Time
		Key        string
	}
	for i, s := range []shape{{}, {slide: 10}, {slide: 5}, {slide: 5, byBatch: true}} {
		t.Run(fmt.Sprintf("%+v", s), func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, uint64(i)))
			m := reminderModel{shape: s, panes: map[paneID]*pane{}, watermark: -1000}
			var inputs []enginetest.Input
			var want [][]string
			for now := range int64(80) {
				records := randomReminders(random, now)
				var lines []string
				for _, r := range records {
					lines = append(lines, string(must(json.Marshal(r))))
				}
				inputs = append(inputs, enginetest.Input{"in": lines})
				want = append(want, m.run(records, now))
			}
			r := enginetest.Run(t, reminders(s), inputs...)
			for i, e := range r.Entries {
				got := enginetest.Rows[string](r, "out", e.Txid)
				expect(t, fmt.Sprint("batch ", i), slices.Sorted(slices.Values(got)), want[i])
			}
			expect(t, "late records", len(r.Rejected()), m.late)
			if s.slide == 0 {
				return
			}
			counts := map[engine.Spanned[string]]int64{}
			for id, p := range m.panes {
				span := engine.Span{Start: afterClock(id.start), End: afterClock(id.start + windowSeconds)}
				counts[engine.Spanned[string]{Window: span, Key: id.key}] = p.count
			}
			expect(t, "values", enginetest.State[engine.Spanned[string], int64](r, "x"), counts)
			expect(t, "keys with entries", len(enginetest.Maps[paneKey, int64, struct{}](r, "x.seen")), len(counts))
		})
	}
}

// deadlines gives each of two keys a timer in event time, and one in batch time that is due after a delay. Each emits
// the name of its clock.
func deadlines(name string, delay time.Duration, out *sinktest.Memory, opts ...engine.PipelineOption) *engine.Pipeline {
	type keyed = engine.Keyed[int64, int64, string]
	emitting := func(clock string) func(*keyed, time.Time) error {
		return func(k *keyed, _ time.Time) error {
			k.Emit(clock)
			return nil
		}
	}
	handlers := []engine.TimerHandler[int64, int64, string]{engine.OnTimer(emitting("event"))}
	if delay > 0 {
		handlers = append(handlers, engine.OnTimerByBatch(emitting("batch")))
	}
	p := engine.New("test", opts...)
	_, results := engine.UpdateByKey(numbers(p, 2), name, func(k *keyed, n int64) error {
		k.Set(n)
		k.SetTimer(origin.Add(time.Minute))
		if delay > 0 {
			k.SetTimerByBatch(k.BatchTime().Add(delay))
		}
		return nil
	}, handlers...)
	engine.To(results, "out", target[string]{out})
	return p
}

func TestTheSecondClockFiresAfterARestart(t *testing.T) {
	const delay = 300 * time.Millisecond
	for name, opts := range map[string][]engine.PipelineOption{"alone": nil, "cluster": inCluster(t)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			out := new(sinktest.Memory)
			run(t, deadlines("x", delay, out, opts...), dir, false)
			time.Sleep(delay) // all timers in batch time are due then

			rename := engine.WithMigration(engine.Migration{Name: "rename", Rename: map[string]string{"x": "y"}})
			p := deadlines("y", delay, out, append(opts, rename)...)
			expect(t, "open", run(t, p, dir, false), []string{"y: 2 timer until 1m0s"})
			expect(t, "results", linesIn(t, out), []string{`"batch"`, `"batch"`})
			expect(t, "open after a drain", run(t, p, dir, true), nil)
			expect(t, "all results", linesIn(t, out), []string{`"batch"`, `"batch"`, `"event"`, `"event"`})
			verify(t, p, dir)
		})
	}
}

func TestAddingOrRemovingTheSecondClockKeepsTheFirst(t *testing.T) {
	for name, delays := range map[string][2]time.Duration{"add": {0, time.Hour}, "remove": {time.Hour, 0}} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			out := new(sinktest.Memory)
			run(t, deadlines("x", delays[0], out), dir, false)
			expectError(t, startError(t, deadlines("x", delays[1], out), dir), "timers in batch time")
			edit := accepting("edit")
			if name == "remove" {
				expectError(t, startError(t, deadlines("x", delays[1], out, edit), dir), "sink out may")
				edit = engine.WithMigration(engine.Migration{Name: "edit", Accept: true, AcceptLoss: []string{"out"}})
			}
			p := deadlines("x", delays[1], out, edit)
			expect(t, "open", run(t, p, dir, true), nil)
			expect(t, "results", linesIn(t, out), []string{`"event"`, `"event"`})
			expect(t, "timers", printed(t, p, dir, "x.timers"), "key,timer")
		})
	}
}

func TestDeletingAKeyCancelsItsTimersOnBothClocks(t *testing.T) {
	dir := t.TempDir()
	p := deadlines("x", time.Hour, new(sinktest.Memory))
	run(t, p, dir, false)
	must(admin.DeleteKeys(t.Context(), admin.Target{Pipeline: p, DataDir: dir}, "x", []string{"1"}))
	open := run(t, p, dir, false)
	expect(t, "states with timers", len(open), 2)
	expect(t, "timers of the other key", strings.Count(strings.Join(open, "\n"), ": 1 timer"), 2)
}

func TestTheResultOfAWindowsEndIsInThatWindow(t *testing.T) {
	type keyed = engine.Keyed[bool, []int64, []int64]
	all := func(int64) bool { return true }
	collect := func(k *keyed, n int64) error {
		list, _ := k.Value()
		k.Set(append(list, n))
		k.SetTimer(k.Window().End)
		return nil
	}
	onEnd := engine.OnTimer(func(k *keyed, _ time.Time) error {
		list, _ := k.Value()
		k.Emit(list)
		return nil
	})
	type declaration = func(engine.Grouped[bool, int64], string, func(*keyed, int64) error,
		...engine.TimerHandler[bool, []int64, []int64]) (engine.Table[bool, []int64], engine.Stream[[]int64])
	var byArrival, byTime declaration = engine.UpdateByKey, engine.UpdateInTimeOrder
	for want, declare := range map[string]declaration{"[7 3]": byArrival, "[3 7]": byTime} {
		p := engine.New("test")
		lines := engine.From(p, "in", gen.New(gen.Config{}), codec.String())
		tens := window.Tumbling(10 * time.Second)
		g := engine.GroupByWindow(engine.Map(lines, parseNumber).EventTime(afterClock, 0), tens, all, "")
		_, lists := declare(g, "x", collect, onEnd)
		enginetest.Watch(engine.LateOf(g), "late")
		again := engine.GroupByWindow(engine.Map(lists, func(l []int64) string { return fmt.Sprint(l) }), tens,
			func(l string) string { return l }, "")
		closed := engine.Closed[int64](engine.Aggregate(again, "lists", agg.Count[string]("n")))
		enginetest.Watch(engine.Map(closed, func(r engine.Result[string, int64]) string {
			return fmt.Sprint(sinceClock(r.Window.Start), " ", r.Key)
		}), "out")

		r := enginetest.Run(t, p, enginetest.Input{"in": {"7", "3"}}, enginetest.Input{"in": {"10"}}, enginetest.Input{"in": {"9"}})
		expect(t, "closed", enginetest.Rows[string](r, "out", 3), []string{"0 " + want})
		expect(t, "late", enginetest.Rows[int64](r, "late", 3), []int64{9})
		expect(t, "rejected", len(r.Rejected()), 0)
		for key := range enginetest.State[engine.Spanned[bool], []int64](r, "x") {
			expect(t, "the start of a window that is kept", sinceClock(key.Window.Start), 10)
		}
	}
}

func TestADrainEndsWindowsWithoutTimers(t *testing.T) {
	for name, opts := range map[string][]engine.PipelineOption{"alone": nil, "cluster": inCluster(t)} {
		t.Run(name, func(t *testing.T) {
			p := engine.New("test", opts...)
			g := engine.GroupByWindow(numberStream(p, 3), window.Tumbling(time.Hour), func(n int64) int64 { return n % 2 }, "")
			engine.UpdateByKey(g, "x", func(k *ticker, n int64) error {
				k.Set(n)
				return nil
			})
			table := writeThrough(p, "x")
			dir := t.TempDir()
			expect(t, "open", run(t, p, dir, false), []string{"x: 2 timer until 1h0m0s"})
			expect(t, "rows", len(table.Content()), 2)
			expect(t, "open after a drain", run(t, p, dir, true), nil)
			expect(t, "rows after it", len(table.Content()), 0)
			verify(t, p, dir)
		})
	}
}

func TestATimerAfterItsWindowFailsItsCall(t *testing.T) {
	p := engine.New("test")
	g := engine.GroupByWindow(commands(p), window.Tumbling(time.Minute), keyOf, "")
	engine.UpdateByKey(g, "x", obey, engine.OnTimer(obeyTimer))
	_, err := enginetest.Try(t, p, inputsOf([]round{setting(0, 600)})...)
	expectError(t, err, "its window ends at")
}
