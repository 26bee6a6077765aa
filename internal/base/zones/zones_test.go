package zones

import (
	"slices"
	"testing"
)

func TestRulesDifferFromTheYearInWhichZonesPart(t *testing.T) {
	rules := func(name string) Rules {
		z, err := Load(name)
		if err != nil || !slices.Contains(Loaded(), name) {
			t.Fatal(name, err, Loaded())
		}
		return RulesOf(z)
	}
	// The first checksum depends on how the machine's database treats the times before 1970.
	for _, c := range []struct {
		a, b string
		year int
	}{
		{"Europe/Berlin", "Europe/Berlin", 0},
		{"Europe/Berlin", "Europe/Zurich", 1980}, // Switzerland took up summer time a year later
		{"America/New_York", "America/Toronto", 1974},
	} {
		a, b := rules(c.a), rules(c.b)
		b[0] = a[0]
		if year, differ := a.Differ(b); year != c.year || differ != (c.year != 0) {
			t.Errorf("%s and %s differ from %d on (%t), want %d", c.a, c.b, year, differ, c.year)
		}
	}
	if berlin := rules("Europe/Berlin"); slices.Contains(berlin[1980-FirstYear:], 0) {
		t.Errorf("a year with summer time has no checksum: %v", berlin)
	}
}
