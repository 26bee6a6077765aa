package replay

import (
	"context"
	"errors"
	"iter"
	"maps"
	"math"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// A run merges partitions until mergeDelay after the last of them has begun, or for mergeSpreads times the time between
	// the first and the last beginning if that is less: see emitter/kafka/merge.go.
	mergeDelay   = 5 * time.Minute
	mergeSpreads = 10
	// maxComparedKeys limits the memory of a keyOrder to about 50 MB.
	maxComparedKeys = 1 << 20
)

// keyOrder follows the records of an emitter.Merging in the order in which they are applied. Its times are timestamps in
// milliseconds.
type keyOrder struct {
	lanes       map[batch.Partition]*lane
	pending     map[*lane]bool   // those that may have further records from before until
	until       int64            // when a run would stop merging
	begins      map[string]int64 // the first time of each topic
	newestTopic sighting         // the beginning of the youngest topic that has been applied
	keys        map[uint64]sighting
	// sampleMask has the bits of a hash that exclude a key. It is zero unless there are too many keys to compare them all.
	sampleMask uint64
}

// lane is the progress in one partition.
type lane struct {
	*emitter.Survey
	next    int64
	reached int64 // the latest time so far
}

// sighting is the time and partition of a record.
type sighting struct {
	time int64
	lane *lane
}

// checkMovedKeys reads the records that a run would merge. It looks for a key that is applied before its earlier record
// in another partition, and for a topic that is applied before the records that precede its beginning.
func checkMovedKeys(
	ctx context.Context, reader emitter.Emitter, all []emitter.Survey, entries iter.Seq2[txstate.Entry, error],
) (isSettled bool, _ error) {
	o, err := newKeyOrder(all)
	if err != nil || len(o.lanes) < 2 {
		return len(all) < 2, err
	}
	if _, err := reader.Open(ctx, nil, false); err != nil {
		return false, err
	}
	for e, err := range entries {
		if err == nil {
			err = o.apply(ctx, reader, &e)
		}
		if err != nil {
			return false, err
		}
	}
	isSettled = len(o.pending) == 0
	for i := range all { // the unread records follow the fill, and are merged with each other
		l := o.lanes[all[i].Partition]
		if !o.pending[l] {
			continue
		}
		unread := batch.Range{Partition: l.Partition, Start: l.next, End: l.End, Identity: l.Identity, LeaderEpoch: batch.NoEpoch}
		if err := o.read(ctx, reader, unread, false); err != nil {
			return false, err
		}
	}
	return isSettled, nil
}

func newKeyOrder(all []emitter.Survey) (*keyOrder, error) {
	o := &keyOrder{lanes: map[batch.Partition]*lane{}, pending: map[*lane]bool{}, begins: map[string]int64{}, keys: map[uint64]sighting{}}
	first, last := int64(math.MaxInt64), int64(0)
	for i := range all {
		s := &all[i]
		if s.Err != nil && !isLoss(batch.CodeOf(s.Err)) {
			return nil, s.Err
		}
		begins := s.Oldest.UnixMilli()
		if begins <= 0 { // it is empty, or has no timestamps
			continue
		}
		l := &lane{Survey: s, next: s.Start, reached: begins}
		o.lanes[s.Partition] = l
		o.pending[l] = true
		if earliest, found := o.begins[s.Topic]; !found || begins < earliest {
			o.begins[s.Topic] = begins
		}
		first = min(first, begins)
		last = max(last, begins)
	}
	o.until = last + min(mergeDelay.Milliseconds(), mergeSpreads*max(last-first, 0))
	return o, nil
}

// apply takes the next entry.
func (o *keyOrder) apply(ctx context.Context, reader emitter.Emitter, e *txstate.Entry) error {
	for _, p := range e.Joined {
		if l := o.lanes[p.Partition]; l != nil {
			o.advance(l, p.Next)
		}
	}
	for _, g := range e.Ranges {
		l := o.lanes[g.Partition]
		switch {
		case l == nil:
			continue
		case e.Reset && g.End < g.Start: // the user has chosen to read old records again
			clear(o.keys)
			o.newestTopic = sighting{}
			o.pending[l] = true
			l.reached = l.Oldest.UnixMilli()
		case !e.Reset && len(o.pending) > 0:
			if err := o.read(ctx, reader, g.Range, true); err != nil {
				return err
			}
		}
		o.advance(l, g.End)
	}
	return nil
}

func (o *keyOrder) advance(l *lane, next int64) {
	l.next = next
	if l.next >= l.End || l.reached > o.until {
		delete(o.pending, l)
	}
}

var errCompared = errors.New("the rest of the range is not needed")

// read compares the records of a range with those before it. If isApplied is set, it remembers them for later ones.
func (o *keyOrder) read(ctx context.Context, reader emitter.Emitter, g batch.Range, isApplied bool) error {
	l := o.lanes[g.Partition]
	err := reader.Read(ctx, g, func(c *batch.Chunk) error {
		for i := range c.Records {
			if err := o.compare(l, &c.Records[i], isApplied); err != nil {
				return err
			}
		}
		if l.reached > o.until {
			delete(o.pending, l)
		}
		if len(o.pending) == 0 || !isApplied && !o.pending[l] {
			return errCompared
		}
		return nil
	})
	if errors.Is(err, errCompared) {
		return nil
	}
	return err
}

// compare takes the next record of a lane. As in a merge, a record is not earlier than those before it in its partition.
func (o *keyOrder) compare(l *lane, r *batch.Record, isApplied bool) error {
	l.reached = max(l.reached, r.Timestamp)
	key := xxhash.Sum64(r.Key)
	seen := o.keys[key]
	switch {
	case l.reached > o.until:
	case seen.time > l.reached:
		return &misorderError{later: seen.lane.Partition, earlier: l.Partition}
	case o.newestTopic.time > l.reached: // keys are ignored, because two topics can encode them differently
		return &misorderError{later: o.newestTopic.lane.Partition, earlier: l.Partition}
	}
	if !isApplied {
		return nil
	}
	if begins := o.begins[l.Topic]; begins > o.newestTopic.time {
		o.newestTopic = sighting{begins, l}
	}
	if len(r.Key) > 0 && key&o.sampleMask == 0 && r.Timestamp > seen.time {
		o.keys[key] = sighting{r.Timestamp, l}
	}
	if len(o.keys) >= maxComparedKeys {
		o.forget()
	}
	return nil
}

// forget drops the keys that all partitions have passed. If too many remain, it ignores half of all keys from now on.
// That happens only in a backlog, where a sample of the keys still finds the disorder.
func (o *keyOrder) forget() {
	passed := int64(math.MaxInt64)
	for l := range o.pending { // order: a minimum
		passed = min(passed, l.reached)
	}
	maps.DeleteFunc(o.keys, func(_ uint64, seen sighting) bool { return seen.time <= passed })
	if len(o.keys) > maxComparedKeys*3/4 {
		o.sampleMask = o.sampleMask<<1 | 1
		maps.DeleteFunc(o.keys, func(key uint64, _ sighting) bool { return key&o.sampleMask != 0 })
	}
}
