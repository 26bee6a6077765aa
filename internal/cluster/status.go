package cluster

import (
	"github.com/tridentd/tridentd/batch"
)

// Status is the state of a cluster as one worker knows it. It may be a second old.
type Status struct {
	Worker string // this one
	Owned  []int  // the slots that are assigned to this worker
	// Master is the worker that plans and commits batches. It is empty if none has answered lately, and Slots then
	// holds only what this worker knows of its own.
	Master string
	Slots  []SlotStatus // by slot
}

// SlotStatus is the state of one slot.
type SlotStatus struct {
	Slot    int
	Worker  string // empty if no owner is known
	Epoch   batch.Epoch
	Phase   Phase
	Applied batch.Txid // the last batch in the slot's store
	// Restored is the number of bytes that a restore has read, of about Total. Total is 0 if it is not known.
	Restored, Total int64
}

// Phase is how far a slot's owner is from processing batches.
type Phase string

// The phases of a slot.
const (
	Unassigned Phase = "unassigned"
	Restoring  Phase = "restoring"
	Ready      Phase = "ready"
)
