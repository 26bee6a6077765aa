package fabric

import "slices"

// Stored lists the slots whose local stores are on a worker's disk.
type Stored struct {
	// Recent are the slots that the worker ran before it was restarted. Their stores probably lack only a few batches.
	Recent []int `json:",omitempty"`
	// Other are the remaining ones. Their stores may be too old to be of use.
	Other []int `json:",omitempty"`
}

// Holdings is what a worker has when slots are assigned.
type Holdings struct {
	Owned []int // the slots that it runs
	Stored
}

// The cost of assigning a slot to a worker estimates how long batches wait for the restore. Moving an additional slot
// is worthwhile only if that lets workers use their recent stores.
const (
	costOwned  = 0
	costRecent = 1
	costOther  = 100
	costAbsent = 101
)

func (h *Holdings) cost(slot int) int {
	switch {
	case slices.Contains(h.Owned, slot):
		return costOwned
	case slices.Contains(h.Recent, slot):
		return costRecent
	case slices.Contains(h.Other, slot):
		return costOther
	}
	return costAbsent
}

// Assign returns the index of a worker for each slot. The workers' numbers of slots differ by at most one. Of all such
// assignments it returns one of the least cost, so it changes nothing if the workers are balanced already. workers must
// not be empty.
//
// This is a minimum-cost flow, solved by successive shortest paths: each slot is added by the cheapest chain of moves
// that ends at a worker with the fewest slots.
func Assign(slots int, workers []Holdings) []int {
	a := assignment{load: make([]int, len(workers))}
	for slot := range slots {
		costs := make([]int, len(workers))
		for w := range workers {
			costs[w] = workers[w].cost(slot)
		}
		a.add(costs)
	}
	return a.owner
}

// assignment is a balanced assignment of the least cost, of the slots that have been added.
type assignment struct {
	costs [][]int // by slot, then by worker
	owner []int   // by slot
	load  []int   // the number of slots, by worker
}

// add assigns the next slot, whose costs are given by worker.
func (a *assignment) add(costs []int) {
	added := len(a.owner)
	total, gets := a.cheapestChains(costs)
	end := 0
	for w := range a.load {
		if a.load[w] < a.load[end] || a.load[w] == a.load[end] && total[w] < total[end] {
			end = w
		}
	}
	a.load[end]++
	w := end
	for gets[w] != added {
		slot := gets[w]
		previous := a.owner[slot]
		a.owner[slot] = w
		w = previous
	}
	a.owner = append(a.owner, w)
	a.costs = append(a.costs, costs)
}

// cheapestChains finds, for each worker, the cheapest way to place the next slot such that only this worker's load
// grows. The worker either gets that slot, or one of another worker, which then gets a slot in turn. It returns the
// total cost of each chain, and the slot that each worker gets in it. This is the Bellman-Ford algorithm.
func (a *assignment) cheapestChains(costs []int) (total, gets []int) {
	total = slices.Clone(costs)
	gets = slices.Repeat([]int{len(a.owner)}, len(costs))
	for improved := true; improved; {
		improved = false
		for slot, from := range a.owner {
			for to, cost := range a.costs[slot] {
				if chain := total[from] - a.costs[slot][from] + cost; chain < total[to] {
					total[to] = chain
					gets[to] = slot
					improved = true
				}
			}
		}
	}
	return total, gets
}
