package exec

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// markLog remembers what the status needs to know about the watermarks of committed batches.
type markLog struct {
	raised []time.Time // see watermark.Progress
	idle   watermark.Idleness
}

// newMarkLog returns the log of a run that begins at head.
func newMarkLog(head compute.Head) markLog {
	return markLog{raised: slices.Repeat([]time.Time{head.Clock}, len(head.Times.Marks))}
}

// add notes a committed batch.
func (m *markLog) add(e *txstate.Entry, before, after *watermark.Times) {
	m.idle = watermark.Idleness{Idle: e.Idle, Active: e.Active}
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
	return l.head, watermark.Progress{Times: l.head.Times, Raised: slices.Clone(l.marks.raised), Idle: l.marks.idle}
}

// WatermarkWarnings names the sources whose watermarks hold results back or pin a table's history. It does no I/O.
func (x *Executor) WatermarkWarnings(unreadable []batch.Partition) []string {
	if !x.program.Timed {
		return nil
	}
	head, p := x.line.progress()
	p.Plan = x.plan
	p.Now = x.cfg.Now()
	p.Unreadable = unreadable
	return append(p.Stalls(head.Waits(x.program)), p.Pins()...)
}

// EventTimes describes the event times of the last commit, with the partitions that are idle now. It does no I/O.
func (x *Executor) EventTimes() *watermark.Overview {
	if !x.program.Timed {
		return new(watermark.Overview)
	}
	head, _ := x.line.state()
	return head.Times.Overview(x.plan, x.planner.idleNow(), head.Waits(x.program))
}
