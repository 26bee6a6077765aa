package protostore

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/shape"
)

func TestEditsOfASchema(t *testing.T) {
	of := func(fields string) *shape.Shape {
		return shapeOf(compile(t, `syntax = "proto3"; message M { M next = 1; map<string, N> n = 2; } message N {`+fields+`}`))
	}
	const decisions = shape.NeedsAccept | shape.NeedsFunction
	for _, c := range []struct {
		versions, change string // the versions that follow the first are separated by |
		needs            shape.Effect
	}{
		{"int32 b = 2; int32 a = 1;", "", 0},
		{"int32 a = 1; int32 b = 2; M c = 3;", "field n.value.c is added", 0},
		{"int32 a = 1;", "b is removed", 0},
		{"int32 a = 1; | int32 a = 1;", "", 0},
		{"int64 a = 1; int32 b = 2;", "a was int32 and is int64", 0},
		{"int32 a = 1; oneof o { int32 b = 2; int32 c = 3; }", "c is added", 0},
		{"int32 a = 1; int32 c = 2;", "c takes the place of b", shape.NeedsAccept},
		{"int32 a = 1; int32 c = 3;", "b is removed", shape.NeedsAccept},
		{
			"int32 a = 1; O o = 3; message O {} | O o = 3; message O { int32 a = 1; }",
			"o.a is added", shape.NeedsAccept,
		},
		{"int32 a = 2; int32 b = 1;", "a had the number 1 and has 2", shape.NeedsFunction},
		{"sint32 a = 1; int32 b = 2;", "a was int32 and is sint32", shape.NeedsFunction},
		{"repeated int32 a = 1; int32 b = 2;", "is repeated int32", shape.NeedsFunction},
		{"oneof o { int32 a = 1; int32 b = 2; }", "shares a oneof with a", shape.NeedsFunction},
		{"int32 a = 1; | int32 a = 1; int32 b = 2;", "b is added again", shape.NeedsAccept},
		{"int32 a = 1; | int32 a = 1; string b = 2;", "b was int32 and is string", decisions},
		{"int32 a = 1; | int64 a = 1; | int64 a = 1; int32 c = 2;", "removed field b", shape.NeedsFunction},
	} {
		edit := &shape.Edit{Kept: of("int32 a = 1; int32 b = 2;")}
		for fields := range strings.SplitSeq(c.versions, "|") {
			edit = shape.Compare(edit.Kept, of(fields))
		}
		text := edit.String()
		if edit.Effects&decisions != c.needs || !strings.Contains(text, c.change) || c.change == "" && text != "" {
			t.Errorf("%s: got %q with the effects %b, want %q with %b", c.versions, text, edit.Effects, c.change, c.needs)
		}
	}
}
