package compute

import (
	"bytes"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// This file gives the results of a plan.Fold with plan.EmitOnTime their timings. A window that ends is emitted in the
// same way as one that closes, so Bounds.Closing has both.

func emitsOnTime(st *plan.State) bool { return st != nil && st.Emit&plan.EmitOnTime != 0 }

// marksClosingRows reports whether the rows of a state's closing windows go through markTimings.
func marksClosingRows(st *plan.State) bool { return st.Emit&(plan.EmitUpdates|plan.EmitOnTime) != 0 }

// findDue sets Closing and Unchanged for a state with plan.EmitOnTime. known has the windows before the batch,
// and written has the windows for which the batch has deltas.
func (b *Bounds) findDue(st *plan.State, known stateWindows, written map[string]struct{}) {
	name, win := st.Schema.Name, st.Schema.Window
	b.Closing = closingWindows(st, b.Now, known, maps.Clone(written))
	for _, start := range b.Closing {
		_, isWritten := written[string(start)]
		if closed, _ := known.closedAt(string(start)); !isWritten && closed == hasEnded {
			b.Unchanged = append(b.Unchanged, start)
		}
	}
	for _, start := range known.open.dueBy(b.Now) {
		if closingOf(win, name, start) > b.Now { // it has only ended
			b.Closing = append(b.Closing, []byte(start))
		}
	}
	slices.SortFunc(b.Closing, bytes.Compare)
}

// withWritten adds the windows that a batch opens to the known ones. With an allowed lateness, they can lie between one
// that closes and one that ends.
func withWritten(st *plan.State, known stateWindows, written map[string]struct{}) stateWindows {
	all := known.editable()
	for start := range written { // order: a set
		if _, isKnown := all.closedAt(start); !isKnown {
			all.put(st, start, 0)
		}
	}
	return all
}

func hasStart(sorted [][]byte, start []byte) bool {
	_, found := slices.BinarySearchFunc(sorted, start, bytes.Compare)
	return found
}

// emitChange emits a row that the batch has changed, unless it is early and omitted, or its whole window follows.
func (w *shardWorker) emitChange(st *plan.State, key, row []byte) error {
	start := leadingTime(st.Schema.Name, key)
	timing := window.Corrected
	if endOf(st.Schema.Window, st.Schema.Name, string(start)) > w.in.Now {
		timing = window.Early
	}
	if row != nil && (st.Emit.Omits(timing) || hasStart(w.in.Closing, start)) {
		return nil
	}
	w.frame.context.Timing = timing
	return w.emit(key, row)
}

// markTimings puts a byte before the value of each row of the windows in Bounds.Closing. It is the
// plan.TaskContext.Timing of the row, for the task that emits it, which may run on another worker.
func (w *shardWorker) markTimings(st *plan.State, rows []state.Write) {
	for i := range rows {
		start := leadingTime(st.Schema.Name, rows[i].Key)
		timing := window.Final
		switch {
		case hasStart(w.in.Unsent, start):
		case !emitsOnTime(st):
			timing = 0
		case closingOf(st.Schema.Window, st.Schema.Name, string(start)) > w.in.Now:
			timing = window.OnTime
		case hasStart(w.in.Unchanged, start):
			timing = 0
		}
		rows[i].Value = slices.Concat([]byte{byte(timing)}, rows[i].Value)
	}
}

// emitMarked emits a row of markTimings.
func (w *shardWorker) emitMarked(key, marked []byte) error {
	tc := &w.frame.context
	tc.Timing = window.Timing(marked[0])
	tc.Final = tc.Timing != window.OnTime
	return w.emit(key, marked[1:])
}
