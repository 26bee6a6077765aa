package watermark

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func TestActivePartitionsGiveTheWatermarkOfIdleOnes(t *testing.T) {
	p := &plan.Plan{Computation: plan.Computation{Sources: []*plan.Source{{ID: "s", Time: &plan.EventTime{}}}}}
	part := func(i int) batch.Partition { return batch.Partition{Source: "s", Topic: "t", Number: int32(i)} }
	r := rand.New(rand.NewPCG(1, 2))
	byIdle, byActive := New(p), New(p)
	var times []int64
	want := int64(txstate.NoTime)
	for n := range 500 {
		joined := r.IntN(len(times) + 1)
		if n%5 > 0 || joined == len(times) {
			joined = len(times)
			times = append(times, 0)
		}
		times[joined] = txstate.NoTime
		moved := max(0, len(times)-1-r.IntN(3))
		seen := int64(n + r.IntN(20))
		times[moved] = max(times[moved], seen)

		idle := batch.Batch{Joined: []batch.Position{{Partition: part(joined)}}, Ranges: []batch.Range{{Partition: part(moved)}}}
		active := idle
		active.Active = []batch.Partition{{Source: "s"}}
		bound := slices.Max(times)
		for i, at := range times {
			if i+5 > len(times) && r.IntN(3) == 0 {
				active.Active = append(active.Active, part(i))
				bound = min(bound, at)
			} else {
				idle.Idle = append(idle.Idle, part(i))
			}
		}
		want = max(want, bound)
		earlier, printed := byIdle, byIdle.Parts.String()
		byIdle = byIdle.Next(p, &idle, []int64{seen})
		byActive = byActive.Next(p, &active, []int64{seen})
		if byIdle.Marks[0] != want || byActive.Marks[0] != want {
			t.Fatalf("batch %d: %d by idle partitions, %d by active ones, want %d", n, byIdle.Marks[0], byActive.Marks[0], want)
		}
		if earlier.Parts.String() != printed {
			t.Fatalf("batch %d has changed the times of the one before", n)
		}
	}
}
