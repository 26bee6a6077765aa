package custom

import (
	"math"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Delta holds values of one key from one task. Deltas can be concatenated, and are encoded as follows:
//
//	delta   number of values (uvarint), origins and cells (each its length, its bytes)
//	origin  kind*2 + timed (uvarint), location, event time (varint; if timed is 1)
type Delta struct {
	// Cells is the delta of the aggregation.
	Cells []byte
	// Halved is true for a part of what a task has sent.
	Halved bool

	values  int
	origins []byte // of each value, or only of the first if they have been combined
}

// The kinds of origins, with their locations.
const (
	noRecord       = iota // none
	otherPartition        // source, topic, partition and offset
	firstRange            // plus an index in Batch.Ranges: the offset from the start of that range (varint)
)

// ReadDelta decodes the delta at the start of b.
func ReadDelta(b []byte) (d Delta, rest []byte, _ error) {
	r := enc.NewReader(b)
	d.values = int(r.Uvarint())
	d.origins = r.Bytes()
	d.Cells = r.Bytes()
	return d, r.Rest(), r.Err()
}

// Times returns the earliest and the latest event time that Origins.Add has been given for the values.
func (d *Delta) Times(b *batch.Batch) (first, last int64) {
	first, last = math.MaxInt64, txstate.NoTime
	for r := enc.NewReader(d.origins); len(r.Rest()) > 0 && r.Err() == nil; {
		at := readOrigin(r, b).time
		first, last = min(first, at), max(last, at)
	}
	return first, last
}

func (d *Delta) halve(b *batch.Batch, f Functions) (first, second Delta, ok bool) {
	head, tail, n := f.HalveDelta(d.Cells)
	r := enc.NewReader(d.origins)
	for range n {
		readOrigin(r, b)
	}
	cut := len(d.origins) - len(r.Rest())
	first = Delta{Cells: head, Halved: true, values: n, origins: d.origins[:cut]}
	second = Delta{Cells: tail, Halved: true, values: d.values - n, origins: d.origins[cut:]}
	return first, second, n > 0
}

// firstOrigin returns the record of the first value, or nil if it has none.
func (d *Delta) firstOrigin(b *batch.Batch) *plan.Origin { return DecodeOrigin(d.origins, b) }

// DecodeOrigin returns the record that an [OriginEncoder] has named at the start of encoded, or nil if there is none.
func DecodeOrigin(encoded []byte, b *batch.Batch) *plan.Origin {
	if o := readOrigin(enc.NewReader(encoded), b); o.hasRecord {
		return &o.Origin
	}
	return nil
}

type origin struct {
	plan.Origin
	hasRecord bool
	time      int64
}

func readOrigin(r *enc.Reader, b *batch.Batch) origin {
	head := r.Uvarint()
	kind := head / 2
	o := origin{hasRecord: kind != noRecord, time: txstate.NoTime}
	switch {
	case kind == otherPartition:
		o.Partition = batch.Partition{Source: r.String(), Topic: r.String(), Number: r.Int32()}
		o.Offset = r.Varint()
	case kind >= firstRange:
		in := &b.Ranges[kind-firstRange]
		o.Partition = in.Partition
		o.Offset = in.Start + r.Varint()
	}
	if head%2 == 1 {
		o.time = r.Varint()
	}
	return o
}

// Origins collects the origins of the values in the slots of one task's agg.Table.
type Origins struct {
	// Combined says that the table combines the values of a slot, so that only the first origin is of use.
	Combined bool

	slots []slotOrigins
	bytes int

	encoder OriginEncoder
}

type slotOrigins struct {
	values  int
	encoded []byte
}

// Reset empties all slots, and keeps their memory.
func (o *Origins) Reset() {
	for i := range o.slots {
		o.slots[i] = slotOrigins{encoded: o.slots[i].encoded[:0]}
	}
	o.slots = o.slots[:0]
	o.bytes = 0
}

// Bytes estimates the memory of the origins.
func (o *Origins) Bytes() int { return o.bytes }

// Add notes the next value of a slot. p is nil if the value has no source record. time may be txstate.NoTime.
func (o *Origins) Add(b *batch.Batch, slot int, p *batch.Partition, offset, time int64) {
	for cap(o.slots) <= slot {
		o.slots = append(o.slots[:cap(o.slots)], slotOrigins{})
	}
	o.slots = o.slots[:max(len(o.slots), slot+1)]
	s := &o.slots[slot]
	s.values++
	if o.Combined && s.values > 1 {
		return
	}
	dst := o.encoder.Append(s.encoded, b, p, offset, time)
	o.bytes += 2 * (len(dst) - len(s.encoded))
	s.encoded = dst
}

// OriginEncoder encodes origins in a few bytes, which are valid only within their batch. The zero value is ready for use.
type OriginEncoder struct {
	latest int // the index of the range of the latest value
}

// Append appends the origin of a value. p is nil if it has no source record. time may be txstate.NoTime.
func (o *OriginEncoder) Append(dst []byte, b *batch.Batch, p *batch.Partition, offset, time int64) []byte {
	var timed uint64
	if time != txstate.NoTime {
		timed = 1
	}
	switch {
	case p == nil:
		dst = enc.AppendUvarint(dst, 2*noRecord+timed)
	case o.findRange(b.Ranges, p):
		dst = enc.AppendUvarint(dst, 2*uint64(firstRange+o.latest)+timed)
		dst = enc.AppendVarint(dst, offset-b.Ranges[o.latest].Start)
	default:
		dst = enc.AppendUvarint(dst, 2*otherPartition+timed)
		dst = enc.AppendString(enc.AppendString(dst, p.Source), p.Topic)
		dst = enc.AppendVarint(enc.AppendVarint(dst, int64(p.Number)), offset)
	}
	if timed == 1 {
		dst = enc.AppendVarint(dst, time)
	}
	return dst
}

// findRange sets o.latest to the range of a partition, and reports whether there is one. A value that has waited in an
// operator can come from a partition that the batch does not read.
func (o *OriginEncoder) findRange(ranges []batch.Range, p *batch.Partition) bool {
	if o.latest < len(ranges) && ranges[o.latest].Partition == *p {
		return true
	}
	for i := range ranges {
		if ranges[i].Number == p.Number && ranges[i].Partition == *p {
			o.latest = i
			return true
		}
	}
	return false
}

// AppendDelta appends the Delta of a slot that has the given cells.
func (o *Origins) AppendDelta(dst []byte, slot int, cells []byte) []byte {
	s := &o.slots[slot]
	dst = enc.AppendUvarint(dst, uint64(s.values))
	return enc.AppendBytes(enc.AppendBytes(dst, s.encoded), cells)
}
