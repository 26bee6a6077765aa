package sqlfunc

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file has forms of IN and ANY that look a row up, where the general ones compare it with each item. Only ad hoc
// queries use them, because the plans of views are stored.

// IsHashable reports whether In looks the values of an expression up in a set.
func IsHashable(e *scalar.Expr) bool {
	return slices.Contains([]vec.Kind{vec.Int, vec.Time, vec.String, vec.Bytes}, e.Type.Kind)
}

// AnyAsLookup returns the same as x = ANY (array), whose parts AsAnyEquality has returned. It is faster if the array is a
// parameter. x IsHashable.
func AnyAsLookup(original, x, array *scalar.Expr) *scalar.Expr {
	in := node(scalar.In, Bool.Column(), original.Text, x, array)
	in.N = scalar.ThreeValued
	in.Type.Nullable = true
	length := new(scalar.Builder).Call(scalar.Source{}, scalar.Builtin("len"), array)
	hasElements := If(IsNull(array), False(), Compare(">", length, integer(0).X))
	return If(hasElements, in, original)
}

// InRows is (a, b) IN ((1, 2), ...), given the Keys of the row and those of all items, one item after the other. The items
// read no column.
func InRows(row, items []*scalar.Expr) *scalar.Expr {
	return inRows.node(append(slices.Clip(row), packedKeys.node(items...))...)
}

var (
	packedKeys = helper("keys(any) bytea", withNulls(func(all list) (string, error) {
		var packed []byte
		for _, v := range all {
			key := value.AppendKey(nil, v)
			packed = binary.AppendUvarint(packed, uint64(len(key)))
			packed = append(packed, key...)
		}
		return string(packed), nil
	}))
	inRows = helper("in_rows(any) bool?", perCall(func(*scalar.Expr) kernel { return columns(new(rowSet).test) }).takingNulls())

	nullKey = value.AppendKeyNull(nil)
)

// rowSet holds the items of InRows. Each is a list of encoded keys.
type rowSet struct {
	packed         []byte
	complete       map[string]bool // the items without a null, concatenated
	all, withNulls [][][]byte
}

func isNullKey(key []byte) bool { return bytes.Equal(key, nullKey) }

// load reads the result of packedKeys, unless the set has it already.
func (s *rowSet) load(packed []byte, width int) {
	if bytes.Equal(packed, s.packed) {
		return
	}
	*s = rowSet{packed: bytes.Clone(packed), complete: map[string]bool{}}
	for rest := s.packed; len(rest) > 0; {
		item := make([][]byte, width)
		for i := range item {
			length, n := binary.Uvarint(rest)
			item[i] = rest[n:][:length]
			rest = rest[n:][length:]
		}
		s.all = append(s.all, item)
		if slices.ContainsFunc(item, isNullKey) {
			s.withNulls = append(s.withNulls, item)
		} else {
			s.complete[string(bytes.Join(item, nil))] = true
		}
	}
}

// test is the loop of inRows. A row that equals no item gives null if it differs from one only where either has a null.
func (s *rowSet) test(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
	if len(sel) == 0 {
		return
	}
	row := make([][]byte, len(args)-1)
	if items := args[len(row)]; !items.IsNull(int(sel[0])) { // otherwise an item has failed, and so has each row
		s.load(items.Str[sel[0]], len(row))
	}
	mayEqual := func(item [][]byte) bool {
		return slices.EqualFunc(row, item, func(a, b []byte) bool { return bytes.Equal(a, b) || isNullKey(a) || isNullKey(b) })
	}
	var whole []byte
	for _, r := range sel {
		whole = whole[:0]
		candidates := s.withNulls
		for i := range row {
			start := len(whole)
			whole = vec.AppendKey(whole, args[i], int(r))
			row[i] = whole[start:]
			if isNullKey(row[i]) {
				candidates = s.all
			}
		}
		out.Bool[r] = s.complete[string(whole)]
		c.Spend(len(candidates))
		if !out.Bool[r] && slices.ContainsFunc(candidates, mayEqual) {
			out.SetNull(int(r))
		}
	}
}
