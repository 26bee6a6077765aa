package aggregate

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// The watermark stands still, so the first life of the key never ends.
func TestALaterLifeCostsTheSameHoweverLongItIs(t *testing.T) {
	a := Retracting{Functions: []aggfunc.Call{{Func: aggfunc.CountDistinct, Args: 1}}, TTL: 10, AppendOnly: true}
	k := optest.NewKey(t, a.operator().ExpiringByRows())
	k.Changes = plan.AsArrived
	row := func(at int64) []byte {
		return plan.Change{Row: value.AppendBinary(AppendStamp(nil, new(batch.Batch), at), value.IntOf(at))}.Append(nil)
	}
	k.Run(0, [][]byte{row(0)})
	var costs []int
	for n := range int64(40) {
		var rows [][]byte
		for i := range int64(100) {
			rows = append(rows, row(1000+100*n+i))
		}
		costs = append(costs, k.Cost(0, rows))
	}
	if costs[39] > costs[9]*3/2 {
		t.Errorf("the batches moved %v bytes", costs)
	}
	k.Run(1e6, nil)
	if k.Indexed.Len() > 0 {
		t.Errorf("%d rows of the index outlive the key", k.Indexed.Len())
	}
}

func TestARowOfSlidingCountWindowsCostsInProportionToTheirSize(t *testing.T) {
	cost := func(size int64) int {
		results := &plan.State{Schema: state.Schema{Key: make([]state.Column, 3)}}
		e := &plan.Exchange{Kind: &plan.Process{State: new(plan.State), Output: results}}
		a := Retracting{Functions: []aggfunc.Call{{Func: aggfunc.Count}}}
		a.InstallKeyed(e, Keyed{Windows: &plan.Windows{Shape: window.SlidingCount(size, 1)}})
		k := optest.NewKey(t, e.NewOperator())
		k.Changes = e.Process().Changes
		var rows [][]byte
		for n := range 2*size + 1 {
			rows = append(rows, plan.Change{Row: value.AppendBinary(nil, value.IntOf(n)), Weight: 1}.Append(nil))
		}
		k.Run(0, rows[:2*size])
		return k.Cost(0, rows[2*size:])
	}
	if small, large := cost(100), cost(400); large > 6*small {
		t.Errorf("one row moves %d bytes in windows of 100 rows, and %d in windows of 400", small, large)
	}
}

func TestAnOrderedAggregateCostsTheSameInALargerGroup(t *testing.T) {
	for _, c := range []struct {
		fn     *aggfunc.Func
		param  string
		number func(row int) int
	}{
		{aggfunc.Percentiles, "disc 0.25, cont 0.5, cont 0.99", func(row int) int { return row }},
		{aggfunc.Mode, "", func(row int) int { return row / 3 }},
		{aggfunc.CollectDistinct, "", func(row int) int { return row % 50 }},
	} {
		change := func(row int, weight int64) []byte {
			x := value.FloatOf(float64(c.number(row)))
			entry := value.BytesOf(aggfunc.NewEntry(value.AppendKey(nil, x), x))
			return plan.Change{Row: value.AppendBinary(nil, entry), Weight: weight}.Append(nil)
		}
		cost := func(n int) int {
			o := Retracting{Functions: []aggfunc.Call{{Func: c.fn, Param: c.param, Args: 1}}}.operator()
			k := optest.NewKey(t, o)
			k.Changes = plan.Consolidated
			var rows [][]byte
			for i := range n {
				rows = append(rows, change(i, 1))
			}
			k.Run(0, rows)
			moved := k.Cost(0, [][]byte{change(n/2, -1), change(1, 1), change(2, 1), change(3, 1)})
			return moved + len(o.cells)
		}
		if small, large := cost(600), cost(6000); large > small*3/2 {
			t.Errorf("%s: a batch moves %d bytes in a group of 600 rows, and %d in one of 6,000", c.fn.Name, small, large)
		}
	}
}
