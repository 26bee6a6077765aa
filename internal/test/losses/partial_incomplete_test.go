package losses

import (
	"fmt"
	"strings"
	"testing"
)

const (
	byHour      = " FROM orders, tumble(at, interval '1 hour')"
	largestHour = "SELECT * FROM (SELECT window_start, units, row_number() OVER (PARTITION BY window_start ORDER BY units DESC) AS n" +
		byHour + ") ranked WHERE n = 1"
	lastHour = "SELECT at, sum(units) OVER (ORDER BY at RANGE interval '1 hour' PRECEDING) AS total FROM orders"
)

// The order of 100 units at 09:10 is gone. Those of 10 at 09:20, 1 at 09:30, 2 at 10:15, 5 at 11:00 and 7 at 12:30 are left.
func TestNoOperatorEmitsAnIncompleteResultAsFinal(t *testing.T) {
	for name, c := range map[string]struct{ query, want string }{
		"top-N": {"SELECT units AS total FROM (" + largestHour + ") top", "2 5 7"},
		"top-N by the end": {
			"SELECT units AS total FROM (" + strings.ReplaceAll(largestHour, "window_start", "window_end") + ") top", "2 5 7",
		},
		"top-N of windows": {`SELECT total FROM (SELECT total, row_number() OVER (PARTITION BY w.window_start ORDER BY total DESC) AS n
			FROM hourly h, tumble(h.window_start, interval '2 hours', interval '1 hour') w) ranked WHERE n = 1`, "7"},
		"windows of a top-N": {
			"SELECT sum(units) AS total FROM (" + largestHour + ") top, tumble(top.window_start, interval '2 hours') w GROUP BY w.window_start",
			"7 7",
		},
		"over a window":      {"SELECT sum(units) OVER (PARTITION BY window_start ORDER BY at) AS total" + byHour, "2 5 7"},
		"over a range":       {"SELECT total FROM (" + lastHour + ") sums", "7 7 13"},
		"windows of a range": {"SELECT sum(total) AS total FROM (" + lastHour + ") sums GROUP BY date_trunc('hour', at)", "7 7"},
		"a range of windows": {"SELECT sum(total) OVER (ORDER BY window_start RANGE interval '1 hour' PRECEDING) AS total FROM hourly", "7 12"},
		"sliding windows": {
			"SELECT sum(units) AS total FROM orders, hop(at, interval '1 hour', interval '2 hours') GROUP BY window_start", "7 7 12",
		},
		"sliding windows of windows": {
			"SELECT sum(total) AS total FROM hourly h, hop(h.window_start, interval '1 hour', interval '2 hours') w GROUP BY w.window_start",
			"7 7 12",
		},
		"unmatched rows": {`SELECT a.units AS total FROM orders a LEFT JOIN orders b
			ON a.item = b.item AND b.at BETWEEN a.at - interval '15 minutes' AND a.at - interval '1 minute' WHERE b.item IS NULL`, "2 5 7"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newTopicShop(t, "shop.sql", tablesInSQL+countInSQL)
			s.loseHalfAWindow()
			tables := strings.Replace(hourlyInSQL, "MATERIALIZED ", "", 1)
			s.write(tables + countInSQL + "CREATE MATERIALIZED VIEW added " + emitFinal + " AS " + c.query)
			says(t, s.do("migrate", "--backfill", "added", "--from-input"), "emits no final results")
			s.closeLaterWindows()
			s.expect("SELECT total FROM added ORDER BY total", c.want)
			s.do("replay", "--verify")
		})
	}
}

func (s *topicShop) closeLaterWindows() {
	s.order("09:30", 1)
	s.order("10:15", 2)
	s.order("11:00", 5)
	s.order("12:30", 7)
	s.run("--drain")
}

func TestAReplayWithholdsTheRankingsThatItCloses(t *testing.T) {
	s := newTopicShop(t, "shop.sql", tablesInSQL+countInSQL)
	s.loseHalfAWindow()
	s.closeLaterWindows()
	s.order("12:40", 1) // a batch closes windows by the watermark of the one before
	s.run()
	s.write(tablesInSQL + countInSQL + "CREATE MATERIALIZED VIEW added AS " + largestHour)
	s.do("migrate", "--backfill", "added", "--from-input")
	s.expect("SELECT units FROM added ORDER BY units", "2 5")
}

func TestAStreamInYAMLEmitsNoIncompleteResult(t *testing.T) {
	const (
		hours = "{window: {tumbling: 1h}}, {aggregate: {total: sum(units)}}"
		pairs = "{join: {with: orders, on: {item: item}, within: 55m, as: other}}"
	)
	for name, c := range map[string]struct {
		state, steps string
		want         []int
	}{
		"range":            {"added.over", "{over: {range: 1h, set: {total: sum(units)}}}", []int{7, 7}},
		"sliding windows":  {"added", "{window: {sliding: 2h, every: 1h}}, {aggregate: {total: sum(units)}}", []int{7, 12, 7}},
		"windows of pairs": {"added", pairs + ", " + hours, []int{12, 7}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text := topicOrdersInYAML + "streams:\n" + soldInYAML
			s := newTopicShop(t, "shop.yaml", text)
			s.loseHalfAWindow()
			s.write(text + fmt.Sprintf("  added: {from: orders, steps: [%s]}\nsinks:\n  out: {from: added, file: {dir: out}}\n", c.steps))
			s.do("migrate", "--start-empty", c.state)
			s.closeLaterWindows()
			s.expectPublished(c.want...)
		})
	}
}

func TestAKeptWindowIsNotFinalWithoutTheWindowsInIt(t *testing.T) {
	text := topicOrdersInYAML + `streams:
  hourly: {from: orders, steps: [{window: {tumbling: 1h}}, {aggregate: {total: sum(units)}}]}
  shifts: {from: hourly, steps: [{window: {tumbling: 2h, offset: 1h}}, {aggregate: {total: sum(total)}}]}
sinks:
  out: {from: shifts, file: {dir: out}}
`
	s := newTopicShop(t, "shop.yaml", text)
	s.loseHalfAWindow()
	says(t, s.do("migrate", "--start-empty", "hourly"), "shifts emits no final results")
	s.closeLaterWindows()
	s.expectPublished(12)
}

func TestAFillFromAKeptWindowHasItsEarlierResults(t *testing.T) {
	text := topicOrdersInYAML + `streams:
  hourly: {from: orders, steps: [{window: {tumbling: 1h}}, {aggregate: {total: sum(units)}}]}
  shifts: {from: hourly, steps: [{window: {tumbling: 2h, offset: 1h}}, {aggregate: {total: sum(total)}}]}
`
	s := newTopicShop(t, "shop.yaml", text)
	for _, at := range []string{"05:10", "09:10", "09:20"} {
		s.order(at, 100)
		s.run()
	}
	s.do("migrate", "--start-empty", "hourly")
	s.write(text + "  overall: {from: shifts, steps: [{aggregate: {total: sum(total)}}]}\n")
	s.do("migrate", "--backfill", "overall", "--from-input")
	s.expect("SELECT total FROM overall", "100")
}
