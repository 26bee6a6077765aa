package debezium

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// Type says how a column's values are encoded. The zero value is for those that need no conversion.
type Type struct {
	form  form
	scale int           // the decimal's scale, for asUnscaled
	unit  time.Duration // the number's unit, for asEpoch and asDuration
	text  bool          // the schema says that the value is a string, so it is not base64
	local bool          // the database has no zone for this time, and Debezium sends it as if that were UTC
	elem  *Type         // the type of the elements, for asArray
	// Default is the column's default in the schema, as parsed JSON; nil if it has none.
	Default any
	// Absent says that the schema has no such column.
	Absent bool
}

type form uint8

const (
	asIs        form = iota
	asBytes          // base64 in JSON
	asFloat          // a number, or the name of NaN or of an infinity
	asUnscaled       // a decimal's coefficient in two's complement, big endian
	asEpoch          // a number of units since 1970
	asISO            // ISO 8601 with an offset
	asDuration       // a number of units: a duration, or the time since midnight
	asArray          // a list of elem
	asSomeTime       // a time without a schema: a number needs a unit
	asSomeExact      // a decimal without a schema: a string is its text, unless it can be base64
	asText           // a decimal whose string is known to be its text
)

const day = 24 * time.Hour

var logicalTypes = map[string]Type{
	"io.debezium.time.Date":                   {form: asEpoch, unit: day, local: true},
	"org.apache.kafka.connect.data.Date":      {form: asEpoch, unit: day, local: true},
	"io.debezium.time.Timestamp":              {form: asEpoch, unit: time.Millisecond, local: true},
	"org.apache.kafka.connect.data.Timestamp": {form: asEpoch, unit: time.Millisecond, local: true},
	"io.debezium.time.MicroTimestamp":         {form: asEpoch, unit: time.Microsecond, local: true},
	"io.debezium.time.NanoTimestamp":          {form: asEpoch, unit: time.Nanosecond, local: true},
	"io.debezium.time.ZonedTimestamp":         {form: asISO},
	"io.debezium.time.IsoTimestamp":           {form: asISO, local: true},
	"io.debezium.time.IsoDate":                {form: asISO, local: true},
	"io.debezium.time.Time":                   {form: asDuration, unit: time.Millisecond},
	"org.apache.kafka.connect.data.Time":      {form: asDuration, unit: time.Millisecond},
	"io.debezium.time.MicroTime":              {form: asDuration, unit: time.Microsecond},
	"io.debezium.time.NanoTime":               {form: asDuration, unit: time.Nanosecond},
	"io.debezium.time.MicroDuration":          {form: asDuration, unit: time.Microsecond},
	"io.debezium.time.NanoDuration":           {form: asDuration, unit: time.Nanosecond},
}

// TypeOf returns the type for a Kafka Connect schema, given its primitive type, its name and its parameter "scale".
func TypeOf(primitive, name, scale string) (Type, error) {
	switch {
	case name == "org.apache.kafka.connect.data.Decimal":
		n, err := strconv.Atoi(scale)
		if err != nil {
			return Type{}, fmt.Errorf("the schema of the decimal has the scale %.20q", scale)
		}
		return Type{form: asUnscaled, scale: n}, nil
	case primitive == "bytes":
		return Type{form: asBytes}, nil
	case primitive == "float" || primitive == "double":
		return Type{form: asFloat}, nil
	case primitive == "string" && name == "":
		return Type{text: true}, nil
	}
	return logicalTypes[name], nil
}

// ArrayOf returns the type of an array.
func ArrayOf(elem Type) Type { return Type{form: asArray, elem: &elem} }

// element returns the type of an array's elements. Without a schema, that is the type assumed for the column.
func (t *Type) element() *Type {
	if t.form == asArray {
		return t.elem
	}
	return t
}

// assumedType returns the type of a column in events without a schema.
func (o Options) assumedType(c Column) Type {
	switch scale, scaled := o.Scales[c.Name]; {
	case scaled:
		return Type{form: asUnscaled, scale: scale}
	case slices.Contains(o.Dates, c.Name), c.Holds == Dates:
		return Type{form: asEpoch, unit: day, local: true}
	case c.Kind == vec.Time && !c.HasUnit:
		return Type{form: asSomeTime}
	case c.Kind == vec.Decimal && o.TextDecimals:
		return Type{form: asText, text: true}
	case c.Kind == vec.Decimal:
		return Type{form: asSomeExact}
	case c.Kind == vec.Float:
		return Type{form: asFloat, text: o.TextDecimals}
	}
	return Type{}
}

var errUnit = phrase.WithRemedy(errors.New("the event has no schema, so the unit of this time is unknown"),
	phrase.Of("declare its unit, as in timestamp_us, or list it in %s",
		phrase.Option("dates").Where("under decode").InGo("debezium.Format.Dates")))

// StringError is the failure to convert a string. It has the text of Err.
type StringError struct {
	Column, Text string
	Err          error
}

func (e *StringError) Error() string { return e.Err.Error() }
func (e *StringError) Unwrap() error { return e.Err }

// convert returns the value that v stands for in a column.
func (t *Type) convert(v value.Value, c *Column) (_ value.Value, err error) {
	if v.Kind() == value.List {
		return mapList(v, func(elem value.Value) (value.Value, error) { return t.element().convert(elem, c) })
	}
	if special, ok := nonFiniteValue(v, t, c); ok {
		return special, nil
	}
	if c.Holds == Opaque {
		return t.opaqueText(v, c)
	}
	local := t.local
	switch kind := v.Kind(); {
	case kind == value.Object && c.Kind == vec.Time:
		v, local, err = structuredTime(v)
	case kind == value.Int && t.form == asDuration && c.Holds == Intervals:
		length, err := pgtext.IntervalOf(v.Int(), t.unit)
		return value.StringOf(length.String()), err
	case kind == value.String && t.text && c.Kind == vec.Float && !c.Parses:
		v = floatText(v)
	case kind == value.String && t.text && c.Kind == vec.Decimal && isNonFinite(v.Str()):
		return v, notFinite(v.Str())
	default:
		sent := v
		v, err = t.logical(v, c.Kind)
		if err != nil && kind == value.String {
			err = &StringError{Column: c.Name, Text: sent.Str(), Err: err}
		}
	}
	switch {
	case err != nil:
		return v, err
	case v.Kind() == value.Time:
		return c.placed(v, local)
	}
	return declared(v, c)
}

// placed applies Local and LocalZone to a time. local says that it has no zone in the database.
func (c *Column) placed(v value.Value, local bool) (_ value.Value, err error) {
	if local && c.Local == nil {
		return v, nil
	}
	if local {
		v, err = c.Local(v.Time().UTC().Format("2006-01-02T15:04:05.999999999"))
	}
	if err != nil || c.LocalZone == nil {
		return v, err
	}
	t, err := timefmt.InLocal(v.Instant(), c.LocalZone)
	return t.Value(), err
}

// InZone returns a Column.Local that places times in a zone, by the rules of all other formats.
func InZone(zone *time.Location) func(string) (value.Value, error) {
	format := &timefmt.Format{Zone: zone}
	return func(text string) (value.Value, error) {
		t, err := format.Parse(vec.Raw(text))
		return t.Value(), err
	}
}

func mapList(list value.Value, f func(value.Value) (value.Value, error)) (_ value.Value, err error) {
	elems := slices.Clone(list.List())
	for i := range elems {
		if elems[i], err = f(elems[i]); err != nil {
			return list, err
		}
	}
	return value.ListOf(elems), nil
}

// declared converts between the kinds that a database or a connector's settings can choose for one type of column.
// The caller rejects a value that is left with another kind than it expects.
func declared(v value.Value, c *Column) (value.Value, error) {
	switch kind, want := v.Kind(), c.Kind; {
	case c.Parses && want != vec.Decimal:
	case want == vec.Bool && kind == value.Int: // MySQL's BOOLEAN is a TINYINT(1)
		if n := v.Int(); n != 0 && n != 1 {
			return v, batch.WithRemedy(fmt.Errorf("%d is neither true nor false", n), "declare the column as an int")
		}
		return value.BoolOf(v.Int() == 1), nil
	case want == vec.Int && kind == value.Bool:
		if v.Bool() {
			return value.IntOf(1), nil
		}
		return value.IntOf(0), nil
	case want == vec.Int && kind == value.Decimal && v.Decimal().IsInt(): // NUMERIC(10), or Oracle's NUMBER
		if n, ok := v.Decimal().Int64(); ok {
			return value.IntOf(n), nil
		}
		return value.WholeOf(v.Decimal()), nil
	case want == vec.Float && kind == value.Decimal:
		if f := v.Decimal().Float64(); !math.IsInf(f, 0) {
			return value.FloatOf(f), nil
		}
	case want == vec.Decimal && kind == value.Float: // decimal.handling.mode=double
		d, err := decimal.FromFloat(v.Float())
		return value.DecimalOf(d), err
	case want == vec.Bytes && kind == value.String:
		b, err := c.textBytes(v.Str())
		return value.BytesOf(b), err
	}
	return v, nil
}

// logical decodes a value that is not an array, for a caller that expects the given kind.
func (t *Type) logical(v value.Value, want vec.Kind) (value.Value, error) {
	switch kind := v.Kind(); {
	case kind == value.Object:
		return variableScale(v)
	case t.form == asUnscaled && (kind == value.String || kind == value.Bytes):
		return unscaled(v, int64(t.scale))
	case (t.form == asSomeExact || t.form == asText) && kind == value.String:
		return t.decimalText(v)
	case t.form == asBytes && kind == value.String:
		b, err := binary(v)
		return value.BytesOf(b), err
	case t.form == asFloat && kind == value.String:
		if f, ok := nonFinite[v.Str()]; ok {
			return value.FloatOf(f), nil
		}
	case t.form == asEpoch && kind == value.Int && want != vec.Int:
		return epoch(v.Int(), t.unit)
	case t.form == asISO && kind == value.String && want != vec.String:
		return isoTime(v.Str())
	case t.form == asSomeTime && kind == value.Int:
		return v, errUnit
	}
	return v, nil
}

var remedyScale = phrase.Of("list the column in %s; if the connector has decimal.handling.mode=string, %s instead",
	phrase.Option("scales").Where("under decode").InGo("debezium.Format.Scale"),
	phrase.Set(phrase.Option("decimals", "string").Where("there").InGo("debezium.Format.TextDecimals")))

// decimalText parses a decimal of an event without a schema. Text such as "1234" or "12E4" is also base64, for another
// number, so it is accepted only if the options say that decimals are text.
func (t *Type) decimalText(v value.Value) (value.Value, error) {
	d, err := decimal.Parse(v.Str())
	switch {
	case err == nil:
	case isNonFinite(v.Str()):
		return v, notFinite(v.Str())
	case t.form == asText:
		return v, fmt.Errorf("%.40q is not a decimal number", v.Str())
	default:
		err = fmt.Errorf("%.40q is not a decimal number, and the event has no schema", v.Str())
		return v, phrase.WithRemedy(err, remedyScale)
	}
	if t.form == asSomeExact {
		if _, err := binary(v); err == nil {
			err = fmt.Errorf("the decimal %.40q can be text or base64, and the event has no schema", v.Str())
			return v, phrase.WithRemedy(err, remedyScale)
		}
	}
	return value.DecimalOf(d), nil
}

// nonFinite has the names that the converters give to floats, and those that Debezium gives to decimals as text.
var nonFinite = map[string]float64{
	"NaN": math.NaN(), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1),
	"NAN": math.NaN(), "POSITIVE_INFINITY": math.Inf(1), "NEGATIVE_INFINITY": math.Inf(-1),
}

func isNonFinite(text string) bool {
	_, ok := nonFinite[text]
	return ok
}

func notFinite(text string) error {
	return batch.WithRemedy(fmt.Errorf("%q is not a decimal number: a decimal cannot be NaN or infinite", text),
		"declare the column as a float (double precision in SQL), or as text")
}

// floatText converts a decimal that is sent as text to the nearest float. It returns any other string as it is.
func floatText(v value.Value) value.Value {
	if f, ok := nonFinite[v.Str()]; ok {
		return value.FloatOf(f)
	}
	if d, err := decimal.Parse(v.Str()); err == nil {
		return value.DecimalOf(d) // the function declared converts it to a float
	}
	return v
}

func binary(v value.Value) ([]byte, error) {
	if v.Kind() == value.Bytes {
		return v.Bytes(), nil
	}
	b, err := base64.StdEncoding.Strict().DecodeString(v.Str())
	if err != nil {
		return nil, fmt.Errorf("%.40q is not base64", v.Str())
	}
	return b, nil
}

// variableScale converts an io.debezium.data.VariableScaleDecimal, and returns any other object as it is.
func variableScale(v value.Value) (value.Value, error) {
	scale, _ := v.Member("scale")
	digits, _ := v.Member("value")
	if len(v.Pairs()) != 4 || scale.Kind() != value.Int || digits.Kind() != value.String && digits.Kind() != value.Bytes {
		return v, nil
	}
	return unscaled(digits, scale.Int())
}

func unscaled(v value.Value, scale int64) (value.Value, error) {
	b, err := binary(v)
	switch {
	case err != nil:
		return v, err
	case len(b) == 0:
		return v, errors.New("the decimal has no digits")
	case scale < -math.MaxInt32 || scale > math.MaxInt32:
		return v, fmt.Errorf("the scale %d is out of range", scale)
	}
	var d decimal.Decimal
	if len(b) <= 8 {
		n := int64(int8(b[0]))
		for _, c := range b[1:] {
			n = n<<8 | int64(c)
		}
		d, err = decimal.New(n, int32(-scale))
	} else {
		n := new(big.Int).SetBytes(b)
		if b[0] >= 0x80 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
		}
		d, err = decimal.FromBig(n, int32(-scale))
	}
	return value.DecimalOf(d), err
}

func epoch(n int64, unit time.Duration) (value.Value, error) {
	t, err := instantAt(n, unit)
	if err != nil {
		return value.Value{}, batch.WithRemedy(err, "declare the column as an int if it can hold infinity")
	}
	return t.Value(), nil
}

func instantAt(n int64, unit time.Duration) (value.Instant, error) {
	if unit == day { // the clamp keeps the product within int64, and out of the range of timestamps
		return value.Unix(min(max(n, math.MinInt32), math.MaxInt32)*int64(day/time.Second), 0)
	}
	return value.Epoch(n, unit)
}

func isoTime(text string) (value.Value, error) {
	layout := time.RFC3339Nano
	if !strings.Contains(text, "T") {
		layout = time.DateOnly + "Z07:00"
	}
	t, err := value.ParseTime(layout, text)
	if err != nil {
		return value.Value{}, batch.WithRemedy(fmt.Errorf("%.40q is not a time within the years 1 to 9999", text),
			"declare the column as a string if it can hold infinity")
	}
	return value.FromTime(t)
}

// structuredTime converts a date or a timestamp of time.precision.mode=structured, and returns any other object as it is.
func structuredTime(v value.Value) (_ value.Value, local bool, err error) {
	if special := member(v, "specialValue"); !special.IsNull() {
		return v, false, batch.WithRemedy(fmt.Errorf("%.40s is not a time within the years 1 to 9999", special),
			"declare the column as any if it can hold infinity")
	}
	if member(v, "year").Kind() != value.Int {
		return v, false, nil
	}
	field := func(name string) int {
		if n := member(v, name); n.Kind() == value.Int {
			return int(n.Int())
		}
		return 0
	}
	t := time.Date(field("year"), time.Month(field("month")), field("day"), field("hour"), field("minute"), field("second"),
		field("nanos"), time.FixedZone("", field("offsetSeconds")))
	if int(t.Month()) != field("month") || t.Day() != field("day") { // such as MySQL's 0000-00-00
		return v, false, batch.WithRemedy(fmt.Errorf("%.80s is not a valid date", v), "declare the column as any")
	}
	at, err := value.FromTime(t)
	return at, member(v, "offsetSeconds").IsNull(), err
}

// mayBeDefault reports whether a value, as it was sent, can be the column's default.
func (t *Type) mayBeDefault(v value.Value) bool {
	if t.Default == nil {
		return false
	}
	text := fmt.Sprint(t.Default)
	switch v.Kind() {
	case value.String:
		return v.Str() == text
	case value.Bool:
		return strconv.FormatBool(v.Bool()) == text
	case value.Int:
		n, err := strconv.ParseFloat(text, 64)
		return err != nil || n == float64(v.Int())
	default: // the converters write other defaults in several forms
		return true
	}
}

// isFiller reports whether v is what Debezium sends for a NOT NULL column without a default that PostgreSQL has not logged.
func isFiller(v value.Value) bool {
	switch v.Kind() {
	case value.Bool:
		return !v.Bool()
	case value.Int:
		return v.Int() == 0
	case value.Float:
		return v.Float() == 0
	case value.Decimal:
		return v.Decimal().IsZero()
	case value.Bytes:
		return len(v.Bytes()) == 0
	case value.String:
		return v.Str() == "" || v.Str() == "00000000-0000-0000-0000-000000000000" || strings.HasPrefix(v.Str(), "1970-01-01T00")
	case value.Time: // in any zone
		return v.Time().Sub(time.Unix(0, 0)).Abs() < day
	case value.Null, value.List, value.Object:
	}
	return false
}
