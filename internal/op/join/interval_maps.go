package join

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// maxJoinValue is the size beyond which a key's rows move into maps the next time that they change.
const maxJoinValue = 16 << 10

// joinInMaps leads the value of such a key: see mapsHead.
const joinInMaps = 5

// mapsHead is the value of a key whose rows are in maps, one for each side. The key of a row is its time and a serial
// number, and its value is a byte of flags and the row.
type mapsHead struct {
	wake int64
	// unmatched counts the rows that will be emitted alone unless a match arrives. None of them waits beyond until.
	unmatched, until int64
	serial           uint64
	roots            [2][]byte
}

func inMaps(val []byte) bool { return len(val) > 0 && val[0] == joinInMaps }

func readMapsHead(val []byte) (mapsHead, error) {
	r := enc.NewReader(val[1:])
	h := mapsHead{
		wake: r.Varint(), unmatched: r.Varint(), until: r.Varint(), serial: r.Uvarint(),
		roots: [2][]byte{r.Bytes(), r.Bytes()},
	}
	return h, r.Err()
}

func (h *mapsHead) append(dst []byte) []byte {
	dst = append(dst, joinInMaps)
	for _, n := range [...]int64{h.wake, h.unmatched, h.until} {
		dst = binary.AppendVarint(dst, n)
	}
	dst = binary.AppendUvarint(dst, h.serial)
	return enc.AppendBytes(enc.AppendBytes(dst, h.roots[0]), h.roots[1])
}

// keyInMaps is Key for a key with many rows. It loads only those that expire or can match, so its cost follows the
// size of the input and of the output.
func (o *Interval) keyInMaps(c *plan.KeyContext, key, old []byte) (_ []byte, keep bool, err error) {
	var h mapsHead
	o.kept = o.kept[:0]
	if inMaps(old) {
		h, err = readMapsHead(old)
	} else {
		err = o.load(old)
	}
	if err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	for side := range o.maps {
		if c.Pairs.Emit != nil {
			// The next stage still refers to the rows of earlier keys, whose memory Open would reuse.
			o.maps[side] = opstate.Map{}
		}
		o.maps[side].Open(c.Index, side, h.roots[side])
		o.loadSide(c, side)
	}
	slices.SortStableFunc(o.kept, func(a, b joinRow) int { return a.compare(&b) })
	if err := o.useSegments(c, key); err != nil {
		return nil, false, err
	}
	for i := range o.kept {
		if r := &o.kept[i]; r.stored != nil && o.unmatched(r) {
			h.unmatched--
		}
	}
	waiting, err := o.process(c, func(r *joinRow) {
		if r.stored != nil {
			o.maps[r.side].Delete(r.stored)
		}
	})
	if err != nil {
		return nil, false, err
	}
	o.storeRows(&h, waiting)
	h.wake = math.MaxInt64
	for side := range o.maps {
		h.roots[side] = o.maps[side].Save(nil)
		if e, ok := o.maps[side].Front(); ok {
			h.wake, keep = min(h.wake, opstate.Plus(o.deadline(side, storedRow(c, side, e).time), 1)), true
		}
	}
	o.val = h.append(o.val[:0])
	return o.val, keep, nil
}

// storeRows writes those of the waiting rows that are new or have found their first match.
func (o *Interval) storeRows(h *mapsHead, waiting []joinRow) {
	if h.unmatched == 0 {
		h.until = math.MinInt64
	}
	for i := range waiting {
		r := &waiting[i]
		if o.unmatched(r) {
			h.unmatched, h.until = h.unmatched+1, max(h.until, opstate.Plus(o.deadline(r.side, r.time), 1))
		}
		if r.stored != nil && r.met == r.storedMet {
			continue
		}
		entry := append(make([]byte, 0, 8+binary.MaxVarintLen64+1+len(r.wire)), r.stored...)
		if r.stored == nil {
			h.serial++
			entry = binary.AppendUvarint(opstate.AppendTime(entry, r.time), h.serial)
		}
		size := len(entry)
		entry = append(append(entry, r.flags()), r.wire...)
		o.maps[r.side].Set(entry[:size], entry[size:])
	}
}

// storedRow decodes an entry of a side's map.
func storedRow(c *plan.KeyContext, side int, e opstate.Entry) joinRow {
	k, v := enc.NewReader(e.Key), enc.NewReader(e.Value)
	met := v.Byte()&joinMet != 0
	r := joinRow{side: side, time: opstate.ReadTime(k), wire: v.Rest(), met: met, stored: e.Key, storedMet: met}
	c.Index.Fail(cmp.Or(k.Err(), v.Err()))
	return r
}

// loadSide appends to o.kept the rows of a side that stop waiting by now, or that the fresh rows need.
func (o *Interval) loadSide(c *plan.KeyContext, side int) {
	first := len(o.kept)
	// load appends the rows from a key on while they are wanted, and notes the first that is not.
	var next *joinRow
	load := func(from []byte, wanted func(t int64) bool) {
		next = nil
		for e := range o.maps[side].From(from) {
			r := storedRow(c, side, e)
			if !wanted(r.time) {
				next = new(r)
				return
			}
			o.kept = append(o.kept, r)
		}
	}
	load(nil, func(t int64) bool { return o.deadline(side, t) < c.Now })
	oneSuffices := !o.Pairs && !o.Alone[side] && o.condition == nil // it only matters whether there is a match
	for i := 0; i < len(o.fresh) && next != nil && !o.matchless; i++ {
		if o.fresh[i].side == side {
			continue
		}
		from, to := o.reach(1-side, o.fresh[i].time)
		wanted := func(t int64) bool {
			return t <= to && (!oneSuffices || len(o.kept) == first || o.kept[len(o.kept)-1].time < from)
		}
		switch {
		case !wanted(next.time):
		case next.time >= from:
			load(next.stored, wanted)
		default:
			load(opstate.AppendTime(nil, from), wanted)
		}
	}
}
