package arrival

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/notice"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/txstate"
)

var origin = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// idAt returns the ID of the order or rule at a time after the origin. It is never 0.
func idAt(at time.Duration) int64 { return 1 + int64(at/time.Second) }

// batchOf returns a batch with a record of one source for each time after the origin.
func batchOf(source string, times ...time.Duration) scripted.Step {
	var records []batch.Record
	for _, at := range times {
		value := fmt.Appendf(nil, `{"k":"a","id":%d,"at":%q}`, idAt(at), origin.Add(at).Format(time.RFC3339))
		records = append(records, batch.Record{Value: value})
	}
	return scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: source, Topic: source}: records}}
}

func every(period time.Duration, count int) (times []time.Duration) {
	for i := range count {
		times = append(times, time.Duration(i)*period)
	}
	return times
}

// trial is a pipeline with its input, and what it has produced so far.
type trial struct {
	*testing.T
	plan  *plan.Plan
	input *scripted.Input
	db    *pebblestate.DB
	board *notice.Board

	found map[int64]int64 // the rule of each order
	late  int64
}

// newTrial prepares the batches, and an empty one that releases what they leave due.
func newTrial(t *testing.T, pl *plan.Plan, steps ...scripted.Step) *trial {
	script, err := scripted.NewScript(pl, "test", nil, append(slices.Clip(steps), scripted.Step{}))
	check(t, err)
	db, err := scripted.OpenMemory(t.Context(), pl)
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	board := notice.New(notice.Config{Plan: pl, Logger: hclog.NewNullLogger(), Now: time.Now})
	return &trial{T: t, plan: script.Plan(pl), input: script.Input(), db: db, board: board, found: map[int64]int64{}}
}

// run starts the pipeline again for each batch, so that each depends only on what is stored.
func (r *trial) run() *trial {
	for n := range r.input.Batches {
		in := scripted.Input{Sources: r.input.Sources, Batches: r.input.Batches[:n+1]}
		check(r.T, in.Run(r.Context(), r.plan, r.db, scripted.Circumstances{
			Pending: 1, Wire: true, Notices: r.board, OnOutput: r.collect,
			OnCommit: func(e *txstate.Entry) { r.late += e.Counts.Late },
		}))
	}
	return r
}

func (r *trial) collect(_ string, out *sink.Output) {
	for _, record := range out.All() {
		var p priced
		if err := json.Unmarshal(record.Value, &p); err != nil {
			r.Error(err)
		}
		r.found[p.ID] = p.Rule
	}
}

// expect checks the number of late rows, and that each of the orders has found the rule of its day.
func (r *trial) expect(late int64, orders ...time.Duration) {
	r.Helper()
	if r.late != late {
		r.Errorf("%d rows are late, want %d", r.late, late)
	}
	for _, at := range orders {
		if got, want := r.found[idAt(at)], idAt(at.Truncate(day)); got != want {
			r.Fatalf("the order at %s has found rule %d, want %d", at, got, want)
		}
	}
}

// compareWithCluster checks that a cluster that spills, and never restarts, computes the same.
func (r *trial) compareWithCluster() {
	difference, err := r.input.OnSlots(r.Context(), r.plan, r.db, 2, scripted.Circumstances{Pending: 3, Spill: 16 << 10})
	if err != nil || difference != "" {
		r.Errorf("in a cluster: %s %v", difference, err)
	}
}

func TestAnIdleTableFollowsItsReader(t *testing.T) {
	orders := every(time.Hour, 10)
	steps := []scripted.Step{batchOf("rules", 0), batchOf("orders", orders...), {Idle: []string{"rules"}}}
	eachPipeline(t, func(t *testing.T, pl *plan.Plan) {
		r := newTrial(t, pl, steps...).run()
		r.expect(0, orders[:9]...)
		if len(r.found) != 9 {
			t.Errorf("the order at the watermark has not waited: %v", r.found)
		}
		r.compareWithCluster()
		if found := newTrial(t, pl, steps[:2]...).run().found; len(found) > 0 {
			t.Errorf("before the table is idle: %v", found)
		}
	})
}

// A rule is announced a day ahead while the orders are idle. An operator in event time follows the lookup.
func TestATableDoesNotRaiseAnIdleReader(t *testing.T) {
	announce := batchOf("rules", 0, day)
	announce.Idle = []string{"orders"}
	steps := []scripted.Step{batchOf("orders", time.Hour), announce, batchOf("orders", 2*time.Hour, 3*time.Hour)}
	window := "  hourly: {from: %s, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}\nsinks:"
	withTimers := func(orders lookupEvents, table rules) engine.Stream[priced] {
		delayed(engine.LookupAsOf(orders, table, "first", lookupEvent.key, func(order lookupEvent, _ *lookupEvent) lookupEvent { return order }))
		return appended(orders, table)
	}
	for name, pl := range map[string]*plan.Plan{
		"Go":   inGo(t, withTimers),
		"YAML": inFile(t, "p.yaml", yamlText, "sinks:", fmt.Sprintf(window, "priced")),
	} {
		t.Run(name, func(t *testing.T) {
			r := newTrial(t, pl, steps...).run()
			r.expect(0, time.Hour, 2*time.Hour, 3*time.Hour)
			r.compareWithCluster()
		})
	}
	t.Run("unless an operator reads the records of both", func(t *testing.T) {
		pl := inFile(t, "p.yaml", yamlText, "sinks:", fmt.Sprintf(window, "[priced, rules]"), "lateness: 0s", "lateness: 0s, idle: 1m")
		newTrial(t, pl, steps...).run().expectLate()
	})
}

func (r *trial) expectLate() {
	r.Helper()
	if r.late == 0 {
		r.Error("no row is late, so the idle stream has not followed the table")
	}
}

// ordersBacklog has ten daily rules, then the orders in three batches, and one more order that releases them all.
func ordersBacklog(orders []time.Duration) (steps []scripted.Step) {
	for rules := range slices.Chunk(every(day, 10), 2) {
		steps = append(steps, batchOf("rules", rules...))
	}
	for part := range slices.Chunk(orders, len(orders)/3) {
		steps = append(steps, batchOf("orders", part...))
	}
	return append(steps, batchOf("orders", 8*day))
}

func TestTheHistoryWaitsForItsReader(t *testing.T) {
	orders := every(time.Hour, 144)
	eachPipeline(t, func(t *testing.T, pl *plan.Plan) {
		r := newTrial(t, pl, ordersBacklog(orders)...).run()
		r.expect(0, orders...)
		r.compareWithCluster()
	})
}

func TestAWeeksBacklog(t *testing.T) {
	orders := every(3*time.Second, 201_600)
	newTrial(t, inFile(t, "p.yaml", yamlText), ordersBacklog(orders)...).run().expect(0, orders...)
}

func TestTheHistoryIsTrimmedOnceItsReaderHasCaughtUp(t *testing.T) {
	sizeWithReaderAt := func(at time.Duration) (size int) {
		r := newTrial(t, inGo(t, appended),
			batchOf("rules", every(day, 100)...), batchOf("orders", at), batchOf("rules", 100*day), batchOf("rules", 101*day))
		snap, err := r.run().db.Snapshot()
		check(t, err)
		for _, name := range []string{"rule.history", "rule.index"} {
			for row, err := range snap.Scan(t.Context(), name, nil, nil) {
				check(t, err)
				size += len(row.Value)
			}
		}
		check(t, snap.Close())
		return size
	}
	if pinned, trimmed := sizeWithReaderAt(0), sizeWithReaderAt(99*day); trimmed*10 >= pinned {
		t.Errorf("the history has %d bytes, and %d while it is pinned", trimmed, pinned)
	}
}

func TestLateVersionsAreCountedAndKept(t *testing.T) {
	eachPipeline(t, func(t *testing.T, pl *plan.Plan) {
		r := newTrial(t, pl,
			batchOf("rules", 5*day, 0), batchOf("rules", day, 2*day, 6*day), batchOf("rules", 3*day),
			batchOf("orders", 2*day, 4*day)).run()
		r.expect(0, 2*day)
		_, warnings := r.board.Report()
		if len(warnings) != 1 || !strings.HasSuffix(warnings[0], "; 3 rows so far") ||
			!strings.Contains(warnings[0], "behind the watermark 2025-01-06T00:00:00Z") {
			t.Errorf("warnings: %q", warnings)
		}
	})
}

func TestValidateNamesAReaderWithoutEventTime(t *testing.T) {
	p := engine.New("p")
	from := func(name string) lookupEvents {
		return engine.From(p, name, file.Paths(name), codec.JSON[lookupEvent]())
	}
	table := engine.Latest(from("rules").EventTime(lookupEvent.time, 0), "rule", lookupEvent.key).History(day)
	engine.To(updating(from("orders"), table), "out", filesink.JSON[priced]("out"))
	untimed, err := p.Plan()
	check(t, err)
	for _, c := range []struct {
		plan  *plan.Plan
		named bool
	}{
		{untimed, true},
		{inGo(t, updating), false},
		{inFile(t, "p.yaml", yamlText, ", time: {field: at, lateness: 0s}}\n  rules", "}\n  rules"), true},
		{inFile(t, "p.yaml", yamlText), false},
	} {
		if got := fmt.Sprint(c.plan.Report.BatchDependent); strings.Contains(got, "orders has no event time") != c.named {
			t.Errorf("%s; want the reader named: %t", got, c.named)
		}
	}
}
