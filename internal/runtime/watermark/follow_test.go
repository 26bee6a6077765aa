package watermark

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

const rules, orders, refunds = 0, 1, 2

// twoReaders returns a plan in which orders and refunds look up rules, and one window reads both rules and refunds.
// Each source has one partition, at the given time.
func twoReaders(marks [3]int64) (*plan.Plan, *Times) {
	p := new(plan.Plan)
	for _, st := range []*plan.State{
		{TimeSources: []int{rules}, AsOf: &plan.AsOf{Table: []int{rules}, Readers: []int{orders}}},
		{TimeSources: []int{rules}, AsOf: &plan.AsOf{Table: []int{rules}, Readers: []int{refunds}}},
		{TimeSources: []int{rules, refunds}},
	} {
		p.Exchanges = append(p.Exchanges, &plan.Exchange{Kind: &plan.Fold{State: st}})
	}
	times := &Times{Marks: marks[:]}
	for i, id := range []string{"rules", "orders", "refunds"} {
		p.Sources = append(p.Sources, &plan.Source{ID: id, Time: new(plan.EventTime)})
		times.Parts = times.Parts.With(map[batch.Partition]int64{{Source: id, Topic: id}: marks[i]})
	}
	return p, times
}

func TestIdleTablesFollowTheirReaders(t *testing.T) {
	for _, c := range []struct {
		name        string
		idle        []bool
		marks, want [3]int64
	}{
		{"an active table stays", []bool{false, true, true}, [3]int64{1, 9, 5}, [3]int64{1, 9, 5}},
		{"it follows the fastest", []bool{true, false, false}, [3]int64{1, 9, 5}, [3]int64{9, 9, 5}},
		{"it follows an idle reader", []bool{true, true, false}, [3]int64{1, 9, 5}, [3]int64{9, 9, 5}},
		{"one reader does not raise another", []bool{true, false, true}, [3]int64{1, 9, 5}, [3]int64{9, 9, 5}},
		{"only the window raises its stream", []bool{false, true, true}, [3]int64{9, 1, 5}, [3]int64{9, 1, 9}},
	} {
		p, times := twoReaders(c.marks)
		for range 2 {
			times.Follow(p, c.idle)
			if [3]int64(times.Marks) != c.want {
				t.Errorf("%s: %v, want %v", c.name, times.Marks, c.want)
			}
		}
	}
}
