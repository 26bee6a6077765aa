package gotype

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/shape"
)

// rewriteAs rewrites a stored value for the type of v, as a migration does. It returns the new shape and bytes.
func rewriteAs(t *testing.T, was *shape.Shape, stored []byte, v any, e Encoding, drop string) (*shape.Shape, []byte) {
	t.Helper()
	typ, _ := describe(t, v, e)
	was, found := shape.Drop(was, typ.Shape, drop)
	edit := shape.Compare(was, typ.Shape)
	if found != (drop != "") || edit.Has(shape.NeedsFunction) {
		t.Fatalf("field %q is found: %t; %s", drop, found, edit)
	}
	decoded, err := typ.Decode(was, stored)
	if err != nil {
		t.Fatal(err)
	}
	rewritten, err := typ.Encode(decoded)
	if restore := typ.RestoreRemoved(was); restore != nil && err == nil {
		rewritten, err = restore(stored, rewritten)
	}
	if err != nil {
		t.Fatal(err)
	}
	return edit.Kept, rewritten
}

func TestRemovedFieldSurvivesRewrites(t *testing.T) {
	type prunedTree struct {
		A    int
		Kids []*prunedTree
	}
	for name, c := range map[string]struct {
		whole, pruned, zeroed any
		path                  string
	}{
		"struct": {in[ab]{ab{1, 1<<31 - 1}}, in[a]{}, in[ab]{ab{1, 0}}, "f.B"},
		"null":   {in[*ab]{}, in[*a]{}, in[*ab]{}, "f.B"},
		"containers": {
			in[map[string][]*ab]{map[string][]*ab{"B": {{1, 2}, nil}, "b": {{3, 4}}}},
			in[map[string][]*a]{},
			in[map[string][]*ab]{map[string][]*ab{"B": {{1, 0}, nil}, "b": {{3, 0}}}},
			"f[][].B",
		},
		"recursive": {
			in[tree]{tree{1, 2, []*tree{{A: 3, B: 4}}}}, in[prunedTree]{}, in[tree]{tree{1, 0, []*tree{{A: 3}}}}, "f.B",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, e := range []Encoding{Row, Cell} {
				first, whole := describe(t, c.whole, e)
				kept, stored := rewriteAs(t, first.Shape, whole, c.pruned, e, "")
				kept, stored = rewriteAs(t, kept, stored, c.pruned, e, "")
				if edit := shape.Compare(kept, first.Shape); !edit.Has(shape.NeedsAccept) {
					t.Errorf("%s needs no decision", edit)
				}
				_, zeroed := describe(t, c.zeroed, e)
				for drop, want := range map[string][]byte{"": whole, c.path: zeroed} {
					last, got := rewriteAs(t, kept, stored, c.whole, e, drop)
					if string(got) != string(want) || contains(last, hasRemoved) {
						t.Errorf("encoding %d, dropping %q: got %q, want %q and no removed field", e, drop, got, want)
					}
				}
			}
		})
	}
}

func TestDroppedFields(t *testing.T) {
	for path, c := range map[string]struct{ was, is any }{
		"kids":  {tree{1, 2, []*tree{{A: 3}, nil}}, ba{2, 1}},
		"b":     {ab{1, 2}, ac{1, 0}},
		"f[].b": {in[[]ba]{[]ba{{2, 1}, {4, 3}}}, in[[]a]{[]a{{1}, {3}}}},
	} {
		for _, e := range []Encoding{Wire, Row, Cell} {
			was, stored := describe(t, c.was, e)
			_, want := describe(t, c.is, e)
			if _, got := rewriteAs(t, was.Shape, stored, c.is, e, path); string(got) != string(want) {
				t.Errorf("encoding %d, dropping %s: got %q, want %q", e, path, got, want)
			}
		}
	}
}
