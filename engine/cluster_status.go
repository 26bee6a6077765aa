package engine

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// ClusterStatus is the state of a cluster as one worker knows it. It may be a second old.
type ClusterStatus struct {
	Worker string // the name of this worker
	// Master is the worker that plans and commits batches. It is empty if none has answered lately, and Slots then
	// shows only this worker's slots as assigned.
	Master  string
	Workers []string     // this one, the master and the slots' owners, by name
	Owned   []int        // the slots that are assigned to this worker
	Slots   []SlotStatus // by slot
}

// SlotStatus is the state of one slot of a cluster.
type SlotStatus struct {
	Slot    int
	Worker  string     // empty if no owner is known
	Phase   string     // unassigned, restoring or ready
	Applied batch.Txid // the last batch in the slot's store
	// Restored is the number of bytes that a restore has read, of about Total. Total is 0 if it is not known.
	Restored, Total int64
}

// Cluster reports the state of the pipeline's cluster from memory. It returns nil without [WithCluster].
func (h *Handle) Cluster() *ClusterStatus {
	c := h.run.Cluster()
	if c == nil {
		return nil
	}
	st := &ClusterStatus{Worker: c.Worker, Master: c.Master, Workers: c.Workers(), Owned: slices.Clone(c.Owned)}
	for _, s := range c.Slots {
		st.Slots = append(st.Slots, SlotStatus{
			Slot: s.Slot, Worker: s.Worker, Phase: string(s.Phase), Applied: s.Applied, Restored: s.Restored, Total: s.Total,
		})
	}
	return st
}
