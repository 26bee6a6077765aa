package decode

import (
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
)

// The years of event times. Their nanoseconds fit an int64, with room for the ends of windows.
const (
	FirstYear = 1678
	LastYear  = 2261
)

var (
	minMillis = time.Date(FirstYear, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	maxMillis = time.Date(LastYear+1, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli() - 1
)

// IsEventTime reports whether t is within the years of event times.
func IsEventTime(t value.Instant) bool {
	return t.Era == 0 && t.Nanos >= minMillis*1e6 && t.Nanos < (maxMillis+1)*1e6
}

// timeRemedy adds the setting that would make a time readable to the error that refused it.
func timeRemedy(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, timefmt.ErrNeedsLayout):
		return batch.WithRemedy(err, `set the field's layout under types, as in {type: timestamp, layout: "%d/%m/%Y %H:%M"}`)
	case errors.Is(err, timefmt.ErrNeedsUnit):
		return batch.WithRemedy(err, "declare the field under types as timestamp_s, timestamp_ms, timestamp_us or timestamp_ns")
	case errors.Is(err, timefmt.ErrNeedsZone):
		return batch.WithRemedy(err, "set the field's zone under types, as in {type: timestamp, zone: America/Chicago}")
	}
	return err
}
