package pgtext

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Stamp is a date or a timestamp, in microseconds since 1970. A date is its midnight.
type Stamp int64

// Lengths of time in microseconds.
const (
	Second = 1_000_000
	Minute = 60 * Second
	Hour   = 60 * Minute
	Day    = 24 * Hour
)

// The infinite stamps. Their Time has no meaning.
const (
	Infinity         Stamp = math.MaxInt64
	NegativeInfinity Stamp = math.MinInt64
)

// IsInfinite reports whether s is Infinity or NegativeInfinity.
func (s Stamp) IsInfinite() bool { return s == Infinity || s == NegativeInfinity }

// StampOf converts a time.
func StampOf(t time.Time) Stamp { return Stamp(t.UnixMicro()) }

// Time returns the stamp in UTC.
func (s Stamp) Time() time.Time { return time.UnixMicro(int64(s)).UTC() }

// Floor rounds down to a multiple of a unit. An infinite stamp stays as it is.
func (s Stamp) Floor(unit int64) Stamp {
	if s.IsInfinite() {
		return s
	}
	return s - Stamp((int64(s)%unit+unit)%unit)
}

// Check fails if s is infinite, or if a value.Instant cannot hold it.
func (s Stamp) Check() error {
	_, err := value.InstantOf(s.Time())
	return err
}

// year1 is the start of the year 1. Go calls the year before it 0, and PostgreSQL calls it 1 BC.
const year1 Stamp = -62135596800 * Second

const eraBC = " BC"

// appendEra appends the suffix BC if s is finite and before the year 1.
func appendEra(dst []byte, s Stamp) []byte {
	if s < year1 && !s.IsInfinite() {
		return append(dst, eraBC...)
	}
	return dst
}

// AppendDate writes the date.
func AppendDate(dst []byte, s Stamp) []byte { return appendEra(appendDay(dst, s), s) }

func appendDay(dst []byte, s Stamp) []byte {
	switch {
	case s == Infinity:
		return append(dst, "infinity"...)
	case s == NegativeInfinity:
		return append(dst, "-infinity"...)
	case s < year1:
		year, month, day := s.Time().Date()
		return fmt.Appendf(dst, "%04d-%02d-%02d", 1-year, month, day)
	}
	return s.Time().AppendFormat(dst, time.DateOnly)
}

// AppendTimestamp writes the date and the time of day, with a separator between them.
func AppendTimestamp(dst []byte, s Stamp, separator byte) []byte {
	return appendEra(appendDayAndTime(dst, s, separator), s)
}

func appendDayAndTime(dst []byte, s Stamp, separator byte) []byte {
	if s.IsInfinite() {
		return AppendDate(dst, s)
	}
	return s.Time().AppendFormat(append(appendDay(dst, s), separator), "15:04:05.999999")
}

// Timestamp is a date and a time of day as they were written.
type Timestamp struct {
	Date, Wall Stamp          // Wall may be on the next day, as with 24:00
	Zone       *time.Location // nil if none was written
}

// Instant returns the point in time that t denotes. It assumes UTC if t has no zone.
func (t Timestamp) Instant() Stamp {
	if t.Zone == nil {
		return t.Wall
	}
	return AtWall(t.Wall, t.Zone)
}

// ParseTimestamp reads an ISO 8601 date, with an optional time of day and zone, or infinity or -infinity.
func ParseTimestamp(s string) (t Timestamp, err error) {
	r := cursor{rest: strings.Trim(s, Spaces)}
	if strings.EqualFold(r.rest, "epoch") {
		return t, nil
	}
	if infinite, ok := ParseInfinity(r.rest); ok {
		return Timestamp{Date: infinite, Wall: infinite}, nil
	}
	var clock int64
	var ok, bc bool
	r.rest, bc = strings.CutSuffix(r.rest, eraBC)
	if t.Date, ok = r.date(); ok && len(r.rest) > 1 && strings.IndexByte("Tt ", r.rest[0]) >= 0 {
		if after := strings.TrimLeft(r.rest[1:], " "); after != "" && isDigit(after[0]) {
			r.rest = after
			clock, ok = r.timeOfDay()
			r.rest = strings.TrimPrefix(r.rest, " ")
		}
	}
	if ok && r.rest != "" && (r.rest[0] != '-' || strings.Contains(s, ":")) {
		r.rest = strings.TrimLeft(r.rest, " ")
		t.Zone, ok = r.zone()
	}
	if bc { // only the last day of 1 BC is in range
		t.Date -= 365 * Day
		ok = ok && t.Date == year1-Day
	}
	t.Wall = t.Date + Stamp(clock)
	if !ok || r.rest != "" {
		return t, pgerror.Errorf(r.code(),
			"%.60q is not a date or a timestamp of the form 2024-12-31 23:59:59+01, in the years 1 to 9999", s)
	}
	return t, nil
}

// ParseInfinity reads the words infinity and -infinity.
func ParseInfinity(s string) (_ Stamp, ok bool) {
	if strings.EqualFold(s, "-infinity") {
		return NegativeInfinity, true
	}
	return Infinity, strings.EqualFold(s, "infinity")
}

// cursor reads a text from left to right.
type cursor struct {
	rest  string
	fault pgerror.Code // set if a field has the right form, but an impossible value
}

// require returns whether the value of a field is possible, and notes the code if it is not.
func (r *cursor) require(possible bool, code pgerror.Code) bool {
	if !possible {
		r.fault = code
	}
	return possible
}

// code returns the SQLSTATE for a text that could not be read.
func (r *cursor) code() pgerror.Code { return cmp.Or(r.fault, pgerror.InvalidDatetimeFormat) }

func (r *cursor) skip(prefix string) (ok bool) {
	r.rest, ok = strings.CutPrefix(r.rest, prefix)
	return ok
}

// number reads from least to most digits. It returns -1 if there are fewer.
func (r *cursor) number(least, most int) int {
	digits, _ := leadingDigits(r.rest)
	digits = digits[:min(most, len(digits))]
	if len(digits) < least {
		return -1
	}
	r.rest = r.rest[len(digits):]
	n, _ := strconv.Atoi(digits)
	return n
}

// fraction reads the digits after a point, if there is one.
func (r *cursor) fraction() float64 {
	if !r.skip(".") {
		return 0
	}
	var digits string
	digits, r.rest = leadingDigits(r.rest)
	f, _ := strconv.ParseFloat("0."+digits, 64)
	return f
}

func (r *cursor) date() (Stamp, bool) {
	digits := 4
	if strings.HasPrefix(r.rest, "10000-") {
		digits = 5
	}
	year := r.number(digits, digits)
	if !r.skip("-") {
		return r.dateOf(year, r.number(2, 2), r.number(2, 2))
	}
	month := r.number(1, 2)
	if !r.skip("-") {
		return 0, false
	}
	return r.dateOf(year, month, r.number(1, 2))
}

// dateOf is like MakeDate, but also takes the -1 that number returns on failure. It records the fault of an impossible
// date.
func (r *cursor) dateOf(year, month, day int) (Stamp, bool) {
	date, exists := MakeDate(year, month, day)
	return date, min(year, month, day) >= 0 && r.require(exists, pgerror.DatetimeFieldOverflow)
}

// MakeDate returns a date, and whether it exists in the years 1 to 10000.
func MakeDate(year, month, day int) (Stamp, bool) {
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	y, m, d := t.Date()
	return StampOf(t), y == year && int(m) == month && d == day && year >= 1 && year <= 10000
}

func (r *cursor) timeOfDay() (micros int64, ok bool) {
	hours := r.number(1, 2)
	micros, ok = r.minutesAndSeconds()
	micros += int64(hours) * Hour
	return micros, ok && r.require(micros <= Day, pgerror.DatetimeFieldOverflow)
}

// minutesAndSeconds reads :MM or :MM:SS with an optional fraction.
func (r *cursor) minutesAndSeconds() (micros int64, ok bool) {
	if !r.skip(":") {
		return 0, false
	}
	minutes, seconds := r.number(1, 2), 0
	if r.skip(":") {
		seconds = r.number(1, 2)
		micros = int64(math.RoundToEven(r.fraction() * Second))
	}
	ok = minutes >= 0 && seconds >= 0 && r.require(minutes < 60 && seconds <= 60, pgerror.DatetimeFieldOverflow)
	return micros + int64(minutes)*Minute + int64(seconds)*Second, ok
}

func (r *cursor) zone() (*time.Location, bool) {
	sign := 1
	if r.skip("-") {
		sign = -1
	} else if !r.skip("+") {
		zone, err := LoadZone(r.rest)
		if err != nil && strings.Contains(r.rest, "/") { // a word without a slash may not be meant as a zone
			r.fault = pgerror.CodeOf(err)
		}
		r.rest = ""
		return zone, err == nil
	}
	if digits, _ := leadingDigits(r.rest); len(digits) > 2 && len(digits) != 4 {
		return nil, false
	}
	hours := r.number(1, 2)
	minutes := 0
	seconds := 0
	if r.skip(":") || r.rest != "" {
		minutes = r.number(2, 2)
	}
	if r.skip(":") {
		seconds = r.number(2, 2)
	}
	ok := min(hours, minutes, seconds) >= 0 &&
		r.require(hours < 16 && minutes < 60 && seconds < 60, pgerror.InvalidTimeZoneDisplacement)
	return time.FixedZone("", sign*(hours*3600+minutes*60+seconds)), ok
}
