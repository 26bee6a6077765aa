package waiting

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// sales has invoices around the ends of months in Paris, whose clocks change on 31 March and 27 October 2024. Their ids
// are powers of two, so a sum shows which of them a window has.
func sales(s *site) (all []event) {
	for i, text := range []string{
		"2024-01-31T22:59:59Z", "2024-01-31T23:00:00Z", "2024-02-29T22:30:00Z", "2024-03-31T21:59:59Z",
		"2024-03-31T22:00:00Z", "2024-10-31T22:30:00Z", "2024-12-31T23:00:00Z",
	} {
		at, err := time.Parse(time.RFC3339, text)
		s.check(err)
		all = append(all, event{1 << i, "a", at})
	}
	return all
}

// The starts and the sums of the closed windows of sales.
var (
	parisMonths = []string{
		"2023-12-31T23:00:00Z 1", "2024-01-31T23:00:00Z 6", "2024-02-29T23:00:00Z 8", "2024-03-31T22:00:00Z 16",
		"2024-09-30T22:00:00Z 32", "2024-12-31T23:00:00Z 64",
	}
	parisQuarters = []string{"2023-12-31T23:00:00Z 15", "2024-03-31T22:00:00Z 16", "2024-09-30T22:00:00Z 32"}
	parisYears    = []string{"2023-12-31T23:00:00Z 63"}
	parisHalves   = []string{
		"2023-09-30T22:00:00Z 15", "2023-12-31T23:00:00Z 31", "2024-03-31T22:00:00Z 16", "2024-06-30T22:00:00Z 32",
	}
	utcMonths = []string{
		"2024-01-01T00:00:00Z 3", "2024-02-01T00:00:00Z 4", "2024-03-01T00:00:00Z 24", "2024-10-01T00:00:00Z 32",
		"2024-12-01T00:00:00Z 64",
	}
)

// expectSales runs the sales in two parts, until February 2025, and compares the rows of the sink results.
func (s *site) expectSales(want []string) {
	s.t.Helper()
	all := sales(s)
	minuteOf := func(at time.Time) int { return int(at.Sub(origin) / time.Minute) }
	s.bill(all[:2], nil, minuteOf(all[1].At))
	s.bill(all[2:], nil, minuteOf(time.Date(2025, time.February, 2, 0, 0, 0, 0, time.UTC)))
	if got := s.written("results", "window_start", "n"); !slices.Equal(got, want) {
		s.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestCalendarWindowsInGo(t *testing.T) {
	for w, want := range map[window.Windows][]string{
		window.Months(1):                                utcMonths,
		window.Months(1).Zone("Europe/Paris"):           parisMonths,
		window.SlidingMonths(6, 3).Zone("Europe/Paris"): parisHalves,
	} {
		t.Run(w.String(), func(t *testing.T) {
			s := newSite(t)
			s.program = func(p *engine.Pipeline) {
				groups := engine.GroupByWindow(s.source(p, "invoices").Filter(isBilled), w, keyOf, "k")
				sums := engine.Aggregate(groups, "sums", agg.SumOf("n", func(e event) int64 { return e.ID }))
				rowOf := func(r engine.Result[string, int64]) hour { return hour{r.Window.Start, r.Value} }
				sink(s, engine.Map(engine.Closed[int64](sums), rowOf), "results")
			}
			s.expectSales(want)
		})
	}
}

func TestCalendarWindowsInYAML(t *testing.T) {
	for settings, want := range map[string][]string{
		"months: 1":                               utcMonths,
		"months: 12, zone: Europe/Paris":          parisYears,
		"months: 6, every: 3, zone: Europe/Paris": parisHalves,
	} {
		t.Run(settings, func(t *testing.T) {
			s := newSite(t)
			s.name = "billing.yaml"
			s.text = yamlSources + fmt.Sprintf(`streams:
  %s
  sums: {from: invoices, steps: [{filter: k != "tick"}, {window: {%s}}, {aggregate: {n: sum(id)}}]}
sinks: {results: {from: sums, file: {dir: results}}}
`, yamlPaid, settings)
			s.expectSales(want)
		})
	}
}

func TestCalendarWindowsInSQL(t *testing.T) {
	inParis := func(length string) string { return "tumble(at, interval '" + length + "', 'Europe/Paris')" }
	sums := func(windows string) string {
		return "(SELECT window_start AS at, sum(id) AS id FROM sales, " + windows + " GROUP BY 1) sums, "
	}
	for name, c := range map[string]struct {
		from string
		want []string
	}{
		"UTC":                {"sales, tumble(at, interval '1 month')", utcMonths},
		"months":             {"sales, " + inParis("1 month"), parisMonths},
		"quarters":           {"sales, " + inParis("3 months"), parisQuarters},
		"years":              {"sales, " + inParis("1 year"), parisYears},
		"hopping":            {"sales, hop(at, interval '3 months', interval '6 months', 'Europe/Paris')", parisHalves},
		"months of days":     {sums(inParis("1 day")) + inParis("1 month"), parisMonths},
		"quarters of months": {sums(inParis("1 month")) + inParis("3 months"), parisQuarters},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.name = "billing.sql"
			s.text = `SET pipeline = 'billing';
CREATE TABLE invoices (id int, k text, at timestamptz)
	WITH (connector = 'file', paths = 'invoices-*.jsonl', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE results WITH (connector = 'file', dir = 'results', emit = 'final') AS
	WITH sales AS (SELECT * FROM invoices WHERE k <> 'tick')
	SELECT window_start, sum(id)::int AS n FROM ` + c.from + " GROUP BY 1;"
			s.expectSales(c.want)
		})
	}
}
