package decode

import (
	"errors"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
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

// RemedyUnit is the remedy for times that are numbers of an unknown unit.
var RemedyUnit = phrase.Of("%s timestamp_s, timestamp_ms, timestamp_us or timestamp_ns",
	phrase.ByLanguage{YAML: "declare the field under types as", SQL: "set the option types.COLUMN to"})

// timeRemedy adds the setting that would make a time readable to the error that refused it.
func timeRemedy(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, timefmt.ErrNeedsLayout):
		return phrase.WithRemedy(err, phrase.ByLanguage{
			YAML: timefmt.LayoutRemedy(err, layoutInYAML),
			SQL:  timefmt.LayoutRemedy(err, layoutInSQL),
		})
	case errors.Is(err, timefmt.ErrNeedsUnit):
		layout := phrase.ByLanguage{
			YAML: timefmt.LayoutBeforeUnit(err, layoutInYAML),
			SQL:  timefmt.LayoutBeforeUnit(err, layoutInSQL),
		}
		return phrase.WithRemedy(err, phrase.Of("%s%s", layout, RemedyUnit))
	case errors.Is(err, timefmt.ErrNeedsZone):
		return phrase.WithRemedy(err, phrase.ByLanguage{
			YAML: "set the field's zone under types, as in {type: timestamp, zone: America/Chicago}",
			SQL:  "name the time zone, as in SET timezone = 'America/Chicago'",
		})
	}
	return err
}

func layoutInYAML(layout string) string {
	return `{type: timestamp, layout: "` + layout + `"} under types`
}

func layoutInSQL(layout string) string { return `the option "types.COLUMN.layout" = '` + layout + `'` }
