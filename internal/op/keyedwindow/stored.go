package keyedwindow

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// FromStored returns a task that takes the rows of an operator's output state, and passes each to next as the operator
// has emitted it.
func FromStored(next plan.StageTask) plan.StageTask { return storedRows{next} }

type storedRows struct{ plan.StageTask }

// Row implements plan.StageTask.
func (s storedRows) Row(key, cells []byte) (err error) {
	var bounds [2]int64
	for i := range bounds {
		var v value.Value
		if v, key, err = value.DecodeKey(key); err != nil {
			return err
		}
		if v.Kind() == value.Time {
			bounds[i] = v.Nanos()
		} else {
			bounds[i] = v.Int()
		}
	}
	return s.StageTask.Row(key, AppendRow(nil, Row{Kind: Update, Start: bounds[0], End: bounds[1], Cells: cells}))
}
