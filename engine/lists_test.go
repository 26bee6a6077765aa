package engine_test

import (
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

type twoLists struct {
	Rows  agg.Collect[string]
	Sum   agg.Sum[float64]
	Sizes agg.Collect[int]
}

// listsAndSum has a sum whose last digits depend on how its terms are grouped.
var listsAndSum = agg.Fields(func(a *twoLists, v string) {
	a.Rows.Add(v)
	a.Sum.Add(math.Sqrt(float64(crc32.ChecksumIEEE([]byte(v)))))
	a.Sizes.Add(len(v))
})

// listStates build a state called lists. Those with windows send the closed ones on to a state called closed.
var listStates = map[string]func(in engine.Stream[string]){
	"float sum": func(in engine.Stream[string]) { engine.Aggregate(engine.GroupBy(in, initial), "lists", listsAndSum) },
	"ttl": func(in engine.Stream[string]) {
		engine.Aggregate(engine.GroupBy(in, initial), "lists", listsAndSum).TTL(100 * time.Second)
	},
	"window":        listWindows(window.Tumbling(500 * time.Second)),
	"sessions":      listWindows(window.Session(30 * time.Second)),
	"count windows": listWindows(window.SlidingCount(200, 120)),
}

func listWindows(w window.Windows) func(engine.Stream[string]) {
	return func(in engine.Stream[string]) {
		lists := engine.Aggregate(engine.GroupByWindow(in, w, initial, "k"), "lists", listsAndSum)
		type closed = engine.Result[string, twoLists]
		byKey := engine.GroupBy(engine.Closed[twoLists](lists), func(r closed) string { return fmt.Sprint(r.Key, r.Window) })
		engine.Aggregate(byKey, "closed", agg.LastOf("row", func(r closed) string { return fmt.Sprint(r.Value) }))
	}
}

func scriptedRun(t testing.TB, p *engine.Pipeline, steps []scripted.Step) (*plan.Plan, *scripted.Input) {
	t.Helper()
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	script, err := scripted.NewScript(pl, "lists", nil, steps)
	if err != nil {
		t.Fatal(err)
	}
	return script.Plan(pl), script.Input()
}

// listRun is what a run of one of listStates has left.
type listRun struct {
	db      *pebblestate.DB
	rows    []string // of lists and closed, after each batch
	chain   uint64
	written []int // bytes, by batch
}

func runLists(t *testing.T, pl *plan.Plan, in *scripted.Input) *listRun {
	t.Helper()
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	r := &listRun{db: db}
	c := scripted.Circumstances{Procs: 2, Pending: 3, Check: true}
	c.OnWrites = func(_ batch.Txid, sets []*state.WriteSet) {
		n := 0
		for _, set := range sets {
			for _, w := range slices.Concat(set.Shards...) {
				n += len(w.Value)
			}
		}
		r.written = append(r.written, n)
	}
	c.OnCommit = func(e *txstate.Entry) {
		digests, err := db.StateDigests(t.Context())
		if err != nil {
			t.Error(err)
		}
		digests = slices.DeleteFunc(digests, func(d pebblestate.StateDigest) bool {
			return d.State != "lists" && d.State != "closed"
		})
		r.rows, r.chain = append(r.rows, fmt.Sprint(digests)), e.Chain
	}
	if err := in.Run(t.Context(), pl, db, c); err != nil {
		t.Fatal(err)
	}
	return r
}

// matchesWholeRows requires the results of a run that has written whole rows, from different writes.
func (r *listRun) matchesWholeRows(t *testing.T, want *listRun) {
	t.Helper()
	if !slices.Equal(r.rows, want.rows) || r.chain != want.chain {
		t.Errorf("the rows or the ledger's chain differ from those of whole rows:\n%v\n%v", r.rows, want.rows)
	}
	if slices.Equal(r.written, want.written) {
		t.Error("no list was long")
	}
}

func needWholeRows(pl *plan.Plan) {
	for _, e := range pl.Exchanges {
		e.Rows().NeedWholeRows()
	}
}

// unevenSteps has bursts of large rows out of order, so that long sessions merge and close, and long rows expire.
func unevenSteps(seed uint64, batches int) []scripted.Step {
	rng := rand.New(rand.NewPCG(seed, 1))
	steps := make([]scripted.Step, batches)
	for n := range steps {
		steps[n].Records = map[batch.Partition][]batch.Record{}
		for range 4 {
			key, at := "aaab"[rng.IntN(4)], 40*n+rng.IntN(150)+n/12*400
			for i := range rng.IntN(25) {
				p := batch.Partition{Source: "in", Topic: "in", Number: rng.Int32N(2)}
				row := fmt.Appendf(nil, "%c%s@%d", key, strings.Repeat("x", rng.IntN(1000)), at+i%3)
				steps[n].Records[p] = append(steps[n].Records[p], batch.Record{Value: row})
			}
		}
	}
	return steps
}

func TestLongListsChangeNoResult(t *testing.T) {
	for name, build := range listStates {
		t.Run(name, func(t *testing.T) {
			steps := unevenSteps(1, 20)
			compile := func() (*plan.Plan, *scripted.Input) {
				p := engine.New("test")
				build(timedWords(p, "in", 150*time.Second))
				return scriptedRun(t, p, steps)
			}
			pl, in := compile()
			got := runLists(t, pl, in)

			whole, _ := compile()
			needWholeRows(whole)
			want := runLists(t, whole, in)
			got.matchesWholeRows(t, want)
			one, err := got.db.Fingerprint(t.Context())
			if other, otherErr := want.db.Fingerprint(t.Context()); one != other || err != nil || otherErr != nil {
				t.Errorf("the fingerprints are %x (%v) and %x (%v)", one, err, other, otherErr)
			}
			if testing.Short() {
				return
			}
			if diff, err := in.OnSlots(t.Context(), pl, got.db, 2, scripted.Circumstances{Pending: 3}); diff != "" || err != nil {
				t.Errorf("in a cluster: %s %v", diff, err)
			}
			if testenv.Full() {
				again := func() (*plan.Plan, error) { pl, _ := compile(); return pl, nil }
				if diff, err := in.Verify(t.Context(), again, scripted.Options{}); diff != "" || err != nil {
					t.Error(diff, err)
				}
			}
		})
	}
}

// A value that is more than the TTL ahead makes the operator read the row, to which the previous batch has appended.
func TestLongListSurvivesAGapThatIsFilledLater(t *testing.T) {
	const keys = 26
	long := strings.Repeat("x", 10<<10)
	values := []string{long + "@0", "appended@1", "after the gap@150", "in the gap@75"} // of each key, in consecutive batches
	steps := make([]scripted.Step, keys+len(values)-1)
	partition := batch.Partition{Source: "in", Topic: "in"}
	for n := range steps {
		steps[n].Records = map[batch.Partition][]batch.Record{}
	}
	for k := range keys {
		for i, value := range values {
			records := steps[k+i].Records
			records[partition] = append(records[partition], batch.Record{Value: fmt.Appendf(nil, "%c%s", 'a'+k, value)})
		}
	}
	compile := func() (*plan.Plan, *scripted.Input) {
		p := engine.New("test")
		listStates["ttl"](timedWords(p, "in", time.Hour))
		return scriptedRun(t, p, steps)
	}
	pl, in := compile()
	got := runLists(t, pl, in)

	whole, _ := compile()
	needWholeRows(whole)
	want := runLists(t, whole, in)
	got.matchesWholeRows(t, want)
	if diff, err := in.OnSlots(t.Context(), pl, got.db, 2, scripted.Circumstances{Pending: 3}); diff != "" || err != nil {
		t.Errorf("in a cluster: %s %v", diff, err)
	}
}

func TestABatchWritesOnlyTheNewValuesOfALongList(t *testing.T) {
	steps := make([]scripted.Step, 12)
	for n := range steps {
		record := batch.Record{Value: fmt.Appendf(nil, "%s@%d", strings.Repeat("x", 1000), n)}
		records := slices.Repeat([]batch.Record{record}, 10)
		steps[n].Records = map[batch.Partition][]batch.Record{{Source: "in", Topic: "in"}: records}
	}
	for name, build := range listStates {
		p := engine.New("test")
		build(timedWords(p, "in", 0))
		pl, in := scriptedRun(t, p, steps)
		if written := runLists(t, pl, in).written; slices.Max(written) > 11_000 {
			t.Errorf("%s: batches of 10,000 bytes wrote %v", name, written)
		}
	}
}

func TestALongRowGetsNoOperandThatCannotBeMerged(t *testing.T) {
	record := batch.Record{Value: []byte(strings.Repeat("x", 20_000) + "@1")}
	step := scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "in", Topic: "in"}: {record}}}
	type intMean struct {
		Rows agg.Collect[string]
		Mean agg.Mean[int]
	}
	type floatMean struct {
		Rows agg.Collect[string]
		Mean agg.Mean[float64]
	}
	compile := func(a agg.Aggregation[string], steps ...scripted.Step) (*plan.Plan, *scripted.Input) {
		p := engine.New("test")
		engine.Aggregate(engine.GroupBy(timedWords(p, "in", 0), initial), "lists", a).TTL(time.Hour)
		return scriptedRun(t, p, steps)
	}
	pl, in := compile(agg.Fields(func(a *intMean, v string) { a.Rows.Add(v); a.Mean.Add(1) }), step)
	db := runLists(t, pl, in).db
	pl, in = compile(agg.Fields(func(a *floatMean, v string) { a.Rows.Add(v); a.Mean.Add(1) }), step, step)
	if err := in.Run(t.Context(), pl, db, scripted.Circumstances{Pending: 1}); !strings.Contains(fmt.Sprint(err), "combined") {
		t.Errorf("got %v", err)
	}
	if _, err := db.Digest(t.Context()); err != nil {
		t.Errorf("the row has become unreadable: %v", err)
	}
}
