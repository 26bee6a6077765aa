package sqlexpr_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// A forecast must find each change of a condition to the millisecond, and no other time. The judge is the condition as
// an ad hoc query computes it, with a constant for the clock.
func TestForecastFindsEachChange(t *testing.T) {
	for _, c := range []struct {
		zone, from, condition string
		changes               int // within 40 days
	}{
		{"UTC", "2025-03-20", "timestamptz '2025-03-25 10:00:00.0005Z' > now() - interval '1 hour'", 1},
		{"UTC", "2025-03-20", "current_date = date '2025-03-29'", 2},
		// The last four days of March all go back to February 28.
		{"UTC", "2025-03-20", "timestamptz '2025-02-28 23:59:50Z' > now() - interval '1 month'", 7},
		{"Europe/Oslo", "2025-03-20", "timestamptz '2025-02-28 12:00Z' > now() - interval '1 month'", 7},
		// The clocks go back, so the local time passes 02:30 twice.
		{"Europe/Oslo", "2025-10-20", "localtimestamp >= timestamp '2025-10-26 02:30'", 3},
		{"Europe/Oslo", "2025-10-20", "now() - interval '7 days' >= timestamptz '2025-10-19 02:30'", 3},
		{"Australia/Lord_Howe", "2025-04-01", "localtimestamp >= timestamp '2025-04-06 01:45'", 3},
		{"Asia/Kathmandu", "2025-03-20", "date_trunc('week', now()) = timestamptz '2025-03-31'", 2},
		{"America/New_York", "2025-03-01", "extract(dow FROM now()) IN (0, 6) AND now() < timestamptz '2025-03-10'", 4},
		{"America/New_York", "2025-03-01", "current_date - extract(dow FROM current_date)::int = date '2025-03-09'", 2},
		{"Europe/Oslo", "2025-03-20", "localtime + interval '2 hours' BETWEEN time '01:00' AND time '09:30'", 80},
		{"UTC", "2025-03-20", "to_char(now(), 'YYYY-MM') = '2025-04'", 1},
		{"UTC", "2025-03-20", "abs(extract(epoch FROM now() - timestamptz '2025-04-01Z')) / 60 < 5", 2},
		{"UTC", "2025-03-20", "date_part('day', now() - timestamptz '2025-03-01 07:00Z') > 30", 1},
		{"UTC", "2025-03-20", "extract(year FROM age(date '2007-04-10')) >= 18", 1},
		{"UTC", "2025-03-20", "age(now(), timestamptz '2025-03-01 07:00Z') > interval '30 days 1 hour'", 3},
		{"UTC", "2025-03-20", "(extract(epoch FROM now()) * 1000)::bigint - 500 > 1743465600000", 1},
	} {
		t.Run(c.condition, func(t *testing.T) {
			locale, err := sqlfunc.Locale{}.WithZone(c.zone)
			if err != nil {
				t.Fatal(err)
			}
			now, err := time.Parse(time.DateOnly, c.from)
			if err != nil {
				t.Fatal(err)
			}
			valueAt := func(at time.Time) string {
				return constant(t, bindWith(&sqlexpr.Binder{Locale: locale, Now: &at}, c.condition))
			}
			b := bindWith(&sqlexpr.Binder{Locale: locale}, c.condition)
			if len(b.errs) > 0 {
				t.Fatal(b.errs[0])
			}
			f, r := sqlfunc.NewForecast(b.X), rand.New(rand.NewPCG(1, 1))
			end, changes, early := now.AddDate(0, 0, 40), 0, 0
			for now.Before(end) {
				present, want := f.At(now.UnixNano()), valueAt(now)
				next := time.Unix(0, f.Until(now.UnixNano(), f.Guess(now.UnixNano()), func(r sqlfunc.Range) bool {
					return r.Constant() && r.Least.Equal(present)
				}))
				if next.After(end) {
					next = end
				}
				probes := []time.Time{next.Add(-time.Millisecond)}
				for range 20 {
					probes = append(probes, now.Add(time.Duration(r.Int64N(int64(next.Sub(now))))).Truncate(time.Millisecond))
				}
				for _, at := range probes {
					if valueAt(at) != want || present.Value.String() != want {
						t.Fatalf("it is %s at %s, and was to stay %s from %s to %s", valueAt(at), at, present.Value, now, next)
					}
				}
				if valueAt(next) != want {
					changes++
				} else if next != end {
					early++
				}
				now = next
			}
			if changes != c.changes || early > 0 {
				t.Errorf("%d changes and %d other times, want %d changes", changes, early, c.changes)
			}
		})
	}
}
