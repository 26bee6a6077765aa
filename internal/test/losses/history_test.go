package losses

import (
	"strings"
	"testing"
	"time"
)

const revenue = "CREATE MATERIALIZED VIEW revenue AS SELECT customer, count(*) AS n, sum(amount) AS total FROM orders GROUP BY customer;\n"

// withRevenue returns a project that migrates automatically, and has counted orders of 500 and 20.
func withRevenue(t *testing.T) *project {
	t.Parallel()
	p := newProject(t, "shop.sql", "SET migration.auto = true;\n"+stream("orders")+revenue)
	p.send("orders", event(1, 500, "01:00"), event(2, 20, "03:00"))
	p.run()
	return p
}

func TestAnOlderFileDeletesNoAggregateWhoseInputIsGone(t *testing.T) {
	p := withRevenue(t)
	p.expire("orders")
	newer := p.text
	p.edit(", sum(amount) AS total", "")
	p.says(p.start(exitStopped), "view revenue would lose the stored values")
	p.expect("the offers", p.offers(),
		"--accept: values revenue",
		"--rebuild revenue --from-input: history revenue",
		"--start-empty revenue: history revenue")

	p.text = newer
	p.run()
	p.expect("the view", p.rows("TABLE revenue"), "a,2,520")
}

func TestAStartWarnsOfTheValuesThatItDeletes(t *testing.T) {
	p := withRevenue(t)
	p.edit(", sum(amount) AS total", "")
	p.says(p.run(), "the change deletes stored values of revenue")
	p.expect("the view", p.rows("TABLE revenue"), "a,2")
}

func TestTheOfferForANewColumnOfALookupIsExact(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.sql", stream("orders")+`
CREATE TABLE customers (customer text PRIMARY KEY, id int) WITH (connector = 'file', paths = 'customers-*.jsonl', format = 'json');
CREATE MATERIALIZED VIEW revenue AS SELECT c.id, sum(o.amount) AS total
	FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c USING (customer) GROUP BY c.id;`)
	p.send("customers", event(1, 3, "00:00"))
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.expire("orders")
	p.edit("KEY, id int", "KEY, id int, amount int", "GROUP BY", "WHERE c.amount > 0 GROUP BY")
	p.expect("the first offer", p.offers()[:1], "--accept --rebuild customers:")

	p.migrate(0, "--accept", "--rebuild", "customers")
	p.send("orders", event(2, 28, "02:00"))
	p.run()
	p.expect("the view", p.rows("TABLE revenue"), "1,528")
}

func TestAnOfferThatRebuildsATotalSaysSo(t *testing.T) {
	t.Parallel()
	hourly := "CREATE MATERIALIZED VIEW hourly AS " + strings.Replace(daily, "1 day", "1 hour", 1) + ";\n"
	p := newProject(t, "shop.sql", stream("orders")+revenue+hourly)
	p.send("orders", event(1, 500, "01:00"), event(2, 20, "03:00"))
	p.run()
	p.expire("orders")
	p.send("orders", event(3, 8, "04:00"))
	p.run()
	p.edit("AS total", "AS paid", "GROUP BY customer", "WHERE amount > 0 GROUP BY customer")
	p.offers()
	for _, o := range p.migrate(exitRefused, "--dry-run").Offers {
		p.restoring(func() {
			p.migrate(0, o.Args...)
			p.run()
			losses := summarize(o.Losses)
			if !strings.Contains(losses, "history revenue") {
				p.expect(strings.Join(o.Args, " "), p.rows("SELECT paid FROM revenue"), "528")
			}
			if !strings.Contains(losses, "history hourly") {
				p.expect(strings.Join(o.Args, " "), p.rows("SELECT paid FROM hourly"), "20", "500")
			}
		})
	}
}

func TestARebuildKeepsClosedWindowsOrStatesTheirLoss(t *testing.T) {
	inYAML := `pipeline: shop
sources:
  orders: {file: {paths: [orders-*.jsonl]}, decode: json, time: {field: at, lateness: 0s}, types: {amount: int, at: timestamp}}
streams:
  hourly: {from: orders, steps: [{filter: amount > 0}, {window: {tumbling: 1h}}, {aggregate: {total: sum(amount)}}]}
`
	inSQL := stream("orders") + `CREATE MATERIALIZED VIEW hourly AS SELECT window_start, sum(amount) AS total
		FROM orders, tumble(at, interval '1 hour') WHERE amount > 0 GROUP BY window_start;`
	for name, c := range map[string]struct{ file, text, filter string }{
		"YAML":        {"shop.yaml", inYAML, "amount > 1"},
		"SQL":         {"shop.sql", inSQL, "amount > 0"},
		"edited, SQL": {"shop.sql", inSQL, "amount > 1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, c.file, c.text)
			p.send("orders", event(1, 500, "01:00"), event(2, 20, "03:00"))
			p.run()
			p.expire("orders")
			p.send("orders", event(3, 8, "05:00"), event(4, 2, "07:00"))
			p.run()
			p.edit("amount > 0", c.filter)
			r := p.migrate(0, "--rebuild", "hourly", "--from-input")
			losses := summarize(r.Losses)
			p.run()
			isKept := len(p.rows("SELECT total FROM hourly WHERE total = 500")) > 0
			if isStated := strings.Contains(losses, "windows hourly"); isKept == isStated {
				t.Errorf("the losses are%s, but the first window is kept: %t", losses, isKept)
			}
			if isPromised := strings.Contains(strings.Join(r.Warnings, "\n"), "keeps the stored rows"); isPromised != isKept {
				t.Errorf("the warnings are %q, but the first window is kept: %t", r.Warnings, isKept)
			}
		})
	}
}

func TestADryRunPrintsThePlan(t *testing.T) {
	p := withRevenue(t)
	p.edit("GROUP BY", "WHERE amount > 20 GROUP BY")
	p.text += "CREATE MATERIALIZED VIEW overall AS SELECT sum(total) FROM revenue;"
	p.expect("the table", strings.Split(p.exits(0, "migrate", "--dry-run", "--accept"), "\n"),
		"changed  view revenue  its query has changed; its rows are kept, and its query applies from now on",
		"filled   view overall  added, and computed from stored rows",
		"where rows are kept, earlier input stays counted, even the records that the edit would filter out",
		"nothing is lost",
		"")
	var parts []string
	for _, part := range p.migrate(0, "--dry-run").Parts {
		parts = append(parts, part.Subject.String()+" "+string(part.Outcome)+" "+string(part.From))
	}
	p.expect("the parts", parts, "view overall filled recorded_input", "view revenue filled recorded_input")
}

func TestThePlanSaysSinceWhenAFillHasItsInput(t *testing.T) {
	before := time.Now().Truncate(time.Second)
	p := withRevenue(t)
	if part := p.migrate(0, "--dry-run", "--rebuild", "revenue").Parts[0]; !part.Since.IsZero() {
		t.Errorf("with all input, the plan has %+v", part)
	}
	p.expire("orders")
	flags := []string{"--dry-run", "--rebuild", "revenue", "--from-input"}
	since := p.migrate(0, flags...).Parts[0].Since
	if since.Before(before) || since.After(time.Now()) {
		t.Errorf("the input was read after %s, but the plan says %s", before, since)
	}
	p.says(p.exits(0, "migrate", flags...), "only the input that was read after "+since.Format(time.RFC3339))
}

func TestAStateThatMustBeRebuiltTooGetsOffersThatWork(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.yaml", `pipeline: shop
sources:
  orders: {file: {paths: [orders-*.jsonl]}, decode: json, time: {field: at, lateness: 0s}, types: {at: timestamp, paid: timestamp}}
streams:
  hourly: {from: orders, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}
  daily: {from: orders, steps: [{window: {tumbling: 24h}}, {aggregate: {n: count()}}]}
`)
	p.send("orders", `{"at":"2024-01-01T01:00:00Z","paid":"2024-01-01T02:00:00Z"}`)
	p.run()
	p.expire("orders")
	p.edit("field: at", "field: paid")
	refused := p.migrate(exitRefused, "--dry-run", "--accept", "--start-empty", "hourly")
	p.says(refused.Refusal, "daily is kept and depends on the previous event time")
	if len(refused.Offers) == 0 {
		t.Fatal("nothing is offered")
	}
	for _, o := range refused.Offers {
		p.restoring(func() { p.says(summarize(p.migrate(0, o.Args...).Losses), "history daily") })
	}
}
