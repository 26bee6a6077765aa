package protocol

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
)

// Master is the master's side of the protocol. Each method changes its state, and Take returns what is to be done. It
// is not safe for concurrent use.
type Master struct {
	epoch     batch.Epoch
	placement Placement
	committed Ref
	finished  bool
	reports   []Report // the latest report of each slot
	furthest  []Report // by slot: the report with the highest Applied that any of its owners has sent
	runs      []*run   // the live runs, in the order in which they began
	begun     uint64
	decisions uint64
	out       Output
}

// Output is what a Master asks of its caller.
type Output struct {
	Send []Envelope
	Done []Completion
}

// Completion is the outcome of [Master.Call].
type Completion struct {
	Run Run
	// Replies are those of the slots that were called, in slot order. It is nil if Err is set.
	Replies []Reply
	// Err is why the run cannot continue. Another run of the batch may succeed.
	Err error
}

// run is the master's state for one Run.
type run struct {
	id            Run
	ref, previous Ref
	owners        []batch.Epoch // nil until the first call is sent
	step          uint32
	kind          Kind
	bodies        [][]byte    // the requests of a step that is not sent yet
	replies       []*Reply    // the replies to the current step, by slot
	awaited       []int       // the slots whose replies are missing
	frames        [][]FrameID // by slot: the frames sent to the slot that no call has named yet
	prepared      bool
	err           error
}

// NewMaster returns the master of an epoch. The caller must have fenced all earlier masters and read the ledger to its
// end. committed is the ledger's last entry.
func NewMaster(epoch batch.Epoch, slots int, committed Ref, p Placement) *Master {
	m := &Master{epoch: epoch, placement: p, committed: committed, reports: make([]Report, slots)}
	m.furthest = make([]Report, slots)
	for slot := range m.reports {
		m.reports[slot].Slot = slot
	}
	m.Probe()
	return m
}

// Take returns the output since the last call.
func (m *Master) Take() (out Output) {
	out, m.out = m.out, Output{}
	return out
}

// Reports returns the latest report of each slot. That of a slot that has not reported has epoch 0.
func (m *Master) Reports() []Report { return slices.Clone(m.reports) }

// Placed reports whether a slot holds the rows of the current generation and obeys this master. A slot that is ahead
// of the master is not placed: it would compute a batch on the state of a later one.
func (m *Master) Placed(slot int) bool {
	r := &m.reports[slot]
	return r.Restored && r.Master == m.epoch && r.Generation == m.placement.Generation && r.Generation != 0 &&
		r.Applied <= m.committed.Txid
}

// AllPlaced is Placed for all slots.
func (m *Master) AllPlaced() bool {
	for slot := range m.reports {
		if !m.Placed(slot) {
			return false
		}
	}
	return true
}

// NextGeneration returns a generation for distributing a whole store. ok is false until all slots have reported.
// The result is at least the master's epoch, because an earlier owner's report may be the latest that has arrived.
func (m *Master) NextGeneration() (generation uint64, ok bool) {
	generation = uint64(m.epoch)
	for _, r := range m.reports {
		if !r.Restored {
			return 0, false
		}
		generation = max(generation, r.Generation+1)
	}
	return generation, true
}

// ErrMoved is wrapped by the error of a run that has failed because a slot has a new owner.
var ErrMoved = errors.New("a slot has moved")

// ErrLedgerBehind is wrapped by the error of [Master.Conflict].
var ErrLedgerBehind = errors.New("the ledger is behind the slots")

// Conflict returns an error if a slot holds data that the ledger does not know. Either the master has been deposed, or
// the ledger has lost writes. The caller checks it after each report, and tells the two apart by a fenced write.
func (m *Master) Conflict() error {
	for _, r := range m.reports {
		switch own := m.placement.Generation; {
		case own != 0 && r.Generation > own:
			return fmt.Errorf("%w: slot %d is of generation %d, the ledger of generation %d",
				ErrLedgerBehind, r.Slot, r.Generation, own)
		case own == 0 || r.Generation != own:
		case r.Applied > m.committed.Txid:
			return fmt.Errorf("%w: slot %d holds txid %d, the ledger ends at txid %d",
				ErrLedgerBehind, r.Slot, r.Applied, m.committed.Txid)
		case r.Master > m.epoch:
			return fmt.Errorf("%w: slot %d knows epoch %d, the ledger only epoch %d",
				ErrLedgerBehind, r.Slot, r.Master, m.epoch)
		}
	}
	return nil
}

// Place announces a placement that the ledger has made durable.
func (m *Master) Place(p Placement) {
	m.placement = p
	m.Probe()
	m.dispatch()
}

// Probe asks every slot for a report. The caller repeats it regularly.
func (m *Master) Probe() { m.decide(true) }

// Finish announces the end of a bounded run.
func (m *Master) Finish() {
	m.finished = true
	m.decide(false)
}

// Begin starts a run of a batch that builds on an attempt of the previous one. Runs that will be prepared must begin in
// txid order, and only after the earlier runs of the same and all later txids have been ended. Only one run of an
// attempt may be prepared. Any other must be ended before the batch commits.
func (m *Master) Begin(ref, previous Ref) Run {
	invariant.Check(ref.Txid == previous.Txid+1 && ref.Txid > m.committed.Txid,
		"txid %d begins after txid %d, with txid %d committed", ref.Txid, previous.Txid, m.committed.Txid)
	invariant.Check(ref.Attempt.Epoch == m.epoch, "the master of epoch %d begins attempt %s", m.epoch, ref.Attempt)
	m.begun++
	n := len(m.reports)
	r := &run{
		id: Run{m.epoch, m.begun}, ref: ref, previous: previous,
		replies: make([]*Reply, n), frames: make([][]FrameID, n),
	}
	m.runs = append(m.runs, r)
	return r.id
}

// Call starts the next step of a run, once all slots are ready. bodies holds the request for each slot, or nil if the
// slot has no part in the step. Prepare involves all slots. Exactly one Completion follows, unless the run is ended.
func (m *Master) Call(id Run, kind Kind, bodies [][]byte) {
	r := m.find(id)
	invariant.Check(r != nil && !r.prepared && r.bodies == nil && len(r.awaited) == 0, "run %v cannot take a call", id)
	invariant.Check(len(bodies) == len(m.reports), "%d requests for %d slots", len(bodies), len(m.reports))
	if r.err != nil {
		m.out.Done = append(m.out.Done, Completion{Run: id, Err: r.err})
		return
	}
	r.step = r.step + 1
	r.kind = kind
	r.bodies = bodies
	m.dispatch()
}

// dispatch sends the steps that are waiting.
func (m *Master) dispatch() {
	for _, r := range m.runs {
		if r.bodies == nil || r.owners == nil && (!m.placement.Seeded || !m.AllPlaced()) {
			continue
		}
		if r.owners == nil {
			for _, report := range m.reports {
				r.owners = append(r.owners, report.Epoch)
			}
		}
		clear(r.replies)
		for slot, body := range r.bodies {
			if body == nil && !r.kind.Prepares() {
				continue
			}
			m.out.Send = append(m.out.Send, Envelope{slot, r.owners[slot], Call{
				Run: r.id, Step: r.step, Kind: r.kind, Ref: r.ref, Previous: r.previous,
				Owners: r.owners, Needs: r.frames[slot], Body: body,
			}})
			r.frames[slot] = nil
			r.awaited = append(r.awaited, slot)
		}
		r.bodies = nil
		m.completeIfAnswered(r)
	}
}

// End aborts a run, or ends one that was never meant to commit. It has no effect on a run that has committed. A run
// whose commit has an unknown outcome must not be ended before that is resolved.
func (m *Master) End(id Run) {
	if m.remove(id) {
		m.decide(false)
	}
}

// Commit announces that the ledger holds the entry of a prepared run.
func (m *Master) Commit(id Run) {
	r := m.find(id)
	invariant.Check(r != nil && r.prepared && r.ref.Txid == m.committed.Txid+1, "run %v cannot commit", id)
	m.committed = r.ref
	m.remove(id)
	m.decide(false)
}

// Break fails the runs in progress, because a message from or to the master may have been lost.
func (m *Master) Break(cause error) {
	m.failAll(cause)
	m.Probe()
}

// Receive takes a message that is addressed to the master.
func (m *Master) Receive(e Envelope) {
	if e.Epoch != 0 && e.Epoch != m.epoch {
		return
	}
	switch msg := e.Message.(type) {
	case Report:
		m.report(msg)
	case Reply:
		m.reply(msg)
	case Failure:
		m.Fail(msg.Run, msg)
	case Decision, Call, Frame, Piece, Ack:
	}
}

func (m *Master) report(r Report) {
	if r.Slot >= len(m.reports) {
		return
	}
	was := m.reports[r.Slot]
	if cmp.Or(cmp.Compare(r.Epoch, was.Epoch), cmp.Compare(r.Seq, was.Seq)) <= 0 {
		return // the next probe tells an earlier owner that it is fenced
	}
	m.reports[r.Slot] = r
	if r.Generation == m.placement.Generation && r.Applied > m.furthest[r.Slot].Applied {
		m.furthest[r.Slot] = r
	}
	if r.Epoch > was.Epoch {
		m.failAll(fmt.Errorf("%w: slot %d, to %s", ErrMoved, r.Slot, r.Worker))
		m.tell(r.Slot, true)
	}
	m.dispatch()
}

func (m *Master) reply(reply Reply) {
	r := m.find(reply.Run)
	if r == nil || reply.Step != r.step || !slices.Contains(r.awaited, reply.Slot) {
		return
	}
	r.replies[reply.Slot] = &reply
	r.awaited = slices.DeleteFunc(r.awaited, func(slot int) bool { return slot == reply.Slot })
	m.completeIfAnswered(r)
}

func (m *Master) completeIfAnswered(r *run) {
	if len(r.awaited) > 0 {
		return
	}
	done := Completion{Run: r.id}
	r.prepared = r.kind.Prepares()
	for _, reply := range r.replies {
		if reply == nil {
			continue
		}
		done.Replies = append(done.Replies, *reply)
		r.prepared = r.prepared && !reply.Failed
		for _, to := range reply.Sent {
			r.frames[to] = append(r.frames[to], FrameID{r.step, reply.Slot})
		}
	}
	m.out.Done = append(m.out.Done, done)
}

// NeedsRun reports whether the master may need the replies of a run. It does not after Commit and End.
func (m *Master) NeedsRun(id Run) bool {
	r := m.find(id)
	return r != nil && r.err == nil
}

// Fail fails a run if slots are working on it. A prepared run needs nothing more from them, and may still commit.
func (m *Master) Fail(id Run, cause error) {
	r := m.find(id)
	if r == nil || r.owners == nil || r.prepared || r.err != nil {
		return
	}
	r.err = cause
	if len(r.awaited) > 0 {
		r.awaited = nil
		m.out.Done = append(m.out.Done, Completion{Run: r.id, Err: cause})
	}
}

func (m *Master) failAll(cause error) {
	for _, r := range m.runs {
		m.Fail(r.id, cause)
	}
}

func (m *Master) find(id Run) *run {
	if i := slices.IndexFunc(m.runs, func(r *run) bool { return r.id == id }); i >= 0 {
		return m.runs[i]
	}
	return nil
}

func (m *Master) remove(id Run) bool {
	n := len(m.runs)
	m.runs = slices.DeleteFunc(m.runs, func(r *run) bool { return r.id == id })
	return len(m.runs) < n
}

func (m *Master) decide(probe bool) {
	for slot := range m.reports {
		m.tell(slot, probe)
	}
}

// tell sends the master's state to a slot. A probe is addressed to any owner of the slot, because the master may not
// know the latest one yet.
func (m *Master) tell(slot int, probe bool) {
	m.decisions++
	d := Decision{
		Master: m.epoch, Seq: m.decisions, Placement: m.placement, Committed: m.committed,
		Owner: m.reports[slot].Epoch, Begun: m.begun, Probe: probe, Finished: m.finished,
	}
	for _, r := range m.runs {
		d.Live = append(d.Live, r.id.Seq)
	}
	e := Envelope{To: slot, Epoch: d.Owner, Message: d}
	if probe {
		e.Epoch = 0
	}
	m.out.Send = append(m.out.Send, e)
}
