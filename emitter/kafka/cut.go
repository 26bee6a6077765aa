package kafka

import (
	"math"
	"slices"
)

// A batch applies its ranges one after another, in the order of their partitions. This file finds the timestamp at
// which a batch must end, so that this order never puts a record before an earlier one of its key. It does no I/O.

// noCut is the cut of a batch that can keep all its records.
const noCut = math.MaxInt64

// lane describes the range of one partition that a batch could take.
type lane struct {
	topic string
	// records has those that must be in order with the records of other partitions.
	records []keyed
	// reached is the greatest timestamp in the range, or math.MinInt64 if there is none.
	reached int64
}

// keyed is a record of a lane.
type keyed struct {
	offset int64
	// time is the greatest timestamp of the range up to this record, so that times never contradict offsets.
	time int64
	key  uint64 // a hash; 0 if the record has no key
}

// firstAfter returns the offset of the lane's first record that is later than a cut.
func (l *lane) firstAfter(cut int64) (offset int64, found bool) {
	i := slices.IndexFunc(l.records, func(r keyed) bool { return r.time > cut })
	if i < 0 {
		return 0, false
	}
	return l.records[i].offset, true
}

// cutAtMovedKeys lowers a cut to just before the first record that would be applied before an earlier one of its key.
// That earlier record stays in the batch.
func cutAtMovedKeys(lanes []lane, cut int64) int64 {
	earliest := map[uint64]int64{} // by key, in the lanes that are applied after the current one
	for i, l := range slices.Backward(lanes) {
		for _, r := range l.records {
			if r.time > cut || len(earliest) == 0 {
				break
			}
			if other, found := earliest[r.key]; found && other < r.time {
				cut = r.time - 1
			}
		}
		for _, r := range l.records {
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

// cutAtLaterTopics lowers a cut to just before the beginning of a topic that would be applied before records from before
// that beginning. It ignores keys, because two topics can encode them differently. begins has each topic's first
// timestamp.
func cutAtLaterTopics(lanes []lane, begins map[string]int64, cut int64) int64 {
	var topic string
	all, others := int64(math.MaxInt64), int64(math.MaxInt64) // the earliest times of the later lanes, and of later topics
	for _, l := range slices.Backward(lanes) {
		if l.topic != topic {
			topic = l.topic
			others = all
		}
		if len(l.records) == 0 {
			continue
		}
		if first := l.records[0].time; others < begins[topic] && begins[topic] <= first {
			cut = min(cut, begins[topic]-1)
		}
		all = min(all, l.records[0].time)
	}
	return cut
}
