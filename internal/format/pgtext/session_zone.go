package pgtext

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/timefmt"
)

// A client sends the time zone of its machine, so a session must also take the names and offsets that LoadZone refuses.
// They get spellings that have one meaning everywhere in PostgreSQL: <+05:30>-05:30 for an offset, and :CET for a zone
// of the database, which AT TIME ZONE 'CET' would take for the abbreviation of winter time.

// maxOffset is PostgreSQL's limit, in seconds.
const maxOffset = 168*3600 - 1

var (
	listedZone = regexp.MustCompile(`^:[A-Z]`)
	// posixOffset matches an optional label and an offset that counts to the west, such as GMT-05:30.
	posixOffset = regexp.MustCompile(`^(?:<[^>]*>|[A-Za-z]*)([+-]?)(\d{1,3})(?::([0-5]?\d)(?::([0-5]?\d))?)?$`)
	// intervalOffset matches an interval, which counts to the east.
	intervalOffset = regexp.MustCompile(`^(?i)interval\s*'([+-]?)(\d{1,3}):([0-5]\d)(?::(00))?'$`)
)

// SessionZone reads the value of a session's setting TimeZone as PostgreSQL does. It returns the text of SHOW, and the
// name for LoadSessionZone.
func SessionZone(text string) (shown, name string, _ error) {
	if east, ok := offsetToEast(text); ok {
		return offsetName(east), offsetName(east), nil
	}
	for _, spelling := range []string{usualSpelling(text), strings.ToUpper(text), text} {
		if _, err := LoadSessionZone(":" + spelling); err != nil {
			continue
		}
		if _, err := LoadZone(spelling); err != nil {
			return spelling, ":" + spelling, nil
		}
		return spelling, spelling, nil
	}
	if west, ok := offsetIn(posixOffset, text); ok && west%60 == 0 {
		return strings.ToUpper(text), offsetName(-west), nil
	}
	return "", "", pgerror.Errorf(pgerror.InvalidParameterValue,
		"unknown time zone %.40q; use a name such as Europe/Paris, or a number of hours", text)
}

// LoadSessionZone is LoadZone that also takes the names which SessionZone returns.
func LoadSessionZone(name string) (*time.Location, error) {
	if listedZone.MatchString(name) {
		return timefmt.LoadZone(name[1:])
	}
	if strings.HasPrefix(name, "<") {
		if west, ok := offsetIn(posixOffset, name); ok {
			return time.FixedZone(name, -west), nil
		}
	}
	return LoadZone(name)
}

// offsetToEast reads a number of hours or an interval, and returns seconds.
func offsetToEast(text string) (seconds int, ok bool) {
	if hours, err := strconv.ParseFloat(text, 64); err == nil && math.Abs(hours*3600) <= maxOffset {
		return int(hours * 3600), true
	}
	return offsetIn(intervalOffset, text)
}

// offsetIn returns the seconds of an offset. The groups of pattern are its sign, hours, minutes and seconds.
func offsetIn(pattern *regexp.Regexp, text string) (seconds int, ok bool) {
	m := pattern.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	for _, field := range m[2:] {
		n, _ := strconv.Atoi(cmp.Or(field, "0")) // it has at most three digits
		seconds = 60*seconds + n
	}
	if m[1] == "-" {
		return -seconds, seconds <= maxOffset
	}
	return seconds, seconds <= maxOffset
}

// offsetName returns PostgreSQL's name for the zone that is some seconds east of Greenwich.
func offsetName(east int) string {
	seconds := max(east, -east)
	text := fmt.Sprintf("%02d:%02d:%02d", seconds/3600, seconds/60%60, seconds%60)
	text = strings.TrimSuffix(strings.TrimSuffix(text, ":00"), ":00")
	if east < 0 {
		return "<-" + text + ">+" + text
	}
	return "<+" + text + ">-" + text
}
