package sqlfunc

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file converts between the representations of values and their text.

func parseScaled(s string) pgtext.Numeric {
	n, _ := pgtext.ParseNumeric(s) // a kernel has written it
	return n
}

func stampOf(t value.Instant) pgtext.Stamp {
	switch {
	case t.Era == 0:
		return pgtext.Stamp(t.Nanos / 1000)
	case t == value.Infinity:
		return pgtext.Infinity
	case t == value.NegativeInfinity:
		return pgtext.NegativeInfinity
	}
	return pgtext.StampOf(t.Time())
}

func instantOf(s pgtext.Stamp) (value.Instant, error) {
	if -math.MaxInt64/1000 < s && s < math.MaxInt64/1000 {
		return value.Instant{Nanos: int64(s) * 1000}, nil
	}
	switch s {
	case pgtext.Infinity:
		return value.Infinity, nil
	case pgtext.NegativeInfinity:
		return value.NegativeInfinity, nil
	}
	return value.Epoch(int64(s), time.Microsecond)
}

func stampValue(s pgtext.Stamp) (value.Value, error) {
	t, err := instantOf(s)
	return t.Value(), err
}

const (
	spanLength = 20      // of the part of an encoded interval that decides its order
	spanBias   = 1 << 39 // makes the days of any interval positive
)

// encodeInterval writes four hexadecimal numbers. The first two are the length at 30 days a month, in whole days and the
// remaining microseconds, so that intervals sort as text. The others are the months and the days as they were given.
func encodeInterval(v pgtext.Interval) string {
	days, rest := v.Micros/pgtext.Day, v.Micros%pgtext.Day
	if rest < 0 {
		days, rest = days-1, rest+pgtext.Day
	}
	return fmt.Sprintf("%010x%010x%08x%08x", 30*v.Months+v.Days+days+spanBias, rest, uint32(v.Months), uint32(v.Days))
}

func decodeInterval(s string) pgtext.Interval {
	part := func(from, to int) int64 {
		n, _ := strconv.ParseInt(s[from:to], 16, 64) // encodeInterval has written it
		return n
	}
	months, days := int64(int32(part(20, 28))), int64(int32(part(28, 36)))
	return pgtext.Interval{Months: months, Days: days, Micros: (part(0, 10)-spanBias-30*months-days)*pgtext.Day + part(10, 20)}
}

// IntervalOf returns a constant.
func IntervalOf(v pgtext.Interval) Value {
	return Constant(Interval, value.StringOf(encodeInterval(v)))
}

// appendText writes a value that is not null as PostgreSQL's output function does.
func appendText(dst []byte, v value.Value, t Type) []byte {
	switch {
	case t.IsVector():
		return appendVector(dst, v)
	case t.Array:
		dst = append(dst, '{')
		for i, e := range v.List() {
			if i > 0 {
				dst = append(dst, ',')
			}
			if e.IsNull() {
				dst = append(dst, "NULL"...)
			} else {
				dst = pgtext.AppendArrayElement(dst, textOf(e, t.Elem()))
			}
		}
		return append(dst, '}')
	case t == Bool:
		return append(dst, strconv.FormatBool(v.Bool())[0])
	case t.IsInt():
		return strconv.AppendInt(dst, v.Int(), 10)
	case t.IsFloat():
		return pgtext.AppendFloat(dst, v.Float(), t.Bits())
	case t.Is(Numeric):
		return pgtext.Scaled(v.Decimal(), t.Scale).Append(dst)
	case t == Bytea:
		return pgtext.AppendBytea(dst, v.Bytes())
	case t == JSONB:
		return append(dst, document(v.Str())...)
	case t == Date, t.IsTime() && v.Instant().IsInfinite():
		return pgtext.AppendDate(dst, stampOf(v.Instant()))
	case t.Is(Timestamp):
		return pgtext.AppendTimestamp(dst, stampOf(v.Instant()), ' ')
	case t.Is(Timestamptz):
		return pgtext.AppendTimestamptz(dst, stampOf(v.Instant()), time.UTC)
	case t == Interval:
		return decodeInterval(v.Str()).Append(dst)
	}
	return append(dst, v.Str()...)
}

func textOf(v value.Value, t Type) string { return vec.Text(appendText(nil, v, t)) }

// parseText reads a value as PostgreSQL's input function does. It ignores the type's modifiers.
func parseText(s string, t Type) (value.Value, error) {
	switch {
	case t.Array:
		elements, err := pgtext.ParseArray(s)
		list := make([]value.Value, len(elements))
		for i, e := range elements {
			if e != nil && err == nil {
				list[i], err = parseText(*e, t.Elem())
			}
		}
		return value.ListOf(list), err
	case t == Bool:
		b, err := pgtext.ParseBool(s)
		return value.BoolOf(b), err
	case t.IsInt():
		n, err := pgtext.ParseInt(s, t.Bits())
		return value.IntOf(n), err
	case t.IsFloat():
		f, err := pgtext.ParseFloat(s, t.Bits())
		return value.FloatOf(f), err
	case t.Is(Numeric):
		n, err := pgtext.ParseNumeric(s)
		return value.DecimalOf(n.Decimal), err
	case t == Bytea:
		b, err := pgtext.ParseBytea(s)
		return value.BytesOf(b), err
	case t == UUID:
		u, err := pgtext.ParseUUID(s)
		return value.StringOf(u), err
	case t.IsTime():
		return parseTime(s, t)
	case t == Interval:
		v, err := pgtext.ParseInterval(s, "second")
		return value.StringOf(encodeInterval(v)), err
	case t == JSONB:
		j, err := pgtext.ParseJSON(s)
		return value.StringOf(string(j)), err
	case t == JSON:
		j, err := pgtext.ParseJSONText(s)
		return value.StringOf(string(j)), err
	case t.Is(Time):
		clock, err := pgtext.ParseTimeOfDay(s)
		return value.StringOf(clock.String()), err
	case t.IsEnum():
		return parseLabel(s, t)
	}
	return value.StringOf(s), nil
}

func parseTime(s string, t Type) (value.Value, error) {
	written, err := pgtext.ParseTimestamp(s)
	switch {
	case err != nil:
		return value.Value{}, err
	case t == Date:
		return stampValue(written.Date)
	case t.Is(Timestamp):
		return stampValue(written.Wall)
	}
	return stampValue(written.Instant())
}

// jsonOf is to_jsonb. It converts null to JSON's null.
func jsonOf(v value.Value, t Type) pgtext.JSON {
	switch {
	case v.IsNull():
		return pgtext.JSONNull
	case t.Array:
		elements := make([]pgtext.JSON, len(v.List()))
		for i, e := range v.List() {
			elements[i] = jsonOf(e, t.Elem())
		}
		return pgtext.JSONArray(elements)
	case t == Bool:
		return pgtext.JSON(strconv.FormatBool(v.Bool()))
	case t == JSONB, t.IsInt(), t.Is(Numeric):
		return document(textOf(v, t))
	case t.IsTime() && v.Instant().IsInfinite():
	case t.IsFloat() && !math.IsNaN(v.Float()) && !math.IsInf(v.Float(), 0):
		return pgtext.JSON(parseScaled(textOf(v, t)).String())
	case t.Is(Timestamp):
		return pgtext.JSONString(string(pgtext.AppendTimestamp(nil, stampOf(v.Instant()), 'T')))
	case t.Is(Timestamptz):
		return pgtext.JSONString(string(pgtext.AppendJSONTimestamptz(nil, stampOf(v.Instant()), time.UTC)))
	}
	return pgtext.JSONString(textOf(v, t))
}

// AppendText writes a value that is not null as PostgreSQL's output function does, in the time zone UTC.
func AppendText(dst []byte, v value.Value, t Type) []byte { return appendText(dst, v, t) }

// ParseText reads a value as PostgreSQL's input function does, in the time zone UTC, and applies the type's modifiers.
func ParseText(s string, t Type) (value.Value, error) {
	v, err := parseText(s, t)
	if err != nil {
		return v, err
	}
	return fitValue(v, t, false)
}
