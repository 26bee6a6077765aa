package aggregate

import (
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// Keyed has the settings of a Retracting with sessions or count windows.
type Keyed struct {
	Windows *plan.Windows
	// Step labels the late changes of sessions. With ForwardsLate, late inserts are emitted instead.
	Step         string
	ForwardsLate bool
	// OnlyFull emits a count window only while it has all its rows.
	OnlyFull bool
}

// KeyedSchemas is Schemas for sessions and count windows. All windows of a group are stored under the group's key.
func (a Retracting) KeyedSchemas(results state.Schema, w *plan.Windows) (groups, index state.Schema) {
	results.Key = results.Key[2:]
	groups, index = a.Schemas(results)
	groups.Values = append(groups.Values, state.Column{Name: w.Shape.String()})
	groups.Values = append(groups.Values, plantext.LatenessColumns(w.AllowedLateness)...)
	return groups, index
}

// InstallKeyed is Install for the exchange of a Persistent with sessions or count windows. It emits a keyedwindow.Row for
// each window that changes.
func (a Retracting) InstallKeyed(e *plan.Exchange, k Keyed) {
	process := e.Process()
	rows, shape := process.Output, k.Windows.Shape
	rows.Zero = nil
	rows.Lists = false
	rows.Appends = false
	groups, index := a.KeyedSchemas(rows.Schema, k.Windows)
	process.State.Schema = groups
	process.State.Settings = nil // that schema has the windows, and the values have their timers
	process.Index = &plan.State{Schema: index}
	process.Changes = plan.Consolidated
	process.NewOperator = func() plan.Operator {
		out := keyedwindow.Output{Emit: rows.Emit, Counts: shape.Kind() == window.OfCount}
		if out.Counts {
			size, every := shape.Values()
			order := opstate.ByValues{}
			return &countWindows{
				Output: out, size: size, every: every, first: keyedwindow.FirstStart(size, every, shape.Trailing()),
				onlyFull: k.OnlyFull, group: a.operator(),
				rows: opstate.Map{Order: order}, changed: opstate.Marks{Map: opstate.Map{Order: order}},
			}
		}
		return &sessions{
			Output: out, gap: shape.Size(), retention: int64(k.Windows.Retention), forwardsLate: k.ForwardsLate,
			late:    lateChanges{step: k.Step, upstream: a.Upstream, allowed: k.Windows.AllowedLateness},
			current: a.operator(), rows: opstate.Map{Counted: true},
		}
	}
}
