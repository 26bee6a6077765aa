// Package shape describes how a Go type is stored, and what an edit of the type means for the stored values.
//
// A shape is the tree of a type's fields and kinds, under the names and options that its encoding uses. It has no names
// of types or packages. Package gotype derives shapes from types, and converts values from one shape to another.
package shape

import (
	"fmt"
	"slices"
	"strings"
)

// Kind is the kind of a Shape. Stores have these texts, so they must not change.
type Kind string

// The kinds without parts.
const (
	Bool     Kind = "bool"
	Int      Kind = "int"   // of Size bits
	Uint     Kind = "uint"  // of Size bits
	Float    Kind = "float" // of Size bits
	String   Kind = "string"
	Bytes    Kind = "bytes"
	Blob     Kind = "blob" // an array of Size bytes
	Time     Kind = "time"
	Decimal  Kind = "decimal"
	Protobuf Kind = "protobuf"
	Opaque   Kind = "opaque" // a type with its own marshaler, or an aggregate; Format says which
	// Recursive stands for the enclosing shape that is Size levels up.
	Recursive Kind = "recursive"
)

// The kinds with parts.
const (
	Struct   Kind = "struct"   // its Fields are stored by position
	Object   Kind = "object"   // a struct within JSON, whose Fields are stored by name
	JSON     Kind = "json"     // a column with the JSON text of Elem
	Quoted   Kind = "quoted"   // Elem within a JSON string, as the option "string" writes it
	Nullable Kind = "nullable" // Elem or null
	Boxed    Kind = "boxed"    // a list of one Elem, or null: a pointer to a value that can itself be null
	Slice    Kind = "slice"
	Array    Kind = "array" // of Size elements
	Map      Kind = "map"
)

// Shape describes a stored type or a part of one. It is immutable.
type Shape struct {
	Kind   Kind    `json:"kind"`
	Size   int     `json:"size,omitempty"`
	Format string  `json:"format,omitempty"`
	Key    *Shape  `json:"key,omitempty"`
	Elem   *Shape  `json:"elem,omitempty"`
	Fields []Field `json:"fields,omitempty"`
	// Methods is set for a type within JSON that has a marshaler and an unmarshaler. It names the method that writes an
	// Opaque, or is UnusedMethods. Releases up to 8657f48b did not record it, and took all such types for opaque.
	Methods string `json:"methods,omitempty"`
	// OneWay is set for an Object, Slice, Array or Map within JSON. Releases up to 8657f48b did not record it.
	OneWay OneWay `json:"one_way,omitempty"`
	// Removed names the former fields of an Object, of which stored rows may still have values.
	Removed []string `json:"removed,omitempty"`
	// Dropped names the fields, present or former, whose values a migration is about to delete. See Drop.
	Dropped []string `json:"-"`
	// Messages has the message of a Protobuf, followed by those that it contains.
	Messages []Message `json:"messages,omitempty"`
}

// Field is a field of a Struct or an Object.
type Field struct {
	Name string `json:"name"`
	// Embedded says that Name is only the name of the field's type.
	Embedded bool `json:"embedded,omitempty"`
	// Omit has the options, such as omitempty, by which JSON leaves out the field.
	Omit string `json:"omit,omitempty"`
	Shape
}

// String describes a shape in the notation of Go, without the fields of its structs.
func (s *Shape) String() string {
	switch s.Kind {
	case Int, Uint, Float:
		return fmt.Sprint(s.Kind, s.Size)
	case Bytes:
		return "[]byte"
	case Blob:
		return fmt.Sprintf("[%d]byte", s.Size)
	case Opaque:
		return s.Format
	case Object:
		return string(Struct)
	case JSON:
		return s.Elem.String()
	case Quoted:
		return "quoted " + s.Elem.String()
	case Nullable, Boxed:
		return "*" + s.Elem.String()
	case Slice:
		return "[]" + s.Elem.String()
	case Array:
		return fmt.Sprintf("[%d]%s", s.Size, s.Elem)
	case Map:
		return fmt.Sprintf("map[%s]%s", s.Key, s.Elem)
	default:
		return string(s.Kind)
	}
}

func (s *Shape) clone() *Shape {
	if s == nil {
		return nil
	}
	c := *s
	c.Key = s.Key.clone()
	c.Elem = s.Elem.clone()
	c.Removed = slices.Clone(s.Removed)
	c.Fields = slices.Clone(s.Fields)
	for i := range c.Fields {
		c.Fields[i].Shape = *c.Fields[i].clone()
	}
	return &c
}

// forgetRemoved clears Removed in s and in all its parts.
func (s *Shape) forgetRemoved() {
	if s == nil {
		return
	}
	s.Removed = nil
	s.Elem.forgetRemoved()
	for i := range s.Fields {
		s.Fields[i].forgetRemoved()
	}
}

// Node is a shape together with those that enclose it. Its kind is never Recursive.
type Node struct {
	*Shape
	outer *Node
}

// Root returns the node of a whole shape.
func Root(s *Shape) *Node { return &Node{Shape: s} }

// Enter returns the node of one of n's parts.
func (n *Node) Enter(part *Shape) *Node {
	if part.Kind != Recursive {
		return &Node{Shape: part, outer: n}
	}
	for level := 1; level < part.Size && n.outer != nil; level++ {
		n = n.outer
	}
	return n
}

// Element returns the node of Elem.
func (n *Node) Element() *Node { return n.Enter(n.Elem) }

// Field returns the node of a field.
func (n *Node) Field(i int) *Node { return n.Enter(&n.Fields[i].Shape) }

// Origins returns, for each field of is, the index of the field of was that has its values, or -1. Fields are matched by
// name. In a Struct whose fields are neither moved nor changed in number, the other fields count as renamed. A
// dropped field is the origin of none.
func Origins(was, is *Shape) []int {
	origins := make([]int, len(is.Fields))
	inPlace := is.Kind == Struct && len(was.Fields) == len(is.Fields)
	for i, f := range is.Fields {
		origins[i] = slices.IndexFunc(was.Fields, func(old Field) bool { return old.Name == f.Name })
		inPlace = inPlace && (origins[i] < 0 || origins[i] == i)
	}
	for i, f := range is.Fields {
		for j, old := range was.Fields {
			// Package encoding/json ignores case.
			matches := inPlace && i == j || is.Kind == Object && strings.EqualFold(old.Name, f.Name)
			if matches && origins[i] < 0 && !slices.Contains(origins, j) && !slices.Contains(was.Dropped, old.Name) {
				origins[i] = j
			}
		}
	}
	return origins
}
