package keys_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const shopOnKafka = `CREATE TABLE orders (customer text NOT NULL, item text, amount bigint) WITH (connector = 'kafka', topics = 't', format = 'json');
CREATE MATERIALIZED VIEW revenue AS
  SELECT customer, sum(amount) AS total, count(DISTINCT item) AS items FROM orders GROUP BY customer;
CREATE MATERIALIZED VIEW overall AS SELECT sum(total) AS total, sum(items) AS items FROM revenue;
CREATE TABLE published WITH (connector = 'kafka', topic = 'out', format = 'json') AS SELECT customer, total FROM revenue;
`

// kafkaShop returns a job over ten customers, each with an order of 1. Its file keys.csv lists six of them.
func kafkaShop(t *testing.T, settings string) (*e2e.Job, *e2e.Brokers) {
	b := e2e.FakeBrokers(t, kfake.GroupMinSessionTimeout(time.Second))
	b.Topic("t", 1)
	b.Topic("out", 1)
	for i := range 10 {
		b.Produce("t", orderOf(fmt.Sprint("c", i), 1).String())
	}
	j := e2e.SQLJob(t, fmt.Sprintf("SET connections.kafka.brokers = '%s';\n", strings.Join(b.Addrs, ","))+settings+shopOnKafka)
	j.Put("keys.csv", "c0\nc1\nc2\nc3\nc4\nc5\n")
	return j, b
}

func wantTombstones(t *testing.T, b *e2e.Brokers, rows, tombstones int) {
	t.Helper()
	all := b.CommittedValues("out")
	left := slices.DeleteFunc(slices.Clone(all), func(value string) bool { return value == "" })
	if len(left) != rows || len(all) != rows+tombstones {
		t.Errorf("the sink has %q, want %d rows and %d tombstones", all, rows, tombstones)
	}
}

func TestAStandbyTakesOverAfterADeletion(t *testing.T) {
	t.Parallel()
	j, b := kafkaShop(t, "SET ledger.kafka.lease = '6s';\n")
	leader := j.Pod()
	j.AwaitNext(10)
	standby := j.Replica().Pod()
	standby.Job.AwaitRole("standby", 1)
	j.Tells(stateDelete(standby.Job, 1, "revenue", "c0"), "send the request to the leader")
	stateDelete(j.Elsewhere(), 1, "revenue", "c9") // the leader keeps its lock

	stateDelete(j, 0, "revenue", "--keys", filepath.Join(j.Dir, "keys.csv"))
	standby.Job.AwaitState("overall", "4,4")
	leader.Signal(os.Kill)
	b.Produce("t", orderOf("c0", 1).String())
	standby.Job.AwaitState("overall", "5,5")
	standby.Terminate(0)

	stateDelete(j.Elsewhere(), 0, "revenue", "c9")
	j.Elsewhere().Holds("overall", "4,4")
	wantTombstones(t, b, 11, 7)
	verify(j)
}

func TestAClusterDeletesKeysOnAllSlots(t *testing.T) {
	t.Parallel()
	j, b := kafkaShop(t, "SET cluster.slots = 3;\n")
	stopMaster := j.Start("--worker", "one")
	j.AwaitNext(10)
	worker := j.Replica()
	stopWorker := worker.Start("--worker", "two")
	j.Await("a slot on the worker", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) && slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" })
	})
	j.Tells(stateDelete(j, 0, "revenue", "--keys", filepath.Join(j.Dir, "keys.csv")), "6 of 6")
	j.AwaitState("overall", "4,4")
	b.Produce("t", orderOf("c0", 1).String())
	j.AwaitState("overall", "5,5")
	stopWorker()
	stopMaster()
	j.Tells(stateDelete(j, 2, "revenue", "c9"), "only while it runs")
	wantTombstones(t, b, 11, 6)
	verify(j)
}

func TestARemoteDeletionNeedsAnOperator(t *testing.T) {
	t.Parallel()
	j := withOrders(e2e.SQLJob(t, ordersInSQL+revenue))
	j.Put("token", strings.Repeat("0123456789abcdef", 4))
	token := filepath.Join(j.Dir, "token")
	pod := j.Holding("--token-file", token)
	pod.AwaitReady()
	succeeds := func(args ...string) bool {
		return daemon.Execute(t.Context(), append([]string{"state", "delete", "--server", pod.URL, "--yes"}, args...), t.Output(), t.Output()) == 0
	}
	if succeeds("revenue", "bob") || !succeeds("revenue", "ann", "--token-file", token) {
		t.Error("only the request with the token should succeed")
	}
	j.Holds("revenue", "bob,2")
}
