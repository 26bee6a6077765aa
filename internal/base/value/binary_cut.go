package value

import (
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// These functions are ViewBinary for the usual form of one kind. rest is nil for any other value, and for malformed bytes.

// CutBinaryInt decodes an int.
func CutBinaryInt(b []byte) (i int64, rest []byte) { return cutVarint(b, binInt) }

// CutBinaryTime decodes a timestamp that is nanoseconds since 1970.
func CutBinaryTime(b []byte) (nanos int64, rest []byte) { return cutVarint(b, binTime) }

func cutVarint(b []byte, tag byte) (int64, []byte) {
	if len(b) > 1 && b[0] == tag {
		if u, n := enc.Uvarint(b[1:]); n > 0 {
			return enc.Signed(u), b[1+n:]
		}
	}
	return 0, nil
}

// CutBinaryDecimal decodes a decimal whose exponent takes one byte, and whose coefficient is an int64.
func CutBinaryDecimal(b []byte) (d decimal.Decimal, rest []byte) {
	if len(b) < 3 || b[0] != binDecimal || b[1] >= 0x80 {
		return d, nil
	}
	coef, n := enc.Uvarint(b[2:])
	if n <= 0 {
		return d, nil
	}
	d, err := decimal.New(enc.Signed(coef), int32(enc.Signed(uint64(b[1]))))
	if err != nil {
		return d, nil
	}
	return d, b[2+n:]
}

// CutBinaryString decodes a string that is not JSON text. It refers to b.
func CutBinaryString(b []byte) (s, rest []byte) {
	if len(b) > 1 && b[0] == binString {
		if s, rest, err := readBytes(b[1:]); err == nil {
			return s, rest
		}
	}
	return nil, nil
}

// SkipBinary returns what follows the first value, as ViewBinary does. For the usual forms it only finds the end, and
// does not check that a number is in range.
func SkipBinary(b []byte) (rest []byte, err error) {
	if len(b) > 1 {
		switch b[0] {
		case binInt, binTime:
			rest = skipVarint(b[1:])
		case binDecimal:
			rest = skipVarint(skipVarint(b[1:]))
		case binString:
			_, rest = CutBinaryString(b)
		}
	}
	if rest == nil {
		_, rest, err = ViewBinary(b)
	}
	return rest, err
}

// skipVarint returns nil if the number is cut off.
func skipVarint(b []byte) (rest []byte) {
	for i, c := range b {
		if c < 0x80 {
			return b[i+1:]
		}
	}
	return nil
}
