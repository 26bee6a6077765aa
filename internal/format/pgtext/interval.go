package pgtext

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// Interval is a length of time. Its parts are separate, because months and days have no fixed length.
type Interval struct {
	Months, Days int64 // within 32 bits
	Micros       int64
}

// ErrIntervalRange is the error for an interval whose parts do not fit.
var ErrIntervalRange = pgerror.New(pgerror.DatetimeFieldOverflow, "interval out of range")

// IntervalOf returns n units, rounded to microseconds. The unit is a nanosecond, a day, or a number of microseconds.
func IntervalOf(n int64, unit time.Duration) (Interval, error) {
	switch unit {
	case time.Nanosecond:
		return Interval{Micros: time.Duration(n).Round(time.Microsecond).Microseconds()}, nil
	case 24 * time.Hour:
		v := Interval{Days: n}
		return v, v.Check()
	default:
		micros := unit.Microseconds()
		if n*micros/micros != n {
			return Interval{}, ErrIntervalRange
		}
		return Interval{Micros: n * micros}, nil
	}
}

func (v Interval) String() string { return string(v.Append(nil)) }

// Check fails if the months or the days do not fit 32 bits.
func (v Interval) Check() error {
	if v.Months != int64(int32(v.Months)) || v.Days != int64(int32(v.Days)) {
		return ErrIntervalRange
	}
	return nil
}

// Add returns the sum, part by part.
func (v Interval) Add(w Interval) (Interval, error) {
	sum := Interval{v.Months + w.Months, v.Days + w.Days, v.Micros + w.Micros}
	if (sum.Micros > v.Micros) != (w.Micros > 0) {
		return sum, ErrIntervalRange
	}
	return sum, sum.Check()
}

// Neg returns the interval with all signs reversed.
func (v Interval) Neg() (Interval, error) {
	if v.Micros == math.MinInt64 {
		return v, ErrIntervalRange
	}
	v = Interval{-v.Months, -v.Days, -v.Micros}
	return v, v.Check()
}

// Append writes the interval as in "1 year 2 mons 3 days 04:05:06".
func (v Interval) Append(dst []byte) []byte {
	start, afterNegative := len(dst), false
	separate := func(n int64) {
		if len(dst) > start {
			dst = append(dst, ' ')
		}
		if afterNegative && n > 0 {
			dst = append(dst, '+')
		}
		afterNegative = n < 0
	}
	for i, n := range [...]int64{v.Months / 12, v.Months % 12, v.Days} {
		if n != 0 {
			separate(n)
			dst = append(strconv.AppendInt(dst, n, 10), [...]string{" year", " mon", " day"}[i]...)
			if n != 1 {
				dst = append(dst, 's')
			}
		}
	}
	if v.Micros == 0 && len(dst) > start {
		return dst
	}
	separate(v.Micros)
	micros := uint64(v.Micros)
	if v.Micros < 0 {
		dst = append(dst, '-')
		micros = -micros
	}
	dst = fmt.Appendf(dst, "%02d:%02d:%02d", micros/Hour, micros/Minute%60, micros/Second%60)
	if micros%Second != 0 {
		dst = append(dst, strings.TrimRight(fmt.Sprintf(".%06d", micros%Second), "0")...)
	}
	return dst
}

// units has the length of each unit of an interval.
var units = map[string]Interval{
	"microsecond": {Micros: 1}, "millisecond": {Micros: 1000}, "second": {Micros: Second}, "minute": {Micros: Minute},
	"hour": {Micros: Hour}, "day": {Days: 1}, "week": {Days: 7}, "month": {Months: 1}, "year": {Months: 12},
	"decade": {Months: 120}, "century": {Months: 1200}, "millennium": {Months: 12000},
}

var abbreviations = map[string]string{
	"us": "microsecond", "usec": "microsecond", "usecs": "microsecond",
	"ms": "millisecond", "msec": "millisecond", "msecs": "millisecond",
	"s": "second", "sec": "second", "secs": "second", "m": "minute", "min": "minute", "mins": "minute",
	"h": "hour", "hr": "hour", "hrs": "hour", "d": "day", "w": "week", "mon": "month", "mons": "month",
	"y": "year", "yr": "year", "yrs": "year", "qtr": "quarter", "centuries": "century", "millennia": "millennium",
}

// Unit returns the singular name of a unit of time, such as "minute" for "MINS". It returns other words in lower case.
func Unit(word string) string {
	word = strings.ToLower(word)
	if name, ok := abbreviations[word]; ok {
		return name
	}
	if singular := strings.TrimSuffix(word, "s"); units[singular] != (Interval{}) {
		return singular
	}
	return word
}

// ParseInterval reads amounts with units and an optional time, as in "1 day 02:30", or an ISO 8601 duration. bare is the
// unit of a number that has none.
func ParseInterval(s, bare string) (Interval, error) {
	p := intervalParser{cursor: cursor{rest: strings.Trim(s, Spaces)}, seen: map[string]bool{}}
	var ok bool
	if s == p.rest && p.skip("P") {
		ok = p.iso()
	} else {
		ok = p.verbose(bare)
	}
	if !ok || len(p.seen) == 0 {
		code := pgerror.InvalidDatetimeFormat
		if p.fault != "" {
			code = pgerror.IntervalFieldOverflow
		}
		return Interval{}, pgerror.Errorf(code,
			"%.60q is not an interval of the form 1 year 2 months 3 days 04:05:06", s)
	}
	return p.sum, pgerror.Wrap(pgerror.IntervalFieldOverflow, p.err)
}

type intervalParser struct {
	cursor
	sum  Interval
	seen map[string]bool // the units so far, each of which may occur once
	err  error
}

func (p *intervalParser) verbose(bare string) bool {
	p.skip("@")
	p.rest = strings.ToLower(p.rest)
	for p.skipSpaces(); p.rest != "" && p.rest != "ago"; p.skipSpaces() {
		sign, whole, fraction, ok := p.amount()
		switch {
		case !ok:
		case strings.HasPrefix(p.rest, ":"):
			micros, valid := p.minutesAndSeconds()
			ok = valid && fraction == 0 && p.add("hour", sign*whole, 0) && p.add("microsecond", sign*micros, 0) &&
				p.add("minute", 0, 0) && p.add("second", 0, 0) && p.add("millisecond", 0, 0)
		case p.skip("-"):
			months := int64(p.number(1, 2))
			ok = fraction == 0 && months >= 0 && p.require(months < 12, pgerror.IntervalFieldOverflow) &&
				p.add("month", sign*(12*whole+months), 0)
		default:
			p.skipSpaces()
			rest := strings.TrimLeft(p.rest, "abcdefghijklmnopqrstuvwxyz")
			unit := Unit(p.rest[:len(p.rest)-len(rest)])
			p.rest = rest
			switch {
			case unit == "" && rest == "":
				unit = bare
			case unit == "" && strings.HasPrefix(strings.TrimLeft(rest, "+-0123456789"), ":"):
				unit = "day"
			}
			ok = p.add(unit, sign*whole, float64(sign)*fraction)
		}
		if !ok {
			return false
		}
	}
	if p.rest == "ago" && p.err == nil {
		p.sum, p.err = p.sum.Neg()
	}
	return true
}

func (p *intervalParser) skipSpaces() { p.rest = strings.TrimLeft(p.rest, Spaces+",") }

func (p *intervalParser) iso() bool {
	names := map[byte]string{'Y': "year", 'M': "month", 'W': "week", 'D': "day"}
	for p.rest != "" {
		if p.skip("T") {
			names = map[byte]string{'H': "hour", 'M': "minute", 'S': "second"}
		}
		sign, whole, fraction, ok := p.amount()
		if !ok || p.rest == "" || !p.add(names[p.rest[0]], sign*whole, float64(sign)*fraction) {
			return false
		}
		p.rest = p.rest[1:]
	}
	return true
}

func (p *intervalParser) amount() (sign, whole int64, fraction float64, ok bool) {
	sign = 1
	if p.skip("-") {
		sign = -1
	} else {
		p.skip("+")
	}
	start := p.rest
	whole, fraction = int64(p.number(0, 18)), p.fraction()
	return sign, whole, fraction, strings.ContainsAny(start[:len(start)-len(p.rest)], "0123456789")
}

// add adds an amount of a unit. The fraction of a year is rounded to months. Other fractions are carried into days and
// microseconds, at 30 days a month.
func (p *intervalParser) add(name string, whole int64, fraction float64) bool {
	unit, known := units[name]
	if !known || p.seen[name] {
		return false
	}
	p.seen[name] = true
	v := Interval{whole * unit.Months, whole * unit.Days, whole * unit.Micros}
	switch {
	case unit.Months > 1:
		v.Months += int64(math.RoundToEven(fraction * float64(unit.Months)))
	case unit.Micros == 0:
		days, rest := math.Modf(fraction * float64(30*unit.Months+unit.Days))
		v.Days, v.Micros = v.Days+int64(days), roundHalfDown(rest*Day)
	default:
		v.Micros += roundHalfDown(fraction * float64(unit.Micros))
	}
	if length := unit.Months + unit.Days + unit.Micros; whole*length/length != whole {
		p.err = ErrIntervalRange
	}
	if p.err == nil {
		p.sum, p.err = p.sum.Add(v)
	}
	return true
}

func roundHalfDown(f float64) int64 {
	whole, rest := math.Modf(f)
	if math.Abs(rest) > 0.5 {
		whole += math.Copysign(1, rest)
	}
	return int64(whole)
}
