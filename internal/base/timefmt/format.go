// Package timefmt reads and writes timestamps: the common spellings, strftime layouts, epoch numbers and time zones.
//
// Nothing depends on the machine's locale or local zone.
// Parsing a valid time does not allocate.
package timefmt

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Format says how the timestamps of one field are written. A nil *Format is the same as the zero Format.
type Format struct {
	// Unit is the unit of numbers since 1970. If it is 0, integers are milliseconds unless they look like seconds or a
	// date. Those, all other numbers and numbers in text are errors.
	Unit time.Duration
	// Layout is the only spelling that is accepted. If it is nil, all unambiguous common spellings are.
	Layout *Layout
	// Zone is the zone of times that name none; nil for UTC.
	Zone *time.Location
	// IgnoresZones makes a text stand for its date and time of day as written, in UTC. A date is the same day anywhere.
	IgnoresZones bool
	// Local, if it is not nil, makes the result a local time of that zone: a text that has a zone, or gets Zone, is
	// converted with InLocal. Any other text stands for its date and time of day, as does a number.
	Local *time.Location
}

// Units maps the names of epoch units to their lengths.
var Units = map[string]time.Duration{
	"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond, "ns": time.Nanosecond,
}

// Day is a Format.Unit for dates.
const Day = 24 * time.Hour

// The errors that a setting can cure. Parse wraps them, and each front end adds the name of its setting.
var (
	ErrNeedsLayout = errors.New("the field needs a layout")
	ErrNeedsUnit   = errors.New("the field needs a unit")
	ErrNeedsZone   = errors.New("the field needs a zone")
)

// settingError is a reason for which a text was refused, and the kind of setting that would make it readable.
type settingError struct {
	reason string
	needs  error
}

func (e *settingError) Error() string { return e.reason }
func (e *settingError) Unwrap() error { return e.needs }

var (
	errSpelling = &settingError{"is not a time such as 2026-01-31T10:00:00Z or 2026-01-31 10:00:00", ErrNeedsLayout}
	errOrder    = &settingError{"is ambiguous: the day or the month may come first", ErrNeedsLayout}
	errCentury  = &settingError{"is ambiguous: the year has two digits", ErrNeedsLayout}
	errNumber   = &settingError{"is a number of an unknown unit", ErrNeedsUnit}
	errZoneName = &settingError{"has an unknown or ambiguous time zone", ErrNeedsZone}
	errNoDate   = errors.New("is not a valid date or time of day")
	errRange    = errors.New("is outside the years 1 to 9999")
)

var defaults Format

func (f *Format) orDefault() *Format {
	if f == nil {
		return &defaults
	}
	return f
}

// Parse reads a timestamp from text, such as a CSV cell or a JSON string. It ignores surrounding white space.
func (f *Format) Parse(text []byte) (value.Instant, error) {
	f = f.orDefault()
	t, err := f.parse(mem.Text(text))
	if err != nil {
		return t, refused(text, err)
	}
	return t, nil
}

func (f *Format) parse(s string) (value.Instant, error) {
	var c civil
	if f.Layout == nil && c.readUTC(s) {
		return f.inLocal(c.instant(nil))
	}
	if f.Layout == nil && c.readDate(s) {
		return f.instant(&c)
	}
	s = strings.TrimSpace(s)
	var err error
	if f.Layout != nil {
		c, err = f.Layout.read(s)
	} else if c, err = readCommon(s); err != nil && isNumber(s) {
		if f.Unit == 0 {
			return value.Instant{}, errNumber
		}
		return epoch(s, f.Unit)
	}
	if err != nil {
		return value.Instant{}, err
	}
	return f.instant(&c)
}

func (f *Format) instant(c *civil) (value.Instant, error) {
	if !f.IgnoresZones {
		if !c.hasOffset && c.zone == "" && f.Zone == nil {
			return c.instant(nil)
		}
		return f.inLocal(c.instant(cmp.Or(f.Zone, f.Local)))
	}
	if c.zone != "" { // a word that is not a zone, such as BC, must not be ignored
		if _, err := c.instant(f.Zone); err != nil {
			return value.Instant{}, err
		}
	}
	c.hasOffset = true
	c.offset = 0
	return c.instant(nil)
}

// inLocal applies Local to the result of a conversion.
func (f *Format) inLocal(t value.Instant, err error) (value.Instant, error) {
	if f.Local == nil || err != nil {
		return t, err
	}
	return InLocal(t, f.Local)
}

// ForLocalTimes returns a copy of f with a Local zone.
func (f *Format) ForLocalTimes(zone *time.Location) *Format {
	local := *f.orDefault()
	local.Local = zone
	return &local
}

// ForDates returns a copy of f that IgnoresZones.
func (f *Format) ForDates() *Format {
	dates := *f.orDefault()
	dates.IgnoresZones = true
	return &dates
}

// FromInt reads a timestamp from an integer of a format that has types, such as JSON or Avro.
func (f *Format) FromInt(n int64) (value.Instant, error) {
	f = f.orDefault()
	if f.Layout != nil {
		var buf [20]byte
		return f.Parse(strconv.AppendInt(buf[:0], n, 10))
	}
	unit := f.Unit
	if unit == 0 {
		if !isLikelyMillis(n) {
			return value.Instant{}, NeedsUnit(n)
		}
		unit = time.Millisecond
	}
	t, err := value.Epoch(n, unit)
	if err != nil {
		return t, fmt.Errorf("%d %w", n, epochRangeError(unit))
	}
	return t, nil
}

// isLikelyMillis is false for the integers that have a more likely meaning than milliseconds since 1970.
func isLikelyMillis(n int64) bool {
	// This covers dates such as 20260302, and seconds up to the year 5138. As milliseconds they are 1966 to 1973.
	const least, most = 1e7, 1e11
	isSecondsOrDate := least <= n && n < most || -most < n && n <= -least
	isDateAndTime := 1900_00_00_000000 <= n && n < 2200_00_00_000000
	return !isSecondsOrDate && !isDateAndTime
}

// NeedsUnit returns the ErrNeedsUnit for an integer.
func NeedsUnit(n int64) error {
	text := strconv.FormatInt(n, 10)
	return fmt.Errorf("%s %w", text, &unreadText{errNumber, text})
}

// Reads reports whether FromValue accepts the kind of v.
func (*Format) Reads(v value.Value) bool {
	k := v.Kind()
	return k == value.Int || k == value.Float || k == value.Decimal || k == value.String
}

// FromValue reads a timestamp from a string or a number. A float stands for its shortest decimal text, so 0.1 seconds
// are exactly 100 ms.
func (f *Format) FromValue(v value.Value) (value.Instant, error) {
	switch v.Kind() {
	case value.Int:
		return f.FromInt(v.Int())
	case value.String:
		return f.Parse(mem.Bytes(v.Str()))
	case value.Float:
		var buf [32]byte
		return f.Parse(strconv.AppendFloat(buf[:0], v.Float(), 'f', -1, 64))
	default:
		return f.Parse(value.AppendText(nil, v))
	}
}

func refused(text []byte, err error) error {
	const most = 64
	if len(text) > most {
		return fmt.Errorf("%q… %w", string(text[:most]), err)
	}
	if errors.Is(err, ErrNeedsLayout) || errors.Is(err, ErrNeedsUnit) {
		err = &unreadText{err, string(text)}
	}
	return fmt.Errorf("%q %w", string(text), err)
}

func epochRangeError(unit time.Duration) error {
	name := map[time.Duration]string{
		Day: "days", time.Second: "seconds", time.Millisecond: "milliseconds", time.Microsecond: "microseconds",
		time.Nanosecond: "nanoseconds",
	}[unit]
	return &settingError{"is outside the years 1 to 9999 as " + name + " since 1970", ErrNeedsUnit}
}

// isNumber reports whether s is a decimal number, with an optional sign, fraction and exponent.
func isNumber(s string) bool {
	r := reader{s}
	r.sign()
	if r.skipDigits() == 0 || r.accept('.') && r.skipDigits() == 0 {
		return false
	}
	if r.accept('e') || r.accept('E') {
		r.sign()
		if r.skipDigits() == 0 {
			return false
		}
	}
	return r.done()
}

// epoch converts a number of units since 1970 exactly. It drops the digits after the nanosecond.
func epoch(number string, unit time.Duration) (value.Instant, error) {
	r := reader{number}
	sign := int64(r.sign())
	whole, digits := r.number(19)
	var part int64 // in nanoseconds
	if r.accept('.') {
		part = int64(r.fraction()) * int64(unit) / 1e9
	}
	if !r.done() || digits == 0 || whole < 0 || unit > time.Second {
		return wideEpoch(number, unit)
	}
	if sign == 0 {
		sign = 1
	}
	t, err := value.Epoch(sign*whole, unit)
	if err == nil && part != 0 {
		t, err = value.InstantOf(t.Time().Add(time.Duration(sign * part)))
	}
	if err != nil {
		return t, epochRangeError(unit)
	}
	return t, nil
}

// wideEpoch is epoch for numbers that have an exponent or exceed an int64, and for days.
func wideEpoch(number string, unit time.Duration) (value.Instant, error) {
	if d, err := decimal.Parse(number); err == nil {
		r := d.Rat()
		nanos := new(big.Int).Mul(r.Num(), big.NewInt(int64(unit)))
		sec, nsec := nanos.Quo(nanos, r.Denom()).DivMod(nanos, big.NewInt(1e9), new(big.Int))
		if t, err := value.Unix(sec.Int64(), nsec.Int64()); err == nil && sec.IsInt64() {
			return t, nil
		}
	}
	return value.Instant{}, epochRangeError(unit)
}
