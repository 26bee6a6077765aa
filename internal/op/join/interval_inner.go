package join

import (
	"math"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// innerJoin is an Interval that emits only pairs. A stored row never changes, and nothing happens when it expires. So rows
// that wait for only a few batches go into segments, which are searched only by the other side, and deleted unread.
//
// Invariant: each waiting row is either under its key or in one segment (TestSegmentsGiveTheSameResults).
type innerJoin struct{ *Interval }

// These choose between layouts that give the same results (docs/adr/0046).
const (
	minSegmentRows = 8         // in the batch and shard; fewer are not worth a segment of their own
	maxKeyBytes    = 256 << 10 // a key with more in one batch gets rows in the index, which need not be scanned
	// blindSegments is how many segments a shard may have before there is a watermark to tell how long they will stay.
	blindSegments = 4
)

// BeginShard implements plan.Segmenting.
func (o innerJoin) BeginShard(c *plan.KeyContext, load plan.ShardLoad) (timer []byte, wake int64, err error) {
	s := o.segments
	if err := s.begin(c, load.Shards); err != nil {
		return s.directory, 0, err
	}
	s.limit = o.limit(c, load)
	return s.directory, o.firstExpiry(), nil
}

// limit returns how many segments the shard may have, or 0 if the batch adds none.
func (o innerJoin) limit(c *plan.KeyContext, load plan.ShardLoad) int {
	switch {
	case load.Deltas < minSegmentRows:
		return 0
	case c.Now == txstate.NoTime:
		return blindSegments
	case max(o.deadline(0, c.Now), o.deadline(1, c.Now)) <= load.Horizon:
		return maxSegments
	}
	return 0
}

// EndShard implements plan.Segmenting.
func (o innerJoin) EndShard(c *plan.KeyContext) int64 {
	o.segments.end(c, func(g *segment) bool { return o.deadline(g.side, g.last) < c.Now })
	return o.firstExpiry()
}

// firstExpiry returns the clock at which the first of the shard's segments has no waiting row left.
func (o innerJoin) firstExpiry() int64 {
	first := int64(math.MaxInt64)
	for i := range o.segments.stored {
		g := &o.segments.stored[i]
		first = min(first, opstate.Plus(o.deadline(g.side, g.last), 1))
	}
	return opstate.WakeAt(first)
}

// useSegments adds to o.kept the rows in segments that the fresh rows can match. Then it stores the fresh rows in
// segments, if these take them.
func (o *Interval) useSegments(c *plan.KeyContext, key []byte) (err error) {
	s := o.segments
	if s == nil || len(o.fresh) == 0 || len(s.stored) == 0 && s.limit == 0 {
		return nil
	}
	var first, last [2]*joinRow
	size := 0
	for i := range o.fresh {
		r := &o.fresh[i]
		last[r.side] = r
		if first[r.side] == nil {
			first[r.side] = r
		}
		size += segmentRowBytes + len(r.wire)
	}
	hash, had := segmentHash(key), len(o.kept)
	for side := range first {
		if first[side] == nil {
			continue
		}
		from, _ := o.reach(side, first[side].time)
		_, to := o.reach(side, last[side].time)
		if o.kept, err = s.find(c, o.kept, 1-side, key, hash, span{from, to}); err != nil {
			return err
		}
	}
	if len(o.kept) > had {
		sortRows(o.kept)
	}
	if size > maxKeyBytes || !s.hasRoom() {
		return nil
	}
	for i := range o.fresh {
		o.fresh[i].inSegment = true
	}
	for side := range first {
		if last[side] == nil || o.deadline(side, last[side].time) < c.Now {
			continue
		}
		s.add(c, side, key, hash, o.fresh)
	}
	return nil
}
