package pgtext

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// Numeric is a number with the digits that it shows after the point. PostgreSQL tells 1.5 from 1.50 when it writes the
// number, and when it chooses the scale of a quotient.
type Numeric struct {
	decimal.Decimal
	Scale int
}

// Scaled returns a number that shows at least the given digits after the point, and all of its own.
func Scaled(d decimal.Decimal, scale int) Numeric {
	return Numeric{d, max(scale, -int(d.Exponent()), 0)}
}

// ErrNotFinite is the error for a numeric that is infinite.
var ErrNotFinite = pgerror.New(pgerror.FeatureNotSupported, "a numeric cannot be infinite here; use double precision")

// NaN is the numeric that is not a number.
var NaN = Numeric{Decimal: decimal.NaN()}

// ParseNumeric reads a finite number, or NaN.
func ParseNumeric(s string) (Numeric, error) {
	t := strings.Trim(s, Spaces)
	d, err := decimal.Parse(t)
	if errors.Is(err, decimal.ErrSyntax) {
		if strings.EqualFold(t, "nan") {
			return NaN, nil
		}
		if f, err := strconv.ParseFloat(t, 64); err == nil && math.IsInf(f, 0) {
			return Numeric{}, ErrNotFinite
		}
		return Numeric{}, invalid(s, "number")
	}
	scale := 0
	if e := strings.IndexAny(t, "eE"); e >= 0 {
		exponent, _ := strconv.ParseInt(t[e+1:], 10, 32) // ParseInt saturates on overflow
		t, scale = t[:e], -int(exponent)
	}
	if point := strings.IndexByte(t, '.'); point >= 0 {
		scale += len(t) - point - 1
	}
	if err != nil || scale > 4*decimal.MaxDigits {
		return Numeric{}, fmt.Errorf("%.60q has %w", s, decimal.ErrRange)
	}
	return Scaled(d, scale), nil
}

// Append writes the number with its trailing zeros.
func (n Numeric) Append(dst []byte) []byte {
	dst, _ = n.AppendText(dst) // AppendText never fails
	if n.IsNaN() {
		return dst
	}
	own := max(-int(n.Exponent()), 0)
	if own == 0 && n.Scale > 0 {
		dst = append(dst, '.')
	}
	for range n.Scale - own {
		dst = append(dst, '0')
	}
	return dst
}

func (n Numeric) String() string { return string(n.Append(make([]byte, 0, 32))) }

// shortest returns the shortest text with an exponent that is nearer to f than to any other float. Go also accepts a
// text that lies exactly between two floats, if ties round to f. PostgreSQL does not, and writes more digits.
func shortest(f float64, bits int) string {
	text := strconv.FormatFloat(f, 'e', -1, bits)
	if math.Abs(f) < 1<<24 { // a short number is halfway between floats only where these are integers
		return text
	}
	for digits := strings.IndexByte(text, 'e') - 3; isHalfway(text, f, bits); digits++ {
		if longer := strconv.FormatFloat(f, 'e', max(digits, 0), bits); readsAs(longer, f, bits) {
			text = longer
		}
	}
	return text
}

func readsAs(text string, f float64, bits int) bool {
	back, err := strconv.ParseFloat(text, bits)
	return err == nil && back == f
}

func isHalfway(text string, f float64, bits int) bool {
	written, _ := new(big.Rat).SetString(text)
	mirror := written.Sub(written.Add(written, written), new(big.Rat).SetFloat64(f))
	neighbour, exact := mirror.Float64()
	return exact && neighbour != f && (bits == 64 || float64(float32(neighbour)) == neighbour)
}
