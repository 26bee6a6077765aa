package timefmt

import (
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/window"
)

// LoadZone returns the zone with an IANA name such as Europe/Paris, or with a fixed offset such as +05:30. The rules of
// a named zone come from the machine's database if it has one, just as for the time zone of a window.
func LoadZone(name string) (*time.Location, error) {
	var c civil
	if r := (reader{name}); r.offset(&c) && r.done() {
		return time.FixedZone("", c.offset), nil
	}
	if isPortable(name) {
		if zone, err := window.LoadZone(strings.Clone(name)); err == nil {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("unknown time zone %.40q; use a name such as Europe/Paris or an offset such as +05:30", name)
}

// HasRules reports whether a zone is neither UTC nor a fixed offset. An update of the machine's database can then change it.
func HasRules(name string) bool {
	r := reader{name}
	return name != "" && !strings.EqualFold(name, "UTC") && (!r.offset(new(civil)) || !r.done())
}

// isPortable reports whether each part of a name starts with a capital letter, as those of IANA names do. This excludes
// the files that only some machines have, such as localtime and posix/CET, and other paths to the same file.
func isPortable(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part[0] < 'A' || part[0] > 'Z' {
			return false
		}
	}
	return true
}

// AtWall returns the time at which the clocks of a zone show what a clock in UTC shows at wall. A time that occurs twice
// is the earlier one, and one that the clocks skip moves forward by the length of the gap, as in Java and Python.
func AtWall(wall time.Time, zone *time.Location) time.Time {
	return wall.Add(-time.Duration(offsetAtWall(wall.Unix(), zone)) * time.Second)
}

// Wall is the inverse of AtWall: it returns the time in UTC that reads like t in a zone.
func Wall(t time.Time, zone *time.Location) time.Time {
	_, offset := t.In(zone).Zone()
	return t.Add(time.Duration(offset) * time.Second).UTC()
}

const day = 24 * 60 * 60

func zoneAt(sec int64, zone *time.Location) (abbreviation string, offset int) {
	return time.Unix(sec, 0).In(zone).Zone()
}

// offsetAtWall returns the offset of a zone when its clocks show wall. time.Date leaves the choice open around a
// transition, and picks differently east and west of Greenwich.
func offsetAtWall(wall int64, zone *time.Location) int {
	_, before := zoneAt(wall-day, zone)
	_, after := zoneAt(wall-int64(before), zone)
	if after != before {
		if _, check := zoneAt(wall-int64(after), zone); check == after {
			return after
		}
	}
	return before
}

// namedOffset returns the offset that a zone's name or abbreviation stands for at a wall time. Abbreviations such as CST
// are ambiguous, so only those of the field's zone are accepted.
func namedOffset(name string, wall int64, field *time.Location) (offset int, ok bool) {
	if strings.Contains(name, "/") {
		zone, err := LoadZone(name)
		if err != nil {
			return 0, false
		}
		return offsetAtWall(wall, zone), true
	}
	if field == nil {
		return 0, false
	}
	for _, sec := range [...]int64{wall - day, wall + day, wall - 182*day} {
		if abbreviation, offset := zoneAt(sec, field); abbreviation == name {
			return offset, true
		}
	}
	return 0, false
}
