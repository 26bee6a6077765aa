package daemon_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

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
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", `{"id":1,"customer":"ann","amount":1}`, `{"id":2,"customer":"bob","amount":5}`)
	dir := t.TempDir()
	master := &job{t: t, name: "shop", dir: dir, file: filepath.Join(dir, "shop.sql"), data: filepath.Join(dir, "data")}
	master.put("shop.sql", strings.Replace(ordersOnCluster, "BROKERS", strings.Join(b.addrs, ","), 1))
	master.start("--worker", "one")
	master.await("a commit", func(st *server.Status) bool { return allSlotsReady(st) && st.Committed > 0 })
	worker := master.replica()
	worker.start("--worker", "two")
	master.await("a slot on the worker", func(st *server.Status) bool {
		return allSlotsReady(st) && slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" })
	})
	b.produce("t", `{"id":1,"customer":"ann","amount":9}`, `{"id":3,"customer":"cy","amount":7}`, `{"id":4,"customer":"di","amount":3}`)
	master.awaitNext(5)
	master.holds("large", "1,ann", "3,cy")
	for text, want := range map[string]string{
		"SELECT id FROM large WHERE customer < 'd' ORDER BY customer DESC": "id\n3\n1\n",
		"SELECT id FROM large WHERE customer > 'a' ORDER BY customer":      "id\n1\n3\n",
		"EXPLAIN SELECT id FROM large WHERE customer = 'bob'":              "by index by_customer (customer)",
		"EXPLAIN SELECT id FROM large ORDER BY customer LIMIT 1":           "in reverse order",
		"SELECT amount FROM orders WHERE id IN (1, 2, 4, 5) ORDER BY id":   "amount\n9\n5\n3\n",
	} {
		if code, out, errs := master.command("query", "--sql", text, "--format", "csv"); code != 0 || !strings.Contains(out, want) {
			t.Errorf("%s: exit %d with %q %s, want %q", text, code, out, errs, want)
		}
	}
}
