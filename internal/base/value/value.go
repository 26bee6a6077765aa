// Package value defines dynamic values and their encodings: equal values have equal bytes, keys sort as their
// values do, and every encoding can be read without knowing what it holds. No decoder panics on garbage.
//
// Three encodings: keys (AppendKey: order preserving, self-delimiting), binary (AppendBinary: compact) and text
// (AppendJSON, AppendText: for people and other programs). The bytes are described in README.md;
// they are stored in databases, so a change of them is a change of the storage format. Codec and Row apply the
// first two to Go types.
//
// The package is used per record: nothing in it allocates for scalars, apart from the growth of the caller's
// buffer.
package value

import (
	"fmt"
	"math"
	"math/big"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// Kind is the type of a value. The order of the kinds is the order of their values, numbers aside.
type Kind uint8

const (
	Null Kind = iota
	Bool
	Int
	Float
	Decimal
	String
	Bytes
	Time
	List
	Object // named members: a JSON object, a record, a message or a map
)

var kindNames = [...]string{
	"null", "bool", "int", "float", "decimal", "string", "bytes", "timestamp", "list", "object",
}

// String returns the name that users write: "int", "timestamp", ….
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Value is a value of any kind. The zero Value is null. Strings, bytes and lists are shared, not copied: whoever
// makes a Value of them mustn't change them as long as it is in use. Compare values with Compare.
//
// The layout keeps a Value at three words. By kind, ref holds the bits of a bool, an int, a float, nanoseconds or a small
// decimal's coefficient; or it refers to the bytes, the elements, or a wide decimal.
type Value struct {
	ref  mem.Ref[Value, decimal.Decimal] // forbids ==, which would compare addresses
	exp  int32                           // the exponent of a small decimal, or the era of a timestamp
	kind Kind
	raw  bool // the JSON form is the text itself, without quotes: an integer beyond int64, or JSON text
}

// NullValue returns null.
func NullValue() Value { return Value{} }

// BoolOf returns a bool.
func BoolOf(b bool) Value {
	var bits uint64
	if b {
		bits = 1
	}
	return Value{kind: Bool, ref: mem.BitsRef[Value, decimal.Decimal](bits)}
}

// IntOf returns an int.
func IntOf(i int64) Value {
	return Value{kind: Int, ref: mem.BitsRef[Value, decimal.Decimal](uint64(i))}
}

// UintOf returns the integer u: an Int if it fits, otherwise as WideIntOf.
func UintOf(u uint64) Value { return WideIntOf(0, u) }

// WideIntOf returns the 128-bit two's complement integer hi<<64 | lo. It is an Int if it fits an int64.
// Otherwise it is a Decimal that prints as a number, digits without quotes, wherever an int would.
func WideIntOf(hi int64, lo uint64) Value {
	if hi == int64(lo)>>63 {
		return IntOf(int64(lo))
	}
	b := new(big.Int).Lsh(big.NewInt(hi), 64)
	d, err := decimal.FromBig(b.Or(b, new(big.Int).SetUint64(lo)), 0)
	if err != nil {
		panic("value: an integer of 128 bits is out of range: " + err.Error())
	}
	v := DecimalOf(d)
	v.raw = true
	return v
}

// WholeOf returns the whole number d as WideIntOf does if it fits 128 bits, and as a decimal otherwise.
func WholeOf(d decimal.Decimal) Value {
	if i, ok := d.Int64(); ok {
		return IntOf(i)
	}
	v := DecimalOf(d)
	_, v.raw = biased128(d)
	return v
}

// FloatOf returns a float.
func FloatOf(f float64) Value {
	return Value{kind: Float, ref: mem.BitsRef[Value, decimal.Decimal](math.Float64bits(f))}
}

// DecimalOf returns a decimal.
func DecimalOf(d decimal.Decimal) Value {
	if coef, exp, ok := d.Small(); ok {
		return Value{kind: Decimal, ref: mem.BitsRef[Value, decimal.Decimal](uint64(coef)), exp: exp}
	}
	return wideDecimal(d)
}

func wideDecimal(d decimal.Decimal) Value {
	return Value{kind: Decimal, ref: mem.PointerRef[Value](&d)}
}

// StringOf returns a string.
func StringOf(s string) Value {
	return Value{kind: String, ref: mem.TextRef[Value, decimal.Decimal](s)}
}

// JSONOf returns a string that holds JSON text and prints as such, without quotes.
func JSONOf(text string) Value {
	v := StringOf(text)
	v.raw = true
	return v
}

// BytesOf returns bytes. A nil slice is empty, not null.
func BytesOf(b []byte) Value {
	return Value{kind: Bytes, ref: mem.BytesRef[Value, decimal.Decimal](b)}
}

// ListOf returns a list.
func ListOf(vs []Value) Value {
	return Value{kind: List, ref: mem.SliceRef[Value, decimal.Decimal](vs)}
}

// Kind returns the kind of v.
func (v Value) Kind() Kind { return v.kind }

// IsNull reports whether v is null.
func (v Value) IsNull() bool { return v.kind == Null }

// IsInteger reports whether v was made as an integer: an Int, or a Decimal of WideIntOf.
func (v Value) IsInteger() bool { return v.kind == Int || v.kind == Decimal && v.raw }

// IsJSON reports whether v was made by JSONOf.
func (v Value) IsJSON() bool { return v.kind == String && v.raw }

// want panics if v is not of kind k, which is a bug in the caller.
func (v Value) want(k Kind) {
	if v.kind != k {
		v.wrong(k)
	}
}

func (v Value) wrong(k Kind) { panic(fmt.Sprintf("value: %s taken for %s", v.kind, k)) }

// Bool returns the bool. Like the other accessors it panics if v is of another kind.
func (v Value) Bool() bool { v.want(Bool); return v.ref.Bits() != 0 }

// Int returns the int.
func (v Value) Int() int64 { v.want(Int); return int64(v.ref.Bits()) }

// Float returns the float.
func (v Value) Float() float64 { v.want(Float); return math.Float64frombits(v.ref.Bits()) }

// Decimal returns the decimal.
func (v Value) Decimal() decimal.Decimal {
	v.want(Decimal)
	if wide := v.ref.Pointer(); wide != nil {
		return *wide
	}
	d, err := decimal.New(int64(v.ref.Bits()), v.exp)
	if err != nil {
		panic("value: a decimal became invalid: " + err.Error())
	}
	return d
}

// Str returns the string.
func (v Value) Str() string { v.want(String); return v.ref.Text() }

// Bytes returns the bytes. They mustn't be changed.
func (v Value) Bytes() []byte { v.want(Bytes); return v.ref.Bytes() }

// List returns the elements. They mustn't be changed.
func (v Value) List() []Value { v.want(List); return v.ref.Slice() }

// String returns v as AppendText writes it, and "null" for null.
func (v Value) String() string {
	if v.kind == Null {
		return "null"
	}
	return string(AppendText(nil, v))
}

// Clone returns a deep copy of v. Use it to keep a value that refers to a column or to encoded bytes after their memory
// is reused.
func (v Value) Clone() Value {
	switch v.kind {
	case String, Bytes:
		b := append([]byte(nil), v.ref.Bytes()...)
		v.ref = mem.BytesRef[Value, decimal.Decimal](b)
	case List, Object:
		vs := make([]Value, len(v.ref.Slice()))
		for i, e := range v.ref.Slice() {
			vs[i] = e.Clone()
		}
		v.ref = mem.SliceRef[Value, decimal.Decimal](vs)
	case Null, Bool, Int, Float, Decimal, Time:
	}
	return v
}

// Compare orders all values: -1, 0 or 1. Null comes first, then by kind. Numbers of all kinds compare by their exact
// numeric value: 2 equals 2.0 and -0 equals 0; NaN equals itself and comes after all other numbers. Strings and bytes
// compare byte by byte, lists element by element, objects member by member.
func Compare(a, b Value) int {
	if a.kind != b.kind {
		if a.number() && b.number() {
			return compareNumbers(a, b)
		}
		return order(a.kind, b.kind)
	}
	switch a.kind {
	case Null:
		return 0
	case Bool:
		return order(a.ref.Bits(), b.ref.Bits())
	case Int:
		return order(int64(a.ref.Bits()), int64(b.ref.Bits()))
	case Time:
		return a.Instant().Compare(b.Instant())
	case Float:
		return compareFloats(a.Float(), b.Float())
	case Decimal:
		return a.Decimal().Cmp(b.Decimal())
	case String, Bytes:
		return strings.Compare(a.ref.Text(), b.ref.Text())
	case List, Object:
		x, y := a.ref.Slice(), b.ref.Slice()
		for i := range min(len(x), len(y)) {
			if c := Compare(x[i], y[i]); c != 0 {
				return c
			}
		}
		return order(len(x), len(y))
	}
	panic("value: unknown " + a.kind.String())
}

func (v Value) number() bool { return v.kind == Int || v.kind == Float || v.kind == Decimal }

func order[T ~int | ~int64 | ~uint64 | ~uint8](a, b T) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

// compareFloats orders floats with -0 equal to 0 and NaN last.
func compareFloats(a, b float64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	case a == b:
		return 0
	}
	switch nanA, nanB := math.IsNaN(a), math.IsNaN(b); {
	case nanA && nanB:
		return 0
	case nanA:
		return 1
	}
	return -1
}

// compareNumbers compares numbers of different kinds.
func compareNumbers(a, b Value) int {
	switch {
	case a.kind > b.kind:
		return -compareNumbers(b, a)
	case a.kind == Int && b.kind == Float:
		return compareIntFloat(a.Int(), b.Float())
	case a.kind == Int:
		return decimal.FromInt(a.Int()).Cmp(b.Decimal())
	}
	f, d := a.Float(), b.Decimal()
	switch {
	case d.IsNaN():
		return compareFloats(f, math.NaN())
	case math.IsNaN(f), math.IsInf(f, 1):
		return 1
	case math.IsInf(f, -1):
		return -1
	}
	// Rounding preserves order, so an exact comparison is needed only if the decimal rounds to f.
	if c := compareFloats(f, d.Float64()); c != 0 {
		return c
	}
	return new(big.Rat).SetFloat64(f).Cmp(d.Rat())
}

func compareIntFloat(i int64, f float64) int {
	switch {
	case math.IsNaN(f), f >= 1<<63:
		return -1
	case f < -1<<63:
		return 1
	}
	whole := math.Trunc(f)
	if c := order(i, int64(whole)); c != 0 {
		return c
	}
	return compareFloats(whole, f)
}
