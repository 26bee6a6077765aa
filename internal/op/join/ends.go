package join

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
)

// Ends are the values of a row that a Range compares. Each is in the key encoding, or else is Least or Greatest. A row
// that has only one of them repeats it as the other. The zero value stands for a row that matches nothing.
type Ends struct{ Low, High []byte }

// Least and Greatest are the ends before and after all values. A Low of Least and a High of Greatest are open: they
// satisfy their limit whatever they are compared with. The opposite ones match only an open end, as a null does in SQL.
var (
	Least    = []byte{0x01}
	Greatest = []byte{0xfe}
)

func isInfinite(end []byte) bool { return end[0] == Least[0] || end[0] == Greatest[0] }

func (e Ends) canMatch() bool { return len(e.Low) > 0 }

// intersect returns the ends that match only what both e and other match.
func (e Ends) intersect(other Ends) Ends {
	if bytes.Compare(other.Low, e.Low) > 0 {
		e.Low = other.Low
	}
	if bytes.Compare(other.High, e.High) < 0 {
		e.High = other.High
	}
	return e
}

// AppendRanged appends the fields of a row together with its ends, as an Unbounded with a Range takes them.
func AppendRanged(dst []byte, e Ends, fields []byte) []byte {
	class := e.class()
	dst = append(dst, byte(class))
	dst = append(dst, e.Low...)
	if class != points {
		dst = enc.AppendBytes(dst, e.High)
	}
	dst = append(dst, fields...)
	// In front of Low, its length would spoil the order of the rows.
	trailer := len(dst)
	dst = binary.AppendUvarint(dst, uint64(len(e.Low)))
	slices.Reverse(dst[trailer:])
	return dst
}

// splitRanged returns the arguments of AppendRanged. The absent row of a result has no ends and no fields.
func splitRanged(row []byte) (e Ends, fields []byte) {
	if len(row) == 0 {
		return e, nil
	}
	size := 0
	for shift := 0; ; shift += 7 {
		last := row[len(row)-1]
		row = row[:len(row)-1]
		size |= int(last&0x7f) << shift
		if last < 0x80 {
			break
		}
	}
	low, rest := row[1:1+size], row[1+size:]
	if lengthClass(row[0]) == points {
		return Ends{Low: low, High: low}, rest
	}
	length, n := binary.Uvarint(rest)
	rest = rest[n:]
	return Ends{Low: low, High: rest[:length]}, rest[length:]
}

// lengthClass groups the rows whose ends are about equally far apart. Rows are ordered by class and then by Low, so a
// search has to look back only as far as the rows of each class are long.
//
// The distance is that of the ends' bytes, read as the digits of a fraction below 1. This works for every type, and is
// proportional to the true distance for integers and times. The rows of class n are shorter than 4 to the power of -n.
type lengthClass byte

const (
	bitsPerClass = 2
	// measuredBytes is how many leading bytes of an end count for distances. It leaves room for the classes below.
	measuredBytes = 60
)

// The classes of the rows that have no positive length.
const (
	points      lengthClass = 0xfd // High equals Low
	inverted    lengthClass = 0xfe // High is less than Low
	unmatchable lengthClass = 0xff
)

func (e Ends) class() lengthClass {
	switch order := bytes.Compare(e.Low, e.High); {
	case !e.canMatch():
		return unmatchable
	case order == 0:
		return points
	case order > 0:
		return inverted
	}
	var low, high [measuredBytes]byte
	width := max(copy(low[:], e.Low), copy(high[:], e.High))
	zeros := 8 * width // the leading zero bits of high minus low
	borrow := 0
	for i := width - 1; i >= 0; i-- {
		digit := int(high[i]) - int(low[i]) - borrow
		borrow = 0
		if digit < 0 {
			borrow = 1
		}
		if byte(digit) != 0 {
			zeros = 8*i + bits.LeadingZeros8(byte(digit))
		}
	}
	return lengthClass(zeros / bitsPerClass)
}

// lows returns a span that has the Low of each row of the class whose High is in the given span. It may refer to buf.
func (c lengthClass) lows(highs index.Span, buf *[measuredBytes]byte) index.Span {
	switch c {
	case points:
		return highs
	case inverted:
		return index.Span{From: highs.From}
	default:
		return index.Span{From: c.before(highs.From, buf), To: highs.To}
	}
}

// before subtracts the class's bound on lengths from a position. It returns nil if the result would be negative.
func (c lengthClass) before(position []byte, buf *[measuredBytes]byte) []byte {
	if c == 0 {
		return nil
	}
	bit := int(c)*bitsPerClass - 1
	clear(buf[:])
	width := max(copy(buf[:], position), bit/8+1)
	amount := byte(0x80) >> (bit % 8)
	for i := bit / 8; i >= 0; i-- {
		borrows := buf[i] < amount
		buf[i] -= amount
		if !borrows {
			return buf[:width]
		}
		amount = 1
	}
	return nil
}
