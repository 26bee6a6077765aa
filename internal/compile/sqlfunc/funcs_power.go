package sqlfunc

import (
	"math"
	"math/big"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// The functions of this file take the scale of their results from PostgreSQL 15, which aims at 16 significant digits by
// estimating the result's size. They compute with many more digits, and round.

func init() {
	define("exp(scaled) scaled!", fn1(func(x pgtext.Numeric) (pgtext.Numeric, error) {
		if x.IsNaN() {
			return x, nil
		}
		size := x.Float64() * math.Log10E
		return exponential(size, scaleFor(size, x), func(bits uint) *big.Float { return bigOf(x.Decimal, bits) })
	}))
	define("ln(scaled) scaled!", fn1(func(x pgtext.Numeric) (pgtext.Numeric, error) {
		if x.IsNaN() {
			return x, nil
		}
		if x.Sign() <= 0 {
			return x, errLogarithm
		}
		scale := scaleFor(sizeOfLn(x.Decimal), x)
		return rounded(bigLn(x.Decimal, bitsFor(scale)), scale)
	}))
	define("log(scaled,scaled) scaled!", fn2(numericLog))
	for _, name := range []string{"log", "log10"} {
		rewrite(name+"(numeric) numeric", func(args []Value) (Value, error) { return Call("log", integer(10), args[0]) })
	}
	define("power(scaled,scaled) scaled!", fn2(numericPower))
	alias("pow(numeric,numeric) numeric", "power")
	alias("^(numeric,numeric) numeric", "power")
}

// scaleFor returns the scale of a result of about 10^size.
func scaleFor(size float64, operands ...pgtext.Numeric) int {
	scale := significantDigits - int(max(min(size, maxScale), -maxScale))
	for _, n := range operands {
		scale = max(scale, n.Scale)
	}
	return min(scale, decimal.MaxDigits)
}

// bitsFor returns a precision that gives some digits, with plenty to spare.
func bitsFor(digits int) uint { return uint(4*max(digits, 0) + 160) }

// sizeOfLn estimates the power of ten of a positive number's logarithm.
func sizeOfLn(x decimal.Decimal) float64 {
	rest, _ := x.Sub(decimal.FromInt(1)) // which is smaller than x or 1
	weight, digit := leadingGroup(rest)
	switch {
	case rest.IsZero():
		return 0
	case rest.Abs().Float64() <= 0.1:
		return float64(4*weight + decimal.FromInt(int64(digit)).IntDigits() - 1)
	}
	weight, _ = leadingGroup(x)
	x, _ = truncate(x, int64(4-4*weight)) // PostgreSQL looks at two groups of digits
	estimate, _ := bigLn(x, 64).Float64()
	return math.Trunc(math.Log10(math.Abs(estimate)))
}

func numericLog(base, x pgtext.Numeric) (pgtext.Numeric, error) {
	if base.IsNaN() || x.IsNaN() {
		return pgtext.NaN, nil
	}
	if base.Sign() <= 0 || x.Sign() <= 0 {
		return x, errLogarithm
	}
	if base.Equal(decimal.FromInt(1)) {
		return x, pgerror.Wrap(pgerror.DivisionByZero, errDomain)
	}
	scale := scaleFor(sizeOfLn(x.Decimal)-sizeOfLn(base.Decimal), base, x)
	bits := bitsFor(scale + 2*base.Scale) // a base near 1 has a small logarithm
	return rounded(new(big.Float).Quo(bigLn(x.Decimal, bits), bigLn(base.Decimal, bits)), scale)
}

func numericPower(x, y pgtext.Numeric) (pgtext.Numeric, error) {
	n, whole := y.Int64()
	whole = whole && n == int64(int32(n))
	scale := scaleFor(0, x)
	switch {
	case x.IsNaN() && y.IsZero(), y.IsNaN() && x.Equal(decimal.FromInt(1)):
		return pgtext.Numeric{Decimal: decimal.FromInt(1)}, nil
	case x.IsNaN() || y.IsNaN():
		return pgtext.NaN, nil
	case x.IsZero() && y.Sign() < 0, x.Sign() < 0 && !y.IsInt():
		return x, errPower
	case whole && max(n, -n)*int64(x.IntDigits()+x.Scale+1) < decimal.MaxDigits:
		return exactPower(x.Decimal, n, scale)
	case x.IsZero() && whole:
		return pgtext.Numeric{Scale: scale}, nil
	case x.IsZero():
		return pgtext.Numeric{Scale: significantDigits}, nil
	}
	// The estimate has eight digits. Its rounding decides the scale where the result is a power of ten.
	digits := max(8-int(sizeOfLn(x.Abs())), 0)
	estimate, _ := rounded(bigLn(x.Abs(), bitsFor(digits)), min(digits, decimal.MaxDigits)) // a logarithm is in range
	product, err := estimate.Mul(y.Decimal)
	if err == nil {
		product, err = round(product, int64(digits))
	}
	if err != nil {
		return x, err
	}
	size := product.Float64() * math.Log10E
	if !whole {
		scale = scaleFor(size, x, y)
	}
	result, err := exponential(size, scale, func(bits uint) *big.Float {
		bits += bitsFor(y.IntDigits())
		return new(big.Float).Mul(bigLn(x.Abs(), bits), bigOf(y.Decimal, bits))
	})
	if exponent, ok := y.BigInt(); x.Sign() < 0 && ok && exponent.Bit(0) == 1 {
		result.Decimal = result.Neg()
	}
	return result, err
}

// exactPower rounds only once. The power has less than 1,000 digits.
func exactPower(x decimal.Decimal, n int64, scale int) (pgtext.Numeric, error) {
	count := max(n, -n)
	a, err := decimal.FromBig(new(big.Int).Exp(x.Coefficient(), big.NewInt(count), nil), x.Exponent()*int32(count))
	b := decimal.FromInt(1)
	if n < 0 {
		a, b = b, a
	}
	if err == nil {
		a, err = quotient(a, b, scale, true)
	}
	return pgtext.Numeric{Decimal: a, Scale: scale}, err
}

// exponential returns e to a power that is computed with the given bits. The result is about 10^size.
func exponential(size float64, scale int, power func(bits uint) *big.Float) (pgtext.Numeric, error) {
	switch {
	case size > decimal.MaxDigits+1:
		return pgtext.Numeric{}, decimal.ErrRange
	case size < -decimal.MaxDigits-2:
		return pgtext.Numeric{Scale: scale}, nil
	}
	// The series converges quickly for a 65,536th of the power, whose result is then squared.
	const halvings = 16
	bits := bitsFor(scale + int(size))
	x := new(big.Float).SetMantExp(power(bits), -halvings)
	sum, term := big.NewFloat(1).SetPrec(bits), big.NewFloat(1).SetPrec(bits)
	for n := 1.0; !negligible(term, bits); n++ {
		sum.Add(sum, term.Quo(term.Mul(term, x), big.NewFloat(n)))
	}
	for range halvings {
		sum.Mul(sum, sum)
	}
	return rounded(sum, scale)
}

func negligible(term *big.Float, bits uint) bool {
	return term.Sign() == 0 || term.MantExp(nil) < -int(bits)
}

// bigLn takes square roots until x is near 1, and then sums the series of 2 artanh((x-1)/(x+1)). Its error is absolute.
func bigLn(d decimal.Decimal, bits uint) *big.Float {
	x := bigOf(d, bits)
	one := big.NewFloat(1)
	roots := 0
	for ; !negligible(new(big.Float).Sub(x, one), 6); roots++ {
		x.Sqrt(x)
	}
	z := new(big.Float).Quo(new(big.Float).Sub(x, one), new(big.Float).Add(x, one))
	square, sum := new(big.Float).Mul(z, z), new(big.Float).Copy(z)
	for n := 3.0; !negligible(z, bits); n += 2 {
		sum.Add(sum, new(big.Float).Quo(z.Mul(z, square), big.NewFloat(n)))
	}
	return sum.SetMantExp(sum, roots+1)
}

func bigOf(d decimal.Decimal, bits uint) *big.Float {
	return new(big.Float).SetPrec(bits).SetRat(d.Rat())
}

func rounded(x *big.Float, scale int) (pgtext.Numeric, error) {
	shifted := new(big.Float).Mul(x, new(big.Float).SetInt(powerOfTen(scale)))
	n, _ := shifted.Add(shifted, big.NewFloat(float64(x.Sign())/2)).Int(nil)
	d, err := decimal.FromBig(n, int32(-scale))
	return pgtext.Numeric{Decimal: d, Scale: scale}, err
}
