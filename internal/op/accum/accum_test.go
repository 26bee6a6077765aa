package accum

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func TestRegistryMatchesTheTable(t *testing.T) {
	for name, f := range aggfunc.Available(aggfunc.Frames) { // order: each is checked alone
		if _, registered := registry[f]; registered == f.LooksBack {
			t.Errorf("%s: registered is %v", name, registered)
		} else if registered {
			if _, folds := NewRetracting(aggfunc.Call{Func: f}.Retracting()).(*fold); folds {
				t.Errorf("%s has no accumulator that retracts", name)
			}
		}
	}
}

// Both accumulators of a function give the same result for the same rows, and it has the type that the table says.
func TestAccumulatorsAgreeWithEachOtherAndWithTheTable(t *testing.T) {
	for name, f := range aggfunc.Available(aggfunc.Groups) { // order: each is checked alone
		call := aggfunc.Call{Func: f, Type: "int", Args: len(f.Takes)}
		if f.Constant != "" {
			call.Param = "1"
		}
		var column vec.Column
		column.Reset(vec.Type{Kind: vec.Int}, 3)
		copy(column.Int, []int64{5, 9, 7})
		if call.Args > 0 && f.Takes[0] == aggfunc.Condition {
			column.Reset(vec.Type{Kind: vec.Bool}, 3)
			copy(column.Bool, []bool{true, false, true})
		}
		grouped, retracting := NewGrouped(call, column.Type.Kind, vec.Int), NewRetracting(call.Retracting())
		grouped.Grow(1)
		_, err := grouped.Add(&column, &column, vec.Iota(nil, 3), make([]int32, 3))
		err = errors.Join(err, retracting.Load(new(index.Index), 0, nil))
		for i := range 3 {
			by := column.Value(i)
			if call.Retracting().NeedsPosition() {
				by = value.IntOf(int64(i))
			}
			err = errors.Join(err, retracting.Add(column.Value(i), by, false))
		}
		cell, errResult := retracting.Result(nil)
		got, errGot := aggcell.Results(nil, cell)
		want, errWant := aggcell.Results(nil, grouped.Append(nil, 0))
		if err := errors.Join(err, errResult, errGot, errWant); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if value.Compare(got[0], want[0]) != 0 {
			t.Errorf("%s: the retracting accumulator gives %v, the grouped one %v", name, got[0], want[0])
		}
		args := slices.Repeat([]types.Type{{Type: column.Type}}, call.Args)
		if kind := f.Result(args...).Kind; vec.KindOf(want[0]) != kind {
			t.Errorf("%s: the result %v is not of the kind %s", name, want[0], kind)
		}
	}
}

// The groups grow beyond the head of their maps and shrink again.
func TestFunctionsThatKeepAllValuesEqualARecomputation(t *testing.T) {
	type row struct{ position, x int64 }
	list := func(rows []row) value.Value {
		var all []value.Value
		for _, r := range rows {
			all = append(all, value.IntOf(r.x))
		}
		return value.ListOf(all)
	}
	numbers := func(rows []row) (all []int64) {
		for _, r := range rows {
			all = append(all, r.x)
		}
		slices.Sort(all)
		return all
	}
	for _, c := range []struct {
		fn    *aggfunc.Func
		param string
		want  func(rows []row) value.Value // they are sorted, and not empty
	}{
		{aggfunc.First, "", func(rows []row) value.Value { return value.IntOf(rows[0].x) }},
		{aggfunc.Last, "", func(rows []row) value.Value { return value.IntOf(rows[len(rows)-1].x) }},
		{aggfunc.FirstN, "3", func(rows []row) value.Value { return list(rows[:min(3, len(rows))]) }},
		{aggfunc.LastN, "3", func(rows []row) value.Value { return list(rows[max(len(rows)-3, 0):]) }},
		{aggfunc.Collect, "", list},
		{aggfunc.CollectBy, "", list},
		{aggfunc.Distinct, "", func(rows []row) value.Value { return value.IntOf(int64(len(slices.Compact(numbers(rows))))) }},
		{aggfunc.Quantile, "0.3", func(rows []row) value.Value { return value.IntOf(numbers(rows)[(3*len(rows)+9)/10-1]) }},
	} {
		rng, a := rand.New(rand.NewPCG(1, 2)), NewRetracting(aggfunc.Call{Func: c.fn, Type: "int", Param: c.param, Args: 2}.Retracting())
		var store indextest.Store
		var rows []row
		var saved []byte
		for n := range 40 {
			x := store.Index()
			x.Select(0, nil)
			err := a.Load(x, 0, saved)
			for range 1 + rng.IntN(60) {
				r, retract := row{rng.Int64N(200), 1001 * rng.Int64N(300)}, len(rows) > 1 && (n < 20) == (rng.IntN(5) == 0)
				if retract {
					i := rng.IntN(len(rows))
					r = rows[i]
					rows = slices.Delete(rows, i, i+1)
				} else {
					rows = append(rows, r)
				}
				err = errors.Join(err, a.Add(value.IntOf(r.x), value.IntOf(r.position), retract))
			}
			cell, errResult := a.Result(nil)
			got, errGot := aggcell.Results(nil, cell)
			saved = slices.Clone(a.Save())
			if err := errors.Join(err, errResult, errGot, x.Err()); err != nil {
				t.Fatalf("%s: %v", c.fn.Name, err)
			}
			store.Commit(x.Writes())
			slices.SortFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.x, b.x)) })
			if want := c.want(rows); value.Compare(got[0], want) != 0 {
				t.Fatalf("%s, batch %d: got %v, want %v", c.fn.Name, n, got[0], want)
			}
		}
	}
}
