//go:build realsql

package pgtables_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// This file follows the remedies for a table whose stored rows no longer fit the database's.

const keyToUUID = "ALTER TABLE orders ALTER id TYPE uuid USING md5(id::text)::uuid; DELETE FROM orders WHERE amount = 30"

// withAnyLedger runs a test with a whole ledger and with one that keeps a single batch. start runs the first batches.
func withAnyLedger(t *testing.T, test func(r *e2e.Replicated, batches int64, start func())) {
	t.Parallel()
	for name, batches := range map[string]int64{"whole": 1000, "trimmed": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := e2e.NewReplicated(t, e2e.CreateShop)
			test(r, batches, func() {
				r.Run(0)
				if batches > 1 {
					return
				}
				r.Until("the ledger is trimmed", func() bool {
					r.SQL("UPDATE orders SET amount = amount WHERE id = 1")
					r.Run(0)
					return r.Ledger()[0].Txid > 1
				})
			})
		})
	}
}

func TestPostgresTableIsRepairedByCopying(t *testing.T) {
	withAnyLedger(t, func(r *e2e.Replicated, batches int64, start func()) {
		r.SQL(`CREATE TABLE people (name text PRIMARY KEY); INSERT INTO people VALUES ('c1');
			CREATE TABLE totals (customer text PRIMARY KEY, n bigint, total bigint, written serial)`)
		r.Put("clicks.jsonl", `{"who":"c1"}`+"\n")
		r.Declare(fmt.Sprintf(`SET ledger.retention.batches = %d;
			CREATE TABLE clicks (who text) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');
			CREATE MATERIALIZED VIEW clicked AS SELECT count(*) AS n FROM clicks JOIN orders ON who = customer;
			CREATE TABLE totals WITH (connector = 'postgres', table = 'totals', key = 'customer') AS %s;`, batches, e2e.RevenueByCustomer),
			[]string{e2e.OrdersTable, "people (name text PRIMARY KEY)"},
			"revenue", e2e.RevenueByCustomer, "known", "SELECT id::text FROM orders JOIN people ON name = customer")
		start()
		const identities = "SELECT string_agg(written::text, ' ' ORDER BY customer) FROM totals"
		before := r.SQL(identities)

		r.SQL(keyToUUID)
		r.Replace("id int", "id uuid")
		r.HaltsWith(batch.CodePlanChanged).Follow("migrate")
		r.FailsWith(batch.CodeLoading, "query", "revenue")
		r.CatchesUp()
		r.Holds("clicked", "10")
		if got := r.Answer("SELECT customer, n, total FROM totals"); !slices.Equal(got, r.Answer(e2e.RevenueByCustomer)) {
			r.T.Errorf("the sink has %v", got)
		}
		if r.SQL(identities) != before {
			r.T.Error("the sink has lost its rows for a while")
		}
		r.Does("replay", "--verify")

		r.Add("CREATE MATERIALIZED VIEW later AS SELECT count(*) AS n FROM clicks;") // the ledger has the old keys
		r.HaltsWith(batch.CodePlanChanged).Follow("migrate")
		r.Holds("later", "1")
	})
}

func TestPostgresAnyDeclarationIsReloaded(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+"; ALTER TABLE orders REPLICA IDENTITY FULL, ADD UNIQUE (amount)")
	declare := func(columns string) {
		r.Declare("", []string{"orders (" + columns + ")"}, "counts", "SELECT customer, count(*) AS n FROM orders GROUP BY 1")
	}
	const all = "id int PRIMARY KEY, customer text, amount int"
	declare(all)
	stop := r.Start()
	r.Follows()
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
		r.Tells(r.Does("reload"), want)
		r.SQL(fmt.Sprintf("UPDATE orders SET customer = 'd' WHERE id = %d", i+1))
		r.Follows()
	}
	stop()

	t.Log("a column that returns before any run has missed it")
	declare("id int PRIMARY KEY, customer text")
	r.Does("migrate")
	r.DeclareShop("")
	r.Does("migrate")
	r.CatchesUp()

	t.Log("a table that returns while its rows are still kept")
	r.SQL("CREATE TABLE other (id int PRIMARY KEY)")
	r.Declare("SET migration.auto = true;", []string{"other (id int PRIMARY KEY)"})
	r.CatchesUp()
	r.SQL("DELETE FROM orders WHERE id < 9")
	r.DeclareShop("SET migration.auto = true;")
	r.CatchesUp()
}

func TestPostgresTableIsRepairedInYAML(t *testing.T) {
	withAnyLedger(t, func(r *e2e.Replicated, batches int64, start func()) {
		r.Job = e2e.NewJob(r.T, nil, fmt.Sprintf(`pipeline: shop
connections: {postgres: {url: %q}}
ledger: {retention: {batches: %d}}
sources:
  changes: {postgres: {table: orders}, types: {id: int, amount: int}}
states:
  orders: {latest: {from: changes, key: id}}
streams:
  total: {from: orders, steps: [{aggregate: {n: count(), total: sum(amount)}}]}
`, r.URL, batches))
		start()
		r.SQL(keyToUUID)
		r.Replace("id: int", "id: string")
		r.HaltsWith(batch.CodePlanChanged).Follow("migrate")
		r.Run(0)
		r.Holds("total", "29,435")
	})
}

// countOrders counts the rows of the table of e2e.CreateShop, whose key it takes for a K.
func countOrders[K int64 | string](url string, batches int64) *engine.Pipeline {
	type order struct{ ID K }
	p := engine.New("shop", engine.WithLedger(engine.Ledger{MaxBatches: batches}))
	orders := engine.Replicate[K, order](p, "orders", postgres.Database{URL: url}.Table("orders"), "id")
	rows := engine.GroupRows(engine.FromTable(orders), func(order) bool { return true }, "all")
	engine.AggregateRows(rows, "counts", engine.Count[order]("n"))
	return p
}

func TestPostgresTableIsRepairedInGo(t *testing.T) {
	withAnyLedger(t, func(r *e2e.Replicated, batches int64, start func()) {
		r.Job = e2e.GoJob(r.T, countOrders[int64](r.URL, batches))
		start()
		r.SQL(keyToUUID)
		r.Pipelines[0] = countOrders[string](r.URL, batches)
		r.HaltsWith(batch.CodePlanChanged).Follow("migrate")
		r.Run(0)
		r.Holds("counts", "true,29")
	})
}
