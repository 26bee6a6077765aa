package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file says how the results of functions follow their operands, for a Forecast. A function that it does not
// mention has a known range only while its operands are constant.

// trend returns the shape of a function over the ranges of its operands, of which some are not constant.
type trend func(operands []Range) shape

// shape says where a function is monotonic in each operand, rising or falling. The zero value says everywhere.
type shape struct {
	// irregular says that nothing is known.
	irregular bool
	// period, if set, makes it monotonic only while a time stays between two multiples of so many microseconds.
	period int64
	// disorder, if set, says that times which are at least so many microseconds apart still keep their order.
	disorder int64
	// sameMonths makes it monotonic within a period only while the resulting interval keeps its months.
	sameMonths bool
}

var (
	monotonic = shape{}
	irregular = shape{irregular: true}
	// Clocks change on a quarter of an hour, and by at most two hours.
	inZoneRules = shape{period: 15 * pgtext.Minute, disorder: 3 * pgtext.Hour}
	// One month before each of the last four days of March is the last day of February, at the same time of day.
	inMonths      = shape{period: pgtext.Day, disorder: 5 * pgtext.Day}
	inLocalMonths = shape{period: inZoneRules.period, disorder: inMonths.disorder}
)

// extremes appends the values of an operand at which the function has its extremes. It returns nil if it spans more
// than two periods.
func (s shape) extremes(dst []value.Value, r Range) []value.Value {
	dst = append(dst, r.Least.Value, r.Greatest.Value)
	if s.irregular {
		return nil
	}
	if s.period == 0 {
		return dst
	}
	first, last := stampOf(r.Least.Value.Instant()).Floor(s.period), stampOf(r.Greatest.Value.Instant()).Floor(s.period)
	switch int64(last - first) {
	case 0:
		return dst
	case s.period:
		return appendStamps(dst, last-1, last)
	}
	return nil
}

// widened appends two times whose results enclose those of a range of times. It returns nil if there are none.
func (s shape) widened(dst []value.Value, r Range) []value.Value {
	if s.disorder == 0 {
		return nil
	}
	margin := stamp(s.disorder)
	return appendStamps(dst, stampOf(r.Least.Value.Instant())-margin, stampOf(r.Greatest.Value.Instant())+margin)
}

// appendStamps returns nil if a time is out of range.
func appendStamps(dst []value.Value, all ...stamp) []value.Value {
	for _, s := range all {
		v, err := stampValue(s)
		if err != nil {
			return nil
		}
		dst = append(dst, v)
	}
	return dst
}

func always(s shape) trend { return func([]Range) shape { return s } }

// only returns the trend of a function that has the shape in operand i, while the others are constant.
func (s shape) only(i int) trend {
	return func(operands []Range) shape {
		for k, r := range operands {
			if k != i && !r.Constant() {
				return irregular
			}
		}
		return s
	}
}

// trendOf returns the trend of a node, or nil.
func trendOf(e *scalar.Expr) trend {
	switch {
	case e.Op == scalar.Compare && mirrored[e.Name] == "":
		return equalityTrend
	case e.Op == scalar.Compare, e.Op == scalar.Convert, e.Op == scalar.IsNull, e.Op == scalar.NotNull, e.Op == scalar.Not:
		return always(monotonic)
	case e.Op != scalar.Apply || byFunc[e.Func] == nil:
		return nil
	}
	switch f := byFunc[e.Func]; f.name {
	case "+", "-", "*":
		if shifts[e.Func] != 0 {
			return shiftTrend(1, monotonic, inMonths)
		}
		if f.result == Time {
			return timeOfDayTrend(f.name)
		}
		return always(monotonic)
	case "local_add":
		return shiftTrend(2, inZoneRules, inLocalMonths)
	case "greatest", "least", "without_scale", "floor", "ceil", "justify_days", "justify_hours", "justify_interval", "isfinite":
		return always(monotonic)
	case "/", "round", "trunc", "with_scale":
		return monotonic.only(0)
	case "date_trunc", "date_bin":
		return monotonic.only(1)
	case "local_trunc":
		return monotonic.only(2)
	case "generate_series", "local_series":
		if e.Type.Elem == vec.Time { // the period keeps a search from computing series that reach far ahead
			return shape{period: pgtext.Day}.only(len(e.Args) - 2)
		}
	case "timezone":
		return inZoneRules.only(1)
	case "age":
		return ageTrend(inMonths)
	case "local_age":
		return ageTrend(inLocalMonths)
	case "time":
		return always(shape{period: pgtext.Day})
	case "abs":
		return absTrend
	case "extract":
		return fieldTrend(f, e.Name)
	case "to_char":
		return templateTrend(e)
	case "key":
		if isIntervalKey(e) {
			return always(monotonic)
		}
	case "cast", "convert", "fit", "narrow", "to_timestamp":
		return castTrend(e)
	}
	return nil
}

// equalityTrend knows the result of = and <> if the operands cannot meet.
func equalityTrend(operands []Range) shape {
	a, b := operands[0], operands[1]
	if value.Compare(a.Greatest.Value, b.Least.Value) < 0 || value.Compare(b.Greatest.Value, a.Least.Value) < 0 {
		return monotonic
	}
	return irregular
}

// shiftTrend returns the trend of a time plus the interval in operand i. plain is its shape for an interval without
// months.
func shiftTrend(i int, plain, withMonths shape) trend {
	return func(operands []Range) shape {
		by := operands[i]
		if by.Least.Value.IsNull() {
			return monotonic
		}
		s := plain
		if decodeInterval(by.Least.Value.Str()).Months != 0 || decodeInterval(by.Greatest.Value.Str()).Months != 0 {
			s = withMonths
		}
		if s == monotonic {
			return s
		}
		return s.only(i - 1)(operands)
	}
}

// timeOfDayTrend returns the trend of a time of day plus or minus an interval, which starts again at midnight.
func timeOfDayTrend(operator string) trend {
	return func(operands []Range) shape {
		at, by := operands[0], operands[1]
		if !by.Constant() {
			return irregular
		}
		if by.Least.Value.IsNull() {
			return monotonic
		}
		shift := decodeInterval(by.Least.Value.Str()).Micros % pgtext.Day
		if operator == "-" {
			shift = -shift
		}
		shifted := func(r Result) timeOfDay { return wrapped(int64(parseTimeOfDay(r.Value.Str())) + shift) }
		if shifted(at.Least) >= shifted(at.Greatest) {
			return irregular
		}
		return monotonic
	}
}

// ageTrend returns the trend of the difference of two times in months and days. Its length falls when 31 days become a
// month.
func ageTrend(s shape) trend {
	s.sameMonths = true
	return func(operands []Range) shape {
		last := len(operands) - 1
		if operands[last].Constant() {
			return s.only(last - 1)(operands)
		}
		return s.only(last)(operands)
	}
}

func absTrend(operands []Range) shape {
	r, zero := operands[0], value.IntOf(0)
	if r.Least.Value.Kind() == value.String {
		return irregular
	}
	if value.Compare(r.Least.Value, zero) < 0 && value.Compare(r.Greatest.Value, zero) > 0 {
		return irregular
	}
	return monotonic
}

// fieldPeriods has the period of each field of a time that starts again within a day.
var fieldPeriods = map[string]int64{
	"microsecond": pgtext.Minute, "millisecond": pgtext.Minute, "second": pgtext.Minute, "minute": pgtext.Hour,
}

func fieldTrend(f *function, name string) trend {
	switch {
	case f != timeField && f != intervalField:
		return nil
	case slices.Contains(growingFields, name):
		return always(monotonic)
	case f == timeField && fieldPeriods[name] != 0:
		return always(shape{period: fieldPeriods[name]})
	case f == timeField:
		return always(shape{period: pgtext.Day})
	}
	// A field of an interval is monotonic while the larger parts stay the same.
	larger := func(r Result) interval {
		v := decodeInterval(r.Value.Str())
		switch {
		case name == "month" || name == "day":
			return interval{Months: v.Months}
		case name == "hour":
			v.Micros = 0
		default:
			v.Micros /= fieldPeriods[name]
		}
		return v
	}
	return func(operands []Range) shape {
		if larger(operands[0].Least) != larger(operands[0].Greatest) {
			return irregular
		}
		return monotonic
	}
}

// templateTrend returns the trend of to_char of a time, which is constant within the least unit of its template.
func templateTrend(e *scalar.Expr) trend {
	if e.Args[0].Type.Kind != vec.Time || !isConstant(e.Args[1]) || isNull(e.Args[1]) {
		return nil
	}
	has := func(patterns ...string) bool {
		return slices.ContainsFunc(patterns, func(p string) bool { return strings.Contains(strings.ToUpper(e.Args[1].Value.Str()), p) })
	}
	switch {
	case has("MS", "US", "FF"):
		return nil
	case has("SS"):
		return always(shape{period: pgtext.Second})
	case has("MI"):
		return always(shape{period: pgtext.Minute})
	case has("HH", "AM", "PM", "A.M.", "P.M."):
		return always(shape{period: pgtext.Hour})
	}
	return always(shape{period: pgtext.Day})
}

// castTrend returns the trend of a conversion between numbers and times.
func castTrend(e *scalar.Expr) trend {
	isQuantity := func(x *scalar.Expr) bool {
		return slices.Contains([]vec.Kind{vec.Int, vec.Float, vec.Decimal, vec.Time}, x.Type.Kind)
	}
	if len(e.Args) == 1 && isQuantity(e) && isQuantity(e.Args[0]) {
		return always(monotonic)
	}
	return nil
}

// Unpredictable returns a part of an expression over the clock whose next change a Forecast cannot find in reasonable
// time, or nil. That is a Go function of the clock, or a function without a trend whose operand changes all the time.
func Unpredictable(e *scalar.Expr) *scalar.Expr {
	for n := range e.Nodes() {
		switch {
		case !ReadsClock(n), n.Op == scalar.If, n.Op == scalar.Coalesce:
		case n.Op == scalar.Apply && byFunc[n.Func] == nil:
			return n
		case trendOf(n) == nil && slices.ContainsFunc(n.Args, changesAllTheTime):
			return n
		}
	}
	return nil
}

// changesAllTheTime reports whether an expression may have another value in each millisecond.
func changesAllTheTime(e *scalar.Expr) bool {
	f := byFunc[e.Func]
	switch {
	case f == clockLeaf:
		return true
	case f == nil:
	case e.Type.Kind == vec.Int, isCastToDate(e):
		return false
	case slices.Contains([]string{"date_trunc", "date_bin", "local_trunc", "to_char", "floor", "ceil", "round", "trunc"}, f.name):
		return false
	case f.name == "extract" && fields[e.Name].scale == 0 && e.Name != "microsecond":
		return false
	}
	return slices.ContainsFunc(e.Args, changesAllTheTime)
}
