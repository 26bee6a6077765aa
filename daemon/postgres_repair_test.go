//go:build realsql

package daemon_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
)

// This file follows the remedies for a table whose stored rows no longer fit the database's.

const keyToUUID = "ALTER TABLE orders ALTER id TYPE uuid USING md5(id::text)::uuid; DELETE FROM orders WHERE amount = 30"

// withAnyLedger runs a test with a whole ledger and with one that keeps a single batch. start runs the first batches.
func withAnyLedger(t *testing.T, test func(r *replicated, batches int64, start func())) {
	t.Parallel()
	for name, batches := range map[string]int64{"whole": 1000, "trimmed": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplicated(t, createShop)
			test(r, batches, func() {
				r.run(0)
				if batches > 1 {
					return
				}
				r.until("the ledger is trimmed", func() bool {
					r.sql("UPDATE orders SET amount = amount WHERE id = 1")
					r.run(0)
					return r.ledger()[0].Txid > 1
				})
			})
		})
	}
}

func TestPostgresTableIsRepairedByCopying(t *testing.T) {
	withAnyLedger(t, func(r *replicated, batches int64, start func()) {
		r.sql(`CREATE TABLE people (name text PRIMARY KEY); INSERT INTO people VALUES ('c1');
			CREATE TABLE totals (customer text PRIMARY KEY, n bigint, total bigint, written serial)`)
		r.put("clicks.jsonl", `{"who":"c1"}`+"\n")
		r.declare(fmt.Sprintf(`SET ledger.retention.batches = %d;
			CREATE TABLE clicks (who text) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');
			CREATE MATERIALIZED VIEW clicked AS SELECT count(*) AS n FROM clicks JOIN orders ON who = customer;
			CREATE TABLE totals WITH (connector = 'postgres', table = 'totals', key = 'customer') AS %s;`, batches, revenueByCustomer),
			[]string{ordersTable, "people (name text PRIMARY KEY)"},
			"revenue", revenueByCustomer, "known", "SELECT id::text FROM orders JOIN people ON name = customer")
		start()
		const identities = "SELECT string_agg(written::text, ' ' ORDER BY customer) FROM totals"
		before := r.sql(identities)

		r.sql(keyToUUID)
		r.replace("id int", "id uuid")
		r.haltsWith(batch.CodePlanChanged).follow("migrate")
		r.failsWith(batch.CodeLoading, "query", "revenue")
		r.catchesUp()
		r.holds("clicked", "10")
		if got := r.answer("SELECT customer, n, total FROM totals"); !slices.Equal(got, r.answer(revenueByCustomer)) {
			r.t.Errorf("the sink has %v", got)
		}
		if r.sql(identities) != before {
			r.t.Error("the sink has lost its rows for a while")
		}
		r.does("replay", "--verify")

		r.add("CREATE MATERIALIZED VIEW later AS SELECT count(*) AS n FROM clicks;") // the ledger has the old keys
		r.haltsWith(batch.CodePlanChanged).follow("migrate")
		r.holds("later", "1")
	})
}

func TestPostgresAnyDeclarationIsReloaded(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+"; ALTER TABLE orders REPLICA IDENTITY FULL, ADD UNIQUE (amount)")
	declare := func(columns string) {
		r.declare("", []string{"orders (" + columns + ")"}, "counts", "SELECT customer, count(*) AS n FROM orders GROUP BY 1")
	}
	const all = "id int PRIMARY KEY, customer text, amount int"
	declare(all)
	stop := r.start()
	r.follows()
	for i, columns := range []string{
		"id int PRIMARY KEY, customer text",
		"id text PRIMARY KEY, customer text, amount numeric",
		"id int, customer text, amount int PRIMARY KEY",
		"id int, customer text, amount int",
		"customer text",
		all,
	} {
		t.Log(columns)
		declare(columns)
		want := "table orders: it is copied"
		if i == 0 {
			want = "table orders: the values of column amount are deleted"
		}
		r.tells(r.does("reload"), want)
		r.sql(fmt.Sprintf("UPDATE orders SET customer = 'd' WHERE id = %d", i+1))
		r.follows()
	}
	stop()

	t.Log("a column that returns before any run has missed it")
	declare("id int PRIMARY KEY, customer text")
	r.does("migrate")
	r.declareShop("")
	r.does("migrate")
	r.catchesUp()

	t.Log("a table that returns while its rows are still kept")
	r.sql("CREATE TABLE other (id int PRIMARY KEY)")
	r.declare("SET migration.auto = true;", []string{"other (id int PRIMARY KEY)"})
	r.catchesUp()
	r.sql("DELETE FROM orders WHERE id < 9")
	r.declareShop("SET migration.auto = true;")
	r.catchesUp()
}

func TestPostgresTableIsRepairedInYAML(t *testing.T) {
	withAnyLedger(t, func(r *replicated, batches int64, start func()) {
		r.job = newJob(r.t, nil, fmt.Sprintf(`pipeline: shop
connections: {postgres: {url: %q}}
ledger: {retention: {batches: %d}}
sources:
  changes: {postgres: {table: orders}, types: {id: int, amount: int}}
states:
  orders: {latest: {from: changes, key: id}}
streams:
  total: {from: orders, steps: [{aggregate: {n: count(), total: sum(amount)}}]}
`, r.url, batches))
		start()
		r.sql(keyToUUID)
		r.replace("id: int", "id: string")
		r.haltsWith(batch.CodePlanChanged).follow("migrate")
		r.run(0)
		r.holds("total", "29,435")
	})
}

// countOrders counts the rows of the table of createShop, whose key it takes for a K.
func countOrders[K int64 | string](url string, batches int64) *engine.Pipeline {
	type order struct{ ID K }
	p := engine.New("shop", engine.WithLedger(engine.Ledger{MaxBatches: batches}))
	orders := engine.Replicate[K, order](p, "orders", postgres.Database{URL: url}.Table("orders"), "id")
	rows := engine.GroupRows(engine.FromTable(orders), func(order) bool { return true }, "all")
	engine.AggregateRows(rows, "counts", engine.Count[order]("n"))
	return p
}

func TestPostgresTableIsRepairedInGo(t *testing.T) {
	withAnyLedger(t, func(r *replicated, batches int64, start func()) {
		r.job = goJob(r.t, countOrders[int64](r.url, batches))
		start()
		r.sql(keyToUUID)
		r.goes[0] = countOrders[string](r.url, batches)
		r.haltsWith(batch.CodePlanChanged).follow("migrate")
		r.run(0)
		r.holds("counts", "true,29")
	})
}
