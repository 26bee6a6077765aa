package exec

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// The records of a file can be in any order, as in an export that is sorted by customer. So if a source states no
// lateness, its watermark stays where it is until the records that its files had when they were found have been read.
// The same holds for the records that any source of a table with a history has at the start of a run, because a table is
// seldom loaded in the order of its versions.
//
// It then rises in as many steps as that took batches. A single jump would put the results of the whole file into one
// batch, which cannot be made smaller for a sink or a cluster.

// chooseHeldWatermarks lists the watermarks that batch b limits. Its ranges have been chosen.
func (p *planner) chooseHeldWatermarks(b *batch.Batch) {
	if !p.program.Timed {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	b.HeldWatermarks = nil
	previous := p.line.lastHeldWatermarks()
	for i, src := range p.plan.Sources {
		if src.Time == nil || !src.Time.LatenessUnset {
			continue
		}
		held := batch.HeldWatermark{Source: src.ID, Time: txstate.NoTime, Steps: max(stepsOf(previous, src.ID), 0)}
		unfinished, isRead := p.hasUnfinishedFile(i, b.Ranges)
		switch {
		case unfinished && isRead:
			held.Steps++
		case unfinished:
		case !p.takeStep(i, &held, b):
			continue
		}
		b.HeldWatermarks = append(b.HeldWatermarks, held)
	}
	p.heldWatermarks = b.HeldWatermarks
}

// stepsOf returns the steps that remain for a source, or -1 if it is not held.
func stepsOf(all []batch.HeldWatermark, source string) int64 {
	if i := slices.IndexFunc(all, func(w batch.HeldWatermark) bool { return w.Source == source }); i >= 0 {
		return all[i].Steps
	}
	return -1
}

// hasUnfinishedFile reports whether a source has a partition that is below its emitter.Status.FoundEnd after the next
// batch, and whether that batch reads from one. ranges are sorted. The caller holds p.mu.
func (p *planner) hasUnfinishedFile(source int, ranges []batch.Range) (unfinished, isRead bool) {
	byPartition := func(r batch.Range, q batch.Partition) int { return r.Compare(q) }
	feedsHistory := p.plan.FeedsHistory(p.plan.Sources[source].ID)
	for _, st := range p.sources.emitters[source].Status() {
		if feedsHistory && st.FoundEnd == 0 {
			st.FoundEnd = p.endOfLoad(st)
		}
		if !p.isBeforeFoundEnd(st) || st.Dormant {
			continue
		}
		i, hasRange := slices.BinarySearchFunc(ranges, st.Partition, byPartition)
		if hasRange && ranges[i].End < st.FoundEnd {
			return true, true
		}
		unfinished = unfinished || !hasRange
	}
	return unfinished, false
}

// endOfLoad returns the first end that a partition has reported in this run. It returns 0 while that is unknown, and once
// the partition has nothing left, because the last offsets may have no records. The caller holds p.mu.
func (p *planner) endOfLoad(st emitter.Status) int64 {
	c := p.cursors[st.Partition]
	switch {
	case c == nil || st.End < 0:
		return 0
	case st.AtEnd:
		c.loadEnd = 0
	case !c.hasLoadEnd:
		c.loadEnd = st.End
	}
	c.hasLoadEnd = true
	return c.loadEnd
}

// isBeforeFoundEnd reports whether the planned batches lack records that a partition had when it was found. The caller
// holds p.mu.
func (p *planner) isBeforeFoundEnd(st emitter.Status) bool {
	c := p.cursors[st.Partition]
	return c != nil && c.next < st.FoundEnd
}

// takeStep sets the limit for the next of the steps that remain. It returns false if batch b needs no limit.
func (p *planner) takeStep(source int, held *batch.HeldWatermark, b *batch.Batch) bool {
	if held.Steps == 0 {
		return false
	}
	head, flying := p.line.state()
	first := p.firstWaiting(head.Carry, source)
	last, _ := head.Times.Parts.Highest(held.Source)
	parts := held.Steps + 1
	held.Steps--
	if first > last { // nothing would become due, unless the uncommitted records add it
		return flying > 0 || len(b.Ranges) > 0
	}
	from := max(first, head.Times.Marks[source])
	held.Time = from + (last/parts - from/parts) // last - from can overflow
	return true
}

// firstWaiting returns the lowest watermark of a source that a window or a timer waits for, or compute.Never.
func (p *planner) firstWaiting(c compute.Carry, source int) int64 {
	first := int64(compute.Never)
	for _, st := range p.program.Windowed {
		if slices.Contains(st.TimeSources, source) {
			first = min(first, c.FirstEnd(st))
		}
	}
	for st := range p.program.WithTimers(c.Wakes) {
		wake, known := c.Wakes.Of(st.Schema.Name)
		if known && st.Clock == plan.ClockEvent && slices.Contains(st.TimeSources, source) {
			first = min(first, wake)
		}
	}
	return first
}

// canReleaseWatermark reports whether the last committed batch has limited a watermark that no file holds any more. The
// next batch then runs even without data. No batch is in flight. The caller holds p.mu.
func (p *planner) canReleaseWatermark(head compute.Head) bool {
	return slices.ContainsFunc(head.Times.Held, func(w batch.HeldWatermark) bool {
		source := p.program.SourceAt[w.Source]
		unfinished, _ := p.hasUnfinishedFile(source, nil)
		return !unfinished || !p.plan.Sources[source].Time.LatenessUnset
	})
}

// releasesWatermark reports whether a batch takes a step with a watermark that the last committed batch has limited.
func releasesWatermark(b *batch.Batch, head compute.Head) bool {
	return slices.ContainsFunc(head.Times.Held, func(w batch.HeldWatermark) bool {
		return stepsOf(b.HeldWatermarks, w.Source) < w.Steps
	})
}

// lastHeldWatermarks returns the limits of the newest batch, whether it is in flight or has committed.
func (l *timeline) lastHeldWatermarks() []batch.HeldWatermark {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := l.head.Times.Held
	for txid := l.head.Txid + 1; l.flights[txid] != nil; txid++ {
		held = l.flights[txid].job.HeldWatermarks
	}
	return held
}
