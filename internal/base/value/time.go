package value

import (
	"fmt"
	"math"
	"math/bits"
	"strings"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// Instant is a time in the years 1 to 9999: Era * 2^64 + Nanos nanoseconds since 1970-01-01T00:00:00Z. Era is 0 from
// September 1677 to April 2262, so ordinary times are plain nanoseconds. Instants are ordered by Era, then by Nanos.
//
// The range has margins: the day before the year 1, and the year 10000. Databases write 0001-01-01 for "always" and
// 9999-12-31 for "for ever", and a time zone or an added day moves those into the margins.
type Instant struct {
	Nanos int64
	Era   int8
}

// The infinite dates and timestamps of SQL. They are after and before all other instants. No function of this package
// converts a time.Time to them, and their Time is tens of thousands of years away.
var (
	Infinity         = Instant{Era: math.MaxInt8}
	NegativeInfinity = Instant{Era: math.MinInt8}
)

// IsInfinite reports whether t is Infinity or NegativeInfinity.
func (t Instant) IsInfinite() bool { return t == Infinity || t == NegativeInfinity }

// ErrTimeRange is the error for a time that an Instant cannot hold.
var ErrTimeRange = pgerror.New(pgerror.DatetimeFieldOverflow, "the time is outside the years 1 to 9999")

// The range of instants, in seconds since 1970.
const (
	secondsPerDay = 24 * 60 * 60
	year1         = -62135596800
	year10000     = 253402300800

	firstSecond = year1 - secondsPerDay
	lastSecond  = year10000 + 366*secondsPerDay - 1
)

// InMargin reports whether t is finite, and before the year 1 or after the year 9999.
func InMargin(t Instant) bool {
	if t.Era == 0 || t.IsInfinite() {
		return false
	}
	second := t.Time().Unix()
	return second < year1 || second >= year10000
}

// InstantOf converts t. It fails with ErrTimeRange.
func InstantOf(t time.Time) (Instant, error) { return Unix(t.Unix(), int64(t.Nanosecond())) }

// Unix returns the instant of a second since 1970 and a nanosecond within it. It fails with ErrTimeRange.
func Unix(sec, nsec int64) (Instant, error) {
	if sec < firstSecond || sec > lastSecond {
		return Instant{}, ErrTimeRange
	}
	hi, lo := bits.Mul64(uint64(sec), 1e9)
	lo, carry := bits.Add64(lo, uint64(nsec), 0)
	// The second term corrects the unsigned product of a negative sec, and the last one makes lo signed.
	era := int64(hi) - sec>>63&1e9 + int64(carry) + int64(lo>>63)
	return Instant{Nanos: int64(lo), Era: int8(era)}, nil
}

// Epoch returns the instant n units after the start of 1970. unit divides a second or is a whole number of seconds. It
// fails with ErrTimeRange.
func Epoch(n int64, unit time.Duration) (Instant, error) {
	if unit >= time.Second {
		if n < firstSecond || n > lastSecond {
			return Instant{}, ErrTimeRange
		}
		return Unix(n*int64(unit/time.Second), 0)
	}
	per := int64(time.Second / unit)
	sec, rest := n/per, n%per
	if rest < 0 {
		sec, rest = sec-1, rest+per
	}
	return Unix(sec, rest*int64(unit))
}

// Time returns the instant in UTC.
func (t Instant) Time() time.Time {
	if t.Era == 0 {
		return time.Unix(0, t.Nanos).UTC()
	}
	const eraSeconds, eraNanos = (1 << 64) / 1_000_000_000, (1 << 64) % 1_000_000_000
	era := int64(t.Era)
	return time.Unix(era*eraSeconds+t.Nanos/1e9, era*eraNanos+t.Nanos%1e9).UTC()
}

// Compare returns -1, 0 or 1 as t is before, equal to or after u.
func (t Instant) Compare(u Instant) int {
	if t.Era != u.Era {
		return order(int(t.Era), int(u.Era))
	}
	return order(t.Nanos, u.Nanos)
}

// Value returns the instant as a timestamp.
func (t Instant) Value() Value {
	return Value{kind: Time, ref: mem.BitsRef[Value, decimal.Decimal](uint64(t.Nanos)), exp: int32(t.Era)}
}

// TimeOf returns the timestamp that lies the given nanoseconds after the start of 1970.
func TimeOf(nanos int64) Value { return Instant{Nanos: nanos}.Value() }

// FromTime returns t as a timestamp. It fails if an Instant cannot hold t.
func FromTime(t time.Time) (Value, error) {
	at, err := InstantOf(t)
	if err != nil {
		return Value{}, fmt.Errorf("%s: %w", t.UTC().Format(time.RFC3339), err)
	}
	return at.Value(), nil
}

// Instant returns the timestamp.
func (v Value) Instant() Instant {
	v.want(Time)
	return Instant{Nanos: int64(v.ref.Bits()), Era: int8(v.exp)}
}

// Time returns the timestamp in UTC.
func (v Value) Time() time.Time { return v.Instant().Time() }

// Nanos returns the timestamp in nanoseconds since 1970, clamped to the range of an int64. It is for event times and
// window bounds, which are within that range. Use Time or Instant for any other timestamp.
func (v Value) Nanos() int64 {
	switch t := v.Instant(); {
	case t.Era < 0:
		return math.MinInt64
	case t.Era > 0:
		return math.MaxInt64
	default:
		return t.Nanos
	}
}

// Nanos returns t in nanoseconds since 1970, or an error if an int64 does not hold them.
func Nanos(t time.Time) (int64, error) {
	const limit = math.MaxInt64 / int64(time.Second)
	if s := t.Unix(); s < -limit || s >= limit {
		return 0, fmt.Errorf("time %s is outside the years 1678 to 2261", t.UTC().Format(time.RFC3339))
	}
	return t.UnixNano(), nil
}

// decodedTime returns the timestamp that a decoder has read with an era.
func decodedTime(era byte, nanos int64) (Value, error) {
	t := Instant{Nanos: nanos, Era: int8(era)}
	if _, err := InstantOf(t.Time()); err != nil && !t.IsInfinite() || era == 0 {
		return Value{}, corrupt("a timestamp of era %d", t.Era)
	}
	return t.Value(), nil
}

// ParseTime is time.Parse for a layout that begins with the year. It also reads the year 10000, with or without the
// plus sign that ISO 8601 gives it.
func ParseTime(layout, text string) (time.Time, error) {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(text, "+"), "10000-")
	if !ok {
		return time.Parse(layout, text)
	}
	t, err := time.Parse(layout, "2000-"+rest) // that year has the same days
	return t.UTC().AddDate(8000, 0, 0), err
}
