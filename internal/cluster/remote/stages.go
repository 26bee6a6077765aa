package remote

import (
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// This file holds the master's side of the source stage, and rounds.go that of the exchanges. slot_stages.go holds the other
// side.

// RunSources implements compute.Runner.
func (r *jobRun) RunSources(ctx context.Context, j *compute.Job, before *watermark.Times) ([]compute.Task, error) {
	r.job = r.appendDivision(appendJob(jobHead(r.master.plan), j, before))
	r.small = r.commits && r.master.IsSmall(j.Batch)
	r.exchanges = make([]progress, len(r.master.plan.Exchanges))
	assigned := r.rangesBySlot(j)
	requests := make([][]byte, len(assigned))
	for slot, ranges := range assigned {
		if ranges != nil {
			requests[slot] = appendInts(enc.AppendVarint([]byte{opRead}, r.rangeBytes), ranges)
		}
	}
	all, err := r.combine(r.call(ctx, protocol.Read, requests))
	if err == nil {
		err = r.master.sizer.noteRead(j.Ranges, all.Tasks, all.cuts)
	}
	if err != nil {
		return nil, err
	}
	for _, t := range all.Tasks {
		if err := j.Record.CheckInput(t.Partition, t.Input); err != nil {
			return nil, err
		}
	}
	r.master.heavy.Store(r.master.isHeavy(all.Tasks))
	r.noteOutput(all)
	return all.Tasks, nil
}

// rangesBySlot returns the indices of the ranges that each slot reads.
func (r *jobRun) rangesBySlot(j *compute.Job) [][]int {
	if c, ok := r.master.cluster.(Colocated); ok && r.small {
		if slot, ok := c.LocalSlot(); ok {
			assigned := make([][]int, r.master.plan.Cluster.Slots)
			for i := range j.Ranges {
				assigned[slot] = append(assigned[slot], i)
			}
			return assigned
		}
	}
	return assignRanges(j.Ranges, r.master.cluster.Owners())
}

// assignRanges returns the indices of the ranges that each slot reads, in order. It evens out the offsets of the
// workers, longest range first. No result depends on it.
func assignRanges(ranges []batch.Range, owners []string) [][]int {
	size := func(i int) int64 { return ranges[i].End - ranges[i].Start }
	order := make([]int, len(ranges))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(size(b), size(a)) })
	assigned := make([][]int, len(owners))
	ofSlot := make([]int64, len(owners))
	ofWorker := map[string]int64{}
	for _, i := range order {
		best := 0
		for slot, worker := range owners {
			if cmp.Or(cmp.Compare(ofWorker[worker], ofWorker[owners[best]]), cmp.Compare(ofSlot[slot], ofSlot[best])) < 0 {
				best = slot
			}
		}
		assigned[best] = append(assigned[best], i)
		ofSlot[best] += size(i)
		ofWorker[owners[best]] += size(i)
	}
	for _, indices := range assigned {
		slices.Sort(indices)
	}
	return assigned
}

// combine decodes the replies that a call of one step has returned and joins them, with their tasks in task order.
func (r *jobRun) combine(bodies []*spill.Blocks, failed error) (all stepReply, _ error) {
	for slot, body := range bodies {
		if body == nil {
			continue
		}
		reply, err := r.readReply(slot, &messageReader{blocks: body})
		if err != nil {
			return all, err
		}
		all.add(reply)
		body.Discard()
	}
	sorting.Sort(all.Tasks, inTaskOrder)
	return all, failed
}

func inTaskOrder(a, b compute.Task) int { return a.ID.Compare(b.ID) }
