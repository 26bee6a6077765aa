package command

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// TestWhatATerminalObeys: no value of a state moves the cursor, rings or changes colours.
func TestWhatATerminalObeys(t *testing.T) {
	for _, s := range []string{"a\x1b[2Jb", "bell\a", "back\b", "c1\u009b31m", "nul\x00", "line\nline", "del\x7f", "\xff"} {
		got := printable(s)
		if got == s || strings.ContainsFunc(got, func(r rune) bool { return r < ' ' || r == 0x7f || r >= 0x80 && r < 0xa0 }) {
			t.Errorf("%q is printed as %q", s, got)
		}
	}
	for _, s := range []string{"", "plain", "Zoë 東京 🙂", `back\slash "quoted"`} {
		if got := printable(s); got != s {
			t.Errorf("%q is printed as %q", s, got)
		}
	}
}

// TestNullAndEmpty: each form tells a null from an empty string.
func TestNullAndEmpty(t *testing.T) {
	for format, want := range map[string]string{
		FormatCSV:   "s,t\n,\"\"\n\"a,\"\"b\"\"\",\" c\"\n",
		FormatTable: "s      t\nNULL\na,\"b\"   c\n",
		FormatJSON:  "[\n  {\"s\": null, \"t\": \"\"},\n  {\"s\": \"a,\\\"b\\\"\", \"t\": \" c\"}\n]\n",
	} {
		var b strings.Builder
		p := newStatePrinter(format, &b)
		if err := p.Begin(0, []state.Column{{Name: "s", Type: "string"}, {Name: "t", Type: "string"}}); err != nil {
			t.Fatal(err)
		}
		for _, row := range [][]value.Value{{value.NullValue(), value.StringOf("")}, {value.StringOf(`a,"b"`), value.StringOf(" c")}} {
			if err := p.Row(row); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.End(); err != nil {
			t.Fatal(err)
		}
		if b.String() != want {
			t.Errorf("%s:\n%q, want\n%q", format, b.String(), want)
		}
	}
}

func TestFindingsTable(t *testing.T) {
	var b strings.Builder
	err := findingsTable(&b, []doctor.Finding{
		{Subject: "kafka a", Text: "well"},
		{Level: doctor.Warn, Subject: "kafka a/ö", Code: "x", Text: "odd\x1b[1m\n", Remedy: "mend it"},
	})
	want := "ok     kafka a    well\n" + `warn   kafka a/ö  odd\x1b[1m\n   → mend it` + "\n"
	if err != nil || b.String() != want {
		t.Errorf("%v\n%q, want\n%q", err, b.String(), want)
	}
}

func TestTableAlignsWideCharacters(t *testing.T) {
	var b strings.Builder
	p := newStatePrinter(FormatTable, &b)
	if err := p.Begin(0, []state.Column{{Name: "city", Type: "string"}, {Name: "x", Type: "string"}}); err != nil {
		t.Fatal(err)
	}
	for _, city := range []string{"東京都", "Zoe\u0308", "🙂"} {
		if err := p.Row([]value.Value{value.StringOf(city), value.StringOf("x")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.End(); err != nil {
		t.Fatal(err)
	}
	if want := "city    x\n東京都  x\nZoe\u0308     x\n🙂      x\n"; b.String() != want {
		t.Errorf("got\n%s\nwant\n%s", b.String(), want)
	}
}
