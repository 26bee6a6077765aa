package vecop

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/timefmt"
)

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
