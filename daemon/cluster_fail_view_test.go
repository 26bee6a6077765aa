package daemon_test

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const pricesOnCluster = `SET connections.kafka.brokers = 'BROKERS';
SET ledger.kafka.lease = '60s';
SET cluster.slots = 2;
SET on_bad_record = 'stop';
CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount bigint, quantity bigint)
  WITH (connector = 'kafka', topics = 't', format = 'json');
CREATE MATERIALIZED VIEW counts AS SELECT customer AS value, sum(amount / quantity)::int AS n
  FROM orders GROUP BY 1;
`

// awaitFailedView waits until the view counts gives an error with the text, and the status lists it.
func awaitFailedView(p *e2e.Pod, text string) {
	p.T.Helper()
	p.Job.Eventually(func() bool {
		status, body := p.Get("/api/v1/states/counts")
		return status == http.StatusConflict && strings.Contains(body, text) && len(p.Status().FailedViews) == 1
	})
}

func TestClusterFailsAViewOnEveryWorker(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", `{"id":1,"customer":"ann","amount":10,"quantity":2}`)
	dir := t.TempDir()
	j := &e2e.Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	j.Put("shop.sql", strings.Replace(pricesOnCluster, "BROKERS", strings.Join(b.Addrs, ","), 1))
	old := startWorker(j, "old")
	old.AwaitRows("ann,5")

	j.Replace("'stop'", "'fail_view'")
	one, two := startWorker(j, "one"), startWorker(j, "two")
	awaitOwners(two, "one", "two")
	var streams []io.Reader
	for _, p := range []*e2e.Pod{one, two} {
		p.AwaitRows("ann,5")
		resp, err := http.Get(p.URL + "/api/v1/states/counts/changes")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		streams = append(streams, resp.Body)
	}

	const cause = "view counts: table orders, key 7: amount / quantity: division by zero"
	b.Produce("t", `{"id":7,"customer":"bob","amount":30,"quantity":0}`)
	for i, p := range []*e2e.Pod{one, two} {
		awaitFailedView(p, cause)
		events, err := io.ReadAll(streams[i])
		if err != nil {
			t.Fatal(err)
		}
		j.Tells(string(events), "event: failure", cause)
	}
	one.Terminate(0) // the failure moves with its slot
	awaitOwners(two, "two")
	awaitFailedView(two, cause)
	b.Produce("t", `{"id":7,"customer":"bob","amount":30,"quantity":3}`)
	two.AwaitRows("ann,5", "bob,10")
	j.Eventually(func() bool { return len(two.Status().FailedViews) == 0 })

	j.Replace("'fail_view'", "'stop'")
	refused := startWorker(j, "refused")
	refused.AwaitStop(batch.CodePlanChanged)
	j.Tells(refused.Status().LastError.Remedy, "SET migration.accept = 'true'")
	j.Replace("'stop';", "'stop'; SET migration.name = 'strict'; SET migration.accept = 'true';")
	strict := startWorker(j, "strict")
	awaitOwners(strict, "strict")
	b.Produce("t", `{"id":8,"customer":"bob","amount":8,"quantity":2}`)
	strict.AwaitRows("ann,5", "bob,14")
}

// A read asks the slots for the view's failures, and no slot answers while the store is migrated.
func TestClusterKeepsSessionsThroughAMigration(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", `{"id":1,"customer":"ann","amount":10,"quantity":2}`)
	dir := t.TempDir()
	j := &e2e.Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	j.Put("shop.sql", strings.NewReplacer("BROKERS", strings.Join(b.Addrs, ","), "'stop'", "'fail_view'").Replace(pricesOnCluster))
	old := startWorker(j, "old")
	old.AwaitRows("ann,5")
	old.Job.Does("pause") // which delays the handover until the session is open

	j.Add("SET migration.auto = true; CREATE MATERIALIZED VIEW ids AS SELECT id FROM orders;")
	next := startWorker(j, "next", e2e.AnyPostgresPort)
	conn := next.Job.Session()
	old.Job.Does("resume")
	j.Eventually(func() bool {
		got := e2e.ReadAfter(t, conn, "off", "SELECT n FROM counts")
		if conn.IsClosed() {
			t.Fatalf("the session was cut: %s", got)
		}
		return got == "5" && strings.Contains(next.Log.String(), "migration is applied")
	})
	j.Lacks(next.Log.String(), "a snapshot is still open")
}

func TestClusterPausesAStreamWhoseLookupFails(t *testing.T) {
	t.Parallel()
	for name, price := range map[string][2]string{"in the view": {"amount / quantity", "price"}, "after it": {"amount", "price / quantity"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("products", 1)
			b.Topic("t", 2)
			b.Produce("products", `{"id":1,"amount":10,"quantity":2}`, `{"id":7,"amount":30,"quantity":0}`)
			b.Produce("t", `{"customer":"ann","product":1}`, `{"customer":"bob","product":7}`)
			j := e2e.SQLJob(t, e2e.Lines(
				"SET connections.kafka.brokers = '"+strings.Join(b.Addrs, ",")+"';",
				"SET ledger.kafka.lease = '60s'; SET cluster.slots = 2; SET on_bad_record = 'fail_view';",
				"CREATE TABLE products (id bigint PRIMARY KEY, amount bigint, quantity bigint)",
				"  WITH (connector = 'kafka', topics = 'products', format = 'json');",
				"CREATE TABLE orders (customer text, product bigint) WITH (connector = 'kafka', topics = 't', format = 'json');",
				"CREATE VIEW prices AS SELECT id, quantity, "+price[0]+" AS price FROM products;",
				"CREATE MATERIALIZED VIEW counts AS SELECT customer AS value, sum("+price[1]+")::int AS n",
				"  FROM orders JOIN prices FOR SYSTEM_TIME AS OF proctime() ON id = product GROUP BY 1;"))
			one, two := startWorker(j, "one"), startWorker(j, "two")
			awaitOwners(two, "one", "two")
			j.Eventually(func() bool {
				return strings.Contains(strings.Join(append(one.Status().Warnings, two.Status().Warnings...), "\n"), "orders is paused")
			})
			b.Produce("products", `{"id":7,"amount":30,"quantity":3}`)
			two.AwaitRows("ann,5", "bob,10")
		})
	}
}
