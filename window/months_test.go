package window_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/window"
)

// firstInstant searches the first quarter of an hour at which the clocks of a zone show a month plus an offset. Months are
// numbered from January 1970.
func firstInstant(month int, offset time.Duration, zone *time.Location) int64 {
	wall := time.Date(1970, time.January+time.Month(month), 1, 0, 0, 0, 0, time.UTC).Add(offset)
	at := wall.Add(-15 * time.Hour)
	for at.In(zone).Format(time.DateTime) < wall.Format(time.DateTime) {
		at = at.Add(15 * time.Minute)
	}
	return at.UnixNano()
}

func TestMonthsFollowTheCalendar(t *testing.T) {
	// The clocks of Asuncion skip midnight on 1 October 2017 and 2023. Those of Havana repeat it on 1 November 2015 and 2020.
	zones := []string{"UTC", "Europe/Paris", "America/Asuncion", "America/Havana", "Australia/Lord_Howe", "Pacific/Apia"}
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(zones).Draw(t, "zone")
		zone, err := window.LoadZone(name)
		if err != nil {
			t.Fatal(err)
		}
		size := rapid.SampledFrom([]int{1, 2, 3, 5, 12}).Draw(t, "size")
		slide := rapid.IntRange(1, size).Draw(t, "slide")
		offset := rapid.SampledFrom([]time.Duration{0, 0, 6 * time.Hour, (27*24 + 2) * time.Hour}).Draw(t, "offset")
		w := window.SlidingMonths(size, slide)
		if slide == size {
			w = window.Months(size)
		}
		w = w.Offset(offset).Zone(name)
		if err := w.Validate(); err != nil {
			t.Fatal(err)
		}
		year := rapid.SampledFrom([]int{1969, 2011, 2015, 2017, 2020, 2023, 2024, 2100}).Draw(t, "year")
		bounds := map[int]int64{}
		first := 12 * (year - 1970)
		for m := first - size; m <= first+12+size; m++ {
			bounds[m] = firstInstant(m, offset, zone)
		}
		for m := first; m < first+12; m++ {
			for _, after := range []time.Duration{-1, 0, 30 * time.Minute, 90 * time.Minute, 27 * 24 * time.Hour} {
				at := bounds[m] + int64(after)
				var want []int64
				for from := m - size; from <= m; from++ {
					if from%slide != 0 || at < bounds[from] || at >= bounds[from+size] {
						continue
					}
					want = append(want, bounds[from])
					if got := w.End(bounds[from]); got != bounds[from+size] {
						t.Fatalf("%s: the window of %s ends at %s", w, time.Unix(0, bounds[from]), time.Unix(0, got))
					}
				}
				if got := w.Starts(at); !slices.Equal(got, want) || w.Start(at) != want[len(want)-1] {
					t.Fatalf("%s: %s is in %v, want %v", w, time.Unix(0, at), got, want)
				}
			}
		}
	})
}

func TestMonthsAtTheEndsOfTime(t *testing.T) {
	for _, w := range []window.Windows{window.Months(1), window.SlidingMonths(12, 1).Zone("Asia/Tokyo"), window.Months(1200)} {
		for _, at := range []int64{math.MinInt64, math.MinInt64 + 1, math.MaxInt64 - 1} {
			starts := w.Starts(at)
			if len(starts) == 0 || slices.ContainsFunc(starts, func(start int64) bool { return start > at || w.End(start) <= at }) {
				t.Errorf("%s: %d is in %v", w, at, starts)
			}
		}
	}
}

func TestInvalidMonths(t *testing.T) {
	for w, want := range map[window.Windows]string{
		window.Months(0):                             "from 1 to 1200 months",
		window.Months(math.MaxInt):                   "from 1 to 1200 months",
		window.SlidingMonths(3, 0):                   "the slide must be from 1 to 3 months",
		window.SlidingMonths(3, 4):                   "the slide must be from 1 to 3 months",
		window.Months(3).Offset(28 * 24 * time.Hour): "less than 28 days",
		window.Months(1).Zone("Paris"):               `time zone "Paris"`,
	} {
		if err := w.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", w, err, want)
		}
	}
}
