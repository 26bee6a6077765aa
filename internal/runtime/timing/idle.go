package timing

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// An idle partition does not hold the watermark back. A partition is idle if it has no unread record and has shown no
// event time for the idle timeout, if it is dormant, or if its source does not list it any more. See also idle_at_end.go.

// maxListedUnlisted is the number of partitions that their sources no longer list, such as deleted files, up to which a
// batch names them as idle. Beyond it, the batch names the active partitions instead, if those are fewer. It always does
// if some partitions are archived.
const maxListedUnlisted = 32

// beginCounts begins the counts of the new partitions that batch b could have read, but found empty.
func (m *Machine) beginCounts(v *View, b *batch.Batch) {
	for _, s := range m.timed {
		for st, supply := range v.Sources[s.index].supplies {
			if supply != exhausted {
				continue
			}
			if p := s.partitions[st.Partition]; p != nil && p.count.since.IsZero() {
				p.count.since = b.Time
			}
		}
	}
}

// isIdle reports whether a listed partition is idle in a batch with the given timestamp and ranges.
func (s *source) isIdle(st *emitter.Status, supply supply, now time.Time, ranges []batch.Range) bool {
	if supply != exhausted {
		return supply == dormant
	}
	p := s.partitions[st.Partition]
	if p == nil {
		return false
	}
	if p.count.staysTimeless(now, s.timeout) {
		return true
	}
	if !p.count.hasExpired(now, s.timeout) {
		return false
	}
	_, moves := rangeOf(ranges, st.Partition)
	return !moves
}

// classify divides the listed partitions into idle and active ones. active is as batch.Batch.Active, and idle is in no
// order.
func (m *Machine) classify(v *View, now time.Time, ranges []batch.Range) (idle, active []batch.Partition) {
	for _, s := range m.timed {
		active = append(active, batch.Partition{Source: s.ID})
		found := v.Sources[s.index]
		for st, supply := range found.supplies {
			if s.isIdle(st, supply, now, ranges) || s.staysIdleAtEnd(found, st, ranges) {
				idle = append(idle, st.Partition)
			} else {
				active = append(active, st.Partition)
			}
		}
	}
	sorting.Sort(active, batch.Partition.Compare)
	return idle, active
}

// chooseIdle returns the idleness of batch b, in the form that is shorter in the ledger.
func (m *Machine) chooseIdle(v *View, b *batch.Batch) watermark.Idleness {
	idle, active := m.classify(v, b.Time, b.Ranges)
	unlisted := 0
	hasArchive := false
	for _, s := range m.timed {
		unlisted += s.countUnlisted(v)
		hasArchive = hasArchive || s.hasArchive
	}
	var chosen watermark.Idleness
	if hasArchive || unlisted > max(len(active), maxListedUnlisted) {
		chosen.Active = active
	} else if unlisted > 0 {
		idle = m.allExcept(active)
	}
	sorting.Sort(idle, batch.Partition.Compare)
	chosen.Idle = idle
	return chosen
}

// countUnlisted returns how many partitions have a position, but are missing from the source's status.
func (s *source) countUnlisted(v *View) int {
	n := len(s.partitions)
	listed := v.Sources[s.index].Partitions
	for i := range listed {
		if s.partitions[listed[i].Partition] != nil {
			n--
		}
	}
	return n
}

// allExcept lists, in no order, the partitions with event time other than the given ones, which are sorted.
func (m *Machine) allExcept(active []batch.Partition) (rest []batch.Partition) {
	for _, s := range m.timed {
		for part := range s.partitions { // order: the caller sorts
			if _, found := slices.BinarySearchFunc(active, part, batch.Partition.Compare); !found {
				rest = append(rest, part)
			}
		}
	}
	return rest
}
