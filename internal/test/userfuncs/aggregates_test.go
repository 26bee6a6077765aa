package userfuncs

import (
	"errors"
	"fmt"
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
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/window"
)

// account is an accumulator that shows which values it has had, and in which order.
type account struct {
	Balance int64
	Hash    int64
	Seen    map[string]int64
}

func open() account { return account{Seen: map[string]int64{}} }

func book(a account, e event) account {
	a.Seen[fmt.Sprint(e.N)]++
	a.Balance += e.N
	a.Hash = (31*a.Hash + e.N) % 1_000_003
	return a
}

type totals struct {
	Balance agg.Sum[int64]
	All     agg.Collect[int64]
}

// These change their accumulators before they panic.
var (
	fold = agg.Fold("v", open, func(a account, e event) account {
		a = book(a, e)
		check(e)
		return a
	})
	overdraft = agg.Fold("v", open, func(a account, e event) account {
		a = book(a, e)
		if a.Balance < 0 {
			panic("overdrawn")
		}
		return a
	})
	combine = agg.Combine("v", func(e event) account { return book(open(), e) }, func(a, b account) account {
		for n, times := range b.Seen {
			a.Seen[n] += times
		}
		if b.Seen[fmt.Sprint(poison)] > 0 {
			check(event{N: poison})
		}
		a.Balance += b.Balance
		return a
	})
	fields = agg.Fields(func(a *totals, e event) {
		a.Balance.Add(e.N)
		a.All.Add(e.N)
		check(e)
	})
)

type state = *engine.State[string]

func windowed(w window.Windows) func(stream, agg.Aggregation[event]) state {
	return func(s stream, a agg.Aggregation[event]) state {
		return engine.Aggregate(engine.GroupByWindow(s, w, keyOf, ""), "x", a)
	}
}

func plain(s stream, a agg.Aggregation[event]) state { return engine.Aggregate(byKey(s), "x", a) }

var operators = map[string]func(stream, agg.Aggregation[event]) state{
	"plain":     plain,
	"tumbling":  windowed(window.Tumbling(20 * time.Second)),
	"sliding":   windowed(window.Sliding(20*time.Second, 10*time.Second)),
	"session":   windowed(window.Session(5 * time.Second)),
	"count":     windowed(window.SlidingCount(4, 2)),
	"ttl":       func(s stream, a agg.Aggregation[event]) state { return plain(s, a).TTL(5 * time.Second) },
	"batch ttl": func(s stream, a agg.Aggregation[event]) state { return plain(s, a).TTLByBatch(2 * time.Second) },
}

// randomEvents returns events that are out of order but not late, with frequent and rare keys.
func randomEvents(seed uint64) (batches [][]event) {
	r := rand.New(rand.NewPCG(seed, 0))
	for i := range int64(6) {
		var all []event
		for range 60 {
			e := event{
				Key: fmt.Sprint("k", r.IntN(1+r.IntN(1+r.IntN(20)))), N: r.Int64N(12) - 5,
				Second: 8*i + r.Int64N(25), Partition: r.Int32N(2),
			}
			if r.IntN(4) == 0 {
				e.N = poison
			}
			all = append(all, e)
		}
		batches = append(batches, all)
	}
	return batches
}

// The results, including the updates and retractions that a state emits, are those of an input without the rejected
// records.
func TestASkippedValueLeavesNoTrace(t *testing.T) {
	functions := map[string]agg.Aggregation[event]{"fold": fold, "overdraft": overdraft, "fields": fields}
	for name, operator := range operators {
		for function, a := range functions {
			if name == "sliding" && a == overdraft {
				continue // each window has its own balance, and so rejects other values
			}
			t.Run(name+"/"+function, func(t *testing.T) {
				for _, seed := range testenv.Seeds(t, 1) {
					leavesNoTrace(t, randomEvents(seed), a != overdraft, func(s stream) {
						st := operator(s, a)
						if a == fold { // the others test a state without a next stage
							keep(engine.Updates[account](st))
							keepAs(engine.Changes(engine.FromState[account](st), "c"), "changes")
						}
					})
				}
			})
		}
	}
}

func leavesNoTrace(t *testing.T, input [][]event, onPoison bool, attach func(stream)) {
	t.Helper()
	got := prepare(t, pipeline(engine.Skip, attach), input).run(scripted.Circumstances{Procs: 1, Check: true})
	isBad := map[string]bool{}
	for _, r := range got.bad() {
		isBad[r.location] = true
	}
	if len(isBad) == 0 {
		t.Fatalf("nothing is rejected: %v", got.err)
	}
	for _, e := range slices.Concat(input...) {
		if onPoison && isBad[e.location()] == isGood(e) {
			t.Fatalf("%+v: rejected is %t; error %v", e, isBad[e.location()], got.err)
		}
	}
	got.mustEqual(run(t, pipeline(engine.Stop, func(s stream) {
		attach(s.Filter(func(e event) bool { return !isBad[e.location()] }))
	}), input))

	spilling := scripted.Circumstances{Procs: 4, Pending: 3, Spill: 1 << 10}
	prepare(t, pipeline(engine.Skip, attach), input).run(spilling).mustEqual(got)
	if diff, err := got.input.OnSlots(t.Context(), got.plan, got.db, 3, spilling); diff != "" || err != nil {
		t.Errorf("in a cluster: %s %v", diff, err)
	}
}

func TestFoldRejectsOnlyWhatOverdraws(t *testing.T) {
	input := randomEvents(1)
	o := run(t, pipeline(engine.Skip, aggregate(overdraft)), input)
	var got, want []string
	balances := map[string]int64{}
	for _, all := range input {
		slices.SortStableFunc(all, func(a, b event) int { return int(a.Partition - b.Partition) })
		for _, e := range all {
			if balances[e.Key]+e.N < 0 {
				want = append(want, e.location())
			} else {
				balances[e.Key] += e.N
			}
		}
	}
	for _, r := range o.bad() {
		got = append(got, r.location)
	}
	slices.Sort(got)
	slices.Sort(want)
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("rejected %v, want %v; error %v", got, want, o.err)
	}
}

func TestCombineUndoesItsChanges(t *testing.T) {
	long := make([]event, 400) // enough for several checkpoints
	for i := range long {
		long[i] = event{Key: "ann", N: int64(i % 150)}
	}
	alone := []event{{Key: "ann", N: poison}, {Key: "ann", N: 1, Partition: 1}, {Key: "ann", N: poison, Partition: 2}}
	for name, operator := range operators {
		if name == "count" { // the poison could start a window, for which combine is not called
			operator = windowed(window.Count(1000))
		}
		t.Run(name, func(t *testing.T) {
			leavesNoTrace(t, [][]event{long, alone}, true, func(s stream) { operator(s, combine) })
		})
	}
}

// The bad record is the first of its key in its task, so all the good ones are combined with it.
func TestCombineRejectsOnlyTheBadRecord(t *testing.T) {
	type money struct {
		Foreign bool
		Cents   int64
	}
	oneCurrency := agg.Combine("v", func(e event) money { return money{!isGood(e), e.N} }, func(a, b money) money {
		if a.Foreign != b.Foreign {
			panic("different currencies")
		}
		return money{a.Foreign, a.Cents + b.Cents}
	})
	hundred := func() []event {
		all := slices.Repeat([]event{{Key: "ann", N: 2}}, 100)
		all[0].N = poison
		return all
	}
	for name, operator := range operators {
		if name == "count" { // the poison could start a window, for which combine is not called
			operator = windowed(window.Count(1000))
		}
		for where, a := range map[string]agg.Aggregation[event]{"in the task": oneCurrency, "at the state": combine} {
			t.Run(name+"/"+where, func(t *testing.T) {
				input := [][]event{{{Key: "ann", N: 1}}, hundred(), hundred()}
				leavesNoTrace(t, input, true, func(s stream) { operator(s, a) })
			})
		}
	}
	ofBatch := func(s stream) { keep(engine.BatchAggregate[money](byKey(s), "b", oneCurrency)) }
	twoPartitions := []event{{Key: "ann", N: 1}, {Key: "ann", N: poison, Partition: 1}, {Key: "ann", N: 2, Partition: 1}}
	leavesNoTrace(t, [][]event{twoPartitions}, true, ofBatch)
}

func TestAResultThatCannotBeStored(t *testing.T) {
	lift := func(e event) []float64 {
		if e.N == poison {
			return []float64{math.NaN()}
		}
		return []float64{float64(e.N)}
	}
	join := func(a, b []float64) []float64 { return append(a, b...) }
	folded := agg.Fold("v", func() []float64 { return nil }, func(a []float64, e event) []float64 { return join(a, lift(e)) })
	leavesNoTrace(t, onePoison(), true, aggregate(folded))

	for _, operator := range operators {
		leavesNoTrace(t, onePoison(), true, func(s stream) { operator(s, agg.Combine("v", lift, join)) })
	}
	combined := pipeline(engine.Stop, func(s stream) { plain(s.Global(), agg.Combine("v", lift, join)) })
	mustMention(t, run(t, combined, onePoison()).err, "aggregate x", "offset 2", "NaN")
}

func TestATransientPanicRejectsNothing(t *testing.T) {
	unavailable := agg.Fold("v", func() account { panic(engine.Transient(errors.New("try later"))) }, book)
	for name, operator := range operators {
		err := run(t, pipeline(engine.Skip, func(s stream) { operator(s, unavailable) }), onePoison()).err
		mustMention(t, err, "try later")
		if batch.KindOf(err) != batch.Transient {
			t.Errorf("%s: the error is not transient: %v", name, err)
		}
	}
}

func TestAValueOfFoldBecomesADeadLetter(t *testing.T) {
	p := engine.New("test", engine.DeadLetters(filesink.DeadLetters(t.TempDir())))
	plain(events(p), fold)
	o := run(t, p, onePoison())
	letters := slices.DeleteFunc(o.rows, func(row string) bool { return !strings.HasPrefix(row, "sink dead_letters") })
	if len(letters) != 1 {
		t.Fatalf("letters %q, error %v", letters, o.err)
	}
	mustMention(t, errors.New(letters[0]), `"partition":1`, `"offset":2`, "aggregate x", "unlucky", `\"n\":13`)
}
