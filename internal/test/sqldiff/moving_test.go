package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
)

// newClocks returns the timestamps of some batches. They pass through the times of the rows, and often equal one or
// miss it by a millisecond. The last is much later.
func newClocks(r *rand.Rand, n int) (all []time.Time) {
	const step = 20 * time.Second
	last := epoch.Add(-time.Duration(r.IntN(3)) * step)
	for range n - 1 {
		next := last.Round(step).Add(time.Duration(r.IntN(4))*step + time.Duration(r.IntN(3)-1)*time.Millisecond)
		if next.After(last) {
			last = next
		}
		all = append(all, last)
	}
	return append(all, last.Add([]time.Duration{time.Minute, 24 * time.Hour, 31 * 24 * time.Hour}[r.IntN(3)]))
}

// script returns the batches of the history for a plan.
func (h history) script(t testing.TB, pl *plan.Plan) *scripted.Script {
	script, err := scripted.NewScript(pl, "p", nil, h.steps)
	if err != nil {
		t.Fatal(err)
	}
	for i, at := range h.clocks { // they are earlier than a step may say
		script.Input().Batches[i].Time = at
	}
	return script
}

// onTestClock makes a query for PostgreSQL read the clock that the test sets.
var onTestClock = strings.NewReplacer(
	"now()", "test_clock()", "current_timestamp", "test_clock()", "current_date", "test_clock()::date",
	"localtimestamp", "test_clock()::timestamp",
)

func readsClock(text string) bool { return onTestClock.Replace(text) != text }

var comparisons = []string{" < ", " <= ", " > ", " >= ", " > ", " <= ", " = ", " <> ", " IS DISTINCT FROM "}

// clockCondition compares the clock with the values of a row.
func (g *generator) clockCondition(columns []column) string {
	at, other, n := g.operand(kTime, columns), g.operand(kTime, columns), "("+g.operand(kInt, columns)+" % 4)"
	span := oneOf(g, "interval '20 seconds'", "interval '40 seconds'", "interval '1 minute'")
	sides := oneOf(g,
		[2]string{at, "now()"},
		[2]string{at, "now() - " + span},
		[2]string{at + " + " + span, "current_timestamp"},
		[2]string{at + " - interval '1 month'", "now() - interval '1 month' - " + span},
		[2]string{"date_trunc('minute', " + at + ")", "date_trunc('minute', now())"},
		[2]string{"(" + at + ")::timestamp", "localtimestamp + " + span},
		[2]string{g.operand(kDate, columns), "current_date - 458"},
		[2]string{"current_date - " + g.operand(kDate, columns), "458"},
		[2]string{n, "extract(minute FROM now())"},
		[2]string{"now() - " + at, span},
		[2]string{at + " - now()", n + " * " + span},
		[2]string{"extract(epoch FROM now() - " + at + ")", oneOf(g, "40", n+" * 20")},
		[2]string{"now() - " + n + " * " + span, at},
		[2]string{"coalesce(" + other + ", now())", at},
		[2]string{"greatest(" + other + ", now() - " + span + ")", at},
		[2]string{"date_trunc('minute', now() + " + n + " * " + span + ")", at},
		[2]string{"CASE WHEN " + other + " > now() THEN now() ELSE " + other + " END", at},
	)
	if g.chance(8) {
		return "(" + at + " BETWEEN now() - " + span + " AND now())"
	}
	first := g.IntN(2)
	return "(" + sides[first] + oneOf(g, comparisons...) + sides[1-first] + ")"
}

// movingCondition compares the values of a row with the clock, or with a subquery that does not read the row.
func (g *generator) movingCondition(columns []column) string {
	if g.chance(2) {
		return g.clockCondition(columns)
	}
	k, t, name := oneOf(g, kInt, kInt, kNumber, kText, kTime), oneOf(g, untimed...), g.alias()
	own := t.as(name)
	from := " FROM " + t.name + " " + name + oneOf(g, "", " WHERE "+g.condition(1, 0, own))
	value := g.operand(k, own)
	bound := oneOf(g,
		"(SELECT "+oneOf(g, "min(", "max(")+value+")"+from+")",
		"(SELECT "+value+from+" ORDER BY 1 DESC NULLS LAST LIMIT 1 OFFSET 1)",
		"coalesce((SELECT "+value+from+" ORDER BY 1 LIMIT 1), "+g.operand(k, nil)+")",
		fmt.Sprintf(ofKind[k].fromInt, "(SELECT count(*) % 5"+from+")"),
	)
	x := g.operand(k, columns)
	return "(" + oneOf(g,
		x+oneOf(g, comparisons...)+bound,
		bound+oneOf(g, comparisons...)+x+" OR "+g.condition(1, 0, columns),
		x+oneOf(g, " < ", " >= ")+oneOf(g, "ANY", "ALL")+" (SELECT "+value+from+")",
	) + ")"
}
