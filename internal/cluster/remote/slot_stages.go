package remote

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// slotRun is one slot's part of one run. Its steps execute one after the other.
type slotRun struct {
	*Slot
	variant
	job   *compute.Job
	share *compute.Share
	space *spill.Space // the run's spill space, which its job also uses
	// Once the run is prepared: its write sets, and the timer hints that it leaves.
	sets   []*state.WriteSet
	leaves compute.Wakes

	generation int // the generation of the worker's buffers, when the run began

	tasks    []compute.Task // the tasks that ran on this slot
	received []*plan.Deltas // the deltas that the exchanges have taken
	inputs   []exchangeInbox
	rows     []*spill.SortBuffer // all sort buffers of the inputs
	output   slotOutput

	// These belong to the current call.
	outgoing []messageWriter // the frame for each slot, while it is built
	frames   []*spill.Blocks // the finished frames
	fed      []bool          // by exchange and slot: the current step has sent deltas there
}

// exchangeInbox is what a slot has for an exchange that has not finished yet. See slotRun.rowsIn for its buffers.
type exchangeInbox struct {
	sections []section
	closed   *spill.SortBuffer // the rows of closing windows that this slot is to emit

	// For a lookup:
	deltas []taskDeltas      // the deltas of this slot's tasks
	asked  *spill.SortBuffer // the keys that this slot is asked for, by the slot that asks
	found  *spill.SortBuffer // the rows that this slot has asked for, by shard
}

type taskDeltas struct {
	id compute.TaskID
	*plan.Deltas
}

func newSlotRun(s *Slot, id protocol.Run) *slotRun {
	r := &slotRun{Slot: s, variant: s.current, share: s.current.stages.NewShare(), generation: s.worker.buffers.Generation()}
	r.inputs, r.fed = make([]exchangeInbox, len(r.plan.Exchanges)), make([]bool, len(r.plan.Exchanges)*r.plan.Cluster.Slots)
	r.space = s.worker.memory.NewSpaceIn(id)
	r.outgoing = slices.Repeat([]messageWriter{{space: r.space}}, r.plan.Cluster.Slots)
	return r
}

func (r *slotRun) slotOf(shard int) int { return shard % r.plan.Cluster.Slots }

// execute takes the frames that a call has waited for, then runs its steps.
func (r *slotRun) execute(ctx context.Context, x protocol.Execute) (_ *spill.Blocks, frames []*spill.Blocks, err error) {
	r.frames = make([]*spill.Blocks, r.plan.Cluster.Slots)
	in := enc.NewReader(x.Call.Body)
	op := in.Byte()
	if op == opJob {
		if err := r.takeJob(ctx, in); err != nil {
			return nil, nil, err
		}
		op = in.Byte()
	}
	if err := r.move(ctx, func() error { return r.takeFrames(x) }); err != nil {
		return nil, nil, err
	}
	body := messageWriter{space: r.space}
	for ; ; op = in.Byte() {
		var reply stepReply
		switch op {
		case opRead:
			reply, err = r.read(ctx, in)
		case opSendOutput:
			r.sendOutput()
		case opAnswers:
			err = r.move(ctx, func() error { return r.takeAnswers(in) })
		case opPrepare:
			err = r.dropWindows(in)
		default:
			reply, err = r.compute(ctx, op, in)
		}
		if err == nil {
			err = r.move(ctx, func() error { return r.finishStep(&reply, &body) })
		}
		if err != nil {
			return nil, nil, err
		}
		if len(in.Rest()) == 0 {
			break
		}
	}
	if x.Call.Kind.Prepares() {
		r.sets, r.leaves = r.share.Finish()
	}
	if x.Call.Kind == protocol.Offer {
		refused, err := r.offer(ctx)
		return spill.BlocksOf(refused), nil, err
	}
	frames, r.frames = r.frames, nil
	for slot := range frames {
		if frame := r.outgoing[slot].take(); frame != nil {
			frames[slot] = frame
		}
	}
	return body.take(), frames, nil
}

// finishStep routes the output of a step's tasks, and adds its reply to the body. Output for this slot goes straight to
// its inboxes, so that the next step of the same call can use it.
func (r *slotRun) finishStep(reply *stepReply, body *messageWriter) error {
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
	if err := r.takeFrame(r.number, r.outgoing[r.number].take()); err != nil {
		return err
	}
	if err := reply.write(body); err != nil {
		return err
	}
	r.writeQuestions(body, reply.Tasks)
	return nil
}

// takeJob reads the job, and loads its static tables.
func (r *slotRun) takeJob(ctx context.Context, in *enc.Reader) error {
	readChoices(in) // skip them: Step has already applied them
	j, before, digests := readJob(in, r.worker.cfg.Logger)
	j.Space = r.space
	r.job = j
	if err := r.output.read(in, r.plan); err != nil {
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
	switch op {
	case opServe:
		return reply, r.move(ctx, func() error { return r.serve(ctx, req.Number) })
	case opEmit:
		rows := r.rowsIn(&r.inputs[req.Number].closed)
		reply.Tasks, err = r.share.EmitClosed(ctx, req.Number, rows)
		rows.Discard()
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
	if r.plan.Exchanges[req.Number].IsLookup() {
		reply.ShareOutput, err = r.lookUp(ctx, req)
		return reply, err
	}
	var deltas []*plan.Deltas
	err = r.move(ctx, func() (err error) {
		deltas, err = r.takeDeltas(req.Number)
		return err
	})
	if err != nil {
		return reply, err
	}
	owns := func(shard int) bool { return r.slotOf(shard) == r.number }
	out, closed, err := r.share.RunShards(ctx, req.Bounds, deltas, owns)
	reply.ShareOutput = out
	if err != nil || closed == nil {
		return reply, err
	}
	err = r.move(ctx, func() (err error) {
		reply.closed, err = r.sendClosed(req, closed)
		return err
	})
	return reply, err
}

// sendClosed sends the rows of closing windows to the slot that emits them, and returns their number.
func (r *slotRun) sendClosed(req *exchangeRequest, shards []iter.Seq2[[]state.Write, error]) (n int, _ error) {
	for _, pieces := range shards {
		for rows, err := range pieces {
			if err != nil {
				return 0, err
			}
			for _, row := range rows {
				r.sendRow(req.emitter, sectionClosed, req.Number, row.Key, row.Value)
			}
			n += len(rows)
		}
	}
	return n, nil
}

// dropWindows completes the write sets with the windows that the master has dropped.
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
		if e.Call() == nil {
			r.ask(exchange, tasks)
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
		eachDelta(d.Deltas, func(_ int, key, delta []byte) {
			if i := slices.IndexFunc(sums, func(sum state.Write) bool { return bytes.Equal(sum.Key, key) }); i < 0 {
				sums = append(sums, state.Write{Key: bytes.Clone(key), Value: bytes.Clone(delta)})
			} else if err == nil {
				sums[i].Value, err = combine(nil, sums[i].Value, delta)
			}
		})
		if err != nil {
			return nil, err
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
