package aggregate

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// The watermark stands still, so the first life of the key never ends.
func TestALaterLifeCostsTheSameHoweverLongItIs(t *testing.T) {
	a := Retracting{Functions: []aggfunc.Call{{Func: aggfunc.CountDistinct, Args: 1}}, TTL: 10, AppendOnly: true}
	k := optest.NewKey(t, a.operator().ExpiringByRows(), txstate.CurrentSemantics)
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
		k := optest.NewKey(t, e.NewOperator(), txstate.CurrentSemantics)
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
