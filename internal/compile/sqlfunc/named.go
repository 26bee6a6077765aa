package sqlfunc

import (
	"net/url"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file has the types that are known by a name alone: enums, and opaque types, whose values are carried as text.
// Their Kind holds all that there is to know, as in "enum:mood:,sad,happy," and "opaque:inet". A plan that has such a
// type therefore needs no catalog. Names and labels are escaped, so a Kind has no space, comma or bracket of theirs.

const (
	enumPrefix   = "enum:"
	opaquePrefix = "opaque:"
)

// Enum returns an enum whose labels sort in the given order.
func Enum(name string, labels []string) Type {
	var kind strings.Builder
	kind.WriteString(enumPrefix + url.QueryEscape(name) + ":,")
	for _, label := range labels {
		kind.WriteString(url.QueryEscape(label) + ",")
	}
	return Type{Kind: Kind(kind.String())}
}

// Opaque returns a type whose values are carried as their text. They can be cast to text, but not compared.
func Opaque(name string) Type { return Type{Kind: Kind(opaquePrefix + url.QueryEscape(name))} }

// IsEnum reports whether t is an enum.
func (t Type) IsEnum() bool { return !t.Array && strings.HasPrefix(string(t.Kind), enumPrefix) }

// IsOpaque reports whether t is carried as its text.
func (t Type) IsOpaque() bool { return !t.Array && strings.HasPrefix(string(t.Kind), opaquePrefix) }

func (t Type) isNamed() bool { return t.Elem().IsEnum() || t.Elem().IsOpaque() }

func unescape(s string) string {
	s, _ = url.QueryUnescape(s) // QueryEscape has written it
	return s
}

// Labels returns those of an enum, in their order.
func (t Type) Labels() (all []string) {
	parts := strings.Split(string(t.Kind), ",")
	for i := 1; i < len(parts)-1; i++ {
		all = append(all, unescape(parts[i]))
	}
	return all
}

// position returns the index of a label of an enum, or -1.
func (t Type) position(label string) int {
	want := url.QueryEscape(label)
	_, rest, _ := strings.Cut(string(t.Kind), ",")
	for i := 0; rest != ""; i++ {
		var have string
		have, rest, _ = strings.Cut(rest, ",")
		if have == want {
			return i
		}
	}
	return -1
}

func parseLabel(s string, t Type) (value.Value, error) {
	if t.position(s) < 0 {
		return value.Value{}, pgerror.Errorf(pgerror.InvalidTextRepresentation,
			"%.60q is not a label of the enum %s; if it is a new one, add it to CREATE TYPE", s, t)
	}
	return value.StringOf(s), nil
}

var inet = Opaque("inet")

// inetText is the cast of an inet to text. Unlike the type's own text, it has the netmask of a single host too.
func inetText(s string) string {
	switch {
	case strings.Contains(s, "/"):
		return s
	case strings.Contains(s, ":"):
		return s + "/128"
	}
	return s + "/32"
}

func init() {
	enumFunction("enum_range", func(t Type, labels list) Value { return Constant(t.ArrayOf(), value.ListOf(labels)) })
	enumFunction("enum_first", func(t Type, labels list) Value { return Constant(t, labels[0]) })
	enumFunction("enum_last", func(t Type, labels list) Value { return Constant(t, labels[len(labels)-1]) })
}

// enumFunction defines a function that depends only on the type of its argument.
func enumFunction(name string, result func(t Type, labels list) Value) {
	rewrite(name+"(anyenum) any", func(args []Value) (Value, error) {
		t := args[0].Type
		var labels list
		for _, label := range t.Labels() {
			labels = append(labels, value.StringOf(label))
		}
		if labels == nil {
			return Value{}, mistake(pgerror.ObjectNotInPrerequisiteState, "write NULL::name, with the name of an enum",
				"%s needs an enum that has labels", name)
		}
		return result(t, labels), nil
	})
}
