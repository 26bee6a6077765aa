package exec

import (
	"cmp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// markLog remembers what the status needs to know about the watermarks of committed batches.
type markLog struct {
	raised []time.Time // see watermark.Progress
}

// newMarkLog returns the log of a run that begins at head.
func newMarkLog(head compute.Head) markLog {
	return markLog{raised: slices.Repeat([]time.Time{head.Clock}, len(head.Times.Marks))}
}

// add notes a committed batch.
func (m *markLog) add(e *txstate.Entry, before, after *watermark.Times) {
	for i, since := range m.raised {
		if since.IsZero() || after.Marks[i] > before.Marks[i] {
			m.raised[i] = e.Time
		}
	}
}

// progress returns the last commit, and what the timeline knows about its watermarks.
func (l *timeline) progress() (compute.Head, watermark.Progress) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.head, watermark.Progress{Times: l.head.Times, Raised: slices.Clone(l.marks.raised)}
}

// EventTimes describes the event times of the last commit, with the partitions that are idle now and the causes of
// stalls. isFailing says that no batch can commit. It does no I/O.
func (x *Executor) EventTimes(isPaused, isFailing bool) *watermark.Overview {
	if !x.program.Timed {
		return new(watermark.Overview)
	}
	head, p := x.line.progress()
	p.Plan = x.plan
	p.Now = x.cfg.Now()
	p.Idle = x.planner.idleNow()
	p.IsPaused = isPaused
	p.Readings = make([][]watermark.Reading, len(x.plan.Sources))
	for i, em := range x.planner.sources.emitters {
		if x.plan.Sources[i].Time == nil {
			continue
		}
		p.Readings[i] = x.planner.readings(em.Status(), p.Now)
		if isFailing || x.IsPausedForLookup(em.ID()) {
			p.Blocked = append(p.Blocked, i)
		}
	}
	return p.Overview(head.Waits(x.program))
}

// readings describes the partitions of a source, and updates their backlog marks.
func (p *planner) readings(all []emitter.Status, now time.Time) []watermark.Reading {
	p.mu.Lock()
	defer p.mu.Unlock()
	readings := make([]watermark.Reading, len(all))
	for i, st := range all {
		r := watermark.Reading{Partition: st.Partition, IsUnreadable: st.Err != nil}
		if c := p.cursors[st.Partition]; c != nil {
			committed, _ := p.line.position(st.Partition)
			isProcessed := st.End >= 0 && committed.Next >= st.End || st.AtEnd && committed.Next == c.next
			r.HasBacklog = c.backlog.observe(committed.Next, st.End, isProcessed, now)
			r.InTransaction = isProcessed && st.LogEnd > st.End
			r.ArrivedAt = c.arrivedAt
			r.TimelessAt = c.timelessAt
			r.IsLate = c.isLate
			r.IsLive = !c.backlog.caughtUp.IsZero() && c.arrivedAt.After(c.backlog.caughtUp)
		}
		readings[i] = r
	}
	return readings
}

// backlogAfter is how long a run may take to process a record and still count as keeping up.
const backlogAfter = 10 * time.Second

// backlogMark distinguishes a backlog from the few unprocessed records that a busy partition always has. It remembers an
// end of the partition, and measures how long the commits take to reach it. No result depends on it.
type backlogMark struct {
	end    int64
	seenAt time.Time // when end was the partition's end; zero if none is remembered
	// caughtUp is when the run began to keep up with the partition. It is zero at the start and during a backlog.
	caughtUp time.Time
}

// observe reports whether the partition has a backlog. end is negative if it is unknown.
func (m *backlogMark) observe(committed, end int64, isProcessed bool, now time.Time) bool {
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
	return m.caughtUp.IsZero()
}
