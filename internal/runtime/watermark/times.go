package watermark

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Times holds the event times and the watermarks that a batch leaves, and is immutable from then on. It depends on the
// ledger alone: the partitions that joined, the largest event time of each range, and the recorded idle partitions,
// advances and drains.
type Times struct {
	// Parts holds the largest event time of every joined partition of a timed source.
	Parts Parts
	// Marks holds the watermark of each source, by index in Plan.Sources; txstate.NoTime where there is none.
	Marks []int64
	// Cutoffs says how far states have been trimmed. Next leaves it unchanged.
	Cutoffs plan.Cutoffs
	// Held lists the watermarks that the batch has limited. They may be behind what Parts allows.
	Held []batch.HeldWatermark
	// absent holds the watermarks of sources that the plan lacks or that no longer have event time, in case they
	// return. Every ledger entry repeats them, because a restart reads only the last entry.
	absent []txstate.Watermark
	timed  map[string]int // the result of timedSources, or nil
	// followed holds txstate.Watermark.Followed by index in Plan.Sources, for the sources of which it is true.
	followed map[int]bool
}

// New returns the times before the first batch.
func New(p *plan.Plan) *Times {
	t := &Times{Marks: make([]int64, len(p.Sources))}
	for i := range t.Marks {
		t.Marks[i] = txstate.NoTime
	}
	t.timed = t.timedSources(p)
	return t
}

// Next returns the times that batch b leaves. seen holds the largest event time of each of its ranges.
//
// A partition's time is the largest event time seen in it. A source's watermark is the lowest time among its partitions
// that are not idle, minus the lateness. It never decreases, and does not advance while such a partition has no time
// yet. If all partitions are idle, their highest time is used, and the source is idle too: see Follow.
func (t *Times) Next(p *plan.Plan, b *batch.Batch, seen []int64) *Times {
	timed := t.timedSources(p)
	if len(timed) == 0 {
		return t
	}
	changed := make(map[batch.Partition]int64, len(b.Ranges))
	for _, j := range b.Joined {
		if _, ok := timed[j.Source]; ok && j.Topic != "" {
			changed[j.Partition] = txstate.NoTime
		}
	}
	for i, r := range b.Ranges {
		if _, ok := timed[r.Source]; !ok {
			continue
		}
		et, ok := changed[r.Partition]
		if !ok {
			et, ok = t.Parts.Of(r.Partition)
		}
		if !ok || seen[i] > et {
			changed[r.Partition] = seen[i]
		}
	}
	n := &Times{Parts: t.Parts.With(changed), Marks: slices.Clone(t.Marks), Cutoffs: t.Cutoffs, absent: t.absent, timed: timed}
	silent := n.raise(p, IdlenessOf(b).lowestActive(n.Parts))
	n.hold(b.HeldWatermarks, t, silent)
	for _, a := range slices.Concat(b.Drain, b.Advanced) {
		if i, ok := timed[a.Source]; ok {
			n.Marks[i] = max(n.Marks[i], a.Time)
		}
	}
	unfollowed := slices.Clone(n.Marks)
	n.Follow(p, silent)
	for i, mark := range n.Marks {
		if mark > unfollowed[i] || t.followed[i] && mark == t.Marks[i] {
			n.noteFollowed(i)
		}
	}
	return n
}

func (t *Times) noteFollowed(source int) {
	if t.followed == nil {
		t.followed = map[int]bool{}
	}
	t.followed[source] = true
}

// AllIdle returns the times that a batch without data leaves if all partitions are idle. No watermark can get further
// without data.
func (t *Times) AllIdle(p *plan.Plan) *Times { return t.afterEmptyBatch(p, nil) }

// afterEmptyBatch returns the times that a batch without data leaves. lowest is as for raise.
func (t *Times) afterEmptyBatch(p *plan.Plan, lowest map[string]int64) *Times {
	n := &Times{Parts: t.Parts, Marks: slices.Clone(t.Marks), Cutoffs: t.Cutoffs, absent: t.absent, timed: t.timedSources(p)}
	n.Follow(p, n.raise(p, lowest))
	return n
}

// timedSources returns the index in Plan.Sources of each source with event time, by its id.
func (t *Times) timedSources(p *plan.Plan) map[string]int {
	if t.timed != nil {
		return t.timed
	}
	timed := map[string]int{}
	for i, s := range p.Sources {
		if s.Time != nil {
			timed[s.ID] = i
		}
	}
	return timed
}

// raise lifts the watermark of each source to what its own partitions allow. lowest has the lowest time of each source
// that has active partitions. raise returns, indexed like Plan.Sources, whether a source has partitions and all of them
// are idle.
func (t *Times) raise(p *plan.Plan, lowest map[string]int64) (silent []bool) {
	silent = make([]bool, len(p.Sources))
	for source, i := range t.timed { // order: the sources are independent
		et, held := lowest[source]
		if !held {
			et, silent[i] = t.Parts.Highest(source)
		}
		if et != txstate.NoTime {
			t.Marks[i] = max(t.Marks[i], et-int64(p.Sources[i].Time.Lateness))
		}
	}
	return silent
}

// PartTime is the largest event time of a partition, or txstate.NoTime.
func (t *Times) PartTime(p batch.Partition) int64 {
	if et, ok := t.Parts.Of(p); ok {
		return et
	}
	return txstate.NoTime
}

// Take restores the watermarks from a batch's ledger entry.
func (t *Times) Take(p *plan.Plan, left []txstate.Watermark) {
	for _, w := range left {
		i := slices.IndexFunc(p.Sources, func(s *plan.Source) bool { return s.ID == w.Source && s.Time != nil })
		if i < 0 {
			t.absent = append(t.absent, w)
			continue
		}
		t.Marks[i] = w.Time
		if w.Followed {
			t.noteFollowed(i)
		}
	}
}

// Watermarks lists the watermarks for a ledger entry, by source.
func (t *Times) Watermarks(p *plan.Plan) []txstate.Watermark {
	all := slices.Grow(slices.Clone(t.absent), len(t.timed))
	for i, s := range p.Sources {
		if s.Time != nil && t.Marks[i] != txstate.NoTime {
			all = append(all, txstate.Watermark{Source: s.ID, Time: t.Marks[i], Followed: t.followed[i]})
		}
	}
	if len(all) == 0 {
		return nil
	}
	sorting.Sort(all, func(a, b txstate.Watermark) int { return strings.Compare(a.Source, b.Source) })
	return all
}

// Least is the watermark of several sources together: the lowest of theirs.
func (t *Times) Least(sources []int) int64 {
	if len(sources) == 0 {
		return txstate.NoTime
	}
	m := t.Marks[sources[0]]
	for _, i := range sources[1:] {
		m = min(m, t.Marks[i])
	}
	return m
}

// Clock returns the event time up to which the timers of a state fire.
func (t *Times) Clock(st *plan.State) int64 { return int64(t.Cutoffs.Clock(st, t.Marks)) }

// Holder returns the partition that decides a source's watermark: the earliest that is not idle, or else the latest.
// It has no topic if the source has no partition.
func (t *Times) Holder(source string, idle Idleness) batch.Partition {
	var active, resting []batch.Partition
	for p := range t.Parts.all() {
		switch {
		case p.Source != source:
		case idle.IsIdle(p):
			resting = append(resting, p)
		default:
			active = append(active, p)
		}
	}
	byTime := func(a, b batch.Partition) int { return cmp.Or(cmp.Compare(t.PartTime(a), t.PartTime(b)), a.Compare(b)) }
	switch {
	case len(active) > 0:
		return slices.MinFunc(active, byTime)
	case len(resting) > 0:
		return slices.MaxFunc(resting, byTime)
	}
	return batch.Partition{Source: source}
}
