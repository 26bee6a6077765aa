package protocol

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// Action is something that a [Slot] asks of its caller. The caller starts actions in order. If Append, Deliver, Apply or
// Seed fails, or a message may have been lost, it discards the Slot and claims the slot again.
//
//sumtype:decl
type Action interface{ action() }

// Send passes a message to the slot's [Courier].
type Send struct{ Envelope }

// Execute runs one step. [Slot.Executed] answers it, even after Cancel.
type Execute struct {
	Call   Call
	Frames []*spill.Blocks // one for each of Call.Needs
	// Over lists the runs whose write sets lie between the store and this run, oldest first.
	Over []Run
}

// Cancel interrupts the step that a run is executing.
type Cancel struct{ Run Run }

// Release frees what a run holds, also in the courier. Steps that are executing over its write sets may still
// read them.
type Release struct{ Run Run }

// Append adds a run's write sets and output to the journal, with the highest txid that is known to be committed and
// delivered. [Slot.Appended] answers it, and there is one at a time.
type Append struct {
	Run       Run
	Ref       Ref
	Committed batch.Txid
}

// Deliver makes the targets hold the output of the next committed batch, if it has any. The targets have prepared that
// output, unless it comes from a restore; then they may hold it already. [Slot.Delivered] answers it.
type Deliver struct{ Ref Ref }

// Withdraw drops what the targets have prepared for a run that will not be delivered. [Slot.Withdrawn] answers it.
type Withdraw struct{}

// Apply writes the next committed write sets to the store. [Slot.Applied] answers it, and there is one at a time.
type Apply struct {
	Run Run // zero if the write sets come from a restore
	Ref Ref
}

// Seed replaces the slot's store and journal with its share of the master's rows, which are at Txid. [Slot.Seeded]
// answers it. Nothing else is in progress meanwhile.
type Seed struct {
	Generation uint64
	Txid       batch.Txid
}

// Resign says that the slot has a later owner. The caller discards the Slot. It may claim the slot again after the
// group has confirmed the assignment.
type Resign struct{ Owner batch.Epoch }

// Stop says that the slot lacks data that the ledger has committed. If a fenced write to the journal fails, a later
// owner has that data, and the caller treats Stop as Resign. Otherwise the pipeline cannot continue.
type Stop struct{ Err error }

// Finish says that a bounded run has reached its end.
type Finish struct{}

func (Send) action()     {}
func (Execute) action()  {}
func (Cancel) action()   {}
func (Release) action()  {}
func (Append) action()   {}
func (Deliver) action()  {}
func (Withdraw) action() {}
func (Apply) action()    {}
func (Seed) action()     {}
func (Resign) action()   {}
func (Stop) action()     {}
func (Finish) action()   {}
