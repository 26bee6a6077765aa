package protocol

import (
	"cmp"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// Ref names one attempt of a batch, and the write sets that it prepared.
type Ref struct {
	Txid    batch.Txid
	Attempt batch.Attempt
}

// Run identifies one computation of a batch.
type Run struct {
	Master batch.Epoch
	Seq    uint64 // counts the master's runs, from 1
}

// Compare orders runs by when they began.
func (r Run) Compare(o Run) int {
	return cmp.Or(cmp.Compare(r.Master, o.Master), cmp.Compare(r.Seq, o.Seq))
}

// Placement says how far the rows have been distributed to the slots.
type Placement struct {
	// Generation grows each time that a whole store is distributed. It is 0 before the master has chosen one.
	Generation uint64
	// Seeded is set once every slot has its rows in its journal. Batches run only then.
	Seeded bool
	// Delivered is a txid up to which all slots have delivered their output. Slots need it because a journal cannot
	// show whether its last record was delivered.
	Delivered batch.Txid
}

// ToMaster is the master's address in an [Envelope].
const ToMaster = -1

// Envelope is a message with its recipient.
type Envelope struct {
	To int // a slot, or ToMaster
	// Epoch is the recipient's epoch. If it is 0, the message is for every process that believes it has that role.
	Epoch   batch.Epoch
	Message Message
}

// Message is a [Decision], [Report], [Call], [Frame], [Reply], [Piece], [Ack] or [Failure]. Its sender must not
// change it, or use its body again.
//
//sumtype:decl
type Message interface{ message() }

// Decision is the master's state as a slot needs it. Each one supersedes the earlier ones.
type Decision struct {
	Master batch.Epoch
	Seq    uint64
	Placement
	Committed Ref
	Owner     batch.Epoch // the highest epoch of the slot that the master has heard of
	// Of the runs up to Begun, those that are not in Live have committed or have been aborted.
	Begun uint64
	Live  []uint64
	// Probe asks for a Report.
	Probe bool
	// Finished says that a bounded run has reached its end.
	Finished bool
}

// Report is a slot's state as the master needs it. Each one supersedes the earlier ones.
type Report struct {
	Slot   int
	Epoch  batch.Epoch
	Seq    uint64
	Worker string
	// Restored is set once the owner has read the slot's journal. The fields below it are zero until then.
	Restored   bool
	Generation uint64
	Master     batch.Epoch // the epoch of the master that the slot obeys
	Applied    batch.Txid  // the output up to this txid has been delivered
	Receipts   string      // describes that output; the protocol does not read it
	Progress   Progress    // the progress of a restore
}

// Progress is the amount of work done, in bytes. Total is 0 if it is not known.
type Progress struct{ Done, Total int64 }

// Kind is the part that a call has in its run.
type Kind uint8

// The kinds of calls.
const (
	// Read needs no state, so it does not wait for the previous batch.
	Read Kind = iota
	// Compute reads the state that the previous batch leaves.
	Compute
	// Prepare completes the slot's write sets and makes them durable.
	Prepare
	// Offer is Prepare for a batch with output that the slots deliver. The targets check that output first, so it waits
	// until the slot has delivered and applied the previous batch.
	Offer
)

// Prepares reports whether a call of this kind is the last of a run that may commit.
func (k Kind) Prepares() bool { return k == Prepare || k == Offer }

// Call asks a slot to execute one step of a run.
type Call struct {
	Run      Run
	Step     uint32 // from 1; a slot need not take part in every step
	Kind     Kind
	Ref      Ref
	Previous Ref           // the attempt that this one builds on
	Owners   []batch.Epoch // by slot
	Needs    []FrameID
	Body     []byte
}

// FrameID identifies a frame among those that a slot gets in one run.
type FrameID struct {
	Step uint32
	From int
}

// Frame carries data from one slot to another.
type Frame struct {
	Run Run
	FrameID
	Body *spill.Blocks
}

// Reply is the outcome of a call.
type Reply struct {
	Run    Run
	Step   uint32
	Slot   int
	Sent   []int // the slots that got a frame
	Failed bool  // Body describes an error
	Body   *spill.Blocks
}

// Parcel is a [Frame] or a [Reply]: a message whose body can have any size.
type Parcel interface {
	Message
	origin() (Run, FrameID)
	body() *spill.Blocks
	with(body *spill.Blocks) Parcel
}

func (f Frame) origin() (Run, FrameID) { return f.Run, f.FrameID }
func (r Reply) origin() (Run, FrameID) { return r.Run, FrameID{r.Step, r.Slot} }

func (f Frame) body() *spill.Blocks { return f.Body }
func (r Reply) body() *spill.Blocks { return r.Body }

func (f Frame) with(body *spill.Blocks) Parcel {
	f.Body = body
	return f
}

func (r Reply) with(body *spill.Blocks) Parcel {
	r.Body = body
	return r
}

// Piece carries some consecutive blocks of a parcel from one [Courier] to another.
type Piece struct {
	Parcel Parcel      // holds only the blocks of this piece
	Sender batch.Epoch // the epoch to which the Ack is addressed
	Index  int         // from 0
	Last   bool
}

// Ack tells the sender of a parcel how many of its pieces the recipient has stored.
type Ack struct {
	Run    Run
	Step   uint32
	By     int // a slot, or ToMaster
	Pieces int
}

// Failure tells the master that a slot could not send or store a parcel, which may happen between its steps.
type Failure struct {
	Run   Run
	Slot  int
	Cause []byte // encoded like the body of a failed reply
}

// Error makes a Failure the error of its run.
func (f Failure) Error() string { return fmt.Sprintf("slot %d cannot carry its messages", f.Slot) }

func (Decision) message() {}
func (Report) message()   {}
func (Call) message()     {}
func (Frame) message()    {}
func (Reply) message()    {}
func (Piece) message()    {}
func (Ack) message()      {}
func (Failure) message()  {}
