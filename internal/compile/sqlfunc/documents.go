package sqlfunc

import (
	"crypto/sha256"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file has what the planner needs to keep a large value out of the rows that are made of its elements.

var surrogate = helper("surrogate(any) bytea", pure1(func(v value.Value) value.Value {
	key := value.AppendKey(nil, v)
	if len(key) < sha256.Size {
		return value.BytesOf(key)
	}
	sum := sha256.Sum256(key)
	return value.BytesOf(sum[:])
}))

// Surrogate returns at most 32 bytes that can replace x in a key: they are equal where x is, and null where it is.
// States store them, so they must never change.
func Surrogate(x *scalar.Expr) *scalar.Expr { return surrogate.node(x) }

// IsSurrogate reports whether e is a result of Surrogate.
func IsSurrogate(e *scalar.Expr) bool { return e.Func == surrogate.scalar }

// Extracts reports whether the node itself returns a part of a document or of an array.
func Extracts(e *scalar.Expr) bool {
	f := byFunc[e.Func]
	if f == nil {
		return e.Op == scalar.Member
	}
	return f == elementAt || f.name == "->" || f.name == "#>" || RemovesPart(e)
}

// RemovesPart reports whether the node itself returns its first operand, a document, without some members or elements.
func RemovesPart(e *scalar.Expr) bool {
	f := byFunc[e.Func]
	return f != nil && f.name == "-" && f.result == JSONB
}

// Shortens reports whether the result of the node itself is usually far shorter than a large operand.
func Shortens(e *scalar.Expr) bool {
	short := []string{surrogate.name, aggregateRows.name, "jsonb_typeof", "json_typeof", "md5", "left", "right", "split_part"}
	return Extracts(e) || byFunc[e.Func] != nil && slices.Contains(short, byFunc[e.Func].name)
}

// HasFixedLength reports whether the query spells out each element of a list.
func HasFixedLength(e *scalar.Expr) bool {
	return e.Op == scalar.List || e.Func == arrayOf.scalar || len(e.Columns()) == 0
}
