package sqlexpr

import (
	"math"
	"regexp"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// The parser turns the fields of a type such as interval day to hour into a mask of these bits.
const (
	monthField  = 1 << 1
	yearField   = 1 << 2
	dayField    = 1 << 3
	hourField   = 1 << 10
	minuteField = 1 << 11
	secondField = 1 << 12
)

// microDigits is the precision of an interval that declares none.
const microDigits = 6

// twoPartTime matches a time such as 12:30. Its groups are what precedes it, and the rest.
var twoPartTime = regexp.MustCompile(`(^|[\s+-])(\d+:\d+(?:\.\d*)?(?:\s|$))`)

// restrictedInterval binds a cast to an interval that names fields or a precision, as in interval '6' hour. PostgreSQL
// prints that as '06:00:00'::interval hour.
func (b *Binder) restrictedInterval(c *ast.TypeCast, s Scope) sqlfunc.Value {
	at := position(c.Arg)
	m := append(modifiers(c.TypeName), microDigits)
	fields, digits := m[0], m[1]
	literal := c.Arg.GetAConst()
	switch {
	case fields < 0 || digits < 0:
		return b.Errorf(pgerror.InvalidParameterValue, at, "write interval alone", "this modifier of an interval is not valid")
	case literal.GetSval() != nil:
		b.assumeLiteralStyle(literal.GetSval().Sval)
		v, err := parseRestricted(literal.GetSval().Sval, fields, digits)
		return b.at(at)(sqlfunc.IntervalOf(v), err)
	case literal.GetIsnull(), fields&secondField != 0 && digits >= microDigits: // nothing is cut off
		return b.Cast(b.bind(c.Arg, s), sqlfunc.Interval, sqlfunc.Explicit, at)
	}
	return b.Errorf(pgerror.FeatureNotSupported, at, "cast to interval alone, or use extract and make_interval",
		"only a literal can be cast to an interval with fewer fields or digits")
}

// parseRestricted reads an interval. The last of its fields is the unit of a bare number, and smaller ones are dropped.
func parseRestricted(text string, fields, digits int) (v pgtext.Interval, err error) {
	if fields == minuteField|secondField {
		text = twoPartTime.ReplaceAllString(text, "${1}0:${2}")
	}
	switch {
	case fields&secondField != 0:
		if v, err = pgtext.ParseInterval(text, "second"); err == nil {
			return roundSeconds(v, digits)
		}
	case fields&minuteField != 0:
		v, err = pgtext.ParseInterval(text, "minute")
		v.Micros -= v.Micros % pgtext.Minute
	case fields&hourField != 0:
		v, err = pgtext.ParseInterval(text, "hour")
		v.Micros -= v.Micros % pgtext.Hour
	case fields&dayField != 0:
		v, err = pgtext.ParseInterval(text, "day")
		v.Micros = 0
	case fields&(yearField|monthField) == yearField:
		v, err = pgtext.ParseInterval(text, "year")
		v = pgtext.Interval{Months: v.Months - v.Months%12}
	default:
		v, err = pgtext.ParseInterval(text, "month")
		v = pgtext.Interval{Months: v.Months}
	}
	return v, err
}

// roundSeconds rounds the fraction of a second half away from zero.
func roundSeconds(v pgtext.Interval, digits int) (pgtext.Interval, error) {
	step := int64(math.Pow10(max(microDigits-digits, 0)))
	half := step / 2
	if v.Micros < 0 {
		half = -half
	}
	v, err := v.Add(pgtext.Interval{Micros: half})
	v.Micros -= v.Micros % step
	return v, err
}
