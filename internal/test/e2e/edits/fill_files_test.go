package edits

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

var (
	revenue = view("revenue", "SELECT customer, sum(amount) AS total FROM orders GROUP BY customer")
	overall = view("overall", "SELECT sum(total) AS total FROM revenue")
	counted = view("counted", "SELECT count(*) AS n FROM orders")
	hourly  = view("hourly", `SELECT window_start, customer, sum(amount) AS total, count(*) AS n
		FROM orders, tumble(at, interval '1 hour') GROUP BY window_start, customer`)
)

func TestNewViewsHaveTheHistoryOfTheRowsThatTheyRead(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		stored, expired string
		queries         []string
	}{
		"a table beside a stream": {revenue, "customers", []string{
			"SELECT city, count(*) FROM customers GROUP BY city",
			"SELECT max(amount) FROM orders",
		}},
		"a table joined with a stream": {revenue, "customers", []string{
			"SELECT city, sum(amount) FROM orders JOIN customers ON id = customer GROUP BY city",
			"SELECT amount, city FROM orders LEFT JOIN customers ON id = customer",
			"SELECT a.amount, b.at, city FROM orders a LEFT JOIN customers ON id = a.customer LEFT JOIN orders b ON b.amount = length(city)",
			"SELECT k, count(*) FROM (SELECT id AS k FROM customers UNION ALL SELECT customer FROM orders) u GROUP BY k",
			"SELECT id AS k FROM customers UNION ALL SELECT customer FROM orders",
			"SELECT city, total FROM revenue JOIN customers ON id = customer",
		}},
		"a view of windows": {hourly, "orders", []string{
			"SELECT sum(total) AS total, sum(n) AS n, count(DISTINCT customer) AS customers FROM hourly",
			"SELECT * FROM hourly WHERE total > 3",
			"SELECT window_start, sum(total) FROM hourly GROUP BY window_start",
			"SELECT DISTINCT ON (window_start) window_start, customer FROM hourly ORDER BY window_start, total DESC",
			"SELECT city, sum(total) FROM hourly JOIN customers ON id = customer GROUP BY city",
			"SELECT total FROM hourly ORDER BY total LIMIT 3",
		}},
		"filtered windows with a computed column": {
			view("means", `SELECT window_end, avg(amount) AS mean FROM orders, hop(at, interval '1 hour', interval '2 hours')
				GROUP BY window_end HAVING count(*) > 3`),
			"orders",
			[]string{"SELECT min(mean), count(*) FROM means", "SELECT mean * 2 AS twice FROM means WHERE mean > 6"},
		},
		"windows that no view keeps": {
			strings.Replace(hourly, "MATERIALIZED ", "", 1) + view("large", "SELECT * FROM hourly WHERE total > 10"),
			"orders",
			[]string{"SELECT * FROM hourly"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var added string
			var names []string
			for i, query := range c.queries {
				names = append(names, fmt.Sprint("v", i))
				added += view(names[i], query)
			}
			s := newShop(t)
			edited, fresh := s.sql(t, c.stored), s.sql(t, c.stored+added)
			s.trade(edited, fresh)
			s.trade(edited, fresh)
			s.DeleteBelow(c.expired, 5)
			edited.Add(added)
			edited.Succeeds("migrate")
			agree(edited, fresh, names...)
			s.trade(edited, fresh)
			agree(edited, fresh, names...)
			edited.Succeeds("replay", "--verify")
		})
	}
}

func TestAReloadFillsFromWindowsAndFromAJoinedTable(t *testing.T) {
	t.Parallel()
	cities := view("cities", "SELECT city, sum(amount) FROM orders JOIN customers ON id = customer GROUP BY city")
	closed := view("closed", "SELECT sum(total) FROM hourly")
	s := newShop(t)
	edited, fresh := s.sql(t, hourly), s.sql(t, hourly+cities+closed)
	s.trade(edited, fresh)
	stop := edited.Start()
	edited.AwaitNext(ordersPerRound + 3)
	s.DeleteBelow("customers", 3)
	edited.Add(cities)
	edited.Tells(edited.Succeeds("reload"), "view cities: added, and filled from the recorded batches and from stored rows")
	s.DeleteBelow("orders", 5)
	edited.Add(closed)
	edited.Tells(edited.Succeeds("reload"), "view closed: added, and computed from stored rows")
	stop()
	s.trade(edited, fresh)
	agree(edited, fresh, "cities", "closed")
}

func TestPartialInputDoesNotReachTheReadersOfAKeptView(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	j := s.sql(t, revenue)
	s.trade(j)
	s.DeleteBelow("orders", 10)
	j.Add(counted + overall + `CREATE TABLE sent WITH (connector = 'sqlite', path = 'out.db', table = 'sent', create_table = true)
		AS SELECT * FROM revenue;`)
	const loss = "counted would lose history: orders/orders-0 now begins at offset 10"
	j.Tells(j.ExitsWith(3, "migrate", "--dry-run"), loss)
	j.Tells(j.HaltsWith(batch.CodePlanChanged).Says(loss, "--start-empty counted").Follow("migrate"), loss)
	j.Run(0)
	j.Holds("counted", "2")
	j.Holds("overall", "78")

	db, err := sql.Open("sqlite", filepath.Join(j.Dir, "out.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var sent int
	if err := db.QueryRowContext(t.Context(), "SELECT sum(total) FROM sent").Scan(&sent); err != nil || sent != 78 {
		t.Errorf("the sink has a total of %d, want 78: %v", sent, err)
	}
}

func TestAnEmptyStartStillJoinsTheStoredTable(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	j := s.sql(t, revenue)
	s.trade(j)
	j.Add(counted + view("cities", "SELECT city, amount FROM orders JOIN customers ON id = customer"))
	j.Succeeds("migrate", "--start-empty", "cities", "--start-empty", "counted")
	j.Run(0)
	j.Holds("counted", "0")
	s.Produce("orders", `{"customer":"c1","amount":7,"at":"2025-01-02T00:00:00Z"}`)
	j.Run(0)
	j.Holds("counted", "1")
	j.Holds("cities", "city1,7")
}

const sums = "  sums: {from: orders, steps: [{group_by: [customer]}, {aggregate: {total: sum(amount), n: count()}}]}\n"

func TestARefusalOffersToKeepTheRowsFirst(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	j := s.yaml(t, sums)
	s.trade(j)
	before := j.Rows("sums")
	s.DeleteBelow("orders", 10)
	j.Replace("[{group_by", "[{filter: amount > 1}, {group_by")
	j.Tells(j.ExitsWith(2, "migrate", "--rebuild", "sums"), "the stored rows stay as they are", "sums would lose history")
	j.HaltsWith(batch.CodePlanChanged).Says("--from-input", "sums would lose history").Follow("migrate")
	j.Holds("sums", before...)
}

func TestAFillReadsRenamedAndRewrittenRowsAndStoredWindows(t *testing.T) {
	t.Parallel()
	const (
		windows = "  hours: {from: orders, steps: [{group_by: [customer]}, {window: {tumbling: 1h}}, {aggregate: {total: sum(amount)}}]}\n"
		ranks   = "  %s: {from: orders, steps: [{top_n: {rows: 2, per: [customer], by: [amount]}}]}\n" +
			"  ranked: {from: %[1]s, steps: [{group_by: [customer]}, {aggregate: {total: sum(amount)}}]}\n"
		added = `  a: {from: totals, steps: [{group_by: [n]}, {aggregate: {total: sum(total)}}]}
  b: {from: least, steps: [{group_by: [customer]}, {aggregate: {most: max(amount)}}]}
  c: {from: hours, steps: [{group_by: [customer]}, {aggregate: {total: sum(total)}}]}
`
		totals = "  totals: {from: orders, steps: [{group_by: [customer]}, {aggregate: {n: count(), total: sum(amount)}}]}\n"
	)
	was := sums + windows + fmt.Sprintf(ranks, "small")
	is := totals + windows + fmt.Sprintf(ranks, "least") + added
	s := newShop(t)
	edited, fresh := s.yaml(t, was), s.yaml(t, is)
	s.trade(edited, fresh)
	s.trade(edited, fresh)
	s.DeleteBelow("orders", 10)
	edited.Replace(was, is)
	edited.Succeeds("migrate", "--accept", "--rename", "sums=totals", "--rename", "small.top=least.top",
		"--backfill", "a", "--backfill", "b", "--backfill", "c")
	edited.Run(0) // while nothing read the windows, no batch was started to close the last ones
	agree(edited, fresh, "a", "b", "c")
	s.trade(edited, fresh)
	agree(edited, fresh, "a", "b", "c")
}
