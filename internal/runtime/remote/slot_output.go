package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
)

// outputFrame begins each section of a frame with output. Such a frame has no other sections. The sink's index, the task's
// id and its partition follow; then the list of the records' indices in the task, and the records.
const outputFrame = 0x80

// slotOutput is what a run has for the sinks that slots deliver.
type slotOutput struct {
	sinks    []int // their indices
	delivers bool  // the run may commit; otherwise only the digests are needed

	routers  []sink.Router // as Plan.Sinks; each is nil until it is needed
	own      []taskPiece
	outbound [][]byte // the frame for each slot, this one included
	kept     []byte   // after the Offer: the accepted output, for the journal

	held      spill.Account // what the output takes besides the records of tasks, which these count
	heldBytes int
}

type taskPiece struct {
	sink int
	id   compute.TaskID
	deliver.Piece
}

// read reads what jobRun.appendDivision has written.
func (o *slotOutput) read(in *enc.Reader, p *plan.Plan) error {
	o.sinks, o.delivers = readInts(in, len(p.Sinks)), in.Bool()
	if in.Err() != nil || o.sinks == nil {
		return malformed(in.Err())
	}
	o.routers, o.outbound = make([]sink.Router, len(p.Sinks)), make([][]byte, p.Cluster.Slots)
	for _, i := range o.sinks {
		if p.Sinks[i].Division == nil {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "sink "+p.Sinks[i].Name,
				errors.New("the master has it delivered by the slots, which this worker's settings rule out"),
				"give all workers the same settings for the sink")
		}
	}
	return nil
}

// keepOutput takes a finished task's records for the sinks that slots deliver, and leaves their digests for the master.
func (r *slotRun) keepOutput(t *compute.Task) (err error) {
	o := &r.output
	for _, i := range o.sinks {
		records := t.Sinks[i]
		if len(records) == 0 {
			continue
		}
		if t.Kept == nil {
			t.Kept = make([]exchange.Kept, len(t.Sinks))
		}
		t.Sinks[i], t.Kept[i] = nil, exchange.Kept{Records: int64(len(records)), Digest: compute.TaskDigest(t.Partition, records)}
		if !o.delivers {
			continue
		}
		if o.routers[i] == nil {
			if o.routers[i], err = r.plan.Sinks[i].Division.NewRouter(); err != nil {
				return err
			}
		}
		t.Kept[i].Moves = r.divide(taskPiece{i, t.ID, deliver.Piece{Part: sink.Part{Partition: t.Partition, Records: records}}})
	}
	return nil
}

// divide routes the records of a task, and reports whether some are for other slots. In that case it encodes all of them,
// the slot's own too, which frees the task's memory.
func (r *slotRun) divide(all taskPiece) (moves bool) {
	const recordOverhead = 24
	o := &r.output
	indices, sizes := make([][]int32, len(o.outbound)), make([]int, len(o.outbound))
	for i := range all.Records {
		rec, slot := &all.Records[i], r.number
		if hash, keyed := o.routers[all.sink](rec); keyed {
			slot = int(hash % uint64(len(o.outbound)))
		}
		indices[slot] = append(indices[slot], int32(i))
		sizes[slot] += len(rec.Topic) + len(rec.Key) + len(rec.Value) + recordOverhead
	}
	if len(indices[r.number]) == len(all.Records) {
		o.own = append(o.own, all)
		return false
	}
	for slot, of := range indices {
		if len(of) == 0 {
			continue
		}
		b := slices.Grow(o.outbound[slot], sizes[slot]+len(o.outbound[slot])/16)
		b = exchange.AppendPartition(appendTaskID(appendInt(append(b, outputFrame), all.sink), all.id), all.Partition)
		b = enc.AppendList(b, of, func(b []byte, i int32) []byte { return appendInt(b, int(i)) })
		for _, i := range of {
			b = plan.AppendRecord(b, all.Records[i])
		}
		o.outbound[slot] = b
	}
	return true
}

// sendOutput makes the records for other slots the frames of the current step.
func (r *slotRun) sendOutput() {
	for slot, frame := range r.output.outbound {
		if slot != r.number {
			r.frames[slot], r.output.outbound[slot] = frame, nil
		}
	}
}

// takeOutput files the records of a frame, which refer to it.
func (r *slotRun) takeOutput(frame []byte) error {
	in := enc.NewReader(frame)
	for len(in.Rest()) > 0 && in.Err() == nil {
		if kind := in.Byte(); kind != outputFrame {
			return malformed(fmt.Errorf("a section of kind %d among output", kind))
		}
		p := taskPiece{sink: readIndex(in, len(r.plan.Sinks)), id: readTaskID(in)}
		p.Partition = exchange.ReadPartition(in)
		p.Indices = make([]int32, in.Count(1))
		for i := range p.Indices {
			p.Indices[i] = int32(in.Uint32())
		}
		if err := r.holdSlotOutput(len(p.Indices) * new(sink.Record).Size()); err != nil {
			return err
		}
		p.Records, p.Encoded = make([]sink.Record, len(p.Indices)), in.Rest()
		for i := range p.Records {
			p.Records[i] = plan.ReadRecord(in)
		}
		p.Encoded = p.Encoded[:len(p.Encoded)-len(in.Rest())]
		r.output.own = append(r.output.own, p)
	}
	return cmp.Or(malformed(in.Err()), r.holdSlotOutput(len(frame)))
}

// holdSlotOutput counts memory until the run is released.
func (r *slotRun) holdSlotOutput(bytes int) error {
	o := &r.output
	if o.heldBytes == 0 {
		o.held = r.job.Space.Account()
	}
	o.heldBytes += bytes
	if !o.held.Keep(o.heldBytes) {
		return r.memory.overflow
	}
	return nil
}

// offer has the targets prepare the slot's output, and returns the reply: the rows that they have refused.
func (r *slotRun) offer(ctx context.Context) (_ []byte, err error) {
	o := &r.output
	if err := r.takeOutput(o.outbound[r.number]); err != nil {
		return nil, err
	}
	slices.SortFunc(o.own, func(a, b taskPiece) int { return a.id.Compare(b.id) })
	pieces := make([][]deliver.Piece, len(r.plan.Sinks))
	encoded := 0
	for _, p := range o.own {
		pieces[p.sink] = append(pieces[p.sink], p.Piece)
		encoded += p.EncodedBytes()
	}
	if err := r.holdSlotOutput((1 + journalCopies) * encoded); err != nil {
		return nil, err
	}
	kept, refused, err := r.Targets.Offer(ctx, r.job.Batch, r.plan.Choices, pieces)
	o.own, o.outbound, o.kept = nil, nil, kept
	return enc.AppendList(nil, refused, appendRefusal), err
}

// Output returns what the journal must keep of the output of a run that has executed its last step. It may be nil.
func (s *Slot) Output(run protocol.Run) []byte { return s.runs[run].output.kept }
