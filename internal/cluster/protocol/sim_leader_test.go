package protocol_test

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

const mostPending = 4

// leader runs a Master under the real coordinator.
type leader struct {
	term
	epoch     batch.Epoch
	protocol  *protocol.Master // nil until the ledger has been read
	machine   *coordinator.Machine
	timer     time.Time
	placement protocol.Placement
	committed entry
	planned   span
	flights   []*flight // in txid order

	placing, doubting, finished bool
}

// flight is a batch in flight. Its entry holds the oracle's result.
type flight struct {
	entry
	previous protocol.Ref
	digest   uint64       // of the oracle's write set
	run      protocol.Run // the one that may commit
	current  protocol.Run // that one, or a second computation
	steps    int
	last     bool           // the current step is the last
	digests  map[int]uint64 // by slot
}

func newLeader(t term) *leader {
	l := &leader{term: t}
	l.claim(l.in, &l.ledger.fence, func(epoch batch.Epoch) {
		l.epoch = epoch
		if l.ledger.epoch != epoch {
			l.resign()
			return
		}
		l.placement, l.committed = l.ledger.placement, l.ledger.last()
		l.protocol = protocol.NewMaster(epoch, l.job.slots, l.committed.Ref, l.placement)
		l.openMail(epoch, l.protocol.NeedsRun, l.protocol.Fail)
		l.listen(l.role, l.in, func(e protocol.Envelope) {
			l.mail.receive(e, l.protocol.Receive)
			l.checkReported()
			l.supervise()
			l.act()
		})
		var err error
		l.machine, err = coordinator.New(coordinator.Config{
			MaxPending: 1 + l.rng.IntN(mostPending), MaxCommit: l.rng.IntN(3),
			Retry: coordinator.Retry{Min: ms, Max: 20 * ms},
			// Half of the masters have no timeout, which would hide a run that is stuck.
			Timeout: time.Duration(l.rng.IntN(2)) * 60 * ms,
		})
		require(err == nil, "%v", err)
		l.step(coordinator.Start{Txid: l.committed.Txid, Epoch: epoch})
		l.every(probeInterval, l.protocol.Probe)
		l.every(3*recordInterval, func() { l.step(coordinator.DataReady{}) })
	})
	return l
}

func (l *leader) every(d time.Duration, do func()) {
	l.after(d, l.in, func() {
		do()
		l.act()
		l.every(d, do)
	})
}

func (l *leader) broken() {
	if l.protocol != nil {
		l.protocol.Break(errLost)
		l.act()
	}
}

// supervise reacts to the slots' reports.
func (l *leader) supervise() {
	if l.doubting || l.placing {
		return
	}
	if err := l.protocol.Conflict(); err != nil && !l.faults.unaware {
		l.doubting = true
		l.confirm(&l.ledger.fence, l.epoch, err)
		return
	}
	p := l.placement
	if p.Generation == 0 {
		p.Generation, l.placing = l.protocol.NextGeneration()
	} else if !p.Seeded {
		p.Seeded, l.placing = true, l.protocol.AllPlaced()
	} else if txid := l.committed.Txid; p.Delivered < txid && l.protocol.Delivered(txid) && l.chance(0.1) {
		l.note("settled")
		p.Delivered, l.placing = txid, true
	}
	if !l.placing {
		return
	}
	l.write(l.in, &l.ledger.fence, l.epoch, func() { l.ledger.place(p) }, func(err error) {
		if err != nil {
			l.resign()
			return
		}
		l.placement, l.placing = p, false
		l.protocol.Place(p)
		l.act()
	})
}

func (l *leader) act() {
	if l.placement.Seeded && !l.finished && l.committed.to == l.input(inputLength) {
		l.finished = true
		l.protocol.Finish()
	}
	out := l.protocol.Take()
	for _, e := range out.Send {
		if !l.proceed() {
			return
		}
		l.send(l.worker, e)
	}
	for _, done := range out.Done {
		l.soon(l.in, func() {
			if i := slices.IndexFunc(l.flights, func(f *flight) bool { return f.current == done.Run }); i >= 0 {
				l.completed(l.flights[i], done)
				l.act()
			}
		})
	}
}

var origin = time.Unix(1e9, 0)

func (l *leader) answer(e coordinator.Event) { l.soon(l.in, func() { l.step(e) }) }

func (l *leader) step(e coordinator.Event) {
	for _, a := range l.machine.Step(origin.Add(l.now), e) {
		switch a := a.(type) {
		case coordinator.Begin:
			from := l.newest().to
			l.planned = span{from, min(l.input(l.now), from+1+l.rng.IntN(int(4*l.job.keys))), l.rng.Uint64()}
			id := coordinator.ID{Txid: a.Batch.Txid, Attempt: a.Batch.Attempt}
			l.answer(coordinator.Planned{ID: id, Plan: a.Plan, OK: l.planned.to > from})
		case coordinator.Process:
			before := l.newest()
			writes := l.job.sequential(before.state, l.planned)
			f := &flight{
				entry: entry{protocol.Ref(a.ID), l.planned, before.state.with(writes)}, previous: before.Ref,
				digest: writes.digest(),
			}
			l.flights = append(l.flights, f)
			f.run = l.begin(f)
		case coordinator.Commit:
			l.commit(slices.Clone(l.flights[:len(a.Batches)]))
		case coordinator.Success:
			l.protocol.Commit(l.flights[0].run)
			l.mail.release(l.flights[0].run)
			l.committed, l.flights = l.flights[0].entry, l.flights[1:]
		case coordinator.Abort:
			l.abort(a)
		case coordinator.Reopen:
			l.reopen(a)
		case coordinator.SetTimer:
			l.timer = a.At
			if !a.At.IsZero() {
				l.after(a.At.Sub(origin)-l.now, l.in, func() {
					if l.timer.Equal(a.At) {
						l.step(coordinator.Tick{})
					}
				})
			}
		case coordinator.Record, coordinator.Stopped:
			require(false, "the coordinator asks for %#v", a)
		}
	}
	l.act()
}

func (l *leader) newest() entry {
	if n := len(l.flights); n > 0 {
		return l.flights[n-1].entry
	}
	return l.committed
}

// begin starts a run of a batch, in which random slots read the records.
func (l *leader) begin(f *flight) protocol.Run {
	f.current, f.steps, f.last, f.digests = l.protocol.Begin(f.Ref, f.previous), 1, false, map[int]uint64{}
	bodies := make([][]byte, l.job.slots)
	for offset := f.from; offset < f.to; offset++ {
		slot := l.rng.IntN(l.job.slots)
		bodies[slot] = appendWords(bodies[slot], uint64(offset), f.salt)
	}
	l.protocol.Call(f.current, protocol.Read, bodies)
	return f.current
}

func (l *leader) completed(f *flight, done protocol.Completion) {
	err, bodies := done.Err, make([][]byte, l.job.slots)
	for _, reply := range done.Replies {
		if reply.Failed || unreadable(reply.Body) {
			err = errCall
			continue
		}
		f.digests[reply.Slot] = words(unpack(reply.Body))[0]
		for _, to := range reply.Sent {
			bodies[to] = []byte{}
		}
	}
	if err != nil {
		l.note("failed run")
		l.noteHalfPrepared(f.Ref)
		l.answer(coordinator.Failed{ID: coordinator.ID(f.Ref), Err: err})
		return
	}
	if f.last {
		l.computed(f)
		return
	}
	// The second stage is step 3. It may be a part of the preparation.
	f.steps++
	kind := protocol.Compute
	if f.current != f.run {
		f.last = f.steps == 3
	} else {
		f.last = f.steps == 4 || f.steps == 3 && l.chance(0.5)
		if f.last {
			kind = protocol.Prepare
			if l.hasOutput(f.entry) {
				kind = protocol.Offer
			}
		}
	}
	l.protocol.Call(f.current, kind, bodies)
}

// computed checks the result of a run. Even a fenced master must get the right one, because it may deliver output or
// report that two computations disagree.
func (l *leader) computed(f *flight) {
	var sum uint64
	for _, digest := range f.digests {
		sum += digest
	}
	require(sum == f.digest, "%v computed a wrong result for %v", f.current, f.Ref)
	switch {
	case f.current != f.run:
		l.note("second computation")
		l.end(f.current)
	case l.chance(0.1):
		l.begin(f)
		return
	}
	if l.ledger.epoch != l.epoch {
		l.note("batch prepared by a fenced master")
	}
	l.answer(coordinator.Processed{ID: coordinator.ID(f.Ref)})
}

func (l *leader) end(r protocol.Run) {
	l.protocol.End(r)
	l.mail.release(r)
}

func (l *leader) abort(a coordinator.Abort) {
	for _, id := range a.Batches {
		if n := len(l.flights) - 1; n >= 0 && l.flights[n].Ref == protocol.Ref(id) {
			l.end(l.flights[n].current)
			l.end(l.flights[n].run)
			l.flights = l.flights[:n]
		}
	}
	l.answer(coordinator.Aborted{Abort: a.Abort})
}

func (l *leader) commit(flights []*flight) {
	id := coordinator.ID(flights[len(flights)-1].Ref)
	l.write(l.in, &l.ledger.fence, l.epoch, func() {
		for _, f := range flights {
			last := l.ledger.last()
			require(f.previous == last.Ref && f.from == last.to, "%v does not continue the ledger", f.Ref)
			l.ledger.entries = append(l.ledger.entries, f.entry)
			l.note("commit")
		}
		for slot := range l.journals {
			l.checkJournal(slot)
		}
	}, func(err error) {
		if err != nil {
			l.step(coordinator.CommitUnknown{ID: id, Err: err})
		} else {
			l.step(coordinator.Committed{ID: id})
		}
	})
}

func (l *leader) reopen(a coordinator.Reopen) {
	var txid batch.Txid
	l.write(l.in, &l.ledger.fence, l.epoch, func() { txid = l.ledger.last().Txid }, func(err error) {
		if err != nil {
			l.resign()
			return
		}
		l.note("ambiguous commit resolved")
		l.step(coordinator.Reopened{Reopen: a.Reopen, Txid: txid})
	})
}
