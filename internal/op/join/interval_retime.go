package join

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file adapts the waiting rows of an Interval to other bounds. They wait until their new deadlines, and match the
// rows that arrive from now on. Two rows that had both arrived before the edit are not compared again.

// joinOverdue leads the value of a key with rows whose new deadlines the watermark had already passed at the edit. That
// watermark follows as a varint, and then the usual value.
//
// Windows downstream have closed up to that watermark, so it is the earliest event time of the key's unmatched rows.
const joinOverdue = 6

// splitOverdue returns the watermark in a key's value, or math.MinInt64 if it has none, and the rest of the value.
func splitOverdue(val []byte) (watermark int64, rest []byte) {
	if len(val) == 0 || val[0] != joinOverdue {
		return math.MinInt64, val
	}
	r := enc.NewReader(val[1:])
	return r.Varint(), r.Rest()
}

// withOverdue is the inverse of splitOverdue.
func withOverdue(watermark int64, val []byte) []byte {
	if watermark == math.MinInt64 {
		return val
	}
	return append(binary.AppendVarint([]byte{joinOverdue}, watermark), val...)
}

// Retime implements plan.Retiming.
func (o *Interval) Retime(row plan.StoredRow, before plan.Retimed) (_ []byte, wake int64, err error) {
	switch {
	case state.IsIndexKey(row.Key):
		return row.Value, plan.NoWake, nil
	case o.segments != nil && bytes.HasPrefix(row.Key, o.segments.keys.prefix):
		return innerJoin{o}.retimeSegments(row, before)
	}
	earliest, val := splitOverdue(row.Value)
	if inMaps(val) {
		if val, err = o.retimeMaps(&row, val); err != nil {
			return nil, 0, opstate.Corrupt(err)
		}
	}
	wake = o.Wake(val)
	if wake != plan.NoWake && wake <= before.Watermark && o.Alone != [2]bool{} {
		earliest = max(earliest, before.Watermark)
	}
	return withOverdue(earliest, val), wake, nil
}

// retimeMaps computes the times in a mapsHead again.
func (o *Interval) retimeMaps(row *plan.StoredRow, val []byte) ([]byte, error) {
	h, err := readMapsHead(val)
	if err != nil {
		return nil, err
	}
	h.wake, h.until = math.MaxInt64, math.MinInt64
	c := &plan.KeyContext{Index: row.Index()}
	for side := range o.maps {
		o.maps[side].Open(c.Index, side, h.roots[side])
		for e := range o.maps[side].All() {
			r := storedRow(c, side, e)
			end := opstate.Plus(o.deadline(side, r.time), 1)
			h.wake = min(h.wake, end)
			if o.unmatched(&r) {
				h.until = max(h.until, end)
			}
			if !o.Alone[side] { // only its first row matters
				break
			}
		}
	}
	return h.append(nil), c.Index.Err()
}

// retimeSegments is Retime for a directory, or for the index or the entries of a segment.
func (o innerJoin) retimeSegments(row plan.StoredRow, before plan.Retimed) (_ []byte, wake int64, _ error) {
	s := o.segments
	c := &plan.KeyContext{Shard: state.ShardOf(row.Key, row.Shards), Node: row.Get}
	if !bytes.Equal(row.Key, s.keys.append(nil, row.Shards, c.Shard, 0)) {
		return row.Value, plan.NoWake, nil
	}
	var was Interval
	err := cmp.Or(s.begin(c, row.Shards), before.Settings.Decode("Within", &was.Within), before.Settings.Decode("Between", &was.Between))
	if err != nil {
		return nil, 0, err
	}
	// A segment keeps the rows that have stopped waiting until its last one has. Longer bounds must not bring them back.
	for i := 0; i < len(s.stored) && before.Settings != nil; i++ {
		g := &s.stored[i]
		g.first = max(g.first, shift(before.Watermark, -was.deadline(g.side, 0)))
	}
	return s.encodeDirectory(), o.firstExpiry(), nil
}
