package updater

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Windows describes the windows of an updater. The operator needs no sizes, because each key has both of its bounds.
type Windows struct {
	// Clock ends the windows. It is Settings.Clock, or that of Settings.Alarm.
	Clock plan.Clock
}

// Window is the window [Start, End) of a key, in nanoseconds.
type Window struct {
	Start, End int64
	keyBytes   int
}

// WindowColumns returns the columns that [AppendWindow] writes.
func WindowColumns() []state.Column {
	return []state.Column{{Name: "window_start", Type: "timestamp"}, {Name: "window_end", Type: "timestamp"}}
}

// AppendWindow begins the key of an updater with windows.
func AppendWindow(dst []byte, start, end int64) []byte {
	return value.AppendKeyTime(value.AppendKeyTime(dst, start), end)
}

// openWindow reads the window of the current key, whose timers are open.
func (o *operator) openWindow(c *plan.KeyContext) error {
	if o.settings.Windows == nil {
		return nil
	}
	start, rest, err := value.DecodeKey(c.Key)
	if err != nil {
		return opstate.Corrupt(err)
	}
	end, rest, err := value.DecodeKey(rest)
	if err != nil {
		return opstate.Corrupt(err)
	}
	o.call.Window = Window{Start: start.Nanos(), End: end.Nanos(), keyBytes: len(c.Key) - len(rest)}
	t := o.timersOf(o.settings.Windows.Clock)
	t.end = end.Nanos()
	if t.count > 0 && t.end != never { // the stored number includes the end
		t.count--
	}
	return nil
}

// hasEnded reports whether the key's window has ended, and its timers on the window's clock have fired.
func (o *operator) hasEnded() bool {
	if o.settings.Windows == nil {
		return false
	}
	t := o.timersOf(o.settings.Windows.Clock)
	return t.end <= t.now && t.first() == never
}

// withinWindow moves the results of a timer at the end of a window in event time to its last nanosecond.
func (o *operator) withinWindow(s Stamp) Stamp {
	if w := o.settings.Windows; w != nil && w.Clock == plan.ClockEvent {
		s.Time = min(s.Time, o.call.Window.End-1)
	}
	return s
}
