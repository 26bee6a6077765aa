package filesink

import (
	"fmt"
	"time"
)

// Unit is the period whose rows share a directory.
type Unit string

// The units. Days and hours are in UTC.
const (
	Day  Unit = "day"
	Hour Unit = "hour"
)

// NoTime names the directory of rows without a time. Hive and compatible readers treat it as null.
const NoTime = "__HIVE_DEFAULT_PARTITION__"

// Folder returns the directory for a time: day=2026-01-31, or day=2026-01-31/hour=07. The zero time means no time.
func Folder(at time.Time, unit Unit) string {
	day, hour := NoTime, NoTime
	if !at.IsZero() {
		at = at.UTC()
		day, hour = at.Format(time.DateOnly), at.Format("15")
	}
	if unit == Day {
		return "day=" + day
	}
	return fmt.Sprintf("day=%s/hour=%s", day, hour)
}

// Check validates the unit.
func (u Unit) Check() error {
	if u != Day && u != Hour {
		return fmt.Errorf("by: %q is neither day nor hour", u)
	}
	return nil
}
