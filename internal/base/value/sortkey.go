package value

import (
	"encoding/binary"
	"math"

	"github.com/tridentd/tridentd/decimal"
)

// AppendSortKey appends bytes that sort as Compare orders values, also across kinds. Values that compare as equal have
// the same bytes, so the bytes cannot be decoded. None is a prefix of another, and none begins with 0x00 or 0xff.
func AppendSortKey(dst []byte, v Value) []byte {
	if v.number() {
		return appendSortNumber(append(dst, 1+byte(Int)), v)
	}
	dst = append(dst, 1+byte(v.kind))
	switch v.kind {
	case String, Bytes:
		return AppendKeyBytes(dst, v.ref.Text())
	case List, Object:
		for _, element := range v.ref.Slice() {
			dst = AppendSortKey(dst, element)
		}
		return append(dst, 0)
	default:
		return AppendKey(dst, v)
	}
}

// appendSortNumber appends the sort key of a number: the nearest float, a byte that says whether the number is below,
// equal to or above that float, and the exact number unless the two are equal.
func appendSortNumber(dst []byte, v Value) []byte {
	var (
		d    decimal.Decimal
		f    float64
		side int
	)
	switch v.kind {
	case Float:
		f = v.Float()
	case Int:
		f = float64(v.Int())
		side = compareIntFloat(v.Int(), f)
		if side != 0 {
			d = decimal.FromInt(v.Int())
		}
	default:
		d = v.Decimal()
		f, side = nearestFloat(d)
	}
	dst = append(binary.BigEndian.AppendUint64(dst, sortableBits(f)), byte(1+side))
	if side != 0 {
		dst = AppendKeyDecimal(dst, d)
	}
	return dst
}

// nearestFloat returns the float that is nearest to d, and -1, 0 or 1 as d is less than, equal to or greater than it.
func nearestFloat(d decimal.Decimal) (f float64, side int) {
	const exactInt, exactPower = 1 << 53, 22 // floats hold integers and powers of ten up to these
	coef, exp, isSmall := d.Small()
	switch {
	case !isSmall || coef < -exactInt || coef > exactInt || exp < -exactPower || exp > exactPower:
		f = d.Float64()
		return f, compareNumbers(DecimalOf(d), FloatOf(f))
	case exp > 0: // a multiple of ten
		power := math.Pow10(int(exp))
		f = float64(coef) * power
		return f, compareFloats(math.FMA(float64(coef), power, -f), 0)
	default:
		power := math.Pow10(int(-exp))
		f = float64(coef) / power
		return f, compareFloats(0, math.FMA(f, power, -float64(coef)))
	}
}
