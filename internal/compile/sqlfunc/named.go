package sqlfunc

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file has the functions on enums and opaque types.

func parseLabel(s string, t Type) (value.Value, error) {
	if t.Position(s) < 0 {
		return value.Value{}, pgerror.Errorf(pgerror.InvalidTextRepresentation,
			"%.60q is not a label of the enum %s; if it is a new one, add it to CREATE TYPE", s, t)
	}
	return value.StringOf(s), nil
}

var inet = sqltype.Opaque("inet")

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
