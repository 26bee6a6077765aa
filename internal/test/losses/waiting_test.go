package losses

import (
	"strings"
	"testing"
)

const daily = "SELECT window_start, sum(amount) AS total FROM orders, tumble(at, interval '1 day') GROUP BY window_start"

// withOpenDay returns a project whose sink has yet to get a day with orders of 500 and 20.
func withOpenDay(t *testing.T) *project {
	t.Parallel()
	p := newProject(t, "shop.sql", stream("orders")+sink(daily))
	p.send("orders", event(1, 500, "01:00"), event(2, 20, "03:00"))
	p.run()
	return p
}

func TestAShorterWindowOfASinkIsALoss(t *testing.T) {
	p := withOpenDay(t)
	p.edit("1 day", "1 hour")
	p.expect("the offers", p.offers("--accept"),
		"--accept --rebuild out --accept-loss out: repeated out missed out (1)",
		"--accept --start-empty out: history out missed out (1)")

	p.text += declaredAccept
	p.says(p.start(exitStopped), "sink out may miss the results of 1 open window", "SET migration.accept_loss = 'out'")
	p.text += "SET migration.accept_loss = 'out';"
	p.says(p.run(), "sink out may miss the results of 1 open window")
}

func TestAnotherAggregateInTheSameWindowsIsExact(t *testing.T) {
	p := withOpenDay(t)
	p.edit("sum(amount)", "sum(amount * 2)")
	p.expect("the offers", p.offers(), "--accept --rebuild out:", "--accept:")

	p.migrate(0, "--accept", "--rebuild", "out")
	p.send("orders", strings.Replace(event(3, 1, "00:00"), "01-01", "01-03", 1))
	p.run()
	p.expect("the totals", p.delivered("total"), "1040")
}

const unpaid = `SELECT i.id FROM invoices i WHERE NOT EXISTS (
	SELECT FROM payments p WHERE p.id = i.id AND p.at BETWEEN i.at AND i.at + interval '3 hours')`

// sendInvoices sends three unpaid invoices. With three hours to pay, the first is overdue.
func (p *project) sendInvoices() {
	p.send("invoices", event(1, 0, "01:00"), event(2, 0, "03:00"), event(3, 0, "05:00"))
	p.send("payments", event(9, 0, "05:00"))
	p.run()
	p.expect("the alerts", p.delivered("id"), "1")
}

func TestRefillingAJoinWithAnotherIntervalIsALoss(t *testing.T) {
	for _, interval := range []string{"1 hour", "9 hours"} {
		t.Run(interval, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "shop.sql", stream("invoices")+stream("payments")+sink(unpaid))
			p.sendInvoices()
			p.edit("3 hours", interval)
			refused := p.migrate(exitRefused, "--accept", "--rebuild", "out", "--dry-run")
			p.expect("the losses", []string{summarize(refused.Losses)}, " repeated out missed out (2)")
			p.offers("--accept", "--rebuild", "out")
		})
	}
}

func TestAnAddedAsOfLookupRepeatsNoRowUnasked(t *testing.T) {
	t.Parallel()
	const prices = `CREATE TABLE prices (customer text PRIMARY KEY, amount int, at timestamptz) WITH (connector = 'file',
		paths = 'prices-*.jsonl', format = 'json', event_time = 'at', lateness = '0s', history = '30d');`
	p := newProject(t, "shop.sql", stream("orders")+prices+sink("SELECT o.id FROM orders o"))
	p.send("prices", event(0, 7, "00:00"))
	p.send("orders", event(1, 0, "01:00"), event(2, 0, "03:00"))
	p.run()
	p.edit("o.id FROM orders o", "o.id, p.amount FROM orders o JOIN prices FOR SYSTEM_TIME AS OF o.at p USING (customer)")
	p.expect("the offers", p.offers("--accept"),
		"--accept --start-empty out:",
		"--accept --rebuild out --accept-loss out: repeated out")

	p.migrate(0, "--accept", "--start-empty", "out")
	p.send("orders", event(3, 0, "04:00"), event(4, 0, "09:00"))
	p.send("prices", event(0, 8, "08:00"))
	p.run()
	p.expect("the orders", p.delivered("id"), "1", "2", "3")
	p.expect("their prices", p.delivered("amount"), "7", "<nil>", "<nil>")
}

const unpaidInYAML = `pipeline: shop
sources:
  invoices: {file: {paths: [invoices-*.jsonl]}, decode: json, time: {field: at, lateness: 0s}, types: {id: int, at: timestamp}}
  payments: {file: {paths: [payments-*.jsonl]}, decode: json, time: {field: at, lateness: 0s}, types: {id: int, at: timestamp}}
streams:
  unpaid: {from: invoices, steps: [` + antiJoin + `{keep: [id]}]}
sinks:
  out: {from: unpaid, file: {dir: out}}
`

const antiJoin = "{join: {with: payments, kind: anti, on: {id: id}, within: 3h}}, "

// countedPayments begins the streams with another reader of the source payments.
const countedPayments = "streams:\n  paid: {from: payments, steps: [{aggregate: {n: count()}}]}\n"

func TestARemovedJoinWithWaitingRowsNeedsDrop(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.yaml", unpaidInYAML)
	p.edit("streams:\n", countedPayments)
	p.sendInvoices()
	p.edit(antiJoin, "")
	p.says(p.start(exitStopped), "sink out may miss the results of 2 unmatched rows in the join of invoices and payments")
	p.expect("the offers", p.offers()[:1], "--drop unpaid.join: missed out (2)")
	p.says(p.exits(exitUsage, "migrate", "--accept"), "2 unmatched rows")
	p.says(p.exits(exitUsage, "migrate", "--accept-loss", "typo"), "no sink, view or state of that name")

	p.migrate(0, "--accept-loss", "out")
	p.run()
}

func TestARemovedJoinIsNoLossWithoutItsSink(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.yaml", unpaidInYAML)
	p.edit("streams:\n", countedPayments+"  billed: {from: invoices, steps: [{aggregate: {n: count()}}]}\n")
	p.sendInvoices()
	p.edit("  unpaid: {from: invoices, steps: ["+antiJoin+"{keep: [id]}]}\n", "", "sinks:\n  out: {from: unpaid, file: {dir: out}}\n", "")
	p.run()
}

func TestRefillingWindowsThatFollowAnotherWatermarkIsALoss(t *testing.T) {
	t.Parallel()
	const refunds = "CREATE MATERIALIZED VIEW refunded AS SELECT count(*) FROM refunds;"
	p := newProject(t, "shop.sql", stream("orders")+stream("refunds")+refunds+sink(strings.Replace(daily, "1 day", "1 hour", 1)))
	p.send("orders", event(1, 500, "01:00"), event(2, 20, "05:00"))
	p.send("refunds", event(3, 0, "00:30"))
	p.run()
	p.expect("the totals", p.delivered("total"), "500")
	p.edit("FROM orders,", "FROM (TABLE orders UNION ALL TABLE refunds) AS both_streams,")
	p.says(summarize(p.migrate(exitRefused, "--dry-run", "--accept", "--rebuild", "out").Losses), "repeated out")
}
