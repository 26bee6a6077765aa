package sqlfunc

import (
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file converts values where they enter and leave SQL.

// Input converts what a source has decoded, or what Output has returned, to a declared type. It fails for a value that
// the type cannot hold. A String is read as a literal of the type, so for jsonb it has to be JSON text.
func Input(x *scalar.Expr, t Type) Value {
	v := Value{X: x, Type: t}
	switch same := x.Type.Type == t.Column(); {
	case same && t.Is(Numeric) && t.Precision > 0:
		v.X = fitNumeric.typed(t.Encode(), t, x)
	case same && (t == Int2 || t == Int4):
		v.X = narrowInt.typed(t.Encode(), t, x)
	case same && t.IsTime() && t.Precision == 0:
		v.X = inputTime.typed(t.Encode(), t, x)
	case same && (t == Bool || t == Int8 || t == Float8 || t == Text || t == Bytea || t.Is(Numeric) || t.IsOpaque()):
	case x.Type.Kind == vec.String:
		v.X = inputText.typed(t.Encode(), t, x)
	default:
		v.X = inputAny.typed(t.Encode(), t, x)
	}
	return v
}

// InputValue is Input for one value that is not null.
func InputValue(v value.Value, t Type) (value.Value, error) {
	v, err := importValue(v, t)
	if err != nil {
		return v, err
	}
	return fitValue(v, t, false)
}

// Output returns a value in the form for states and sinks. Written as JSON, that is what to_json gives, except that
// timestamps end in Z and a numeric is a string without trailing zeros.
func Output(v Value) *scalar.Expr {
	column, converts := outputColumn(v.Type)
	if !converts {
		return v.X
	}
	return output.call(v.Type.Encode(), column, []*scalar.Expr{v.X})
}

// OutputValue is Output for one value that is not null.
func OutputValue(v value.Value, t Type) value.Value {
	if _, converts := outputColumn(t); converts {
		v, _ = exportValue(v, t) // the text of a real is always a valid double
	}
	return v
}

// outputColumn returns the type of the column that Output returns, and whether Output has to convert the values.
func outputColumn(t Type) (column vec.Type, converts bool) {
	column = t.Column()
	kind := &column.Kind
	if t.Array {
		kind = &column.Elem
	}
	switch t.Elem() {
	case Date, Interval, Bytea:
		*kind = vec.String
	case JSONB, JSON:
		*kind = vec.Any
	case Float4:
	default:
		return column, false
	}
	return column, true
}

var (
	inputTime = helper("input(timestamp) any!", generically(func(t Type) kernel {
		return columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			a := args[0]
			o := out.Int
			date := t == Date
			for _, r := range sel {
				if n := a.Int[r]; len(a.Era) == 0 && (date && n%int64(24*time.Hour) == 0 || !date && n%1000 == 0) {
					o[r] = n
				} else if v, err := importValue(a.Value(int(r)), t); err != nil {
					c.Fail(r, err)
				} else {
					out.SetInstant(int(r), v.Instant())
				}
			}
		})
	}))
	inputText = helper("input(text) any!", generically(func(t Type) kernel {
		return fn1(func(s string) (value.Value, error) { return ParseText(s, t) })
	}))
	inputAny = helper("input(any) any!", generically(func(t Type) kernel {
		return fn1(func(v value.Value) (value.Value, error) { return InputValue(v, t) })
	}))
	output = helper("output(any) any", generically(func(t Type) kernel {
		if t == Date {
			var last stamp
			var text string
			return pure1(func(s stamp) string { // neighboring rows often have the same date
				if text == "" || s != last {
					last, text = s, vec.Text(pgtext.AppendDate(nil, s))
				}
				return text
			})
		}
		return fn1(func(v value.Value) (value.Value, error) { return exportValue(v, t) })
	}))
)

// importValue converts a value of any kind that is not null, without the modifiers of the type.
func importValue(v value.Value, t Type) (value.Value, error) {
	switch kind := v.Kind(); {
	case t == JSON && v.IsJSON():
		return value.StringOf(v.Str()), nil
	case t.IsDocument():
		return parseText(vec.Text(value.AppendJSON(nil, numbersUnquoted(v))), t)
	case kind == value.String:
		return parseText(v.Str(), t)
	case kind == value.List && t.Array:
		return eachElement(v, func(e value.Value) (value.Value, error) { return importValue(e, t.Elem()) })
	case kind == value.Time && t.IsTime() && v.Instant().IsInfinite():
		return v, nil
	case kind == value.Time && t == Date:
		return stampValue(pgtext.StampOf(v.Time()).Floor(pgtext.Day))
	case kind == value.Time && t.IsTime():
		return stampValue(pgtext.StampOf(v.Time().Round(time.Microsecond)))
	case kind == value.Float && t.IsFloat():
		return castValue(v, Float8, t)
	case (kind == value.Int || kind == value.Float || kind == value.Decimal) && t.IsNumber():
		return parseText(v.String(), t)
	case kind == value.Bool && t == Bool, kind == value.Bytes && t == Bytea:
		return v, nil
	}
	return v, pgerror.Errorf(pgerror.InvalidTextRepresentation,
		"%s is not a valid %s", scalar.Cut(string(value.AppendJSON(nil, v))), t)
}

// numbersUnquoted makes the decimals in a value print as JSON numbers.
func numbersUnquoted(v value.Value) value.Value {
	each := func(parts []value.Value) []value.Value {
		all := make([]value.Value, len(parts))
		for i, p := range parts {
			all[i] = numbersUnquoted(p)
		}
		return all
	}
	switch v.Kind() {
	case value.Decimal:
		return value.JSONOf(v.String())
	case value.List:
		return value.ListOf(each(v.List()))
	case value.Object:
		v, _ = value.ObjectOf(each(v.Pairs())) // the names are those of an object
	default:
	}
	return v
}

func exportValue(v value.Value, t Type) (value.Value, error) {
	switch {
	case t.Array:
		return eachElement(v, func(e value.Value) (value.Value, error) { return exportValue(e, t.Elem()) })
	case t.IsDocument():
		return value.JSONOf(string(document(v.Str()))), nil
	case t == Float4: // the double that prints with the digits of the real
		f, err := strconv.ParseFloat(textOf(v, t), 64)
		return value.FloatOf(f), err
	}
	return value.StringOf(textOf(v, t)), nil
}
