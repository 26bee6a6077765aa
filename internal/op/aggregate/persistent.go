package aggregate

import (
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// LateRows says what a session operator does with late rows.
type LateRows uint8

// The ways to handle late rows.
const (
	RejectLate  LateRows = iota // record them in the state _rejected
	ForwardLate                 // emit them as rows of kind Late
	DropLate                    // discard them: another operator over the same rows forwards them
)

// keyedKind names the operators of sessions and count windows in their stored settings.
const keyedKind = "keyed windows"

// Persistent describes a persistent aggregate, with or without windows. Both front ends compile to it.
type Persistent struct {
	// Aggregate combines cells. If its Update is nil, the first delta is the value and later ones are merged into it.
	keyedwindow.Aggregate
	State       string         // the name of the state that holds the results
	Key, Values []state.Column // Key excludes the columns of the window
	Windows     *plan.Windows

	// These are copied to the fields of plan.State with the same names. Keyed windows are never mergeable.
	Zero        func() []byte
	Mergeable   bool
	Appends     bool
	HidesOpen   bool
	Emit        plan.Emit
	TimeSources []int

	// Step is the label of the rows that a session operator rejects.
	Step string
	// Late is called when a session operator is created, after the whole pipeline is known. nil means RejectLate.
	Late func() LateRows
}

// Schemas returns the schema of the results and, for keyed windows, that of the state that holds the open windows.
func (a Persistent) Schemas() (rows, open state.Schema) {
	switch {
	case !a.Windows.Keyed():
		rows = state.Schema{Name: a.State, Kind: "aggregate", Window: a.Windows.Fixed(), Key: a.Key, Values: a.Values}
		if rows.Window != nil {
			rows.Key = append(rows.Window.Columns(), a.Key...)
		}
	case a.Windows.Shape.Kind() == window.OfSession:
		open, rows = keyedwindow.SessionSchemas(a.State, a.Key, a.Values)
	default:
		open, rows = keyedwindow.CountSchemas(a.State, a.Key, a.Values)
	}
	return rows, open
}

// Exchange builds the exchange that maintains the aggregate. If it hides sliding windows, the one of
// sliding.NewExchange must precede it. Until the plan runs, the caller may still set Next and Parallel, change
// State.TimeSources and Rows().Emit, and call ttl.Install.
func (a Persistent) Exchange(name string) *plan.Exchange {
	if a.Update == nil {
		a.Update = keyedwindow.MergeInto(a.Merge)
	}
	schema, open := a.Schemas()
	rows := &plan.State{Schema: schema, Zero: a.Zero, Emit: a.Emit, Lists: a.Lists, Appends: a.Appends, HidesOpen: a.HidesOpen}
	if a.Windows != nil {
		rows.AllowedLateness = int64(a.Windows.AllowedLateness)
	}
	e := plan.NewExchange(name, nil)
	if a.Custom != nil {
		e.Custom = a.Custom
	}
	if a.Windows.Keyed() {
		e.Kind = &plan.Process{
			State: &plan.State{Schema: open, Settings: plan.SettingsOf(keyedKind, a.operator(0))}, Output: rows,
			NewOperator: func() plan.Operator { return a.operator(rows.Emit) },
		}
		if a.Windows.Shape.Kind() == window.OfSession {
			rows.Gap = a.Windows.Shape.Size()
		}
	} else {
		e.Kind = &plan.Fold{Merge: a.Merge, State: rows}
		update := a.Update
		rows.Mergeable = a.Mergeable
		rows.Derived = a.HidesOpen
		rows.Update = func(dst, old, delta []byte) ([]byte, bool, error) {
			v, err := update(dst, old, delta)
			return v, true, err
		}
	}
	e.OwnState().TimeSources = a.TimeSources
	if a.Windows != nil && !a.Windows.ByEventTime() {
		e.OwnState().Clock = plan.ClockBatch
	}
	return e
}

func (a Persistent) operator(emit plan.Emit) plan.Operator {
	shape, retention := a.Windows.Shape, int64(a.Windows.Retention)
	if shape.Kind() == window.OfCount {
		n, every := shape.Values()
		return &keyedwindow.Count{
			Aggregate: a.Aggregate, N: n, Every: every, Trailing: shape.Trailing(), Retention: retention, Emit: emit,
		}
	}
	late := RejectLate
	if a.Late != nil {
		late = a.Late()
	}
	return &keyedwindow.Session{
		Aggregate: a.Aggregate, Step: a.Step, Gap: shape.Size(), Retention: retention, ByBatch: shape.BatchTime(),
		Emit: emit, SendLate: late == ForwardLate, DropLate: late == DropLate,
		HidesOpen: a.HidesOpen, AllowedLateness: int64(a.Windows.AllowedLateness),
	}
}

// KeepWindows gives plan.UnlimitedRetention to an exchange that has been built with the windows w.
func KeepWindows(e *plan.Exchange, w *plan.Windows) {
	w.Retention = plan.UnlimitedRetention
	if fixed := e.Rows().Schema.Window; fixed != nil {
		fixed.Retention = int64(w.Retention)
	} else if own := e.OwnState(); own.Settings != nil {
		own.Settings = plan.SettingsOf(keyedKind, e.NewOperator())
	}
}
