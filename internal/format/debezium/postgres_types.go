package debezium

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file reads the values of PostgreSQL that only SQL's columns take.

// The numbers that the connector sends for infinite times. A timestamp is either the milliseconds that the JDBC driver has
// for it, or the greatest or least integer. All are far outside the years 1 to 9999, in any unit but nanoseconds.
const (
	infiniteTimestamp         = 9223372036825200000
	negativeInfiniteTimestamp = -9223372036832400000
	infiniteDate              = 2146033979
	negativeInfiniteDate      = -2147472691
)

// nonFiniteValue returns the infinite time or the NaN that a value stands for, if the column takes those.
func nonFiniteValue(v value.Value, t *Type, c *Column) (_ value.Value, ok bool) {
	switch {
	case !c.NonFinite:
	case c.Kind == vec.Decimal && v.Kind() == value.Float:
		return value.DecimalOf(decimal.NaN()), math.IsNaN(v.Float())
	case c.Kind == vec.Decimal && v.Kind() == value.String: // three letters are not base64
		return value.DecimalOf(decimal.NaN()), strings.EqualFold(v.Str(), "NaN")
	case c.Kind == vec.Time:
		positive, negative := infinitySign(v, t)
		if negative {
			return value.NegativeInfinity.Value(), true
		}
		return value.Infinity.Value(), positive
	}
	return v, false
}

func infinitySign(v value.Value, t *Type) (positive, negative bool) {
	if v.Kind() == value.Object { // time.precision.mode=structured
		v = member(v, "specialValue")
	}
	switch {
	case v.Kind() == value.String:
		s := v.Str()
		return s == "infinity" || s == "POSITIVE_INFINITY", s == "-infinity" || s == "NEGATIVE_INFINITY"
	case v.Kind() != value.Int:
		return false, false
	case t.unit == day:
		return v.Int() == infiniteDate, v.Int() == negativeInfiniteDate
	}
	n := v.Int()
	return n == infiniteTimestamp || n == math.MaxInt64, n == negativeInfiniteTimestamp || n == math.MinInt64
}

// opaqueText converts a value to PostgreSQL's text, where the connector sends another form. The caller takes bytes for
// text, and prints any other kind.
func (t *Type) opaqueText(v value.Value, c *Column) (value.Value, error) {
	name := c.TypeName[strings.LastIndexByte(c.TypeName, '.')+1:]
	switch kind := v.Kind(); {
	case kind == value.Null:
		return v, nil
	case name == "bit", name == "varbit":
		return bitText(v, c.Bits)
	case name == "hstore" && kind == value.Object:
		return hstoreText(string(value.AppendJSON(nil, v)))
	case name == "hstore" && kind == value.String && strings.HasPrefix(v.Str(), "{"):
		return hstoreText(v.Str())
	case kind != value.Object:
		return t.logical(v, vec.String)
	case name == "point":
		return value.StringOf("(" + coordinate(member(v, "x")) + "," + coordinate(member(v, "y")) + ")"), nil
	}
	if wkb := member(v, "wkb"); (name == "geometry" || name == "geography") && (wkb.Kind() == value.String || wkb.Kind() == value.Bytes) {
		b, err := binary(wkb)
		return value.StringOf(fmt.Sprintf("%X", b)), err
	}
	return v, batch.WithRemedy(fmt.Errorf("the event has this %s as an object, and not as its text", name), "declare the column as jsonb")
}

func coordinate(v value.Value) string {
	if v.Kind() == value.Float {
		return string(pgtext.AppendFloat(nil, v.Float(), 64))
	}
	return v.String()
}

// bitText converts a boolean, or bytes that begin with the least significant one.
func bitText(v value.Value, length int) (value.Value, error) {
	switch kind := v.Kind(); {
	case kind == value.Bool && v.Bool():
		return value.StringOf("1"), nil
	case kind == value.Bool:
		return value.StringOf("0"), nil
	case length == 0 || kind != value.String && kind != value.Bytes:
		return v, batch.WithRemedy(errors.New("the event does not say how many bits the value has"), "declare the column as bit(n) or bytea")
	}
	b, err := binary(v)
	text := []byte(strings.Repeat("0", length))
	for i := range min(length, 8*len(b)) {
		text[length-1-i] += b[i/8] >> (i % 8) & 1
	}
	return value.StringOf(string(text)), err
}

// hstoreText converts a JSON object. An hstore orders its keys as a jsonb does.
func hstoreText(object string) (value.Value, error) {
	j, err := pgtext.ParseJSON(object)
	if err != nil {
		return value.Value{}, err
	}
	var pairs pgtext.Hstore
	for key, v := range j.Members() {
		p := pgtext.Pair{Key: key, Null: v == pgtext.JSONNull}
		if !p.Null {
			p.Value = v.Text()
		}
		pairs = append(pairs, p)
	}
	return value.StringOf(pairs.String()), nil
}
