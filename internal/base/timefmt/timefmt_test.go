package timefmt

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

func format(t testing.TB, layout, zone string) *Format {
	t.Helper()
	f := new(Format)
	var err error
	f.Unit = Units[layout]
	if f.Unit == 0 && layout != "" {
		if f.Layout, err = NewParseLayout(layout); err != nil {
			t.Fatal(err)
		}
	}
	if zone != "" {
		if f.Zone, err = LoadZone(zone); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// spellings has the text, a layout or a unit, a zone, and the time.
var spellings = [][4]string{
	{"2026-01-01T10:00:01Z", "", "Asia/Tokyo", "2026-01-01T10:00:01Z"},
	{" 2026-01-01 10:00:02 ", "", "", "2026-01-01T10:00:02Z"},
	{"2026-01-01T10:00:03.123456", "", "", "2026-01-01T10:00:03.123456Z"},
	{"2026-01-01T07:00:04.019-0300", "", "", "2026-01-01T10:00:04.019Z"},
	{"2026-01-01 11:00:05+01", "", "", "2026-01-01T10:00:05Z"},
	{"2026-01-01 10:00:06,5", "", "", "2026-01-01T10:00:06.5Z"},
	{"2026-01-01 15:30:00.1234567 +05:30", "", "", "2026-01-01T10:00:00.1234567Z"},
	{"1880-01-01 00:00:00+00:53:28", "", "", "1879-12-31T23:06:32Z"},
	{"2026-01-01 10:00:00 UTC", "", "Asia/Tokyo", "2026-01-01T10:00:00Z"},
	{"2026-01-01 11:00:00 +0100 CET", "", "", "2026-01-01T10:00:00Z"},
	{"2026-01-01T11:00+01:00[Europe/Paris]", "", "", "2026-01-01T10:00:00Z"},
	{"2026-01-01T10:00Z[UTC]", "", "", "2026-01-01T10:00:00Z"},
	{"2026-07-01 06:00:00 America/New_York", "", "", "2026-07-01T10:00:00Z"},
	{"20260101T100000Z", "", "", "2026-01-01T10:00:00Z"},
	{"2026/1/2 9:05", "", "", "2026-01-02T09:05:00Z"},
	{"2024-02-29", "", "", "2024-02-29T00:00:00Z"},
	{"03.04.2026 10:00", "", "", "2026-04-03T10:00:00Z"},
	{"13/04/2026", "", "", "2026-04-13T00:00:00Z"},
	{"4/13/2026 12:05 AM", "", "", "2026-04-13T00:05:00Z"},
	{"4/4/2026 12:05:01 pm", "", "", "2026-04-04T12:05:01Z"},
	{"Apr 3, 2026, 1:00:00\u202fPM", "", "", "2026-04-03T13:00:00Z"},
	{"03-APR-2026", "", "", "2026-04-03T00:00:00Z"},
	{"Fri, 03 Apr 2026 10:00:00 GMT", "", "", "2026-04-03T10:00:00Z"},
	{"03/Apr/2026:12:00:00 +0200", "", "", "2026-04-03T10:00:00Z"},
	{"Fri Apr 03 10:00:00 UTC 2026", "", "", "2026-04-03T10:00:00Z"},
	{"Fri Apr  3 10:00:00 2026", "", "", "2026-04-03T10:00:00Z"},
	{"Fri Apr 03 05:00:00 CDT 2026", "", "America/Chicago", "2026-04-03T10:00:00Z"},
	{"0001-01-01T00:00:00+01:00", "", "", "0000-12-31T23:00:00Z"},
	{"9999-12-31 23:59:59-05", "", "", "10000-01-01T04:59:59Z"},
	{"+10000-01-01T04:59:59Z", "", "", "10000-01-01T04:59:59Z"},
	{"0001-01-01 00:00:00", "", "", "0001-01-01T00:00:00Z"},
	{"9999-12-31 23:59:59.9999999999", "", "", "9999-12-31T23:59:59.999999999Z"},
	// A skipped time moves forward and a repeated one is the earlier, on both sides of Greenwich.
	{"2021-03-28 02:30", "", "Europe/Paris", "2021-03-28T01:30:00Z"},
	{"2021-03-28 03:30", "", "Europe/Paris", "2021-03-28T01:30:00Z"},
	{"2021-10-31 02:30", "", "Europe/Paris", "2021-10-31T00:30:00Z"},
	{"2021-10-31 03:00", "", "Europe/Paris", "2021-10-31T02:00:00Z"},
	{"2021-03-14 02:30", "", "America/New_York", "2021-03-14T07:30:00Z"},
	{"2021-11-07 01:30", "", "America/New_York", "2021-11-07T05:30:00Z"},
	{"03/04/2026", "%d/%m/%Y", "+02:00", "2026-04-02T22:00:00Z"},
	{"3/4/68 1:02 PM", "%m/%d/%y %I:%M %p", "", "2068-03-04T13:02:00Z"},
	{"03-APR-69 10.00.00", "%d-%b-%y %H.%M.%S.%f", "", "1969-04-03T10:00:00Z"},
	{"20260403100000", "%Y%m%d%H%M%S", "", "2026-04-03T10:00:00Z"},
	{"2024-366", "%Y-%j", "", "2024-12-31T00:00:00Z"},
	{"1767225600.048491", "s", "", "2026-01-01T00:00:00.048491Z"},
	{"1.7672256E9", "s", "", "2026-01-01T00:00:00Z"},
	{"-0.25", "s", "", "1969-12-31T23:59:59.75Z"},
	{"1767225600048.5", "ms", "", "2026-01-01T00:00:00.0485Z"},
	{"253402300799999999", "us", "", "9999-12-31T23:59:59.999999Z"},
	{"9999999999999999999", "ns", "", "2286-11-20T17:46:39.999999999Z"},
	{"2026-01-01", "s", "", "2026-01-01T00:00:00Z"},
}

func TestSpellingsAreRead(t *testing.T) {
	for _, c := range spellings {
		got, err := format(t, c[1], c[2]).Parse([]byte(c[0]))
		if err != nil || got.Value().String() != c[3] {
			t.Errorf("%q: got %s, %v", c, got.Value(), err)
		}
	}
}

func TestRefusalsNameTheSettingThatDecides(t *testing.T) {
	for _, c := range []struct {
		text, layout string
		want         error
	}{
		{"03/04/2026", "", ErrNeedsLayout},
		{"03-04-2026 10:00", "", ErrNeedsLayout},
		{"31/12/26", "", ErrNeedsLayout},
		{"", "", ErrNeedsLayout},
		{"2026-01-01 10", "", ErrNeedsLayout},
		{"2026-01-01 13:00 PM", "", ErrNeedsLayout},
		{"0044-03-15 10:00:00+00 BC", "", ErrNeedsLayout},
		{"2026-01-01", "%d/%m/%Y", ErrNeedsLayout},
		{"1767225600", "", ErrNeedsUnit},
		{"1767225600000", "s", ErrNeedsUnit},
		{"1e999", "ns", ErrNeedsUnit},
		{"2026-01-01 10:00:00 CST", "", ErrNeedsZone},
		{"1900-02-29", "", errNoDate},
		{"2026-01-01T24:00:00Z", "", errNoDate},
		{"0000-00-00 00:00:00", "", errNoDate},
		{"31/04/2026", "%d/%m/%Y", errNoDate},
		{"2026-366", "%Y-%j", errNoDate},
		{"0000-12-31T00:00:00+01:00", "", errRange},
	} {
		if got, err := format(t, c.layout, "").Parse([]byte(c.text)); !errors.Is(err, c.want) {
			t.Errorf("%q: got %s, %v; want %v", c.text, got.Value(), err, c.want)
		}
	}
}

func TestWrongLayoutsAndZonesAreRefused(t *testing.T) {
	for _, layout := range []string{"dd/MM/yyyy", "%Y-%q", "%Y%", "%d/%m", "%d/%M/%Y", "%F %H:%m", "%F %I", "%G-%V", "%Y %3d"} {
		if _, err := NewParseLayout(layout); err == nil {
			t.Errorf("the layout %q is accepted", layout)
		}
	}
	for _, zone := range []string{"", "Local", "localtime", "Europe/Pariss", "../Europe/Paris", "+25:00"} {
		if _, err := LoadZone(zone); err == nil {
			t.Errorf("the zone %q is accepted", zone)
		}
	}
}

func TestAllYearsAgreeWithPackageTime(t *testing.T) {
	layout, err := NewLayout("%a %A %b %B %e %-d %j %y %I %p %FT%T.%3f%:z %z %Z %%")
	if err != nil {
		t.Fatal(err)
	}
	const reference = "Mon Monday Jan January _2 2 002 06 03 PM 2006-01-02T15:04:05.000-07:00 -0700 MST %"
	for at := (time.Time{}); at.Year() < 10000; at = at.Add(211*24*time.Hour + 3661*time.Second + 1234567) {
		for _, text := range []string{at.Format(time.RFC3339Nano), at.Format(time.RFC3339), at.Format(time.RFC1123Z)} {
			got, err := new(Format).Parse([]byte(text))
			if err != nil || got.Time().Unix() != at.Unix() || strings.Contains(text, ".") && !got.Time().Equal(at) {
				t.Fatalf("%s: got %s, %v", text, got.Time(), err)
			}
		}
		if got, want := string(layout.Append(nil, at)), at.Format(reference); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

func TestParsingDoesNotAllocate(t *testing.T) {
	for _, c := range [][4]string{spellings[0], spellings[3], {"3/4/2026", "%d/%m/%Y", "Europe/Paris"}, {"1.5", "s"}} {
		f, text := format(t, c[1], c[2]), []byte(c[0])
		if n := testing.AllocsPerRun(10, func() { _, _ = f.Parse(text) }); n > 0 {
			t.Errorf("%s: %v allocations", text, n)
		}
	}
}

// FuzzParse checks that nothing panics, and that RFC 3339 means what it means to package time.
func FuzzParse(f *testing.F) {
	for _, c := range spellings {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, text, layout string) {
		if l, err := NewLayout(layout); err == nil {
			l.Append(nil, time.Time{})
		}
		l, _ := NewParseLayout(layout)
		_, _ = (&Format{Layout: l, Unit: time.Second}).Parse([]byte(text))
		got, err := new(Format).Parse([]byte(text))
		if at, theirs := time.Parse(time.RFC3339Nano, text); theirs == nil {
			if want, outside := value.InstantOf(at); (err == nil) != (outside == nil) || got != want {
				t.Errorf("%q: got %s, %v; want %s", text, got.Time(), err, at)
			}
		}
	})
}
