// Package pgtext reads and writes values as PostgreSQL spells them, with the default settings and the time zone UTC.
//
// The readers accept the common spellings, and give each the meaning that it has in PostgreSQL. They refuse the rest.
package pgtext

import (
	"encoding/hex"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// Spaces are the characters that PostgreSQL ignores around a value.
const Spaces = " \t\n\r\v\f"

func invalid(s, kind string) error {
	return pgerror.Errorf(pgerror.InvalidTextRepresentation,
		"%.60q is not a valid %s", s, kind)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// leadingDigits splits s after its leading digits.
func leadingDigits(s string) (digits, rest string) {
	n := 0
	for n < len(s) && isDigit(s[n]) {
		n++
	}
	return s[:n], s[n:]
}

// ParseBool reads a boolean.
func ParseBool(s string) (bool, error) {
	switch t := strings.ToLower(strings.Trim(s, Spaces)); {
	case t == "":
	case t == "1", t == "on", strings.HasPrefix("true", t), strings.HasPrefix("yes", t):
		return true, nil
	case t == "0", t == "of", t == "off", strings.HasPrefix("false", t), strings.HasPrefix("no", t):
		return false, nil
	}
	return false, invalid(s, "boolean")
}

// ParseInt reads an integer of the given width in bits.
func ParseInt(s string, bits int) (int64, error) {
	n, err := strconv.ParseInt(strings.Trim(s, Spaces), 10, bits)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, pgerror.Errorf(pgerror.NumericValueOutOfRange,
			"%.60q is out of range for an integer of %d bits", s, bits)
	case err != nil:
		return 0, invalid(s, "integer")
	}
	return n, nil
}

// ParseFloat reads a float of the given width in bits.
func ParseFloat(s string, bits int) (float64, error) {
	t := strings.Trim(s, Spaces)
	if strings.EqualFold(t, "+nan") || strings.EqualFold(t, "-nan") {
		return math.NaN(), nil
	}
	f, err := strconv.ParseFloat(t, bits)
	mantissa, _, _ := strings.Cut(strings.ToLower(t), "e")
	switch {
	case strings.ContainsAny(t, "_xX") || errors.Is(err, strconv.ErrSyntax):
		return 0, invalid(s, "floating-point number")
	case err != nil || f == 0 && strings.ContainsAny(mantissa, "123456789"):
		return 0, pgerror.Errorf(pgerror.NumericValueOutOfRange,
			"%.60q is out of range for a float of %d bits", s, bits)
	}
	return f, nil
}

// AppendFloat writes the shortest text that reads back as the same float of the given width.
func AppendFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	}
	text, plainBelow := shortest(f, bits), 15
	if bits == 32 {
		plainBelow = 6
	}
	if exponent, _ := strconv.Atoi(text[strings.IndexByte(text, 'e')+1:]); exponent < -4 || exponent >= plainBelow {
		return append(dst, text...)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

// ParseUUID returns the canonical text of a UUID, which sorts as the UUID does.
func ParseUUID(s string) (string, error) {
	t := s
	if len(t) > 1 && t[0] == '{' && t[len(t)-1] == '}' {
		t = t[1 : len(t)-1]
	}
	out := make([]byte, 0, 36)
	for group := range 8 {
		if group > 0 {
			t = strings.TrimPrefix(t, "-")
		}
		if len(t) < 4 || strings.Trim(t[:4], "0123456789abcdefABCDEF") != "" {
			return "", invalid(s, "uuid")
		}
		if group >= 2 && group <= 5 {
			out = append(out, '-')
		}
		out = append(out, t[0]|0x20, t[1]|0x20, t[2]|0x20, t[3]|0x20)
		t = t[4:] // 0x20 above makes letters lower case, and leaves digits unchanged
	}
	if t != "" {
		return "", invalid(s, "uuid")
	}
	return string(out), nil
}

// AppendBytea writes bytes in the hex format.
func AppendBytea(dst, b []byte) []byte { return hex.AppendEncode(append(dst, `\x`...), b) }

// ParseBytea reads bytes in the hex or the escape format.
func ParseBytea(s string) ([]byte, error) {
	if digits, ok := strings.CutPrefix(s, `\x`); ok {
		return ParseHex(digits)
	}
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] != '\\':
			out = append(out, s[i])
		case strings.HasPrefix(s[i:], `\\`):
			out = append(out, '\\')
			i++
		default:
			c, err := strconv.ParseUint(s[i+1:min(i+4, len(s))], 8, 8)
			if err != nil || i+4 > len(s) {
				return nil, invalid(s, "bytea")
			}
			out = append(out, byte(c))
			i += 3
		}
	}
	return out, nil
}

// ParseHex reads pairs of hexadecimal digits, with white space between the pairs.
func ParseHex(s string) (out []byte, err error) {
	for part := range strings.FieldsFuncSeq(s, func(r rune) bool { return strings.ContainsRune(" \t\n\r", r) }) {
		if out, err = hex.AppendDecode(out, []byte(part)); err != nil {
			return nil, pgerror.Wrap(pgerror.InvalidParameterValue, invalid(s, "hexadecimal text"))
		}
	}
	return out, nil
}
