package losses

import "testing"

// These are the faults that TestRandomChains has found.

func TestATotalIsNotFilledFromAViewWithLessHistory(t *testing.T) {
	t.Parallel()
	const largest = `SELECT customer, amount FROM (SELECT *, row_number() OVER (PARTITION BY customer, window_start ORDER BY amount DESC) AS place
		FROM orders, tumble(at, interval '1 hour')) s WHERE place <= 2`
	const total = "CREATE MATERIALIZED VIEW total AS SELECT customer, sum(amount) FROM "
	p := newProject(t, "shop.sql", stream("orders")+total+"("+largest+") s GROUP BY customer;")
	p.send("orders", event(1, 500, "01:00"), event(2, 20, "03:00"))
	p.run()
	p.expire("orders")
	p.text = stream("orders") + "CREATE MATERIALIZED VIEW largest AS " + largest + ";\n" + total + "largest GROUP BY customer;"
	p.migrate(0, "--accept", "--backfill", "largest", "--from-input")

	p.edit("largest GROUP BY", "largest WHERE amount > 5 GROUP BY")
	p.expect("the first offer", p.offers()[:1], "--accept:")
	p.migrate(0, "--accept")
	p.send("orders", event(3, 1, "05:00"), event(4, 8, "05:10"), event(5, 0, "07:00"))
	p.run()
	p.expect("the view", p.rows("TABLE total"), "a,528")
}

func TestASinkThatLosesInAnyCaseDoesNotPreventAnExactFill(t *testing.T) {
	t.Parallel()
	const unpaid = "SELECT o.id FROM orders o LEFT JOIN payments p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '1 hour'"
	p := newProject(t, "shop.sql", deduplicated()+stream("payments")+totalRevenue+
		"CREATE MATERIALIZED VIEW unpaid AS "+unpaid+";\n"+sink("SELECT * FROM unpaid"))
	p.send("orders", event(1, 500, "01:00"))
	p.send("payments", event(2, 20, "01:10"))
	p.run()
	p.edit("dedup.by = 'id'", "dedup.by = 'id, customer'")
	first := p.migrate(exitRefused, "--dry-run").Offers[0]
	for _, l := range first.Losses {
		if l.Name != "out" {
			t.Errorf("the first command %q has the loss: %s", first.Args, l)
		}
	}
}
