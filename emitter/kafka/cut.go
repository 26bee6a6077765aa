package kafka

import (
	"cmp"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// A batch applies its ranges one after another, in the order of their partitions. This file finds where each range must
// end, so that this order never puts a record before an earlier one of its key. It does no I/O.
//
// A cut is a timestamp after which records wait for a later batch. The timestamps of a partition can be out of order.

const (
	// noCut is the cut of a batch that can keep all its records.
	noCut = math.MaxInt64
	// cutAll is the cut of a batch that can keep no record whose order matters.
	cutAll = math.MinInt64
)

// scannedRange is the range of one partition that a batch could take, with its records.
type scannedRange struct {
	batch.Range
	records []keyed
	kept    int // how many of the records stay in the batch
}

// keyed is a record of a scannedRange.
type keyed struct {
	offset int64
	time   int64
	key    uint64 // a hash; 0 if the record has no key
}

// firstTimestamp returns that of the first record, or cutAll if there is none.
func (s *scannedRange) firstTimestamp() int64 {
	if len(s.records) == 0 {
		return cutAll
	}
	return s.records[0].time
}

// lastTimestamp returns that of the last record, or cutAll if there is none.
func (s *scannedRange) lastTimestamp() int64 {
	if len(s.records) == 0 {
		return cutAll
	}
	return s.records[len(s.records)-1].time
}

// indexOf returns the number of records before an offset.
func (s *scannedRange) indexOf(offset int64) int {
	i, _ := slices.BinarySearchFunc(s.records, offset, func(r keyed, offset int64) int { return cmp.Compare(r.offset, offset) })
	return i
}

// timestampAt returns the lowest timestamp that any range has at an index, or noCut if all are shorter.
func timestampAt(scanned []scannedRange, index int) int64 {
	lowest := int64(noCut)
	for _, s := range scanned {
		if index < len(s.records) {
			lowest = min(lowest, s.records[index].time)
		}
	}
	return lowest
}

// cutRanges sets how many records each range keeps, and returns the records that wait for an earlier one of their key.
// Unless cut is cutAll, it keeps at least one record. begins has each topic's first timestamp.
func cutRanges(scanned []scannedRange, begins map[string]int64, cut int64) (waiting []keyed) {
	hasSeveralTopics := len(begins) > 1
	// Timestamps that are out of order can leave a record waiting for one beyond the cut. Then only the keys decide.
	for _, cut := range []int64{cutAtLaterTopics(scanned, begins, cut), noCut} {
		for i := range scanned {
			scanned[i].keepUntil(cut, hasSeveralTopics)
		}
		waiting = cutAtMovedKeys(scanned)
		if cut == cutAll || slices.ContainsFunc(scanned, func(s scannedRange) bool { return s.kept > 0 }) {
			return waiting
		}
	}
	// The ranges wait for each other, because timestamps contradict the order of the offsets. One record must go before
	// an earlier one of its key, and the batch takes only that one, so that all other keys stay in order.
	keepEarliest(scanned)
	return waiting
}

// keepEarliest keeps only the first record of the range that begins with the lowest timestamp.
func keepEarliest(scanned []scannedRange) {
	var earliest *scannedRange
	for i := range scanned {
		if s := &scanned[i]; len(s.records) > 0 && (earliest == nil || s.firstTimestamp() < earliest.firstTimestamp()) {
			earliest = s
		}
	}
	if earliest != nil {
		earliest.kept = 1
	}
}

// keepUntil keeps the records up to the last one that is not later than a cut. Records without a key have no order
// among the partitions of one topic, so those that follow it stay too.
func (s *scannedRange) keepUntil(cut int64, hasSeveralTopics bool) {
	s.kept = len(s.records)
	for i, r := range slices.Backward(s.records) {
		if r.time <= cut {
			return
		}
		if r.key != 0 || hasSeveralTopics {
			s.kept = i
		}
	}
}

// cutAtMovedKeys ends each range before its first record that would be applied before an earlier one of its key. That
// earlier record is either in a later range, or in the part of an earlier range that is not kept. It returns the records
// before which it has ended a range.
func cutAtMovedKeys(scanned []scannedRange) (waiting []keyed) {
	newest := int64(cutAll)
	for _, s := range scanned {
		for _, r := range s.records[:s.kept] {
			newest = max(newest, r.time)
		}
	}
	earliest := map[uint64]int64{} // by key, among records that are applied after the current range
	note := func(records []keyed) {
		for _, r := range records {
			if r.key == 0 || r.time >= newest {
				continue
			}
			if other, found := earliest[r.key]; !found || r.time < other {
				earliest[r.key] = r.time
			}
		}
	}
	shorten := func(s *scannedRange) {
		for i, r := range s.records[:s.kept] {
			if other, found := earliest[r.key]; found && other < r.time {
				s.kept = i
				waiting = append(waiting, r)
				return
			}
		}
	}
	for i := len(scanned) - 1; i > 0; i-- {
		note(scanned[i].records)
		shorten(&scanned[i-1])
	}
	clear(earliest)
	for i := 1; i < len(scanned); i++ {
		before := &scanned[i-1]
		note(before.records[before.kept:])
		shorten(&scanned[i])
	}
	return waiting
}

// cutAtLaterTopics keeps a topic of changes behind the export that precedes it. A batch applies topics in the order of
// their names, so "changes" would come before "export". If the batch has records of "export" that are older than the
// first record of "changes", the cut is lowered to just before that first record. Keys are ignored, because two topics
// can encode them differently. begins has each topic's first timestamp.
func cutAtLaterTopics(scanned []scannedRange, begins map[string]int64, cut int64) int64 {
	var topic string
	all, others := int64(math.MaxInt64), int64(math.MaxInt64) // the earliest times of the later ranges, and of later topics
	for _, s := range slices.Backward(scanned) {
		if s.Topic != topic {
			topic = s.Topic
			others = all
		}
		if len(s.records) == 0 {
			continue
		}
		if first := s.firstTimestamp(); others < begins[topic] && begins[topic] <= first {
			cut = min(cut, begins[topic]-1)
		}
		all = min(all, s.firstTimestamp())
	}
	return cut
}
