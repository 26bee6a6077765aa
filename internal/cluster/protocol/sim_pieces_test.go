package protocol_test

import (
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// largestBlock is shorter than an item, so a block that is lost, repeated or misplaced changes the result.
const largestBlock = 12

var errDisk = errors.New("the disk has failed")

// mail is the courier of a term, with its temporary files. It checks the window, and that files and memory are freed.
type mail struct {
	*protocol.Courier
	*term
	flow               protocol.Flow
	sending, receiving *spill.Pool
	spools             int  // the open files of receiving
	carrying           bool // the courier is at work

	unacked map[protocol.Run]map[pieceID]int64 // the sizes of the pieces that were sent
	arrived map[pieceID]bool
}

type pieceID struct {
	step
	peer, index int
}

func (t *term) openMail(epoch batch.Epoch, needsRun func(protocol.Run) bool, fail func(protocol.Run, error)) {
	m := &mail{term: t, unacked: map[protocol.Run]map[pieceID]int64{}, arrived: map[pieceID]bool{}}
	m.flow = protocol.Flow{Small: 24, Whole: 1 << 20, Piece: 64, Window: 256}
	limits := spill.Limits{Budget: 1 << 20}
	if t.chance(t.large) {
		upTo := t.rng.Int64N
		m.flow = protocol.Flow{Small: upTo(12), Whole: upTo(50), Piece: 1 + upTo(24), Window: 24 + upTo(80)}
		limits.Budget = 1 + upTo(60)
	}
	m.sending = spill.NewPool(limits, 1, func() (spill.File, error) { return &file{mail: m}, nil })
	m.receiving = spill.NewPool(limits, 1, func() (spill.File, error) {
		m.spools++
		return &file{mail: m, spool: true}, nil
	})
	m.Courier = protocol.NewCourier(protocol.CourierConfig{
		Flow: m.flow, Epoch: epoch, NeedsRun: needsRun, NewSpace: m.receiving.NewSpace, Transmit: m.transmit,
		Fail: func(r protocol.Run, err error) {
			require(errors.Is(err, errDisk), "the courier fails in %v: %v", r, err)
			t.note("failed file")
			fail(r, errDisk)
		},
	})
	t.mail = m
}

// describe identifies a piece by its sender, and returns its size.
func describe(p protocol.Piece) (pieceID, int64) {
	if f, ok := p.Parcel.(protocol.Frame); ok {
		return pieceID{step{f.Run, f.Step}, f.From, p.Index}, f.Body.Size()
	}
	r := p.Parcel.(protocol.Reply)
	return pieceID{step{r.Run, r.Step}, r.Slot, p.Index}, r.Body.Size()
}

func (m *mail) send(e protocol.Envelope) {
	m.carrying = true
	m.Send(e)
	m.carrying = false
}

func (m *mail) transmit(e protocol.Envelope) {
	if p, ok := e.Message.(protocol.Piece); ok {
		m.checkWindow(e.To, p)
	}
	m.world.send(m.worker, e)
}

func (m *mail) checkWindow(to int, p protocol.Piece) {
	id, size := describe(p)
	id.peer = to
	var inTransit int64
	for _, earlier := range m.unacked[id.run] {
		inTransit += earlier
	}
	require(inTransit < m.flow.Window && size < m.flow.Piece+largestBlock,
		"a piece of %d bytes follows %d, under the limits %+v", size, inTransit, m.flow)
	if inTransit+size >= m.flow.Window {
		m.note("full window")
	}
	if m.unacked[id.run] == nil {
		m.unacked[id.run] = map[pieceID]int64{}
	}
	m.unacked[id.run][id] = size
}

func (m *mail) receive(e protocol.Envelope, machine func(protocol.Envelope)) {
	if p, ok := e.Message.(protocol.Piece); ok {
		m.noteOrder(p)
	}
	if ack, ok := e.Message.(protocol.Ack); ok {
		maps.DeleteFunc(m.unacked[ack.Run], func(id pieceID, _ int64) bool {
			return id.n == ack.Step && id.peer == ack.By && id.index < ack.Pieces
		})
	}
	m.carrying = true
	e, ok := m.Receive(e)
	m.carrying = false
	if !ok {
		return
	}
	if f, ok := e.Message.(protocol.Frame); ok && f.Body.Spilled() {
		m.note("spooled frame")
	}
	if r, ok := e.Message.(protocol.Reply); ok && r.Body.Spilled() {
		m.note("spooled reply")
	}
	machine(e)
}

func (m *mail) noteOrder(p protocol.Piece) {
	id, _ := describe(p)
	if m.arrived[id] {
		m.note("duplicate piece")
	} else if p.Index > 0 && !m.arrived[pieceID{id.step, id.peer, p.Index - 1}] {
		m.note("early piece")
	}
	m.arrived[id] = true
}

func (m *mail) release(r protocol.Run) {
	delete(m.unacked, r)
	m.Release(r)
}

// holdsOnly reports whether the courier has freed all that it has received, except in a number of runs.
func (m *mail) holdsOnly(runs int) bool {
	return m.spools <= runs && (runs > 0 || m.receiving.Held() == 0)
}

func (m *mail) close() {
	if m == nil {
		return
	}
	if m.spools > 0 {
		m.note("handover with files")
	}
	m.Close()
	require(m.holdsOnly(0), "a closed courier holds %d files and %d bytes", m.spools, m.receiving.Held())
}

func (t *term) killed() {
	if t.mail == nil {
		return
	}
	for _, pieces := range t.mail.unacked {
		if len(pieces) > 0 {
			t.note("kill between pieces")
			return
		}
	}
}

func (w *world) noteLoss(m protocol.Message) {
	if _, ok := m.(protocol.Piece); ok {
		w.note("lost piece")
	}
	if _, ok := m.(protocol.Ack); ok {
		w.note("lost ack")
	}
}

// noteHalfPrepared notes a failed attempt that only some journals have.
func (w *world) noteHalfPrepared(ref protocol.Ref) {
	prepared := 0
	for _, j := range w.journals {
		if slices.ContainsFunc(j.records, func(r record) bool { return r.Ref == ref }) {
			prepared++
		}
	}
	if prepared > 0 && prepared < len(w.journals) {
		w.note("half-prepared batch")
	}
}

// file is a temporary file that may fail while a courier uses it.
type file struct {
	spilltest.File
	mail  *mail
	spool bool
}

func (f *file) fails() bool { return f.mail.carrying && f.mail.chance(f.mail.faults.disk) }

func (f *file) Write(b []byte) (int, error) {
	if f.fails() {
		return 0, errDisk
	}
	return f.File.Write(b)
}

func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if f.fails() {
		return 0, errDisk
	}
	return f.File.ReadAt(b, offset)
}

func (f *file) Close() error {
	if f.spool {
		f.mail.spools--
	}
	return f.File.Close()
}

// pack divides a body into blocks at random. It returns nil for nil.
func (w *world) pack(space *spill.Space, body []byte) *spill.Blocks {
	if body == nil {
		return nil
	}
	blocks := space.NewBlocks()
	for len(body) > 0 {
		n := min(w.rng.IntN(largestBlock+1), len(body))
		blocks.Append(body[:n:n])
		body = body[n:]
	}
	return blocks
}

// unreadable reports whether the file of a body has failed since its arrival.
func unreadable(body *spill.Blocks) bool {
	_, err := body.Bytes()
	return errors.Is(err, errDisk)
}

func unpack(body *spill.Blocks) []byte {
	b, err := body.Bytes()
	require(err == nil, "a body that is needed cannot be read: %v", err)
	return b
}
