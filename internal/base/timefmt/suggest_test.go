package timefmt

import (
	"slices"
	"strconv"
	"testing"
)

func TestOfferedLayoutsFitTheText(t *testing.T) {
	wrong, err := NewParseLayout("%Y%j")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string][]string{
		"03/04/2026":          {"%d/%m/%Y", "%m/%d/%Y"},
		"3/4/26":              {"%d/%m/%y", "%m/%d/%y"},
		"31.01.2026 10:30":    {"%d.%m.%Y %H:%M"},
		"01/31/2026 10:30 PM": {"%m/%d/%Y %I:%M %p"},
		"31-Jan-26":           {"%d-%b-%y"},
		"31/31/2026":          nil,
		"soon":                nil,
	} {
		format := Format{Layout: wrong}
		_, err := format.Parse([]byte(text))
		var got []string
		for _, r := range suggestionsFor(err) {
			got = append(got, r.layout)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s (%v): got %q, want %q", text, err, got, want)
		}
	}
}

func TestHintShowsTheDateOfEachLayout(t *testing.T) {
	for text, want := range map[string]string{
		"03/04/2026": `set "%d/%m/%Y" to read it as 2026-04-03, or "%m/%d/%Y" to read it as 2026-03-04`,
		"26/01/31":   `set "%d/%m/%y" to read it as 2031-01-26, or "%y/%m/%d" to read it as 2026-01-31`,
		"01-02-03": `set "%d-%m-%y" to read it as 2003-02-01, or "%m-%d-%y" to read it as 2003-01-02, ` +
			`or "%y-%m-%d" to read it as 2001-02-03`,
	} {
		_, err := new(Format).Parse([]byte(text))
		if got := LayoutRemedy(err, strconv.Quote); got != want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}

func TestHintForANumberThatIsADate(t *testing.T) {
	for text, want := range map[string]string{
		"20260131":       `set "%Y%m%d" to read it as 2026-01-31; otherwise `,
		"20260131103000": `set "%Y%m%d%H%M%S" to read it as 2026-01-31; otherwise `,
		"20261331":       "",
		"460211":         "",
		"1767225600":     "",
	} {
		_, err := new(Format).Parse([]byte(text))
		if got := LayoutBeforeUnit(err, strconv.Quote); got != want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}
