package sqlfunc

import (
	"bytes"
	"strings"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// collationKey returns the sort key of a value, or of each element of an array. Its parameter has the collation and the
// type. Its name has the version, so a build with other keys cannot run a stored plan that has these.
var collationKey = helper("collation_key_v"+collation.Version+"(any) bytea", perCall(func(call *scalar.Expr) kernel {
	order, t := collationOfKey(call)
	c := collation.New(order)
	var key []byte
	appendText := func(dst []byte, s string) []byte { return value.AppendKeyString(dst, string(c.AppendKey(nil, s))) }
	return normalizing(func(s string) (value.Value, error) {
		switch t {
		case JSONB:
			key = appendDocumentKey(key[:0], s, appendText)
		case Char:
			key = c.AppendKey(key[:0], unpad(s))
		default:
			key = c.AppendKey(key[:0], s)
		}
		return value.BytesOf(bytes.Clone(key)), nil
	})
}))

func init() {
	const perByte, perText = 8, 64
	collationKey.size = func(_ *scalar.Expr, args float64) float64 { return perByte*args + perText }

	localized["width_bucket(any,any[])"] = func(l Locale, args []Value) (Value, error) {
		order := l.OrderOf(args[0].Type, "")
		if order == "" {
			return Value{}, nil
		}
		return Call("width_bucket", sortKeys(args[0], order), sortKeys(args[1], order))
	}
}

// OrderKey is Key for a sort, which follows the value's collation.
func (l Locale) OrderKey(v Value) *scalar.Expr { return Key(l.collated(v)) }

// CollatedKey turns the Key of a text or a char into its OrderKey under a result of Locale.OrderOf.
func CollatedKey(key *scalar.Expr, order string) *scalar.Expr {
	if order == "" {
		return key
	}
	return sortKeys(Value{X: key, Type: Text}, order).X
}

// CollatedKeyValue returns a function that computes CollatedKey for one value. It is safe for concurrent use.
func CollatedKeyValue(order string) func(key value.Value) value.Value {
	c := collation.New(order)
	return func(key value.Value) value.Value { return value.BytesOf(c.AppendKey(nil, key.Str())) }
}

// keyInOrder is Key for a value that has an order.
func (v Value) keyInOrder() *scalar.Expr {
	order := v.order
	v.order = ""
	if v.normal != nil {
		v = v.normalized()
	}
	if v.Type.Array || v.Type == JSONB {
		return Key(sortKeys(v, order))
	}
	return CollatedKey(Key(v), order)
}

func sortKeys(v Value, order string) Value {
	t := Bytea
	t.Array = v.Type.Array
	return Value{X: collationKey.typed(order+" "+v.Type.Elem().Plain().Encode(), t, v.X), Type: t}
}

// AsOrderedText takes apart the argument that min or max has for a text. order is empty, and text is the argument
// itself, unless the text has a linguistic collation.
func AsOrderedText(argument *scalar.Expr) (text *scalar.Expr, order string) {
	for e := range argument.Nodes() {
		if e.Func != collationKey.scalar {
			continue
		}
		v := Value{X: e.Args[0], Type: Text}
		v.order, _ = collationOfKey(e)
		if entry := extremeEntry(v, v.X); entry.Equal(argument) {
			return v.X, v.order
		}
	}
	return argument, ""
}

// collationOfKey decodes the parameter of a call of collationKey.
func collationOfKey(call *scalar.Expr) (order string, t Type) {
	order, encoded, _ := strings.Cut(call.Name, " ")
	return order, sqltype.MustDecode(encoded)
}
