package sqlfunc

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// A sink's rows hold what Output returns, which suits JSON. This file converts them for the other formats. That happens
// when a row is encoded, so the plan of a query does not depend on its sink's format.

// DocumentText converts the Output of a jsonb, or of each element of an array of them, for a format that stores the
// text of a document. The result is a string with that text. JSON's null then differs from SQL's, the string "1" from
// the number, and an array in an array from a second dimension. An object stays as it is, and so does an array that is
// not an element, because neither can be mistaken.
func DocumentText(output *scalar.Expr) *scalar.Expr {
	return documentText.call("", output.Type.Type, []*scalar.Expr{output})
}

// ExactText is DocumentText for json. Each document becomes a string, which keeps its line breaks.
func ExactText(output *scalar.Expr) *scalar.Expr {
	return exactText.call("", output.Type.Type, []*scalar.Expr{output})
}

// DocumentValue converts the Output of a jsonb, or of each element of an array of them, to objects, lists and scalars,
// for a format that has such values. Fractions become floats.
func DocumentValue(output *scalar.Expr) *scalar.Expr {
	return documentValue.call("", output.Type.Type, []*scalar.Expr{output})
}

// FromOutput reverses Output for a date, a bytea or a real, or an array of them, for a format that has such a type.
func FromOutput(output *scalar.Expr, t Type) *scalar.Expr {
	return fromOutput.typed(t.Encode(), t, output)
}

// InUnits converts the Output of a time or an interval, or of an array of them, to a number of units. The unit is that
// of Avro's times of day, a millisecond or a microsecond, or that of Protobuf's durations, a nanosecond.
func InUnits(output *scalar.Expr, t Type, unit time.Duration) *scalar.Expr {
	result := Int8
	result.Array = t.Array
	return inUnits[unit].typed("", result, output)
}

var inUnits = map[time.Duration]*function{
	time.Millisecond: helper("time_millis(any) any!", eachOutput(timeOfDayIn(time.Millisecond, "time-millis"))),
	time.Microsecond: helper("time_micros(any) any!", eachOutput(timeOfDayIn(time.Microsecond, "time-micros"))),
	time.Nanosecond:  helper("duration_nanos(any) any!", eachOutput(nanosecondsOf)),
}

// fixedLength returns the length of a time or an interval in Output. A day counts as 24 hours.
func fixedLength(v value.Value) (time.Duration, error) {
	const longest = math.MaxInt64 / int64(time.Microsecond)
	const day = int64(24 * time.Hour / time.Microsecond)
	interval, err := pgtext.ParseInterval(v.Str(), "")
	switch {
	case err != nil:
		return 0, err
	case interval.Months != 0:
		return 0, fmt.Errorf("%s has months, which have no fixed length", v.Str())
	}
	micros := interval.Days*day + interval.Micros
	exceeds := func(n, limit int64) bool { return n > limit || n < -limit }
	if exceeds(interval.Days, longest/day) || exceeds(interval.Micros, longest) || exceeds(micros, longest) {
		return 0, fmt.Errorf("%s is longer than 292 years", v.Str())
	}
	return time.Duration(micros) * time.Microsecond, nil
}

func nanosecondsOf(v value.Value) (value.Value, error) {
	length, err := fixedLength(v)
	return value.IntOf(length.Nanoseconds()), err
}

// timeOfDayIn returns the conversion to a time of day of Avro, whose logical type has the given name.
func timeOfDayIn(unit time.Duration, name string) func(value.Value) (value.Value, error) {
	return func(v value.Value) (value.Value, error) {
		switch length, err := fixedLength(v); {
		case err != nil:
			return v, err
		case length < 0 || length >= 24*time.Hour:
			return v, fmt.Errorf("%s is beyond the range of %s, which ends before 24:00:00", v.Str(), name)
		case length%unit != 0:
			return v, fmt.Errorf("%s has a part of a unit that %s doesn't hold", v.Str(), name)
		default:
			return value.IntOf(int64(length / unit)), nil
		}
	}
}

// AsAvroDuration converts the Output of an interval, or of an array of them, to the bytes of Avro's duration.
func AsAvroDuration(output *scalar.Expr, t Type) *scalar.Expr {
	result := Bytea
	result.Array = t.Array
	return avroDuration.typed("", result, output)
}

var avroDuration = helper("avro_duration(any) any!", eachOutput(avroDurationOf))

// avroDurationOf returns the months, days and milliseconds of an interval as unsigned integers of 32 bits.
func avroDurationOf(v value.Value) (value.Value, error) {
	const microsInMilli = 1000
	interval, err := pgtext.ParseInterval(v.Str(), "")
	if err != nil {
		return v, err
	}
	if interval.Micros%microsInMilli != 0 {
		return v, fmt.Errorf("%s has a part of a millisecond, which Avro's duration doesn't hold", v.Str())
	}
	var b []byte
	for _, part := range []int64{interval.Months, interval.Days, interval.Micros / microsInMilli} {
		if part < 0 || part > math.MaxUint32 {
			return v, fmt.Errorf("%s is beyond the range of Avro's duration, which has no negative parts and at most "+
				"1193 hours", v.Str())
		}
		b = binary.LittleEndian.AppendUint32(b, uint32(part))
	}
	return value.BytesOf(b), nil
}

var (
	documentText = helper("document_text(any) any", fn1(func(v value.Value) (value.Value, error) {
		switch {
		case v.Kind() == value.List:
			return eachElement(v, textUnlessObject)
		case v.IsJSON() && strings.HasPrefix(v.Str(), "["):
			return v, nil
		}
		return textUnlessObject(v)
	}))
	exactText = helper("exact_text(any) any", eachOutput(func(v value.Value) (value.Value, error) {
		return value.StringOf(v.Str()), nil
	}))
	documentValue = helper("document_value(any) any?", eachOutput(func(v value.Value) (value.Value, error) {
		return new(jsonvalue.Decoder).Parse(value.AppendJSON(nil, v), new(vec.Arena))
	}))
	fromOutput = helper("from_output(any) any", generically(func(t Type) kernel {
		return eachOutput(func(v value.Value) (value.Value, error) {
			if t.Elem() == Float4 {
				return value.FloatOf(float64(float32(v.Float()))), nil
			}
			return parseText(v.Str(), t.Elem())
		})
	}))
)

func textUnlessObject(document value.Value) (value.Value, error) {
	if document.IsJSON() && strings.HasPrefix(document.Str(), "{") {
		return document, nil
	}
	return value.StringOf(vec.Text(value.AppendJSON(nil, document))), nil
}

// eachOutput returns a kernel that converts a value of Output, or each element if that is an array.
func eachOutput(convert func(value.Value) (value.Value, error)) kernel {
	return fn1(func(v value.Value) (value.Value, error) {
		if v.Kind() == value.List {
			return eachElement(v, convert)
		}
		return convert(v)
	})
}
