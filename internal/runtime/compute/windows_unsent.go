package compute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// An edit that removes an allowed lateness can make a state emit each change, instead of each window when it ends. Its
// readers then lack the earlier rows of the windows that had not ended. Such a window is unsent: it emits no changes, and
// all its rows when it closes.

// isUnsent is the listedWindow.closedAt of such a window. Its row in windowsState is unsentRow.
const isUnsent = -2

const unsentRow = "\x00\x02"

// AsUnsent returns the row of _windows for a window whose allowed lateness is removed.
func AsUnsent(row []byte) []byte {
	const openRow = "\x00"
	if string(row) == openRow {
		return []byte(unsentRow)
	}
	return row
}

// IsUnsent reports whether a row of _windows is that of an unsent window.
func IsUnsent(row []byte) bool { return string(row) == unsentRow }

// hasUnsent reports whether a state emits its changes, except for those of some windows.
func (w stateWindows) hasUnsent(st *plan.State) bool {
	return w.unsent > 0 && st.Emit&plan.EmitUpdates != 0 && !emitsOnTime(st)
}

// findUnsent sets Unsent. Unless the state emits all closing windows, it also sets Closing and ClosingSpans.
func (b *Bounds) findUnsent(st *plan.State, known stateWindows, clock int64) {
	for start, w := range known.open.all {
		if w.closedAt == isUnsent {
			b.Unsent = append(b.Unsent, []byte(start))
		}
	}
	if st.Emit&plan.EmitCloses == 0 {
		isOpen := func(start []byte) bool { return closingOf(st.Schema.Window, st.Schema.Name, string(start)) > clock }
		b.Closing = slices.DeleteFunc(slices.Clone(b.Unsent), isOpen)
		b.ClosingSpans = consecutiveSpans(st, b.Closing)
	}
}

// isInUnsent reports whether a key of the exchange's state belongs to an unsent window.
func (w *shardWorker) isInUnsent(key []byte) bool {
	return len(w.in.Unsent) > 0 && hasStart(w.in.Unsent, leadingTime(w.exchange.Name, key))
}
