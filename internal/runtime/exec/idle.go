package exec

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// chooseIdle lists the partitions that do not hold the watermark back in batch b: those that are at their end and
// have shown no event time for the idle timeout, in batch time, the dormant ones, and those that have a saved position
// but are not read any more. It also lists the watermarks that rise as a result.
func (p *planner) chooseIdle(b *batch.Batch) {
	moves := make(map[batch.Partition]bool, len(b.Ranges))
	for _, r := range b.Ranges {
		moves[r.Partition] = true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var idle, active []batch.Partition
	unread := 0
	hasArchive := false
	for i, em := range p.sources.emitters {
		rule := p.plan.Sources[i].Time
		if rule == nil {
			continue
		}
		all := p.withLeftOut(withSequences(p.aligner().status(em)))
		unread += p.countUnread(em.ID(), all)
		hasArchive = hasArchive || p.hasArchive[em.ID()]
		active = append(active, batch.Partition{Source: em.ID()})
		for _, st := range all {
			c := p.cursors[st.Partition]
			isRead := st.AtEnd && st.Err == nil
			isQuiet := !st.Dormant && isRead && !moves[st.Partition] && c.quietFor(b.Time) >= p.idleTimeout(rule)
			if st.Dormant || isQuiet || isRead && c.staysTimeless(b.Time, p.idleTimeout(rule)) {
				idle = append(idle, st.Partition)
			} else {
				active = append(active, st.Partition)
			}
		}
	}
	sorting.Sort(active, batch.Partition.Compare)
	b.Active = nil
	if hasArchive || unread > max(len(active), maxListedUnread) {
		b.Active = active
	} else if unread > 0 {
		idle = p.timedExcept(active)
	}
	sorting.Sort(idle, batch.Partition.Compare)
	b.Idle = idle
	p.chooseAdvanced(b)
}

// idleNow returns the partitions that would be idle in a batch without data that began now. A quiet pipeline runs no
// batches, so the last entry of its ledger can be out of date. Unlike chooseIdle, it changes nothing.
func (p *planner) idleNow() watermark.Idleness {
	now := p.cfg.Now()
	var active []batch.Partition
	for i, em := range p.sources.emitters {
		rule := p.plan.Sources[i].Time
		if rule == nil {
			continue
		}
		active = append(active, batch.Partition{Source: em.ID()})
		all := withSequences(p.aligner().status(em))
		p.mu.Lock()
		for _, st := range all {
			c := p.cursors[st.Partition]
			isQuiet := st.AtEnd && st.Err == nil && c != nil && !c.quietSince.IsZero()
			isIdle := st.Dormant || isQuiet && now.Sub(c.quietSince) >= p.idleTimeout(rule)
			isIdle = isIdle || isQuiet && c.staysTimeless(now, p.idleTimeout(rule))
			if !isIdle {
				active = append(active, st.Partition)
			}
		}
		p.mu.Unlock()
	}
	sorting.Sort(active, batch.Partition.Compare)
	return watermark.Idleness{Active: active}
}

// maxListedUnread is the number of partitions that are no longer read, such as deleted files, up to which a batch lists
// them. Beyond it, the batch lists the active partitions instead, if those are fewer. It always does if some partitions
// are archived.
const maxListedUnread = 32

// quietFor returns how long a partition that is at its end has been so, at a batch time.
func (c *cursor) quietFor(now time.Time) time.Duration {
	if c.quietSince.IsZero() {
		c.quietSince = now // the first batch that could have moved it
	}
	return now.Sub(c.quietSince)
}

// withSequences returns the status of a source's partitions, in which none is at its end while a dormant one may have
// unread records. A dormant partition does not hold the watermark back, so the one before it in its sequence must.
func withSequences(all []emitter.Status) []emitter.Status {
	if !slices.ContainsFunc(all, func(st emitter.Status) bool { return st.Dormant && !st.AtEnd }) {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		all[i].AtEnd = false
	}
	return all
}

// countUnread returns how many partitions of a source have a cursor, but are missing from its status. They are always
// idle. The caller holds p.mu.
func (p *planner) countUnread(source string, all []emitter.Status) int {
	n := p.known[source]
	for i := range all {
		if p.cursors[all[i].Partition] != nil {
			n--
		}
	}
	return n
}

// timeRuleOf returns the settings of a partition's event time, or nil if it has none.
func (e *env) timeRuleOf(part batch.Partition) *plan.EventTime {
	i, listed := e.program.SourceAt[part.Source]
	if !listed {
		return nil
	}
	return e.plan.Sources[i].Time
}

// idleTimeout returns how long a partition must seem quiet to be idle. It adds the time for which a source can rest,
// because records may have arrived meanwhile.
func (e *env) idleTimeout(rule *plan.EventTime) time.Duration {
	return rule.IdleTimeout() + e.cfg.Period
}

// timedExcept lists, in no order, the partitions of timed sources other than the given ones, which are sorted. The caller
// holds p.mu.
func (p *planner) timedExcept(active []batch.Partition) (all []batch.Partition) {
	for part := range p.cursors { // order: the caller sorts
		i, listed := p.program.SourceAt[part.Source]
		if !listed || p.plan.Sources[i].Time == nil {
			continue
		}
		if _, found := slices.BinarySearchFunc(active, part, batch.Partition.Compare); !found {
			all = append(all, part)
		}
	}
	return all
}

// quiet is a partition of a timed source that has no data.
type quiet struct {
	source    int
	partition batch.Partition
	from      time.Time // when it becomes idle
}

// idleDue returns the time at which enough partitions will be idle for the watermark to close a window or fire a timer,
// or the zero time. If a source does not know yet whether a partition is at its end, it returns a time to check again.
// No batch is in flight. The caller holds p.mu.
func (p *planner) idleDue(c compute.Carry) time.Time {
	if !c.WaitsForWatermark(p.program) || !c.MayBeDue(p.program, c.Times.AllIdle(p.plan)) {
		return time.Time{}
	}
	var all []quiet
	var busy []batch.Partition
	var again time.Time
	for i, em := range p.sources.emitters {
		rule := p.plan.Sources[i].Time
		if rule == nil {
			continue
		}
		limit := p.idleTimeout(rule)
		status := withSequences(p.aligner().status(em))
		if p.countUnread(em.ID(), status) > 0 || p.hasArchive[em.ID()] {
			// They are all idle from the same time, so one element stands for them.
			all = append(all, quiet{source: i, partition: batch.Partition{Source: em.ID()}})
		}
		for _, st := range status {
			if st.Dormant {
				all = append(all, quiet{i, st.Partition, time.Time{}})
				continue
			}
			cur := p.cursors[st.Partition]
			if cur == nil || !st.AtEnd || st.Err != nil || cur.quietSince.IsZero() {
				if t := p.asked.Add(limit); again.IsZero() || t.Before(again) {
					again = t
				}
				busy = append(busy, st.Partition)
				continue
			}
			all = append(all, quiet{i, st.Partition, cur.quietSince.Add(limit)})
		}
	}
	sorting.Sort(all, func(a, b quiet) int {
		return cmp.Or(a.from.Compare(b.from), a.partition.Compare(b.partition))
	})
	times := &watermark.Times{Parts: c.Times.Parts, Marks: slices.Clone(c.Times.Marks)}
	limits, silent := p.limitsOf(c.Times, all, busy)
	idle := make([]bool, len(p.plan.Sources))
	for n := 0; n < len(all); {
		at := all[n].from
		for ; n < len(all) && all[n].from.Equal(at); n++ {
			i := all[n].source
			limits[i] = limits[i][1:]
			if len(limits[i]) > 0 && limits[i][0] != txstate.NoTime && limits[i][0] != math.MaxInt64 {
				times.Marks[i] = max(times.Marks[i], limits[i][0]-int64(p.plan.Sources[i].Time.Lateness))
			}
			idle[i] = silent[i] && len(limits[i]) == 1
		}
		times.Follow(p.plan, idle)
		if c.MayBeDue(p.program, times) {
			if at.IsZero() {
				return atOnce
			}
			return at
		}
	}
	return again
}

// limitsOf returns a list of event times for each source. Element n bounds the source's watermark once its first n
// quiet partitions are idle. If all its partitions are idle, the bound is their largest event time. A bound is
// txstate.NoTime while a partition has shown no time, and math.MaxInt64 if no partition has joined. silent holds the
// sources whose partitions are all quiet. busy lists the partitions that are not.
func (p *planner) limitsOf(t *watermark.Times, all []quiet, busy []batch.Partition) (limits map[int][]int64, silent map[int]bool) {
	order := map[int][]batch.Partition{}
	left := map[int]int64{}
	for _, q := range all {
		order[q.source] = append(order[q.source], q.partition)
	}
	shown := func(part batch.Partition) int64 {
		if et, ok := t.Parts.Of(part); ok {
			return et
		}
		return math.MaxInt64 // it has not joined yet
	}
	for _, part := range busy {
		i := p.program.SourceAt[part.Source]
		et, joined := t.Parts.Of(part)
		if m, ok := left[i]; joined && (!ok || et < m) {
			left[i] = et
		}
	}
	for _, part := range p.joining {
		if i, listed := p.program.SourceAt[part.Source]; listed && part.Topic != "" {
			left[i] = txstate.NoTime
		}
	}
	limits, silent = map[int][]int64{}, map[int]bool{}
	for i, parts := range order { // order: each source by itself
		least, ok := left[i]
		steps := []int64{least}
		if !ok { // all partitions of the source are quiet
			least = math.MaxInt64
			steps[0], silent[i] = t.Parts.Highest(p.plan.Sources[i].ID)
			if !silent[i] {
				steps[0] = math.MaxInt64
			}
		}
		for _, part := range slices.Backward(parts) {
			least = min(least, shown(part))
			steps = append(steps, least)
		}
		slices.Reverse(steps)
		limits[i] = steps
	}
	return limits, silent
}
