package losses

import (
	"strings"
	"testing"
)

const emitFinal = "WITH (emit = 'final')"

const shiftsInSQL = `CREATE MATERIALIZED VIEW shifts ` + emitFinal + ` AS
  SELECT w.window_start, sum(total) AS total FROM hourly h, tumble(h.window_start, interval '2 hours', interval '1 hour') w
  GROUP BY 1;
`

func TestAFinalViewHasNoIncompleteWindow(t *testing.T) {
	for name, text := range map[string]string{
		"over windows": hourlyInSQL + shiftsInSQL,
		"over records": tablesInSQL + "CREATE MATERIALIZED VIEW shifts " + emitFinal +
			" AS SELECT sum(units) AS total FROM orders GROUP BY date_trunc('hour', at);",
	} {
		t.Run(name, func(t *testing.T) {
			s := newTopicShop(t, "shop.sql", tablesInSQL+countInSQL)
			s.loseHalfAWindow()
			s.write(text + countInSQL)
			flags := []string{"--backfill", "shifts", "--from-input"}
			if strings.Contains(text, "hourly") {
				flags = append(flags, "--backfill", "hourly")
			}
			s.do("migrate", flags...)
			s.order("09:30", 1)
			s.order("11:00", 5)
			s.run("--drain")
			s.expect("SELECT total FROM shifts", "5")
		})
	}
}

func TestEditsThatChangeNoOperatorNeedNoInput(t *testing.T) {
	const sink = "CREATE TABLE out WITH (connector = 'file', dir = 'out') AS SELECT total FROM hourly;"
	s := newTopicShop(t, "shop.sql", hourlyInSQL+sink)
	s.loseHalfAWindow()
	for _, text := range []string{
		strings.Replace(hourlyInSQL, "hourly", "hourly "+emitFinal, 1) + sink,
		hourlyInSQL + sink,
		hourlyInSQL + strings.Replace(sink, "'out'", "'out', emit = 'final'", 1),
		hourlyInSQL + sink,
	} {
		s.write(text)
		s.do("migrate", "--accept") // as for any edit of a sink that appends
		s.run()
	}
	s.write(hourlyInSQL + sink + "SET window_retention = '1h';")
	s.closeTwoWindows()
	s.expectPublished(111, 5)
	s.expect("SELECT total FROM hourly ORDER BY window_start", "111 5")
	s.expectMarks("")
}

func TestEmitIsAddedAndRemovedOverStoredWindows(t *testing.T) {
	const totals = "SELECT total FROM shifts ORDER BY window_start"
	final := hourlyInSQL + shiftsInSQL
	updating := strings.Replace(final, emitFinal, "", 1)
	s := newTopicShop(t, "shop.sql", updating)
	s.loseHalfAWindow()
	s.order("11:10", 5)
	s.order("12:10", 2)
	s.run()
	for i, want := range []string{"110", "110 5", "110"} {
		s.write([]string{final, updating}[i%2])
		s.do("migrate", "--rebuild", "shifts")
		s.run()
		s.expect(totals, want)
	}
	s.run("--drain")
	s.expect(totals, "110 7")
	s.expectMarks("")
}

func TestAnImpliedFinalSinkContinuesWhenTheOptionIsWritten(t *testing.T) {
	text := tablesInSQL + `CREATE TABLE out WITH (connector = 'file', dir = 'out') AS
		SELECT sum(units) OVER (ORDER BY at ROWS 1 PRECEDING) AS total FROM orders;`
	s := newTopicShop(t, "shop.sql", text)
	s.loseHalfAWindow()
	s.write(strings.Replace(text, "'out'", "'out', emit = 'final'", 1))
	s.order("09:30", 1)
	s.run("--drain")
	s.expectPublished(100, 110, 11)
}
