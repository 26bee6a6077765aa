package join

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A row of these tests is two bytes: a number that the condition compares, and one that it ignores.

func lessThan(left, right []byte) bool { return left[0] < right[0] }

// nestedLoops is the oracle: the results of a join, with their multiplicities.
func nestedLoops(op *Unbounded, rows [2][]string, nullKey bool) map[[2]string]int {
	results := map[[2]string]int{}
	matched := [2][]bool{make([]bool, len(rows[0])), make([]bool, len(rows[1]))}
	for i, left := range rows[0] {
		for k, right := range rows[1] {
			if nullKey && op.NullsDistinct || op.NewCondition != nil && !lessThan([]byte(left), []byte(right)) {
				continue
			}
			matched[0][i], matched[1][k] = true, true
			if op.Pairs {
				results[[2]string{left, right}]++
			}
		}
	}
	for s := range rows {
		for i, row := range rows[s] {
			if op.Outer[s] && !matched[s][i] || op.Semi && s == 0 && matched[s][i] {
				var alone [2]string
				alone[s] = row
				results[alone]++
			}
		}
	}
	return results
}

// joinRun follows the results of one key in both ways: by weight, and by identity as a Retractor does.
type joinRun struct {
	t          *testing.T
	op         plan.Operator
	key        []byte
	store      indextest.Store
	txid       batch.Txid
	reads      int64 // of the last batch
	weighted   map[[2]string]int
	identified map[string][2]string
}

// apply runs a batch. Each result that it emits must be in after, and each that it retracts in before.
func (r *joinRun) apply(deltas [][]byte, before, after map[[2]string]int) {
	r.txid++
	count := func(left, right []byte, weight int, exists map[[2]string]int) error {
		result := [2]string{string(left), string(right)}
		r.weighted[result] += weight
		if r.weighted[result] == 0 {
			delete(r.weighted, result)
		}
		if exists[result] == 0 {
			return fmt.Errorf("%q with weight %d exists only within the batch", result, weight)
		}
		return nil
	}
	inserted := map[string][2]string{}
	c := &plan.KeyContext{
		Batch: &batch.Batch{Txid: r.txid}, Index: r.store.Index(),
		Pairs: plan.PairEmitter{Retract: func(left, right []byte) error { return count(left, right, -1, before) }},
		Emit: func(b []byte) error {
			j, err := ReadResult(b)
			identity := string(j.AppendIdentity(nil))
			delete(r.identified, identity)
			if j.Deleted || err != nil {
				return err
			}
			inserted[identity] = [2]string{string(j.Rows[0]), string(j.Rows[1])}
			return count(j.Rows[0], j.Rows[1], 1, after)
		},
	}
	c.Index.Select(0, r.key)
	err := c.Changes.Load(plan.Consolidated, deltas)
	if err == nil {
		_, _, err = r.op.Key(c, r.key, nil, nil)
	}
	if err = cmp.Or(c.Index.Err(), err); err != nil {
		r.t.Fatal(err)
	}
	r.reads = c.Index.TakeReads()
	r.store.Commit(c.Index.Writes())
	maps.Copy(r.identified, inserted)
}

func TestUnboundedJoinEqualsNestedLoops(t *testing.T) {
	kinds := []Unbounded{
		{Pairs: true},
		{Pairs: true, Outer: [2]bool{true}},
		{Pairs: true, Outer: [2]bool{1: true}},
		{Pairs: true, Outer: [2]bool{true, true}},
		{Semi: true},
		{Outer: [2]bool{true}},
	}
	for seed := range uint64(60 * len(kinds)) {
		rng, op := rand.New(rand.NewPCG(seed, 3)), kinds[int(seed)%len(kinds)]
		op.NullsDistinct = rng.IntN(2) == 0
		if rng.IntN(2) == 0 {
			op.NewCondition = func() Condition {
				return func(_ *plan.KeyContext, left, right []byte, _ int64) (bool, error) { return lessThan(left, right), nil }
			}
		}
		numbered, nullKey, appends := rng.IntN(2) == 0, rng.IntN(4) == 0, rng.IntN(3) == 0
		op.Distinct = [2]bool{!appends && rng.IntN(2) == 0, !appends && rng.IntN(2) == 0}
		e := plan.NewExchange("j", nil)
		InstallUnbounded(e, state.Schema{}, op, func() bool { return numbered })
		r := &joinRun{t: t, op: e.NewOperator(), key: value.AppendKeyInt(nil, 1), weighted: map[[2]string]int{}, identified: map[string][2]string{}}
		if nullKey {
			r.key = value.AppendKeyNull(r.key)
		}
		var rows, appended [2][]string
		results := func() map[[2]string]int {
			return nestedLoops(&op, [2][]string{slices.Concat(rows[0], appended[0]), slices.Concat(rows[1], appended[1])}, nullKey)
		}
		for n := range 20 {
			var deltas [][]byte
			send := func(s int, row string, weight int64) {
				deltas = append(deltas, plan.Change{Row: append([]byte{byte(s)}, row...), Weight: weight}.Append(nil))
			}
			before := results()
			for s := range rows {
				rows[s] = slices.DeleteFunc(rows[s], func(row string) bool {
					gone := n == 19 || rng.IntN(3) == 0
					if gone {
						send(s, row, -1)
					}
					return gone
				})
				for range min(max(0, rng.IntN(6)-2), 19-n) {
					row := fmt.Sprint(10*(1+rng.IntN(4)) + rng.IntN(2))
					if op.Distinct[s] && slices.Contains(rows[s], row) {
						continue
					}
					if appends && rng.IntN(8) == 0 {
						appended[s] = append(appended[s], row)
						send(s, row, 0)
					} else {
						rows[s] = append(rows[s], row)
						send(s, row, 1)
					}
				}
			}
			want := results()
			r.apply(deltas, before, want)
			identified := map[[2]string]int{}
			for _, result := range r.identified {
				identified[result]++
			}
			if !maps.Equal(r.weighted, want) || numbered && !maps.Equal(identified, want) {
				t.Fatalf("seed %d, batch %d: %v by weight, %v by identity, want %v", seed, n, r.weighted, identified, want)
			}
		}
		if !appends && r.store.Len() > 0 {
			t.Errorf("seed %d: %d rows are left in the index", seed, r.store.Len())
		}
	}
}

func TestDistinctRowsAreRetractedWithoutARead(t *testing.T) {
	const rows = 10
	for distinct, want := range map[bool]int64{false: rows + 1, true: 1} { // one read is that of the other side
		e := plan.NewExchange("j", nil)
		InstallUnbounded(e, state.Schema{}, Unbounded{Pairs: true, Distinct: [2]bool{distinct}}, func() bool { return false })
		r := &joinRun{t: t, op: e.NewOperator()}
		r.identified = map[string][2]string{}
		for _, weight := range []int64{1, -1} {
			var deltas [][]byte
			for i := range byte(rows) {
				deltas = append(deltas, plan.Change{Row: []byte{0, i}, Weight: weight}.Append(nil))
			}
			r.apply(deltas, nil, nil)
		}
		if r.reads != want || r.store.Len() > 0 {
			t.Errorf("distinct %t: %d reads, want %d; %d rows are left", distinct, r.reads, want, r.store.Len())
		}
	}
}

func TestJoinWithASideTooLargeToLoad(t *testing.T) {
	op, e := Unbounded{Pairs: true}, plan.NewExchange("j", nil)
	InstallUnbounded(e, state.Schema{}, op, func() bool { return false })
	r := &joinRun{t: t, op: e.NewOperator(), weighted: map[[2]string]int{}, identified: map[string][2]string{}}
	var rows [2][]string
	for _, add := range [...]struct{ side, n int }{{0, 5 * maxListRows}, {1, 2}} {
		var deltas [][]byte
		for i := range add.n {
			row := fmt.Sprintf("%020d", i)
			rows[add.side] = append(rows[add.side], row)
			deltas = append(deltas, plan.Change{Row: append([]byte{byte(add.side)}, row...), Weight: int64(i % 2)}.Append(nil))
		}
		r.apply(deltas, nil, nestedLoops(&op, rows, false))
	}
	if !maps.Equal(r.weighted, nestedLoops(&op, rows, false)) {
		t.Errorf("%d results, want %d", len(r.weighted), 10*maxListRows)
	}
}
