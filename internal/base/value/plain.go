package value

import (
	"encoding/binary"
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// A plain field is an int64, a float64, a string or a bool that cannot be null. Most fields are plain, so the codecs
// handle each run of them in one loop, without reflection. The callers handle all other fields, and all errors.

func isPlainKind(k mem.Kind) bool {
	return k == mem.Int64 || k == mem.String || k == mem.Bool || k == mem.Float64
}

// appendPlainFields appends the fields from i on, and returns the index of the first one that is not plain.
func appendPlainFields(dst []byte, fields mem.Fields, i int) (_ []byte, next int) {
	for ; i < fields.Len(); i++ {
		switch s := fields.At(i); s.Kind() {
		case mem.Int64:
			dst = AppendBinaryInt(dst, s.Int())
		case mem.String:
			dst = AppendBinaryString(dst, mem.Bytes(s.Text()))
		case mem.Bool:
			dst = AppendBinary(dst, BoolOf(s.Bool()))
		case mem.Float64:
			dst = AppendBinary(dst, FloatOf(s.Float()))
		default:
			return dst, i
		}
	}
	return dst, i
}

// decodePlainFields is the inverse of appendPlainFields. It also stops at a malformed value, or one of another type.
func decodePlainFields(b []byte, fields mem.Fields, i int) (rest []byte, next int) {
	for ; i < fields.Len() && len(b) > 0; i++ {
		tag, body := b[0], b[1:]
		switch s := fields.At(i); {
		case tag == binInt && s.Kind() == mem.Int64:
			u, n := enc.Uvarint(body)
			if n <= 0 {
				return b, i
			}
			s.SetInt64(enc.Signed(u))
			b = body[n:]
		case tag == binString && s.Kind() == mem.String:
			text, rest, err := readBytes(body)
			if err != nil {
				return b, i
			}
			s.SetText(string(text))
			b = rest
		case (tag == binFalse || tag == binTrue) && s.Kind() == mem.Bool:
			s.SetBool(tag == binTrue)
			b = body
		case tag == binFloat && s.Kind() == mem.Float64 && len(body) >= 8:
			s.SetFloat64(math.Float64frombits(binary.LittleEndian.Uint64(body)))
			b = body[8:]
		default:
			return b, i
		}
	}
	return b, i
}

// decodePlainStruct decodes a list of fewer than 128 plain fields. It returns false for anything else.
func decodePlainStruct(b []byte, fields mem.Fields) (rest []byte, ok bool) {
	if len(b) < 2 || b[0] != binList || b[1] >= 0x80 || int(b[1]) != fields.Len() {
		return nil, false
	}
	rest, n := decodePlainFields(b[2:], fields, 0)
	return rest, n == fields.Len()
}
