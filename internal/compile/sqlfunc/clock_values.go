package sqlfunc

import (
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file finds the values that follow the clock slowly enough to be stored, such as current_date. The planner tracks
// them as it does conditions. The analysis decides only what is worth storing: a Forecast finds the actual changes.

// outcomeValue begins the outcome of an expression that is not a condition.
const outcomeValue = "="

// EncodeOutcome returns the outcome of an expression whose result is neither null nor a boolean.
func EncodeOutcome(v value.Value) string {
	return outcomeValue + hex.EncodeToString(value.AppendBinary(nil, v))
}

var valueOfOutcome = helper("value_of(text) any!", fn1(func(outcome string) (value.Value, error) {
	digits, ok := strings.CutPrefix(outcome, outcomeValue)
	if !ok {
		return value.Value{}, decodeFailure(strings.TrimPrefix(outcome, OutcomeFailed))
	}
	encoded, err := hex.DecodeString(digits)
	if err != nil {
		return value.Value{}, err
	}
	v, _, err := value.ViewBinary(encoded)
	return v, err
}))

// ValueOfOutcome is Outcome for an expression that is not a condition.
func ValueOfOutcome(column, tracked *scalar.Expr) *scalar.Expr {
	e := valueOfOutcome.call("", tracked.Type.Type, []*scalar.Expr{column})
	e.Source = tracked.Source
	return e
}

// ReplaceClock returns an expression with now in place of each Clock.
func ReplaceClock(e, now *scalar.Expr) *scalar.Expr {
	return e.Rewrite(func(x *scalar.Expr) *scalar.Expr {
		if x.Func == clockLeaf.scalar {
			return now
		}
		return x
	})
}

// Lengths of time, in seconds.
const (
	secondsInHour = 3600
	secondsInDay  = 24 * secondsInHour
)

// ChangesAtMostHourly reports whether e is a call that rounds a value of the clock so coarsely that its result changes
// about once an hour, or less often.
func ChangesAtMostHourly(e *scalar.Expr) bool {
	const tolerance = 0.999 // for the rounding of quotients
	operand, step := roundingOf(e)
	if step == 0 || onlyMoving(e) != operand {
		return false
	}
	return step/speedOf(e.Args[operand]) >= tolerance*secondsInHour
}

// roundingOf returns the index of the operand that a call rounds. step is the least distance between two values of that
// operand at which the result changes, in seconds for times and intervals. It is 0 if the call is not known to round.
func roundingOf(e *scalar.Expr) (operand int, step float64) {
	f := byFunc[e.Func]
	if f == nil {
		return 0, 0
	}
	last := len(e.Args) - 1
	switch f.name {
	case "date_trunc", "local_trunc":
		if unit := e.Args[last-1]; isConstant(unit) && !isNull(unit) {
			return last, secondsInUnit(pgtext.Unit(unit.Value.Str()))
		}
	case "extract":
		return 0, secondsInUnit(e.Name)
	case "date_bin":
		return 1, secondsIn(e.Args[0])
	case "generate_series", "local_series":
		if e.Type.Elem == vec.Time {
			return last - 1, secondsIn(e.Args[last])
		}
	case "to_char":
		if trend := templateTrend(e); trend != nil {
			return 0, float64(trend(nil).period) / pgtext.Second
		}
	case "floor", "ceil", "round", "trunc":
		if last == 0 {
			return 0, 1
		}
		if digits, ok := constantNumber(e.Args[1]); ok {
			return 0, math.Pow(10, -digits)
		}
	case "cast", "convert", "/":
		if isCastToDate(e) {
			return 0, secondsInDay
		}
		if e.Type.Kind == vec.Int {
			return 0, divisorOf(e)
		}
	}
	return 0, 0
}

// divisorOf returns the magnitude of the second operand, 1 if there is none, and 0 if it is not a constant.
func divisorOf(e *scalar.Expr) float64 {
	if len(e.Args) == 1 {
		return 1
	}
	divisor, _ := constantNumber(e.Args[1])
	return math.Abs(divisor)
}

func isCastToDate(e *scalar.Expr) bool { return strings.HasSuffix(e.Name, " "+Date.Encode()) }

// secondsInUnit returns the length of a unit of date_trunc or extract, or a day if that is less.
func secondsInUnit(unit string) float64 {
	switch {
	case unit == "hour":
		return secondsInHour
	case unit == "epoch", fields[unit].clock:
		return 0
	}
	return secondsInDay
}

// secondsIn returns the approximate length of a constant interval, and 0 for any other.
func secondsIn(e *scalar.Expr) float64 {
	if !isConstant(e) || isNull(e) {
		return 0
	}
	v := decodeInterval(e.Value.Str())
	return math.Abs(float64(30*v.Months+v.Days)*secondsInDay + float64(v.Micros)/pgtext.Second)
}

func constantNumber(e *scalar.Expr) (_ float64, ok bool) {
	if !isConstant(e) || isNull(e) {
		return 0, false
	}
	n, err := strconv.ParseFloat(e.Value.String(), 64)
	return n, err == nil
}

// onlyMoving returns the index of the one operand that reads the clock, or -1.
func onlyMoving(e *scalar.Expr) int {
	i := slices.IndexFunc(e.Args, ReadsClock)
	if slices.ContainsFunc(e.Args[i+1:], ReadsClock) {
		return -1
	}
	return i
}

// keepSpeed are the functions whose result moves as fast as their operand does.
var keepSpeed = []string{
	"+", "-", "abs", "age", "cast", "ceil", "convert", "date_bin", "date_trunc", "fit", "floor", "greatest", "least",
	"local_add", "local_age", "local_trunc", "narrow", "round", "timezone", "trunc", "with_scale", "without_scale",
}

// speedOf returns by how much an expression that reads the clock changes in a second, in the long run. It is infinite if
// that is not known.
func speedOf(e *scalar.Expr) float64 {
	unknown := math.Inf(1)
	f, i := byFunc[e.Func], onlyMoving(e)
	switch {
	case f == clockLeaf:
		return 1
	case i < 0:
		return unknown
	case e.Op == scalar.Coalesce, e.Op == scalar.Convert, e.Op == scalar.If && i > 0:
		return speedOf(e.Args[i])
	case f == nil, trendOf(e) == nil:
		return unknown
	case e.Type.Kind == vec.Time && e.Args[i].Type.Kind == vec.Int: // days are added to a date
		return secondsInDay * speedOf(e.Args[i])
	case slices.Contains(keepSpeed, f.name), f.name == "extract" && e.Name == "epoch":
		return speedOf(e.Args[i])
	case f.name == "/" && i == 0:
		return speedOf(e.Args[0]) / divisorOf(e)
	case f.name == "*":
		if factor, ok := constantNumber(e.Args[1-i]); ok {
			return speedOf(e.Args[i]) * math.Abs(factor)
		}
	}
	return unknown
}
