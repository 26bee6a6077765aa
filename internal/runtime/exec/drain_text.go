package exec

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/humanize"
)

// String says in one line what is open and why.
func (o OpenWindows) String() string {
	text := fmt.Sprintf("%s: %s still open, until %s", o.State,
		humanize.Count(o.Count, o.Kind+" is", o.Kind+"s are"), o.Until.Format(time.RFC3339Nano))
	switch {
	case o.ByBatch:
		return text + " of batch time, which only a later run reaches"
	case o.HeldBy.Topic == "":
		return text + "; there is no watermark, because source " + o.HeldBy.Source + " has no partition"
	case o.Watermark.IsZero():
		return fmt.Sprintf("%s; there is no watermark, because %s has shown no event time", text, o.HeldBy)
	}
	text += fmt.Sprintf("; the watermark is %s, held by %s", o.Watermark.Format(time.RFC3339Nano), o.HeldBy)
	if o.Lateness > 0 {
		text += fmt.Sprintf(" and a lateness of %s", o.Lateness)
	}
	return text
}
