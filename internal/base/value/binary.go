package value

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// Tags that begin a value in the binary encoding.
const (
	binNull byte = iota
	binFalse
	binTrue
	binInt         // zigzag varint
	binFloat       // 8 bytes, little endian
	binDecimal     // exponent and coefficient, zigzag varints
	binDecimalWide // exponent as zigzag varint, 0 or 1 for negative, length, coefficient's bytes, big endian
	binString      // length, bytes
	binBytes       // length, bytes
	binTime        // zigzag varint, nanoseconds since 1970
	binList        // number, values
	binJSON        // length, bytes
	binInteger     // an integer beyond int64, which follows as a decimal
	binObject      // number, names and values in turn
	binTimeWide    // era in one byte, then as binTime
	binUnfit       // length, text: see UnfitError
)

// AppendBinary appends v in a compact form that DecodeBinary reads. Equal values of a kind have equal bytes, apart from
// -0, which keeps its sign. All NaNs have the same bytes.
func AppendBinary(dst []byte, v Value) []byte {
	switch v.kind {
	case Null:
		return append(dst, binNull)
	case Bool:
		return append(dst, binFalse+byte(v.ref.Bits()))
	case Int:
		return AppendBinaryInt(dst, int64(v.ref.Bits()))
	case Float:
		bits := v.ref.Bits()
		if f := math.Float64frombits(bits); f != f {
			bits = nanBits
		}
		return binary.LittleEndian.AppendUint64(append(dst, binFloat), bits)
	case Decimal:
		if v.raw {
			dst = append(dst, binInteger)
		}
		if v.ref.Pointer() == nil {
			dst = binary.AppendVarint(append(dst, binDecimal), int64(v.exp))
			return binary.AppendVarint(dst, int64(v.ref.Bits()))
		}
		return appendWideDecimal(dst, v.Decimal())
	case String:
		tag := binString
		if v.raw {
			tag = binJSON
		}
		return append(binary.AppendUvarint(append(dst, tag), v.ref.Bits()), v.ref.Bytes()...)
	case Bytes:
		return append(binary.AppendUvarint(append(dst, binBytes), v.ref.Bits()), v.ref.Bytes()...)
	case Time:
		if v.exp != 0 {
			return binary.AppendVarint(append(dst, binTimeWide, byte(v.exp)), int64(v.ref.Bits()))
		}
		return AppendBinaryTime(dst, int64(v.ref.Bits()))
	case List, Object:
		tag := binList
		if v.kind == Object {
			tag = binObject
		}
		dst = binary.AppendUvarint(append(dst, tag), uint64(len(v.ref.Slice())))
		for _, e := range v.ref.Slice() {
			dst = AppendBinary(dst, e)
		}
		return dst
	}
	panic("value: unknown " + v.kind.String())
}

// AppendBinaryInt appends an int as AppendBinary does.
func AppendBinaryInt(dst []byte, i int64) []byte {
	u := uint64(i<<1 ^ i>>63)
	switch {
	case u < 1<<7:
		return append(dst, binInt, byte(u))
	case u < 1<<14:
		return append(dst, binInt, byte(u)|0x80, byte(u>>7))
	case u >= 1<<49 || cap(dst)-len(dst) < 8:
		return binary.AppendUvarint(append(dst, binInt), u)
	}
	// The tag and the varint take four to eight bytes, so two overlapping stores write exactly those.
	groups := splitGroups(u)
	last := uint(bits.Len64(groups)-1) / 8 // the index of the varint's last byte
	word := (groups|highs&(1<<(8*last&63)-1))<<8 | uint64(binInt)
	at := len(dst)
	dst = dst[:at+int(last)+2]
	binary.LittleEndian.PutUint32(dst[at:], uint32(word))
	binary.LittleEndian.PutUint32(dst[len(dst)-4:], uint32(word>>(8*(last-2)&63)))
	return dst
}

// splitGroups spreads the low 56 bits over eight bytes, seven to each.
func splitGroups(u uint64) uint64 {
	u = u&0xfffffff | u<<4&0x0fffffff00000000
	u = u&0x00003fff00003fff | u<<2&0x3fff00003fff0000
	return u&0x007f007f007f007f | u<<1&0x7f007f007f007f00
}

// AppendBinaryString appends a string as AppendBinary does.
func AppendBinaryString(dst, s []byte) []byte {
	return append(binary.AppendUvarint(append(dst, binString), uint64(len(s))), s...)
}

// AppendBinaryDecimal appends a decimal as AppendBinary does.
func AppendBinaryDecimal(dst []byte, d decimal.Decimal) []byte {
	coef, exp, isSmall := d.Small()
	if !isSmall {
		return appendWideDecimal(dst, d)
	}
	return binary.AppendVarint(binary.AppendVarint(append(dst, binDecimal), int64(exp)), coef)
}

// AppendBinaryTime appends a timestamp in nanoseconds since 1970 as AppendBinary does.
func AppendBinaryTime(dst []byte, nanos int64) []byte {
	u := uint64(nanos<<1 ^ nanos>>63)
	if u>>56 == 0 || u>>63 != 0 {
		return binary.AppendUvarint(append(dst, binTime), u)
	}
	// The years 1971 to 2116 take nine bytes.
	return append(binary.LittleEndian.AppendUint64(append(dst, binTime), splitGroups(u)|highs), byte(u>>56))
}

func appendWideDecimal(dst []byte, d decimal.Decimal) []byte {
	dst = binary.AppendVarint(append(dst, binDecimalWide), int64(d.Exponent()))
	var negative byte
	if d.Sign() < 0 {
		negative = 1
	}
	coef := d.Coefficient().Bytes()
	dst = binary.AppendUvarint(append(dst, negative), uint64(len(coef)))
	return append(dst, coef...)
}

// DecodeBinary reads one value and returns what follows it. Strings and bytes are copied.
func DecodeBinary(b []byte) (v Value, rest []byte, err error) { return decodeBinary(b, 0, false) }

// ViewBinary is like DecodeBinary, without copying: strings and bytes in v alias b, which must not change while v is in
// use.
func ViewBinary(b []byte) (v Value, rest []byte, err error) { return decodeBinary(b, 0, true) }

// CompareBinary is Compare for the first values of a and b, and returns what follows them.
func CompareBinary(a, b []byte) (order int, restA, restB []byte, err error) {
	if len(a) > 0 && len(b) > 0 && a[0] == b[0] && (a[0] == binInt || a[0] == binTime) {
		x, restA, errA := readVarint(a[1:])
		y, restB, errB := readVarint(b[1:])
		if errA == nil && errB == nil {
			return cmp.Compare(x, y), restA, restB, nil
		}
	}
	x, restA, errA := ViewBinary(a)
	y, restB, errB := ViewBinary(b)
	if err := cmp.Or(errA, errB); err != nil {
		return 0, nil, nil, err
	}
	return Compare(x, y), restA, restB, nil
}

func decodeBinary(b []byte, depth int, shared bool) (v Value, rest []byte, err error) {
	if len(b) == 0 {
		return Value{}, nil, corrupt("nothing where a value is due")
	}
	tag, b := b[0], b[1:]
	switch tag {
	case binNull:
		return Value{}, b, nil
	case binFalse, binTrue:
		return BoolOf(tag == binTrue), b, nil
	case binInt, binTime:
		i, b, err := readVarint(b)
		if err != nil {
			return Value{}, nil, err
		}
		if tag == binInt {
			return IntOf(i), b, nil
		}
		return TimeOf(i), b, nil
	case binTimeWide:
		if len(b) == 0 {
			return Value{}, nil, corrupt("a timestamp is cut off")
		}
		nanos, rest, err := readVarint(b[1:])
		if err != nil {
			return Value{}, nil, err
		}
		v, err = decodedTime(b[0], nanos)
		return v, rest, err
	case binFloat:
		if len(b) < 8 {
			return Value{}, nil, corrupt("a float has %d of 8 bytes", len(b))
		}
		return FloatOf(math.Float64frombits(binary.LittleEndian.Uint64(b))), b[8:], nil
	case binDecimal, binDecimalWide:
		d, b, err := readDecimal(tag, b)
		if err != nil {
			return Value{}, nil, err
		}
		return DecimalOf(d), b, nil
	case binInteger:
		return readInteger(b)
	case binString, binJSON, binBytes:
		s, b, err := readBytes(b)
		if err != nil {
			return Value{}, nil, err
		}
		if !shared {
			s = append([]byte(nil), s...)
		}
		v = BytesOf(s)
		if tag != binBytes {
			v.kind, v.raw = String, tag == binJSON
		}
		return v, b, nil
	case binUnfit:
		if depth > 0 { // only a whole column can be unfit
			break
		}
		text, rest, err := readBytes(b)
		if err != nil {
			return Value{}, nil, err
		}
		return Value{}, rest, &UnfitError{Text: string(text)}
	case binList, binObject:
		n, w := binary.Uvarint(b)
		if w <= 0 || n > uint64(len(b)-w) {
			return Value{}, nil, corrupt("a list is cut off")
		}
		if depth == maxDepth {
			return Value{}, nil, corrupt("lists nested deeper than %d", maxDepth)
		}
		b = b[w:]
		// The count may be corrupt, so preallocate only a few elements.
		vs := make([]Value, 0, min(n, 64))
		for range n {
			if v, b, err = decodeBinary(b, depth+1, shared); err != nil {
				return Value{}, nil, err
			}
			vs = append(vs, v)
		}
		if tag == binObject {
			v, err = decodedObject(vs)
			return v, b, err
		}
		return ListOf(vs), b, nil
	}
	return Value{}, nil, corrupt("tag %d", tag)
}

func readVarint(b []byte) (int64, []byte, error) {
	u, w := enc.Uvarint(b)
	if w <= 0 {
		return 0, nil, corrupt("a number is cut off")
	}
	return enc.Signed(u), b[w:], nil
}

func readBytes(b []byte) (s, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, corrupt("a string is cut off")
	}
	end := w + int(n)
	return b[w:end], b[end:], nil
}

func readDecimal(tag byte, b []byte) (d decimal.Decimal, rest []byte, err error) {
	exp, b, err := readVarint(b)
	if err != nil {
		return d, nil, err
	}
	if exp < -decimal.MaxDigits || exp > decimal.MaxDigits {
		return d, nil, corrupt("a decimal has the exponent %d", exp)
	}
	if tag == binDecimal {
		coef, b, err := readVarint(b)
		if err != nil {
			return d, nil, err
		}
		if d, err = decimal.New(coef, int32(exp)); err != nil {
			return d, nil, corrupt("a decimal: %v", err)
		}
		return d, b, nil
	}
	if len(b) == 0 || b[0] > 1 {
		return d, nil, corrupt("a decimal has no sign")
	}
	negative := b[0] == 1
	s, rest, err := readBytes(b[1:])
	if err != nil {
		return d, nil, err
	}
	if len(s) > decimal.MaxDigits { // 2,000 digits need 831 bytes
		return d, nil, corrupt("a decimal of %d bytes", len(s))
	}
	if exp == decimal.MaxDigits && !negative && string(s) == "\x01" { // no number has that exponent
		return decimal.NaN(), rest, nil
	}
	coef := new(big.Int).SetBytes(s)
	if negative {
		coef.Neg(coef)
	}
	if d, err = decimal.FromBig(coef, int32(exp)); err != nil {
		return d, nil, corrupt("a decimal: %v", err)
	}
	return d, rest, nil
}

func readInteger(b []byte) (v Value, rest []byte, err error) {
	if len(b) == 0 || b[0] != binDecimal && b[0] != binDecimalWide {
		return Value{}, nil, corrupt("an integer without digits")
	}
	d, rest, err := readDecimal(b[0], b[1:])
	if err != nil {
		return Value{}, nil, err
	}
	if _, ok := biased128(d); !ok {
		return Value{}, nil, corrupt("%s as an integer", d)
	}
	if i, ok := d.Int64(); ok {
		return IntOf(i), rest, nil
	}
	v = DecimalOf(d)
	v.raw = true
	return v, rest, nil
}
