package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file has the functions on the types of PostgreSQL's system catalog.

func init() {
	subscripts := func(param string, first int64) {
		addSet(helper("generate_subscripts("+param+",int4) int4[]!", fn2(func(a list, dimension int64) (list, error) {
			if dimension != 1 {
				return nil, nil
			}
			return intSeries(first, first+int64(len(a))-1, 1)
		})))
	}
	subscripts("any[]", 1)
	subscripts(sqltype.Int2Vector.Encode(), 0)
	subscripts(sqltype.OIDVector.Encode(), 0)

	s := addSet(helper("_pg_expandarray(int8[]) "+sqltype.Numbered.ArrayOf().Encode(), pure1(func(a list) (rows list) {
		for i, x := range a {
			if !x.IsNull() {
				rows = append(rows, value.IntOf(int64(i+1)<<32|int64(uint32(x.Int()))))
			}
		}
		return rows
	})))
	s.system, s.names = true, []string{"x", "n"}
	s.columns = func(row Value) []Value { return []Value{Field(row, "x"), Field(row, "n")} }
}

var (
	lowerHalf = helper("x(int8) int8", pure1(func(row int64) int64 { return int64(uint32(row)) }))
	upperHalf = helper("n(int8) int4", pure1(func(row int64) int64 { return row >> 32 }))
)

// Field returns a field of a Numbered. It is a bad Value for any other type or name.
func Field(row Value, name string) Value {
	f := map[string]*function{"x": lowerHalf, "n": upperHalf}[name]
	if f == nil || row.Type != sqltype.Numbered {
		return Value{}
	}
	return Value{X: f.node(row.X), Type: f.result}
}

// IsSystemSet reports whether a set-returning function exists only for the queries of a session.
func IsSystemSet(name string) bool { return setFunctions[name] != nil && setFunctions[name].system }

// appendVector writes an Int2Vector or an OIDVector.
func appendVector(dst []byte, v value.Value) []byte {
	for i, e := range v.List() {
		if i > 0 {
			dst = append(dst, ' ')
		}
		dst = append(dst, e.String()...)
	}
	return dst
}

var padded = helper("pad(any[],any[]) any[]?", withNulls(func(args list) (list, error) {
	own, other := elements(args[0]), elements(args[1])
	return slices.Concat(own, make(list, max(len(other)-len(own), 0))), nil
}))

// Beside pads a list with nulls until it is as long as the set.
func (s *Set) Beside(list *scalar.Expr) *scalar.Expr {
	return padded.call("", list.Type.Type, []*scalar.Expr{list, s.List})
}

// At returns the element at a position from 1, or null if there is none.
func (s *Set) At(position *scalar.Expr) *scalar.Expr {
	return elementAt.call("", vec.Type{Kind: s.List.Type.Elem}, []*scalar.Expr{s.List, position})
}

// Closure returns a call of a Go function that belongs to one query, such as one that reads a session's settings. It is
// also called with nulls, and never while the query is planned. A plan with it cannot be stored.
func Closure(name string, result Type, args []Value, f func(args []value.Value) (value.Value, error)) Value {
	return closure(scalar.Definition{Name: name, Loop: withNulls(f).loop}, result, args)
}

// VolatileClosure is Closure for a function that has an effect, or whose result differs from call to call.
func VolatileClosure(name string, result Type, args []Value, f func(args []value.Value) (value.Value, error)) Value {
	return closure(scalar.Definition{Name: name, Loop: withNulls(f).loop, Volatile: true}, result, args)
}

func closure(d scalar.Definition, result Type, args []Value) Value {
	d.ID = d.Name
	d.TakesNulls = true
	d.Size = unbounded
	var texts []string
	for _, a := range args {
		texts = append(texts, a.X.Text)
	}
	if len(args) == 0 { // a node without operands would pass for a constant
		args = []Value{integer(0)}
	}
	e := node(scalar.Apply, result.Column(), d.Name+"("+strings.Join(texts, ", ")+")", exprs(args)...)
	e.Type = types.Type{Type: result.Column(), Nullable: true}
	e.Func = scalar.Unlisted(d)
	return Value{X: e, Type: result}
}

// StampIn returns the time that a date or a timestamp holds.
func StampIn(v value.Value) pgtext.Stamp { return stampOf(v.Instant()) }

// StampValue is the inverse of StampIn.
func StampValue(s pgtext.Stamp) (value.Value, error) { return stampValue(s) }

// IntervalIn returns the interval that a value holds.
func IntervalIn(v value.Value) pgtext.Interval { return decodeInterval(v.Str()) }
