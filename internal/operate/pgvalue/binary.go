package pgvalue

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

var big = binary.BigEndian

// origin is the start of the year 2000, from which PostgreSQL counts.
const origin = 946684800 * pgtext.Second

const jsonbVersion = 1

func binaryEncoder(t sqlfunc.Type) Encoder {
	t = t.Plain()
	if t.IsReference() {
		t = sqltype.OID
	}
	switch t {
	case sqlfunc.Bool:
		return infallible(func(dst []byte, v value.Value) []byte {
			if v.Bool() {
				return append(dst, 1)
			}
			return append(dst, 0)
		})
	case sqlfunc.Int2:
		return infallible(func(dst []byte, v value.Value) []byte { return big.AppendUint16(dst, uint16(v.Int())) })
	case sqlfunc.Int4, sqltype.OID:
		return infallible(func(dst []byte, v value.Value) []byte { return big.AppendUint32(dst, uint32(v.Int())) })
	case sqlfunc.Int8:
		return infallible(func(dst []byte, v value.Value) []byte { return big.AppendUint64(dst, uint64(v.Int())) })
	case sqlfunc.Float4:
		return infallible(func(dst []byte, v value.Value) []byte {
			return big.AppendUint32(dst, math.Float32bits(float32(usualNaN(v.Float()))))
		})
	case sqlfunc.Float8:
		return infallible(func(dst []byte, v value.Value) []byte {
			return big.AppendUint64(dst, math.Float64bits(usualNaN(v.Float())))
		})
	case sqlfunc.Numeric:
		return infallible(func(dst []byte, v value.Value) []byte { return appendNumeric(dst, v.Str()) })
	case sqlfunc.Bytea:
		return infallible(func(dst []byte, v value.Value) []byte { return append(dst, v.Bytes()...) })
	case sqlfunc.UUID:
		return func(dst []byte, v value.Value) ([]byte, error) {
			return hex.AppendDecode(dst, []byte(strings.ReplaceAll(v.Str(), "-", "")))
		}
	case sqlfunc.Date:
		return infallible(appendDate)
	case sqlfunc.Timestamp, sqlfunc.Timestamptz:
		return infallible(appendTimestamp)
	case sqlfunc.Time:
		return func(dst []byte, v value.Value) ([]byte, error) {
			clock, err := pgtext.ParseTimeOfDay(v.Str())
			return big.AppendUint64(dst, uint64(clock)), err
		}
	case sqlfunc.Interval:
		return infallible(func(dst []byte, v value.Value) []byte {
			i := sqlfunc.IntervalIn(v)
			return big.AppendUint32(big.AppendUint32(big.AppendUint64(dst, uint64(i.Micros)), uint32(i.Days)), uint32(i.Months))
		})
	case sqlfunc.JSONB:
		return infallible(func(dst []byte, v value.Value) []byte { return sqlfunc.AppendText(append(dst, jsonbVersion), v, t) })
	case sqltype.Letter, sqltype.Opaque("char"):
		return infallible(func(dst []byte, v value.Value) []byte { return append(dst, (v.Str() + "\x00")[0]) })
	case sqltype.Numbered:
		return func([]byte, value.Value) ([]byte, error) { return nil, noBinary(t) }
	}
	if !isText(t) {
		return opaqueEncoder(t)
	}
	return appendUTF8
}

// isText reports whether the binary format of a type is its text.
func isText(t sqlfunc.Type) bool {
	if t.IsOpaque() {
		return t.OID() == sqlfunc.Text.OID() || slices.Contains([]string{"name", "xml", "refcursor"}, t.Name())
	}
	return t.IsEnum() || slices.Contains([]sqlfunc.Type{sqlfunc.Text, sqlfunc.Char, sqlfunc.JSON, sqltype.Identifier, sqltype.Void}, t)
}

func noBinary(t sqlfunc.Type) error {
	return fmt.Errorf("%w for the type %s; use the text format, or cast it to text", ErrNoBinary, t)
}

// usualNaN replaces Go's NaN by that of C, which has no payload.
func usualNaN(f float64) float64 {
	if math.IsNaN(f) {
		return math.Float64frombits(0x7ff8 << 48)
	}
	return f
}

func appendDate(dst []byte, v value.Value) []byte {
	s := sqlfunc.StampIn(v)
	days := int64(s-origin) / pgtext.Day
	if s.IsInfinite() {
		days = int64(s) >> 32 // the greatest or the least int4
	}
	return big.AppendUint32(dst, uint32(days))
}

func appendTimestamp(dst []byte, v value.Value) []byte {
	s := sqlfunc.StampIn(v)
	if !s.IsInfinite() {
		s -= origin
	}
	return big.AppendUint64(dst, uint64(s))
}

// The values of a numeric's field for its sign.
const (
	numericNegative = 0x4000
	numericNaN      = 0xc000
)

// appendNumeric converts a number from text. The binary format has digits in base 10,000, the power of the first one,
// the sign and the scale.
func appendNumeric(dst []byte, text string) []byte {
	var sign uint16
	if text == "NaN" {
		text, sign = "0", numericNaN
	} else if text[0] == '-' {
		text, sign = text[1:], numericNegative
	}
	whole, fraction, _ := strings.Cut(text, ".")
	padded := "000"[:-len(whole)&3] + whole + fraction + "000"[:-len(fraction)&3]
	weight := (len(whole)+3)/4 - 1
	for strings.HasPrefix(padded, "0000") {
		padded, weight = padded[4:], weight-1
	}
	for strings.HasSuffix(padded, "0000") {
		padded = padded[:len(padded)-4]
	}
	if padded == "" {
		weight = 0
	}
	for _, field := range [...]uint16{uint16(len(padded) / 4), uint16(weight), sign, uint16(len(fraction))} {
		dst = big.AppendUint16(dst, field)
	}
	for ; padded != ""; padded = padded[4:] {
		var digit uint16
		for _, c := range []byte(padded[:4]) {
			digit = 10*digit + uint16(c-'0')
		}
		dst = big.AppendUint16(dst, digit)
	}
	return dst
}

// binaryArray writes the number of dimensions, whether there are nulls, the type of the elements, the length and the
// first index of the dimension, and the elements.
func (c Codec) binaryArray(t sqlfunc.Type) Encoder {
	element, oid := c.Encoder(t.Elem(), true), OID(t.Elem())
	return func(dst []byte, v value.Value) (_ []byte, err error) {
		list := v.List()
		header := []uint32{1, 0, oid, uint32(len(list)), 1}
		switch {
		case t.IsVector():
			header[4] = 0
		case len(list) == 0:
			header = []uint32{0, 0, oid}
		case slices.ContainsFunc(list, value.Value.IsNull):
			header[1] = 1
		}
		for _, field := range header {
			dst = big.AppendUint32(dst, field)
		}
		for i := 0; i < len(list) && err == nil; i++ {
			dst, err = AppendSized(dst, element, list[i])
		}
		return dst, err
	}
}
