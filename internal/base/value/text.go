package value

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// AppendJSON appends v as JSON: ints with all their digits, floats as the shortest text that reads back as the
// same float, NaN and infinities as the strings "NaN", "+Inf", "-Inf", decimals as strings, timestamps as RFC 3339
// in UTC, bytes as base64. Bytes of a string that aren't UTF-8 become U+FFFD.
func AppendJSON(dst []byte, v Value) []byte {
	switch v.kind {
	case Null:
		return append(dst, "null"...)
	case Bool:
		return strconv.AppendBool(dst, v.ref.Bits() != 0)
	case Int:
		return AppendJSONInt(dst, int64(v.ref.Bits()))
	case Float:
		f := math.Float64frombits(v.ref.Bits())
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return append(appendFloat(append(dst, '"'), f), '"')
		}
		return appendFloat(dst, f)
	case Decimal:
		if v.raw {
			return appendPlain(dst, v)
		}
		return append(appendPlain(append(dst, '"'), v), '"')
	case String:
		if v.raw {
			return appendOnOneLine(dst, v.ref.Bytes())
		}
		return AppendJSONString(dst, v.ref.Bytes())
	case Bytes:
		dst = base64.StdEncoding.AppendEncode(append(dst, '"'), v.ref.Bytes())
		return append(dst, '"')
	case Time:
		return append(appendTime(append(dst, '"'), v), '"')
	case List:
		dst = append(dst, '[')
		for i, e := range v.List() {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = AppendJSON(dst, e)
		}
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		for p, i := v.Pairs(), 0; i < len(p); i += 2 {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = AppendJSON(append(appendQuoted(dst, p[i].Str()), ':'), p[i+1])
		}
		return append(dst, '}')
	}
	panic("value: unknown " + v.kind.String())
}

// appendOnOneLine appends JSON text with spaces for its line breaks, which can only be between its tokens.
func appendOnOneLine(dst, text []byte) []byte {
	dst = append(dst, text...)
	for _, lineBreak := range []byte("\n\r") {
		rest := dst[len(dst)-len(text):]
		for i := bytes.IndexByte(rest, lineBreak); i >= 0; i = bytes.IndexByte(rest, lineBreak) {
			rest[i], rest = ' ', rest[i+1:]
		}
	}
	return dst
}

// AppendText appends v for tables and CSV: as JSON but without quotes around strings, decimals, timestamps and
// bytes; null is empty.
func AppendText(dst []byte, v Value) []byte {
	switch v.kind {
	case Null:
		return dst
	case Float:
		return appendFloat(dst, math.Float64frombits(v.ref.Bits()))
	case Decimal:
		return appendPlain(dst, v)
	case String:
		return append(dst, v.ref.Bytes()...)
	case Bytes:
		return base64.StdEncoding.AppendEncode(dst, v.ref.Bytes())
	case Time:
		return appendTime(dst, v)
	default:
		return AppendJSON(dst, v)
	}
}

func appendPlain(dst []byte, v Value) []byte {
	dst, err := v.Decimal().AppendText(dst)
	if err != nil {
		panic("value: a decimal has no text: " + err.Error())
	}
	return dst
}

// appendTime appends a timestamp in the layout time.RFC3339Nano.
func appendTime(dst []byte, v Value) []byte {
	var w TimeWriter
	return w.Append(dst, v.Instant())
}

// TimeWriter formats timestamps as AppendText does. It remembers the date and the minute of the previous one. The zero
// value is ready for use by one goroutine.
type TimeWriter struct {
	minute int64 // in nanoseconds since 1970
	known  bool
	text   [len("2006-01-02T15:04:05.999999999Z")]byte
}

// Append appends a timestamp in the layout time.RFC3339Nano, or as infinity or -infinity.
func (w *TimeWriter) Append(dst []byte, at Instant) []byte {
	within := uint64(at.Nanos - w.minute)
	if !w.known || at.Era != 0 || at.Nanos < w.minute || within >= uint64(time.Minute) {
		switch at {
		case Infinity:
			return append(dst, "infinity"...)
		case NegativeInfinity:
			return append(dst, "-infinity"...)
		}
		t := at.Time()
		year, month, day := t.Date()
		if year < 0 || year > 9999 {
			return t.AppendFormat(dst, time.RFC3339Nano)
		}
		hour, minute, second := t.Clock()
		within = uint64(second)*1e9 + uint64(t.Nanosecond())
		w.minute = at.Nanos - int64(within)
		w.known = at.Era == 0 && w.minute <= at.Nanos
		copy(w.text[:], "0000-00-00T00:00:")
		w.two(0, uint32(year)/100)
		w.two(2, uint32(year)%100)
		w.two(5, uint32(month))
		w.two(8, uint32(day))
		w.two(11, uint32(hour))
		w.two(14, uint32(minute))
	}
	w.two(17, uint32(within/1e9))
	w.text[19] = '.'
	end := 19
	for i, rest := 20, uint32(within%1e9); rest > 0; i, rest = i+1, rest%1e8*10 {
		w.text[i], end = '0'+byte(rest/1e8), i+1
	}
	w.text[end] = 'Z'
	return append(dst, w.text[:end+1]...)
}

func (w *TimeWriter) two(at int, n uint32) { w.text[at], w.text[at+1] = '0'+byte(n/10), '0'+byte(n%10) }

// appendFloat appends the shortest text that reads back as f, with an exponent below 1e-6 and from 1e21 on. Whole
// numbers from 2^53 on get all their digits: a reader that takes a number without a point for an integer would
// otherwise see zeros in place of digits, and so another number.
func appendFloat(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "+Inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-Inf"...)
	}
	abs := math.Abs(f)
	switch {
	case abs >= 1<<53 && abs < 1e21:
		return strconv.AppendFloat(dst, f, 'f', 0, 64)
	case abs != 0 && abs < 1e-6 || abs >= 1e21:
		return strconv.AppendFloat(dst, f, 'e', -1, 64)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, 64)
}

const hex = "0123456789abcdef"

// AppendJSONInt is AppendJSON for an int.
func AppendJSONInt(dst []byte, i int64) []byte {
	at := len(dst)
	if uint64(i) >= 1e8 || cap(dst)-at < 8 {
		return strconv.AppendInt(dst, i, 10)
	}
	// Three rounds split the number into halves, until each byte has one digit. The first digit is the lowest byte.
	x := uint64(i)/10000 | uint64(i)%10000<<32
	high := x * 10486 >> 20 & 0x0000007f0000007f // divides by 100
	x = high | (x-100*high)<<16
	high = x * 103 >> 10 & 0x000f000f000f000f // divides by 10
	x = high | (x-10*high)<<8
	zeros := bits.TrailingZeros64(x|1<<56) / 8
	binary.LittleEndian.PutUint64(dst[at:at+8], (x+ones*'0')>>(8*zeros&63))
	return dst[:at+8-zeros]
}

// AppendJSONString is AppendJSON for a string that is not JSON text. It copies the string as it checks it, and starts
// over if the string needs an escape.
func AppendJSONString(dst, s []byte) []byte {
	le := binary.LittleEndian
	n := len(s)
	at := len(dst)
	if cap(dst)-at < n+2 {
		return appendQuoted(dst, mem.Text(s))
	}
	out := dst[at+1 : at+1+n]
	var found uint64
	switch {
	case n >= 8:
		for i := 0; i < n-8; i += 8 {
			x := le.Uint64(s[i : i+8])
			le.PutUint64(out[i:i+8], x)
			found |= special(x)
		}
		x := le.Uint64(s[n-8:])
		le.PutUint64(out[n-8:], x)
		found |= special(x)
	case n >= 4:
		first, last := le.Uint32(s), le.Uint32(s[n-4:])
		le.PutUint32(out, first)
		le.PutUint32(out[n-4:], last)
		found = special(uint64(first) | uint64(last)<<32)
	case n > 0:
		out[0] = s[0]
		out[n/2] = s[n/2]
		out[n-1] = s[n-1]
		found = special(uint64(s[0])|uint64(s[n/2])<<8|uint64(s[n-1])<<16) & 0xffffff
	}
	if found != 0 {
		return appendQuoted(dst, mem.Text(s))
	}
	dst = dst[:at+n+2]
	dst[at], dst[at+n+1] = '"', '"'
	return dst
}

// appendQuoted appends s as a JSON string. It escapes only the characters that JSON requires it to.
func appendQuoted(dst []byte, s string) []byte {
	dst = append(dst, '"')
	start := 0
	for i := plainPrefix(s); i < len(s); {
		c := s[i]
		if c >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(s[i:])
			if r == utf8.RuneError && size == 1 {
				dst = append(append(dst, s[start:i]...), "\ufffd"...)
				start = i + 1
			}
			i += size
			continue
		}
		if c >= ' ' && c != '"' && c != '\\' {
			i++
			continue
		}
		dst = append(dst, s[start:i]...)
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\n':
			dst = append(dst, '\\', 'n')
		case '\r':
			dst = append(dst, '\\', 'r')
		case '\t':
			dst = append(dst, '\\', 't')
		default:
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
		i++
		start = i
	}
	return append(append(dst, s[start:]...), '"')
}

// plainPrefix returns the length of a prefix of s that is ASCII and needs no escapes. It tests eight bytes at a time.
func plainPrefix(s string) (n int) {
	for b := mem.Bytes(s); len(b)-n >= 8 && special(binary.LittleEndian.Uint64(b[n:])) == 0; {
		n += 8
	}
	return n
}

const ones, highs = 0x0101010101010101, 0x8080808080808080

// special is not zero if a word has a quote, a backslash, a control character or a byte that is not ASCII. Flipping one
// bit turns the quote into a space and keeps the control characters below it, so one subtraction finds both.
func special(x uint64) uint64 {
	return (((x ^ ones*2) - ones*'!') | ((x ^ ones*'\\') - ones) | x) & highs
}

// KeyText writes an encoded key for people: its columns' values, separated by commas.
func KeyText(key []byte) string {
	var b []byte
	for rest := key; len(rest) > 0; {
		v, next, err := DecodeKey(rest)
		if unfit, is := errors.AsType[*UnfitError](err); is {
			v = StringOf(unfit.Text)
		} else if err != nil {
			return fmt.Sprintf("%x", key)
		}
		if len(b) > 0 {
			b = append(b, ", "...)
		}
		if v.IsNull() {
			b = append(b, "null"...)
		} else {
			b = AppendText(b, v)
		}
		rest = next
	}
	return string(b)
}
