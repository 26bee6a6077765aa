package daemon_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const ordersOnCluster = `SET connections.kafka.brokers = 'BROKERS';
SET ledger.kafka.lease = '60s';
SET cluster.slots = 2;
CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount bigint) WITH (connector = 'kafka', topics = 't', format = 'json');
CREATE MATERIALIZED VIEW large AS SELECT id, customer FROM orders WHERE amount > (SELECT avg(amount) FROM orders);
CREATE INDEX by_customer ON large (customer DESC);
`

func TestClusterRunsAFileInSQL(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", `{"id":1,"customer":"ann","amount":1}`, `{"id":2,"customer":"bob","amount":5}`)
	dir := t.TempDir()
	master := &e2e.Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	master.Put("shop.sql", strings.Replace(ordersOnCluster, "BROKERS", strings.Join(b.Addrs, ","), 1))
	master.Start("--worker", "one")
	master.Await("a commit", func(st *server.Status) bool { return e2e.AllSlotsReady(st) && st.Committed > 0 })
	worker := master.Replica()
	worker.Start("--worker", "two")
	master.Await("a slot on the worker", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) && slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" })
	})
	b.Produce("t", `{"id":1,"customer":"ann","amount":9}`, `{"id":3,"customer":"cy","amount":7}`, `{"id":4,"customer":"di","amount":3}`)
	master.AwaitNext(5)
	master.Holds("large", "1,ann", "3,cy")
	for text, want := range map[string]string{
		"SELECT id FROM large WHERE customer < 'd' ORDER BY customer DESC": "id\n3\n1\n",
		"SELECT id FROM large WHERE customer > 'a' ORDER BY customer":      "id\n1\n3\n",
		"EXPLAIN SELECT id FROM large WHERE customer = 'bob'":              "by index by_customer (customer)",
		"EXPLAIN SELECT id FROM large ORDER BY customer LIMIT 1":           "in reverse order",
		"SELECT amount FROM orders WHERE id IN (1, 2, 4, 5) ORDER BY id":   "amount\n9\n5\n3\n",
	} {
		if code, out, errs := master.Command("query", "--sql", text, "--format", "csv"); code != 0 || !strings.Contains(out, want) {
			t.Errorf("%s: exit %d with %q %s, want %q", text, code, out, errs, want)
		}
	}
}
