package fabric

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// costOf returns the cost of an assignment, or math.MaxInt if it is not balanced.
func costOf(owners []int, workers []Holdings) (sum int) {
	load := make([]int, len(workers))
	for slot, w := range owners {
		load[w]++
		sum += workers[w].cost(slot)
	}
	if slices.Max(load)-slices.Min(load) > 1 {
		return math.MaxInt
	}
	return sum
}

// leastCost tries all assignments that begin with owners.
func leastCost(owners []int, slots int, workers []Holdings) int {
	if len(owners) == slots {
		return costOf(owners, workers)
	}
	least := math.MaxInt
	for w := range workers {
		least = min(least, leastCost(append(owners, w), slots, workers))
	}
	return least
}

func TestAssignAgreesWithAnExhaustiveSearch(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		slots := 1 + r.IntN(7)
		workers := make([]Holdings, 1+r.IntN(4))
		for slot := range slots {
			for w := range workers {
				h := &workers[w]
				lists := []*[]int{&h.Owned, &h.Recent, &h.Other}
				if r.IntN(2) == 0 {
					list := lists[r.IntN(len(lists))]
					*list = append(*list, slot)
				}
			}
		}
		got := Assign(slots, workers)
		if want := leastCost(nil, slots, workers); len(got) != slots || costOf(got, workers) != want {
			t.Fatalf("seed %d: %v costs %d, want %d, for %+v", seed, got, costOf(got, workers), want, workers)
		}
	}
}

// settle applies an assignment, and checks that the next one changes nothing.
func settle(t *testing.T, slots int, workers []Holdings) {
	t.Helper()
	owners := Assign(slots, workers)
	for w := range workers {
		workers[w].Other = append(workers[w].Other, workers[w].Owned...)
		workers[w].Owned = nil
	}
	for slot, w := range owners {
		workers[w].Owned = append(workers[w].Owned, slot)
	}
	if again := Assign(slots, workers); !slices.Equal(again, owners) {
		t.Fatalf("the assignment %v is replaced by %v", owners, again)
	}
}

func TestWorkersThatRestartOneAfterAnotherGetTheirSlotsBack(t *testing.T) {
	for _, size := range []struct{ slots, workers int }{{12, 3}, {24, 4}, {24, 6}, {256, 16}} {
		had := make([][]int, size.workers)
		for i, slot := range rand.New(rand.NewPCG(1, 0)).Perm(size.slots) {
			had[i%size.workers] = append(had[i%size.workers], slot)
		}
		var workers []Holdings
		for _, recent := range had {
			slices.Sort(recent)
			workers = append(workers, Holdings{Stored: Stored{Recent: recent}})
			settle(t, size.slots, workers)
		}
		for w, h := range workers {
			if !slices.Equal(h.Owned, had[w]) {
				t.Errorf("%+v: worker %d gets %v, and had %v", size, w, h.Owned, had[w])
			}
		}
	}
}
