package timing

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/txstate"
)

// The records of a file can be in any order, as in an export that is sorted by customer. So if a source states no
// lateness, its watermark stays where it is until the records that its files had when they were found have been read.
// The same holds for the records that any source of a table with a history has at the start of a run, because a table is
// seldom loaded in the order of its versions. The files of a lake's snapshot hold the watermark even with a lateness.
//
// It then rises in as many steps as that took batches. A single jump would put the results of the whole file into one
// batch, which cannot be made smaller for a sink or a cluster.

// load is the initial content of a partition that feeds a table with a history.
type load struct {
	// end is the first end that the partition has reported in this run. It is 0 once the partition has nothing left,
	// because the last offsets may have no records.
	end     int64
	isKnown bool
}

// after returns the load as a status leaves it.
func (l load) after(st *emitter.Status) load {
	switch {
	case st.End < 0:
		return l
	case st.AtEnd:
		return load{isKnown: true}
	case !l.isKnown:
		return load{end: st.End, isKnown: true}
	}
	return l
}

// holdWatermarks lists the watermarks that batch b limits.
func (m *Machine) holdWatermarks(v *View, b *batch.Batch) (all []batch.HeldWatermark) {
	previous := v.Times.Held
	if n := len(v.Pending); n > 0 {
		previous = v.Pending[n-1].HeldWatermarks
	}
	for _, s := range m.timed {
		if !s.waitsForUnsorted(v) {
			continue
		}
		s.noteLoads(v)
		held := batch.HeldWatermark{Source: s.ID, Time: txstate.NoTime, Steps: max(stepsOf(previous, s.ID), 0)}
		unfinished, isRead := s.hasUnfinishedFile(v, b.Ranges)
		switch {
		case unfinished && isRead:
			held.Steps++
		case unfinished:
		case !s.takeStep(v, &held, b):
			continue
		}
		all = append(all, held)
	}
	m.holdsWatermark = len(all) > 0
	return all
}

// waitsForUnsorted reports whether a source's watermark waits for the records that may be in any order.
func (s *source) waitsForUnsorted(v *View) bool {
	isUnsorted := func(st emitter.Status) bool { return st.IsUnsorted }
	return s.Time.LatenessUnset || slices.ContainsFunc(v.Sources[s.index].Partitions, isUnsorted)
}

// stepsOf returns the steps that remain for a source, or -1 if it is not held.
func stepsOf(all []batch.HeldWatermark, source string) int64 {
	if i := slices.IndexFunc(all, func(w batch.HeldWatermark) bool { return w.Source == source }); i >= 0 {
		return all[i].Steps
	}
	return -1
}

func (s *source) noteLoads(v *View) {
	if !s.feedsHistory {
		return
	}
	for _, st := range v.Sources[s.index].Partitions {
		if p := s.partitions[st.Partition]; p != nil {
			p.load = p.load.after(&st)
		}
	}
}

// unorderedEnd returns the offset up to which the records of a partition may be in any order, or 0.
func (s *source) unorderedEnd(p *partition, st *emitter.Status) int64 {
	if s.feedsHistory && st.FoundEnd == 0 && st.End >= 0 {
		return p.load.after(st).end
	}
	return st.FoundEnd
}

// hasUnfinishedFile reports whether a source has a partition that is below its unorderedEnd after a batch with the given
// ranges, and whether that batch reads from one.
func (s *source) hasUnfinishedFile(v *View, ranges []batch.Range) (unfinished, isRead bool) {
	for _, st := range v.Sources[s.index].Partitions {
		p := s.partitions[st.Partition]
		if p == nil || st.Dormant {
			continue
		}
		end := s.unorderedEnd(p, &st)
		if p.next >= end {
			continue
		}
		r, moves := rangeOf(ranges, st.Partition)
		if moves && r.End < end {
			return true, true
		}
		unfinished = unfinished || !moves
	}
	return unfinished, false
}

// takeStep sets the limit for the next of the steps that remain. It returns false if batch b needs no limit.
func (s *source) takeStep(v *View, held *batch.HeldWatermark, b *batch.Batch) bool {
	if held.Steps == 0 {
		return false
	}
	first := v.Waits.first(s.index)
	last, _ := v.Times.Parts.Highest(s.ID)
	parts := held.Steps + 1
	held.Steps--
	if first > last { // nothing would become due, unless the uncommitted records add it
		return v.InFlight > 0 || len(b.Ranges) > 0
	}
	from := max(first, v.Times.Marks[s.index])
	held.Time = from + (last/parts - from/parts) // last - from can overflow
	return true
}

// canReleaseWatermark reports whether the last committed batch has limited a watermark that no file holds any more.
func (m *Machine) canReleaseWatermark(v *View) bool {
	return slices.ContainsFunc(v.Times.Held, func(w batch.HeldWatermark) bool {
		s := m.byName[w.Source]
		unfinished, _ := s.hasUnfinishedFile(v, nil)
		return !unfinished || !s.waitsForUnsorted(v)
	})
}

// releasesWatermark reports whether a batch takes a step with a watermark that the last committed batch has limited.
func releasesWatermark(v *View, b *batch.Batch) bool {
	return slices.ContainsFunc(v.Times.Held, func(w batch.HeldWatermark) bool {
		return stepsOf(b.HeldWatermarks, w.Source) < w.Steps
	})
}
