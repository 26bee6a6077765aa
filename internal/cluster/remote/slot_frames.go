package remote

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// The items of a frame are sections. Each begins with its kind and the index of an exchange.
const (
	sectionDeltas = iota + 1 // a task's id; the size of the rest, in eight bytes; the shard, key and value of some deltas
	sectionAsked             // the key of a lookup
	sectionFound             // such a key and its row
	sectionClosed            // a row of a closing window
)

const sizeBytes = 8

// receivedFrame is a frame that is discarded once the exchanges have taken its deltas.
type receivedFrame struct {
	*spill.Blocks
	from    int // the slot that has sent it
	waiting int // the number of its sections that are still in the inboxes
}

// section locates some of the encoded deltas that one task has for a slot.
type section struct {
	task       compute.TaskID
	frame      *receivedFrame
	block      int
	start, end int // byte offsets in the block
}

// sendRow adds a section with a key and a value to the frame for a slot.
func (r *slotRun) sendRow(slot int, kind byte, exchange int, key, val []byte) {
	w := &r.outgoing[slot]
	w.block = enc.AppendBytes(enc.AppendBytes(appendInt(append(w.block, kind), exchange), key), val)
	w.endItem()
}

// sendDeltas adds a task's deltas to the frames of their slots, this one included.
func (r *slotRun) sendDeltas(exchange int, task compute.TaskID, d *plan.Deltas) {
	var starts [plan.MaxSlots]int // where the deltas begin in each frame's open section; 0 if there is none
	endSection := func(slot int) {
		w, start := &r.outgoing[slot], starts[slot]
		binary.BigEndian.PutUint64(w.block[start-sizeBytes:], uint64(len(w.block)-start))
		w.endItem()
		starts[slot] = 0
		r.fed[exchange*len(r.outgoing)+slot] = true
	}
	eachDelta(d, func(shard int, key, val []byte) {
		slot := r.slotOf(shard)
		w := &r.outgoing[slot]
		b := w.block
		if size := len(key) + len(val) + 8*binary.MaxVarintLen32; size > cap(b)-len(b) {
			b = slices.Grow(b, max(size, len(b))) // append would copy the block for each quarter that it grows
		}
		if starts[slot] == 0 {
			b = enc.AppendUint64(appendTaskID(appendInt(append(b, sectionDeltas), exchange), task), 0)
			starts[slot] = len(b)
		}
		w.block = enc.AppendBytes(enc.AppendBytes(appendInt(b, shard), key), val)
		if w.full() {
			endSection(slot)
		}
	})
	for slot := range r.outgoing {
		if starts[slot] > 0 {
			endSection(slot)
		}
	}
}

// eachDelta passes finished deltas to take, those of each shard in the order in which they were added. If they have
// spilled, a key and a value are valid only during the call, and the spill.Space records any error.
func eachDelta(d *plan.Deltas, take func(shard int, key, val []byte)) {
	runs := d.Runs()
	for i, run := range runs {
		for _, shard := range run.Parts() {
			for c := spill.Scan(runs[i:i+1], shard); c.Next(); {
				take(shard, c.Key, c.Value)
			}
		}
	}
	entries := d.InOrder()
	for i := range entries {
		take(entries[i].Shard(), d.Key(&entries[i]), d.Value(&entries[i]))
	}
}

// takeFrames calls takeFrame for each frame that a call has waited for.
func (r *slotRun) takeFrames(x protocol.Execute) error {
	for i, frame := range x.Frames {
		if err := r.takeFrame(x.Call.Needs[i].From, frame); err != nil {
			return err
		}
	}
	return nil
}

// takeFrame adds the sections of a frame, which may be nil, to the inboxes of their exchanges. Deltas are not copied,
// and stay in the frame.
func (r *slotRun) takeFrame(from int, blocks *spill.Blocks) error {
	if blocks == nil {
		return nil
	}
	frame := &receivedFrame{Blocks: blocks, from: from}
	for i := range frame.Len() {
		if err := cmp.Or(r.takeBlock(frame, i), r.space.Err()); err != nil {
			return err
		}
	}
	if frame.waiting == 0 {
		frame.Discard()
	}
	return nil
}

func (r *slotRun) takeBlock(frame *receivedFrame, index int) error {
	block, err := frame.Block(index)
	if err != nil {
		return err
	}
	if len(block) > 0 && block[0] == outputFrame {
		return r.takeOutput(block)
	}
	in := enc.NewReader(block)
	for len(in.Rest()) > 0 && in.Err() == nil {
		kind, inbox := in.Byte(), &r.inputs[readIndex(in, len(r.inputs))]
		if kind == sectionDeltas {
			task := readTaskID(in)
			size := in.Uint64()
			rest := in.Rest()
			if in.Err() != nil || size > uint64(len(rest)) {
				return malformed(cmp.Or(in.Err(), enc.ErrMalformed))
			}
			start := len(block) - len(rest)
			inbox.sections = append(inbox.sections, section{task, frame, index, start, start + int(size)})
			frame.waiting++
			*in = *enc.NewReader(rest[size:])
			continue
		}
		row := spill.WriteEntry(state.Write{Op: state.Set, Key: in.Bytes(), Value: in.Bytes()})
		switch kind {
		case sectionClosed:
			r.rowsIn(&inbox.closed).Add(0, row)
		case sectionAsked:
			r.rowsIn(&inbox.asked).Add(frame.from, row)
		case sectionFound:
			r.rowsIn(&inbox.found).Add(state.ShardOf(row.Key, r.program.Shards), row)
		default:
			return malformed(fmt.Errorf("a section of kind %d", kind))
		}
	}
	return malformed(in.Err())
}

// appendDeltas appends what has arrived for an exchange, if anything has. It joins the deltas of all tasks in task order,
// which is the order in which a shard takes them.
func (r *slotRun) appendDeltas(all []*plan.Deltas, exchange int) ([]*plan.Deltas, error) {
	sections := r.inputs[exchange].sections
	if len(sections) == 0 {
		return all, nil
	}
	d, ok := r.worker.received.Get()
	if !ok {
		d = new(plan.Deltas)
	}
	d.Reset(r.program.Shards)
	d.Bind(r.space, false)
	r.received = append(r.received, d)
	// The sections of a task are in one frame, each in a block of its own.
	sorting.Sort(sections, func(a, b section) int { return cmp.Or(a.task.Compare(b.task), cmp.Compare(a.block, b.block)) })
	for _, s := range sections {
		block, err := s.frame.Block(s.block)
		if err != nil {
			return nil, err
		}
		in := enc.NewReader(block[s.start:s.end])
		for len(in.Rest()) > 0 && in.Err() == nil {
			if err := d.AddAt(readIndex(in, r.program.Shards), in.Bytes(), in.Bytes()); err != nil {
				return nil, err
			}
		}
		if err := in.Err(); err != nil {
			return nil, malformed(err)
		}
	}
	d.Finish()
	return append(all, d), r.space.Err()
}

// takeDeltas returns the deltas of the exchange that runs now, followed by those that it previews. It frees the frames
// that are no longer needed.
func (r *slotRun) takeDeltas(exchange int) ([]*plan.Deltas, error) {
	all, err := r.appendDeltas(nil, exchange)
	if err != nil {
		return nil, err
	}
	for _, s := range r.inputs[exchange].sections {
		s.frame.waiting--
		if s.frame.waiting == 0 {
			s.frame.Discard()
		}
	}
	r.inputs[exchange].sections = nil
	if later := r.plan.Exchanges[exchange].Previewed(); later != 0 && len(all) > 0 {
		return r.appendDeltas(all, later)
	}
	return all, nil
}
