package exec

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// chooseIdle lists the partitions that do not hold the watermark back in batch b: those that have been at their end
// for the idle timeout, in batch time, the dormant ones, and those that have a saved position but are not read any more.
func (p *planner) chooseIdle(b *batch.Batch) {
	moves := make(map[batch.Partition]bool, len(b.Ranges))
	for _, r := range b.Ranges {
		moves[r.Partition] = true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	unlisted := p.timedCursors()
	idle := make([]batch.Partition, 0, unlisted)
	for i, em := range p.sources.emitters {
		rule := p.plan.Sources[i].Time
		if rule == nil {
			continue
		}
		for _, st := range p.aligner().status(em) {
			c := p.cursors[st.Partition]
			if c != nil {
				unlisted--
			}
			if st.Dormant {
				idle = append(idle, st.Partition)
			}
			if st.Dormant || moves[st.Partition] || !st.AtEnd {
				continue
			}
			if c.moved.IsZero() {
				c.moved = b.Time // the first batch that could have moved it
			}
			if b.Time.Sub(c.moved) >= idleTimeout(rule) {
				idle = append(idle, st.Partition)
			}
		}
	}
	if unlisted > 0 { // otherwise the sources need not be queried again
		for _, q := range p.unread() {
			idle = append(idle, q.partition)
		}
	}
	sorting.Sort(idle, batch.Partition.Compare)
	b.Idle = nil
	if len(idle) > 0 {
		b.Idle = idle
	}
}

// timedCursors returns the number of partitions of timed sources that have a cursor. The caller holds p.mu.
func (p *planner) timedCursors() (n int) {
	for part := range p.cursors { // order: a count
		if i, listed := p.program.SourceAt[part.Source]; listed && p.plan.Sources[i].Time != nil {
			n++
		}
	}
	return n
}

func idleTimeout(rule *plan.EventTime) time.Duration {
	return cmp.Or(max(rule.Idle, 0), plan.DefaultIdle)
}

// unread lists, in no order, the partitions of timed sources that have a cursor but are not read. They are always idle.
// The caller holds p.mu.
func (p *planner) unread() (all []quiet) {
	read := make([][]batch.Partition, len(p.plan.Sources))
	for part := range p.cursors { // order: the callers sort
		i, listed := p.program.SourceAt[part.Source]
		if !listed || p.plan.Sources[i].Time == nil {
			continue
		}
		if read[i] == nil {
			read[i] = p.sources.emitters[i].Partitions()
		}
		if _, found := slices.BinarySearchFunc(read[i], part, batch.Partition.Compare); !found {
			all = append(all, quiet{source: i, partition: part})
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
	all := p.unread()
	var again time.Time
	for i, em := range p.sources.emitters {
		rule := p.plan.Sources[i].Time
		if rule == nil {
			continue
		}
		limit := idleTimeout(rule)
		for _, st := range p.aligner().status(em) {
			if st.Dormant {
				all = append(all, quiet{i, st.Partition, time.Time{}})
				continue
			}
			cur := p.cursors[st.Partition]
			if cur == nil || !st.AtEnd || cur.moved.IsZero() {
				if t := p.asked.Add(limit); again.IsZero() || t.Before(again) {
					again = t
				}
				continue
			}
			all = append(all, quiet{i, st.Partition, cur.moved.Add(limit)})
		}
	}
	sorting.Sort(all, func(a, b quiet) int {
		return cmp.Or(a.from.Compare(b.from), a.partition.Compare(b.partition))
	})
	times := &watermark.Times{Marks: slices.Clone(c.Times.Marks)}
	limits, silent := p.limitsOf(c.Times, all)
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
// sources whose partitions are all quiet.
func (p *planner) limitsOf(t *watermark.Times, all []quiet) (limits map[int][]int64, silent map[int]bool) {
	order := map[int][]batch.Partition{}
	left, most := map[int]int64{}, map[int]int64{}
	isQuiet := map[batch.Partition]bool{}
	for _, q := range all {
		order[q.source] = append(order[q.source], q.partition)
		isQuiet[q.partition] = true
	}
	shown := func(part batch.Partition) int64 {
		if et, ok := t.Parts[part]; ok {
			return et
		}
		return math.MaxInt64 // it has not joined yet
	}
	for part, et := range t.Parts { // order: a minimum and a maximum
		i, listed := p.program.SourceAt[part.Source]
		if !listed {
			continue
		}
		if m, ok := most[i]; !ok || et > m {
			most[i] = et
		}
		if isQuiet[part] {
			continue
		}
		if m, ok := left[i]; !ok || et < m {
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
			steps[0], silent[i] = most[i]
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
