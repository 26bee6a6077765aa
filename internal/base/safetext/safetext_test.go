package safetext

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestEscapeMakesControlCharactersVisible(t *testing.T) {
	for in, want := range map[string]string{
		"Zürich\n\t東京":     "Zürich\n\t東京",
		"\x1b[31mred\a":    `\u001b[31mred\u0007`,
		"a\rb\u009b\x7f":   `a\u000db\u009b\u007f`,
		"\x9b2J \u202egpj": `\x9b2J \u202egpj`,
	} {
		if got := Escape(in); got != want {
			t.Errorf("Escape(%q) = %q, want %q", in, got, want)
		}
	}
	if got := EscapeLine("a\nb"); got != `a\u000ab` {
		t.Errorf("EscapeLine = %q", got)
	}
}

func FuzzWriterDoesNotDependOnWriteBoundaries(f *testing.F) {
	f.Add("Zürich \u009b 東京 \x1b[2J \xe6\x9d", uint8(1))
	f.Add("😀\u202e\xff", uint8(2))
	f.Fuzz(func(t *testing.T, s string, size uint8) {
		s += "\n"
		var out strings.Builder
		w := NewWriter(&out)
		for rest := s; rest != ""; {
			n := min(len(rest), int(size)+1)
			if _, err := w.Write([]byte(rest[:n])); err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		if got := out.String(); got != Escape(s) || !utf8.ValidString(got) || strings.ContainsFunc(got, isUnsafe) {
			t.Fatalf("%q is written as %q", s, got)
		}
		doc, _ := json.Marshal(s)
		var back string
		if err := json.Unmarshal([]byte(Escape(string(doc))), &back); err != nil || utf8.ValidString(s) && back != s {
			t.Fatalf("the JSON of %q reads back as %q: %v", s, back, err)
		}
	})
}

func TestFormulasAreToldFromNumbers(t *testing.T) {
	for cell, want := range map[string]bool{
		"=1+1": true, "+41 44": true, "-2+3": true, "@SUM(A1)": true, "\t=1": true, "-": true, "-1e": true,
		"": false, "a=b": false, "-2.50": false, "-1e-3": false, "-Inf": false, "+Inf": false, " ": false,
	} {
		if got := IsFormula([]byte(cell)); got != want {
			t.Errorf("IsFormula(%q) = %t", cell, got)
		}
	}
}
