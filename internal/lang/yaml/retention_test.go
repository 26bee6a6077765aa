package yaml_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/spec"
)

// arrived holds the results of functions that depend on the order of their values.
type arrived struct {
	All      []int64
	First    int64
	Last     int64
	Distinct int64
}

// lastLife returns the results for the values 0, 1, ... with the given times, from the last gap of the TTL on.
func lastLife(times []int, ttl int) (a arrived) {
	sorted, start := slices.Sorted(slices.Values(times)), 0
	for i := range sorted {
		if i == 0 || sorted[i]-sorted[i-1] >= ttl {
			start = sorted[i]
		}
	}
	for n, at := range times {
		if at >= start {
			a.All = append(a.All, int64(n))
		}
	}
	a.First, a.Last, a.Distinct = a.All[0], a.All[len(a.All)-1], int64(len(a.All))
	return a
}

// The two streams have different operators. The long inputs give a key more lives and more logged values than its own
// value holds.
func TestTheValuesOfARowWithATTLAreInTheOrderOfArrival(t *testing.T) {
	const functions = "all: collect(n), first: first(n), last: last(n), distinct: "
	build := parsed(t, strings.Replace(timedTable, "10s", "20m", 1)+`
  merged: {from: timed, steps: [{group_by: [k]}, {aggregate: {`+functions+`count()}, ttl: 12s}]}
  indexed: {from: timed, steps: [{group_by: [k]}, {aggregate: {`+functions+`count_distinct(n)}, ttl: 12s}]}
`)
	rng, shuffled, moving := rand.New(rand.NewPCG(3, 4)), []int(nil), []int(nil)
	for n := range 400 {
		shuffled, moving = append(shuffled, rng.IntN(1000)), append(moving, 6*n+rng.IntN(pick(rng, 30, 1100)))
	}
	for _, times := range [][]int{{0, 120, 100, 110}, {0, 20, 1, 10}, {20, 0, 21, 10}, shuffled, moving} {
		var records []string
		for n, at := range times {
			records = append(records, timedRecord("a", n, at))
		}
		for _, size := range []int{max(len(times)/60, 1), len(times) / 2, len(times)} {
			var in []enginetest.Input
			for part := range slices.Chunk(records, size) {
				in = append(in, timed(part...))
			}
			r := enginetest.Run(t, build(), in...)
			for i := range in {
				want := lastLife(times[:min((i+1)*size, len(times))], 12)
				for _, state := range []string{"merged", "indexed"} {
					if got := enginetest.State[string, arrived](r.At(batch.Txid(i+1)), state)["a"]; !reflect.DeepEqual(got, want) {
						t.Fatalf("%d values in batches of %d, txid %d, state %s:\n got %v\nwant %v", len(times), size, i+1, state, got, want)
					}
				}
			}
		}
	}
}

func pick(rng *rand.Rand, from ...int) int { return from[rng.IntN(len(from))] }

func TestLateRemovalsThatMayBeExpiriesCauseAWarning(t *testing.T) {
	text := strings.Replace(timedTable, "streams:", "  brief: {latest: {from: timed, key: k, remove: n == -1, ttl: 1h, ttl_by: batch}}\nstreams:", 1) + `
  joined: {from: table, steps: [{join: {with: brief, on: {k: k}, within: 5s, retention: 1m, as: b}}, {aggregate: {x: count()}}]}
`
	in := []enginetest.Input{timed(timedRecord("a", 1, 0), timedRecord("z", 0, 200)), timed(), timed(timedRecord("a", -1, 0))}
	if r := enginetest.Run(t, parsed(t, text)(), in...); len(r.Rejected()) != 1 { // the other side's TTL is no excuse
		t.Errorf("rejected:\n%s", causes(r))
	}
	if got := warningsOf(t, parsed(t, text)(), in...); !strings.Contains(got, "a ttl upstream may have expired them") {
		t.Errorf("warnings: %s", got)
	}
}

// withHistory has the table past, whose versions the rows of table can look up.
var withHistory = strings.Replace(timedTable, "streams:", "  past: {latest: {from: timed, key: k, history: 10d}}\nstreams:", 1)

func TestAChangeBeyondTheRetentionOfALookupIsLate(t *testing.T) {
	r := enginetest.Run(t, parsed(t, withHistory+`
  found: {from: table, steps: [{filter: n > 0}, {lookup: {state: past, key: k, as: p, as_of: at, retention: 1m}}, {set: {id: n, x: p.n, y: '0'}}, `+countRows+`]}
`)(),
		timed(timedRecord("a", 1, 0), timedRecord("b", 2, 50), timedRecord("z", 0, 65)), timed(timedRecord("z", 0, 100)),
		timed(timedRecord("a", -1, 100), timedRecord("b", -1, 100), timedRecord("c", 3, 10)))
	wantCounted(t, r, "found", "", "[1,1,0] [2,2,0]", "[1,1,0]")
	if got := causes(r); len(r.Rejected()) != 2 || !strings.Contains(got, "retracted too late") || !strings.Contains(got, "added too late") {
		t.Errorf("rejected:\n%s", got)
	}
}

func TestALookupAfterWindowsHasARetention(t *testing.T) {
	const lookup = "{lookup: {state: past, key: k, as: p, as_of: %s}}, {aggregate: {x: sum(p.n)}}"
	for stream, want := range map[string]string{
		fmt.Sprintf("s: {from: table, steps: ["+lookup+"]}", "at"): "all rows, until they are retracted",
		fmt.Sprintf("w: {from: timed, steps: [{window: {tumbling: 1m}}, {group_by: [k]}, {aggregate: {n: count()}, emit: updates}]}\n"+
			"  s: {from: w, steps: ["+lookup+"]}", "window_start"): "within the retention of 10d",
	} {
		if report := fmt.Sprint(mustPlan(t, withHistory+"  "+stream+"\n").Explain(1)); !strings.Contains(report, want) {
			t.Errorf("%s: the report lacks %q: %s", stream, want, report)
		}
	}
	_, err := spec.Parse("p.yaml", []byte(withHistory+"  s: {from: table, steps: ["+strings.Replace(lookup, "as_of: %s", "retention: 1m", 1)+"]}\n"), spec.Options{})
	if err == nil || !strings.Contains(err.Error(), "only a lookup with as_of has a retention") {
		t.Errorf("a retention without as_of: %v", err)
	}
}

// to_events needs a copy of the results of the operator before it.
func TestCopiesDownstreamForgetRowsWithTheirRetention(t *testing.T) {
	load := scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "timed", Topic: "timed"}: {
		{Value: []byte(timedRecord("a", 1, 0))}, {Value: []byte(timedRecord("b", 1, 3))}, {Value: []byte(timedRecord("c", 2, 20))},
	}}}
	for _, step := range []string{
		"{lookup: {state: past, key: k, as: p, as_of: at, retention: 1m}}",
		"{over: {range: 5s, retention: 1m, set: {x: count()}}}",
		"{join: {with: table, kind: full, on: {n: n}, within: 5s, where: k != p.k, retention: 1m, as: p}}",
	} {
		text := withHistory + "  s: {from: table, steps: [" + step + "]}\n  events: {from: s, steps: [{to_events: {op: op}}, {aggregate: {x: sum(n)}}]}\n"
		private := func(rows map[string]int) (copied, own int) {
			for name, n := range rows { // order: sums
				switch {
				case name == "events.events":
					copied += n
				case strings.HasPrefix(name, "s.") && !strings.HasSuffix(name, ".inputs"):
					own += n
				}
			}
			return copied, own
		}
		within := scripted.Step{Watermark: time.Unix(50, 0)}
		if copied, own := private(storedRows(t, text, load, within)); copied < 3 || own == 0 {
			t.Errorf("%s: within the retention, it has %d rows and the copy %d", step, own, copied)
		}
		if copied, own := private(storedRows(t, text, load, within, scripted.Step{Watermark: time.Unix(200, 0)})); copied+own > 0 {
			t.Errorf("%s: after the retention, it has %d rows and the copy %d", step, own, copied)
		}
	}
}
