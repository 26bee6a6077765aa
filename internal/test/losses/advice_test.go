package losses

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/window"
)

const customers = "CREATE TABLE customers (customer text PRIMARY KEY, id int) " +
	"WITH (connector = 'file', paths = 'customers-*.jsonl', format = 'json');\n"

const counted = "CREATE MATERIALIZED VIEW counted AS SELECT customer, count(*) AS n FROM orders GROUP BY customer;\n"

// withExpiredOrders returns a project that has counted 528 in orders, of which only 28 can be read again.
func withExpiredOrders(t *testing.T, name, text string) *project {
	t.Parallel()
	p := newProject(t, name, text)
	p.send("customers", event(1, 3, "00:00"))
	p.send("refunds", event(1, 5, "00:00"), event(2, 50, "00:00"))
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.expire("orders")
	p.send("orders", event(2, 28, "02:00"))
	p.run()
	return p
}

// takesFirstOffer checks the command and the losses of the first offer, and applies it.
func (p *project) takesFirstOffer(want string) {
	p.t.Helper()
	p.expect("the first offer", p.offers()[:1], want)
	command, _, _ := strings.Cut(want, ":")
	p.migrate(0, strings.Fields(command)...)
	p.run()
}

func TestAWiderColumnBesideAnotherKeyKeepsItsRows(t *testing.T) {
	p := withExpiredOrders(t, "shop.sql", stream("orders")+revenue+counted)
	p.edit("amount int", "amount numeric", "customer, count(*) AS n FROM orders GROUP BY customer", "id, count(*) AS n FROM orders GROUP BY id")
	p.takesFirstOffer("--rebuild counted --from-input: history counted")
	p.expect("the revenue", p.rows("TABLE revenue"), "a,2,528")
	p.expect("the other view", p.rows("TABLE counted"), "2,1")
}

func TestARenamedColumnBesideANewViewKeepsItsRows(t *testing.T) {
	p := withExpiredOrders(t, "shop.sql", stream("orders")+revenue)
	p.edit("AS total", "AS paid")
	p.text += strings.ReplaceAll(counted, "customer", "id")
	p.takesFirstOffer("--backfill counted --from-input: history counted")
	p.expect("the revenue", p.rows("SELECT paid FROM revenue"), "528")
}

func TestEachViewGetsItsOwnChoice(t *testing.T) {
	refunded := "CREATE MATERIALIZED VIEW refunded AS SELECT customer, sum(amount) AS total FROM refunds GROUP BY customer;\n"
	p := withExpiredOrders(t, "shop.sql", stream("orders")+stream("refunds")+revenue+refunded)
	p.edit("GROUP BY", "WHERE amount > 30 GROUP BY")
	p.takesFirstOffer("--accept --rebuild refunded:")
	p.expect("the view whose input is gone", p.rows("SELECT total FROM revenue"), "528")
	p.expect("the view whose input is complete", p.rows("SELECT total FROM refunded"), "50")
}

func TestALookedUpTableIsRebuiltBesideAViewThatLosesHistory(t *testing.T) {
	p := withExpiredOrders(t, "shop.sql", stream("orders")+customers+counted+`
CREATE MATERIALIZED VIEW revenue AS SELECT c.id, sum(o.amount) AS total
	FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c USING (customer) GROUP BY c.id;`)
	p.edit("KEY, id int", "KEY, id int, amount int", "GROUP BY c.id", "WHERE c.amount > 0 GROUP BY c.id",
		"customer, count(*) AS n FROM orders GROUP BY customer", "id, count(*) AS n FROM orders GROUP BY id")
	p.takesFirstOffer("--accept --rebuild counted --rebuild customers --from-input: history counted")
	p.expect("the table", p.rows("SELECT amount FROM customers"), "3")
	p.expect("the revenue", p.rows("TABLE revenue"), "1,528")
}

func TestATableIsRebuiltForANewColumnThatASinkLooksUp(t *testing.T) {
	p := withExpiredOrders(t, "shop.sql", stream("orders")+customers+
		sink("SELECT o.id FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c USING (customer)"))
	p.edit("KEY, id int", "KEY, id int, amount int", "SELECT o.id", "SELECT o.id, c.amount")
	p.expect("the losses of accept alone", []string{summarize(p.migrate(0, "--accept", "--dry-run").Losses)}, " missed customers missed out")
	p.takesFirstOffer("--accept --rebuild customers:")
	p.send("orders", event(3, 1, "03:00"))
	p.run()
	p.expect("the amounts", p.delivered("amount"), "3", "<nil>", "<nil>")
}

type purchase struct {
	Customer string
	Amount   int64
	At       time.Time
}

// shop is a program with eight states and five sinks.
func shop(dir string, filters bool) *engine.Pipeline {
	p := engine.New("shop")
	orders := engine.From(p, "orders", file.Paths(filepath.Join(dir, "orders-*")), codec.JSON[purchase]()).
		EventTime(func(o purchase) time.Time { return o.At }, 0)
	if filters {
		orders = orders.Filter(func(o purchase) bool { return o.Amount > 20 })
	}
	customerOf := func(o purchase) string { return o.Customer }
	for i, name := range []string{"users", "visits", "carts", "sales", "totals"} {
		counts := engine.Aggregate(engine.GroupBy(orders, customerOf), name, agg.Count[purchase]("n"))
		rows := counting{counts: counts}.updates()
		if i > 0 {
			engine.To(rows, name+"_log", filesink.JSON[wordCount](filepath.Join(dir, "out", name)))
			continue
		}
		table := sqlsink.SQLite[wordCount](filepath.Join(dir, "out.db"), "t", "word", "n")
		engine.UpsertTo(engine.Inserts(rows), "mirror", table.Key("word").CreateTable())
	}
	for name, size := range map[string]time.Duration{"minutely": time.Minute, "hourly": time.Hour, "daily": 24 * time.Hour} {
		engine.Aggregate(engine.GroupByWindow(orders, window.Tumbling(size), customerOf, "customer"), name, agg.Count[purchase]("n"))
	}
	return p
}

func TestThePlanOfANewFilterInGoFitsOnAScreen(t *testing.T) {
	t.Parallel()
	p := newProject(t, "", "")
	execute := func(want int, filters bool, args ...string) string {
		var out strings.Builder
		args = append(args, "--data", filepath.Join(p.dir, "data"))
		if status := daemon.Execute(t.Context(), args, &out, &out, shop(p.dir, filters)); status != want {
			t.Fatalf("%q exits with %d, want %d:\n%s", args, status, want, &out)
		}
		return strings.ReplaceAll(out.String(), p.dir+string(os.PathSeparator), "")
	}
	p.send("orders", event(1, 500, "01:00"), event(2, 20, "03:00"))
	execute(0, false, "run", "--until", "caught-up", "--listen", "off")
	p.expire("orders")

	text := execute(exitRefused, true, "migrate", "--dry-run")
	t.Log(text)
	if n := strings.Count(text, "\n"); n > 30 {
		t.Errorf("the plan has %d lines:\n%s", n, text)
	}
	p.says(text, "stays counted, even the records that the edit would filter out", "it is not corrected", "sink mirror",
		"sinks carts_log, sales_log, totals_log and visits_log")
	if n := len(regexp.MustCompile(`read up to \d{4}-\d\d-\d\d`).FindAllString(text, -1)); n != 1 {
		t.Errorf("the plan gives the date of the gap %d times:\n%s", n, text)
	}
	if name := regexp.MustCompile(`(mirror|ly|users)\.\w+`).FindString(text); name != "" {
		t.Errorf("the plan names the internal state %s:\n%s", name, text)
	}
}

// withEditedSinks returns a project whose sinks have all been edited after their input has expired.
func withEditedSinks(t testing.TB, sinks int) *project {
	p := newProject(t, "shop.sql", stream("orders"))
	for i := range sinks {
		p.text += fmt.Sprintf("CREATE TABLE out%[1]d WITH (connector = 'file', dir = 'out/%[1]d', format = 'json') AS %s;\n",
			i, strings.Replace(daily, "GROUP BY", fmt.Sprintf("WHERE id <> -%d GROUP BY", i+1), 1))
	}
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.expire("orders")
	p.edit("WHERE", "WHERE amount > 20 AND")
	return p
}

func TestARefusalForManySinksStaysShort(t *testing.T) {
	t.Parallel()
	text := withEditedSinks(t, 15).exits(exitRefused, "migrate", "--dry-run")
	t.Log(text)
	if n := strings.Count(text, "\n"); n > 20 {
		t.Errorf("the refusal has %d lines:\n%s", n, text)
	}
}

func BenchmarkRefusal(b *testing.B) {
	for _, sinks := range []int{10, 100} {
		b.Run(fmt.Sprint(sinks, " sinks"), func(b *testing.B) {
			p := withEditedSinks(b, sinks)
			for b.Loop() {
				b.ReportMetric(float64(len(p.exits(exitUsage, "migrate"))), "bytes")
			}
		})
	}
}

func TestARefusalInYAMLDescribesAStepInWords(t *testing.T) {
	p := withExpiredOrders(t, "shop.yaml", `pipeline: shop
sources:
  orders: {file: {paths: ["orders-*.jsonl"]}, decode: json, types: {id: int, customer: string}}
streams:
  counted:
    from: orders
    steps:
      - dedup: {by: [id]}
      - group_by: [customer]
      - aggregate: {n: count()}
`)
	p.edit("by: [id]", "by: [id, customer]")
	// The commands that follow, and their losses, have the name by which a decision refers to the step.
	refusal, _, _ := strings.Cut(p.exits(exitUsage, "migrate"), "Undo the change")
	p.says(refusal, "a step in stream counted: what it keeps: was an entry for each id (int), is an entry for each id (int) and")
	if strings.Contains(refusal, "state counted.") || strings.Contains(refusal, "] by [") {
		t.Errorf("the refusal shows the store's own names or notation:\n%s", refusal)
	}
}
