package timing

import (
	"cmp"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// This file collects the evidence from which watermark.Progress explains a stall. No result depends on it.

// activity is what the run has seen of a partition lately.
type activity struct {
	arrivedAt time.Time // see watermark.Reading
	last      Read      // of that batch
	backlog   backlogMark
}

func (a *activity) noteArrival(batchTime time.Time, r Read) {
	a.arrivedAt = batchTime
	a.last = r
}

// isProcessed reports whether all readable records of the partition have committed.
func (p *partition) isProcessed(st *emitter.Status) bool {
	return st.End >= 0 && p.committed >= st.End || st.AtEnd && p.committed == p.next
}

// inspect updates the backlog marks.
func (m *Machine) inspect(ev Inspected) {
	for _, s := range m.timed {
		for _, st := range ev.View.Sources[s.index].Partitions {
			if p := s.partitions[st.Partition]; p != nil {
				p.activity.backlog.observe(p.committed, st.End, p.isProcessed(&st), ev.Now)
			}
		}
	}
}

// Progress describes the watermarks after the event Inspected. Its idle partitions are those of a batch without data that
// began now, because a quiet pipeline runs no batches, and so the last entry of its ledger can be out of date.
func (m *Machine) Progress(v *View, now time.Time) watermark.Progress {
	n := len(m.cfg.Plan.Sources)
	p := watermark.Progress{
		Plan: m.cfg.Plan, Times: v.Times, Now: now, Raised: make([]time.Time, n), Readings: make([][]watermark.Reading, n),
	}
	_, p.Idle.Active = m.classify(v, now, nil)
	for _, s := range m.timed {
		p.Raised[s.index] = s.raisedAt
		for _, st := range v.Sources[s.index].Partitions {
			p.Readings[s.index] = append(p.Readings[s.index], s.reading(&st))
		}
	}
	return p
}

func (s *source) reading(st *emitter.Status) watermark.Reading {
	r := watermark.Reading{Partition: st.Partition, IsUnreadable: st.Err != nil, IsThrottled: st.Throttled != nil}
	p := s.partitions[st.Partition]
	if p == nil {
		return r
	}
	a := &p.activity
	r.HasBacklog = a.backlog.caughtUp.IsZero()
	r.InTransaction = p.isProcessed(st) && st.LogEnd > st.End
	r.ArrivedAt = a.arrivedAt
	r.TimelessAt = p.count.timelessAt
	if a.last.ShowsTime && a.last.Latest != txstate.NoTime {
		r.Latest = time.Unix(0, a.last.Latest)
	}
	r.IsLate = a.last.IsLate
	r.IsLive = !r.HasBacklog && a.arrivedAt.After(a.backlog.caughtUp)
	return r
}

// backlogAfter is how long a run may take to process a record and still count as keeping up.
const backlogAfter = 10 * time.Second

// backlogMark distinguishes a backlog from the few unprocessed records that a busy partition always has. It remembers an
// end of the partition, and measures how long the commits take to reach it.
type backlogMark struct {
	end    int64
	seenAt time.Time // when end was the partition's end; zero if none is remembered
	// caughtUp is when the run began to keep up with the partition. It is zero at the start and during a backlog.
	caughtUp time.Time
}

// observe updates caughtUp. end is negative if it is unknown.
func (m *backlogMark) observe(committed, end int64, isProcessed bool, now time.Time) {
	hasMark := !m.seenAt.IsZero()
	isOverdue := hasMark && now.Sub(m.seenAt) >= backlogAfter
	isReached := hasMark && committed >= m.end
	switch {
	case isProcessed || isReached && !isOverdue:
		m.caughtUp = cmp.Or(m.caughtUp, now)
	case isOverdue:
		m.caughtUp = time.Time{}
	}
	switch {
	case isProcessed:
		m.seenAt = time.Time{}
	case end >= 0 && (isReached || !hasMark):
		m.end = end
		m.seenAt = now
	}
}
