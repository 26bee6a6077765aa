package sqlfunc

import (
	"fmt"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

type (
	stamp    = pgtext.Stamp
	interval = pgtext.Interval
)

// shifts has the sign of each function that adds an interval to a time.
var shifts = map[*scalar.Function]time.Duration{}

func init() {
	define("+(date,int4) date!", fn2(addDays))
	commuted("+(int4,date) date", "+")
	define("-(date,int4) date!", fn2(func(s stamp, days int64) (stamp, error) { return addDays(s, -days) }))
	define("-(date,date) int4", pure2(func(a, b stamp) int64 { return int64(a-b) / pgtext.Day }))

	// In UTC, timestamps with and without a zone differ only in how they are written.
	for _, types := range [][2]string{{"date", "timestamp"}, {"timestamp", "timestamp"}, {"timestamptz", "timestamptz"}} {
		from, to := types[0], types[1]
		shifts[define("+("+from+",interval) "+to+"!", fn2(addInterval)).scalar] = 1
		shifts[define("-("+from+",interval) "+to+"!", fn2(subtractInterval)).scalar] = -1
		commuted("+(interval,"+from+") "+to, "+")
	}
	for _, t := range []string{"timestamp", "timestamptz"} {
		define(fmt.Sprintf("-(%s,%[1]s) interval", t), pure2(func(a, b stamp) interval {
			return interval{Days: int64(a-b) / pgtext.Day, Micros: int64(a-b) % pgtext.Day}
		}))
		define(fmt.Sprintf("age(%s,%[1]s) interval!", t), fn2(age))
		define(fmt.Sprintf("date_bin(interval,%s,%[1]s) %[1]s!", t), fn3(dateBin))
		define(fmt.Sprintf("date_trunc(text,%s) %[1]s!", t), byText(truncation, func(f func(stamp) stamp, s stamp) stamp {
			return f(s)
		})).check = checks(0, truncation)
	}
	define("timezone(text,timestamptz) timestamp!", byText(pgtext.LoadSessionZone, func(z *time.Location, s stamp) stamp {
		return pgtext.WallAt(s, z)
	})).check = checks(0, pgtext.LoadSessionZone)
	define("timezone(text,timestamp) timestamptz!", byText(pgtext.LoadSessionZone, func(z *time.Location, s stamp) stamp {
		return pgtext.AtWall(s, z)
	})).check = checks(0, pgtext.LoadSessionZone)

	define("to_timestamp(float8) timestamptz!", fn1(func(seconds float64) (stamp, error) {
		const origin = 946684800 // PostgreSQL rounds the seconds since 2000
		if !(math.Abs(seconds) < 1e12) {
			return 0, value.ErrTimeRange
		}
		return stamp(math.RoundToEven((seconds-origin)*pgtext.Second)) + origin*pgtext.Second, nil
	}))
	define("make_date(int4,int4,int4) date!", fn3(makeDate))
	define("make_timestamp(int4,int4,int4,int4,int4,float8) timestamp!", fnN(makeTimestamp))
	define("make_timestamptz(int4,int4,int4,int4,int4,float8) timestamptz!", fnN(makeTimestamp))
}

func init() {
	define("+(interval,interval) interval!", fn2(interval.Add))
	define("-(interval) interval!", fn1(interval.Neg))
	define("-(interval,interval) interval!", fn2(func(a, b interval) (interval, error) {
		b, err := b.Neg()
		if err != nil {
			return b, err
		}
		return a.Add(b)
	}))
	define("*(interval,float8) interval!", fn2(func(v interval, f float64) (interval, error) {
		return scaleInterval(v, func(n int64) float64 { return float64(n) * f })
	}))
	commuted("*(float8,interval) interval", "*")
	define("/(interval,float8) interval!", fn2(func(v interval, f float64) (interval, error) {
		if f == 0 {
			return v, errDivision
		}
		return scaleInterval(v, func(n int64) float64 { return float64(n) / f })
	}))
	define("justify_hours(interval) interval!", pure1(func(v interval) interval {
		v.Days, v.Micros = carry(v.Days, v.Micros, pgtext.Day)
		return v
	}))
	define("justify_days(interval) interval!", pure1(func(v interval) interval {
		v.Months, v.Days = carry(v.Months, v.Days, 30)
		return v
	}))
	define("justify_interval(interval) interval!", pure1(func(v interval) interval {
		days, micros := carry(30*v.Months+v.Days, v.Micros, pgtext.Day)
		return interval{Months: days / 30, Days: days % 30, Micros: micros}
	}))
	define("make_interval(int4,int4,int4,int4,int4,int4,float8) interval!", fnN(func(a []value.Value) (interval, error) {
		seconds := math.RoundToEven(a[6].Float() * pgtext.Second)
		if !(math.Abs(seconds) < 1<<63) {
			return interval{}, pgtext.ErrIntervalRange
		}
		return interval{
			Months: 12*a[0].Int() + a[1].Int(), Days: 7*a[2].Int() + a[3].Int(), Micros: a[4].Int()*pgtext.Hour + a[5].Int()*pgtext.Minute,
		}.Add(interval{Micros: int64(seconds)})
	}))
}

// byText is a function of a text that is costly to interpret, and a time.
func byText[P, R any](compile func(string) (P, error), f func(P, stamp) R) kernel {
	return compiled(compile, func(compile func(string) (P, error)) kernel {
		return fn2(func(text string, s stamp) (result R, _ error) {
			p, err := compile(text)
			if err == nil {
				result = f(p, s)
			}
			return result, err
		})
	})
}

// Duration returns the length of a constant interval. ok is false if it has months, or is longer than 100 years.
func Duration(v Value) (d time.Duration, ok bool) {
	length, ok := constantInterval(v)
	if !ok {
		return 0, false
	}
	const most = 36525 // days
	ok = length.Months == 0 && max(length.Days, -length.Days, length.Micros/pgtext.Day, -length.Micros/pgtext.Day) <= most
	return time.Duration(length.Days*pgtext.Day+length.Micros) * time.Microsecond, ok
}

// Months returns the length of a constant interval that has nothing but months and years.
func Months(v Value) (n int, ok bool) {
	length, ok := constantInterval(v)
	return int(length.Months), ok && length.Months != 0 && length.Days == 0 && length.Micros == 0
}

func constantInterval(v Value) (length pgtext.Interval, ok bool) {
	if !v.Bad() && v.Type == Unknown {
		v, _ = Cast(v, Interval, Implicit) // which gives a bad value if it fails
	}
	if v.Bad() || v.Type != Interval || !isConstant(v.X) || isNull(v.X) {
		return length, false
	}
	return decodeInterval(v.X.Value.Str()), true
}

// AsShift recognizes a column plus or minus constant intervals of fixed length, or a column alone.
func AsShift(e *scalar.Expr) (column *scalar.Expr, by time.Duration, ok bool) {
	if x, last, isShift := AsShiftOf(e); isShift {
		column, by, ok = AsShift(x)
		return column, by + last, ok && by.Abs() < math.MaxInt64/4
	}
	return e, 0, e.Op == scalar.Column
}

// Shift returns a time plus a whole number of microseconds.
func Shift(x *scalar.Expr, by time.Duration) *scalar.Expr {
	if by == 0 {
		return x
	}
	return op("+", Value{X: x, Type: Timestamptz}, IntervalOf(interval{Micros: by.Microseconds()})).X
}

func addDays(s stamp, days int64) (stamp, error) {
	const most = 10_000 * 366
	if days < -most || days > most {
		return 0, value.ErrTimeRange
	}
	return s + stamp(days*pgtext.Day), nil
}

// addInterval adds the months, the days and the time in turn. A day that the new month lacks becomes its last.
func addInterval(s stamp, v interval) (stamp, error) {
	if v.Months != 0 {
		year, month, day := s.Time().Date()
		months := int64(year)*12 + int64(month) - 1 + v.Months
		if months < 0 || months > 12*20_000 {
			return 0, value.ErrTimeRange
		}
		year, month = int(months/12), time.Month(months%12+1)
		s += pgtext.StampOf(time.Date(year, month, min(day, daysIn(year, month)), 0, 0, 0, 0, time.UTC)) - s.Floor(pgtext.Day)
	}
	s, err := addDays(s, v.Days+v.Micros/pgtext.Day)
	return s + stamp(v.Micros%pgtext.Day), err
}

func subtractInterval(s stamp, v interval) (stamp, error) {
	v, err := v.Neg()
	if err != nil {
		return 0, err
	}
	return addInterval(s, v)
}

func daysIn(year int, month time.Month) int {
	return time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
}

func age(a, b stamp) (interval, error) {
	if a < b {
		return calendarDifference(b, a).Neg()
	}
	return calendarDifference(a, b), nil
}

// calendarDifference subtracts field by field. It borrows days from the month of b.
func calendarDifference(a, b stamp) interval {
	yearA, monthA, dayA := a.Time().Date()
	yearB, monthB, dayB := b.Time().Date()
	v := interval{
		Months: int64(12*(yearA-yearB) + int(monthA-monthB)), Days: int64(dayA - dayB),
		Micros: int64(a - a.Floor(pgtext.Day) - (b - b.Floor(pgtext.Day))),
	}
	if v.Micros < 0 {
		v.Days, v.Micros = v.Days-1, v.Micros+pgtext.Day
	}
	if v.Days < 0 {
		v.Months, v.Days = v.Months-1, v.Days+int64(daysIn(yearB, monthB))
	}
	return v
}

func dateBin(stride interval, s, origin stamp) (stamp, error) {
	length := float64(stride.Days)*pgtext.Day + float64(stride.Micros)
	if stride.Months != 0 || length <= 0 || length > 1<<62 {
		code := pgerror.DatetimeFieldOverflow
		if stride.Months != 0 {
			code = pgerror.FeatureNotSupported
		}
		return 0, pgerror.New(code, "the stride must be positive, and have no months or years")
	}
	return origin + (s - origin).Floor(stride.Days*pgtext.Day+stride.Micros), nil
}

var fixedUnits = map[string]int64{
	"microsecond": 1, "millisecond": 1000, "second": pgtext.Second, "minute": pgtext.Minute, "hour": pgtext.Hour, "day": pgtext.Day,
}

// calendarUnits has the months of each unit, and the year in which the first one begins.
var calendarUnits = map[string][2]int{
	"month": {1, 0}, "quarter": {3, 0}, "year": {12, 0}, "decade": {120, 0}, "century": {1200, 1}, "millennium": {12000, 1},
}

func truncation(word string) (func(stamp) stamp, error) {
	unit := pgtext.Unit(word)
	if length, ok := fixedUnits[unit]; ok {
		return func(s stamp) stamp { return s.Floor(length) }, nil
	}
	if unit == "week" {
		const monday = 4 * pgtext.Day
		return func(s stamp) stamp { return (s - monday).Floor(7*pgtext.Day) + monday }, nil
	}
	if u, ok := calendarUnits[unit]; ok {
		return func(s stamp) stamp {
			year, month, _ := s.Time().Date()
			months := ((year-u[1])*12 + int(month) - 1) / u[0] * u[0]
			return pgtext.StampOf(time.Date(u[1], time.Month(months+1), 1, 0, 0, 0, 0, time.UTC))
		}, nil
	}
	return nil, pgerror.Errorf(pgerror.InvalidParameterValue,
		"%.20q is not a unit such as minute, day, week or month", word)
}

func makeDate(year, month, day int64) (stamp, error) {
	s, ok := pgtext.MakeDate(int(year), int(month), int(day))
	if !ok {
		return 0, pgerror.Errorf(pgerror.DatetimeFieldOverflow,
			"there is no date %d-%02d-%02d in the years 1 to 9999", year, month, day)
	}
	return s, nil
}

func makeTimestamp(a []value.Value) (stamp, error) {
	s, err := makeDate(a[0].Int(), a[1].Int(), a[2].Int())
	hour := a[3].Int()
	minute := a[4].Int()
	micros := math.RoundToEven(a[5].Float() * pgtext.Second)
	clock := hour*pgtext.Hour + minute*pgtext.Minute + int64(micros)
	if min(hour, minute) < 0 || minute > 59 || !(micros >= 0 && micros <= pgtext.Minute) || clock > pgtext.Day {
		return 0, pgerror.New(pgerror.DatetimeFieldOverflow, "the time of day is out of range")
	}
	return s + stamp(clock), err
}

// carry moves whole units from low to high, and leaves both with the same sign.
func carry(high, low, unit int64) (_, _ int64) {
	high, low = high+low/unit, low%unit
	switch {
	case high > 0 && low < 0:
		return high - 1, low + unit
	case high < 0 && low > 0:
		return high + 1, low - unit
	}
	return high, low
}

// scaleInterval multiplies or divides each part. Fractions of months go to the days and fractions of days to the time,
// each rounded to six places first, as in PostgreSQL. The conversions keep the compiler from fusing operations.
func scaleInterval(v interval, scale func(int64) float64) (interval, error) {
	sixPlaces := func(f float64) float64 { return math.RoundToEven(f*1e6) / 1e6 }
	const secondsPerDay = pgtext.Day / pgtext.Second
	months, monthRest := math.Modf(scale(v.Months))
	days, _ := math.Modf(scale(v.Days))
	moreDays := sixPlaces(monthRest * 30)
	seconds := sixPlaces(float64(scale(v.Days)-days+moreDays-math.Trunc(moreDays)) * secondsPerDay)
	wholeDays := math.Trunc(seconds / secondsPerDay)
	micros := math.RoundToEven(scale(v.Micros) + float64((seconds-float64(wholeDays*secondsPerDay))*pgtext.Second))
	if !(math.Abs(months) <= 1<<31 && math.Abs(days) <= 1<<31 && math.Abs(micros) < 1<<63) {
		return v, pgtext.ErrIntervalRange
	}
	return interval{Months: int64(months), Days: int64(days + wholeDays + math.Trunc(moreDays)), Micros: int64(micros)}, nil
}
