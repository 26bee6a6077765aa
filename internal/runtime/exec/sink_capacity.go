package exec

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// This file holds the executor's part in sizing batches by what the targets have managed: see deliver.Sizer.

// leaveOutRanges removes ranges from a batch that has more of them than it may have records, as with a backlog of many
// small files. Each source keeps its share. It lists their partitions in p.leftOut, because the emitters count those
// ranges as planned. merged has the sources whose ranges must keep their order.
func (p *planner) leaveOutRanges(b *batch.Batch, merged []string) {
	all := int64(len(b.Ranges))
	if all <= p.forTargets {
		return
	}
	bySource := map[string][]batch.Range{}
	for _, r := range b.Ranges {
		bySource[r.Source] = append(bySource[r.Source], r)
	}
	b.Ranges = nil
	for _, i := range p.awake {
		em := p.sources.emitters[i]
		ranges := bySource[em.ID()]
		if len(ranges) == 0 {
			continue
		}
		if !slices.Contains(merged, em.ID()) {
			p.sortByTurn(em, ranges)
		}
		kept := max(int64(len(ranges))*p.forTargets/all, 1)
		b.Ranges = append(b.Ranges, ranges[:kept]...)
		leftOut := map[batch.Partition]bool{}
		for _, r := range ranges[kept:] {
			leftOut[r.Partition] = true
		}
		p.leftOut[em.ID()] = leftOut
	}
}

// sortByTurn puts the ranges of the partitions first that have waited longest. Files that must be applied in the
// order of their names keep it.
func (p *planner) sortByTurn(em emitter.Emitter, ranges []batch.Range) {
	orderMatters := p.plan.Sources[p.program.SourceAt[em.ID()]].OrderMatters
	all := em.Status()
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(all, func(st emitter.Status) bool { return st.Dormant || orderMatters && p.isBeforeFoundEnd(st) }) {
		return
	}
	sorting.Stable(ranges, func(a, b batch.Range) int {
		return p.cursors[a.Partition].movedAt.Compare(p.cursors[b.Partition].movedAt)
	})
}

// isBeforeFoundEnd reports whether the planned batches lack records that a partition had when it was found. The caller
// holds p.mu.
func (p *planner) isBeforeFoundEnd(st emitter.Status) bool {
	c := p.cursors[st.Partition]
	return c != nil && c.next < st.FoundEnd
}

// prepareSlots is remote.Dispatcher.Prepare, in which the slots also send their output to the targets.
func (x *Executor) prepareSlots(ctx context.Context, res *compute.Result) error {
	if x.remote == nil {
		return nil
	}
	began := x.cfg.Now()
	err := x.remote.Prepare(ctx, res)
	if ctx.Err() == nil {
		x.sizer.NoteOffer(res, began, x.cfg.Now(), err)
	}
	return err
}

// recordsPerSegment returns inbox.Config.MaxRecords.
func (p *planner) recordsPerSegment() int64 {
	if limit := p.plan.Batch.MaxRecords; limit > 0 {
		return min(limit, p.sizer.Limit())
	}
	return p.sizer.Limit()
}
