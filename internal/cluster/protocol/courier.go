package protocol

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// Flow bounds what one slot has in transit for one run, in bytes. Workers need not agree on it.
type Flow struct {
	// A body up to Small always travels whole, and its recipient does not account for it.
	Small int64
	// Larger bodies travel whole until they add up to Whole. They need no Ack.
	Whole int64
	// A piece ends with the block that takes it to Piece.
	Piece int64
	// No further piece is sent while those without an Ack add up to Window.
	Window int64
}

// CourierConfig configures a Courier. Its functions must not call the courier.
type CourierConfig struct {
	Flow
	Epoch batch.Epoch // the epoch of the master or owner that the courier serves
	// NeedsRun is [Master.NeedsRun] or [Slot.NeedsRun].
	NeedsRun func(Run) bool
	// NewSpace returns a space for the bodies that arrive in one run. The courier closes it.
	NewSpace func() *spill.Space
	// Transmit sends a message.
	Transmit func(Envelope)
	// Fail reports that a body could not be read or stored, so that the run cannot continue.
	Fail func(Run, error)
}

// Courier carries the messages of one Master or Slot. It sends a large frame or reply as pieces, no faster than the
// recipient stores them, and puts arriving pieces together again. Its only I/O is that of the bodies' spaces. It is not
// safe for concurrent use.
//
// It never sends a piece again, because the loss of any message fails the run. Each run has a window of its own: a
// prepared run survives the loss of its last Ack, and must not hold up the others.
type Courier struct {
	cfg  CourierConfig
	runs map[Run]*traffic
}

// traffic is a courier's state for one Run.
type traffic struct {
	failed bool

	whole      int64 // the bytes that count against Flow.Whole
	inTransit  int64 // the bytes that count against Flow.Window
	departures map[route]*departure
	turns      []*departure // the parcels with unsent blocks, in the order of their turns

	space    *spill.Space // nil until it is needed
	arrivals map[FrameID]*arrival
}

// route identifies a parcel among those that a slot sends in one run.
type route struct {
	step uint32
	to   int
}

// departure is a parcel that is being sent.
type departure struct {
	parcel  Parcel
	to      int
	epoch   batch.Epoch // the epoch of the recipient
	block   int         // the index of the next block to send
	stored  int         // the number of pieces that the recipient has acknowledged
	unacked []int64     // the sizes of the pieces that were sent after those
}

// arrival is a parcel that is being received. It remains when it is complete, to recognize duplicates.
type arrival struct {
	body   *spill.Blocks
	stored int           // the number of pieces in body
	early  map[int]Piece // the pieces that arrived out of order, by index; the sender's window bounds them
}

// NewCourier returns a courier without traffic.
func NewCourier(cfg CourierConfig) *Courier { return &Courier{cfg: cfg, runs: map[Run]*traffic{}} }

func (c *Courier) trafficOf(run Run) *traffic {
	t := c.runs[run]
	if t == nil {
		t = new(traffic)
		c.runs[run] = t
	}
	return t
}

// Send transmits a message, or begins to. It owns the body, which must be readable until Release.
func (c *Courier) Send(e Envelope) {
	parcel, ok := e.Message.(Parcel)
	if !ok || c.takeWhole(parcel) {
		c.cfg.Transmit(e)
		return
	}
	run, id := parcel.origin()
	t := c.trafficOf(run)
	if t.departures == nil {
		t.departures = map[route]*departure{}
	}
	d := &departure{parcel: parcel, to: e.To, epoch: e.Epoch}
	t.departures[route{id.Step, e.To}] = d
	t.turns = append(t.turns, d)
	c.fillWindow(run, t)
}

// takeWhole reports whether a parcel may travel whole, and counts it if so.
func (c *Courier) takeWhole(parcel Parcel) bool {
	body := parcel.body()
	if body.Spilled() {
		return false
	}
	if body.Size() <= c.cfg.Small {
		return true
	}
	run, _ := parcel.origin()
	t := c.trafficOf(run)
	if t.whole+body.Size() > c.cfg.Whole {
		return false
	}
	t.whole += body.Size()
	return true
}

// fillWindow sends pieces to the recipients in turn, so that all slots do not send to the same one at once.
func (c *Courier) fillWindow(run Run, t *traffic) {
	for !t.failed && len(t.turns) > 0 && t.inTransit < c.cfg.Window {
		d := t.turns[0]
		t.turns = slices.Delete(t.turns, 0, 1)
		blocks, err := d.read(c.cfg.Piece)
		if err != nil {
			c.fail(run, err)
			return
		}
		piece := Piece{
			Parcel: d.parcel.with(blocks), Sender: c.cfg.Epoch,
			Index: d.stored + len(d.unacked), Last: d.block == d.parcel.body().Len(),
		}
		if piece.Last {
			d.parcel.body().Discard()
		} else {
			t.turns = append(t.turns, d)
		}
		d.unacked = append(d.unacked, blocks.Size())
		t.inTransit += blocks.Size()
		c.cfg.Transmit(Envelope{d.to, d.epoch, piece})
	}
}

// read returns the blocks of the next piece.
func (d *departure) read(size int64) (*spill.Blocks, error) {
	body, piece := d.parcel.body(), spill.BlocksOf()
	for ; d.block < body.Len() && piece.Size() < size; d.block++ {
		block, err := body.Block(d.block)
		if err != nil {
			return nil, err
		}
		piece.Append(block)
	}
	return piece, nil
}

// Receive takes a message that has arrived. If ok is set, the result is for the Master or Slot. Its body can be read
// until Release.
func (c *Courier) Receive(e Envelope) (_ Envelope, ok bool) {
	if e.Epoch != 0 && e.Epoch != c.cfg.Epoch {
		return e, false
	}
	switch m := e.Message.(type) {
	case Ack:
		c.acknowledged(m)
		return e, false
	case Piece:
		e.Message = c.receivePiece(e.To, m)
	case Frame, Reply:
		e.Message = c.receiveWhole(m.(Parcel))
	case Decision, Report, Call, Failure:
	}
	return e, e.Message != nil
}

func (c *Courier) acknowledged(ack Ack) {
	t := c.runs[ack.Run]
	if t == nil {
		return
	}
	d := t.departures[route{ack.Step, ack.By}]
	for d != nil && d.stored < ack.Pieces && len(d.unacked) > 0 {
		t.inTransit -= d.unacked[0]
		d.unacked = d.unacked[1:]
		d.stored++
	}
	c.fillWindow(ack.Run, t)
}

// neededTraffic returns the traffic of a run, ready for arrivals, or nil if these are no longer needed.
func (c *Courier) neededTraffic(run Run) *traffic {
	if !c.cfg.NeedsRun(run) {
		return nil
	}
	t := c.trafficOf(run)
	if t.failed {
		return nil
	}
	if t.space == nil {
		t.space = c.cfg.NewSpace()
	}
	return t
}

// receiveWhole returns a parcel whose body is accounted for, or nil if it is dropped.
func (c *Courier) receiveWhole(parcel Parcel) Parcel {
	if parcel.body().Size() <= c.cfg.Small {
		return parcel
	}
	run, _ := parcel.origin()
	t := c.neededTraffic(run)
	if t == nil {
		return nil
	}
	body := t.space.NewBlocks()
	if err := t.store(body, parcel); err != nil {
		c.fail(run, err)
		return nil
	}
	return parcel.with(body)
}

// receivePiece returns the parcel that a piece completes, or nil.
func (c *Courier) receivePiece(self int, piece Piece) (complete Parcel) {
	run, id := piece.Parcel.origin()
	t := c.neededTraffic(run)
	if t == nil {
		return nil
	}
	a := t.arrivalOf(id)
	if piece.Index < a.stored {
		return nil
	}
	if piece.Index > a.stored {
		a.early[piece.Index] = piece
		return nil
	}
	for next, ok := piece, true; ok; next, ok = a.early[a.stored] {
		if err := t.store(a.body, next.Parcel); err != nil {
			c.fail(run, err)
			return nil
		}
		delete(a.early, a.stored)
		a.stored++
		if next.Last {
			complete = next.Parcel.with(a.body)
		}
	}
	c.cfg.Transmit(Envelope{id.From, piece.Sender, Ack{Run: run, Step: id.Step, By: self, Pieces: a.stored}})
	return complete
}

func (t *traffic) arrivalOf(id FrameID) *arrival {
	if t.arrivals == nil {
		t.arrivals = map[FrameID]*arrival{}
	}
	if t.arrivals[id] == nil {
		t.arrivals[id] = &arrival{body: t.space.NewBlocks(), early: map[int]Piece{}}
	}
	return t.arrivals[id]
}

// store moves the blocks of a parcel to the end of a body in the run's space.
func (t *traffic) store(body *spill.Blocks, parcel Parcel) error {
	for block, err := range parcel.body().All() {
		if err != nil {
			return err
		}
		body.Append(block)
	}
	parcel.body().Discard()
	return t.space.Err()
}

func (c *Courier) fail(run Run, cause error) {
	c.runs[run].failed = true
	c.cfg.Fail(run, cause)
}

var errReleased = batch.NewError(batch.Transient, batch.CodeUnavailable, "cluster",
	errors.New("this attempt of the batch has ended"), "")

// Release stops sending for a run for which NeedsRun has become false, and frees what has arrived for it.
func (c *Courier) Release(run Run) {
	if t := c.runs[run]; t != nil {
		t.space.Cancel(errReleased) // a late reader must not blame the disk
		t.space.Close()
		delete(c.runs, run)
	}
}

// Close releases all runs.
func (c *Courier) Close() {
	for run := range c.runs { // order: each run by itself
		c.Release(run)
	}
}
