package sqlfunc

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file has the expressions of conditions that change without a change to their row. The planner moves such a
// condition into an operator, which evaluates it with a Forecast and adds its outcome to the row.

// placeholder is the kernel of the leaves that only a Forecast evaluates.
var placeholder = fnN(func(list) (bool, error) {
	return false, pgerror.New(pgerror.InternalError,
		"the value is not known here")
})

var (
	clockLeaf    = helper("now() timestamptz", placeholder)
	argumentLeaf = helper("argument() any?", placeholder)
	outcomeOf    = helper("outcome(text) bool!", fn1(func(outcome string) (bool, error) {
		if outcome != OutcomeTrue && outcome != OutcomeFalse {
			return false, decodeFailure(strings.TrimPrefix(outcome, OutcomeFailed))
		}
		return outcome == OutcomeTrue, nil
	}))
)

// The outcomes of a condition, besides null. The result of EncodeFailure follows OutcomeFailed.
const (
	OutcomeTrue   = "t"
	OutcomeFalse  = "f"
	OutcomeFailed = "!"
)

// codeMark begins a failure that has its code. No message begins with it.
const codeMark = "\x01"

// EncodeFailure returns the stored form of the failure of an unspelled expression. The plan decides on withCode: see
// planner.KeepErrorCodes.
func EncodeFailure(e scalar.RowError, withCode bool) string {
	if !withCode {
		return e.Msg
	}
	return codeMark + string(cmp.Or(e.Code, pgerror.DataException)) + e.Msg
}

// decodeFailure reads both forms of EncodeFailure.
func decodeFailure(stored string) error {
	const codeLength = 5
	const emptySubject = ": " // begins the message of an unspelled call
	rest, hasCode := strings.CutPrefix(stored, codeMark)
	if !hasCode || len(rest) < codeLength {
		return pgerror.New(pgerror.OfStored(stored), strings.TrimLeft(stored, emptySubject))
	}
	return pgerror.New(pgerror.Code(rest[:codeLength]), strings.TrimLeft(rest[codeLength:], emptySubject))
}

// Outcome returns the value of a condition, given the column that holds its outcome. It fails if the condition has. A
// failure therefore matters only for the rows that reach this expression, as if the condition stood in its place.
func Outcome(column, condition *scalar.Expr) *scalar.Expr {
	e := outcomeOf.node(column)
	e.Source = condition.Source
	return e
}

// OutcomeColumn returns the column that an Outcome reads, and 0 for any other expression.
func OutcomeColumn(e *scalar.Expr) scalar.ColumnID {
	if e.Func != outcomeOf.scalar {
		return 0
	}
	return e.Args[0].Column
}

// Clock returns the timestamp of the batch. at is the offset of its spelling in the file.
func Clock(spelling string, at int) Value {
	e := clockLeaf.node()
	e.Text, e.At = spelling, at
	return Value{X: e, Type: Timestamptz}
}

// FindClock returns the first Clock in an expression, or nil.
func FindClock(e *scalar.Expr) *scalar.Expr {
	for n := range e.Nodes() {
		if n.Func == clockLeaf.scalar {
			return n
		}
	}
	return nil
}

// ReadsClock reports whether an expression has a Clock.
func ReadsClock(e *scalar.Expr) bool { return FindClock(e) != nil }

// ForecastArgument stands for argument i of a Forecast.
func ForecastArgument(i int, t vec.Type) *scalar.Expr {
	return argumentLeaf.call(strconv.Itoa(i), t, nil)
}

// SplitArguments returns an expression with a ForecastArgument in place of each part that does not read the clock, and
// those parts.
func SplitArguments(e *scalar.Expr) (over *scalar.Expr, args []*scalar.Expr) {
	over = replaceOperands(e, func(x *scalar.Expr) *scalar.Expr {
		if isConstant(x) {
			return x
		}
		if ReadsClock(x) {
			return nil
		}
		args = append(args, x)
		return ForecastArgument(len(args)-1, x.Type.Type)
	})
	return over, args
}

// replaceOperands returns e with its operands replaced by what f returns for them. If that is nil, or if the operand
// has no value outside the body of a lambda, the operands of the operand are replaced instead.
func replaceOperands(e *scalar.Expr, f func(*scalar.Expr) *scalar.Expr) *scalar.Expr {
	c := *e
	c.Args = make([]*scalar.Expr, len(e.Args))
	for i, a := range e.Args {
		if StandsAlone(a) {
			c.Args[i] = f(a)
		}
		if c.Args[i] == nil {
			c.Args[i] = replaceOperands(a, f)
		}
	}
	return &c
}

// StandsAlone reports whether a part of an expression reads no element of a lambda that encloses it.
func StandsAlone(e *scalar.Expr) bool { return !readsElement(e, 0) }

// readsElement reports whether e reads the element of a lambda other than the given number of innermost lambdas that
// enclose it.
func readsElement(e *scalar.Expr, lambdas int) bool {
	if e.Op == scalar.Element {
		return e.N >= lambdas
	}
	if e.Op == scalar.Lambda {
		return readsElement(e.Args[0], lambdas) || readsElement(e.Args[1], lambdas+1)
	}
	return slices.ContainsFunc(e.Args, func(a *scalar.Expr) bool { return readsElement(a, lambdas) })
}

// orderedKinds are the kinds of columns whose key encoding sorts as SQL compares them.
var orderedKinds = []vec.Kind{vec.Bool, vec.Int, vec.Float, vec.Decimal, vec.String, vec.Bytes, vec.Time}

// AgainstBound rewrites a comparison so that its second operand satisfies isBound, and its first one isValue. It
// returns nil if it cannot, or if the operands cannot be compared by their key encoding.
func AgainstBound(e *scalar.Expr, isValue, isBound func(*scalar.Expr) bool) *scalar.Expr {
	if e.Op != scalar.Compare || e.N == 0 {
		return nil
	}
	if !isBound(e.Args[1]) {
		e = withOperands(e, e.Args[1], e.Args[0], true)
	}
	x, bound := e.Args[0], e.Args[1]
	ordered := x.Type.Type == bound.Type.Type && slices.Contains(orderedKinds, x.Type.Kind)
	if !isValue(x) || !isBound(bound) || !ordered || e.N == scalar.NullIsValue && bound.Type.Nullable {
		return nil
	}
	return e
}

// withOperands returns a comparison of other operands. mirror exchanges < and >.
func withOperands(e, l, r *scalar.Expr, mirror bool) *scalar.Expr {
	c := *e
	c.Args = []*scalar.Expr{l, r}
	if opposite := mirrored[c.Name]; mirror && opposite != "" {
		c.Name = opposite
	}
	return &c
}

// AgainstClock rewrites a condition on the clock as the comparison of a value of the row with a bound that depends only
// on the clock. It returns nil if it cannot.
func AgainstClock(e *scalar.Expr) *scalar.Expr {
	isValue := func(x *scalar.Expr) bool { return !ReadsClock(x) }
	isBound := func(x *scalar.Expr) bool { return ReadsClock(x) && len(x.Columns()) == 0 }
	if c := AgainstBound(e, isValue, isBound); c != nil {
		return c
	}
	if isBound(e) {
		return &scalar.Expr{
			Op: scalar.Compare, Name: "==", N: scalar.ThreeValued, Args: []*scalar.Expr{True(), e},
			Type: types.Type{Type: Bool.Column(), Nullable: true}, Source: e.Source,
		}
	}
	a, b, length, ok := asDifference(e)
	switch {
	case !ok:
	case isBound(a) && isValue(b): // a - b < length says b > a - length
		return withOperands(e, b, Shift(a, -length), true)
	case isValue(a) && isBound(b):
		return withOperands(e, a, Shift(b, length), false)
	}
	return nil
}

// asDifference recognizes the comparison of the time a minus the time b with a constant length.
func asDifference(e *scalar.Expr) (a, b *scalar.Expr, length time.Duration, ok bool) {
	if e.Op != scalar.Compare || e.N != scalar.ThreeValued || !isConstant(e.Args[1]) || isNull(e.Args[1]) {
		return nil, nil, 0, false
	}
	difference, limit := e.Args[0], e.Args[1].Value.Value
	var span interval
	switch {
	case isIntervalKey(difference):
		difference = difference.Args[0]
		span = lengthOfKey(limit)
		ok = true
	case difference.Func == intervalField.scalar && difference.Name == "epoch":
		difference = difference.Args[0]
		span.Micros, ok = wholeMicros(limit.Decimal())
	case difference.Type.Kind == vec.Int:
		span.Days, ok = limit.Int(), true
	}
	const most = 36525 // days
	f := byFunc[difference.Func]
	subtractsTimes := f != nil && f.name == "-" && len(f.params) == 2 && f.params[0].IsTime() && f.params[1].IsTime()
	days := span.Micros / pgtext.Day
	if !ok || !subtractsTimes || max(span.Days, days) > most || min(span.Days, days) < -most {
		return nil, nil, 0, false
	}
	return difference.Args[0], difference.Args[1], time.Duration(span.Days*pgtext.Day+span.Micros) * time.Microsecond, true
}

func isIntervalKey(e *scalar.Expr) bool { return e.Func == keyOf.scalar && e.Name == Interval.Encode() }

// lengthOfKey returns an interval without months and days that has the given Key.
func lengthOfKey(key value.Value) interval {
	return decodeInterval(string(key.Bytes()) + "0000000000000000")
}

// wholeMicros converts seconds to microseconds. ok is false if that is not exact.
func wholeMicros(seconds decimal.Decimal) (micros int64, ok bool) {
	digits, exponent, small := seconds.Small()
	scaled, err := decimal.New(digits, exponent+6)
	if !small || err != nil {
		return 0, false
	}
	return scaled.Int64()
}
