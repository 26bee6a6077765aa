package exec

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/state"
)

// slotRun is one slot's part of one run. Its steps execute one after the other.
type slotRun struct {
	*Slot
	job    *job
	before *times
	out    stateOutput

	generation int // of the worker's buffers, when the run began

	tasks    []task         // that ran here
	received []*plan.Deltas // from other slots
	inputs   []exchangeInbox
	closed   []state.Write // the rows of closing windows that this slot is to emit
	frames   [][]byte      // of the current step, by slot
}

// exchangeInbox is what a slot has for an exchange that has not run yet.
type exchangeInbox struct {
	deltas []taskDeltas
	// For a lookup: the keys that each slot has asked this one for, and the rows that this slot has asked for. The value of
	// a row that is absent, or has not arrived yet, is nil.
	asked [][][]byte
	found rowWriter
}

type taskDeltas struct {
	id taskID
	*plan.Deltas
}

func newSlotRun(s *Slot) *slotRun {
	r := &slotRun{Slot: s, inputs: make([]exchangeInbox, len(s.plan.Exchanges)), generation: s.worker.buffers.generation()}
	r.out.writes = writes{overlays: overlays{}, summed: true}
	for i, e := range s.plan.Exchanges {
		if e.InOrder {
			r.inputs[i].asked, r.inputs[i].found = make([][][]byte, s.plan.Cluster.Slots), newRowWriter(s.shards)
		}
	}
	return r
}

func (r *slotRun) slotOf(shard int) int { return shard % r.plan.Cluster.Slots }

// execute takes the frames that a call has waited for, then runs its step.
func (r *slotRun) execute(ctx context.Context, x protocol.Execute, prior past) (_ []byte, frames [][]byte, err error) {
	for i, frame := range x.Frames {
		if err := r.takeFrame(x.Call.Needs[i].From, frame); err != nil {
			return nil, nil, malformed(err)
		}
	}
	r.frames = make([][]byte, r.plan.Cluster.Slots)
	in := enc.NewReader(x.Call.Body)
	op := in.Byte()
	if op == opJob {
		if err := r.takeJob(ctx, in); err != nil {
			return nil, nil, err
		}
		op = in.Byte()
	}
	prior.times = r.before
	var reply stepReply
	switch op {
	case opRead:
		reply, err = r.read(ctx, in)
	case opPrepare:
		err = r.dropWindows(in)
	default:
		reply, err = r.compute(ctx, op, in, prior)
	}
	if err != nil {
		return nil, nil, err
	}
	if x.Call.Kind == protocol.Prepare {
		slices.SortFunc(r.out.sets, func(a, b *state.WriteSet) int { return strings.Compare(a.State, b.State) })
	}
	for i := range reply.tasks {
		r.route(&reply.tasks[i])
	}
	r.tasks = append(r.tasks, reply.tasks...)
	frames, r.frames = r.frames, nil
	return reply.append(nil), frames, nil
}

// takeJob reads the job, and loads its static tables.
func (r *slotRun) takeJob(ctx context.Context, in *enc.Reader) error {
	var digests []uint64
	if r.job, r.before, digests = readJob(in); in.Err() != nil {
		return malformed(in.Err())
	}
	if r.job.peeks != nil {
		r.job.peeks.log = r.log
	}
	for i, digest := range digests {
		table, err := r.worker.table(ctx, i, digest)
		if err != nil {
			return err
		}
		r.job.tables = append(r.job.tables, table)
	}
	return nil
}

// read runs the source stage over the slot's ranges.
func (r *slotRun) read(ctx context.Context, in *enc.Reader) (reply stepReply, err error) {
	indices := readInts(in, len(r.job.Ranges))
	if err := in.Done(); err != nil {
		return reply, malformed(err)
	}
	var ranges []batch.Range
	for _, i := range indices {
		ranges = append(ranges, r.job.Ranges[i])
	}
	reply.tasks, err = r.runSources(ctx, r.job, ranges, r.before)
	for k, i := range indices {
		reply.tasks[k].id = taskID{0, i}
	}
	return reply, err
}

func (r *slotRun) compute(ctx context.Context, op byte, in *enc.Reader, prior past) (reply stepReply, err error) {
	req := readExchangeRequest(in, r.program)
	if err := in.Done(); err != nil {
		return reply, malformed(err)
	}
	input := &shardInput{job: r.job, exchange: r.plan.Exchanges[req.exchange], times: r.before}
	input.visible = append([]overlays{r.out.overlays}, prior.overlays...)
	switch op {
	case opServe:
		return reply, r.serve(ctx, req.exchange, input.visible)
	case opEmit:
		reply.tasks, err = r.emit(ctx, input)
	case opExchange:
		reply, err = r.exchangeShards(ctx, &req, input, prior)
	default:
		err = malformed(fmt.Errorf("step %d", op))
	}
	for i := range reply.tasks {
		reply.tasks[i].id = taskID{req.exchange + 1, int(reply.tasks[i].Partition.Number)}
	}
	return reply, err
}

// exchangeShards runs the slot's shards of an exchange, or its tasks of a lookup.
func (r *slotRun) exchangeShards(
	ctx context.Context, req *exchangeRequest, in *shardInput, prior past,
) (reply stepReply, err error) {
	e, inbox := in.exchange, &r.inputs[req.exchange]
	in.closing, in.closingSpans, in.now, in.horizon = req.closing, req.spans, req.now, req.horizon
	if e.Operator != nil {
		name := e.State.Schema.Name
		if in.due, r.out.wakes[name], err = r.dueTimers(ctx, prior, name, in.now); err != nil {
			return reply, err
		}
	}
	release, err := r.openViews(in, prior)
	if err != nil {
		return reply, err
	}
	defer release()
	slices.SortFunc(inbox.deltas, func(a, b taskDeltas) int { return a.id.compare(b.id) })
	var shards []shardOutput
	if e.InOrder {
		in.deltas = make([]*plan.Deltas, len(req.senders))
		for _, d := range inbox.deltas {
			n, _ := slices.BinarySearchFunc(req.senders, d.id, taskID.compare)
			in.deltas[n], shards = d.Deltas, append(shards, shardOutput{shard: n})
		}
		in.visible = []overlays{{e.Reads: &overlay{shards: inbox.found.sorted()}}}
	} else {
		for _, d := range inbox.deltas {
			in.deltas = append(in.deltas, d.Deltas)
		}
		shards = slices.DeleteFunc(in.busyShards(r.shards), func(s shardOutput) bool { return r.slotOf(s.shard) != r.number })
	}
	if len(shards) > 0 {
		err = r.runShards(ctx, in, shards)
	}
	for k := range shards {
		r.job.peeks.show(shards[k].peeked)
	}
	if err != nil {
		return reply, err
	}
	for k := range shards {
		reply.closed += len(shards[k].closed)
		r.sendClosed(req.emitter, shards[k].closed)
	}
	reply.tasks = r.out.collect(e, shards, r.shards)
	reply.changes = r.changesOf(e)
	if e.Operator != nil {
		reply.wake = r.out.wakes[e.State.Schema.Name]
	}
	return reply, nil
}

// changesOf describes what an exchange has just written, and adds its timers to the write sets.
func (r *slotRun) changesOf(e *plan.Exchange) (all []slotChange) {
	add := func(set *state.WriteSet, windowed bool) {
		if set == nil {
			return
		}
		c := slotChange{set: &state.WriteSet{State: set.State, Writes: set.Writes, Digest: set.Digest}}
		if windowed {
			c.starts = slices.Sorted(maps.Keys(startsOf(set)))
		}
		if r.shipsRows(set.State) {
			c.set.Shards, c.expired = slices.Clone(set.Shards), slices.Sorted(maps.Keys(r.out.expired[set.State]))
		}
		all = append(all, c)
	}
	for _, st := range statesOf(e) {
		add(r.out.setOf(st.Schema.Name), st.Schema.Window != nil)
	}
	if timers := r.out.timers.writeSet(TimersState, true); timers != nil {
		add(timers, false)
		r.out.include(timers)
	}
	r.out.timers = nil
	return all
}

// emit runs the next stage over the rows of closing windows from all slots.
func (r *slotRun) emit(ctx context.Context, in *shardInput) (tasks []task, _ error) {
	shards, err := r.emitClosed(ctx, in, []shardOutput{{closed: r.closed}})
	r.closed = nil
	for k := range shards {
		r.job.peeks.show(shards[k].peeked)
		tasks = append(tasks, shards[k].next)
	}
	if err != nil {
		return nil, err
	}
	return tasks, nil
}

// serve looks up the keys that slots have asked for.
func (r *slotRun) serve(ctx context.Context, exchange int, visible []overlays) error {
	inbox := &r.inputs[exchange]
	rows := r.readers(visible)(r.plan.Exchanges[exchange].Reads)
	for slot, keys := range inbox.asked {
		for _, key := range keys {
			switch val, ok, err := rows.Get(ctx, key); {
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

// dropWindows completes the write sets with the windows that the master has dropped.
func (r *slotRun) dropWindows(in *enc.Reader) error {
	for range in.Count(2) {
		name, starts := in.String(), readByteLists(in)
		kept := slices.ContainsFunc(r.windowed, func(st *plan.State) bool { return st.Schema.Name == name && hasOverlays(st) })
		r.out.dropWindows(name, starts, kept, r.shards)
	}
	return malformed(in.Done())
}

// route keeps a task's deltas for this slot, adds those for other slots to the frames, and describes them for the master.
func (r *slotRun) route(t *task) {
	t.feeds = make([]deltaSummary, len(r.plan.Exchanges))
	for i, d := range t.Deltas {
		e, inbox := r.plan.Exchanges[i], &r.inputs[i]
		if t.feeds[i].deltas, t.feeds[i].bytes = d.Len(), d.Bytes(); d.Len() == 0 {
			continue
		}
		inbox.deltas = append(inbox.deltas, taskDeltas{t.id, d})
		if emitsCloses(e) {
			t.feeds[i].starts = slices.Sorted(maps.Keys(startsIn(e.State.Schema.Name, []*plan.Deltas{d})))
		}
		if e.InOrder {
			r.ask(i, d)
			continue
		}
		for slot := range r.frames {
			if slot != r.number {
				r.frames[slot] = appendShards(r.frames[slot], i, taskDeltas{t.id, d}, slot, len(r.frames))
			}
		}
	}
}

// ask sends each key of a lookup to the slot that holds its row, once.
func (r *slotRun) ask(exchange int, d *plan.Deltas) {
	inbox, home := &r.inputs[exchange], r.worker.homes[r.plan.Exchanges[exchange].Reads]
	for key := range d.Keys() {
		if _, asked := inbox.found[state.ShardOf(key, r.shards)][string(key)]; asked {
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

func (r *slotRun) sendClosed(emitter int, rows []state.Write) {
	if emitter == r.number {
		r.closed = append(r.closed, rows...)
		return
	}
	for _, row := range rows {
		r.frames[emitter] = appendRow(r.frames[emitter], sectionClosed, 0, row.Key, row.Value)
	}
}
