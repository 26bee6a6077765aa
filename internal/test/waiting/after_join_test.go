package waiting

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// afterJoin is a query that waits for the results of a join, with a model of its rows.
type afterJoin struct {
	query string // selects a, b from billed
	rows  func(all []billedRow) []string
}

// billedRow is a result of the join, with the minute of its invoice.
type billedRow struct {
	result
	minute int
}

// byHour returns the model of a query with one row for each hour.
func byHour(value func(rows []billedRow) int64) func([]billedRow) []string {
	return func(all []billedRow) (rows []string) {
		for len(all) > 0 {
			n := 1
			for n < len(all) && all[n].minute/60 == all[0].minute/60 {
				n++
			}
			rows = append(rows, fmt.Sprint(all[0].minute/60, value(all[:n])))
			all = all[n:]
		}
		return rows
	}
}

// countOf returns the model of a window function that counts the rows of a frame.
func countOf(isInFrame func(row, current billedRow) bool) func([]billedRow) []string {
	return func(all []billedRow) (rows []string) {
		for _, current := range all {
			frame := slices.DeleteFunc(slices.Clone(all), func(row billedRow) bool { return !isInFrame(row, current) })
			rows = append(rows, fmt.Sprint(current.ID, len(frame)))
		}
		return rows
	}
}

const hourOfRow = "extract(epoch FROM h - timestamptz 'ORIGIN')::int / 3600"

var afterJoins = map[string]afterJoin{
	"window": {
		"SELECT " + hourOfRow + " a, count(*) b FROM billed GROUP BY h",
		byHour(func(rows []billedRow) int64 { return int64(len(rows)) }),
	},
	"ranking": {
		"SELECT DISTINCT ON (h) " + hourOfRow + " a, id b FROM billed ORDER BY h, id DESC",
		byHour(func(rows []billedRow) (highest int64) {
			for _, row := range rows {
				highest = max(highest, row.ID)
			}
			return highest
		}),
	},
	"second join": {
		"SELECT b.id a, 1 b FROM billed b JOIN invoices j ON j.id = b.id AND j.at BETWEEN b.at AND b.at + interval '1 minute'",
		func(all []billedRow) (rows []string) {
			for _, row := range all {
				rows = append(rows, fmt.Sprint(row.ID, 1))
			}
			return rows
		},
	},
	"running total": {
		"SELECT id a, count(*) OVER (PARTITION BY id % 3 ORDER BY at) b FROM billed",
		countOf(func(row, current billedRow) bool { return row.ID%3 == current.ID%3 && row.minute <= current.minute }),
	},
	"running total of all": {
		"SELECT id a, sum(1) OVER (ORDER BY at) b FROM billed",
		countOf(func(row, current billedRow) bool { return row.minute <= current.minute }),
	},
	"range": {
		"SELECT id a, count(*) OVER (ORDER BY at RANGE interval '45 minutes' PRECEDING) b FROM billed",
		countOf(func(row, current billedRow) bool {
			return row.minute <= current.minute && row.minute >= current.minute-45
		}),
	},
}

func (a afterJoin) sql(t terms) string {
	const billed = `CREATE VIEW billed AS SELECT i.id, i.at, date_trunc('hour', i.at) h FROM invoices i %s JOIN payments p
		ON p.k = i.k AND p.at BETWEEN i.at AND i.at + interval '%d minutes' WHERE i.k <> 'tick';`
	query := strings.ReplaceAll(a.query, "ORIGIN", origin.Format("2006-01-02 15:04:05Z"))
	return sqlSources + fmt.Sprintf(billed, t.kind, t.upper) +
		"CREATE MATERIALIZED VIEW stored WITH (emit = 'final') AS " + query + ";" +
		"CREATE TABLE results WITH (connector = 'file', dir = 'results') AS " + query
}

func TestAnotherIntervalKeepsTheOperatorsAfterTheJoin(t *testing.T) {
	for name, after := range afterJoins {
		for kind, waits := range map[string][]int{"inner": {60, 200, 20, 90}, "left": {30, 60, 200}} {
			hasTwoWaits := strings.HasPrefix(name, "running total") // rows of equal time are ranked after they are counted
			if hasTwoWaits {
				waits = slices.Sorted(slices.Values(waits))
			}
			t.Run(name+" "+kind, func(t *testing.T) {
				s := newSite(t)
				s.name = "billing.sql"
				m := newModel(terms{kind, 0, waits[0]})
				s.text = after.sql(m.terms)
				r := &traffic{Rand: rand.New(rand.NewPCG(1, 2))}
				minuteOf := map[int64]int{}
				for i, wait := range waits {
					m.upper = wait
					if i > 0 {
						s.check(s.migrate(after.sql(m.terms), "--accept"))
					}
					from, to := i*130, (i+1)*130
					invoices, payments := r.events(from, to, 150), r.events(from, to, 1)
					for _, e := range invoices {
						minuteOf[e.ID] = e.minute()
					}
					s.bill(invoices, payments, to)
					m.bill(invoices, payments, to)
				}
				if hasTwoWaits || kind == "left" && name != "second join" { // the rows that become overdue would be late for the operator
					text := s.text
					s.refuses(s.migrate(after.sql(terms{kind, 0, 10}), "--accept"), "sink results")
					s.text = text
				}
				s.bill(nil, nil, 5000)
				m.bill(nil, nil, 5000)

				var all []billedRow
				for _, text := range m.rows {
					var row billedRow
					_, err := fmt.Sscan(text, &row.ID, &row.Payment)
					s.check(err)
					row.minute = minuteOf[row.ID]
					all = append(all, row)
				}
				slices.SortFunc(all, func(a, b billedRow) int { return a.minute - b.minute })
				s.expect("the sink", s.written("results", "a", "b"), after.rows(all)...)
				stored := s.query("SELECT a, b FROM stored")
				for i, row := range stored {
					stored[i] = strings.Replace(row, ",", " ", 1)
				}
				s.expect("the view", slices.Sorted(slices.Values(stored)), after.rows(all)...)
			})
		}
	}
}
