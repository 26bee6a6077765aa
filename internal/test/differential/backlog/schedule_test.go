package backlog

import (
	"math/rand/v2"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// schedule is one way to read an input.
type schedule struct {
	name string
	// next chooses the partition of the next record, among those that have unread records.
	next func(unread []*partition) *partition
	// cut reports whether the batch ends after that record.
	cut func() bool
}

// schedules returns the ways in which a case is run. The first is live input.
func schedules(r *rand.Rand, in input) []schedule {
	earliest := func(unread []*partition) *partition {
		return slices.MinFunc(unread, func(a, b *partition) int { return int(a.records[0].At - b.records[0].At) })
	}
	random := func(unread []*partition) *partition { return pick(r, unread...) }
	leader := pick(r, pick(r, in...).partitions...)
	isLeader := func(p *partition) bool { return p.Partition == leader.Partition }
	sharesSource := func(p *partition) bool { return p.Source == leader.Source }
	ahead := func(unread []*partition) *partition {
		for _, isAhead := range []func(*partition) bool{isLeader, sharesSource} {
			if i := slices.IndexFunc(unread, isAhead); i >= 0 {
				return unread[i]
			}
		}
		return random(unread)
	}
	size := pick(r, 2, 5, 12)
	sometimes := func() bool { return r.IntN(size) == 0 }
	return []schedule{
		{"live", earliest, func() bool { return true }},
		{"as one batch", earliest, func() bool { return false }},
		{"with random cuts", random, sometimes},
		{"with " + leader.name() + " ahead", ahead, sometimes},
	}
}

// finalBatches follow the input. The first finds the quiet partitions idle, and the second goes by the last watermark.
const finalBatches = 2

func (s schedule) steps(in input) (steps []scripted.Step) {
	var unread []*partition
	for _, p := range in.partitions() {
		unread = append(unread, new(*p))
	}
	var idle []string
	for len(unread) > 0 {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}, Idle: slices.Clone(idle)}
		for full := false; !full && len(unread) > 0; full = s.cut() {
			p := s.next(unread)
			step.Records[p.Partition] = append(step.Records[p.Partition], p.encoded())
			p.records = p.records[1:]
			if len(p.records) == 0 && p.quiet {
				idle = append(idle, p.name())
			}
			unread = slices.DeleteFunc(unread, func(p *partition) bool { return len(p.records) == 0 })
		}
		steps = append(steps, step)
	}
	for range finalBatches {
		steps = append(steps, scripted.Step{Idle: idle})
	}
	return steps
}
