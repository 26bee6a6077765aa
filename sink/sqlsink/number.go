package sqlsink

import (
	"bytes"
	"strconv"
	"strings"
)

// The number of significant digits that survive a round trip through a float of 32 and of 64 bits.
const (
	safeDigits32 = 6
	safeDigits64 = 15
)

// survivesFloat reports whether a number reads back the same after it is stored as a float of the given size. It is
// also true for a text that is not a number.
func survivesFloat(text []byte, bits int) bool {
	safe := safeDigits64
	if bits == 32 {
		safe = safeDigits32
	}
	if len(text) <= safe && !bytes.ContainsAny(text, "eE") {
		return true
	}
	number := strings.TrimSpace(string(text))
	digits, exponent, ok := significant(number)
	if !ok {
		return true
	}
	f, err := strconv.ParseFloat(number, bits)
	if err != nil {
		return false
	}
	d, e, _ := significant(strconv.FormatFloat(f, 'e', -1, bits))
	return d == digits && e == exponent
}

// wholeFloat reports whether the digits of an integer could have come from formatting a float64, either in its shortest
// form or exactly.
func wholeFloat(integer []byte) bool {
	f, err := strconv.ParseFloat(string(integer), 64)
	return err == nil && (survivesFloat(integer, 64) || strconv.FormatFloat(f, 'f', 0, 64) == string(integer))
}

// ornaments removes what PostgreSQL ignores in a number or an amount of money.
var ornaments = strings.NewReplacer("_", "", ",", "", "$", "")

// fitsScale reports whether a number has at most scale digits after the point, not counting trailing zeros. A negative
// scale requires that many zeros before it. It is also true for a text that is not a number.
func fitsScale(text []byte, scale int) bool {
	if _, fraction, _ := bytes.Cut(text, []byte(".")); len(fraction) <= scale && !bytes.ContainsAny(text, "eE") {
		return true
	}
	digits, exponent, ok := significant(ornaments.Replace(strings.TrimSpace(string(text))))
	return !ok || digits == "" || exponent >= -scale
}

// significant returns a number's digits without zeros at either end, and the power of ten of the last digit.
func significant(number string) (digits string, exponent int, ok bool) {
	mantissa, power, scientific := strings.Cut(strings.ToLower(strings.TrimLeft(number, "+-")), "e")
	if scientific {
		n, err := strconv.ParseInt(power, 10, 32)
		if err != nil && n == 0 { // ParseInt clamps an exponent that is out of range, which is good enough
			return "", 0, false
		}
		exponent = int(n)
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits = whole + fraction
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return "", 0, false
	}
	exponent -= len(fraction)
	digits = strings.TrimLeft(digits, "0")
	n := len(digits)
	digits = strings.TrimRight(digits, "0")
	if digits == "" {
		return "", 0, true
	}
	return digits, exponent + n - len(digits), true
}
