package losses

import (
	"fmt"
	"strings"
	"testing"
)

// queries has each kind of operator over the orders that pass a filter, which are $o.
var queries = map[string]string{
	"rows":      "SELECT customer, amount FROM $o o",
	"aggregate": "SELECT customer, sum(amount) a, sum(fee) f, avg(id), count(DISTINCT amount) FROM $o o GROUP BY 1",
	"total":     "SELECT sum(amount), max(fee) FROM $o o",
	"nested":    "SELECT n, sum(a) a, sum(f) f FROM (SELECT count(*) n, max(amount) a, max(fee) f FROM $o o GROUP BY customer) g GROUP BY 1",
	"windows":   "SELECT window_start, customer, sum(amount) a, sum(fee) f FROM $o o, tumble(at, interval '2 hours') GROUP BY 1, 2",
	"sessions": `SELECT customer, began, sum(amount) a, sum(fee) f
		FROM (SELECT *, session_start(at, interval '30 minutes') OVER (PARTITION BY customer) began FROM $o o) s GROUP BY 1, 2`,
	"distinct": "SELECT DISTINCT customer, amount FROM $o o",
	"top": `SELECT customer, id, amount, fee
		FROM (SELECT *, rank() OVER (PARTITION BY customer ORDER BY amount) r FROM $o o) t WHERE r <= 3`,
	"over":       "SELECT id, fee, sum(amount) OVER w a, sum(fee) OVER w f FROM $o o WINDOW w AS (PARTITION BY customer ORDER BY id)",
	"table join": "SELECT region, sum(amount) a, sum(fee) f, sum(id) i FROM $o o JOIN customers ON name = customer GROUP BY 1",
	"interval join": `SELECT a.id, a.fee, a.amount, b.id other, b.fee other_fee
		FROM $o a JOIN $o b ON a.customer = b.customer AND b.at BETWEEN a.at AND a.at + interval '1 hour'`,
	"lookup": `SELECT o.id, o.fee, r.amount, r.fee earlier FROM orders o,
		LATERAL (SELECT amount, fee FROM $o r WHERE r.customer = o.customer AND r.at <= o.at ORDER BY r.at DESC LIMIT 1) r`,
	"clock": "SELECT customer, sum(amount) a, sum(fee) f FROM $o o WHERE at > now() - interval '30000 days' GROUP BY 1",
	"union": "SELECT k, sum(n) FROM (SELECT customer k, amount n FROM $o o UNION ALL SELECT region, 1 FROM customers) u GROUP BY 1",
}

// Each order has the limit that applies at its time, so a view that is never edited computes the right rows.
func TestEachOperatorAppliesAnAcceptedFilterFromThenOn(t *testing.T) {
	for name, query := range queries {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from := func(limit string) string {
				return strings.ReplaceAll(query, "$o", "(SELECT * FROM orders WHERE amount >= "+limit+")")
			}
			s := newFileShop(t, view("edited", from("1")), view("model", from("least")), view("reader", "SELECT count(*) FROM edited"))
			s.least = 1
			hour := 0
			sell := func() {
				t.Helper()
				s.sell(sale{"a", 2, hour}, sale{"b", 9, hour}, sale{"a", 7, hour + 1}, sale{"b", 3, hour + 3}, sale{"a", 8, hour + 3})
				hour += 3
				want := s.rows("TABLE model")
				if len(want) == 0 {
					t.Fatal("the query has no rows")
				}
				s.expect("TABLE edited", want...)
				s.expect("TABLE reader", fmt.Sprint(len(want)))
			}
			sell()
			for _, least := range []int{5, 1} {
				s.edit(fmt.Sprint("amount >= ", s.least), fmt.Sprint("amount >= ", least))
				s.least = least
				s.refuses("--accept")
				s.must("migrate", "--accept")
				s.settle("a", fmt.Sprint("region ", least))
				sell()
			}
			before := s.rows("TABLE edited")
			s.edit(" orders ", " sales ")
			s.must("migrate", "--rename", "orders=sales")
			s.expect("TABLE edited", before...)
			sell()
		})
	}
}

// So many open sessions of one key are rows of an index.
func TestManyOpenSessionsSurviveARemovedAggregate(t *testing.T) {
	s := newFileShop(t, view("visits", `SELECT customer, began, sum(fee) f, sum(amount) a FROM
		(SELECT *, session_start(at, interval '30 minutes') OVER (PARTITION BY customer) began FROM orders) s GROUP BY 1, 2`))
	s.edit("lateness = '0s'", "lateness = '1000h'")
	var orders []sale
	for hour := range 400 {
		orders = append(orders, sale{"a", 3, hour})
	}
	s.sell(orders...)
	s.edit("sum(fee) f, ", "")
	s.must("migrate", "--accept")
	s.sell(orders[:100]...)
	s.sell(sale{"b", 1, 1400})
	s.sell(sale{"b", 1, 1400})
	s.expect("SELECT a, count(*) FROM visits WHERE customer = 'a' GROUP BY a", "3,300", "6,100")
}
