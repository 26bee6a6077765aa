package timing

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A partition without an event time holds back all windows of its source, and a bounded run seldom lasts until it is
// idle. At the end of the run, such a partition therefore counts as idle in two cases:
//
//   - Its idle timeout has passed, perhaps since an earlier run.
//   - It has had no record, and the source's first record is older than the timeout. A run that had been reading all
//     along would have found it idle.

// findIdleAtEnd notes those partitions, and reports whether a batch without data would now raise a watermark.
func (m *Machine) findIdleAtEnd(ev EndsCommitted) (raises bool) {
	v := ev.View
	found := false
	for _, s := range m.timed {
		isOld := s.beganBefore(v, ev.Now.Add(-s.timeout))
		for _, st := range v.Sources[s.index].Partitions {
			_, isRead := ev.Ends[st.Partition]
			p := s.partitions[st.Partition]
			if !isRead || p == nil || p.next > p.committed || v.Times.PartTime(st.Partition) != txstate.NoTime {
				continue
			}
			if isOld && !p.hadRecords || p.count.hasExpired(ev.Now, s.timeout) {
				s.idleAtEnd[st.Partition] = true
				found = true
			}
		}
	}
	if !found {
		return false
	}
	_, active := m.classify(v, ev.Now, nil)
	return !slices.Equal(v.Forecast(m.cfg.Plan, &batch.Batch{Active: active}).Marks, v.Times.Marks)
}

// beganBefore reports whether a source is known to have had a record before a time. That goes by the records' timestamps,
// because old event times can come from a producer that has only just begun. Files have only event times.
func (s *source) beganBefore(v *View, limit time.Time) bool {
	if !s.firstRecord.IsZero() && !s.firstRecord.After(limit) {
		return true
	}
	if !s.lacksTimestamps {
		return false
	}
	isOld := func(at int64) bool { return at != txstate.NoTime && at <= s.Time.Clock(limit) }
	hasOldFile := func(st emitter.Status) bool { return isOld(v.Times.PartTime(st.Partition)) }
	hasOldWindow := func(st *plan.State) bool {
		return st.Schema.Window != nil && slices.Equal(st.TimeSources, []int{s.index}) && isOld(v.Waits.Until(st))
	}
	return slices.ContainsFunc(v.Sources[s.index].Partitions, hasOldFile) || slices.ContainsFunc(v.Waits.States, hasOldWindow)
}

// staysIdleAtEnd reports whether a partition that findIdleAtEnd has noted shows no sign of a new record. Its source need
// not have confirmed that yet, because the run has read up to its end offset.
func (s *source) staysIdleAtEnd(found *Source, st *emitter.Status, ranges []batch.Range) bool {
	if !s.idleAtEnd[st.Partition] || st.Err != nil || st.Throttled != nil || found.IsBlocked {
		return false
	}
	_, moves := rangeOf(ranges, st.Partition)
	p := s.partitions[st.Partition]
	return !moves && p != nil && max(st.End, st.LogEnd) <= p.next
}

// IdleAt returns the time from which a further bounded run counts all of a source's partitions without an event time as
// idle, given the committed positions. It returns the zero time if there is no such partition.
func (m *Machine) IdleAt(source string, positions []txstate.SavedPosition) (at time.Time) {
	s := m.byName[source]
	for _, p := range positions {
		if p.Source != source || p.EventTime != txstate.NoTime || p.MovedAt.IsZero() {
			continue
		}
		if expires := p.MovedAt.Add(s.timeout); expires.After(at) {
			at = expires
		}
	}
	return at
}
