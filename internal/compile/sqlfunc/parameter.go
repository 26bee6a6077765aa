package sqlfunc

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Parameter returns the value that Argument supplies under the number n when the query runs. name is for messages.
func Parameter(n int, name string, t Type) Value {
	node := func(t Type) *scalar.Expr {
		return scalar.NewParameter(scalar.Source{Text: name}, n, types.Type{Type: t.Column(), Nullable: true})
	}
	if t.Is(Numeric) { // it is passed as text, which has its scale
		return convert(Value{X: node(Text), Type: Text}, Numeric)
	}
	return Value{X: node(t), Type: t}
}

// Argument returns what a Parameter of the constant's type takes.
func Argument(constant Value) value.Value {
	if constant.Type.Is(Numeric) {
		return constant.scaledText().Value.Value
	}
	return constant.X.Value.Value
}

// Untyped returns a null that stands for a parameter while its type is inferred. Casting it sets inferred, if that is
// still Unknown.
func Untyped(inferred *Type) Value {
	v := Null(Unknown)
	v.Inferred = inferred
	return v
}

func (v Value) infer(t Type) {
	if v.Type == Unknown && v.Inferred != nil && *v.Inferred == Unknown {
		*v.Inferred = t.Plain()
	}
}

// KeyValue is Key for a value that is not null, of a type that is not IsKey.
func KeyValue(v value.Value, t Type) value.Value {
	if t.Is(Char) {
		return value.StringOf(unpad(v.Str()))
	}
	return value.BytesOf(appendKey(nil, v, t))
}

// CharWithKey returns the value of a type char(n) that has a given Key. It returns null if there is none.
func CharWithKey(key value.Value, t Type) value.Value {
	v, err := fitValue(key, t, false)
	if err != nil || unpad(key.Str()) != key.Str() {
		return value.NullValue()
	}
	return v
}
