package pgvalue

import (
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// Decode returns the constant of a parameter. data is nil for null. The result does not refer to it.
func (c Codec) Decode(data []byte, t sqlfunc.Type, isBinary bool) (sqlfunc.Value, error) {
	if data == nil {
		return sqlfunc.Null(t), nil
	}
	if t.Is(sqlfunc.Numeric) { // which keeps its scale
		n, err := decodeNumeric(data, isBinary)
		if err != nil {
			return sqlfunc.Value{}, err
		}
		return sqlfunc.Number(n), nil
	}
	decode := c.fromText
	if isBinary {
		decode = c.fromBinary
	}
	v, err := decode(data, t)
	if err != nil {
		return sqlfunc.Value{}, err
	}
	return sqlfunc.Constant(t, v), nil
}

func checkText(text string) error {
	if !utf8.ValidString(text) || strings.IndexByte(text, 0) >= 0 {
		return fmt.Errorf("%w in %.40q", ErrEncoding, text)
	}
	return nil
}

func (c Codec) fromText(data []byte, t sqlfunc.Type) (value.Value, error) {
	text := string(data)
	if err := checkText(text); err != nil {
		return value.Value{}, err
	}
	return c.Parse(text, t)
}

// Parse reads the text of a value that is not null.
func (c Codec) Parse(text string, t sqlfunc.Type) (value.Value, error) {
	switch {
	case t.Array:
		elements, err := pgtext.ParseArray(text)
		list := make([]value.Value, len(elements))
		for i, e := range elements {
			if e != nil && err == nil {
				list[i], err = c.Parse(*e, t.Elem())
			}
		}
		return value.ListOf(list), err
	case t.IsReference() && c.Names != nil:
		oid, err := c.Names.Find(t, text)
		return value.IntOf(int64(oid)), err
	case t.Is(sqlfunc.Timestamptz):
		written, err := pgtext.ParseTimestamp(text)
		if err == nil && !written.Wall.IsInfinite() {
			return sqlfunc.StampValue(written.InstantIn(c.Zone))
		}
	}
	return sqlfunc.ParseText(text, t)
}

func malformed(t sqlfunc.Type) error { return fmt.Errorf("%w for the type %s", ErrBinary, t) }

func (c Codec) fromBinary(data []byte, t sqlfunc.Type) (value.Value, error) {
	t = t.Plain()
	switch {
	case t.Array:
		return c.arrayFromBinary(data, t)
	case isText(t):
		return c.fromText(data, t)
	case t.IsOpaque():
		return value.Value{}, noBinary(t)
	case Size(t) > 0 && len(data) != int(Size(t)):
		return value.Value{}, malformed(t)
	case t.IsReference(), t == sqltype.OID:
		return value.IntOf(int64(big.Uint32(data))), nil
	}
	switch t {
	case sqlfunc.Bool:
		return value.BoolOf(data[0] != 0), nil
	case sqltype.Letter:
		return c.fromText([]byte(strings.TrimSuffix(string(data), "\x00")), t)
	case sqlfunc.Int2:
		return value.IntOf(int64(int16(big.Uint16(data)))), nil
	case sqlfunc.Int4:
		return value.IntOf(int4(data)), nil
	case sqlfunc.Int8:
		return value.IntOf(int64(big.Uint64(data))), nil
	case sqlfunc.Float4:
		return value.FloatOf(float64(math.Float32frombits(big.Uint32(data)))), nil
	case sqlfunc.Float8:
		return value.FloatOf(math.Float64frombits(big.Uint64(data))), nil
	case sqlfunc.Numeric:
		n, err := decodeNumeric(data, true)
		return value.DecimalOf(n.Decimal), err
	case sqlfunc.Bytea:
		return value.BytesOf(slices.Clone(data)), nil
	case sqlfunc.UUID:
		return c.Parse(hex.EncodeToString(data), t)
	case sqlfunc.Date:
		return timeFrom(int4(data), math.MaxInt32, pgtext.Day)
	case sqlfunc.Timestamp, sqlfunc.Timestamptz:
		return timeFrom(int64(big.Uint64(data)), math.MaxInt64, 1)
	case sqlfunc.Time:
		if big.Uint64(data) > pgtext.Day {
			return value.Value{}, pgerror.New(pgerror.DatetimeFieldOverflow, "time out of range")
		}
		return value.StringOf(pgtext.TimeOfDay(big.Uint64(data)).String()), nil
	case sqlfunc.Interval:
		i := pgtext.Interval{Micros: int64(big.Uint64(data)), Days: int4(data[8:]), Months: int4(data[12:])}
		if err := i.Check(); err != nil {
			return value.Value{}, err
		}
		return sqlfunc.IntervalOf(i).X.Value.Value, nil
	case sqlfunc.JSONB:
		if len(data) == 0 || data[0] != jsonbVersion {
			return value.Value{}, malformed(t)
		}
		return c.fromText(data[1:], t)
	}
	return value.Value{}, noBinary(t)
}

func int4(data []byte) int64 { return int64(int32(big.Uint32(data))) }

// timeFrom returns the time that is n units of microseconds after the origin. The extremes of n are the infinities.
func timeFrom(n, infinity, unit int64) (value.Value, error) {
	switch most := math.MaxInt64 / 2 / unit; {
	case n == infinity:
		return sqlfunc.StampValue(pgtext.Infinity)
	case n == -infinity-1:
		return sqlfunc.StampValue(pgtext.NegativeInfinity)
	case n > most || n < -most:
		return value.Value{}, pgerror.New(pgerror.DatetimeFieldOverflow, "timestamp out of range")
	}
	s := pgtext.Stamp(n*unit) + origin
	if err := s.Check(); err != nil {
		return value.Value{}, err
	}
	return sqlfunc.StampValue(s)
}

// decodeNumeric is the inverse of appendNumeric if isBinary is set.
func decodeNumeric(data []byte, isBinary bool) (pgtext.Numeric, error) {
	if !isBinary {
		return pgtext.ParseNumeric(string(data))
	}
	if len(data) < 8 || len(data) != 8+2*int(big.Uint16(data)) {
		return pgtext.Numeric{}, malformed(sqlfunc.Numeric)
	}
	weight := int(int16(big.Uint16(data[2:])))
	sign := big.Uint16(data[4:])
	scale := int(big.Uint16(data[6:]))
	text, known := map[uint16]string{0: "0", numericNegative: "-0", numericNaN: "NaN", 0xd000: "Infinity", 0xf000: "-Infinity"}[sign]
	switch {
	case !known:
		return pgtext.Numeric{}, malformed(sqlfunc.Numeric)
	case sign > numericNegative:
		return pgtext.ParseNumeric(text)
	case len(data) > decimal.MaxDigits*2 || scale > 4*decimal.MaxDigits:
		return pgtext.Numeric{}, fmt.Errorf("the number has %w", decimal.ErrRange)
	}
	for digits := data[8:]; len(digits) > 0; digits = digits[2:] {
		if big.Uint16(digits) > 9999 {
			return pgtext.Numeric{}, malformed(sqlfunc.Numeric)
		}
		text += fmt.Sprintf("%04d", big.Uint16(digits))
		weight--
	}
	d, err := decimal.Parse(fmt.Sprintf("%se%d", text, 4*(weight+1)))
	return pgtext.Scaled(d, scale), err
}

func (c Codec) arrayFromBinary(data []byte, t sqlfunc.Type) (v value.Value, err error) {
	const empty, header = 12, 20
	switch {
	case len(data) == empty && int4(data) == 0:
		return value.ListOf(nil), nil
	case len(data) < header || int4(data) < 1:
		return v, malformed(t)
	case int4(data) > 1 || int4(data[16:]) != 1 && int4(data[12:]) != 0:
		return v, pgtext.ErrDimensions
	}
	sent, _ := Declared(big.Uint32(data[8:]))
	if sameFormat := sent.Is(t.Elem()) || isText(t.Elem()) && (isText(sent) || sent == sqlfunc.Type{}); !sameFormat {
		return v, pgerror.Errorf(pgerror.DatatypeMismatch,
			"%w: the elements have the type with OID %d, not %s", ErrBinary, big.Uint32(data[8:]), t.Elem())
	}
	n := int4(data[12:])
	data = data[header:]
	if n < 0 || n > int64(len(data)/4) {
		return v, malformed(t)
	}
	list := make([]value.Value, n)
	for i := range list {
		if len(data) < 4 || int4(data) < -1 || int4(data) > int64(len(data)-4) {
			return v, malformed(t)
		}
		size := int4(data)
		data = data[4:]
		if size < 0 {
			continue
		}
		if list[i], err = c.fromBinary(data[:size], t.Elem()); err != nil {
			return v, err
		}
		data = data[size:]
	}
	if len(data) > 0 {
		return v, malformed(t)
	}
	return value.ListOf(list), nil
}
