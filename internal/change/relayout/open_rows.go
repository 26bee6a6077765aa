package relayout

import (
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// OpenRows computes the rows of open sliding windows for an aggregate that has hidden them, and no longer does.
type OpenRows struct {
	// From is the companion that holds those windows, as it is before the migration.
	From state.Schema
	// To names the state of the results.
	To string

	window  *state.Window
	convert func(key, val []byte) (newKey, newVal []byte, _ error)
}

// newOpenRows returns the OpenRows of a rewrite for which Reveals is true. results is the step for its stored results.
func newOpenRows(w *plandiff.Rewrite, results Step) *OpenRows {
	return &OpenRows{From: *w.Was.Companions[plan.RoleSlides], To: results.To.Name, window: w.Was.Rows.Window, convert: results.Row}
}

// Each calls merge for the windows in one row of From. The cells must be merged into the row of the results, which may
// have the records from before the windows were hidden.
func (o *OpenRows) Each(row plan.StoredRow, merge func(key, cells []byte) error) error {
	return sliding.OpenRows(o.window, row, func(key, cells []byte) error {
		key, cells, err := o.convert(key, cells)
		if err != nil {
			return err
		}
		return merge(key, cells)
	})
}
