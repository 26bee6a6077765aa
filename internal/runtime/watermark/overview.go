package watermark

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// SourceTime is the progress of a source in event time. engine.SourceTime documents its fields.
type SourceTime struct {
	Source    string
	Watermark time.Time
	Next      time.Time
	Lateness  time.Duration
	Idle      bool
	HeldBy    batch.Partition
	HeldBack  time.Duration
	Notice    string
	Stall     *Stall
}

// PartitionTime is the progress of a partition in event time. engine.PartitionTime documents its fields.
type PartitionTime struct {
	Latest         time.Time
	Idle           bool
	HoldsWatermark bool
}

// Overview describes the event times of a pipeline to its operators. No result depends on it.
type Overview struct {
	// Sources lists the sources that have event time, in the order of the plan.
	Sources []SourceTime
	// Pins has a warning for each source that pins the history of a table. Only Progress.Overview sets it.
	Pins []string

	times *Times
	idle  Idleness
}

// Restore returns the times that a store holds. last is the ledger's last entry, or nil before the first batch.
func Restore(p *plan.Plan, positions []txstate.SavedPosition, last *txstate.Entry) *Times {
	t := New(p)
	if last != nil {
		t.Take(p, last.Watermarks)
		t.Held = t.ofTimedSources(last.HeldWatermarks)
	}
	joined := map[batch.Partition]int64{}
	for _, at := range positions {
		if _, isTimed := t.timed[at.Source]; isTimed && at.Topic != "" && at.Joined != 0 {
			joined[at.Partition] = at.EventTime
		}
	}
	t.Parts = t.Parts.With(joined)
	return t
}

// StoredOverview returns the overview of what Restore returns. The idle partitions are those of the last batch.
func StoredOverview(p *plan.Plan, positions []txstate.SavedPosition, last *txstate.Entry) *Overview {
	stored := Progress{Plan: p, Times: Restore(p, positions, last)}
	if last != nil {
		stored.Idle = Idleness{Idle: last.Idle, Active: last.Active}
		stored.Now = last.Time
	}
	return stored.describe(nil)
}

// describe returns the overview without stalls. waits may be nil. Without them, a partition that has had no record gets
// no notice.
func (p *Progress) describe(waits []Wait) *Overview {
	t, idle := p.Times, p.Idle
	o := &Overview{times: t, idle: idle}
	next := t.afterEmptyBatch(p.Plan, idle.lowestActive(t.Parts))
	for i, src := range p.Plan.Sources {
		if src.Time == nil {
			continue
		}
		s := SourceTime{Source: src.ID, Watermark: timeOf(t.Marks[i]), Next: timeOf(next.Marks[i]), Lateness: src.Time.Lateness}
		s.HeldBy = t.Holder(src.ID, idle)
		if s.HeldBy.Topic != "" {
			s.Idle = idle.IsIdle(s.HeldBy) // an idle partition is the holder only if all are idle
			if !s.Idle {
				s.HeldBack, s.Notice = p.skew(i, s.HeldBy, waits)
			}
		}
		o.Sources = append(o.Sources, s)
	}
	return o
}

// Of describes a partition. It returns nil if the partition's source has no event time.
func (o *Overview) Of(q batch.Partition) *PartitionTime {
	i := slices.IndexFunc(o.Sources, func(s SourceTime) bool { return s.Source == q.Source })
	if i < 0 {
		return nil
	}
	return &PartitionTime{Latest: timeOf(o.times.PartTime(q)), Idle: o.idle.IsIdle(q), HoldsWatermark: o.Sources[i].HeldBy == q}
}

// ShortTime formats an event time for a message, in whole milliseconds.
func ShortTime(t time.Time) string {
	return t.UTC().Truncate(time.Millisecond).Format(time.RFC3339Nano)
}

// timeOf returns the zero time for txstate.NoTime.
func timeOf(nanos int64) time.Time {
	if nanos == txstate.NoTime {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}
