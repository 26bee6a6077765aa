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
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Type says how a column's values are encoded. The zero value is for those that need no conversion.
type Type struct {
	form  form
	scale int           // of asUnscaled
	unit  time.Duration // of asEpoch
	elem  *Type         // of asArray
}

type form uint8

const (
	asIs        form = iota
	asBytes          // base64 in JSON
	asFloat          // a number, or the name of NaN or of an infinity
	asUnscaled       // a decimal's coefficient in two's complement, big endian
	asEpoch          // a number of units since 1970
	asISO            // ISO 8601 with an offset
	asArray          // a list of elem
	asSomeTime       // a time without a schema: a number needs a unit
	asSomeExact      // a decimal without a schema: a string is its text, unless it can be base64
	asText           // a decimal whose string is known to be its text
)

const day = 24 * time.Hour

var logicalTypes = map[string]Type{
	"io.debezium.time.Date":                   {form: asEpoch, unit: day},
	"org.apache.kafka.connect.data.Date":      {form: asEpoch, unit: day},
	"io.debezium.time.Timestamp":              {form: asEpoch, unit: time.Millisecond},
	"org.apache.kafka.connect.data.Timestamp": {form: asEpoch, unit: time.Millisecond},
	"io.debezium.time.MicroTimestamp":         {form: asEpoch, unit: time.Microsecond},
	"io.debezium.time.NanoTimestamp":          {form: asEpoch, unit: time.Nanosecond},
	"io.debezium.time.ZonedTimestamp":         {form: asISO},
	"io.debezium.time.IsoTimestamp":           {form: asISO},
	"io.debezium.time.IsoDate":                {form: asISO},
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
	}
	return logicalTypes[name], nil
}

// ArrayOf returns the type of an array.
func ArrayOf(elem Type) Type {
	if elem.form == asIs {
		return elem
	}
	return Type{form: asArray, elem: &elem}
}

// assumedType returns the type of a column in events without a schema.
func (o Options) assumedType(c Column) Type {
	switch scale, scaled := o.Scales[c.Name]; {
	case scaled:
		return Type{form: asUnscaled, scale: scale}
	case slices.Contains(o.Dates, c.Name):
		return Type{form: asEpoch, unit: day}
	case c.Kind == vec.Time && !c.HasUnit:
		return Type{form: asSomeTime}
	case c.Kind == vec.Decimal && o.TextDecimals:
		return Type{form: asText}
	case c.Kind == vec.Decimal:
		return Type{form: asSomeExact}
	case c.Kind == vec.Bytes:
		return Type{form: asBytes}
	case c.Kind == vec.Float:
		return Type{form: asFloat}
	}
	return Type{}
}

var errUnit = batch.WithRemedy(errors.New("the event has no schema, so the unit of this time is unknown"),
	"declare its unit, as in timestamp_us, or list it under the dates of decode")

// convert returns the value that v stands for, for a caller that expects the given kind.
func (t *Type) convert(v value.Value, want vec.Kind) (value.Value, error) {
	switch kind := v.Kind(); {
	case kind == value.Object:
		return variableScale(v)
	case kind == value.Float && want == vec.Decimal: // decimal.handling.mode=double
		d, err := decimal.FromFloat(v.Float())
		return value.DecimalOf(d), err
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
	case t.form == asArray && kind == value.List:
		elems := slices.Clone(v.List())
		for i := range elems {
			var err error
			if elems[i], err = t.elem.convert(elems[i], vec.Any); err != nil {
				return v, err
			}
		}
		return value.ListOf(elems), nil
	}
	return v, nil
}

// decimalText parses a decimal of an event without a schema. Text such as "1234" or "12E4" is also base64, for another
// number, so it is accepted only if the options say that decimals are text.
func (t *Type) decimalText(v value.Value) (value.Value, error) {
	const remedy = "list the column under the scales of decode; " +
		"if the connector has decimal.handling.mode=string, set decimals: string there instead (TextDecimals in Go)"
	d, err := decimal.Parse(v.Str())
	if err != nil {
		err = fmt.Errorf("%.40q is not a decimal number, and the event has no schema", v.Str())
		return v, batch.WithRemedy(err, remedy)
	}
	if t.form == asSomeExact {
		if _, err := binary(v); err == nil {
			err = fmt.Errorf("the decimal %.40q can be text or base64, and the event has no schema", v.Str())
			return v, batch.WithRemedy(err, remedy)
		}
	}
	return value.DecimalOf(d), nil
}

var nonFinite = map[string]float64{"NaN": math.NaN(), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1)}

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
	if unit == day { // the clamp keeps the product within int64, and out of the range of timestamps
		n, unit = min(max(n, math.MinInt32), math.MaxInt32)*int64(day/time.Second), time.Second
	}
	t, err := value.Epoch(n, unit)
	if err != nil {
		return value.Value{}, batch.WithRemedy(err, "declare the column as an int if it can hold infinity")
	}
	return t.Value(), nil
}

func isoTime(text string) (value.Value, error) {
	layout := time.RFC3339Nano
	if !strings.Contains(text, "T") {
		layout = time.DateOnly + "Z07:00"
	}
	t, err := time.Parse(layout, text)
	if err != nil {
		return value.Value{}, batch.WithRemedy(fmt.Errorf("%.40q is not a time within the years 1 to 9999", text),
			"declare the column as a string if it can hold infinity")
	}
	return value.FromTime(t)
}
