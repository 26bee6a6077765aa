package secret

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestMaskAddresses(t *testing.T) {
	for in, want := range map[string]string{
		"postgres://app:p@ss/w@db:5432/x":      "postgres://app:******@db:5432/x",
		"postgres://app:two words@db/x":        "postgres://app:*********@db/x",
		"postgres://app:${PW}@db/x":            "postgres://app:${PW}@db/x",
		"postgres://app:${PW:-abc}@db/x":       "postgres://app:${PW:-****@db/x",
		"host=db password=abc user=app":        "host=db password=*** user=app",
		"host=db password = 'a b' user=app":    "host=db password = ***** user=app",
		`{url: "https://h:8/T0/x?k=v", a: 1}`:  `{url: "https://h:8/****?***", a: 1}`,
		"{dir: s3://b/p?sig=abc}":              "{dir: s3://b/p?*******}",
		"X-Thing: Bearer abc.def":              "X-Thing: Bearer *******",
		`filter: token == "a" && password > 1`: `filter: token == "a" && password > 1`,
	} {
		if got := MaskAddresses(in); got != want {
			t.Errorf("%s:\n got %s\nwant %s", in, got, want)
		}
	}
}

func TestRemoveFindsEscapedForms(t *testing.T) {
	got := Remove(`/a b/c, %2Fa+b%2Fc, \/a b\/c, x&amp;y`, []string{"", "x&y", "/a b/c"})
	if want := "***, ***, ***, ***"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEscapeUserinfo(t *testing.T) {
	for in, want := range map[string]string{
		"postgres://app:p@ss@db/x":          "postgres://app:p%40ss@db/x",
		"postgres://me@corp:pw@db/x":        "postgres://me%40corp:pw@db/x",
		"postgres://db:5432/x?user=me@corp": "postgres://db:5432/x?user=me@corp",
		"host=db password=a://b@c@d":        "host=db password=a://b@c@d",
		"postgres://app:12/tail@db/x":       "",
		"postgres://app:a@b/tail@db/x":      "",
		"postgres://app:a@b?tail@db/x":      "",
		"redis://:a@b#tail@db":              "",
	} {
		got, err := EscapeUserinfo(in)
		if got != want || errors.Is(err, ErrAmbiguousURL) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", in, got, err, want)
		}
	}
}

func FuzzMaskingKeepsColumns(f *testing.F) {
	f.Add("url: postgres://ä:ö${A:-b}@h/?x=1 password='a")
	f.Fuzz(func(t *testing.T, s string) {
		s = strings.ToValidUTF8(s, "")
		if got := MaskAddresses(s); utf8.RuneCountInString(got) != utf8.RuneCountInString(s) {
			t.Fatalf("%q becomes %q", s, got)
		}
	})
}
