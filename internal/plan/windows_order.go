package plan

import (
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/window"
)

// Counts reports whether the windows are count windows. It is false for nil.
func (w *Windows) Counts() bool { return w != nil && w.Shape.Kind() == window.OfCount }

// ClosingOrder returns the order in which the rows of closing windows are emitted. w may be nil.
func (w *Windows) ClosingOrder() roworder.Emission {
	switch {
	case w.Counts():
		return roworder.Triggered
	case !w.ByEventTime():
		return roworder.Own
	case w.Keyed():
		return roworder.Released
	}
	return roworder.Closed
}
