package watermark

import (
	"cmp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// This file compares the partition that holds a watermark with those that are ahead of it.

// A partition is reported for holding the others back if it does so by more than skewFactor times the lateness, plus
// skewMargin. The margin keeps a short lateness from turning every hiccup of a producer into a notice.
const (
	skewFactor = 2
	skewMargin = time.Minute
)

// skew returns how much further a source's watermark would be if its partitions had reached the latest of those that they
// are combined with. That is 0 if the holder has no time yet. The notice is empty unless the holder is worth reporting.
func (p *Progress) skew(source int, holder batch.Partition, waits []Wait) (_ time.Duration, notice string) {
	t := p.Times
	peers, isUsed := peersOf(p.Plan, source)
	leader, ahead := p.leader(peers, holder)
	if ahead == txstate.NoTime {
		return 0, ""
	}
	rule := p.Plan.Sources[source].Time
	name := p.Plan.NamePartition(holder)
	at := t.PartTime(holder)
	if at == txstate.NoTime {
		wouldBeDue := func(w Wait) bool { return slices.Contains(w.Sources, source) && w.Until <= ahead-int64(rule.Lateness) }
		if !slices.ContainsFunc(waits, wouldBeDue) {
			return 0, ""
		}
		return 0, p.Plan.Speller().Sprintf("%s holds the watermark back: it has had no record yet, while other partitions have "+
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
	remark += p.othersBehind(holder, leader, ahead, behind)
	return behind, p.Plan.Speller().Sprintf("%s holds the watermark back by %s: its event time is %s, while other partitions have "+
		"reached %s. %s", name, plan.Duration(behind.Round(time.Second)), ShortTime(timeOf(at)),
		ShortTime(timeOf(ahead)), remark)
}

// othersBehind returns a sentence that continues a notice if further partitions of the holder's source are at least half
// as far behind, and otherwise "". The fault may then lie with the partition that has reached the time ahead.
func (p *Progress) othersBehind(holder, leader batch.Partition, ahead int64, behind time.Duration) string {
	var count int64
	for q, at := range p.Times.Parts.all() {
		isOther := q.Source == holder.Source && q != holder && !p.Idle.IsIdle(q)
		if isOther && timeOf(ahead).Sub(timeOf(at)) >= behind/2 {
			count++
		}
	}
	if count == 0 {
		return ""
	}
	return ". " + phrase.Count(count, "more partition is", "more partitions are") +
		" far behind, so also check the event times of the latest, " + p.Plan.NamePartition(leader)
}

// leader returns the partition of some sources that is furthest ahead of the holder, with its time or txstate.NoTime.
//
// One wrong record must not make the other partitions seem behind. So a partition counts with its most recent records, if
// those are known, and with no time after their arrival, unless the holder is ahead of the clock too.
func (p *Progress) leader(sources []int, holder batch.Partition) (leader batch.Partition, ahead int64) {
	readings := map[batch.Partition]Reading{}
	for i, its := range p.Readings {
		if !slices.Contains(sources, i) {
			continue
		}
		for _, r := range its {
			readings[r.Partition] = r
		}
	}
	timed := p.Times.timedSources(p.Plan)
	holderClock := p.Plan.Sources[timed[holder.Source]].Time.Clock(p.Now)
	trustsClock := !p.Now.IsZero() && p.Times.PartTime(holder) <= holderClock+int64(skewMargin)
	ahead = txstate.NoTime
	for q, at := range p.Times.Parts.all() {
		if !slices.Contains(sources, timed[q.Source]) {
			continue
		}
		r := readings[q]
		if !r.Latest.IsZero() {
			at = r.Latest.UnixNano()
		}
		if trustsClock {
			at = min(at, p.Plan.Sources[timed[q.Source]].Time.Clock(cmp.Or(r.ArrivedAt, p.Now)))
		}
		if at > ahead || at == ahead && q.Compare(leader) < 0 {
			leader, ahead = q, at
		}
	}
	return leader, ahead
}

// peersOf lists a source and those that share a state with it. isUsed reports whether the source's watermark is the clock
// of any state.
func peersOf(p *plan.Plan, source int) (all []int, isUsed bool) {
	all = []int{source}
	for _, e := range p.Exchanges {
		st := e.OwnState()
		if st == nil || st.Clock != plan.ClockEvent || !slices.Contains(st.TimeSources, source) {
			continue
		}
		isUsed = true
		if peers := peersIn(st); slices.Contains(peers, source) { // a table that seldom changes is always behind its readers
			all = append(all, peers...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), isUsed
}
