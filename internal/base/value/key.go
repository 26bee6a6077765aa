package value

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// ErrCorrupt is wrapped by the errors of the decoders.
var ErrCorrupt = errors.New("damaged value")

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// Tags that begin a value within a key. Their order is the order of the kinds. No value may begin with 0, which ends a
// list, or with 0xff, on which the encoding of a string's end relies.
const (
	keyEnd      byte = 0x00
	keyNull     byte = 0x02
	keyUnfit    byte = 0x03 // as keyString: see UnfitError
	keyFalse    byte = 0x04
	keyTrue     byte = 0x05
	keyIntLow   byte = 0x08 // below the int64s: 16 bytes
	keyInt      byte = 0x09
	keyIntHigh  byte = 0x0a // above the int64s: 16 bytes
	keyFloat    byte = 0x10
	keyDecimal  byte = 0x18
	keyString   byte = 0x20
	keyJSON     byte = 0x21
	keyBytes    byte = 0x28
	keyTimeLow  byte = 0x2f // before era 0: the era in one byte, then as keyTime
	keyTime     byte = 0x30
	keyTimeHigh byte = 0x31 // after era 0: as keyTimeLow
	keyList     byte = 0x38
	keyObject   byte = 0x40 // names and values in turn, then keyEnd
)

// Within strings and bytes, 0x00 is written as 0x00 0xff; 0x00 0x01 ends them.
const (
	escape     byte = 0x00
	escapedNul byte = 0xff
	terminator byte = 0x01
)

// Parts of a decimal within a key.
const (
	decNegative byte = 0x40
	decZero     byte = 0x80
	decPositive byte = 0xc0
	decBias          = 0x8000
)

// nanBits stands for every NaN. It is the positive quiet NaN, so that it sorts above +Inf.
const nanBits uint64 = 0x7ff8000000000000

// nanPairs are the digits of a decimal NaN within a key. Its exponent is greater than that of any number.
const nanPairs = "\x0b"

// maxDepth bounds the nesting of lists that decoders follow.
const maxDepth = 1000

// AppendKey appends v so that keys compare, byte by byte, as their values do: null first, then by kind (numbers
// too: an int is never equal to a float here, unlike in Compare), strings by their bytes, -0 equal to 0, NaN
// last among floats. Keys of several columns are written one after the other; no key is a prefix of a longer one
// of the same columns.
func AppendKey(dst []byte, v Value) []byte {
	switch v.kind {
	case Null:
		return append(dst, keyNull)
	case Bool:
		return AppendKeyBool(dst, v.ref.Bits() != 0)
	case Int:
		return AppendKeyInt(dst, int64(v.ref.Bits()))
	case Float:
		return AppendKeyFloat(dst, math.Float64frombits(v.ref.Bits()))
	case Decimal:
		if v.raw {
			return appendKeyWide(dst, v.Decimal())
		}
		return AppendKeyDecimal(dst, v.Decimal())
	case String:
		if v.raw {
			return appendEscaped(append(dst, keyJSON), v.ref.Bytes())
		}
		return appendEscaped(append(dst, keyString), v.ref.Bytes())
	case Bytes:
		return appendEscaped(append(dst, keyBytes), v.ref.Bytes())
	case Time:
		return AppendKeyInstant(dst, v.Instant())
	case List, Object:
		return appendKeyNested(dst, v, AppendKey)
	}
	panic("value: unknown " + v.kind.String())
}

func appendKeyNested(dst []byte, v Value, element func([]byte, Value) []byte) []byte {
	tag := keyList
	if v.kind == Object {
		tag = keyObject
	}
	dst = append(dst, tag)
	for _, e := range v.ref.Slice() {
		dst = element(dst, e)
	}
	return append(dst, keyEnd)
}

// AppendUntypedKey is AppendKey for a column without a declared type. It writes every whole number that fits an int64
// as an int, at any depth, so that 2 and 2.0 are one key.
func AppendUntypedKey(dst []byte, v Value) []byte {
	switch v.kind {
	case Float, Decimal:
		v = Canonical(v)
	case List, Object:
		return appendKeyNested(dst, v, AppendUntypedKey)
	case Null, Bool, Int, String, Bytes, Time:
	}
	return AppendKey(dst, v)
}

// Canonical returns v with every whole float or decimal that fits an int64 replaced by that int, at any depth. It
// copies only the lists and objects that it changes.
func Canonical(v Value) Value {
	c, _ := canonical(v)
	return c
}

func canonical(v Value) (_ Value, changed bool) {
	switch v.kind {
	case Float:
		if f := v.Float(); f >= -1<<63 && f < 1<<63 && f == math.Trunc(f) {
			return IntOf(int64(f)), true
		}
	case Decimal:
		if i, ok := v.Decimal().Int64(); ok {
			return IntOf(i), true
		}
	case List, Object:
		for i, e := range v.ref.Slice() {
			c, differs := canonical(e)
			if !differs {
				continue
			}
			if !changed {
				v.ref, changed = mem.SliceRef[Value, decimal.Decimal](slices.Clone(v.ref.Slice())), true
			}
			v.ref.Slice()[i] = c
		}
	case Null, Bool, Int, String, Bytes, Time:
	}
	return v, changed
}

// AppendKeyNull appends null as AppendKey does. The functions below do the same for the other kinds.
func AppendKeyNull(dst []byte) []byte { return append(dst, keyNull) }

// AppendKeyBool appends a bool.
func AppendKeyBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, keyTrue)
	}
	return append(dst, keyFalse)
}

// AppendKeyInt appends an int.
func AppendKeyInt(dst []byte, i int64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, keyInt), uint64(i)^1<<63)
}

// AppendKeyUint appends an integer that may be beyond int64.
func AppendKeyUint(dst []byte, u uint64) []byte {
	if u <= math.MaxInt64 {
		return AppendKeyInt(dst, int64(u))
	}
	dst = binary.BigEndian.AppendUint64(append(dst, keyIntHigh), 1<<63)
	return binary.BigEndian.AppendUint64(dst, u)
}

// AppendKeyTime appends a timestamp in nanoseconds since 1970.
func AppendKeyTime(dst []byte, nanos int64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, keyTime), uint64(nanos)^1<<63)
}

// AppendKeyInstant appends a timestamp of any era.
func AppendKeyInstant(dst []byte, t Instant) []byte {
	tag := keyTimeHigh
	switch {
	case t.Era == 0:
		return AppendKeyTime(dst, t.Nanos)
	case t.Era < 0:
		tag = keyTimeLow
	}
	return binary.BigEndian.AppendUint64(append(dst, tag, byte(t.Era)), uint64(t.Nanos)^1<<63)
}

// AppendKeyFloat appends a float. All NaNs have the same key.
func AppendKeyFloat(dst []byte, f float64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, keyFloat), sortableBits(f))
}

// sortableBits maps floats to integers of the same order.
func sortableBits(f float64) uint64 {
	bits := math.Float64bits(f)
	switch {
	case f == 0:
		bits = 0
	case f != f:
		bits = nanBits
	}
	if bits>>63 != 0 {
		return ^bits
	}
	return bits | 1<<63
}

func fromSortableBits(bits uint64) float64 {
	if bits>>63 != 0 {
		return math.Float64frombits(bits &^ (1 << 63))
	}
	return math.Float64frombits(^bits)
}

// AppendKeyString appends a string given as a string or as bytes.
func AppendKeyString[S ~string | ~[]byte](dst []byte, s S) []byte {
	return appendEscaped(append(dst, keyString), mem.Bytes(s))
}

// AppendKeyBytes appends bytes.
func AppendKeyBytes[S ~string | ~[]byte](dst []byte, s S) []byte {
	return appendEscaped(append(dst, keyBytes), mem.Bytes(s))
}

func appendEscaped(dst, s []byte) []byte {
	if n, at := len(s), len(dst); n >= 8 && n <= 16 && cap(dst)-at >= n+2 { // two overlapping words, without a call
		first, last := binary.LittleEndian.Uint64(s), binary.LittleEndian.Uint64(s[n-8:])
		if ((first-ones)&^first|(last-ones)&^last)&highs == 0 {
			dst = dst[:at+n+2]
			binary.LittleEndian.PutUint64(dst[at:], first)
			binary.LittleEndian.PutUint64(dst[at+n-8:], last)
			dst[at+n], dst[at+n+1] = escape, terminator
			return dst
		}
	}
	for {
		i := bytes.IndexByte(s, 0)
		if i < 0 {
			dst = append(dst, s...)
			return append(dst, escape, terminator)
		}
		dst = append(append(dst, s[:i]...), escape, escapedNul)
		s = s[i+1:]
	}
}

// appendKeyWide appends an integer of 128 bits that does not fit an int64.
func appendKeyWide(dst []byte, d decimal.Decimal) []byte {
	biased, ok := biased128(d)
	if !ok {
		panic("value: " + d.String() + " was made as an integer of 128 bits")
	}
	tag := keyIntHigh
	if d.Sign() < 0 {
		tag = keyIntLow
	}
	var b [16]byte
	return append(append(dst, tag), biased.FillBytes(b[:])...)
}

// biased128 returns d + 2^127, so that signed integers sort as their unsigned bytes do. ok is false if d is not a
// signed 128-bit integer.
func biased128(d decimal.Decimal) (i *big.Int, ok bool) {
	if i, ok = d.BigInt(); !ok {
		return nil, false
	}
	i.Add(i, new(big.Int).Lsh(big.NewInt(1), 127))
	return i, i.Sign() >= 0 && i.BitLen() <= 128
}

// AppendKeyDecimal appends a decimal: its sign, the exponent of 0.ddd * 10^exponent, the digits in pairs, and a
// terminator. All bytes after the sign are inverted for negative numbers.
func AppendKeyDecimal(dst []byte, d decimal.Decimal) []byte {
	dst = append(dst, keyDecimal)
	if d.IsZero() {
		return append(dst, decZero)
	}
	negative := d.Sign() < 0
	if negative {
		dst = append(dst, decNegative)
	} else {
		dst = append(dst, decPositive)
	}
	var buf [24]byte
	digits := buf[:0]
	if coef, _, ok := d.Small(); ok {
		u := uint64(coef)
		if negative {
			u = -u
		}
		digits = strconv.AppendUint(digits, u, 10)
	} else {
		digits = d.Abs().Coefficient().Append(digits, 10)
	}
	start := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, uint16(decBias+int(d.Exponent())+len(digits)))
	for i := 0; i < len(digits); i += 2 {
		pair := 10 * (digits[i] - '0')
		if i+1 < len(digits) {
			pair += digits[i+1] - '0'
		}
		dst = append(dst, pair+1)
	}
	dst = append(dst, 0)
	if negative {
		for i := start; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
	}
	return dst
}

// DecodeKey reads the first value of a key and returns what follows it. Strings and bytes are copied.
func DecodeKey(b []byte) (v Value, rest []byte, err error) { return decodeKey(b, 0) }

// ViewKey is like DecodeKey, but a string in v may alias b, which must not change while v is in use.
func ViewKey(b []byte) (v Value, rest []byte, err error) {
	if len(b) > 0 && b[0] == keyString {
		if end := bytes.IndexByte(b, escape); end > 0 && end+1 < len(b) && b[end+1] == terminator {
			return StringOf(mem.Text(b[1:end])), b[end+2:], nil
		}
	}
	return decodeKey(b, 0)
}

func decodeKey(b []byte, depth int) (v Value, rest []byte, err error) {
	if len(b) == 0 {
		return Value{}, nil, corrupt("a key ends where a value is due")
	}
	tag, b := b[0], b[1:]
	switch tag {
	case keyNull:
		return Value{}, b, nil
	case keyUnfit:
		if depth > 0 { // only a whole column can be unfit
			break
		}
		text, rest, err := decodeEscaped(b)
		if err != nil {
			return Value{}, nil, err
		}
		return Value{}, rest, &UnfitError{Text: string(text)}
	case keyFalse, keyTrue:
		return BoolOf(tag == keyTrue), b, nil
	case keyInt, keyTime, keyFloat:
		if len(b) < 8 {
			return Value{}, nil, corrupt("a key has %d of 8 bytes", len(b))
		}
		u := binary.BigEndian.Uint64(b)
		switch tag {
		case keyInt:
			return IntOf(int64(u ^ 1<<63)), b[8:], nil
		case keyTime:
			return TimeOf(int64(u ^ 1<<63)), b[8:], nil
		}
		return FloatOf(fromSortableBits(u)), b[8:], nil
	case keyTimeLow, keyTimeHigh:
		if len(b) < 9 || (int8(b[0]) < 0) != (tag == keyTimeLow) {
			return Value{}, nil, corrupt("a timestamp in a key is cut off or has the wrong era")
		}
		v, err = decodedTime(b[0], int64(binary.BigEndian.Uint64(b[1:])^1<<63))
		return v, b[9:], err
	case keyIntLow, keyIntHigh:
		if len(b) < 16 {
			return Value{}, nil, corrupt("a key has %d of 16 bytes", len(b))
		}
		v := WideIntOf(int64(binary.BigEndian.Uint64(b)^1<<63), binary.BigEndian.Uint64(b[8:]))
		return v, b[16:], nil
	case keyDecimal:
		return decodeKeyDecimal(b)
	case keyString, keyJSON, keyBytes:
		s, rest, err := decodeEscaped(b)
		if err != nil {
			return Value{}, nil, err
		}
		v = BytesOf(s)
		if tag != keyBytes {
			v.kind, v.raw = String, tag == keyJSON
		}
		return v, rest, nil
	case keyList, keyObject:
		if depth == maxDepth {
			return Value{}, nil, corrupt("lists nested deeper than %d", maxDepth)
		}
		var vs []Value
		for {
			if len(b) > 0 && b[0] == keyEnd {
				if tag == keyList {
					return ListOf(vs), b[1:], nil
				}
				v, err = decodedObject(vs)
				return v, b[1:], err
			}
			if v, b, err = decodeKey(b, depth+1); err != nil {
				return Value{}, nil, err
			}
			vs = append(vs, v)
		}
	}
	return Value{}, nil, corrupt("a key holds tag 0x%02x", tag)
}

func decodeEscaped(b []byte) (s, rest []byte, err error) {
	for {
		i := bytes.IndexByte(b, escape)
		if i < 0 || i+1 == len(b) {
			return nil, nil, corrupt("a string in a key has no end")
		}
		s = append(s, b[:i]...)
		switch b[i+1] {
		case terminator:
			return s, b[i+2:], nil
		case escapedNul:
			s = append(s, 0)
		default:
			return nil, nil, corrupt("a string in a key holds the escape 0x%02x", b[i+1])
		}
		b = b[i+2:]
	}
}

func decodeKeyDecimal(b []byte) (v Value, rest []byte, err error) {
	if len(b) == 0 {
		return Value{}, nil, corrupt("a decimal in a key has no sign")
	}
	sign, b := b[0], b[1:]
	var flip byte
	switch sign {
	case decZero:
		return DecimalOf(decimal.Decimal{}), b, nil
	case decNegative:
		flip = 0xff
	case decPositive:
	default:
		return Value{}, nil, corrupt("a decimal in a key has the sign 0x%02x", sign)
	}
	if len(b) < 2 {
		return Value{}, nil, corrupt("a decimal in a key has no exponent")
	}
	exp := int32(b[0]^flip)<<8 + int32(b[1]^flip) - decBias
	end := bytes.IndexByte(b[2:], flip)
	if end < 1 || end > decimal.MaxDigits {
		return Value{}, nil, corrupt("a decimal in a key has no end")
	}
	pairs, rest := b[2:2+end], b[2+end+1:]
	if exp > decimal.MaxDigits && flip == 0 && string(pairs) == nanPairs {
		return DecimalOf(decimal.NaN()), rest, nil
	}
	text := make([]byte, 0, 40)
	if flip != 0 {
		text = append(text, '-')
	}
	for _, p := range pairs {
		p = (p ^ flip) - 1
		if p > 99 {
			return Value{}, nil, corrupt("a decimal in a key holds the pair %d", p)
		}
		text = append(text, '0'+p/10, '0'+p%10)
	}
	text = append(text, 'e')
	text = strconv.AppendInt(text, int64(exp)-2*int64(end), 10)
	d, err := decimal.ParseBytes(text)
	if err != nil {
		return Value{}, nil, corrupt("a decimal in a key: %v", err)
	}
	return DecimalOf(d), rest, nil
}
