package cluster

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// Status is the state of a cluster as one worker knows it. It may be a second old.
type Status struct {
	Worker string // the name of this worker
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
	// Behind is set by the master until the owner has applied all that was committed before it took over. An owner
	// whose journal has lost writes can be Ready for a moment, but stays behind.
	Behind bool `json:",omitempty"`
}

// Phase is how far a slot's owner is from processing batches.
type Phase string

// The phases of a slot.
const (
	Unassigned Phase = "unassigned"
	Restoring  Phase = "restoring"
	Ready      Phase = "ready"
)

func statusOf(r protocol.Report) SlotStatus {
	s := SlotStatus{
		Slot: r.Slot, Worker: r.Worker, Epoch: r.Epoch, Phase: Restoring, Applied: r.Applied,
		Restored: r.Progress.Done, Total: r.Progress.Total,
	}
	if r.Restored && r.Generation != 0 {
		s.Phase = Ready
	}
	return s
}

// Status returns the state of the cluster. It does no I/O.
func (w *Worker) Status() Status {
	st := Status{Worker: w.cfg.Name, Slots: make([]SlotStatus, w.slots)}
	w.mu.Lock()
	var own []SlotStatus
	for slot := range st.Slots {
		st.Slots[slot] = SlotStatus{Slot: slot, Phase: Unassigned}
		if o := w.owners[slot]; o != nil && o.assigned() {
			st.Owned = append(st.Owned, slot)
			own = append(own, *o.status.Load())
		}
	}
	w.mu.Unlock()
	view, leads := w.bulletin.view()
	if leads {
		view = masterView{Master: w.cfg.Name, Slots: w.reportedSlots()}
	}
	st.Master = view.Master
	copy(st.Slots, view.Slots)
	for _, s := range own {
		st.Slots[s.Slot] = s
	}
	return st
}

const waitingNote = "the cluster runs another version of the pipeline, so this worker has no slots; " +
	"a new version takes over when it has as many workers"

// waits reports whether the cluster runs another version of the pipeline.
func (w *Worker) waits() bool {
	s := w.Standing()
	return s != fabric.Running && s != fabric.Leaving
}

// Warnings returns notices for operators that do not make the worker unready.
func (w *Worker) Warnings() []string {
	if w.waits() {
		return []string{waitingNote}
	}
	if w.Standing() == fabric.Leaving {
		return []string{"another version of the pipeline takes over once the master is not paused, " +
			"and all batches that it has begun are committed and delivered"}
	}
	return nil
}

// Unready returns the reasons why the worker cannot do its part. The master needs all slots, the others only their own.
func (w *Worker) Unready() (reasons []string) {
	member, master := w.post.lookup(protocol.ToMaster)
	if member == nil {
		return []string{"joining the cluster"}
	}
	if _, err := member.Assigned(); err != nil {
		reasons = append(reasons, "not in the cluster's group: "+err.Error())
	}
	// A rollout stops an old worker as soon as a new one is ready. If the new one gives its version enough workers to
	// take over, the rollout must wait for the handover.
	if s := w.Standing(); s == fabric.Uncounted {
		reasons = append(reasons, "the pipeline is being compared with the stored one")
	} else if s == fabric.Next {
		reasons = append(reasons, "waiting for the master to hand over to this version of the pipeline")
	}
	w.mu.Lock()
	for slot := range w.slots {
		if o := w.owners[slot]; o != nil {
			if reason := o.undelivered.Load(); reason != nil {
				reasons = append(reasons, *reason)
			}
		}
	}
	w.mu.Unlock()
	st := w.Status()
	if st.Master == "" {
		reasons = append(reasons, "the cluster has no master at the moment")
	}
	for _, phase := range []Phase{Unassigned, Restoring} {
		var slots []int
		for _, s := range st.Slots {
			if s.Phase == phase && (master != nil || slices.Contains(st.Owned, s.Slot)) {
				slots = append(slots, s.Slot)
			}
		}
		if slots != nil {
			reasons = append(reasons, fmt.Sprintf("slots %v are %s", slots, phase))
		}
	}
	return reasons
}
