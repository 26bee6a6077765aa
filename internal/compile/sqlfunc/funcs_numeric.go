package sqlfunc

import (
	"math"
	"math/big"
	"math/bits"
	"strconv"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

var (
	withScale = helper("with_scale(numeric,int4) text", pure2(func(d decimal.Decimal, scale int64) pgtext.Numeric {
		return pgtext.Scaled(d, int(scale))
	}))
	withoutScale = helper("without_scale(text) numeric", pure1(func(n pgtext.Numeric) decimal.Decimal { return n.Decimal }))
	scaleOf      = define("scale(scaled) int4", pure1(func(s string) int64 { return int64(scaleOfText(s)) }))
)

func init() {
	// Sums and products fail only beyond 1,000 digits.
	larger := func(a, b int) int { return max(a, b) }
	binaryNumeric("+", decimal.Decimal.Add, larger)
	binaryNumeric("-", decimal.Decimal.Sub, larger)
	binaryNumeric("*", decimal.Decimal.Mul, func(a, b int) int { return a + b })
	binaryNumeric("%", remainder, larger)
	alias("mod(numeric,numeric) numeric", "%")
	defineDivision()

	rewrite("+(numeric) numeric", itself)
	keepsScale("-", decimal.Decimal.Neg)
	keepsScale("abs", decimal.Decimal.Abs)
	alias("@(numeric) numeric", "abs")

	rounds("round", round)
	rounds("trunc", truncate)
	whole("floor(numeric) numeric!", fn1(decimal.Decimal.Floor))
	whole("ceil(numeric) numeric!", fn1(decimal.Decimal.Ceil))
	alias("ceiling(numeric) numeric", "ceil")
	whole("sign(numeric) numeric", pure1(func(d decimal.Decimal) decimal.Decimal {
		if d.IsNaN() {
			return d
		}
		return decimal.FromInt(int64(d.Sign()))
	}))
	whole("div(numeric,numeric) numeric!", fn2(func(a, b decimal.Decimal) (decimal.Decimal, error) { return quotient(a, b, 0, false) }))
	rewrite("trim_scale(numeric) numeric", func(args []Value) (Value, error) { return Value{X: args[0].X, Type: Numeric}, nil })

	define("sqrt(scaled) scaled!", fn1(func(n pgtext.Numeric) (pgtext.Numeric, error) {
		weight, _ := leadingGroup(n.Decimal)
		return squareRoot(n.Decimal, min(max(significantDigits-(2*weight+1), n.Scale), decimal.MaxDigits))
	}))
}

// binaryNumeric defines an exact operator. scale computes the result's from those of the operands.
func binaryNumeric(name string, op func(a, b decimal.Decimal) (decimal.Decimal, error), scale func(a, b int) int) {
	f := define(name+"(scaled,scaled) scaled!", fn2(func(a, b pgtext.Numeric) (pgtext.Numeric, error) {
		d, err := op(a.Decimal, b.Decimal)
		return pgtext.Numeric{Decimal: d, Scale: min(scale(a.Scale, b.Scale), maxScale)}, err
	}))
	f.plain = helper(name+"(numeric,numeric) numeric!", columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
		a := args[0].Dec
		b := args[1].Dec
		o := out.Dec
		for _, r := range sel {
			var err error
			if o[r], err = op(a[r], b[r]); err != nil {
				c.Fail(r, err)
			}
		}
	}))
	f.scale = func(args []Value) int {
		if a, b := args[0].Type.Scale, args[1].Type.Scale; a != Varying && b != Varying {
			return min(scale(a, b), maxScale)
		}
		return Varying
	}
}

// defineDivision avoids the detour through text if the operands' types tell their scales.
func defineDivision() {
	byText := helper("/(scaled,scaled) scaled!", fn2(divide))
	byScale := helper("/(numeric,numeric,int4) numeric!", fn3(func(a, b decimal.Decimal, scale int64) (decimal.Decimal, error) {
		n, err := divide(pgtext.Scaled(a, int(scale)), pgtext.Scaled(b, 0))
		return n.Decimal, err
	}))
	rewrite("/(numeric,numeric) numeric", func(args []Value) (Value, error) {
		v, err := byText.apply(args, Type{})
		if a, b := args[0], args[1]; v.Text != nil && a.Text == nil && b.Text == nil {
			v.X = byScale.node(a.X, b.X, integer(max(a.Type.Scale, b.Type.Scale)).X)
		}
		return v, err
	})
}

func keepsScale(name string, op func(decimal.Decimal) decimal.Decimal) {
	f := define(name+"(scaled) scaled", pure1(func(n pgtext.Numeric) pgtext.Numeric { return pgtext.Scaled(op(n.Decimal), n.Scale) }))
	f.plain = helper(name+"(numeric) numeric", pure1(op))
	f.scale = func(args []Value) int { return args[0].Type.Scale }
}

// whole defines a function whose results have no digits after the point.
func whole(signature string, k kernel) { define(signature, k).result.Scale = 0 }

func rounds(name string, op func(decimal.Decimal, int64) (decimal.Decimal, error)) {
	shown := func(digits int64) int { return int(min(max(digits, 0), maxScale)) }
	f := define(name+"(scaled,int4) scaled!", fn2(func(n pgtext.Numeric, digits int64) (pgtext.Numeric, error) {
		d, err := op(n.Decimal, digits)
		return pgtext.Scaled(d, shown(digits)), err
	}))
	f.plain = helper(name+"(numeric,int4) numeric!", fn2(op))
	f.scale = func(args []Value) int {
		if digits, ok := args[1].known(); ok {
			return shown(digits.Int())
		}
		return Varying
	}
	alias(name+"(numeric) numeric", name, integer(0))
}

const (
	significantDigits = 16   // that a quotient or a root has at least
	maxScale          = 2000 // the most digits that round shows after the point
)

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// round rounds halves away from zero. digits may be negative.
func round(d decimal.Decimal, digits int64) (decimal.Decimal, error) { return shorten(d, digits, true) }

func truncate(d decimal.Decimal, digits int64) (decimal.Decimal, error) {
	return shorten(d, digits, false)
}

func shorten(d decimal.Decimal, digits int64, nearest bool) (decimal.Decimal, error) {
	if digits >= -int64(d.Exponent()) {
		return d, nil
	}
	return quotient(d, decimal.FromInt(1), int(max(digits, -maxScale)), nearest)
}

// quotient returns a/b with the given digits after the point, either rounded or truncated.
func quotient(a, b decimal.Decimal, scale int, nearest bool) (decimal.Decimal, error) {
	if a.IsNaN() || b.IsNaN() {
		return decimal.NaN(), nil
	}
	if b.IsZero() {
		return a, errDivision
	}
	shift, sign := int(a.Exponent()-b.Exponent())+scale, int64(a.Sign()*b.Sign())
	if q, ok := smallQuotient(a, b, shift, nearest); ok {
		return decimal.New(sign*q, int32(-scale))
	}
	x, y := a.Coefficient(), b.Coefficient()
	if shift >= 0 {
		x.Mul(x, powerOfTen(shift))
	} else {
		y.Mul(y, powerOfTen(-shift))
	}
	q, rest := x.QuoRem(x, y, new(big.Int))
	if nearest && rest.Lsh(rest, 1).CmpAbs(y) >= 0 {
		q.Add(q, big.NewInt(sign))
	}
	return decimal.FromBig(q, int32(-scale))
}

// smallQuotient divides the magnitudes of two coefficients, the first times 10^shift, if 128 bits suffice.
func smallQuotient(a, b decimal.Decimal, shift int, nearest bool) (_ int64, ok bool) {
	x, _, smallA := a.Abs().Small()
	y, _, smallB := b.Abs().Small()
	if !smallA || !smallB || max(shift, -shift) > 19 {
		return 0, false
	}
	high, low := bits.Mul64(uint64(x), uint64(math.Pow10(max(shift, 0))))
	overflow, divisor := bits.Mul64(uint64(y), uint64(math.Pow10(max(-shift, 0))))
	if overflow != 0 || high >= divisor {
		return 0, false
	}
	q, rest := bits.Div64(high, low, divisor)
	ok = q < math.MaxInt64
	if nearest && rest >= divisor-rest {
		q++
	}
	return int64(q), ok
}

func remainder(a, b decimal.Decimal) (decimal.Decimal, error) {
	q, err := quotient(a, b, 0, false)
	if err == nil {
		q, err = q.Mul(b)
	}
	if err != nil {
		return q, err
	}
	return a.Sub(q)
}

// leadingGroup returns the position and the value of a number's first digit in base 10,000, in which PostgreSQL stores
// numbers. Its choice of scales depends on them.
func leadingGroup(d decimal.Decimal) (weight, digit int) {
	if d.IsZero() {
		return 0, 0
	}
	var buffer [24]byte
	var digits []byte
	if n, _, small := d.Abs().Small(); small {
		digits = strconv.AppendInt(buffer[:0], n, 10)
	} else {
		digits = d.Abs().Coefficient().Append(nil, 10)
	}
	first := len(digits) - 1 + int(d.Exponent()) // the power of ten of the first digit
	for _, c := range append(digits, "000"...)[:first&3+1] {
		digit = 10*digit + int(c-'0')
	}
	return first >> 2, digit
}

// divide keeps at least 16 significant digits, and as many after the point as either operand has.
func divide(a, b pgtext.Numeric) (pgtext.Numeric, error) {
	weightA, digitA := leadingGroup(a.Decimal)
	weightB, digitB := leadingGroup(b.Decimal)
	weight := weightA - weightB
	if digitA <= digitB {
		weight--
	}
	scale := min(max(significantDigits-4*weight, a.Scale, b.Scale), decimal.MaxDigits)
	d, err := quotient(a.Decimal, b.Decimal, scale, true)
	return pgtext.Numeric{Decimal: d, Scale: scale}, err
}

// squareRoot computes one more digit than the scale has, and rounds. d has at most twice as many.
func squareRoot(d decimal.Decimal, scale int) (pgtext.Numeric, error) {
	if d.IsNaN() {
		return pgtext.NaN, nil
	}
	if d.Sign() < 0 {
		return pgtext.Numeric{}, errPower
	}
	n := d.Coefficient()
	n.Sqrt(n.Mul(n, powerOfTen(int(d.Exponent())+2*(scale+1))))
	root, err := decimal.FromBig(n.Quo(n.Add(n, big.NewInt(5)), big.NewInt(10)), int32(-scale))
	return pgtext.Numeric{Decimal: root, Scale: scale}, err
}
