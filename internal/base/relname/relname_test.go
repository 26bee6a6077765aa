package relname

import (
	"strings"
	"testing"
)

func TestStateNames(t *testing.T) {
	for want, n := range map[string]Name{
		"orders":             {"", "orders"},
		"Order Items":        {Public, "Order Items"},
		"sales.Order Items":  {"sales", "Order Items"},
		"public._migrations": {Public, "_migrations"},
		`"_cache"._rows`:     {"_cache", "_rows"},
		`s."a, b"`:           {"s", "a, b"},
		`"a.b"`:              {Public, "a.b"},
		`"a.b"."say ""hi"""`: {"a.b", `say "hi"`},
	} {
		if got := n.String(); got != want {
			t.Errorf("%#v is %s, want %s", n, got, want)
		}
	}
}

func TestEveryNameIsReadBack(t *testing.T) {
	parts := []string{"a", "A", Public, "_", "_a", ".", "..", "a.b", `"`, `"a"`, `a".b`, " ", "a/b", "%2F", "/", "é\n"}
	escaped := map[string]Name{}
	for _, schema := range parts {
		for _, name := range parts {
			n := Name{schema, name}
			for _, text := range []string{n.String(), n.SQL()} {
				if got, ok := Parse(text); !ok || got != n {
					t.Errorf("%s is read as %#v, want %#v", text, got, n)
				}
			}
			file := Escape(n.String())
			if other, taken := escaped[file]; taken || strings.ContainsAny(file, "/\n\" ") || strings.ContainsAny(file[:1], "._") {
				t.Errorf("%#v is escaped as %q (other name: %#v)", n, file, other)
			}
			escaped[file] = n
		}
	}
	for _, text := range []string{"", "a.", ".a", "a.b.c", `""`} {
		if n, ok := Parse(text); ok {
			t.Errorf("%q is read as %#v", text, n)
		}
	}
}
