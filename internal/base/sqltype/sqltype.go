// Package sqltype declares SQL's types, for the compiler, the plan and the connectors. Package sqlfunc has their
// representations, casts and functions.
package sqltype

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// Kind is PostgreSQL's internal name of a type, such as "int4", or else KindEnum or KindOpaque.
type Kind string

// Type is a SQL type with its modifiers. Types can be compared with ==.
type Type struct {
	Kind  Kind
	Array bool // it is an array of Kind
	// Precision is the limit that was declared: the digits of a numeric, the length of a varchar, a char or a bit, or 6
	// for a time or a timestamp with a Scale. It is 0 if there is none.
	Precision int
	// Scale is the number of digits after the point. A numeric has one even if none was declared, or else Varying.
	Scale int

	definition *definition // set only for an enum or an opaque type
}

// Varying is the Scale of a numeric whose values can have different scales.
const Varying = -1

// The types without modifiers.
var (
	Unknown     = Type{Kind: "unknown"} // the type of a string literal or NULL, until its context gives it one
	Bool        = Type{Kind: "bool"}
	Int2        = Type{Kind: "int2"}
	Int4        = Type{Kind: "int4"}
	Int8        = Type{Kind: "int8"}
	Float4      = Type{Kind: "float4"}
	Float8      = Type{Kind: "float8"}
	Numeric     = Type{Kind: "numeric", Scale: Varying}
	Text        = Type{Kind: "text"}
	Bytea       = Type{Kind: "bytea"}
	UUID        = Type{Kind: "uuid"}
	Date        = Type{Kind: "date"}
	Timestamp   = Type{Kind: "timestamp"}
	Timestamptz = Type{Kind: "timestamptz"}
	Interval    = Type{Kind: "interval"}
	JSONB       = Type{Kind: "jsonb"}
	JSON        = Type{Kind: "json"}
	Char        = Type{Kind: "bpchar"}
	Time        = Type{Kind: "time"}

	// These occur only in the signatures of functions.
	Scaled  = Type{Kind: "scaled"} // a numeric that a kernel reads or writes as text, with its trailing zeros
	Any     = Type{Kind: "any"}    // the same type wherever it occurs in the signature
	AnyEnum = Type{Kind: "anyenum"}
)

// kindInfo describes a Kind. Within a category, a type converts implicitly to those of a higher rank.
type kindInfo struct {
	title     string // the type's name in messages
	column    vec.Kind
	category  string
	rank      int
	preferred bool // overload resolution favours it within its category
	bits      int  // the width of an integer or a float
	system    bool // see Type.IsSystem
	reference bool // see Type.IsReference
}

var kinds = map[Kind]kindInfo{
	"unknown":     {title: "unknown", column: vec.String},
	"bool":        {title: "boolean", column: vec.Bool, category: "bool", preferred: true},
	"int2":        {title: "smallint", column: vec.Int, category: "number", rank: 1, bits: 16},
	"int4":        {title: "integer", column: vec.Int, category: "number", rank: 2, bits: 32},
	"int8":        {title: "bigint", column: vec.Int, category: "number", rank: 3, bits: 64},
	"numeric":     {title: "numeric", column: vec.Decimal, category: "number", rank: 4},
	"float4":      {title: "real", column: vec.Float, category: "number", rank: 5, bits: 32},
	"float8":      {title: "double precision", column: vec.Float, category: "number", rank: 6, bits: 64, preferred: true},
	"text":        {title: "text", column: vec.String, category: "text", preferred: true},
	"bytea":       {title: "bytea", column: vec.Bytes, category: "bytea"},
	"uuid":        {title: "uuid", column: vec.String, category: "uuid"},
	"date":        {title: "date", column: vec.Time, category: "time", rank: 1},
	"timestamp":   {title: "timestamp", column: vec.Time, category: "time", rank: 2},
	"timestamptz": {title: "timestamptz", column: vec.Time, category: "time", rank: 3, preferred: true},
	"interval":    {title: "interval", column: vec.String, category: "interval", preferred: true},
	"jsonb":       {title: "jsonb", column: vec.String, category: "json", preferred: true},
	"json":        {title: "json", column: vec.String, category: "json"},
	"bpchar":      {title: "bpchar", column: vec.String, category: "text"},
	"time":        {title: "time", column: vec.String, category: "time of day"},
	"anyenum":     {title: "enum", category: "enum"},
	"scaled":      {title: "numeric", column: vec.String},
	"any":         {title: "any", category: "any"},
}

// Named returns the type with one of PostgreSQL's internal names.
func Named(name string) (Type, bool) {
	t := Type{Kind: Kind(name)}
	_, known := kinds[t.Kind]
	return t.Plain(), known && !t.IsSystem() && t != Unknown && t != Scaled && t != Any && t != AnyEnum
}

func (t Type) info() kindInfo {
	switch {
	case t.BaseName() == citextName:
		return kindInfo{column: vec.String, category: "text", rank: -2}
	case t.BaseName() == hstoreName:
		return kindInfo{column: vec.String, category: hstoreName}
	case t.isNamed():
		return kindInfo{column: vec.String, category: t.definition.encoded}
	}
	return kinds[t.Kind]
}

// Category is the same for the types among which overload resolution may choose.
func (t Type) Category() string {
	if t.Array {
		return "array"
	}
	return t.info().category
}

// IsPreferred reports whether overload resolution favours t within its category.
func (t Type) IsPreferred() bool { return t.info().preferred }

// Bits returns the width of an integer or a float.
func (t Type) Bits() int { return t.info().bits }

// IsNumber reports whether t is an integer, a float or a numeric.
func (t Type) IsNumber() bool { return t.Category() == "number" }

// IsInt reports whether t is an integer.
func (t Type) IsInt() bool { return t.Column().Kind == vec.Int }

// IsFloat reports whether t is real or double precision.
func (t Type) IsFloat() bool { return t.Column().Kind == vec.Float }

// IsTime reports whether t is a date or a timestamp.
func (t Type) IsTime() bool { return t.Column().Kind == vec.Time }

// IsString reports whether t is a text, a varchar or a char.
func (t Type) IsString() bool { return t.Is(Text) || t.Is(Char) }

// IsDocument reports whether t is json or jsonb.
func (t Type) IsDocument() bool { return t == JSON || t == JSONB }

// Is reports whether two types are the same but for their modifiers.
func (t Type) Is(u Type) bool {
	return t.Kind == u.Kind && t.Array == u.Array && t.definition == u.definition
}

// Plain returns the type without modifiers.
func (t Type) Plain() Type {
	t.Precision, t.Scale = 0, 0
	if t.Kind == Numeric.Kind {
		t.Scale = Varying
	}
	return t
}

// Elem returns the type of an array's elements.
func (t Type) Elem() Type {
	switch t {
	case Int2Vector:
		return Int2
	case OIDVector:
		return OID
	}
	t.Array = false
	return t
}

// ArrayOf returns the type of arrays of t.
func (t Type) ArrayOf() Type {
	t.Array = true
	return t
}

// Column returns the type of the column that holds values of t.
func (t Type) Column() vec.Type {
	if t.Array {
		return vec.ListOf(t.info().column)
	}
	return vec.Type{Kind: t.info().column}
}

// Decoded returns the type that a source's decoder should produce for sqlfunc.Input.
func (t Type) Decoded() vec.Type {
	if t.Array || t.IsDocument() {
		return vec.Type{Kind: vec.Any}
	}
	return t.Column()
}

// IsKey reports whether comparing the stored representations of values gives SQL's equality and order.
func (t Type) IsKey() bool {
	return !t.Array && t != Interval && !t.IsDocument() && t != Scaled && !t.Is(Char) && !t.IsEnum()
}

// IsEqualityKey reports whether values are equal in SQL exactly if their stored representations are equal.
func (t Type) IsEqualityKey() bool { return t.IsKey() || t.IsEnum() || t.Is(Char) && t.Precision > 0 }

// OfColumn returns the SQL type of a column of a YAML or Go pipeline.
func OfColumn(t vec.Type) Type {
	all := []Type{Bool, Int8, Float8, Numeric, Text, Bytea, Timestamptz}
	i := slices.IndexFunc(all, func(u Type) bool { return u.Column() == t || u.ArrayOf().Column() == t })
	if i < 0 {
		return JSONB
	}
	u := all[i]
	u.Array = t.Kind == vec.List
	return u
}

func (t Type) String() string {
	switch {
	case t.Array:
		return t.Elem().String() + "[]"
	case t.isNamed() && t.Precision > 0:
		return fmt.Sprintf("%s(%d)", t.Name(), t.Precision)
	case t.isNamed():
		return t.Name()
	case t.Precision == 0:
		return t.info().title
	case t.Is(Numeric):
		return fmt.Sprintf("numeric(%d,%d)", t.Precision, t.Scale)
	case t.Is(Char):
		return fmt.Sprintf("char(%d)", t.Precision)
	case t.Is(Text):
		return fmt.Sprintf("varchar(%d)", t.Precision)
	}
	return fmt.Sprintf("%s(%d)", t.Kind, t.Scale)
}

// Widens reports whether a type converts implicitly to another.
func Widens(from, to Type) bool {
	a, b := from.info(), to.info()
	if a.category == JSON.Category() {
		return from.Is(to)
	}
	return from == Unknown || from.Array == to.Array && a.category == b.category && a.rank <= b.rank
}
