package sqlfunc

import (
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

var (
	intervalPart = helper("interval_part(interval) numeric", perCall(func(call *scalar.Expr) kernel {
		return pure1(func(v interval) decimal.Decimal {
			switch call.Name {
			case "months":
				return decimal.FromInt(v.Months)
			case "days":
				return decimal.FromInt(v.Days)
			}
			return decimal.FromInt(v.Micros)
		})
	}))
	intervalOfParts = helper("interval(numeric,numeric,numeric) interval!", fn3(func(m, d, u decimal.Decimal) (interval, error) {
		months, okMonths := m.Int64()
		days, okDays := d.Int64()
		micros, okMicros := u.Int64()
		if !okMonths || !okDays || !okMicros {
			return interval{}, pgtext.ErrIntervalRange
		}
		return interval{Months: months, Days: days, Micros: micros}, nil
	}))

	// deviation is the square root of a variance, at the same scale.
	deviation = helper("deviation(scaled) scaled!", fn1(func(n pgtext.Numeric) (pgtext.Numeric, error) {
		return squareRoot(n.Decimal, n.Scale)
	}))
	// exactly converts a float with all the digits that tell it from its neighbours.
	exactly = helper("exactly(float8) numeric!", fn1(func(f float64) (decimal.Decimal, error) {
		d, err := decimal.FromFloat(f)
		if err != nil {
			return d, pgerror.New(pgerror.FeatureNotSupported,
				"a correlation or regression cannot take NaN or infinity; leave them out with FILTER")
		}
		return d, nil
	}))
)

func init() {
	spread := func(sample, root bool) func(*aggregation) (Value, error) {
		return func(a *aggregation) (Value, error) { return a.spread(sample, root) }
	}
	aggregate("variance", spread(true, false), numbers...)
	aggregate("var_samp", spread(true, false), numbers...)
	aggregate("var_pop", spread(false, false), numbers...)
	aggregate("stddev", spread(true, true), numbers...)
	aggregate("stddev_samp", spread(true, true), numbers...)
	aggregate("stddev_pop", spread(false, true), numbers...)

	regression("regr_count", func(m moments) Value { return m.n })
	regression("covar_pop", func(m moments) Value { return ratio(m.spread(m.x, m.y), m.pairs(false)) })
	regression("covar_samp", func(m moments) Value { return ratio(m.spread(m.x, m.y), m.pairs(true)) })
	regression("regr_slope", func(m moments) Value { return ratio(m.spread(m.x, m.y), m.spread(m.x, m.x)) })
	regression("regr_intercept", func(m moments) Value {
		xx := m.spread(m.x, m.x)
		return ratio(op("-", op("*", m.total(m.y), xx), op("*", m.total(m.x), m.spread(m.x, m.y))), op("*", m.n, xx))
	})
	regression("regr_avgx", func(m moments) Value { return ratio(m.total(m.x), m.n) })
	regression("regr_avgy", func(m moments) Value { return ratio(m.total(m.y), m.n) })
	regression("regr_sxx", func(m moments) Value { return ratio(m.spread(m.x, m.x), m.n) })
	regression("regr_syy", func(m moments) Value { return ratio(m.spread(m.y, m.y), m.n) })
	regression("regr_sxy", func(m moments) Value { return ratio(m.spread(m.x, m.y), m.n) })
	regression("regr_r2", func(m moments) Value {
		xx := m.spread(m.x, m.x)
		yy := m.spread(m.y, m.y)
		xy := m.spread(m.x, m.y)
		horizontal := And(op("<>", xx, integer(0)).X, op("=", yy, integer(0)).X) // a line fits such points exactly
		return Case([]*scalar.Expr{horizontal}, []Value{Constant(Float8, value.FloatOf(1)), ratio(op("*", xy, xy), op("*", xx, yy))})
	})
	regression("corr", func(m moments) Value {
		return ratio(m.spread(m.x, m.y), op("sqrt", op("*", m.spread(m.x, m.x), op("+", m.spread(m.y, m.y), manyZeros))))
	})
}

// manyZeros is added to a number so that a quotient or a root of it has more digits than a float.
var manyZeros = Number(pgtext.Numeric{Scale: 700})

// op is Call, for arguments that are known to be valid.
func op(name string, args ...Value) Value { return must(Call(name, args...)) }

// moments computes the statistics of one or two numerics from exact sums.
type moments struct {
	a       *aggregation
	x, y, n Value
}

// total sums a numeric without regard to its scale.
func (m moments) total(v Value) Value { return m.a.part(aggfunc.Sum, Numeric, v.X) }

// spread is n times the sum of the products of the deviations from the means.
func (m moments) spread(u, v Value) Value {
	return op("-", op("*", m.n, m.total(op("*", u, v))), op("*", m.total(u), m.total(v)))
}

// pairs returns the divisor that turns spread into a variance: n*(n-1) for a sample, and n*n for a population.
func (m moments) pairs(sample bool) Value {
	n := convert(m.n, Numeric)
	if sample {
		return op("*", n, op("-", n, integer(1)))
	}
	return op("*", n, n)
}

func nonZero(v Value) Value { return v.where(op("<>", v, integer(0)).X) }

// ratio divides two numerics into a float. It is null if the divisor is zero.
func ratio(a, b Value) Value { return convert(op("/", op("+", a, manyZeros), nonZero(b)), Float8) }

func (a *aggregation) refuseDistinct() error {
	if a.Distinct {
		return mistake(pgerror.FeatureNotSupported, "use SELECT DISTINCT in a subquery",
			"DISTINCT is not supported in %s", a.Name)
	}
	return nil
}

func (a *aggregation) spread(sample, root bool) (Value, error) {
	x := a.Args[0]
	if err := a.refuseDistinct(); err != nil {
		return Value{}, err
	}
	if x.Type.IsFloat() {
		return a.floatSpread(x, sample, root), nil
	}
	x = convert(x, Numeric)
	m := moments{a: a, n: a.count(x)}
	// The square of the sum gives the difference its scale: twice the largest of the numbers.
	total := a.sum(x)
	spread := op("-", op("*", m.n, m.total(op("*", x, x))), op("*", total, total))
	pairs := nonZero(m.pairs(sample))
	v := op("/", spread, pairs)
	if root {
		v = must(deviation.apply([]Value{v}, Type{}))
	}
	isZero := And(NotNull(pairs.X), op("=", spread, integer(0)).X)
	return Case([]*scalar.Expr{isZero}, []Value{Number(pgtext.Numeric{}), v}), nil
}

func (a *aggregation) floatSpread(x Value, sample, root bool) Value {
	v := a.checked(a.part(aggfunc.Variance, Float8, x.X))
	if !sample {
		n, mean := a.count(x), a.part(aggfunc.Avg, Float8, x.X)
		// For a single number the result is zero, or NaN if the number is not finite.
		v = FirstNotNull(op("*", v, op("/", convert(op("-", n, integer(1)), Float8), nonZero(n))), op("abs", op("-", mean, mean)))
	}
	if root {
		return op("sqrt", FirstNotNull(Constant(Float8, value.FloatOf(0)).where(op("<", v, integer(0)).X), v))
	}
	return v
}

// regression defines an aggregate of y and x over the rows that have both.
func regression(name string, result func(moments) Value) {
	aggregate(name, func(a *aggregation) (Value, error) {
		y, x := a.Args[0], a.Args[1]
		a.Filter = And(a.Filter, NotNull(x.X), NotNull(y.X))
		return result(moments{
			a: a, n: a.countIf(Truth(true)), x: Value{X: exactly.node(x.X), Type: Numeric}, y: Value{X: exactly.node(y.X), Type: Numeric},
		}), a.refuseDistinct()
	}, "float8,float8")
}
