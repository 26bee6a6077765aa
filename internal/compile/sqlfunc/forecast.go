package sqlfunc

import (
	"math"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Forecast evaluates an expression over the Clock and over arguments, not only at one time but for a whole range of
// times. It uses interval arithmetic: each function is evaluated for the extreme values of its operands, which gives
// its own extremes wherever it is monotonic. forecast_trend.go says where that is.
//
// Times are nanoseconds since 1970. A Forecast is not safe for concurrent use.
type Forecast struct {
	// Args holds the value of each ForecastArgument.
	Args []Result
	// KeepsCodes includes the SQLSTATE in each failure.
	KeepsCodes bool

	root  *forecastNode
	clock Range
	ctx   scalar.Context
	steps int // that are left to the current search
}

// Result is a value, or a failure.
type Result struct {
	Value   value.Value
	Failure string // see EncodeFailure; empty if there is a value
}

// Equal reports whether two results are the same.
func (r Result) Equal(o Result) bool {
	return r.Failure == o.Failure && value.Compare(r.Value, o.Value) == 0
}

// IsTrue reports whether the result of a condition is true.
func (r Result) IsTrue() bool { return r.isValue() && r.Value.Bool() }

// isValue reports whether the result is neither null nor a failure.
func (r Result) isValue() bool { return r.Failure == "" && !r.Value.IsNull() }

// Range bounds the results of an expression. It may be wider than they are. If it has a null or a failure, that is its
// only result.
type Range struct {
	Least, Greatest Result
	// Known is false if nothing can be said.
	Known bool
}

func only(r Result) Range { return Range{r, r, true} }

// Constant reports whether the range has one result.
func (r Range) Constant() bool { return r.Known && r.Least.Equal(r.Greatest) }

// EndOfTime is the last time that a forecast considers. It is in the year 2255.
const EndOfTime int64 = 9e18

// Never is later than all times.
const Never int64 = math.MaxInt64

// NewForecast returns the forecast of an expression that reads no column. Its failures do not quote the expression.
func NewForecast(e *scalar.Expr) *Forecast { return &Forecast{root: newForecastNode(e.Unspelled())} }

// At returns the result at one time. It is valid until the next call of any method.
func (f *Forecast) At(t int64) Result { return f.Over(t, t).Least }

// Over returns the range of the results in a closed interval of times. It is valid until the next call of any method.
func (f *Forecast) Over(from, to int64) Range {
	at := func(t int64) Result { return Result{Value: value.TimeOf(t - t%int64(time.Microsecond))} }
	f.clock = Range{at(from), at(to), true}
	return f.root.over(f)
}

// LastValid returns the time before the expression begins to fail permanently, as the seconds since 1970 do in an
// integer in 2038. It returns EndOfTime, or now if that is later, for one that does not fail then.
func (f *Forecast) LastValid(now int64) int64 {
	valid, invalid := now/milli, EndOfTime/milli
	if valid >= invalid || f.At(EndOfTime).Failure == "" {
		return max(now, EndOfTime)
	}
	for invalid-valid > 1 {
		if middle := valid + (invalid-valid)/2; f.At(middle*milli).Failure == "" {
			valid = middle
		} else {
			invalid = middle
		}
	}
	if rest := f.Over(invalid*milli, EndOfTime); !rest.Constant() {
		return EndOfTime
	}
	return max(now, valid*milli)
}

// maxSearchSteps limits the ranges that Until evaluates.
const maxSearchSteps = 4096

const milli = int64(time.Millisecond)

// Until returns the first whole millisecond after now at which holds is false, or Never. holds gets known ranges, and
// must be true only if it is for each result in the range. If the search takes too long, Until returns an earlier time,
// up to which holds is true. A guess at or shortly before the answer makes it faster.
func (f *Forecast) Until(now, guess int64, holds func(Range) bool) int64 {
	f.steps = maxSearchSteps
	throughout := func(from, to int64) bool {
		f.steps--
		r := f.Over(from*milli, to*milli)
		return r.Known && holds(r)
	}
	from, end := now/milli+1, EndOfTime/milli
	length := int64(64)
	if g := guess / milli; g > from && g <= end && throughout(from, g-1) {
		from, length = g, 1
	} else if from > end || throughout(from, end) {
		return Never
	}
	for ; from <= end; from, length = from+length, 8*length {
		if at, found := f.bisect(from, min(from+length-1, end), throughout); found {
			return at * milli
		}
	}
	return Never
}

// Guess returns when the operands of a comparison of times or intervals meet, if one of them moves with the clock. It
// must follow At(now). It returns 0 for any other expression.
func (f *Forecast) Guess(now int64) int64 {
	n := f.root
	if n.e.Op != scalar.Compare || !n.ranges[0].Least.isValue() || !n.ranges[1].Least.isValue() {
		return 0
	}
	var micros [2]float64
	for i := range micros {
		switch v := n.ranges[i].Least.Value; {
		case v.Kind() == value.Time:
			micros[i] = float64(stampOf(v.Instant()))
		case isIntervalKey(n.e.Args[0]):
			micros[i] = float64(lengthOfKey(v).Micros)
		default:
			return 0
		}
	}
	return int64(min(float64(now)+1000*math.Abs(micros[0]-micros[1]), float64(EndOfTime)))
}

// bisect returns the first millisecond of a closed interval that is not known to satisfy a condition.
func (f *Forecast) bisect(from, to int64, throughout func(from, to int64) bool) (at int64, found bool) {
	switch {
	case f.steps <= 0:
		return from, true
	case throughout(from, to):
		return 0, false
	case from == to:
		return from, true
	}
	middle := from + (to-from)/2
	at, found = f.bisect(from, middle, throughout)
	if found {
		return at, true
	}
	return f.bisect(middle+1, to, throughout)
}

// forecastNode evaluates one node of the expression.
type forecastNode struct {
	e        *scalar.Expr
	argument int // the number of a ForecastArgument
	operands []*forecastNode
	ranges   []Range // of the operands
	trend    trend   // nil if it has none

	// program computes the node from a column for each operand. Each row is a combination of their corners.
	program *scalar.Program
	corners [][]value.Value // by operand
	in      vec.Rows
	out     vec.Column
}

func newForecastNode(e *scalar.Expr) *forecastNode {
	n := &forecastNode{e: e, trend: trendOf(e)}
	switch {
	case e.Func == argumentLeaf.scalar:
		n.argument, _ = strconv.Atoi(e.Name) // ForecastArgument has written it
		return n
	case e.Func == clockLeaf.scalar, isConstant(e):
		return n
	}
	own := replaceOperands(e, func(x *scalar.Expr) *scalar.Expr {
		n.operands = append(n.operands, newForecastNode(x))
		n.in.Cols = append(n.in.Cols, new(vec.Column))
		if isConstant(x) { // some kernels need their constants
			return x
		}
		return scalar.NewColumn(x.Source, scalar.ColumnID(len(n.operands)), types.Type{Type: x.Type.Type, Nullable: true})
	})
	n.program = scalar.Compile(own, func(id scalar.ColumnID) int { return int(id) - 1 })
	n.ranges, n.corners = make([]Range, len(n.operands)), make([][]value.Value, len(n.operands))
	return n
}

func (n *forecastNode) over(f *Forecast) Range {
	switch {
	case n.e.Func == clockLeaf.scalar:
		return f.clock
	case n.e.Func == argumentLeaf.scalar:
		return only(f.Args[n.argument])
	case isConstant(n.e):
		return only(Result{Value: n.e.Value.Value})
	case n.e.Op == scalar.If, n.e.Op == scalar.Coalesce:
		return n.chosen(f)
	}
	constant := true
	for i, operand := range n.operands {
		r := operand.over(f)
		if !r.Known || r.Least.Failure != "" {
			return r
		}
		n.ranges[i], constant = r, constant && r.Constant()
	}
	var s shape
	switch {
	case constant:
	case n.trend == nil:
		return Range{}
	default:
		s = n.trend(n.ranges)
	}
	if n.setCorners(s.extremes) {
		r := n.evaluate(f)
		if !s.sameMonths || n.hasSameMonths() {
			return r
		}
	}
	if n.setCorners(s.widened) {
		return n.evaluate(f)
	}
	return Range{}
}

// chosen evaluates an If or a Coalesce. An operand that is not chosen cannot make it fail.
func (n *forecastNode) chosen(f *Forecast) Range {
	first := n.operands[0].over(f)
	switch {
	case !first.Known, first.Least.Failure != "":
		return first
	case n.e.Op == scalar.Coalesce && first.Least.isValue():
		return first
	case n.e.Op == scalar.Coalesce:
		return n.operands[1].over(f)
	case !first.Constant():
		return Range{}
	case first.Least.IsTrue():
		return n.operands[1].over(f)
	}
	return n.operands[2].over(f)
}

// maxCorners limits the combinations of operands for which a function is evaluated.
const maxCorners = 16

// setCorners chooses the values of each operand. pick appends those of one that is not constant, or returns nil if it
// cannot.
func (n *forecastNode) setCorners(pick func(dst []value.Value, r Range) []value.Value) (ok bool) {
	n.in.N = 1
	for i, r := range n.ranges {
		if r.Constant() {
			n.corners[i] = append(n.corners[i][:0], r.Least.Value)
		} else {
			n.corners[i] = pick(n.corners[i][:0], r)
		}
		n.in.N *= len(n.corners[i])
		if n.in.N == 0 || n.in.N > maxCorners {
			return false
		}
	}
	return true
}

// evaluate returns the range of the node's results for all combinations of the corners.
func (n *forecastNode) evaluate(f *Forecast) Range {
	repeat := 1
	for i, column := range n.in.Cols {
		column.Reset(n.operands[i].e.Type.Type, n.in.N)
		for row := range n.in.N {
			if err := column.SetValue(row, n.corners[i][row/repeat%len(n.corners[i])]); err != nil {
				failed := scalar.RowError{Msg: err.Error(), Code: pgerror.CodeOf(err)}
				return only(Result{Failure: EncodeFailure(failed, f.KeepsCodes)})
			}
		}
		repeat *= len(n.corners[i])
	}
	f.ctx.Errs = f.ctx.Errs[:0]
	n.program.Eval(&f.ctx, &n.in, nil, &n.out)
	if failed := f.ctx.Errs; len(failed) > 0 {
		r := only(Result{Failure: EncodeFailure(failed[0], f.KeepsCodes)})
		r.Known = len(failed) == n.in.N && failed[0].Msg == failed[len(failed)-1].Msg
		return r
	}
	r := only(Result{Value: n.out.Value(0)})
	for row := 1; row < n.in.N; row++ {
		switch v := n.out.Value(row); {
		case v.IsNull() != r.Least.Value.IsNull():
			return Range{}
		case n.compare(v, r.Least.Value) < 0:
			r.Least.Value = v
		case n.compare(v, r.Greatest.Value) > 0:
			r.Greatest.Value = v
		}
	}
	return r
}

// compare orders two results of the node.
func (n *forecastNode) compare(a, b value.Value) int {
	if f := byFunc[n.e.Func]; f != nil && a.Kind() == value.String && (f == withScale || f.result == scaled) {
		return compare(a, b, scaled)
	}
	return value.Compare(a, b)
}

// hasSameMonths reports whether the intervals that evaluate has just computed agree in their months.
func (n *forecastNode) hasSameMonths() bool {
	for row := range n.in.N {
		if n.out.IsNull(row) {
			return true // the range says what is known of nulls and failures
		}
		if decodeInterval(n.out.Value(row).Str()).Months != decodeInterval(n.out.Value(0).Str()).Months {
			return false
		}
	}
	return true
}
