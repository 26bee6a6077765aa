package vec

import "github.com/tridentd/tridentd/internal/base/value"

// AppendRow appends row i of the columns in the row encoding. A nil column is null.
func AppendRow(dst []byte, columns []*Column, i int) []byte {
	for _, c := range columns {
		switch {
		case c == nil || c.IsNull(i):
			dst = value.AppendBinary(dst, value.NullValue())
		case c.Type.Kind == Int:
			dst = value.AppendBinaryInt(dst, c.Int[i])
		case c.Type.Kind == String:
			dst = value.AppendBinaryString(dst, c.Str[i])
		case c.Type.Kind == Time && len(c.Era) == 0:
			dst = value.AppendBinaryTime(dst, c.Int[i])
		case c.Type.Kind == Decimal:
			dst = value.AppendBinaryDecimal(dst, c.Dec[i])
		default:
			dst = value.AppendBinary(dst, c.Value(i))
		}
	}
	return dst
}

// AppendKey appends row i of a column in the key encoding, as the kind of value that it is.
func AppendKey(dst []byte, c *Column, i int) []byte {
	if c.IsNull(i) {
		return value.AppendKeyNull(dst)
	}
	switch c.Type.Kind {
	case Bool:
		return value.AppendKeyBool(dst, c.Bool[i])
	case Int:
		return value.AppendKeyInt(dst, c.Int[i])
	case Time:
		return value.AppendKeyInstant(dst, c.Instant(i))
	case Float:
		return value.AppendKeyFloat(dst, c.Float[i])
	case Decimal:
		return value.AppendKeyDecimal(dst, c.Dec[i])
	case String:
		return value.AppendKeyString(dst, c.Str[i])
	case Bytes:
		return value.AppendKeyBytes(dst, c.Str[i])
	default:
		return value.AppendKey(dst, c.Value(i))
	}
}

// Extend returns s with n elements. The new ones are zero.
func Extend[T any](s []T, n int) []T {
	old := len(s)
	if cap(s) < n {
		s = append(make([]T, 0, max(n, 2*cap(s))), s...)
	}
	s = s[:n]
	clear(s[old:])
	return s
}
