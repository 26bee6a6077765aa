package remote

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
)

// slotOutput is what a run has for the sinks that slots deliver.
type slotOutput struct {
	sinks    []int // the indices of those sinks in Plan.Sinks
	delivers bool  // the run may commit; otherwise only the digests are needed

	routers  []sink.Router  // indexed like Plan.Sinks; each is nil until it is needed
	outbound []outputWriter // for each slot, this one included
	own      outputInbox
	kept     *spill.Blocks // after the Offer: the accepted output, for the journal
}

// read reads what jobRun.appendDivision has written.
func (o *slotOutput) read(in *enc.Reader, p *plan.Plan) error {
	o.sinks, o.delivers = readInts(in, len(p.Sinks)), in.Bool()
	if in.Err() != nil || o.sinks == nil {
		return malformed(in.Err())
	}
	o.routers, o.outbound = make([]sink.Router, len(p.Sinks)), make([]outputWriter, p.Cluster.Slots)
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
	for _, i := range r.output.sinks {
		kept := exchange.Kept{Records: t.RecordsFor(i)}
		if kept.Records == 0 {
			continue
		}
		if kept.Digest, err = t.DigestFor(i); err != nil {
			return err
		}
		if r.output.delivers {
			if kept.Moves, err = r.divide(t, i); err != nil {
				return err
			}
		}
		t.DropRecords(i)
		if t.Kept == nil {
			t.Kept = make([]exchange.Kept, len(t.Sinks))
		}
		t.Kept[i] = kept
	}
	return nil
}

// divide routes a task's records for a sink, and reports whether some are for other slots. Records in memory that all
// stay here are left as they are. Any others are encoded.
func (r *slotRun) divide(t *compute.Task, sinkIndex int) (moves bool, err error) {
	o := &r.output
	if o.routers[sinkIndex] == nil {
		if o.routers[sinkIndex], err = r.plan.Sinks[sinkIndex].Division.NewRouter(); err != nil {
			return false, err
		}
	}
	from := outputOrigin{sinkIndex, t.ID, t.Partition}
	if records := t.RecordsOf(sinkIndex); len(records) > 0 && r.deliversAll(sinkIndex, records) {
		o.own.addRecords(from, records)
		return false, nil
	}
	var index int64
	err = t.EachRecords(sinkIndex, func(records []sink.Record) bool {
		for i := range records {
			slot := r.delivererOf(sinkIndex, &records[i])
			o.outbound[slot].add(r.job.Space, &from, index, &records[i])
			moves = moves || slot != r.number
			index++
		}
		return true
	})
	for slot := range o.outbound {
		o.outbound[slot].endSection()
	}
	return moves, err
}

// delivererOf returns the slot that delivers a record.
func (r *slotRun) delivererOf(sinkIndex int, record *sink.Record) int {
	hash, keyed := r.output.routers[sinkIndex](record)
	if !keyed {
		return r.number
	}
	return int(hash % uint64(r.plan.Cluster.Slots))
}

func (r *slotRun) deliversAll(sinkIndex int, records []sink.Record) bool {
	for i := range records {
		if r.delivererOf(sinkIndex, &records[i]) != r.number {
			return false
		}
	}
	return true
}

// sendOutput makes the records for other slots the frames of the current step.
func (r *slotRun) sendOutput() {
	for slot := range r.output.outbound {
		if slot != r.number {
			r.frames[slot] = r.output.outbound[slot].finish()
		}
	}
}

// takeOutput adds a block of encoded output to the records that this slot delivers.
func (r *slotRun) takeOutput(block []byte) error {
	return r.output.own.addBlock(r.job.Space, block, len(r.plan.Sinks))
}

// offer has the targets prepare the slot's output, and returns the reply: the rows that they have refused.
func (r *slotRun) offer(ctx context.Context) ([]byte, error) {
	o := &r.output
	routedHere := o.outbound[r.number].finish()
	for block, err := range routedHere.All() {
		if err == nil {
			err = r.takeOutput(block)
		}
		if err != nil {
			return nil, err
		}
	}
	routedHere.Discard()
	kept, refused, err := r.Targets.Offer(ctx, r.job, o.own.bySink(len(r.plan.Sinks)))
	o.kept = kept
	return enc.AppendList(nil, refused, appendRefusal), err
}

// Output returns what the journal must keep of the output of a run that has executed its last step. It may be nil.
func (s *Slot) Output(run protocol.Run) *spill.Blocks { return s.runs[run].output.kept }
