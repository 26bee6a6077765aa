package exec

import (
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/state"
)

// This file holds the master's side of the stages of a cluster. slot_stages.go holds the other side.

// taskID is the position of a task in task order.
type taskID struct {
	stage int // 0 for the source stage, otherwise one more than the index of the exchange
	n     int // the index of the range, or the shard
}

func (a taskID) compare(b taskID) int {
	return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.n, b.n))
}

// deltaSummary describes the deltas that a task in another process has for one exchange.
type deltaSummary struct {
	deltas int
	bytes  int64
	starts []string // of their windows, if the exchange emits closing windows
}

// readRemotely is runSources on the slots.
func (s *stages) readRemotely(ctx context.Context, j *job, before *times) ([]task, error) {
	run := j.jobRun()
	run.job, run.small = appendJob([]byte{opJob}, j, before), run.commits && s.IsSmall(j.Batch)
	requests := make([][]byte, s.plan.Cluster.Slots)
	for slot, ranges := range s.rangesBySlot(j) {
		if ranges != nil {
			requests[slot] = appendInts([]byte{opRead}, ranges)
		}
	}
	bodies, err := j.call(ctx, protocol.Read, requests)
	if err != nil {
		return nil, err
	}
	all, err := s.combine(bodies, nil)
	if err != nil {
		return nil, err
	}
	for _, t := range all.tasks {
		if err := j.record.checkInput(t.Partition, t.Input); err != nil {
			return nil, err
		}
	}
	s.remote.heavy.Store(s.isHeavy(all.tasks))
	return all.tasks, nil
}

// rangesBySlot returns the indices of the ranges that each slot reads.
func (s *stages) rangesBySlot(j *job) [][]int {
	if c, ok := s.cfg.Cluster.(Colocated); ok && j.jobRun().small {
		if slot, ok := c.LocalSlot(); ok {
			assigned := make([][]int, s.plan.Cluster.Slots)
			for i := range j.Ranges {
				assigned[slot] = append(assigned[slot], i)
			}
			return assigned
		}
	}
	return assignRanges(j.Ranges, s.cfg.Cluster.Owners())
}

// assignRanges returns the indices of the ranges that each slot reads, in order. It evens out the offsets of the
// workers, longest range first. No result depends on it.
func assignRanges(ranges []batch.Range, owners []string) [][]int {
	size := func(i int) int64 { return ranges[i].End - ranges[i].Start }
	order := make([]int, len(ranges))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(size(b), size(a)) })
	assigned, ofSlot, ofWorker := make([][]int, len(owners)), make([]int64, len(owners)), map[string]int64{}
	for _, i := range order {
		best := 0
		for slot, worker := range owners {
			if cmp.Or(cmp.Compare(ofWorker[worker], ofWorker[owners[best]]), cmp.Compare(ofSlot[slot], ofSlot[best])) < 0 {
				best = slot
			}
		}
		assigned[best] = append(assigned[best], i)
		ofSlot[best] += size(i)
		ofWorker[owners[best]] += size(i)
	}
	for _, indices := range assigned {
		slices.Sort(indices)
	}
	return assigned
}

// exchangeRemotely is runExchange on the slots.
func (s *stages) exchangeRemotely(ctx context.Context, j *job, prior past, i int, out *stateOutput) ([]task, error) {
	e := s.plan.Exchanges[i]
	req, starts := exchangeRequest{exchange: i}, map[string]struct{}{}
	for _, t := range out.tasks {
		if t.feeds[i].deltas > 0 {
			req.senders = append(req.senders, t.id)
		}
		for _, start := range t.feeds[i].starts {
			starts[start] = struct{}{}
		}
	}
	busy := len(req.senders) > 0
	if st := e.State; emitsCloses(e) {
		req.closing = closingWindows(st, j.clockOf(st, prior.times), prior.windows[st.Schema.Name], starts)
		req.spans = closingSpans(req.closing, prior.windows[st.Schema.Name])
		req.emitter = int(uint64(j.Txid) % uint64(s.plan.Cluster.Slots))
		busy = busy || len(req.closing) > 0
	}
	if e.Operator != nil {
		req.now = j.clockOf(e.State, prior.times)
		req.horizon = runHorizon(j, req.now, j.clockOf(e.State, out.times))
		wake, known := prior.wakes[e.State.Schema.Name]
		out.wakes[e.State.Schema.Name] = wake
		busy = busy || !known || wake <= req.now
	}
	if !busy {
		return nil, nil
	}
	if e.InOrder {
		if _, err := s.callAll(ctx, j, protocol.Compute, req.append(opServe)); err != nil {
			return nil, err
		}
	} else {
		req.senders = nil // only the tasks of a lookup are numbered by their senders
	}
	// Without windows, the master adds nothing to the write sets.
	kind, run := protocol.Compute, j.jobRun()
	if run.small && i == len(s.plan.Exchanges)-1 && len(s.windowed) == 0 {
		kind, run.prepared = protocol.Prepare, true
	}
	bodies, err := s.callAll(ctx, j, kind, req.append(opExchange))
	if err != nil {
		return nil, err
	}
	all, err := s.combine(bodies, out)
	if err != nil {
		return nil, err
	}
	if e.Operator != nil {
		out.wakes[e.State.Schema.Name] = all.wake
	}
	if all.closed == 0 {
		return all.tasks, nil
	}
	requests := make([][]byte, s.plan.Cluster.Slots)
	requests[req.emitter] = req.append(opEmit)
	if bodies, err = j.call(ctx, protocol.Compute, requests); err != nil {
		return nil, err
	}
	emitted, err := s.combine(bodies, out)
	return append(all.tasks, emitted.tasks...), err
}

// combine decodes the replies to one step, adds their changes to out, and returns their tasks in task order.
func (s *stages) combine(bodies [][]byte, out *stateOutput) (stepReply, error) {
	all := stepReply{wake: never}
	for _, body := range bodies {
		if body == nil {
			continue
		}
		r, err := s.decodeReply(body)
		if err != nil {
			return all, err
		}
		all.tasks, all.wake, all.closed = append(all.tasks, r.tasks...), min(all.wake, r.wake), all.closed+r.closed
		for _, c := range r.changes {
			out.addChange(c, s.shards)
		}
	}
	slices.SortFunc(all.tasks, func(a, b task) int { return a.id.compare(b.id) })
	return all, nil
}

// slotChange is what one slot has written to one state in one step.
type slotChange struct {
	// set has Shards only if the master needs the rows: see shipsRows.
	set     *state.WriteSet
	starts  []string // of the windows that it writes to
	expired []string // see writes.expired; only with the rows
}

// shipsRows reports whether the master needs the rows that slots write to a state, to deliver them or to keep them.
func (p *program) shipsRows(name string) bool {
	return p.plan.Ledger.Changes ||
		slices.ContainsFunc(p.plan.Outside, func(o *plan.Outside) bool { return o.Schema.Name == name })
}

func (w *writes) addChange(c slotChange, shards int) {
	name := c.set.State
	if c.set.Shards == nil {
		c.set.Shards = make([][]state.Write, shards)
	}
	w.include(c.set)
	for _, key := range c.expired {
		w.expire(name, []byte(key))
	}
	for _, start := range c.starts {
		if w.starts == nil {
			w.starts = map[string][]string{}
		}
		w.starts[name] = append(w.starts[name], start)
	}
}
