package engine

import (
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// AllowedLateness lets late values correct a tumbling, sliding or session window in event time, like Flink's
// allowedLateness and Beam's withAllowedLateness. The default is 0.
//
// [Updates] and [FromState] then emit a window's results when the watermark reaches its end, and again in each batch that
// changes them. The window closes once the watermark is d past its end. That is when [Closed] emits it, when its
// [Retention] begins, and when further values for it are late. A late value that extends a session replaces it, and the
// longer session appears when the watermark has reached its own end.
//
// The results have no event time, because they can change after a window downstream has closed. If you change d later,
// the state must be rebuilt.
func AllowedLateness(d time.Duration) WindowOption {
	return func(w *windowSettings) { w.lateness = d }
}

// latenessText is what the text of a plan adds to its windows.
func latenessText(w *plan.Windows) string {
	if !w.HasLateness() {
		return ""
	}
	return ", allowed lateness " + w.AllowedLateness.String()
}
