package watermark

import (
	"fmt"
	"iter"
	"maps"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// Parts holds the largest event time of each joined partition. It is immutable, and the zero value is empty.
//
// A source may have many thousands of files, of which a batch reads a few. So successive versions share most of
// their content.
type Parts struct {
	shared  map[batch.Partition]int64
	recent  map[batch.Partition]int64 // takes precedence over shared
	highest map[string]int64          // by source
}

// With returns a copy in which some partitions have new times.
func (p Parts) With(times map[batch.Partition]int64) Parts {
	if len(times) == 0 {
		return p
	}
	next := Parts{shared: p.shared, recent: merged(p.recent, times), highest: merged(p.highest, nil)}
	if len(next.recent)*len(next.recent) > len(next.shared) {
		next.shared = merged(next.shared, next.recent)
		next.recent = nil
	}
	changed := maps.All(times) // order: only maxima are taken
	for q, at := range times { // order: a disjunction
		if was, ok := p.Of(q); ok && at < was {
			clear(next.highest)
			changed = next.all()
		}
	}
	for q, at := range changed {
		highest, _ := next.Highest(q.Source)
		next.highest[q.Source] = max(highest, at)
	}
	return next
}

// Without returns a copy that lacks some partitions. They still count for Highest.
func (p Parts) Without(gone []batch.Partition) Parts {
	rest := merged(p.shared, p.recent)
	for _, q := range gone {
		delete(rest, q)
	}
	shared := maps.Collect(maps.All(rest)) // order: a map is made, because rest does not shrink
	return Parts{shared: shared, highest: p.highest}
}

// merged returns a new map with the entries of both, of which the second takes precedence.
func merged[K comparable](first, second map[K]int64) map[K]int64 {
	both := maps.Clone(first)
	if both == nil {
		both = map[K]int64{}
	}
	maps.Copy(both, second)
	return both
}

// Of returns the time of a partition, and whether it has joined.
func (p Parts) Of(q batch.Partition) (int64, bool) {
	if at, ok := p.recent[q]; ok {
		return at, true
	}
	at, ok := p.shared[q]
	return at, ok
}

// Highest returns the largest time of a source or txstate.NoTime, and whether any of its partitions has joined.
func (p Parts) Highest(source string) (int64, bool) {
	if at, ok := p.highest[source]; ok {
		return at, true
	}
	return txstate.NoTime, false
}

// all yields the partitions with their times, in no order.
func (p Parts) all() iter.Seq2[batch.Partition, int64] {
	return func(yield func(batch.Partition, int64) bool) {
		for q, at := range p.recent { // order: the callers take minima and maxima
			if !yield(q, at) {
				return
			}
		}
		for q, at := range p.shared { // order: likewise
			if _, replaced := p.recent[q]; !replaced && !yield(q, at) {
				return
			}
		}
	}
}

// String lists the times, whichever of them are shared.
func (p Parts) String() string { return fmt.Sprint(merged(p.shared, p.recent)) }
