package yaml_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// changingRow is a row of the table of timedTable.
type changingRow struct {
	key   string
	n, at int
}

func counted(id, x, y int) string { return fmt.Sprintf("[%d,%d,%d]", id, x, y) }

// summary returns the sum and the greatest of the rows' values.
func summary(rows []changingRow) (sum, most int) {
	for _, r := range rows {
		sum, most = sum+r.n, max(most, r.n)
	}
	return sum, most
}

// One key has hundreds of rows, so they are in the index, and a batch marks more places than a map's head holds.
func TestOperatorsFollowAKeyWithManyRows(t *testing.T) {
	const functions, start = "{x: sum(n), y: max(n)}", "unix_s(window_start) % 3600"
	build := parsed(t, strings.Replace(timedTable, "10s", "2h", 1)+`
  sessions: {from: table, steps: [{window: {session: 9s}}, {aggregate: `+functions+`, emit: updates}]}
  by_session: {from: sessions, steps: [{set: {id: "`+start+`"}}, `+countRows+`]}
  counts: {from: table, steps: [{window: {count: 70, every: 30}}, {aggregate: `+functions+`}]}
  by_count: {from: counts, steps: [{set: {id: window_start}}, `+countRows+`]}
  spaced: {from: table, steps: [{set: {one: '1'}}, {dedup: {by: [one], ttl: 20s}}, {set: {id: n, x: '0', y: '0'}}, `+countRows+`]}
  running: {from: table, steps: [{over: {set: `+functions+`}}, {set: {id: n}}, `+countRows+`]}
  ranged: {from: table, steps: [{over: {range: 20m, set: `+functions+`}}, {set: {id: n}}, `+countRows+`]}
`)
	rng, table := rand.New(rand.NewPCG(1, 2)), map[string]changingRow{}
	var in []enginetest.Input
	var want []map[string][]string
	for _, changes := range []int{600, 1, 3, 200, 10, 500, 2, 40} {
		var records []string
		for range changes {
			r := changingRow{fmt.Sprint(rng.IntN(500)), rng.IntN(1000), rng.IntN(1500)}
			if old, exists := table[r.key]; exists && rng.IntN(3) == 0 {
				r.at = old.at
			}
			table[r.key] = r
			if rng.IntN(3) == 0 {
				r.n = -1
				delete(table, r.key)
			}
			records = append(records, timedRecord(r.key, r.n, r.at))
		}
		rows := slices.SortedFunc(maps.Values(table), func(a, b changingRow) int { return cmp.Or(a.at-b.at, strings.Compare(a.key, b.key)) })
		in, want = append(in, timed(records...)), append(want, resultsOf(rows))
	}
	r := enginetest.Run(t, build(), in...)
	for i, states := range want {
		for _, name := range slices.Sorted(maps.Keys(states)) {
			if got, rows := countedRows(r.At(batch.Txid(i+1)), name), slices.Sorted(slices.Values(states[name])); !slices.Equal(got, rows) {
				t.Fatalf("txid %d, state %s:\n got %v\nwant %v", i+1, name, got, rows)
			}
		}
	}
}

// resultsOf computes the states of TestOperatorsFollowAKeyWithManyRows from the table's rows in order.
func resultsOf(rows []changingRow) map[string][]string {
	states := map[string][]string{}
	add := func(state string, id int, of []changingRow) {
		sum, most := summary(of)
		states[state] = append(states[state], counted(id, sum, most))
	}
	first, passes := 0, 0
	for i, r := range rows {
		if i+1 == len(rows) || rows[i+1].at >= r.at+9 {
			add("by_session", rows[first].at, rows[first:i+1])
			first = i + 1
		}
		if i%30 == 0 && i+70 <= len(rows) {
			add("by_count", i, rows[i:i+70])
		}
		if r.at >= passes {
			add("spaced", r.n, nil)
			passes = r.at + 20
		}
		add("running", r.n, rows[:i+1])
		add("ranged", r.n, slices.DeleteFunc(slices.Clone(rows), func(o changingRow) bool { return o.at > r.at || o.at < r.at-1200 }))
	}
	return states
}

func causes(r *enginetest.Result) string {
	var all []string
	for _, rejected := range r.Rejected() {
		all = append(all, rejected.Cause)
	}
	return strings.Join(all, "\n")
}

func TestLateChangesNameTheirRows(t *testing.T) {
	for _, shape := range []string{"tumbling: 1m", "session: 1m"} {
		build := parsed(t, timedTable+"  w: {from: table, steps: [{window: {"+shape+"}}, {aggregate: {x: count()}}]}\n")
		r := enginetest.Run(t, build(), timed(timedRecord("a", 1, 0), timedRecord("z", 0, 100)), timed(),
			timed(timedRecord("a", -1, 0), timedRecord("b", 1, 0))) // they leave the count as it is
		if got := causes(r); len(r.Rejected()) != 2 || !strings.Contains(got, "key a was removed") || !strings.Contains(got, "key b was added") {
			t.Errorf("%s: rejected:\n%s", shape, got)
		}
	}
}

func TestALateDeleteIsReportedUnlessATTLExplainsIt(t *testing.T) {
	build := parsed(t, strings.Replace(timedTable, "n == -1", "n == -1, ttl: 1h", 1)+`
  w: {from: table, steps: [{window: {tumbling: 1m}}, {aggregate: {x: count()}}]}
  s: {from: table, steps: [{window: {session: 1m}}, {aggregate: {x: count()}}]}
  o: {from: table, steps: [{over: {range: 5s, retention: 1m, set: {x: count()}}}, {aggregate: {y: sum(x)}}]}
`)
	r := enginetest.Run(t, build(), timed(timedRecord("a", 1, 0), timedRecord("z", 0, 200)), timed(), timed(timedRecord("a", -1, 0)))
	if len(r.Rejected()) != 3 {
		t.Errorf("rejected:\n%s", causes(r))
	}
}

func TestKeysThatAreBehindTheWatermarkExpireByTheirOwnTimes(t *testing.T) {
	build := parsed(t, timedTable+`
  sums: {from: timed, steps: [{group_by: [k]}, {aggregate: {id: sum(n), x: count(), y: max(n)}, ttl: 10s}]}
  distinct: {from: timed, steps: [{group_by: [k]}, {aggregate: {id: sum(n), x: count_distinct(n), y: max(n)}, ttl: 10s}]}
  summed: {from: [sums, distinct], steps: [{filter: id > 0}, `+countRows+`]}
`)
	var records []string
	for i, at := range []int{0, 5, 100, 200, 205} {
		records = append(records, timedRecord("a", 1<<i, at))
	}
	for size := 1; size <= len(records); size++ {
		in := []enginetest.Input{timed(timedRecord("z", 0, 1000))}
		for part := range slices.Chunk(records, size) {
			in = append(in, timed(part...))
		}
		r := enginetest.Run(t, build(), in...)
		got := fmt.Sprint(slices.Compact(countedRows(r, "summed")))
		if got != "[[24,2,16]]" {
			t.Errorf("in batches of %d: %s", size, got)
		}
	}
}

func TestARetentionIsInherited(t *testing.T) {
	report := fmt.Sprint(mustPlan(t, timedTable+`
  first: {from: [table, timed], steps: [{over: {range: 5s, set: {x: count()}}}]}
  second: {from: first, steps: [{over: {range: 5s, set: {y: count()}}}, {aggregate: {z: sum(y)}}]}
`).Explain(1))
	if strings.Count(report, "within the retention of") < 2 {
		t.Errorf("an over keeps its rows indefinitely: %s", report)
	}
}

func TestOnlyLostChangesAreReportedAsLate(t *testing.T) {
	const late = "  rest: {from: overdue, steps: [{set: {id: n, x: '0', y: '0'}}, {to_events: new_values}, " + countRows + "]}\n"
	for _, c := range []struct{ table, window, rest string }{
		{", ttl: 90s", "tumbling: 1m", ""},
		{"", "tumbling: 1s, by: batch", ""},
		{"", "tumbling: 1m, late: overdue", late},
		{"", "session: 1m, late: overdue", late},
	} {
		build := parsed(t, strings.Replace(timedTable, "n == -1", "n == -1"+c.table, 1)+
			"  w: {from: table, steps: [{window: {"+c.window+"}}, {aggregate: {x: sum(n)}}]}\n"+c.rest)
		last := timed(timedRecord("a", 2, 0))
		if c.table != "" {
			last = timed()
		}
		r := enginetest.Run(t, build(), timed(timedRecord("a", 1, 0)), timed(timedRecord("z", 0, 200)), timed(), last)
		if got := causes(r); got != "" || c.rest != "" && !slices.Equal(countedRows(r, "rest"), []string{"[2,0,0]"}) {
			t.Errorf("%+v: rejected:\n%s", c, got)
		}
	}
}

func TestRowsKeepTheirOrderThroughJoinsAndRanks(t *testing.T) {
	build := parsed(t, strings.Replace(timedTable, "streams:", "  current: {latest: {from: joined, key: k, fields: [n]}}\nstreams:", 1)+`
  joined: {from: timed, steps: [{join: {with: table, on: {k: k}, unbounded: true, as: t}}]}
  ranked: {from: joined, steps: [{top_n: {rows: 9, by: [n]}}]}
  ends: {from: ranked, steps: [{aggregate: {id: first(n), x: last(n), y: count()}}]}
  ordered: {from: ends, steps: [`+countRows+`]}
  latest: {from: current, steps: [{set: {id: n, x: '0', y: '0'}}, `+countRows+`]}
  first: {from: joined, steps: [{dedup: {by: [k]}}, {set: {id: n, x: '0', y: '0'}}, `+countRows+`]}
`)
	r := enginetest.Run(t, build(), timed(timedRecord("a", 5, 0), timedRecord("a", 9, 1)), timed(timedRecord("a", 1, 2), timedRecord("a", 3, 2)))
	wantCounted(t, r, "ordered", "[5,9,2]", "[5,3,4]")
	wantCounted(t, r, "latest", "[9,0,0]", "[3,0,0]")
	wantCounted(t, r, "first", "[5,0,0]", "[5,0,0]")
}

const tableAndStream = timedTable + `
  orders: {from: table, steps: [{filter: k == "order"}, {set: {one: '1'}}]}
  payments: {from: timed, steps: [{filter: k == "payment"}, {set: {one: '1'}}]}
`

// A match that is on time must reach the window that has the unmatched row.
func TestWindowsWaitForTheMatchesOfAJoin(t *testing.T) {
	build := parsed(t, tableAndStream+`
  unpaid: {from: orders, steps: [{join: {with: payments, kind: anti, on: {one: one}, within: 5m}}, {window: {tumbling: 1m}}, {aggregate: {id: count()}}]}
  closed: {from: unpaid, steps: [{set: {x: '0', y: '0'}}, `+countRows+`]}
`)
	r := enginetest.Run(t, build(), timed(timedRecord("order", 1, 0)), timed(timedRecord("z", 0, 100)),
		timed(timedRecord("payment", 1, 120)), timed(timedRecord("z", 0, 1000)), timed())
	if got := countedRows(r, "closed"); len(got) > 0 || causes(r) != "" {
		t.Errorf("closed windows %v, rejected:\n%s", got, causes(r))
	}
}

func TestRowsBeyondTheRetentionAreForgotten(t *testing.T) {
	text := tableAndStream + `
  paid: {from: orders, steps: [{join: {with: payments, kind: left, on: {one: one}, within: 5s, retention: 1m, as: p}}]}
  pairs: {from: paid, steps: [{set: {id: n, x: p.n, y: '0'}}, ` + countRows + `]}
  framed: {from: [orders, payments], steps: [{over: {range: 5s, retention: 1m, set: {x: sum(n), y: count()}}}, {set: {id: n}}, ` + countRows + `]}
`
	r := enginetest.Run(t, parsed(t, text)(),
		timed(timedRecord("order", 1, 0), timedRecord("payment", 8, 3), timedRecord("z", 0, 70)),
		timed(timedRecord("order", 2, 0), timedRecord("z", 0, 100)),
		timed(timedRecord("order", 4, 0), timedRecord("payment", 16, 1)))
	wantCounted(t, r, "pairs", "[1,8,0]", "[2,8,0]", "[2,8,0]")
	wantCounted(t, r, "framed", "[1,1,1] [8,9,2]", "[2,2,1] [8,10,2]", "[2,2,1] [8,10,2]")
	if got := causes(r); len(r.RejectedIn(3)) != 6 || strings.Count(got, "more than the retention of 1m") != 6 {
		t.Errorf("rejected:\n%s", got)
	}
	load := scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "timed", Topic: "timed"}: {
		{Value: []byte(timedRecord("order", 1, 0))}, {Value: []byte(timedRecord("payment", 8, 3))},
	}}}
	before := storedRows(t, text, load, scripted.Step{Watermark: time.Unix(60, 0)})
	after := storedRows(t, text, load, scripted.Step{Watermark: time.Unix(60, 0)}, scripted.Step{Watermark: time.Unix(90, 0)})
	for _, state := range []string{"paid.join", "framed.over"} {
		if before[state] == 0 || after[state] > 0 {
			t.Errorf("state %s: the rows within the retention are %v, and after it %v", state, before, after)
		}
	}
}

func TestATTLInEventTimeDoesNotDependOnBatches(t *testing.T) {
	build := parsed(t, strings.Replace(timedTable, "10s", "1m", 1)+`
  sums: {from: timed, steps: [{group_by: [k]}, {aggregate: {id: sum(n), all: collect(n), y: max(n)}, ttl: 5s}]}
  summed: {from: sums, steps: [{set: {x: len(all)}}, `+countRows+`]}
  distinct: {from: timed, steps: [{group_by: [k]}, {aggregate: {id: sum(n), x: count_distinct(n), y: max(n)}, ttl: 5s}]}
  counted: {from: distinct, steps: [`+countRows+`]}
`)
	for _, c := range []struct {
		times []int
		want  string
	}{
		{[]int{0, 4, 8, 13, 17, 21}, "[56,3,32]"},
		{[]int{0, 10, 20, 28, 24, 14}, "[28,3,16]"}, // 24 connects two lives, and 14 extends an earlier one
		{[]int{20, 0, 12, 8, 16, 4}, "[63,6,32]"},
	} {
		var records []string
		for i, at := range c.times {
			records = append(records, timedRecord("a", 1<<i, at))
		}
		for size := 1; size <= len(records); size++ {
			var in []enginetest.Input
			for part := range slices.Chunk(records, size) {
				in = append(in, timed(part...))
			}
			r := enginetest.Run(t, build(), in...)
			for _, state := range []string{"summed", "counted"} {
				if got := countedRows(r, state); !slices.Equal(got, []string{c.want}) {
					t.Errorf("times %v in batches of %d, state %s: %v", c.times, size, state, got)
				}
			}
		}
	}
}

func TestStepsThatChangingRowsMakePointlessAreNamed(t *testing.T) {
	warnings := mustPlan(t, timedTable+"  once: {from: table, steps: [{dedup: {by: [k]}}, {aggregate: {x: count()}}]}\n").Report.Warnings
	if got := strings.Join(warnings, "\n"); !strings.Contains(got, "has no effect") {
		t.Errorf("warnings:\n%s", got)
	}
}
