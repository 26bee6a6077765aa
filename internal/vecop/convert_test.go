package vecop

import (
	"testing"
	"time"
)

// TestTimes compares the fast path of parseTime with time.Parse.
func TestTimes(t *testing.T) {
	for _, in := range []string{
		"1970-01-01T00:00:00Z", "1969-12-31T23:59:59Z", "2000-02-29T12:34:56Z", "1900-02-28T00:00:00Z", "2024-12-31T23:59:59Z",
		"1678-01-01T00:00:00Z", "2261-12-31T23:59:59Z", "2013-01-01T10:00:00.123456789Z", "2013-01-01T10:00:00+05:30",
	} {
		want, err := time.Parse(time.RFC3339Nano, in)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseTime([]byte(in)); err != nil || got != want.UnixNano() {
			t.Errorf("%s: %s, %v", in, time.Unix(0, got).UTC(), err)
		}
	}
	for _, in := range []string{
		"", "2013-01-01", "2013-02-29T00:00:00Z", "1900-02-29T00:00:00Z", "2013-13-01T00:00:00Z", "2013-00-01T00:00:00Z", "2013-01-32T00:00:00Z",
		"2013-01-01T24:00:00Z", "2013-01-01T00:60:00Z", "1677-12-31T23:59:59Z", "2262-01-01T00:00:00Z", "2013-01-01T00:00:00", "x013-01-01T00:00:00Z",
	} {
		if got, err := parseTime([]byte(in)); err == nil {
			t.Errorf("%q is taken for %s", in, time.Unix(0, got).UTC())
		}
	}
	for day := int64(-106_000); day < 106_000; day += 13 {
		at := time.Unix(day*86400+3661, 0).UTC()
		if at.Year() < firstYear || at.Year() > lastYear {
			continue
		}
		if got, ok := parseUTC([]byte(at.Format(time.RFC3339))); !ok || got != at.UnixNano() {
			t.Fatalf("%s: %d, %t", at, got, ok)
		}
	}
}
