package join

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

type rangedRow struct {
	Ends
	side   int
	fields string
}

func (r rangedRow) change(weight int64) []byte {
	row := AppendRanged([]byte{byte(r.side)}, r.Ends, []byte(r.fields))
	return plan.Change{Row: row, Weight: weight}.Append(nil)
}

// satisfies is the definition of a limit.
func satisfies(limit Limit, low, high []byte) bool {
	isOpen := bytes.Equal(low, Least) || bytes.Equal(high, Greatest)
	order := bytes.Compare(low, high)
	return limit == Unlimited || isOpen || order < 0 || order == 0 && limit == LessOrEqual
}

// rangedLoops is nestedLoops for a join with a Range.
func rangedLoops(op *Unbounded, rows []rangedRow) map[[2]string]int {
	results := map[[2]string]int{}
	matched := make([]bool, len(rows))
	for i, l := range rows {
		for k, r := range rows {
			isPair := l.side == 0 && r.side == 1 && l.Low != nil && r.Low != nil
			inRange := satisfies(op.Range[0], l.Low, r.High) && satisfies(op.Range[1], r.Low, l.High)
			if !isPair || !inRange || op.NewCondition != nil && l.fields == r.fields {
				continue
			}
			matched[i], matched[k] = true, true
			if op.Pairs {
				results[[2]string{l.fields, r.fields}]++
			}
		}
	}
	for i, row := range rows {
		if op.Outer[row.side] && !matched[i] || op.Semi && row.side == 0 && matched[i] {
			var alone [2]string
			alone[row.side] = row.fields
			results[alone]++
		}
	}
	return results
}

// rangedRun applies batches to one key. It is also the cursor of the index, and counts its steps.
type rangedRun struct {
	indextest.Store
	op    plan.Operator
	steps int
}

func newRangedRun(op Unbounded) *rangedRun {
	e := plan.NewExchange("j", nil)
	InstallUnbounded(e, state.Schema{}, op, func() bool { return false })
	return &rangedRun{op: e.NewOperator()}
}

func (r *rangedRun) Seek(shard int, from []byte) (key, val []byte, err error) {
	r.steps++
	return r.Store.Seek(shard, from)
}

// apply runs a batch, and returns the results that it has retracted and emitted.
func (r *rangedRun) apply(t *testing.T, deltas ...[]byte) (retracted, emitted [][2]string) {
	t.Helper()
	c := &plan.KeyContext{Batch: &batch.Batch{}, Index: &index.Index{Open: func() index.Cursor { return r }}}
	c.Pairs.Retract = func(left, right []byte) error {
		retracted = append(retracted, [2]string{string(left), string(right)})
		return nil
	}
	c.Pairs.Emit = func(left, right []byte, _ int64) error {
		emitted = append(emitted, [2]string{string(left), string(right)})
		return nil
	}
	if err := c.Changes.Load(plan.Consolidated, deltas); err != nil {
		t.Fatal(err)
	}
	r.steps = 0
	if _, _, err := r.op.Key(c, nil, nil, nil); err != nil || c.Index.Err() != nil {
		t.Fatal(err, c.Index.Err())
	}
	r.Commit(c.Index.Writes())
	return retracted, emitted
}

// endTypes generate ends that often tie, and whose distances have many sizes.
var endTypes = []func(*rand.Rand) []byte{
	func(r *rand.Rand) []byte { return value.AppendKeyInt(nil, r.Int64N(20)-10) },
	func(r *rand.Rand) []byte { return value.AppendKeyInt(nil, (r.Int64N(5)-2)<<r.IntN(63)-r.Int64N(2)) },
	func(r *rand.Rand) []byte { return value.AppendKeyFloat(nil, float64(r.IntN(30)-15)/7) },
	func(r *rand.Rand) []byte {
		text := strings.Repeat("a", []int{0, measuredBytes - 2, 200}[r.IntN(3)])
		for range r.IntN(4) {
			text += []string{"\x00", "a", "b", "\xff"}[r.IntN(4)]
		}
		return value.AppendKeyString(nil, text)
	},
}

func randomEnds(rng *rand.Rand, limits *Range, newValue func(*rand.Rand) []byte) Ends {
	end := func() []byte {
		if rng.IntN(8) == 0 {
			return [][]byte{Least, Greatest}[rng.IntN(2)]
		}
		return newValue(rng)
	}
	low := end()
	switch {
	case rng.IntN(12) == 0:
		return Ends{}
	case slices.Contains(limits[:], Unlimited), rng.IntN(4) == 0:
		return Ends{Low: low, High: low}
	}
	return Ends{Low: low, High: end()}
}

func TestRangeJoinEqualsNestedLoops(t *testing.T) {
	kinds := []Unbounded{
		{Pairs: true},
		{Pairs: true, Outer: [2]bool{true}},
		{Pairs: true, Outer: [2]bool{true, true}},
		{Semi: true},
		{Outer: [2]bool{true}},
	}
	differ := func(_ *plan.KeyContext, left, right []byte, _ int64) (bool, error) {
		return !bytes.Equal(left, right), nil
	}
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 4))
		op := kinds[rng.IntN(len(kinds))]
		limits := Limit(1 + rng.IntN(8))
		op.Range = &Range{limits / 3, limits % 3}
		if rng.IntN(3) == 0 {
			op.NewCondition = func() Condition { return differ }
		}
		op.Distinct = [2]bool{rng.IntN(2) == 0, rng.IntN(2) == 0}
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkRandomChanges(t, rng, op) })
	}
}

func checkRandomChanges(t *testing.T, rng *rand.Rand, op Unbounded) {
	const batches = 12
	run := newRangedRun(op)
	newValue := endTypes[rng.IntN(len(endTypes))]
	got := map[[2]string]int{}
	var rows []rangedRow
	for n := range batches {
		var next []rangedRow
		for _, row := range rows {
			if rng.IntN(4) == 0 {
				row.Ends = randomEnds(rng, op.Range, newValue)
			}
			if rng.IntN(6) > 0 {
				next = append(next, row)
			}
		}
		for i := range rng.IntN(7) {
			row := rangedRow{Ends: randomEnds(rng, op.Range, newValue), side: rng.IntN(2), fields: fmt.Sprint(n, i)}
			if !op.Distinct[row.side] {
				row.fields = fmt.Sprint(rng.IntN(3))
				next = append(next, slices.Repeat([]rangedRow{row}, rng.IntN(2))...)
			}
			next = append(next, row)
		}
		if n == batches-1 {
			next = nil
		}
		before, after := rangedLoops(&op, rows), rangedLoops(&op, next)
		retracted, emitted := run.apply(t, slices.Concat(changesOf(rows, -1), changesOf(next, 1))...)
		count := func(results [][2]string, weight int, exists map[[2]string]int) {
			for _, result := range results {
				got[result] += weight
				if exists[result] == 0 {
					t.Fatalf("batch %d: %q with weight %d exists only within the batch", n, result, weight)
				}
			}
		}
		count(retracted, -1, before)
		count(emitted, 1, after)
		maps.DeleteFunc(got, func(_ [2]string, copies int) bool { return copies == 0 })
		if !maps.Equal(got, after) {
			t.Fatalf("batch %d: got %v, want %v", n, got, after)
		}
		rows = next
	}
	if run.Len() > 0 {
		t.Errorf("%d rows are left in the index", run.Len())
	}
}

func changesOf(rows []rangedRow, weight int64) (deltas [][]byte) {
	for _, row := range rows {
		deltas = append(deltas, row.change(weight))
	}
	return deltas
}

func intRow(side int, low, high int64, fields string) rangedRow {
	return rangedRow{Ends{value.AppendKeyInt(nil, low), value.AppendKeyInt(nil, high)}, side, fields}
}

// Side 0 has points. Side 1 has short intervals, one long one and an open one.
func TestRangeJoinReadsOnlyWhatMatches(t *testing.T) {
	measure := func(n int64) (steps map[string]int) {
		middle := 5 * n
		long := intRow(1, 0, middle, "long")
		open := rangedRow{Ends{long.Low, Greatest}, 1, "open"}
		rows := []rangedRow{long, open}
		for i := range n {
			rows = append(rows, intRow(0, 10*i, 10*i, fmt.Sprint(i)), intRow(1, 10*i, 10*i+10, fmt.Sprint(i)))
		}
		run := newRangedRun(Unbounded{Pairs: true, Range: &Range{Less, LessOrEqual}})
		steps = map[string]int{}
		apply := func(name string, results int64, deltas ...[]byte) {
			retracted, emitted := run.apply(t, deltas...)
			if got := len(retracted) + len(emitted); int64(got) != results {
				t.Errorf("%s among %d rows: %d results, want %d", name, n, got, results)
			}
			steps[name] = run.steps / len(deltas)
		}
		apply("load", 5*n/2, changesOf(rows, 1)...)
		apply("point", 3, intRow(0, middle-1, middle-1, "new").change(1))
		apply("interval", 3, intRow(1, middle, middle+30, "new").change(1))
		rows[0] = intRow(1, 10, middle+20, "long")
		apply("move", 3, long.change(-1), rows[0].change(1))
		apply("delete", 5*n/2+7, changesOf(rows, -1)...)
		return steps
	}
	small, large := measure(100), measure(1000)
	for name, steps := range large {
		if steps > small[name]+1 {
			t.Errorf("%s: %d steps for each change, and %d with a tenth of the rows", name, steps, small[name])
		}
	}
}
