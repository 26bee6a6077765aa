package plan

import "fmt"

// An edit loses results if it discards what waits in an operator, or if an operator lacks earlier input afterwards. Both
// are assumed of every operator, unless it declares otherwise with the interfaces in this file.

// Holder describes an operator in which rows, windows or timers wait. Each of those stands for a result that a sink or a
// state has yet to get. The store keeps this, so that an edit knows what depends on an operator that it removes.
type Holder struct {
	// State names the owner of its states.
	State string `json:"state"`
	// Item names what waits, in the singular, as in "open window".
	Item string `json:"item"`
	// Timing is the same for two operators that release the results of the same input at the same times. It is empty if
	// each result is emitted as soon as its last row arrives.
	Timing string `json:"timing,omitempty"`
	// Clocks names the sources whose watermarks release its results, sorted.
	Clocks []string `json:"clocks,omitempty"`
	// IsSensitive says that the release of a row also depends on other rows or on the user's functions, as the end of a
	// session does. Any edit upstream can then change what waits.
	IsSensitive bool `json:"sensitive,omitempty"`
	// IsUntimed says that rows wait for further rows, without a timer.
	IsUntimed bool `json:"untimed,omitempty"`
	// IsJoin says that rows wait for those of another stream.
	IsJoin bool `json:"join,omitempty"`
	// Unmatched has the sides of a join whose rows are emitted without a match.
	Unmatched [2]bool `json:"unmatched,omitzero"`
	// Sinks and States name all that are downstream of it, sorted. States has only those that the user has named.
	Sinks  []string `json:"sinks,omitempty"`
	States []string `json:"states,omitempty"`
}

// Holding is an Operator that declares what waits in it.
type Holding interface {
	// Holds sets the fields of a Holder that describe the operator itself. holds is false if nothing ever waits. own is
	// the operator's state. Stores have the texts of the result, and compare them with those of later releases.
	Holds(own *State) (h Holder, holds bool)
}

// HoldsNothing is embedded by an operator whose stored rows never stand for a result that it has yet to emit.
type HoldsNothing struct{}

// Holds implements Holding.
func (HoldsNothing) Holds(*State) (Holder, bool) { return Holder{}, false }

// Holder describes what waits in the exchange, as Holding does.
func (e *Exchange) Holder() (_ Holder, holds bool) {
	own := e.OwnState()
	if e.HasTimeWindows() {
		rows := e.Rows()
		h := windowsHolder(rows, own.Clock)
		if rows.AllowedLateness > 0 {
			h.Timing += fmt.Sprintf(", allowed lateness %d", rows.AllowedLateness)
		}
		return h, rows.Emit.OnlyClosed() || rows.Emit&EmitOnTime != 0
	}
	switch op := e.NewOperator().(type) {
	case nil: // a Fold without windows emits each change at once
		return Holder{}, false
	case Holding:
		return op.Holds(own)
	}
	return Holder{Item: "stored row", Timing: "undeclared", IsSensitive: true, IsUntimed: true}, true
}

func windowsHolder(rows *State, clock Clock) Holder {
	w := rows.Schema.Window
	if w == nil {
		return Holder{Item: "open session", Timing: fmt.Sprintf("gap %d, clock %d", rows.Gap, clock), IsSensitive: true}
	}
	timing := fmt.Sprintf("size %d, slide %d, offset %d, zone %q, clock %d", w.Size, w.Slide, w.Offset, w.Zone, clock)
	if w.Calendar {
		timing += ", calendar"
	}
	return Holder{Item: "open window", Timing: timing}
}

// OnlyClosed reports whether the rows of a window go to the next stage only when it closes.
func (e Emit) OnlyClosed() bool { return e&EmitCloses != 0 && e&EmitUpdates == 0 }

// ClockHolder returns the Holder of an operator that releases each item when the clock of its state passes that item's
// own time.
func (s *State) ClockHolder(item string) Holder {
	return Holder{Item: item, Timing: fmt.Sprintf("clock %d, as of %t", s.Clock, s.AsOf != nil)}
}

// Remembering is an Operator that declares how its results for later rows depend on the earlier ones.
type Remembering interface {
	// HarmOfGap says what happens to a sink or a state downstream if the operator lacks earlier input, in words that
	// follow that name. It is empty if nothing does.
	HarmOfGap() string
}

// UndeclaredHarm stands for the HarmOfGap of all other operators.
const UndeclaredHarm = "may get wrong results"

// HarmOfGap is Remembering.HarmOfGap for the exchange.
func (e *Exchange) HarmOfGap() string {
	if op, declares := e.NewOperator().(Remembering); declares {
		return op.HarmOfGap()
	}
	return UndeclaredHarm
}
