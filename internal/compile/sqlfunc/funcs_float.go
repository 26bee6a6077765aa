package sqlfunc

import (
	"fmt"
	"math"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

var (
	errOverflow  = pgerror.New(pgerror.NumericValueOutOfRange, "value out of range: overflow")
	errUnderflow = pgerror.New(pgerror.NumericValueOutOfRange, "value out of range: underflow")

	errDomain    = pgerror.New(pgerror.NumericValueOutOfRange, "the argument is outside the function's domain")
	errLogarithm = pgerror.Wrap(pgerror.InvalidArgumentForLogarithm, errDomain)
	errPower     = pgerror.Wrap(pgerror.InvalidArgumentForPower, errDomain)
)

func init() {
	for _, l := range []Type{Float4, Float8} {
		for _, r := range []Type{Float4, Float8} {
			t, _ := CommonType(l, r)
			defineFloatArithmetic(fmt.Sprintf("(%s,%s) %s!", l.Kind, r.Kind, t.Kind), t)
		}
		one := fmt.Sprintf("(%s) %[1]s", l.Kind)
		rewrite("+"+one, itself)
		define("-"+one, pure1(func(f float64) float64 { return -f }))
		define("abs"+one, pure1(math.Abs))
		alias("@"+one, "abs")
	}

	define("round(float8) float8", pure1(math.RoundToEven))
	define("trunc(float8) float8", pure1(math.Trunc))
	define("floor(float8) float8", pure1(math.Floor))
	define("ceil(float8) float8", pure1(math.Ceil))
	alias("ceiling(float8) float8", "ceil")
	define("sign(float8) float8", pure1(func(f float64) float64 {
		if f == 0 || math.IsNaN(f) {
			return 0
		}
		return math.Copysign(1, f)
	}))

	define("sqrt(float8) float8!", partial(math.Sqrt, errPower))
	define("cbrt(float8) float8", pure1(math.Cbrt))
	define("exp(float8) float8!", fn1(func(f float64) (float64, error) {
		return checkFloat(exp(wide{f, 0}), math.IsInf(f, 0), math.IsInf(f, 0))
	}))
	define("ln(float8) float8!", logarithm(wide{1, 0}))
	define("log(float8) float8!", logarithm(log10OfE))
	alias("log10(float8) float8", "log")
	define("power(float8,float8) float8!", fn2(power))
	alias("pow(float8,float8) float8", "power")
	alias("^(float8,float8) float8", "power")

	const degree = math.Pi / 180
	rewrite("pi() float8", func([]Value) (Value, error) { return Constant(Float8, value.FloatOf(math.Pi)), nil })
	alias("radians(float8) float8", "*", Constant(Float8, value.FloatOf(degree)))
	alias("degrees(float8) float8", "/", Constant(Float8, value.FloatOf(degree)))
	define("sin(float8) float8!", partial(math.Sin, errDomain))
	define("cos(float8) float8!", partial(math.Cos, errDomain))
	define("tan(float8) float8!", partial(math.Tan, errDomain))
	define("asin(float8) float8!", partial(math.Asin, errDomain))
	define("acos(float8) float8!", partial(math.Acos, errDomain))
	define("atan(float8) float8", pure1(math.Atan))
	define("atan2(float8,float8) float8", pure2(math.Atan2)).seesSignOfZero = true
}

// defineFloatArithmetic computes in 64 bits. For two reals, rounding that result gives the same as computing in 32.
func defineFloatArithmetic(operands string, t Type) {
	infinite := func(a, b float64) bool { return math.IsInf(a, 0) || math.IsInf(b, 0) }
	define("+"+operands, fn2(func(a, b float64) (float64, error) { return checkFloat(roundTo(t, a+b), infinite(a, b), true) }))
	define("-"+operands, fn2(func(a, b float64) (float64, error) { return checkFloat(roundTo(t, a-b), infinite(a, b), true) }))
	define("*"+operands, fn2(func(a, b float64) (float64, error) {
		return checkFloat(roundTo(t, a*b), infinite(a, b), a == 0 || b == 0)
	}))
	define("/"+operands, fn2(func(a, b float64) (float64, error) {
		if b == 0 && !math.IsNaN(a) {
			return 0, errDivision
		}
		return checkFloat(roundTo(t, a/b), math.IsInf(a, 0), a == 0 || math.IsInf(b, 0))
	}))
}

func roundTo(t Type, f float64) float64 {
	if t.Kind == Float4.Kind {
		return float64(float32(f))
	}
	return f
}

// checkFloat fails for a result that is infinite or zero although the exact one is not.
func checkFloat(f float64, mayBeInfinite, mayBeZero bool) (float64, error) {
	switch {
	case math.IsInf(f, 0) && !mayBeInfinite:
		return 0, errOverflow
	case f == 0 && !mayBeZero:
		return 0, errUnderflow
	}
	return f, nil
}

// partial returns the kernel of a function that is undefined for some arguments. It fails with the error outside if f
// returns NaN for an argument that is not NaN.
func partial(f func(float64) float64, outside error) kernel {
	return fn1(func(x float64) (float64, error) {
		y := f(x)
		if math.IsNaN(y) && !math.IsNaN(x) {
			return 0, outside
		}
		return y, nil
	})
}

func logarithm(factor wide) kernel {
	return fn1(func(f float64) (float64, error) {
		switch {
		case f <= 0:
			return 0, errLogarithm
		case math.IsNaN(f) || math.IsInf(f, 0):
			return f, nil
		}
		return ln(f).times(factor).high, nil
	})
}

func power(x, y float64) (float64, error) {
	switch {
	case math.IsNaN(x) || math.IsNaN(y):
		return math.Pow(x, y), nil
	case x == 0 && y < 0, x < 0 && y != math.Floor(y):
		return 0, errPower
	case x == 0 || math.Abs(x) == 1 || math.IsInf(x, 0) || math.IsInf(y, 0):
		return math.Pow(x, y), nil
	case y == 2:
		return checkFloat(x*x, false, false)
	}
	f := exp(ln(math.Abs(x)).times(wide{max(min(y, 1e100), -1e100), 0}))
	if x < 0 && math.Mod(y, 2) != 0 {
		f = -f
	}
	return checkFloat(f, false, false)
}
