package losses

import (
	"os"
	"path/filepath"
	"testing"
)

const latestOrders = "states:\n  latest: {latest: {from: orders, key: id}}\nstreams:\n"

const ordersByID = `pipeline: p
sources:
  orders:
    file: {paths: ['orders-*.jsonl']}
    decode: json
    types: {id: int, amount: int, at: timestamp}
    time: {field: at, lateness: 0s}
`

func TestAStepOfSingleBatchesRefusesChangingRows(t *testing.T) {
	t.Parallel()
	for _, step := range []string{
		"{sort: [amount]}", "{limit: 5}", "{batch_aggregate: {amount: sum(amount)}}",
		"{join: {with: orders, on: {id: id}, per_batch: true, as: o}}",
	} {
		p := newProject(t, "p.yaml", ordersByID+latestOrders+"  revenue: {from: latest, steps: ["+step+", {aggregate: {total: sum(amount)}}]}\n")
		p.send("orders", `{"id":1,"amount":500,"at":"2026-03-01T10:00:00Z"}`)
		p.says(p.start(exitUsage), "cannot take back a row", "to_events: new_values")
		p.edit("steps: [", "steps: [{to_events: new_values}, ")
		p.run()
		p.expect(step, p.rows("SELECT total FROM revenue"), "500")
	}
}

func TestAHistoryOfATableIsRefused(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", ordersByID+latestOrders+
		"  found: {from: orders, steps: [{lookup: {state: past, key: id, as: p, as_of: at}}, {aggregate: {total: sum(p.amount)}}]}\n")
	p.edit("states:\n", "states:\n  past: {latest: {from: latest, key: id, history: 30d}}\n")
	p.send("orders", `{"id":1,"amount":500,"at":"2026-03-01T10:00:00Z"}`, `{"id":1,"amount":27,"at":"2026-03-01T11:00:00Z"}`,
		`{"id":2,"amount":0,"at":"2026-03-01T12:00:00Z"}`)
	p.says(p.start(exitUsage), "has no earlier versions", "read the source")
	p.edit("from: latest, key", "from: orders, key")
	p.run()
	p.expect("the total", p.rows("SELECT total FROM found"), "527")
}

func TestAStaticTableWithoutBytesStopsTheStart(t *testing.T) {
	for format, c := range map[string]struct{ rows, none string }{
		"csv":  {"customer,rate\nann,10\n", "customer,rate\n"},
		"json": {`{"customer":"ann","rate":10}` + "\n", "\n"},
	} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.yaml", ordersInYAML+"  revenue: {from: orders, steps: "+
				"[{lookup: {state: rates, key: customer, as: r}}, {aggregate: {total: sum(amount * r.rate)}}]}\n"+
				"states:\n  rates: {static: {file: {paths: ['rates-*']}, decode: "+format+", types: {rate: int}, key: customer}}\n")
			export := func(name, text string) { p.check(os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600)) }
			p.send("orders", order("ann", 1, "01", "09:00"))
			export("rates-1", "")
			p.says(p.start(exitStopped), "rates-1 has no bytes")
			export("rates-1", c.rows)
			export("rates-2", "")
			p.run()

			p.send("orders", order("ann", 50, "01", "10:00"))
			export("rates-1", "")
			export("rates-2", c.none)
			p.says(p.start(exitStopped), "rates-1 has no bytes")
			export("rates-1", c.rows)
			p.run()

			p.send("orders", order("ann", 7, "01", "11:00"))
			export("rates-1", c.none)
			p.run()
			p.expect("the total", p.rows("SELECT total FROM revenue"), "510")
		})
	}
}

func TestASourceThatCanReopenWindowsOfDistinctValuesIsALoss(t *testing.T) {
	for _, window := range []string{"{tumbling: 1h}", "{sliding: 1h, every: 30m}"} {
		t.Run(window, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.yaml", ordersInYAML+
				"  hours: {from: orders, steps: [{window: "+window+"}, {aggregate: {n: count_distinct(customer)}}]}\n")
			p.send("orders", order("ann", 1, "01", "09:00"), order("ann", 3, "01", "12:00"))
			p.run()
			p.edit("from: orders", "from: [orders, more]", "streams:\n", "  more: {file: {paths: ['more-*.jsonl']}, decode: json, "+
				"types: {customer: string, at: timestamp}, time: {field: at, lateness: 1s}}\nstreams:\n")
			p.send("more", order("ann", 5, "01", "09:10"), order("ann", 7, "01", "12:00"))
			p.says(p.exits(exitUsage, "migrate", "--accept"), "state hours may count a distinct value twice", "--rebuild hours")
			p.migrate(0, "--rebuild", "hours")
			p.run()
			p.expect("the largest count", p.rows("SELECT max(n) FROM hours"), "1")
		})
	}
}

func TestAnEditOfADefaultKeepsTheHistoryVerifiable(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", `SET pipeline = 'p';
		CREATE TABLE orders (shop text, amount int) WITH (connector = 'file', paths = 'orders-*.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW total AS SELECT sum(amount) AS amount FROM orders;
		CREATE MATERIALIZED VIEW shops AS SELECT shop, sum(amount) AS amount FROM orders GROUP BY shop;`)
	p.send("orders", `{"amount":1}`)
	p.run()
	for _, edit := range [][2]string{{"shop text", "shop text DEFAULT 'web'"}, {"'web'", "'app'"}, {" DEFAULT 'app'", ""}} {
		p.edit(edit[0], edit[1])
		p.send("orders", `{"amount":10}`)
		p.run()
		p.exits(0, "replay", "--verify")
		p.says(p.exits(0, "query", "total", "--at-txid", "1", "--format", "json"), `"amount": 1}`)
	}
	p.expect("the shops", p.rows("SELECT amount FROM shops ORDER BY shop"), "10", "10", "11")
}
