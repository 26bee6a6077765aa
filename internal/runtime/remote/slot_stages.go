package remote

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// slotRun is one slot's part of one run. Its steps execute one after the other.
type slotRun struct {
	*Slot
	variant
	job   *compute.Job
	share *compute.Share
	// Once the run is prepared: its write sets, and the timer hints that it leaves.
	sets   []*state.WriteSet
	leaves compute.Wakes

	generation int // of the worker's buffers, when the run began

	tasks    []compute.Task // that ran here
	received []*plan.Deltas // that the exchanges have taken
	inputs   []exchangeInbox
	frames   [][]byte // of the current call, by slot
	fed      []bool   // by exchange and slot: the current step has sent deltas there
	output   slotOutput

	// This slot's part of the run's memory, other than what its tasks and shards hold.
	memory   *runMemory
	transit  spill.Account // the messages of the current call, and waiting
	waiting  int           // the bytes of deltas whose exchange has not run yet
	rows     spill.Account // of lookups and closing windows, which have come from other slots or are copied
	rowBytes int
	turn     turn // of the current call, if that is a round
}

// exchangeInbox is what a slot has for an exchange that has not finished yet.
type exchangeInbox struct {
	sections []section
	closed   []state.Write // the rows of closing windows that this slot is to emit
	// For a lookup: the deltas of this slot's tasks, the keys that each slot has asked this one for, and the rows that this slot
	// has asked for. The value of a row that is absent, or has not arrived yet, is nil.
	deltas []taskDeltas
	asked  [][][]byte
	found  compute.RowWriter
}

type taskDeltas struct {
	id compute.TaskID
	*plan.Deltas
}

func newSlotRun(s *Slot) *slotRun {
	r := &slotRun{Slot: s, variant: s.current, share: s.current.stages.NewShare(), generation: s.worker.buffers.Generation()}
	r.inputs, r.fed = make([]exchangeInbox, len(r.plan.Exchanges)), make([]bool, len(r.plan.Exchanges)*r.plan.Cluster.Slots)
	for i, e := range r.plan.Exchanges {
		if e.IsLookup() {
			r.inputs[i].asked, r.inputs[i].found = make([][][]byte, r.plan.Cluster.Slots), compute.NewRowWriter(r.program.Shards)
		}
	}
	return r
}

func (r *slotRun) slotOf(shard int) int { return shard % r.plan.Cluster.Slots }

// execute takes the frames that a call has waited for, then runs its steps.
func (r *slotRun) execute(ctx context.Context, x protocol.Execute) (body []byte, frames [][]byte, err error) {
	r.frames = make([][]byte, r.plan.Cluster.Slots)
	in := enc.NewReader(x.Call.Body)
	op := in.Byte()
	if op == opJob {
		if err := r.takeJob(ctx, x.Call.Run, in); err != nil {
			return nil, nil, err
		}
		op = in.Byte()
	}
	if err := r.takeFrames(x); err != nil {
		return nil, nil, err
	}
	var senders, decoded int
	for ; ; op = in.Byte() {
		var reply stepReply
		switch op {
		case opRead:
			senders = int(in.Uint32())
			reply, err = r.read(ctx, in)
		case opSendOutput:
			r.sendOutput()
		case opPrepare:
			err = r.dropWindows(in)
		default:
			reply, err = r.compute(ctx, op, in)
		}
		if err == nil {
			err = r.finishStep(&reply)
		}
		if err != nil {
			return nil, nil, err
		}
		body = reply.append(body)
		decoded += reply.decodedBytes()
		if len(in.Rest()) == 0 {
			break
		}
	}
	if x.Call.Kind.Prepares() {
		r.sets, r.leaves = r.share.Finish()
	}
	if err := r.holdOutput(body, decoded, senders); err != nil {
		return nil, nil, err
	}
	if x.Call.Kind == protocol.Offer {
		body, err = r.offer(ctx)
		return body, nil, err
	}
	frames, r.frames = r.frames, nil
	return body, frames, nil
}

// finishStep routes the output of a step's tasks. What is for this slot is there for the next step of the same call.
func (r *slotRun) finishStep(reply *stepReply) error {
	for i := range reply.Tasks {
		r.program.Summarize(&reply.Tasks[i])
		if err := r.keepOutput(&reply.Tasks[i]); err != nil {
			return err
		}
	}
	r.tasks = append(r.tasks, reply.Tasks...)
	clear(r.fed)
	for i := range r.plan.Exchanges {
		if err := r.route(i, reply.Tasks); err != nil {
			return err
		}
	}
	for i, fed := range r.fed {
		if fed {
			reply.fed = append(reply.fed, inboxID{i / len(r.frames), i % len(r.frames)})
		}
	}
	own := r.frames[r.number]
	r.frames[r.number] = nil
	return r.takeFrame(r.number, own)
}

// takeJob reads the job, and loads its static tables.
func (r *slotRun) takeJob(ctx context.Context, id protocol.Run, in *enc.Reader) error {
	readChoices(in) // Step has followed them
	j, before, digests := readJob(in, r.worker.cfg.Logger)
	allotted := readAllotment(in, r.plan.Cluster.Slots)
	r.job = j
	if err := r.output.read(in, r.plan); err != nil {
		return err
	}
	if err := r.reserve(ctx, id, allotted); err != nil {
		return err
	}
	r.share.Begin(j, before)
	for i, digest := range digests {
		table, err := r.worker.table(ctx, i, digest)
		if err != nil {
			return err
		}
		r.job.Tables = append(r.job.Tables, table)
	}
	return nil
}

// read runs the source stage over the slot's ranges.
func (r *slotRun) read(ctx context.Context, in *enc.Reader) (reply stepReply, err error) {
	limit, indices := in.Varint(), readInts(in, len(r.job.Ranges))
	if err := in.Done(); err != nil {
		return reply, malformed(err)
	}
	var ranges []batch.Range
	for _, i := range indices {
		ranges = append(ranges, r.job.Ranges[i])
	}
	m := newMeter(r, limit, len(ranges))
	reply.Tasks, err = r.share.RunRanges(ctx, ranges, m.read)
	if cuts := m.exceeded(); cuts != nil {
		return stepReply{cuts: cuts}, err
	}
	for k, i := range indices {
		reply.Tasks[k].ID = compute.TaskID{N: i}
	}
	return reply, err
}

func (r *slotRun) compute(ctx context.Context, op byte, in *enc.Reader) (reply stepReply, err error) {
	req := readExchangeRequest(in, r.plan)
	if err := in.Err(); err != nil {
		return reply, malformed(err)
	}
	r.turn = req.turn
	switch op {
	case opServe:
		return reply, r.serve(ctx, req.Number)
	case opEmit:
		reply.Tasks, err = r.share.EmitClosed(ctx, req.Number, r.inputs[req.Number].closed)
		r.inputs[req.Number].closed = nil
	case opExchange:
		reply, err = r.exchangeShards(ctx, &req)
	default:
		err = malformed(fmt.Errorf("step %d", op))
	}
	for i := range reply.Tasks {
		reply.Tasks[i].ID = compute.TaskID{Stage: req.Number + 1, N: int(reply.Tasks[i].Partition.Number)}
	}
	return reply, err
}

// exchangeShards runs the slot's shards of an exchange, or its tasks of a lookup.
func (r *slotRun) exchangeShards(ctx context.Context, req *exchangeRequest) (reply stepReply, err error) {
	inbox := &r.inputs[req.Number]
	if r.plan.Exchanges[req.Number].IsLookup() {
		deltas := make([]*plan.Deltas, len(req.senders))
		for _, d := range inbox.deltas {
			n, _ := slices.BinarySearchFunc(req.senders, d.id, compute.TaskID.Compare)
			deltas[n] = d.Deltas
		}
		reply.ShareOutput, err = r.share.RunLookups(ctx, req.Number, deltas, inbox.found)
		return reply, err
	}
	deltas, err := r.takeDeltas(req.Number)
	if later := r.plan.Exchanges[req.Number].Previewed(); later != 0 && len(deltas) > 0 && err == nil {
		deltas, err = r.appendDeltas(deltas, later)
	}
	if err != nil {
		return reply, err
	}
	var closed [][]state.Write
	owns := func(shard int) bool { return r.slotOf(shard) == r.number }
	if reply.ShareOutput, closed, err = r.share.RunShards(ctx, req.Bounds, deltas, owns); err != nil {
		return reply, err
	}
	for _, rows := range closed {
		reply.closed += len(rows)
		r.sendClosed(req, rows)
	}
	return reply, nil
}

// serve looks up the keys that slots have asked for.
func (r *slotRun) serve(ctx context.Context, exchange int) error {
	inbox := &r.inputs[exchange]
	rows := r.share.Reader(r.plan.Exchanges[exchange].Kind.(*plan.Lookup).State)
	for slot, keys := range inbox.asked {
		for _, key := range keys {
			val, ok, err := rows.Get(ctx, key)
			switch err = cmp.Or(err, r.holdRow(key, val)); {
			case err != nil:
				return err
			case !ok:
			case slot == r.number:
				inbox.found.Set(key, val)
			default:
				r.frames[slot] = appendRow(r.frames[slot], sectionFound, exchange, key, val)
			}
		}
	}
	return nil
}

// DropWindows completes the write sets with the windows that the master has dropped.
func (r *slotRun) dropWindows(in *enc.Reader) error {
	for range in.Count(2) {
		name, starts := in.String(), readByteLists(in)
		r.share.DropWindows(name, starts)
	}
	return malformed(in.Done())
}

// route adds the deltas that tasks have for an exchange to the frames. Those of a lookup stay here.
func (r *slotRun) route(exchange int, tasks []compute.Task) error {
	var all []taskDeltas
	for _, t := range tasks {
		if d := t.Deltas.For(exchange); d != nil {
			all = append(all, taskDeltas{t.ID, d})
		}
	}
	if len(all) == 0 {
		return nil
	}
	e := r.plan.Exchanges[exchange]
	if e.IsLookup() {
		r.inputs[exchange].deltas = append(r.inputs[exchange].deltas, all...)
		r.fed[exchange*len(r.frames)+r.number] = true
		for _, d := range all {
			r.ask(exchange, d.Deltas)
		}
		return nil
	}
	if combine := e.Combiner(); combine != nil && len(all) > 1 {
		sum, err := addUp(all, combine)
		if err != nil {
			return err
		}
		all = []taskDeltas{{all[0].id, sum}}
	}
	for _, d := range all {
		r.sendDeltas(exchange, d.id, d.Deltas)
	}
	return nil
}

// addUp combines deltas into one for each of their few keys.
func addUp(all []taskDeltas, combine func(dst, a, b []byte) ([]byte, error)) (_ *plan.Deltas, err error) {
	var sums []state.Write
	for _, d := range all {
		for _, e := range d.InOrder() {
			key, delta := d.Key(&e), d.Value(&e)
			if i := slices.IndexFunc(sums, func(sum state.Write) bool { return bytes.Equal(sum.Key, key) }); i < 0 {
				sums = append(sums, state.Write{Key: key, Value: delta})
			} else if sums[i].Value, err = combine(nil, sums[i].Value, delta); err != nil {
				return nil, err
			}
		}
	}
	combined := new(plan.Deltas)
	combined.Reset(all[0].Shards())
	for _, sum := range sums {
		if err := combined.Add(sum.Key, sum.Value); err != nil {
			return nil, err
		}
	}
	return combined, nil
}

// ask sends each key of a lookup to the slot that holds its row, once.
func (r *slotRun) ask(exchange int, d *plan.Deltas) {
	inbox, home := &r.inputs[exchange], r.homes[r.plan.Exchanges[exchange].Kind.(*plan.Lookup).State]
	for key := range d.Keys() {
		if inbox.found.Has(key) {
			continue
		}
		inbox.found.Delete(key)
		if slot := r.slotOf(home(key)); slot == r.number {
			inbox.asked[slot] = append(inbox.asked[slot], key)
		} else {
			r.frames[slot] = appendRow(r.frames[slot], sectionAsked, exchange, key, nil)
		}
	}
}

func (r *slotRun) sendClosed(req *exchangeRequest, rows []state.Write) {
	inbox := &r.inputs[req.Number]
	if req.emitter == r.number {
		inbox.closed = append(inbox.closed, rows...)
		return
	}
	for _, row := range rows {
		r.frames[req.emitter] = appendRow(r.frames[req.emitter], sectionClosed, req.Number, row.Key, row.Value)
	}
}
