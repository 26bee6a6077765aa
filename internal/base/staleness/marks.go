package staleness

import "time"

// Marks tracks a consumer of a log. From timed samples of the log's end position, it finds the latest time up to which
// the consumer has read everything. The zero value is ready to use.
type Marks struct {
	// Reached is the time up to which the consumer has read everything, or zero. It never decreases.
	Reached time.Time
	pending []mark // ascending
}

type mark struct {
	end uint64
	at  time.Time
}

// maxMarks bounds the memory of a long backlog. Dropping a mark only delays an advance of Reached.
const maxMarks = 64

// Add notes that the log ended at end, or earlier, at the given time. A repeated end keeps its first time: a consumer
// that is behind may have stopped asking.
func (m *Marks) Add(end uint64, at time.Time) {
	n := len(m.pending)
	if n > 0 && m.pending[n-1].end >= end {
		return
	}
	if n == maxMarks {
		for i := range n / 2 {
			m.pending[i] = m.pending[2*i]
		}
		m.pending = m.pending[:n/2]
	}
	m.pending = append(m.pending, mark{end, at})
}

// Advance notes the position of the consumer, and reports whether it has reached every end position that was passed to
// Add.
func (m *Marks) Advance(position uint64) bool {
	for len(m.pending) > 0 && m.pending[0].end <= position {
		if at := m.pending[0].at; at.After(m.Reached) {
			m.Reached = at
		}
		m.pending = m.pending[1:]
	}
	return len(m.pending) == 0
}
