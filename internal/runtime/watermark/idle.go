package watermark

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// Idleness says which partitions are idle in a batch. Its fields are those of batch.Batch.
type Idleness struct {
	Idle   []batch.Partition
	Active []batch.Partition
}

// IdlenessOf returns the idleness that a batch has recorded.
func IdlenessOf(b *batch.Batch) Idleness { return Idleness{Idle: b.Idle, Active: b.Active} }

// IsIdle reports whether a partition does not hold the watermark back.
func (s Idleness) IsIdle(q batch.Partition) bool {
	if s.listsActive(q.Source) {
		return !contains(s.Active, q)
	}
	return contains(s.Idle, q)
}

// listsActive reports whether the batch lists the partitions of a source that are not idle.
func (s Idleness) listsActive(source string) bool {
	return contains(s.Active, batch.Partition{Source: source})
}

// lowestActive returns, by source, the lowest time of the partitions that are not idle.
func (s Idleness) lowestActive(parts Parts) map[string]int64 {
	lowest := map[string]int64{}
	add := func(q batch.Partition, at int64) {
		if was, ok := lowest[q.Source]; !ok || at < was {
			lowest[q.Source] = at
		}
	}
	for _, q := range s.Active {
		if at, joined := parts.Of(q); joined {
			add(q, at)
		}
	}
	if s.listsAllActive(parts) {
		return lowest
	}
	for q, at := range parts.all() {
		if !s.IsIdle(q) {
			add(q, at)
		}
	}
	return lowest
}

// listsAllActive reports whether listsActive is true of all sources that have a partition.
func (s Idleness) listsAllActive(parts Parts) bool {
	for source := range parts.highest { // order: a conjunction
		if !s.listsActive(source) {
			return false
		}
	}
	return true
}

func contains(sorted []batch.Partition, q batch.Partition) bool {
	_, found := slices.BinarySearchFunc(sorted, q, batch.Partition.Compare)
	return found
}
