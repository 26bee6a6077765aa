package protocol

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// maxUnapplied is the number of committed batches that a store may lag before the slot computes no further ones.
const maxUnapplied = 2

// Slot is one owner's side of the protocol. Each method changes its state, and Take returns what is to be done. It is
// not safe for concurrent use.
type Slot struct {
	self     Report   // the slot's state as it is reported
	decision Decision // the latest decision that the slot has accepted
	// early is the latest decision that arrived during a restore or a seed. It is considered afterwards.
	early *Decision

	work []*work // in the order of arrival
	// pending holds the write sets of the consecutive txids after the store's last batch. The *work of a restored write
	// set is nil.
	pending   Pending[*work]
	committed batch.Txid // the last txid known to be committed; the store and pending cover it
	sealed    Run        // the last run that was added to pending
	appends   []*work    // waiting for the journal; the first is in progress
	applying  bool
	delivery  delivery

	seed    *Seed // waiting for other work to end, or in progress
	seeding bool
	over    bool // set once the slot has issued Resign or Stop
	out     []Action
}

// work is a slot's state for one Run.
type work struct {
	run     Run
	frames  map[FrameID]*spill.Blocks
	call    *Call // waiting or executing
	step    uint32
	ref     Ref
	reply   Reply // the reply to Prepare, held back until the journal has the write sets
	offers  bool  // its last call is an Offer, and has begun
	spilled bool  // its write sets are on disk
	busy    bool
	dead    bool
}

// NewSlot returns the owner of a slot. The caller must have claimed the epoch in the slot's journal, and must already
// be listening for messages.
func NewSlot(slot int, epoch batch.Epoch, worker string) *Slot {
	s := &Slot{self: Report{Slot: slot, Epoch: epoch, Worker: worker}}
	s.report()
	return s
}

// Take returns the actions since the last call.
func (s *Slot) Take() (out []Action) {
	out, s.out = s.out, nil
	return out
}

// Report returns the slot's state.
func (s *Slot) Report() Report { return s.self }

// Restoring notes the progress of a restore or a seed, for the next report.
func (s *Slot) Restoring(p Progress) { s.self.Progress = p }

// Restored says that the store is at txid applied, and that the journal holds the given write sets after it. The
// generation of an empty journal is 0.
func (s *Slot) Restored(generation uint64, applied batch.Txid, pending []Ref) {
	s.self.Restored = true
	s.self.Generation = generation
	s.self.Applied = applied
	s.self.Progress = Progress{}
	s.decision = Decision{}
	s.committed = applied
	s.sealed = Run{}
	s.delivery = delivery{}
	for _, ref := range pending {
		s.pending.Add(ref, nil)
		s.decision.Master = max(s.decision.Master, ref.Attempt.Epoch) // an older master must not replace it
	}
	s.self.Master = s.decision.Master // so that an older master learns that it is fenced
	if d := s.early; d != nil {
		s.early = nil
		s.decide(*d)
	}
	s.report()
	s.advance()
}

// Seeded answers Seed.
func (s *Slot) Seeded() {
	seed := s.seed
	s.seed, s.seeding = nil, false
	s.Restored(seed.Generation, seed.Txid, nil)
}

// Receive takes a message that is addressed to the slot.
func (s *Slot) Receive(e Envelope) {
	if s.over || e.Epoch != 0 && e.Epoch != s.self.Epoch {
		return
	}
	switch msg := e.Message.(type) {
	case Decision:
		s.decide(msg)
		if msg.Probe {
			s.report()
		}
	case Call:
		if w := s.workOf(msg.Run); w != nil && msg.Step > w.step {
			w.call = &msg
			w.step = msg.Step
			w.ref = msg.Ref
		}
	case Frame:
		if w := s.workOf(msg.Run); w != nil {
			w.frames[msg.FrameID] = msg.Body
		}
	case Report, Reply, Piece, Ack, Failure:
	}
	s.advance()
}

func (d *Decision) compare(o *Decision) int {
	return cmp.Or(cmp.Compare(d.Generation, o.Generation), cmp.Compare(d.Master, o.Master), cmp.Compare(d.Seq, o.Seq))
}

func (s *Slot) decide(d Decision) {
	switch {
	case d.Owner > s.self.Epoch:
		s.end(Resign{d.Owner})
	case !s.self.Restored || s.seed != nil:
		if s.early == nil || d.compare(s.early) > 0 {
			s.early = &d
		}
	case d.Generation == 0 || d.Generation < s.self.Generation:
	case d.Generation > s.self.Generation && d.Seeded:
		s.end(Stop{fmt.Errorf("the ledger has committed txid %d of generation %d, but the journal of slot %d %s",
			d.Committed.Txid, d.Generation, s.self.Slot, s.holds())})
	case d.Generation > s.self.Generation:
		s.seed, s.early = &Seed{d.Generation, d.Committed.Txid}, &d
		s.self.Master, s.decision = 0, Decision{}
		s.cancelDead()
	case cmp.Or(cmp.Compare(d.Master, s.decision.Master), cmp.Compare(d.Seq, s.decision.Seq)) > 0:
		s.accept(d)
	}
}

// accept applies a decision that is newer than all those received so far.
func (s *Slot) accept(d Decision) {
	if d.Committed.Txid > s.committed {
		if !s.pending.Leads(s.self.Applied, d.Committed) {
			s.end(Stop{fmt.Errorf("the ledger has committed attempt %s of txid %d, but the journal of slot %d %s",
				d.Committed.Attempt, d.Committed.Txid, s.self.Slot, s.holds())})
			return
		}
		s.committed = d.Committed.Txid
	}
	if d.Finished && !s.decision.Finished {
		s.out = append(s.out, Finish{})
	}
	s.decision, s.self.Master = d, d.Master
	s.cancelDead()
}

func (s *Slot) holds() string {
	switch n := len(s.pending); {
	case s.self.Generation == 0:
		return "is empty"
	case n > 0:
		return fmt.Sprintf("ends with attempt %s of txid %d", s.pending[n-1].Attempt, s.pending[n-1].Txid)
	}
	return fmt.Sprintf("ends at txid %d of generation %d", s.self.Applied, s.self.Generation)
}

// live reports whether a run may still need the slot.
func (s *Slot) live(r Run) bool {
	d := &s.decision
	return s.self.Master != 0 && r.Master == d.Master && (r.Seq > d.Begun || slices.Contains(d.Live, r.Seq))
}

func (s *Slot) cancelDead() {
	for _, w := range s.work {
		if w.dead || s.live(w.run) {
			continue
		}
		w.dead = true
		if w.busy {
			s.out = append(s.out, Cancel{w.run})
		}
	}
}

// NeedsRun reports whether the slot may need the frames of a run. If so, a Release of the run will follow.
func (s *Slot) NeedsRun(r Run) bool { return !s.over && s.workOf(r) != nil }

// Fail tells the master that the slot's courier has failed in a run.
func (s *Slot) Fail(r Run, cause []byte) { s.send(ToMaster, r.Master, Failure{r, s.self.Slot, cause}) }

// workOf returns the work of a run, or nil if the run is not live.
func (s *Slot) workOf(r Run) *work {
	if !s.live(r) {
		return nil
	}
	w := s.find(r)
	if w == nil {
		w = &work{run: r, frames: map[FrameID]*spill.Blocks{}}
		s.work = append(s.work, w)
	}
	return w
}

func (s *Slot) find(r Run) *work {
	if i := slices.IndexFunc(s.work, func(w *work) bool { return w.run == r }); i >= 0 {
		return s.work[i]
	}
	return nil
}

// Spilled says that the write sets of a run are on disk, so that later runs must wait until they are applied. It precedes
// the call of Executed for the run's last step.
func (s *Slot) Spilled(r Run) { s.find(r).spilled = true }

// Executed answers Execute. frames holds a frame for each slot, or nil. If failed is set, body describes the error.
func (s *Slot) Executed(r Run, body *spill.Blocks, frames []*spill.Blocks, failed bool) {
	w := s.find(r)
	call := w.call
	w.call, w.busy = nil, false
	reply := Reply{Run: r, Step: call.Step, Slot: s.self.Slot, Failed: failed, Body: body}
	switch {
	case w.dead || s.over:
	case call.Kind.Prepares() && !failed:
		w.reply = reply
		s.seal(w, call.Previous)
	default:
		for to, frame := range frames {
			if frame != nil {
				reply.Sent = append(reply.Sent, to)
				s.send(to, call.Owners[to], Frame{r, FrameID{call.Step, s.self.Slot}, frame})
			}
		}
		s.send(ToMaster, r.Master, reply)
	}
	s.advance()
}

// seal adds a run's write sets to those that are pending. It skips a run that a later one has overtaken, because the
// master must have ended it.
func (s *Slot) seal(w *work, previous Ref) {
	if _, ok := s.between(previous); !ok || w.run.Compare(s.sealed) < 0 || w.ref.Txid <= s.committed {
		return
	}
	s.sealed = w.run
	s.pending.Add(w.ref, w)
	s.appends = append(s.appends, w)
	if len(s.appends) == 1 {
		s.out = append(s.out, Append{w.run, w.ref, s.applicable()})
	}
}

// Appended answers Append.
func (s *Slot) Appended() {
	w := s.appends[0]
	s.send(ToMaster, w.run.Master, w.reply)
	s.appends = slices.Delete(s.appends, 0, 1)
	if len(s.appends) > 0 && !s.over {
		s.out = append(s.out, Append{s.appends[0].run, s.appends[0].ref, s.applicable()})
	}
	s.advance()
}

// Applied answers Apply.
func (s *Slot) Applied() {
	s.applying = false
	s.self.Applied++
	s.pending.Take(s.self.Applied)
	if s.self.Applied == s.delivery.done {
		s.report() // a master that is stopping waits for it
	}
	s.advance()
}

// between returns the runs whose write sets lead from the store to an attempt. ok is false if one is missing, or must
// be applied before it can be read, because it has spilled or is known only from the journal.
func (s *Slot) between(to Ref) (over []Run, ok bool) {
	if to.Txid <= s.self.Applied {
		return nil, true
	}
	if !s.pending.Leads(s.self.Applied, to) {
		return nil, false
	}
	for _, p := range s.pending[:to.Txid-s.self.Applied] {
		if p.Value == nil || p.Value.spilled {
			return nil, false
		}
		over = append(over, p.Value.run)
	}
	return over, true
}

// advance starts whatever has become possible.
func (s *Slot) advance() {
	if s.over {
		return
	}
	s.withdrawDead()
	// A cancelled step may be reading the store through write sets that did not commit.
	cancelling := slices.ContainsFunc(s.work, func(w *work) bool { return w.dead && w.busy })
	switch {
	case cancelling || s.applying || s.seeding || s.delivery.busy:
	case s.seed != nil && len(s.appends) == 0:
		s.seeding, s.pending = true, nil
		s.self.Restored = false
		s.self.Generation = 0
		s.self.Applied = 0
		s.out = append(s.out, *s.seed)
	case s.seed == nil && s.self.Applied < s.committed && s.undelivered(s.pending[0]):
		s.delivery.busy = true
		s.out = append(s.out, Deliver{s.pending[0].Ref})
	case s.seed == nil && s.self.Applied < s.committed:
		apply := Apply{Ref: s.pending[0].Ref}
		if w := s.pending[0].Value; w != nil {
			apply.Run = w.run
		}
		s.applying = true
		s.out = append(s.out, apply)
	}
	s.work = slices.DeleteFunc(s.work, func(w *work) bool {
		done := w.dead && !w.busy && !slices.Contains(s.appends, w) &&
			!slices.ContainsFunc(s.pending, func(p Prepared[*work]) bool { return p.Value == w })
		if done {
			s.out = append(s.out, Release{w.run})
		}
		return done
	})
	for _, w := range s.work {
		if w.call != nil && !w.busy && !w.dead {
			s.execute(w)
		}
	}
}

// execute starts a call unless it has to wait.
func (s *Slot) execute(w *work) {
	x := Execute{Call: *w.call}
	if w.call.Kind != Read {
		var ok bool
		if x.Over, ok = s.between(w.call.Previous); !ok || s.committed > s.self.Applied+maxUnapplied {
			return
		}
	}
	for _, id := range w.call.Needs {
		frame, ok := w.frames[id]
		if !ok {
			return
		}
		x.Frames = append(x.Frames, frame)
	}
	if w.call.Kind == Offer && !s.acquireTargets(w) {
		return
	}
	for _, id := range w.call.Needs {
		delete(w.frames, id)
	}
	w.busy = true
	s.out = append(s.out, x)
}

func (s *Slot) end(a Action) {
	s.over = true
	s.out = append(s.out, a)
}

func (s *Slot) report() {
	s.self.Seq++
	s.send(ToMaster, 0, s.self)
}

func (s *Slot) send(to int, epoch batch.Epoch, m Message) {
	if !s.over {
		s.out = append(s.out, Send{Envelope{to, epoch, m}})
	}
}
