package pgvalue

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// The causes of errors.
var (
	ErrBinary   = pgerror.New(pgerror.InvalidBinaryRepresentation, "incorrect binary data format")
	ErrEncoding = pgerror.New(pgerror.CharacterNotInRepertoire, "invalid byte sequence for encoding UTF8")
	ErrNoBinary = pgerror.New(pgerror.FeatureNotSupported, "the binary format is not supported")
)

// Names converts between the OIDs and the names of objects, for types such as regclass.
type Names interface {
	Name(t sqlfunc.Type, oid uint32) string
	Find(t sqlfunc.Type, name string) (uint32, error)
}

// Codec converts the values of one session.
type Codec struct {
	Zone  *time.Location
	Names Names // may be nil unless NeedsNames
	// ISOIntervals is IntervalStyle = iso_8601, which Rails sets.
	ISOIntervals bool
}

// Encoder appends a value that is not null. It must not be called concurrently.
type Encoder func(dst []byte, v value.Value) ([]byte, error)

// AppendSized appends the length of a value and its encoding, or -1 for null.
func AppendSized(dst []byte, encode Encoder, v value.Value) ([]byte, error) {
	dst = append(dst, 0xff, 0xff, 0xff, 0xff)
	if v.IsNull() {
		return dst, nil
	}
	start := len(dst)
	dst, err := encode(dst, v)
	if err == nil {
		binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	}
	return dst, err
}

// Encoder returns the encoder of a column. Values have the representation of the type, except that a numeric is its
// text.
func (c Codec) Encoder(t sqlfunc.Type, isBinary bool) Encoder {
	switch {
	case isBinary && t.Array:
		return c.binaryArray(t)
	case isBinary:
		return binaryEncoder(t)
	case t.Array && !t.IsVector():
		return textArray(c.Encoder(t.Elem(), false))
	}
	return c.textEncoder(t)
}

// infallible makes an Encoder.
func infallible(f func(dst []byte, v value.Value) []byte) Encoder {
	return func(dst []byte, v value.Value) ([]byte, error) { return f(dst, v), nil }
}

func appendString(dst []byte, v value.Value) ([]byte, error) { return append(dst, v.Str()...), nil }

func appendInt(dst []byte, v value.Value) ([]byte, error) {
	return strconv.AppendInt(dst, v.Int(), 10), nil
}

// appendUTF8 is appendString for a text. A source can have put any bytes into one, but a client relies on the encoding.
func appendUTF8(dst []byte, v value.Value) ([]byte, error) {
	return append(dst, v.Str()...), checkText(v.Str())
}

func (c Codec) textEncoder(t sqlfunc.Type) Encoder {
	switch t.Plain() {
	case sqlfunc.Int2, sqlfunc.Int4, sqlfunc.Int8, sqltype.OID:
		return appendInt
	case sqlfunc.Numeric:
		return appendString
	case sqlfunc.Text:
		return appendUTF8
	case sqlfunc.Timestamptz:
		return infallible(func(dst []byte, v value.Value) []byte {
			if s := sqlfunc.StampIn(v); !s.IsInfinite() {
				return pgtext.AppendTimestamptz(dst, s, c.Zone)
			}
			return sqlfunc.AppendText(dst, v, t)
		})
	case sqlfunc.Interval:
		if c.ISOIntervals {
			return infallible(appendISOInterval)
		}
	case sqltype.Numbered:
		return infallible(func(dst []byte, v value.Value) []byte {
			return fmt.Appendf(dst, "(%d,%d)", uint32(v.Int()), v.Int()>>32)
		})
	}
	if t.IsReference() && c.Names != nil {
		return infallible(func(dst []byte, v value.Value) []byte { return append(dst, c.Names.Name(t, uint32(v.Int()))...) })
	}
	return infallible(func(dst []byte, v value.Value) []byte { return sqlfunc.AppendText(dst, v, t) })
}

// appendISOInterval writes an interval such as P1Y2M-3DT4H5M6.7S.
func appendISOInterval(dst []byte, v value.Value) []byte {
	i := sqlfunc.IntervalIn(v)
	if i == (pgtext.Interval{}) {
		return append(dst, "PT0S"...)
	}
	field := func(n int64, unit byte) {
		if n != 0 {
			dst = append(strconv.AppendInt(dst, n, 10), unit)
		}
	}
	dst = append(dst, 'P')
	field(i.Months/12, 'Y')
	field(i.Months%12, 'M')
	field(i.Days, 'D')
	if i.Micros != 0 {
		dst = append(dst, 'T')
	}
	field(i.Micros/pgtext.Hour, 'H')
	field(i.Micros%pgtext.Hour/pgtext.Minute, 'M')
	if micros := i.Micros % pgtext.Minute; micros != 0 {
		dst = append(strconv.AppendFloat(dst, float64(micros)/pgtext.Second, 'f', -1, 64), 'S')
	}
	return dst
}

func textArray(element Encoder) Encoder {
	var text []byte
	return func(dst []byte, v value.Value) (_ []byte, err error) {
		dst = append(dst, '{')
		for i, e := range v.List() {
			if i > 0 {
				dst = append(dst, ',')
			}
			if e.IsNull() {
				dst = append(dst, "NULL"...)
				continue
			}
			if text, err = element(text[:0], e); err != nil {
				return nil, err
			}
			dst = pgtext.AppendArrayElement(dst, string(text))
		}
		return append(dst, '}'), nil
	}
}
