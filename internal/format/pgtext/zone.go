package pgtext

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/timefmt"
)

// LoadZone returns UTC or a zone with a name such as Europe/Paris, in any case. It refuses abbreviations and offsets, to
// which PostgreSQL gives meanings that few expect: +05 is five hours west of Greenwich.
func LoadZone(name string) (*time.Location, error) {
	if strings.EqualFold(name, "utc") || strings.EqualFold(name, "gmt") || strings.EqualFold(name, "z") {
		return time.UTC, nil
	}
	for _, spelling := range []string{usualSpelling(name), name} {
		if !zoneName.MatchString(spelling) {
			continue
		}
		if zone, err := timefmt.LoadZone(spelling); err == nil {
			return zone, nil
		}
	}
	return nil, pgerror.Errorf(pgerror.InvalidParameterValue,
		"unknown time zone %.40q; use UTC or a name such as Europe/Paris", name)
}

var (
	// zoneName matches a name with a region, and old names such as Japan.
	zoneName = regexp.MustCompile(`/|^[A-Z][a-z]{3,}$`)
	zoneWord = regexp.MustCompile(`[A-Za-z]+`)
)

// irregularWords are the words in the names of zones that are not simply capitalized.
var irregularWords = strings.Fields(
	"ACT GB GMT IN LHI NSW UCT US UTC au es of BajaNorte BajaSur ComodRivadavia DeNoronha DumontDUrville EasterIsland McMurdo")

// usualSpelling returns the name of a zone in the case that the database of zones has it in.
func usualSpelling(name string) string {
	return zoneWord.ReplaceAllStringFunc(name, func(word string) string {
		for _, irregular := range irregularWords {
			if strings.EqualFold(word, irregular) {
				return irregular
			}
		}
		return strings.ToUpper(word[:1]) + strings.ToLower(word[1:])
	})
}

// AtWall returns the time at which the clocks of a zone show wall. If they show it twice, that is the later time. If
// they skip it, the offset from before the change applies.
func AtWall(wall Stamp, zone *time.Location) Stamp {
	if wall.IsInfinite() {
		return wall
	}
	if after := offsetAt(wall+Day, zone); offsetAt(wall-after, zone) == after {
		return wall - after
	}
	return wall - offsetAt(wall-Day, zone)
}

// WallAt returns what the clocks of a zone show at a time.
func WallAt(s Stamp, zone *time.Location) Stamp { return s + offsetAt(s, zone) }

func offsetAt(s Stamp, zone *time.Location) Stamp {
	if s.IsInfinite() {
		return 0
	}
	_, seconds := s.Time().In(zone).Zone()
	return Stamp(seconds) * Second
}

// InstantIn is like Instant, but assumes the given zone if t has none.
func (t Timestamp) InstantIn(zone *time.Location) Stamp {
	if t.Zone == nil {
		t.Zone = zone
	}
	return t.Instant()
}

// AppendTimestamptz writes a time as the clocks of a zone show it, with their offset: 2024-07-01 14:00:00+02.
func AppendTimestamptz(dst []byte, s Stamp, zone *time.Location) []byte {
	return appendWithOffset(dst, s, zone, ' ', false)
}

// AppendJSONTimestamptz is AppendTimestamptz in the form that to_json gives: 2024-07-01T14:00:00+02:00.
func AppendJSONTimestamptz(dst []byte, s Stamp, zone *time.Location) []byte {
	return appendWithOffset(dst, s, zone, 'T', true)
}

func appendWithOffset(dst []byte, s Stamp, zone *time.Location, separator byte, alwaysMinutes bool) []byte {
	offset := offsetAt(s, zone)
	wall := s + offset
	dst = appendDayAndTime(dst, wall, separator)
	if s.IsInfinite() {
		return dst
	}
	sign := '+'
	if offset < 0 {
		sign, offset = '-', -offset
	}
	dst = fmt.Appendf(dst, "%c%02d", sign, offset/Hour)
	if alwaysMinutes || offset%Hour != 0 {
		dst = fmt.Appendf(dst, ":%02d", offset%Hour/Minute)
	}
	if offset%Minute != 0 {
		dst = fmt.Appendf(dst, ":%02d", offset%Minute/Second)
	}
	return appendEra(dst, wall)
}
