package watermark

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func TestWatermark(t *testing.T) {
	p := &plan.Plan{Computation: plan.Computation{Sources: []*plan.Source{
		{ID: "a", Time: &plan.EventTime{Lateness: 10}},
		{ID: "b"},
	}}}
	part := func(n int32) batch.Partition { return batch.Partition{Source: "a", Topic: "t", Number: n} }
	joined := func(ns ...int32) (all []batch.Position) {
		for _, n := range ns {
			all = append(all, batch.Position{Partition: part(n)})
		}
		return all
	}
	moved := func(ns ...int32) (all []batch.Range) {
		for _, n := range ns {
			all = append(all, batch.Range{Partition: part(n)})
		}
		return all
	}
	// Each step is a batch: what it carries, and the watermark that it leaves.
	steps := []struct {
		name string
		b    batch.Batch
		seen []int64
		want int64
	}{
		{"a partition that has shown no time holds it", batch.Batch{Joined: joined(0, 1), Ranges: moved(0)}, []int64{100}, txstate.NoTime},
		{"the least of both, less lateness", batch.Batch{Ranges: moved(1)}, []int64{50}, 40},
		{"it never falls", batch.Batch{Ranges: moved(1)}, []int64{30}, 40},
		{"it follows the slower one", batch.Batch{Ranges: moved(0, 1)}, []int64{300, 70}, 60},
		{"an idle partition doesn't hold it", batch.Batch{Ranges: moved(0), Idle: []batch.Partition{part(1)}}, []int64{400}, 390},
		{"one that wakes up behind it holds it where it is", batch.Batch{Ranges: moved(0, 1)}, []int64{500, 80}, 390},
		{"one that joins holds it", batch.Batch{Joined: joined(2), Ranges: moved(1)}, []int64{450}, 390},
		{"until it shows a time", batch.Batch{Ranges: moved(2)}, []int64{460}, 440},
		{"all idle: the largest of all", batch.Batch{Idle: []batch.Partition{part(0), part(1), part(2)}}, nil, 490},
	}
	ts := New(p)
	for _, s := range steps {
		before := *ts
		next := ts.Next(p, &s.b, s.seen)
		if got := next.Marks[0]; got != s.want {
			t.Errorf("%s: watermark %d, want %d", s.name, got, s.want)
		}
		if next.Marks[1] != txstate.NoTime {
			t.Errorf("%s: a source without event time has a watermark", s.name)
		}
		if ts.Marks[0] != before.Marks[0] {
			t.Errorf("%s: the batch before was changed", s.name)
		}
		ts = next
	}
	if got := ts.Least([]int{0}); got != 490 {
		t.Errorf("least of a: %d", got)
	}
	if got := ts.Least([]int{0, 1}); got != txstate.NoTime {
		t.Errorf("least of a and b: %d", got)
	}
	if got := ts.Least(nil); got != txstate.NoTime {
		t.Errorf("least of nothing: %d", got)
	}
}

func TestIdleSourcesFollow(t *testing.T) {
	// Source 1 meets source 2 in one state and source 0 in another; source 3 meets nobody.
	p := &plan.Plan{Computation: plan.Computation{Exchanges: []*plan.Exchange{
		{Kind: new(plan.Shuffle)},
		{Kind: &plan.Fold{State: &plan.State{TimeSources: []int{1, 2}}}},
		{Kind: &plan.Fold{State: &plan.State{TimeSources: []int{0, 1}}}},
	}}}
	for _, c := range []struct {
		name string
		idle []bool
		want [4]int64
	}{
		{"none is idle", []bool{false, false, false, false}, [4]int64{90, txstate.NoTime, 20, 5}},
		{"as far as any state needs", []bool{false, true, false, true}, [4]int64{90, 90, 20, 5}},
		{"it never falls", []bool{true, false, false, false}, [4]int64{90, txstate.NoTime, 20, 5}},
		{"all idle: the largest", []bool{true, true, true, true}, [4]int64{90, 90, 90, 5}},
	} {
		ts := &Times{Marks: []int64{90, txstate.NoTime, 20, 5}}
		ts.Follow(p, c.idle)
		if [4]int64(ts.Marks) != c.want {
			t.Errorf("%s: %v, want %v", c.name, ts.Marks, c.want)
		}
	}
}
