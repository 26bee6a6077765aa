package windowop

import (
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

var _, _, _, _ plan.Keeping = (*Session)(nil), (*Count)(nil), (*Join)(nil), (*Expiring)(nil)

// Keeps is part of plan.Keeping.
func (o *Session) Keeps() (waiting, output string) {
	clock := "event"
	if o.ByBatch {
		clock = "batch"
	}
	return "while a session is open", plan.Duration(time.Duration(o.Retention)) + " of " + clock + " time after the session has closed"
}

// Keeps is part of plan.Keeping.
func (o *Count) Keeps() (waiting, output string) {
	return "until a window is full; each key's count of values indefinitely", plan.Duration(time.Duration(o.Retention)) + " of batch time after the window is full"
}

// Keeps is part of plan.Keeping.
func (o *Join) Keeps() (waiting, output string) {
	if o.Window != nil {
		return "until its window closes", ""
	}
	longest := max(o.deadline(0, 0), o.deadline(1, 0))
	return plan.Duration(time.Duration(longest)) + " of event time, until no other row can match it", ""
}
