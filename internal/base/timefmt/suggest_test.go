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
		if got := fittingLayouts(err); !slices.Equal(got, want) {
			t.Errorf("%s (%v): got %q, want %q", text, err, got, want)
		}
	}
}

func TestHintForADateWithoutATime(t *testing.T) {
	_, err := new(Format).Parse([]byte("03/04/2026"))
	const want = `set "%d/%m/%Y" if the day comes first, or "%m/%d/%Y" if the month does`
	if got := LayoutRemedy(err, strconv.Quote); got != want {
		t.Errorf("got %s", got)
	}
}
