package watermark

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A partition is reported for holding the others back if it does so by more than skewFactor times the lateness, plus
// skewMargin. The margin keeps a short lateness from turning every hiccup of a producer into a notice.
const (
	skewFactor = 2
	skewMargin = time.Minute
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
	var idle Idleness
	if last != nil {
		idle = Idleness{Idle: last.Idle, Active: last.Active}
	}
	return Restore(p, positions, last).Overview(p, idle, nil)
}

// Overview describes t, given the idle partitions. waits may be nil. Without them, a partition that has had no record
// gets no notice.
func (t *Times) Overview(p *plan.Plan, idle Idleness, waits []Wait) *Overview {
	o := &Overview{times: t, idle: idle}
	next := t.afterEmptyBatch(p, idle.lowestActive(t.Parts))
	for i, src := range p.Sources {
		if src.Time == nil {
			continue
		}
		s := SourceTime{Source: src.ID, Watermark: timeOf(t.Marks[i]), Next: timeOf(next.Marks[i]), Lateness: src.Time.Lateness}
		s.HeldBy = t.Holder(src.ID, idle)
		if s.HeldBy.Topic != "" {
			s.Idle = idle.IsIdle(s.HeldBy) // an idle partition is the holder only if all are idle
			if !s.Idle {
				s.HeldBack, s.Notice = t.skew(p, i, s.HeldBy, idle, waits)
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

// skew returns how much further a source's watermark would be if its partitions had reached the latest of those that they
// are combined with. That is 0 if the holder has no time yet. The notice is empty unless the holder is worth reporting.
func (t *Times) skew(p *plan.Plan, source int, holder batch.Partition, idle Idleness, waits []Wait) (_ time.Duration, notice string) {
	ahead, isUsed := t.latestWith(p, source)
	if ahead == txstate.NoTime {
		return 0, ""
	}
	rule := p.Sources[source].Time
	name := p.NamePartition(holder)
	at := t.PartTime(holder)
	if at == txstate.NoTime {
		wouldBeDue := func(w Wait) bool { return slices.Contains(w.Sources, source) && w.Until <= ahead-int64(rule.Lateness) }
		if !slices.ContainsFunc(waits, wouldBeDue) {
			return 0, ""
		}
		return 0, p.Speller().Sprintf("%s holds the watermark back: it has had no record yet, while other partitions have "+
			"reached %s", name, ShortTime(timeOf(ahead)))
	}
	reached := timeOf(at)
	remark := "The lateness is " + plan.Duration(rule.Lateness)
	if mark := t.Marks[source]; mark != txstate.NoTime && timeOf(mark).Add(rule.Lateness).After(reached) {
		reached = timeOf(mark).Add(rule.Lateness) // as when the holder has been idle
		remark = "The watermark is already " + ShortTime(timeOf(mark)) + ", so earlier rows are late"
	}
	behind := max(timeOf(ahead).Sub(reached), 0)
	if !isUsed || (behind-skewMargin)/skewFactor <= rule.Lateness {
		return behind, ""
	}
	remark += t.othersBehind(p, holder, idle, ahead, behind)
	return behind, p.Speller().Sprintf("%s holds the watermark back by %s: its event time is %s, while other partitions have "+
		"reached %s. %s", name, plan.Duration(behind.Round(time.Second)), ShortTime(timeOf(at)),
		ShortTime(timeOf(ahead)), remark)
}

// othersBehind returns a sentence that continues a notice if further partitions of the holder's source are at least half
// as far behind, and otherwise "". The fault may then lie with the partition that has reached the time ahead.
func (t *Times) othersBehind(p *plan.Plan, holder batch.Partition, idle Idleness, ahead int64, behind time.Duration) string {
	var count int64
	var leaders []batch.Partition
	for q, at := range t.Parts.all() {
		isOther := q.Source == holder.Source && q != holder && !idle.IsIdle(q)
		switch {
		case at == ahead:
			leaders = append(leaders, q)
		case isOther && timeOf(ahead).Sub(timeOf(at)) >= behind/2:
			count++
		}
	}
	if count == 0 {
		return ""
	}
	text := ". " + phrase.Count(count, "more partition is", "more partitions are") + " far behind"
	if len(leaders) > 0 { // a deleted file may have had the time
		text += ", so also check the event times of the latest, " + p.NamePartition(slices.MinFunc(leaders, batch.Partition.Compare))
	}
	return text
}

// latestWith returns the latest event time of a source and of those that share a state with it. isUsed reports whether
// the source's watermark is the clock of any state.
func (t *Times) latestWith(p *plan.Plan, source int) (latest int64, isUsed bool) {
	latest, _ = t.Parts.Highest(p.Sources[source].ID)
	for _, e := range p.Exchanges {
		st := e.OwnState()
		if st == nil || st.Clock != plan.ClockEvent || !slices.Contains(st.TimeSources, source) {
			continue
		}
		isUsed = true
		peers := peersIn(st)
		if !slices.Contains(peers, source) { // a table that seldom changes is always behind its readers
			continue
		}
		for _, peer := range peers {
			at, _ := t.Parts.Highest(p.Sources[peer].ID)
			latest = max(latest, at)
		}
	}
	return latest, isUsed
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
