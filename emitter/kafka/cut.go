package kafka

import (
	"math"
	"slices"
)

// A batch applies its ranges one after another, in the order of their partitions. This file finds the timestamp at
// which a batch must end, so that this order never puts a record before an earlier one of its key. It does no I/O.

const (
	// noCut is the cut of a batch that can keep all its records.
	noCut = math.MaxInt64
	// cutAll is the cut of a batch that can keep no record whose order matters.
	cutAll = math.MinInt64
)

// scannedRange describes the range of one partition that a batch could take.
type scannedRange struct {
	topic string
	// records has those that must be in order with the records of other partitions.
	records []keyed
	// maxTimestamp is the greatest timestamp in the range, or math.MinInt64 if there is none.
	maxTimestamp int64
}

// keyed is a record of a scannedRange.
type keyed struct {
	offset int64
	// time is the greatest timestamp of the range up to this record, so that times never contradict offsets.
	time int64
	key  uint64 // a hash; 0 if the record has no key
}

// firstAfter returns the offset of the range's first record that is later than a cut.
func (s *scannedRange) firstAfter(cut int64) (offset int64, found bool) {
	i := slices.IndexFunc(s.records, func(r keyed) bool { return r.time > cut })
	if i < 0 {
		return 0, false
	}
	return s.records[i].offset, true
}

// cutAtMovedKeys lowers a cut to just before the first record that would be applied before an earlier one of its key.
// That earlier record stays in the batch.
func cutAtMovedKeys(scanned []scannedRange, cut int64) int64 {
	earliest := map[uint64]int64{} // by key, in the ranges that are applied after the current one
	for i, s := range slices.Backward(scanned) {
		for _, r := range s.records {
			if r.time > cut || len(earliest) == 0 {
				break
			}
			if other, found := earliest[r.key]; found && other < r.time {
				cut = r.time - 1
			}
		}
		for _, r := range s.records {
			if r.time > cut || i == 0 {
				break
			}
			if other, found := earliest[r.key]; r.key != 0 && (!found || r.time < other) {
				earliest[r.key] = r.time
			}
		}
	}
	return cut
}

// cutAtLaterTopics keeps a topic of changes behind the export that precedes it. A batch applies topics in the order of
// their names, so "changes" would come before "export". If the batch has records of "export" that are older than the
// first record of "changes", the cut is lowered to just before that first record. Keys are ignored, because two topics
// can encode them differently. begins has each topic's first timestamp.
func cutAtLaterTopics(scanned []scannedRange, begins map[string]int64, cut int64) int64 {
	var topic string
	all, others := int64(math.MaxInt64), int64(math.MaxInt64) // the earliest times of the later ranges, and of later topics
	for _, s := range slices.Backward(scanned) {
		if s.topic != topic {
			topic = s.topic
			others = all
		}
		if len(s.records) == 0 {
			continue
		}
		if first := s.records[0].time; others < begins[topic] && begins[topic] <= first {
			cut = min(cut, begins[topic]-1)
		}
		all = min(all, s.records[0].time)
	}
	return cut
}
