package remote

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// The reply to a step has these items:
//
//   - its totals, with the numbers of its tasks and changes;
//   - each task, followed by its rejected rows, and for each sink by the number of its records and each of these;
//   - each change, followed by each of its rows if the master needs them, and by endOfRows;
//   - the keys for each plan.Call.

// endOfRows takes the place of a row's shard, which is encoded plus one.
const endOfRows = 0

// stepReply is the outcome of one step on one slot.
type stepReply struct {
	compute.ShareOutput           // its tasks travel without their deltas
	closed              int       // the number of rows that were sent to the emitter
	cuts                []cut     // if there are any, the slot has not read its ranges to their ends, and reports no tasks
	fed                 []inboxID // the inboxes to which the step's tasks have sent deltas
}

// inboxID names the input of an exchange on one slot.
type inboxID struct{ exchange, slot int }

// add joins the reply of another slot.
func (r *stepReply) add(o stepReply) {
	r.Tasks = append(r.Tasks, o.Tasks...)
	r.Changes = append(r.Changes, o.Changes...)
	r.Reads += o.Reads
	r.Wake = min(r.Wake, o.Wake)
	r.Spilled = r.Spilled || o.Spilled
	r.closed += o.closed
	r.cuts = append(r.cuts, o.cuts...)
	r.fed = append(r.fed, o.fed...)
}

func (r *stepReply) write(w *messageWriter) error {
	const usualItemBytes = 128
	b := slices.Grow(w.block, usualItemBytes*(1+len(r.Tasks)))
	b = enc.AppendList(b, r.fed, func(b []byte, to inboxID) []byte { return appendInt(appendInt(b, to.exchange), to.slot) })
	b = enc.AppendList(b, r.cuts, func(b []byte, c cut) []byte {
		return enc.AppendVarint(enc.AppendVarint(enc.AppendVarint(appendInt(b, c.index), c.offset), c.fitting), c.recordBytes)
	})
	b = enc.AppendVarint(enc.AppendVarint(b, r.Reads), r.Wake)
	b = appendInt(enc.AppendBool(b, r.Spilled), r.closed)
	w.block = appendInt(appendInt(b, len(r.Tasks)), len(r.Changes))
	w.endItem()
	for i := range r.Tasks {
		if err := writeTask(w, &r.Tasks[i]); err != nil {
			return err
		}
	}
	for _, c := range r.Changes {
		if err := writeChange(w, c); err != nil {
			return err
		}
	}
	return nil
}

// readReply reads the reply to one step. Its records and rows then belong to the master's space for the batch.
func (r *jobRun) readReply(slot int, from *messageReader) (reply stepReply, _ error) {
	in, pl := from.item(), r.master.plan
	for range in.Count(2) {
		reply.fed = append(reply.fed, inboxID{readIndex(in, len(pl.Exchanges)), readIndex(in, pl.Cluster.Slots)})
	}
	for range in.Count(4) {
		reply.cuts = append(reply.cuts, cut{int(in.Uint32()), in.Varint(), in.Varint(), in.Varint()})
	}
	reply.Reads = in.Varint()
	reply.Wake = in.Varint()
	reply.Spilled = in.Bool()
	reply.closed = int(in.Uvarint())
	tasks, changes := in.Uvarint(), in.Uvarint()
	for ; tasks > 0 && from.ok() && r.space.Err() == nil; tasks-- {
		reply.Tasks = append(reply.Tasks, r.readTask(from))
	}
	for ; changes > 0 && from.ok() && r.space.Err() == nil; changes-- {
		reply.Changes = append(reply.Changes, r.readChange(from))
	}
	if r.space.Err() == nil {
		r.readQuestions(slot, from)
	}
	return reply, cmp.Or(from.err(), r.space.Err())
}

func writeTask(w *messageWriter, t *compute.Task) error {
	out := *t.TaskOutput
	out.Deltas, out.Sinks = nil, nil
	out.Rejected = nil
	b := appendTaskID(exchange.Append(w.block, &out), t.ID)
	b = enc.AppendVarint(append(b, byte(t.Policy)), int64(t.Took))
	for _, f := range t.Feeds {
		b = appendStrings(enc.AppendVarint(appendInt(b, f.Deltas), f.Bytes), f.Starts)
	}
	unsent := t.CountRejected()
	w.block = enc.AppendVarint(b, unsent)
	w.endItem()
	for _, row := range t.AllRejected {
		w.block = plan.AppendRejected(w.block, *row)
		w.endItem()
		unsent--
	}
	if unsent > 0 {
		return errors.New("the rejected rows cannot be read from the batch's temporary file")
	}
	for i := range t.Sinks {
		w.block = enc.AppendVarint(w.block, t.RecordsFor(i)-t.KeptFor(i).Records)
		w.endItem()
		err := t.EachRecords(i, func(records []sink.Record) bool {
			for k := range records {
				w.block = plan.AppendRecord(w.block, records[k])
				w.endItem()
			}
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *jobRun) readTask(from *messageReader) compute.Task {
	in, pl := from.item(), r.master.plan
	t := compute.Task{
		TaskOutput: exchange.Read(in, r.master.program.Shards), ID: readTaskID(in), Policy: plan.OnBad(in.Byte()),
		Took: time.Duration(in.Varint()), Feeds: make([]compute.DeltaSummary, len(pl.Exchanges)),
	}
	for i := range t.Feeds {
		t.Feeds[i] = compute.DeltaSummary{Deltas: int(in.Uvarint()), Bytes: in.Varint(), Starts: readStrings(in)}
	}
	if n := in.Varint(); n > 0 {
		collector := &plan.TaskContext{Space: r.space}
		for ; n > 0 && from.ok(); n-- {
			collector.Rejected = append(collector.Rejected, plan.ReadRejected(from.item()))
			_ = collector.CheckRejected() // the space keeps the error
		}
		t.TakeRejected(collector)
	}
	t.Sinks = make([][]sink.Record, len(pl.Sinks))
	for i := range t.Sinks {
		collected := plan.NewRecordCollector(r.space)
		for n := from.item().Varint(); n > 0 && from.ok(); n-- {
			collected.Add(plan.ReadRecord(from.item()))
		}
		records, run := collected.Finish()
		t.SetRecords(i, records, run)
	}
	return t
}

func writeChange(w *messageWriter, c compute.Change) error {
	b := enc.AppendUint64(enc.AppendVarint(enc.AppendString(w.block, c.Set.State), c.Set.Writes), c.Set.Digest)
	w.block = appendStrings(appendStrings(b, c.Starts), c.Expired)
	w.endItem()
	for shard, held := range c.Set.Shards {
		if len(held) == 0 && c.Set.Spilled == nil {
			continue
		}
		err := spill.EachWrite(c.Set, shard, func(row state.Write) error {
			b := append(appendInt(w.block, shard+1), byte(row.Op))
			w.block = enc.AppendNullable(enc.AppendBytes(b, row.Key), row.Value)
			w.endItem()
			return nil
		})
		if err != nil {
			return err
		}
	}
	w.block = appendInt(w.block, endOfRows)
	w.endItem()
	return nil
}

func (r *jobRun) readChange(from *messageReader) compute.Change {
	in, shards := from.item(), r.master.program.Shards
	set := &state.WriteSet{State: in.String(), Writes: in.Varint(), Digest: in.Uint64()}
	c := compute.Change{Set: set, Starts: readStrings(in), Expired: readStrings(in)}
	c.PinExpired(r.space)
	rows := r.space.NewSetBuilder(set, shards)
	for {
		in = from.item()
		shard := readIndex(in, shards+1)
		if shard == endOfRows { // also after a failure
			rows.Finish()
			return c
		}
		row := state.Write{Op: state.Op(in.Byte()), Key: in.Bytes(), Value: in.Nullable()}
		if from.ok() {
			rows.Add(shard-1, row)
		}
	}
}
