package vecop

import (
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

// appendKeyAs appends row i of a column for a key column of type as, so that equal numbers have equal keys.
func appendKeyAs(dst []byte, c *vec.Column, i int, as vec.Type) []byte {
	if c.Type == as && !isUntyped(as) {
		return vec.AppendKey(dst, c, i)
	}
	return appendNumberKey(dst, c.Value(i), as)
}

// matchedKey returns the key columns that the rows sent to an operator are matched with.
func matchedKey(op rel.Operator) []types.Field {
	if l, ok := op.(*rel.StateLookup); ok {
		return l.LookupKey()
	}
	return op.Base().Key
}

// appendNumberKey appends a value for a key column of type as, so that equal numbers have equal keys.
func appendNumberKey(dst []byte, v value.Value, as vec.Type) []byte {
	switch {
	case as.Kind == vec.Float:
		if n := value.Canonical(v); n.Kind() == value.Int {
			if f := value.FloatOf(float64(n.Int())); value.Compare(n, f) == 0 {
				v = f
			}
		}
	case as.Kind == vec.Decimal:
		if n := value.Canonical(v); n.Kind() == value.Int {
			v = value.DecimalOf(decimal.FromInt(n.Int()))
		} else if n.IsInteger() {
			v = value.DecimalOf(n.Decimal())
		}
	case as.Kind == vec.Int, isUntyped(as):
		return value.AppendUntypedKey(dst, v)
	}
	return value.AppendKey(dst, v)
}

// isUntyped reports whether one number can occur as several kinds in values of type t.
func isUntyped(t vec.Type) bool { return t.Kind == vec.Any || t.Elem == vec.Any }

// keyColumnType returns the type of column n of a key. If the operator declares none, it is that of the column c
// itself.
func keyColumnType(key []types.Field, n int, c *vec.Column) vec.Type {
	if n < len(key) {
		return key[n].Type.Type
	}
	return c.Type
}
