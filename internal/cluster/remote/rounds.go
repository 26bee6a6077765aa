package remote

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// The master runs a batch's exchanges in rounds. A round is one call, and costs a round trip through Kafka. It includes
// every exchange whose input is complete, and goes only to the slots that have some of that input. It also includes the
// exchanges whose remaining input is produced in the same round under the same key. Such input never leaves its slot,
// so each slot can continue without waiting for the others.
//
// The state stage still asks for the exchanges in the plan's order, so their tasks keep that order.

// progress is how far one exchange of a run has come.
type progress struct {
	op       byte // what the next round does for it; 0 while it waits, and once it has finished
	finished bool
	slots    []bool // whether each slot has work; nil if none has
	request  exchangeRequest
	out      stepReply // the combined replies of all slots

	questions *spill.SortBuffer // for a plan.Call: its keys, each tagged with the slot that needs the answer
}

func (p *progress) add(slot, slots int) {
	if p.slots == nil {
		p.slots = make([]bool, slots)
	}
	p.slots[slot] = true
}

// involves reports whether a slot takes part in the exchange's next round.
func (p *progress) involves(slot int) bool {
	return p.op == opServe || p.op == opExchange && p.slots[slot] || p.op == opEmit && slot == p.request.emitter
}

// RunExchange implements compute.Runner.
func (r *jobRun) RunExchange(ctx context.Context, step *compute.Step) ([]compute.Task, error) {
	x := &r.exchanges[step.Number]
	for !x.finished {
		r.schedule(step)
		if x.finished {
			break
		}
		if err := r.answerCalls(ctx, step.Job); err != nil {
			return nil, err
		}
		if err := r.round(ctx); err != nil {
			return nil, err
		}
	}
	if x.slots != nil {
		r.master.program.AddChanges(step, x.out.ShareOutput)
	}
	sorting.Sort(x.out.Tasks, inTaskOrder)
	return x.out.Tasks, nil
}

// schedule adds the exchanges that can run to the next round, and finishes those that have nothing to do.
func (r *jobRun) schedule(current *compute.Step) {
	pl := r.master.plan
	slots := pl.Cluster.Slots
	for i, e := range pl.Exchanges {
		x := &r.exchanges[i]
		if x.finished || x.op != opNone {
			continue
		}
		running, ready := r.waitsFor(i)
		if !ready {
			continue
		}
		step := r.master.program.StepAhead(current, i, r.tasks)
		total := -1 // if the exchange has a single key, the slot that owns it
		if e.Total != nil {
			total = state.ShardOf(e.Total.Key, r.master.program.Shards) % slots
		}
		for slot := range slots {
			mayHaveTimers := step.TimersDue && (total < 0 || slot == total)
			runsOnSlot := func(p *progress) bool { return p.slots[slot] }
			if len(step.Closing) > 0 || mayHaveTimers || slices.ContainsFunc(running, runsOnSlot) {
				x.add(slot, slots)
			}
		}
		x.finished = x.slots == nil
		if x.finished {
			continue
		}
		x.op, x.out.Wake = opExchange, compute.Never
		x.request = exchangeRequest{Bounds: step.Bounds, emitter: int(uint64(step.Job.Txid) % uint64(slots))}
		if e.IsLookup() {
			x.op, x.request.senders = opServe, r.sendersOf(i)
		}
	}
}

// waitsFor reports whether exchange i can run in the next round. running lists the upstream exchanges that run in that
// same round.
func (r *jobRun) waitsFor(i int) (running []*progress, ready bool) {
	e := r.master.plan.Exchanges[i]
	if e.Upstream == nil {
		return nil, !slices.ContainsFunc(r.exchanges[:i], func(p progress) bool { return !p.finished })
	}
	// Which windows close depends on the deltas of all slots.
	continues := e.OwnState() == nil || e.OwnState().Emit&plan.EmitCloses == 0
	for _, from := range e.Upstream.Exchanges {
		switch p := &r.exchanges[from]; {
		case p.finished:
		case continues && p.op == opExchange && len(p.request.Closing) == 0 && slices.Contains(e.Upstream.SameKey, from):
			running = append(running, p)
		default:
			return nil, false
		}
	}
	return running, true
}

// sendersOf returns the tasks that have deltas for an exchange, in task order.
func (r *jobRun) sendersOf(exchange int) (ids []compute.TaskID) {
	for _, t := range r.tasks {
		if t.Feeds[exchange].Deltas > 0 {
			ids = append(ids, t.ID)
		}
	}
	sorting.Sort(ids, compute.TaskID.Compare)
	return ids
}

// round runs the exchanges that are scheduled.
func (r *jobRun) round(ctx context.Context) error {
	requests, last := make([][]byte, r.master.plan.Cluster.Slots), true
	for i := range r.exchanges {
		x := &r.exchanges[i]
		last = last && (x.finished || x.op == opExchange)
		if x.op == opNone {
			continue
		}
		request := x.request.append(x.op)
		for slot := range requests {
			if x.involves(slot) {
				requests[slot] = append(requests[slot], request...)
			}
		}
	}
	// A small batch can be prepared in its last round, which saves a round trip. That requires a plan without windows,
	// because only then does the master add nothing to the write sets.
	kind := protocol.Compute
	if r.small && last && len(r.master.program.Windowed)+len(r.bySlots) == 0 {
		kind, r.prepared = protocol.Prepare, true
		for slot := range requests {
			if requests[slot] == nil {
				requests[slot] = appendDrops([]byte{opPrepare}, nil)
			}
		}
	}
	bodies, err := r.call(ctx, kind, requests)
	for slot := 0; slot < len(bodies) && err == nil; slot++ {
		err = r.takeReplies(slot, bodies[slot])
	}
	for i := range r.exchanges {
		switch x := &r.exchanges[i]; {
		case x.op == opServe:
			x.op = opExchange
		case x.op == opExchange && x.out.closed > 0:
			x.op = opEmit
		case x.op != opNone:
			x.op, x.finished = opNone, true
		}
	}
	return err
}

// takeReplies reads a slot's reply for each exchange that it has taken part in.
func (r *jobRun) takeReplies(slot int, body *spill.Blocks) error {
	defer body.Discard()
	in := &messageReader{blocks: body}
	for i := range r.exchanges {
		x := &r.exchanges[i]
		if !x.involves(slot) {
			continue
		}
		reply, err := r.readReply(slot, in)
		if err != nil {
			return err
		}
		for _, to := range reply.fed {
			if p := &r.exchanges[to.exchange]; p.finished || p.op != opNone && (to.exchange <= i || to.slot != slot || !p.involves(slot)) {
				all := r.master.plan.Exchanges
				return malformed(phrase.Errorf("%s has not waited for the deltas of %s", phrase.Exchange(all[to.exchange].Name), all[i].Name))
			}
		}
		if x.op != opExchange {
			reply.Wake = compute.Never
		}
		x.out.add(reply)
		r.noteOutput(reply)
	}
	return nil
}

// noteOutput notes the tasks of a reply, and the slots that they have given work.
func (r *jobRun) noteOutput(reply stepReply) {
	r.tasks = append(r.tasks, reply.Tasks...)
	for _, to := range reply.fed {
		r.exchanges[to.exchange].add(to.slot, r.master.plan.Cluster.Slots)
	}
}
