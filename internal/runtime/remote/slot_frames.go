package remote

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// A frame is a sequence of sections. Each begins with its kind and the index of an exchange.
const (
	sectionDeltas = iota + 1 // a task's id; the size of the rest, in eight bytes; the shard, key and value of each delta
	sectionAsked             // the key of a lookup
	sectionFound             // such a key and its row
	sectionClosed            // a row of a closing window
)

const sizeBytes = 8

// section holds the encoded deltas that one task has for a slot.
type section struct {
	task   compute.TaskID
	deltas []byte
}

func appendRow(b []byte, kind byte, exchange int, key, val []byte) []byte {
	return enc.AppendBytes(enc.AppendBytes(appendInt(append(b, kind), exchange), key), val)
}

// sendDeltas adds a task's deltas to the frames of their slots, this one included.
func (r *slotRun) sendDeltas(exchange int, task compute.TaskID, d *plan.Deltas) {
	var starts [plan.MaxSlots]int // of the deltas in each frame; 0 before the first
	entries := d.InOrder()
	for i := range entries {
		shard, key, val := entries[i].Shard(), d.Key(&entries[i]), d.Value(&entries[i])
		slot := r.slotOf(shard)
		b := r.frames[slot]
		if size := len(key) + len(val) + 8*binary.MaxVarintLen32; size > cap(b)-len(b) {
			b = slices.Grow(b, max(size, len(b))) // append would copy a large frame for each quarter that it grows
		}
		if starts[slot] == 0 {
			b = enc.AppendUint64(appendTaskID(appendInt(append(b, sectionDeltas), exchange), task), 0)
			starts[slot] = len(b)
		}
		r.frames[slot] = enc.AppendBytes(enc.AppendBytes(appendInt(b, shard), key), val)
	}
	for slot, b := range r.frames {
		if start := starts[slot]; start > 0 {
			binary.BigEndian.PutUint64(b[start-sizeBytes:], uint64(len(b)-start))
			r.fed[exchange*len(r.frames)+slot] = true
		}
	}
}

// takeFrames files the frames that a call has waited for.
func (r *slotRun) takeFrames(x protocol.Execute) error {
	for i, frame := range x.Frames {
		if err := r.takeFrame(x.Call.Needs[i].From, frame); err != nil {
			return err
		}
	}
	return r.holdMessages(0)
}

// takeFrame files the sections of a frame. Deltas, keys and rows refer to the frame.
func (r *slotRun) takeFrame(from int, frame []byte) error {
	if len(frame) > 0 && frame[0] == outputFrame {
		return r.takeOutput(frame)
	}
	in := enc.NewReader(frame)
	for len(in.Rest()) > 0 && in.Err() == nil {
		kind, inbox := in.Byte(), &r.inputs[readIndex(in, len(r.inputs))]
		if kind == sectionDeltas {
			task, size, rest := readTaskID(in), in.Uint64(), in.Rest()
			if in.Err() != nil || size > uint64(len(rest)) {
				return malformed(cmp.Or(in.Err(), enc.ErrMalformed))
			}
			inbox.sections = append(inbox.sections, section{task, rest[:size]})
			r.waiting += int(size)
			*in = *enc.NewReader(rest[size:])
			continue
		}
		key, val := in.Bytes(), in.Bytes()
		if err := r.holdRow(key, val); err != nil {
			return err
		}
		switch {
		case kind == sectionClosed:
			inbox.closed = append(inbox.closed, state.Write{Op: state.Set, Key: key, Value: val})
		case kind == sectionAsked && inbox.asked != nil:
			inbox.asked[from] = append(inbox.asked[from], key)
		case kind == sectionFound && inbox.found != nil:
			inbox.found.Set(key, val)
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
	d.Bind(r.job.Space, false)
	r.received = append(r.received, d)
	sorting.Sort(sections, func(a, b section) int { return a.task.Compare(b.task) })
	for _, s := range sections {
		in := enc.NewReader(s.deltas)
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
	return append(all, d), r.job.Space.Err()
}

// takeDeltas is appendDeltas for the exchange that runs now. It frees the frames.
func (r *slotRun) takeDeltas(exchange int) ([]*plan.Deltas, error) {
	all, err := r.appendDeltas(nil, exchange)
	for _, s := range r.inputs[exchange].sections {
		r.waiting -= len(s.deltas)
	}
	r.inputs[exchange].sections = nil
	return all, cmp.Or(err, r.holdMessages(0))
}
