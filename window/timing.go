package window

import "strconv"

// Timing says when in the life of its window a result was computed. It is Beam's PaneInfo.Timing.
type Timing uint8

// The timings, in the order in which a window has them.
const (
	// Early is a result from before the watermark has reached the window's end.
	Early Timing = iota + 1
	// OnTime is the result when the watermark reaches the window's end. Late values may still correct it.
	OnTime
	// Corrected is a result that has changed after the window's end, within the allowed lateness.
	Corrected
	// Final is the result when the window closes. If the window ends and closes in one batch, as it does without an
	// allowed lateness, it takes the place of OnTime.
	Final
)

var timingNames = [...]string{Early: "early", OnTime: "on_time", Corrected: "corrected", Final: "final"}

// String returns early, on_time, corrected or final.
func (t Timing) String() string {
	if t < Early || t > Final {
		return "Timing(" + strconv.Itoa(int(t)) + ")"
	}
	return timingNames[t]
}
