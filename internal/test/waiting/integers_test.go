package waiting

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// booking is a record of the stream bookings, or a row of the table limits.
type booking struct {
	ID     int       `json:"id"`
	Key    string    `json:"k"`
	Amount *int64    `json:"amount"`
	At     time.Time `json:"at"`
}

const sqlBookings = `
CREATE TABLE bookings (id int, k text, amount int, at timestamptz)
	WITH (connector = 'file', paths = 'bookings-*.jsonl', format = 'json', event_time = 'at', lateness = '10m');
CREATE TABLE limits (k text PRIMARY KEY, amount int, at timestamptz)
	WITH (connector = 'file', paths = 'limits-*.jsonl', format = 'json', event_time = 'at', lateness = '0s', history = '9h');
`

func TestABalanceSurvivesAWiderInteger(t *testing.T) { onBothStores(t, "sql", widenBalances) }

func widenBalances(s *site, age func()) {
	s.name, s.text = "billing.sql", sqlBookings+`
		CREATE MATERIALIZED VIEW balances AS SELECT id, sum(amount) OVER (PARTITION BY k ORDER BY at) AS balance FROM bookings`
	s.read(input{"bookings": {booking{1, "a", new(int64(480)), minute(0)}, booking{2, "a", new(int64(20)), minute(2)}}})
	age()
	s.check(s.migrate(s.edited("amount int", "amount bigint")))
	s.read(input{"bookings": {booking{3, "a", new(int64(7)), minute(1)}}})
	s.expect("balances", s.query("SELECT * FROM balances"), "1,480", "2,507", "3,487")
}

// bookings returns the input of one of several runs. Most rows have the key a, so that its maps need their index. Some
// precede rows of the previous run. Each amount is a multiple of unit.
func bookings(run int, unit int64) input {
	random := rand.New(rand.NewPCG(1, uint64(run)))
	in := input{}
	for n := range 400 {
		b := booking{ID: run*1000 + n, Key: string("aaaaabcd"[random.IntN(8)]), At: minute(run*20 + random.IntN(25))}
		if n%10 != 0 {
			b.Amount = new(unit * random.Int64N(9))
		}
		in["bookings"] = append(in["bookings"], b)
	}
	for n, key := range []string{"a", "b", "c"} {
		in["limits"] = append(in["limits"], booking{Key: key, Amount: new(unit * int64(run+n)), At: minute(run*20 + n)})
	}
	return in
}

// The model is a pipeline that has had the wider types from its start.
func TestWiderIntegersKeepRows(t *testing.T) {
	const (
		final  = "WITH (emit = 'final') "
		totals = "(SELECT k, sum(amount) AS total FROM bookings GROUP BY k)"
		hourly = "(SELECT k, window_end, sum(amount) AS total FROM bookings, tumble(at, interval '5 minutes') GROUP BY 1, 2)"
	)
	over := func(functions, frame string) string {
		return fmt.Sprintf("AS SELECT id, %s FROM bookings WINDOW w AS (PARTITION BY k %s)", functions, frame)
	}
	const sums = "sum(amount) OVER w AS total, min(amount) OVER w AS least, sum(id) OVER w AS ids, avg(amount) OVER w AS mean"
	for name, query := range map[string]string{
		"the default frame":   over(sums, "ORDER BY at"),
		"all earlier rows":    over(sums, "ORDER BY at, id ROWS UNBOUNDED PRECEDING"),
		"some earlier rows":   over(sums+", lag(amount) OVER w AS previous", "ORDER BY at, id ROWS 3 PRECEDING"),
		"a whole partition":   over("sum(amount) OVER w AS total", ""),
		"final":               final + over(sums, "ORDER BY at"),
		"final, all earlier":  final + over(sums, "ORDER BY at, id ROWS UNBOUNDED PRECEDING"),
		"final, some earlier": final + over(sums, "ORDER BY at, id ROWS 200 PRECEDING"),
		"the previous sum":    "AS SELECT k, window_end, lag(total) OVER (PARTITION BY k ORDER BY window_end) FROM " + hourly + " h",
		"a table":             "AS SELECT id, b.amount, l.amount AS most FROM bookings b LEFT JOIN limits l ON l.k = b.k AND b.amount < l.amount",
		"a sum over a table":  "AS SELECT b.k, sum(b.amount), sum(l.amount) AS most FROM bookings b JOIN limits l ON l.k = b.k GROUP BY 1",
		"a subquery":          "AS SELECT id, total FROM bookings b LEFT JOIN " + totals + " t ON t.k = b.k AND total <> amount",
		"an as-of lookup": `AS SELECT b.k, sum(b.amount), count(l.amount) FROM bookings b
			JOIN limits FOR SYSTEM_TIME AS OF b.at l ON l.k = b.k GROUP BY 1`,
	} {
		t.Run(name, func(t *testing.T) {
			s := openSQL(t, sqlBookings+"CREATE MATERIALIZED VIEW results "+query)
			model := &site{t: t, dir: t.TempDir(), name: s.name, text: strings.ReplaceAll(s.text, " int,", " bigint,")}
			for run, unit := range []int64{100, 100, 100, 1 << 33, 100, 100} {
				switch {
				case run != 3:
				case strings.Contains(query, "SYSTEM_TIME"): // a column that is looked up counts as computed differently
					s.check(s.migrate(model.text, "--accept"))
				default:
					s.check(s.migrate(model.text))
				}
				s.read(bookings(run, unit))
				model.read(bookings(run, unit))
			}
			const all = "SELECT replace(to_jsonb(results)::text, ' ', '') FROM results"
			s.expect("results", s.query(all), model.query(all)...)
		})
	}
}
