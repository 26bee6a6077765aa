package remote

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/state"
)

// Each slot has a spill.Space for each run, as one process has for each batch. All spaces of a worker share one budget.

// Memory returns the budget of the worker, or nil if it has no limit.
func (w *Worker) Memory() *spill.Pool { return w.memory }

// NewSpace returns a space within the budget of the worker. The caller closes it.
func (w *Worker) NewSpace() *spill.Space { return w.memory.NewSpace() }

// Spilled reports whether a run that has executed its Prepare has write sets on disk. A later run cannot read through
// those, and must wait until the store holds them.
func (s *Slot) Spilled(run protocol.Run) bool {
	return slices.ContainsFunc(s.Sets(run), func(set *state.WriteSet) bool { return set.Spilled != nil })
}

// move calls work, which moves rows into or out of messages. Like a task, it may hold a few pieces beyond the budget, so
// only as many slots do this at once as there are cores. Afterwards, all that the run holds is within the budget.
func (r *slotRun) move(ctx context.Context, work func() error) error {
	if err := r.worker.moving.Acquire(ctx); err != nil {
		return err
	}
	defer r.worker.moving.Release()
	if err := work(); err != nil {
		return err
	}
	for slot := range r.outgoing {
		r.outgoing[slot].endBlock()
	}
	for slot := range r.output.outbound {
		r.output.outbound[slot].endBlock()
	}
	for _, rows := range r.rows {
		rows.Pause()
	}
	return r.space.Err()
}

// rowsIn returns the buffer in a field of an inbox, which it creates at its first use.
func (r *slotRun) rowsIn(field **spill.SortBuffer) *spill.SortBuffer {
	if *field == nil {
		*field = r.space.NewSortBuffer()
		r.rows = append(r.rows, *field)
	}
	return *field
}
