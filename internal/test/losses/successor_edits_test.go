package losses

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

const (
	totals = "SELECT customer, sum(amount) AS total, count(*) AS n FROM orders WHERE amount > 0 GROUP BY customer"
	hourly = `SELECT window_start, customer, sum(amount) AS total, count(*) AS n FROM orders, tumble(at, interval '1 hour')
		WHERE amount > 0 GROUP BY window_start, customer`
)

var (
	revenueView = view("revenue", totals)
	overall     = view("overall", "SELECT sum(total) FROM revenue")
)

// openShop returns a shop in which a has bought for 500, and b for 20.
func openShop(t *testing.T, statements ...string) *fileShop {
	t.Helper()
	t.Parallel()
	s := newFileShop(t, statements...)
	s.sell(sale{"a", 500, 0}, sale{"b", 20, 0})
	return s
}

func TestEditsThatNeedNoDecision(t *testing.T) {
	for name, c := range map[string]struct{ old, with, view, rows, sum string }{
		"having":         {"BY customer", "BY customer HAVING sum(amount) > 21", "revenue", "a,507,2", "507"},
		"excluded key":   {"WHERE", "WHERE customer <> 'a' AND", "revenue", "b,21,2", "21"},
		"renamed column": {"total", "paid", "revenue", "a,507,2 b,21,2", "528"},
		"renamed view":   {"revenue", "income", "income", "a,507,2 b,21,2", "528"},
		"unused column":  {"id int,", "note text,", "revenue", "a,507,2 b,21,2", "528"},
	} {
		t.Run(name, func(t *testing.T) {
			s := openShop(t, revenueView, overall)
			s.edit(c.old, c.with)
			s.must("migrate")
			s.sell(sale{"a", 7, 1}, sale{"b", 1, 1})
			s.expect("TABLE "+c.view, strings.Fields(c.rows)...)
			s.expect("TABLE overall", c.sum)
		})
	}
}

func TestARemovedAggregateNeedsAccept(t *testing.T) {
	s := openShop(t, revenueView, overall)
	s.edit(", count(*) AS n", "")
	s.refuses("--accept")
	s.must("migrate", "--accept")
	s.sell(sale{"a", 7, 1}, sale{"b", 1, 1})
	s.expect("TABLE revenue", "a,507", "b,21")
	s.expect("TABLE overall", "528")
}

func TestDroppedOperatorOfAReaderLeavesItsInput(t *testing.T) {
	s := openShop(t, revenueView, overall)
	s.edit(", count(*) AS n", "")
	s.edit("sum(total)", "max(total)")
	s.must("migrate", "--accept")
	s.expect("TABLE overall", "500")
}

func TestExcludedKeyReturnsWithItsTotal(t *testing.T) {
	s := openShop(t, revenueView)
	s.edit("WHERE", "WHERE customer <> 'a' AND")
	s.must("migrate")
	s.text += overall
	s.must("migrate")
	s.sell(sale{"a", 7, 1})
	s.expect("TABLE overall", "20")
	s.edit("<> 'a'", "NOT IN ('b', 'c')")
	s.must("migrate")
	s.expect("TABLE revenue", "a,507,2")
	s.define(revenueView, overall)
	s.must("migrate")
	s.expect("TABLE overall", "527")
}

func TestExcludedKeyStillGuardsAnExpression(t *testing.T) {
	s := openShop(t, view("shares", "SELECT amount, sum(1000 / amount) FROM orders GROUP BY amount"))
	s.edit("GROUP", "WHERE amount > 20 GROUP")
	s.must("migrate", "--accept")
	s.sell(sale{"a", 0, 1}, sale{"a", 500, 1})
	s.expect("TABLE shares", "500,4")
}

func TestRemovedAggregateMayHaveRejectedRecords(t *testing.T) {
	const shares = "SELECT customer, count(*), sum(fee) AS fees, sum(1000 / amount) FROM orders GROUP BY customer"
	for _, policy := range []string{"stop", "skip", "dead_letter"} {
		t.Run(policy, func(t *testing.T) {
			settings := "SET on_bad_record = '" + policy + "'"
			if policy == "dead_letter" {
				settings += "; SET dead_letters.file.dir = 'dead'"
			}
			s := openShop(t, settings, view("shares", shares))
			s.edit(", sum(fee) AS fees", "")
			s.must("migrate", "--accept")
			s.edit(", sum(1000 / amount)", "")
			plan := s.must("migrate", "--accept")
			if isChanged := strings.Contains(plan, "from now on"); isChanged != (policy != "stop") {
				t.Errorf("the plan is:\n%s", plan)
			}
			s.sell(sale{"a", 0, 1})
			s.expect("TABLE shares", "a,2", "b,1")
		})
	}
}

func TestAcceptedExpressionAndAggregateReachASink(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out.db")
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "CREATE TABLE out (customer text NOT NULL PRIMARY KEY, total integer)"); err != nil {
		t.Fatal(err)
	}
	s := openShop(t, revenueView, overall,
		"CREATE TABLE out WITH (connector = 'sqlite', path = '"+path+"', table = 'out', key = 'customer') "+
			"AS SELECT customer, total FROM revenue")
	expectSink := func(want string) {
		t.Helper()
		var got string
		err := db.QueryRowContext(t.Context(), "SELECT group_concat(customer || total ORDER BY customer) FROM out").Scan(&got)
		if err != nil || got != want {
			t.Fatalf("the sink has %q (%v), want %q", got, err, want)
		}
	}
	s.edit("AS n", "AS n, avg(fee)::int AS mean")
	s.must("migrate", "--accept")
	s.sell(sale{"a", 7, 1})
	s.expect("TABLE revenue", "a,507,2,1003", "b,20,1,")
	expectSink("a507,b20")
	s.edit("sum(amount)", "sum(2 * amount)")
	s.edit("WHERE", "WHERE customer <> 'b' AND")
	s.text += "SET migration.name = 'double'; SET migration.accept = true;"
	s.sell(sale{"a", 3, 1})
	s.expect("TABLE revenue", "a,513,3,1004")
	s.expect("TABLE overall", "513")
	expectSink("a513")
}

func TestSharedOperatorIsCopied(t *testing.T) {
	for name, query := range map[string]string{"totals": totals, "windows": hourly} {
		t.Run(name, func(t *testing.T) {
			s := openShop(t, view("revenue", query), view("twin", query))
			s.define(view("revenue", strings.Replace(query, "> 0", "> 5", 1)), view("twin", query))
			s.must("migrate", "--accept")
			s.sell(sale{"a", 1, 0}, sale{"a", 7, 0}, sale{"a", 0, 2})
			s.expect("SELECT customer, total FROM revenue", "a,507", "b,20")
			s.expect("SELECT customer, total FROM twin", "a,508", "b,20")
		})
	}
}

func TestViewsDoNotShareAMixedHistory(t *testing.T) {
	above := func(limit int) string { return strings.Replace(totals, "> 0", fmt.Sprint("> ", limit), 1) }
	s := openShop(t, revenueView, view("large", above(100)))
	s.edit("> 0", "> 50")
	s.must("migrate", "--accept")
	s.edit("> 100", "> 50")
	s.refuses("--accept")
	s.must("migrate", "--accept")
	s.text += view("added", above(50)) + ";" + view("reader", "SELECT sum(l.total + r.total) FROM large l, revenue r")
	s.refuses("--start-empty")
	s.must("migrate", "--start-empty", "added")
	s.sell(sale{"a", 60, 1})
	s.expect("TABLE revenue", "a,560,2", "b,20,1")
	s.expect("TABLE large", "a,560,2")
	s.expect("TABLE added", "a,60,1")
	s.expect("TABLE reader", "1700")
}

func TestAmbiguousPartsAreEditedOneAtATime(t *testing.T) {
	parts := func(a, b string) string {
		return view("parts", strings.Replace(totals, "> 0", a, 1)+" UNION ALL "+strings.Replace(totals, "> 0", b, 1))
	}
	s := openShop(t, parts("> 100", "< 100"))
	s.define(parts("> 10", "< 10"))
	s.refuses("edit one part at a time", "--accept")
	s.define(parts("> 10", "< 100"))
	s.must("migrate", "--accept")
	s.define(parts("> 10", "< 10"))
	s.must("migrate", "--accept")
	s.sell(sale{"a", 11, 1}, sale{"b", 1, 1})
	s.expect("TABLE parts", "a,511,2", "b,21,2")
}

func TestOperatorOnUpdatingInputIsFilledAgain(t *testing.T) {
	s := openShop(t, revenueView, overall+" WHERE total > 100")
	s.edit("> 100", "> 10")
	s.edit("> 0", "> 1")
	s.must("migrate", "--accept")
	s.sell(sale{"b", 7, 1})
	s.expect("TABLE overall", "527")
}

func TestJoinCannotAcceptOtherRowsOfATable(t *testing.T) {
	s := openShop(t, view("north", "SELECT id, region FROM orders JOIN customers ON name = customer WHERE region = 'north'"))
	s.edit("= 'north'", "<> 'west'")
	s.refuses("--rebuild north", "--accept")
}

func TestClosedWindowsStayInTheirView(t *testing.T) {
	s := openShop(t, view("revenue", hourly), overall, "CREATE INDEX ON revenue (total)")
	s.sell(sale{"a", 7, 1000})
	s.edit(", count(*) AS n", "")
	s.edit("total", "paid")
	s.must("migrate", "--accept")
	s.edit("revenue", "income")
	s.must("migrate")
	s.edit("AS paid", "AS paid, min(amount) AS low")
	s.must("migrate", "--accept")
	s.sell(sale{"a", 9, 1000}, sale{"a", 1, 1002})
	s.expect("SELECT customer, paid, low FROM income", "a,16,9", "a,500,", "b,20,")
	s.expect("SELECT customer, low FROM income WHERE paid = 500", "a,")
	s.expect("TABLE overall", "536")
}

func TestRemovedViewReturns(t *testing.T) {
	for name, query := range map[string]string{"totals": totals, "windows": hourly} {
		t.Run(name, func(t *testing.T) {
			other := view("other", "SELECT count(*) FROM orders")
			s := openShop(t, other, view("revenue", query), overall)
			whole := s.text
			s.define(other)
			s.must("migrate")
			s.text = whole
			s.must("migrate")
			s.sell(sale{"a", 7, 0})
			s.define(other)
			s.sell(sale{"a", 1000, 1})
			s.text = whole
			s.refuses("--accept")
			s.edit("> 0", "> 1")
			s.must("migrate", "--accept", "--accept-loss", "revenue", "--accept-loss", "overall")
			s.sell(sale{"a", 3, 2}, sale{"a", 1, 4})
			s.expect("SELECT customer, sum(total) FROM revenue GROUP BY 1", "a,510", "b,20")
			s.expect("TABLE overall", "530")
		})
	}
}

// Large views are planned once, as layers that their readers refer to.
func TestEditBelowManyViews(t *testing.T) {
	views := []string{view("v0", totals)}
	for i := range 7 {
		views = append(views, view(fmt.Sprint("v", i+1),
			fmt.Sprintf("SELECT customer, a.total + b.total AS total FROM v%d a JOIN v%[1]d b USING (customer)", i)))
	}
	s := openShop(t, views...)
	s.edit("amount > 0", "amount > 5 AND customer <> 'b'")
	s.must("migrate", "--accept")
	s.sell(sale{"a", 7, 1}, sale{"a", 1, 1})
	s.expect("TABLE v7", fmt.Sprint("a,", 507<<7))
}

// Release 8657f48b filled an edited view although the file declared accept, for example for the sake of a table.
func TestADeclaredAcceptLeavesAnAutomaticFillAsItIs(t *testing.T) {
	for name, c := range map[string]struct {
		flags   []string
		expired bool
		want    string
	}{
		"declared":      {want: "a,14"},
		"expired input": {expired: true, want: "a,7"},
		"flag":          {flags: []string{"--accept"}, want: "a,7"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFileShop(t, revenueView)
			if c.expired {
				s.sell(sale{"a", 7, 0})
			} else {
				s.write("orders-0.jsonl", `{"id":1,"customer":"a","amount":7,"fee":1,"least":0,"at":"2024-01-01T00:00:00Z"}`+"\n")
				s.must("run", "--until", "caught-up", "--listen", "off")
			}
			s.edit("sum(amount)", "sum(2 * amount)")
			s.text += "SET migration.name = 'double'; SET migration.accept = true;"
			s.must("migrate", c.flags...)
			s.expect("SELECT customer, total FROM revenue", c.want)
		})
	}
}
