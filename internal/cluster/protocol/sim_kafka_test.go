package protocol_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// This file models Kafka: fenced logs, inboxes and the consumer group.

var (
	errFenced  = errors.New("fenced")
	errUnknown = errors.New("the outcome of the write is unknown")
	errLost    = errors.New("a message may have been lost")
	errCall    = errors.New("a call has failed")
)

// fence admits the writes of the latest claim only. Any process may claim at any time.
type fence struct{ epoch batch.Epoch }

// request runs do at the broker, and then answer at the client. A request that has been sent outlives its sender.
func (w *world) request(in *scope, do, answer func()) {
	w.after(0, in, func() {
		w.soon(nil, func() {
			do()
			w.soon(in, answer)
		})
	})
}

func (w *world) claim(in *scope, f *fence, answer func(batch.Epoch)) {
	var epoch batch.Epoch
	w.request(in, func() { f.epoch++; epoch = f.epoch }, func() { answer(epoch) })
}

// write applies a change unless the epoch is fenced. With errUnknown it may or may not have been applied.
func (w *world) write(in *scope, f *fence, epoch batch.Epoch, change func(), answer func(error)) {
	var err error
	w.request(in, func() {
		switch {
		case f.epoch != epoch:
			err = errFenced
			w.note("fenced write")
		case !w.chance(w.faults.ambiguous):
			change()
		case w.chance(0.5):
			err = errUnknown
			w.note("unacknowledged write")
			change()
		default:
			err = errUnknown
		}
	}, func() { answer(err) })
}

// store is a slot's rows at a txid. It is immutable.
type store struct {
	generation uint64
	txid       batch.Txid
	rows       rows
}

func (s store) next(writes rows) store { return store{s.generation, s.txid + 1, s.rows.with(writes)} }

type record struct {
	protocol.Ref
	committed batch.Txid
	writes    rows
	output    bool // the writes are output too
}

// journal is a slot's journal.
type journal struct {
	fence
	image   store
	records []record
}

// replace stores an image, and trims the records before the first one that it does not cover.
func (j *journal) replace(image store) {
	keep := slices.IndexFunc(j.records, func(r record) bool { return r.Txid > image.txid })
	if keep < 0 || image.generation != j.image.generation {
		keep = len(j.records)
	}
	j.image, j.records = image, j.records[keep:]
}

// restore returns a store and the write sets after it. It starts from the local store if the journal continues that.
func (j *journal) restore(local *store) (s store, pending protocol.Pending[rows]) {
	s = j.image
	if local != nil && local.generation == s.generation && local.txid >= s.txid {
		s = *local
	}
	for _, r := range j.records {
		for _, p := range pending.Take(r.committed) {
			if p.Txid > s.txid {
				require(p.Txid == s.txid+1, "the journal continues txid %d with txid %d", s.txid, p.Txid)
				s = s.next(p.Value)
			}
		}
		pending.Add(r.Ref, r.writes)
	}
	pending.Take(s.txid)
	return s, pending
}

// entry is a committed batch, with the oracle's state after it.
type entry struct {
	protocol.Ref
	span
	state rows
}

// history holds the entries by txid. Each command starts a new one.
type history struct{ entries []entry }

// ledger is the master's journal.
type ledger struct {
	fence
	*history
	placement   protocol.Placement
	generations map[uint64]*history
}

func newLedger(j job, rng *rand.Rand) ledger {
	initial := rows{}
	for range rng.IntN(4) {
		initial[rng.Uint64N(2*j.keys)] = rng.Uint64()
	}
	return ledger{history: &history{[]entry{{state: initial}}}, generations: map[uint64]*history{}}
}

func (h *history) last() entry { return h.entries[len(h.entries)-1] }

func (l *ledger) place(p protocol.Placement) {
	h, used := l.generations[p.Generation]
	require(!used || h == l.history, "generation %d is used for two stores", p.Generation)
	l.placement, l.generations[p.Generation] = p, l.history
}

// checkStore requires that a slot's store holds what the oracle computed from committed batches.
func (w *world) checkStore(slot int, s store) {
	if s.generation == 0 {
		return
	}
	entries := w.ledger.generations[s.generation].entries
	require(int(s.txid) < len(entries), "slot %d holds txid %d, which has not committed", slot, s.txid)
	want := w.job.share(entries[s.txid].state, slot)
	require(maps.Equal(s.rows, want), "slot %d has wrong rows at txid %d", slot, s.txid)
}

// checkJournal requires that the last committed state of a slot can be restored from its journal alone.
func (w *world) checkJournal(slot int) {
	if !w.ledger.placement.Seeded {
		return
	}
	s, pending := w.journals[slot].restore(nil)
	w.checkKept(slot, s)
	last := w.ledger.last()
	require(s.generation == w.ledger.placement.Generation && (s.txid == last.Txid || pending.Leads(s.txid, last.Ref)),
		"the journal of slot %d lacks the committed %v", slot, last.Ref)
	for _, p := range pending.Take(last.Txid) {
		s = s.next(p.Value)
	}
	w.checkStore(slot, s)
}

// command stops the cluster, except for paused workers, and stores a changed whole store, possibly of an earlier txid.
// It is refused while output is undelivered.
func (w *world) command() {
	if !w.delivered(w.ledger.entries) {
		w.note("command refused")
		return
	}
	w.note("command")
	for _, k := range w.workers {
		if k.wakes <= w.now {
			k.crash()
		}
	}
	l := &w.ledger
	entries := slices.Clone(l.entries[:max(1, len(l.entries)-w.rng.IntN(3))])
	last := &entries[len(entries)-1]
	last.state = last.state.with(rows{w.rng.Uint64N(w.job.keys): w.rng.Uint64()})
	l.epoch++
	l.history, l.placement = &history{entries}, protocol.Placement{}
}

// listener reads an inbox from where it ended when the listener was added.
type listener struct {
	*scope
	receive func(protocol.Envelope)
}

func (w *world) listen(inbox int, in *scope, receive func(protocol.Envelope)) {
	w.inboxes[inbox] = append(slices.DeleteFunc(w.inboxes[inbox], (*listener).ended), &listener{in, receive})
}

// send queues a message in the sender's process, where a crash loses it.
func (w *world) send(from *worker, e protocol.Envelope) {
	if w.trace != nil {
		w.trace("%v %s sends %T%+v", w.now, from.name, e.Message, e)
	}
	inbox := e.To
	if inbox == protocol.ToMaster {
		inbox = w.master()
	}
	message := protocol.Encode(nil, e)
	w.soon(from.process, func() {
		if w.chance(w.faults.lose) {
			w.noteLoss(e.Message)
			w.soon(from.process, from.broken)
			return
		}
		w.deliver(inbox, message)
		if w.chance(w.faults.repeat) {
			w.note("duplicate message")
			w.after(w.upTo(100*ms), nil, func() { w.deliver(inbox, message) })
		}
	})
}

func (w *world) deliver(inbox int, message []byte) {
	e, err := protocol.Decode(message, w.address(inbox), w.job.slots)
	require(err == nil, "a message cannot be decoded: %v", err)
	for _, l := range w.inboxes[inbox] {
		switch {
		case l.ended():
		case w.chance(w.faults.lose):
			w.soon(l.parent, l.worker.broken)
		case w.faults.overtake && w.overtaken(e.Message):
			w.after(20*ms+w.upTo(30*ms), l.scope, func() { l.receive(e) })
		default:
			w.soon(l.scope, func() { l.receive(e) })
		}
	}
}

func (w *world) overtaken(m protocol.Message) bool {
	_, isDecision := m.(protocol.Decision)
	call, _ := m.(protocol.Call)
	return isDecision || call.Kind.Prepares() && w.chance(0.3)
}

// usurp lets a worker act on an assignment of the master's role that is long out of date.
func (w *world) usurp() {
	k := w.workers[w.rng.IntN(len(w.workers))]
	if holder := w.holders[w.master()]; holder != nil && holder != k && w.chance(0.5) {
		holder.wakes = w.now + w.upTo(3*sessionTimeout)
	}
	w.soon(k.process, func() {
		k.assigned[w.master()] = true
		k.reconcile()
		w.after(w.upTo(40*ms), k.process, k.notify)
	})
}

// heartbeat is the group's coordinator. It reassigns a role without waiting for its holder to give it up.
func (w *world) heartbeat() {
	w.after(sessionTimeout/2, nil, w.heartbeat)
	if w.chance(w.faults.command) {
		w.command()
	}
	if w.chance(w.faults.usurp) {
		w.usurp()
	}
	outage := w.chance(w.faults.outage)
	var members []*worker
	for _, k := range w.workers {
		if outage {
			w.soon(k.process, k.broken)
		}
		if !k.process.over && k.wakes <= w.now {
			k.heard = w.now
		}
		if w.now-k.heard <= sessionTimeout {
			members = append(members, k)
		}
	}
	for role, was := range w.holders {
		if len(members) == 0 || slices.Contains(members, was) && !w.chance(w.faults.move) {
			continue
		}
		w.holders[role] = members[w.rng.IntN(len(members))]
		w.holders[role].notify()
		if was != nil {
			was.notify()
		}
	}
}
