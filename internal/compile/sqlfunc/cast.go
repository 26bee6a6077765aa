package sqlfunc

import (
	"math"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// Coercion is the context of a cast. Each allows the casts of those before it.
type Coercion int

// The contexts.
const (
	Implicit   Coercion = iota // an argument
	Assignment                 // a value for a declared column
	Explicit                   // CAST or ::
	never
)

// needs returns the context from which a cast is allowed.
func needs(from, to Type) Coercion {
	switch {
	case coerces(from, to):
		return Implicit
	case from.Array && to.Array && isHstore(from.Elem()) && to.Elem().IsDocument():
		return never
	case from.Array && to.Array:
		return needs(from.Elem(), to.Elem())
	case from.Category() == to.Category(), to.IsString(), isCitext(to), to.Is(Time) && hasTimeOfDay(from):
		return Assignment
	case from.IsString(), from == Int4 && to == Bool, from == Bool && to == Int4,
		from == JSONB && (to == Bool || to.IsNumber()):
		return Explicit
	case isCitext(from), isHstore(from) && to.IsDocument(), from.Is(Text.ArrayOf()) && isHstore(to):
		return Explicit
	}
	return never
}

// IsAssignable reports whether a value of one type converts to a declared type without a cast.
func IsAssignable(from, to Type) bool { return needs(from, to) <= Assignment }

// Cast is Locale.Cast in the zero Locale.
func Cast(v Value, to Type, how Coercion) (Value, error) {
	switch need := needs(v.Type, to); {
	case need == never:
		code := pgerror.CannotCoerce
		if how != Explicit {
			code = pgerror.DatatypeMismatch
		}
		return Value{}, mistake(code, "", "%s cannot be cast to %s", v.Type, to)
	case need > how:
		return Value{}, mistake(pgerror.DatatypeMismatch, "add a cast, as in x::"+to.String(),
			"%s is %s, but %s is needed", v.X.Subject(), v.Type, to)
	}
	if to == anyEnum {
		return v, nil
	}
	if text, ok := v.known(); ok && ParsesJSONB(v.Type, to) {
		if err := checkNoZero(text, to); err != nil {
			return Value{}, err
		}
	}
	literal := v.Type == Unknown
	if literal {
		v.infer(to)
		v.Type = Text
	}
	v = convert(v, to.Plain())
	if to.Precision > 0 && v.Type != to {
		v = restrict(v, to, how == Explicit)
	}
	if err := Failure(v.X); literal && err != nil { // PostgreSQL reads a literal at once, wherever it stands
		return Value{}, err
	}
	if literal && v.Text != nil && Failure(v.Text) != nil {
		return Value{}, Failure(v.Text)
	}
	return v, nil
}

// convert converts to a type without modifiers.
func convert(v Value, to Type) Value {
	if converted := convertExtension(v, to); !converted.Bad() {
		return converted
	}
	from := v.Type
	if to.Kind == Numeric.Kind && from.Elem().IsInt() {
		to.Scale = 0
	}
	switch {
	case from.Is(to) && to.Kind == Numeric.Kind:
		v.Type.Precision = 0
		return v
	case from.Is(Char) && to == Text:
		return Value{X: unpadded.node(v.X), Type: to}
	case from.Is(Char.ArrayOf()) && to == Text.ArrayOf():
		return Value{X: safeCast.typed(from.Encode()+" "+to.Encode(), to, v.X), Type: to}
	case to == Char && !from.IsString():
		return Value{X: convert(v, Text).X, Type: to}
	case to == Time && from.IsTime():
		return Value{X: timeOfStamp.node(v.X), Type: to}
	case sqltype.Widens(from, to) && from.Column() == to.Column(), to == Text && isOwnText(from):
		return Value{X: v.X, Type: to}
	case from.IsInt() && (to.Is(Numeric) || to == Float8):
		return Value{X: finish(node(scalar.Convert, to.Column(), v.X.Text, v.X)), Type: to}
	case from.Is(Numeric) && to == Text:
		return Value{X: v.scaledText(), Type: to}
	case from == JSONB && to == Numeric:
		return must(numberOfJSON.apply([]Value{v}, Type{}))
	case from.Is(Text) && to == Numeric:
		return must(numberOfText.apply([]Value{v}, Type{}))
	case from.IsInt() && to.IsInt():
		return Value{X: narrowInt.typed(to.Encode(), to, v.X), Type: to}
	case to == Text || from.IsTime() && to.IsTime() || from.IsInt() && to == Float4 || from == Bool || from == Int4 && to == Bool:
		return Value{X: safeCast.typed(from.Encode()+" "+to.Encode(), to, v.X), Type: to}
	}
	return Value{X: anyCast.typed(from.Encode()+" "+to.Encode(), to, v.X), Type: to}
}

// isOwnText reports whether a cast to text keeps the representation of a value.
func isOwnText(t Type) bool {
	return t == UUID || t.IsDocument() || t.Is(Time) || t.IsEnum() || t.IsOpaque() && t != inet
}

// restrict applies the modifiers of a type. truncate says that a text that is too long is cut instead of refused.
func restrict(v Value, to Type, truncate bool) Value {
	switch {
	case to.Is(Numeric):
		return Value{X: fitNumeric.typed(to.Encode(), to, v.X), Type: to}
	case truncate && to.Elem().IsString():
		return Value{X: cutToType.typed(to.Encode(), to, v.X), Type: to}
	}
	return Value{X: fitType.typed(to.Encode(), to, v.X), Type: to}
}

var (
	anyCast  = helper("cast(any) any!", castKernel)
	safeCast = helper("convert(any) any", castKernel)

	castKernel = perCall(func(call *scalar.Expr) kernel {
		a, b, _ := strings.Cut(call.Name, " ")
		from, to := sqltype.MustDecode(a), sqltype.MustDecode(b)
		if from.IsTime() && to == Date {
			return pure1(func(s stamp) stamp { return s.Floor(pgtext.Day) })
		}
		return fn1(func(v value.Value) (value.Value, error) { return castValue(v, from, to) })
	})

	narrowInt = helper("narrow(int8) any!", generically(func(t Type) kernel {
		unused := uint(64 - t.Bits())
		return columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			a, o := args[0].Int, out.Int
			for _, r := range sel {
				o[r] = a[r]
				if a[r]<<unused>>unused != a[r] {
					c.Fail(r, outOfRange(t))
				}
			}
		})
	}))

	fitNumeric = helper("fit(numeric) any!", generically(func(t Type) kernel {
		return columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			a, o := args[0].Dec, out.Dec
			for _, r := range sel {
				o[r] = a[r]
				if int(-a[r].Exponent()) > t.Scale || a[r].IntDigits() > t.Precision-t.Scale {
					var err error
					if o[r], err = fitDecimal(a[r], t); err != nil {
						c.Fail(r, err)
					}
				}
			}
		})
	}))
	fitType   = helper("fit(any) any!", fitKernel(false))
	cutToType = helper("cut(any) any", fitKernel(true))

	numberOfText = helper("numeric(text) scaled!", fn1(pgtext.ParseNumeric))
	numberOfJSON = helper("numeric(jsonb) scaled!", fn1(jsonNumber))
)

func outOfRange(t Type) error {
	return pgerror.Errorf(pgerror.NumericValueOutOfRange, "%s out of range", t)
}

func jsonNumber(j pgtext.JSON) (pgtext.Numeric, error) {
	if j.Kind() != "number" {
		return pgtext.Numeric{}, pgerror.Errorf(pgerror.InvalidParameterValue,
			"a jsonb %s cannot be cast to a number", j.Kind())
	}
	return parseScaled(string(j)), nil
}

// eachElement applies f to the elements of a list that are not null.
func eachElement(v value.Value, f func(value.Value) (value.Value, error)) (_ value.Value, err error) {
	list := make([]value.Value, len(v.List()))
	for i, e := range v.List() {
		if !e.IsNull() && err == nil {
			list[i], err = f(e)
		}
	}
	return value.ListOf(list), err
}

// castValue converts a value that is not null, without the modifiers of the new type.
func castValue(v value.Value, from, to Type) (value.Value, error) {
	switch {
	case from.Is(to):
		return v, nil
	case from.Array && to.Array:
		return eachElement(v, func(e value.Value) (value.Value, error) { return castValue(e, from.Elem(), to.Elem()) })
	case from.Is(Char) && to.Is(Text):
		return value.StringOf(unpad(v.Str())), nil
	case from.IsString(), isCitext(from):
		return parseText(v.Str(), to)
	case to.Is(Char), isCitext(to):
		return castValue(v, from, Text)
	case from == inet:
		return value.StringOf(inetText(v.Str())), nil
	case from == JSON && to == JSONB:
		if err := pgtext.CheckNoZero(v.Str()); err != nil {
			return v, err
		}
		return parseText(v.Str(), to)
	case from.Is(Time) && to == Interval:
		return value.StringOf(encodeInterval(interval{Micros: int64(parseTimeOfDay(v.Str()))})), nil
	case to.Is(Time):
		return castToTime(v, from), nil
	case from == Bool && to.Is(Text):
		return value.StringOf(strconv.FormatBool(v.Bool())), nil
	case to.Is(Text), to == JSON:
		return value.StringOf(textOf(v, from)), nil
	case from == JSONB && to == Bool:
		if j := document(v.Str()); j.Kind() != "boolean" {
			return v, pgerror.Errorf(pgerror.InvalidParameterValue, "a jsonb %s cannot be cast to boolean", j.Kind())
		}
		return value.BoolOf(v.Str() == "true"), nil
	case from == JSONB:
		n, err := jsonNumber(document(v.Str()))
		if err != nil {
			return v, err
		}
		return castValue(value.DecimalOf(n.Decimal), Numeric, to)
	case from == Bool && v.Bool():
		return value.IntOf(1), nil
	case from == Bool:
		return value.IntOf(0), nil
	case to == Bool:
		return value.BoolOf(v.Int() != 0), nil
	case to == Date:
		return stampValue(stampOf(v.Instant()).Floor(pgtext.Day))
	case to.IsTime():
		return v, nil
	case to.IsInt():
		n, err := toInt(v, to)
		return value.IntOf(n), err
	case to.IsFloat():
		f, err := toFloat(v, to)
		return value.FloatOf(f), err
	case from.IsInt():
		return value.DecimalOf(decimal.FromInt(v.Int())), nil
	}
	digits := 15 // those that survive any conversion from decimal to binary and back
	if from == Float4 {
		digits = 6
	}
	return parseText(strconv.FormatFloat(v.Float(), 'e', digits-1, 64), to)
}

func toInt(v value.Value, to Type) (n int64, err error) {
	ok := true
	switch v.Kind() {
	case value.Float:
		f := math.RoundToEven(v.Float())
		n, ok = int64(f), f >= -1<<63 && f < 1<<63
	case value.Decimal:
		if v.Decimal().IsNaN() {
			return 0, pgerror.Wrap(pgerror.FeatureNotSupported, outOfRange(to))
		}
		d, err := round(v.Decimal(), 0)
		n, ok = d.Int64()
		ok = ok && err == nil
	default:
		n = v.Int()
	}
	if unused := 64 - to.Bits(); !ok || n<<unused>>unused != n {
		return 0, outOfRange(to)
	}
	return n, nil
}

func toFloat(v value.Value, to Type) (float64, error) {
	switch {
	case v.Kind() == value.Decimal:
		return pgtext.ParseFloat(v.Decimal().String(), to.Bits())
	case v.Kind() == value.Int && to == Float4:
		return float64(float32(v.Int())), nil
	case v.Kind() == value.Int:
		return float64(v.Int()), nil
	}
	f := v.Float()
	return checkFloat(roundTo(to, f), math.IsInf(f, 0), f == 0)
}

func fitKernel(truncate bool) kernel {
	return generically(func(t Type) kernel {
		return fn1(func(v value.Value) (value.Value, error) { return fitValue(v, t, truncate) })
	})
}

// fitValue applies the modifiers of a type to a value that is not null.
func fitValue(v value.Value, t Type, truncate bool) (value.Value, error) {
	switch {
	case t.Precision == 0, t.IsOpaque():
		return v, nil
	case t.Array:
		return eachElement(v, func(e value.Value) (value.Value, error) { return fitValue(e, t.Elem(), truncate) })
	case t.Is(Numeric):
		d, err := fitDecimal(v.Decimal(), t)
		return value.DecimalOf(d), err
	case t.Is(Time):
		return value.StringOf(roundTimeOfDay(parseTimeOfDay(v.Str()), t).String()), nil
	case t.IsString():
		n := offsetOf(v.Str(), int64(t.Precision))
		if !truncate && strings.TrimRight(v.Str()[n:], " ") != "" {
			return v, pgerror.Errorf(pgerror.StringDataRightTruncation, "the text is too long for %s", t)
		}
		if t.Is(Char) {
			return value.StringOf(padTo(v.Str()[:n], t.Precision)), nil
		}
		return value.StringOf(v.Str()[:n]), nil
	case v.Instant().IsInfinite():
		return v, nil
	}
	// Halves are rounded away from the year 2000, from which PostgreSQL counts.
	const origin = 946684800 * pgtext.Second
	unit, s := int64(math.Pow10(6-t.Scale)), stampOf(v.Instant())
	if s < origin {
		return stampValue((s + pgtext.Stamp((unit-1)/2)).Floor(unit))
	}
	return stampValue((s + pgtext.Stamp(unit/2)).Floor(unit))
}

func fitDecimal(d decimal.Decimal, t Type) (decimal.Decimal, error) {
	rounded, err := round(d, int64(t.Scale))
	if err != nil || rounded.IntDigits() > t.Precision-t.Scale {
		return d, pgerror.Errorf(pgerror.NumericValueOutOfRange, "%.40s is too large for %s", d, t)
	}
	return rounded, nil
}
