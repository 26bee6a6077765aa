package plan

import (
	"encoding/json"
	"math"
	"time"

	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// Windows describes the windows of an aggregate. A nil *Windows stands for an aggregate without windows.
type Windows struct {
	// Shape must be valid.
	Shape     window.Windows
	Retention time.Duration // how long the rows of a closed window are kept
	// HidesOpen says that nobody reads the open windows. See State.HidesOpen.
	HidesOpen bool
	// AllowedLateness is how long after its end a window closes.
	AllowedLateness time.Duration
	// Early, if set, asks for early results, and is the least batch time between those of a key. Windows without an
	// AllowedLateness have early results anyway.
	Early *time.Duration
}

// Keyed reports whether the boundaries depend on the rows of each key, as those of sessions and count windows do. An
// operator maintains such windows and takes one delta for each row.
func (w *Windows) Keyed() bool { return w != nil && w.Shape.Kind() != window.OfTime }

// ByEventTime reports whether the watermark closes the windows. Only then can a row be late.
func (w *Windows) ByEventTime() bool {
	return w != nil && w.Shape.Kind() != window.OfCount && !w.Shape.BatchTime()
}

// Simple reports whether the windows tumble in UTC event time, so that window.Start finds the only window of a row.
// Other tumbling and sliding windows need a window.Layout.
func (w *Windows) Simple() bool {
	return w.ByEventTime() && !w.Keyed() && w.Shape.Slide() == 0 && w.Shape.ZoneName() == ""
}

// Fixed returns the stored description of tumbling or sliding windows, and nil for all others.
func (w *Windows) Fixed() *state.Window {
	if w == nil || w.Keyed() {
		return nil
	}
	months, _ := w.Shape.Months()
	return &state.Window{
		Size: w.Shape.Size(), Offset: w.Shape.OffsetNanos(), Retention: int64(w.Retention),
		Slide: w.Shape.Slide(), Zone: w.Shape.ZoneName(), Calendar: months > 0, ByBatch: w.Shape.BatchTime(),
		AllowedLateness: int64(w.AllowedLateness),
	}
}

// storedWindows is the stored form of Windows.
type storedWindows struct {
	Kind                           window.Kind
	Size, Slide, Offset, Retention time.Duration  `json:",omitempty"`
	Rows, Every                    int64          `json:",omitempty"`
	Zone                           string         `json:",omitempty"`
	ByBatch, HidesOpen             bool           `json:",omitempty"`
	Months, EveryMonths            int            `json:",omitempty"`
	Trailing                       bool           `json:",omitempty"`
	AllowedLateness                time.Duration  `json:",omitempty"`
	Early                          *time.Duration `json:",omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (w *Windows) MarshalJSON() ([]byte, error) {
	s := w.Shape
	rows, every := s.Values()
	months, everyMonths := s.Months()
	return json.Marshal(storedWindows{
		s.Kind(), time.Duration(s.Size()), time.Duration(s.Slide()), time.Duration(s.OffsetNanos()), w.Retention,
		rows, every, s.ZoneName(), s.BatchTime(), w.HidesOpen,
		months, everyMonths, s.Trailing(),
		w.AllowedLateness, w.Early,
	})
}

// UnmarshalJSON implements json.Unmarshaler.
func (w *Windows) UnmarshalJSON(text []byte) error {
	var s storedWindows
	if err := json.Unmarshal(text, &s); err != nil {
		return err
	}
	switch {
	case s.Trailing:
		w.Shape = window.TrailingCount(s.Rows, s.Every)
	case s.Kind == window.OfCount:
		w.Shape = window.SlidingCount(s.Rows, s.Every)
	case s.Kind == window.OfSession:
		w.Shape = window.Session(s.Size)
	case s.EveryMonths != 0:
		w.Shape = window.SlidingMonths(s.Months, s.EveryMonths)
	case s.Months != 0:
		w.Shape = window.Months(s.Months)
	case s.Slide != 0:
		w.Shape = window.Sliding(s.Size, s.Slide)
	default:
		w.Shape = window.Tumbling(s.Size)
	}
	w.Shape, w.Retention = w.Shape.Offset(s.Offset).Zone(s.Zone), s.Retention
	w.HidesOpen = s.HidesOpen
	w.AllowedLateness = s.AllowedLateness
	w.Early = s.Early
	if s.ByBatch {
		w.Shape = w.Shape.ByBatchTime()
	}
	return w.Shape.Validate()
}

// These are the retentions of closed windows if the user sets none.
const (
	// DefaultRetention is for windows whose results a sink or another state receives.
	DefaultRetention = 7 * 24 * time.Hour
	// UnlimitedRetention is for windows of which the state has the only copy.
	UnlimitedRetention time.Duration = math.MaxInt64
)

// HasTimeWindows reports whether the exchange aggregates in tumbling, sliding or session windows.
func (e *Exchange) HasTimeWindows() bool {
	st := e.Rows()
	return st != nil && (st.Schema.Window != nil || st.Gap > 0)
}

// ClosesWindowsOf reports whether the clock of the exchange's own state closes windows of the named state.
func (e *Exchange) ClosesWindowsOf(name string) bool {
	own := e.OwnState()
	if own == nil {
		return false
	}
	hasSessions := e.HasTimeWindows() && e.Rows().Gap > 0 && e.Rows().Schema.Name == name
	return hasSessions || own.Schema.Name == name || own.Schema.Name == RoleSlides.Of(name)
}

// CanWithhold reports whether a cutoff keeps the exchange from emitting incomplete results as final.
func (e *Exchange) CanWithhold() bool {
	st := e.Rows()
	return e.HasTimeWindows() || st != nil && st.Withholds
}

// IsIncomplete reports whether the window of a state with the given start lacks records, because the state was filled
// from partial input or started empty. Such a window has no final results.
func (c Cutoffs) IsIncomplete(state string, start int64) bool {
	cutoff, isCut := c[state]
	return isCut && start < cutoff
}
