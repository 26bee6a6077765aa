package keys_test

import (
	"fmt"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const countsInSQL = "CREATE MATERIALIZED VIEW counts AS SELECT customer, count(*) FROM orders GROUP BY customer;\n"

var hotInCounts = map[string]string{"view counts: GROUP BY": byCustomer}

func TestKeyReachesNoMetricAndNoLog(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, skewedOrdersInSQL+countsInSQL)
	j.Put("orders.jsonl", e2e.Lines(orderLines()...))
	pod := j.Holding("--log-level", "debug")
	awaitRecords(j, orders)
	j.Tells(j.Succeeds("status"), "hot key: about ",
		`% of the recent rows of the GROUP BY in view counts (shop.sql:3) have customer = "`+whale+"\"\n")
	_, operators := pod.Get("/api/v1/operators")
	j.Tells(operators, whale)

	_, metrics := pod.Get("/metrics")
	var ratios []float64
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, "tridentd_operator_hot_key_ratio{") {
			fields := strings.Fields(line)
			ratio, _ := strconv.ParseFloat(fields[len(fields)-1], 64)
			ratios = append(ratios, ratio)
		}
	}
	if len(ratios) != 1 || math.Abs(ratios[0]-0.5) > tolerance {
		t.Errorf("the metric has the ratios %v, want one of 0.5", ratios)
	}
	pod.Terminate(0)
	j.Lacks(metrics+pod.Log.String(), whale)
	j.Succeeds("replay", "--verify")
}

func TestKeyNeedsAReadersToken(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, skewedOrdersInSQL+countsInSQL)
	j.Put("orders.jsonl", e2e.Lines(orderLines()...))
	j.Put("token", strings.Repeat("0123456789abcdef", 4))
	token := filepath.Join(j.Dir, "token")
	pod := j.Holding("--read-token-file", token)
	awaitRecords(j, orders)
	if status, body := pod.Get("/api/v1/operators"); status != http.StatusUnauthorized {
		t.Errorf("without a token: %d %s", status, body)
	}
	j.Tells(execute(t, "status", "--server", pod.URL, "--token-file", token), whale)
}

func TestErasedKeyIsNotShown(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, skewedOrdersInSQL+countsInSQL+
		"CREATE MATERIALIZED VIEW loud AS SELECT upper(customer) AS who, max(id) FROM orders GROUP BY who;")
	wantHotKeys(t, runOrders(j, 1), byPurpose, map[string]string{
		"view counts: GROUP BY": byCustomer, "view loud: GROUP BY": "who=" + strings.ToUpper(whale),
	})
	execute(t, "state", "delete", j.File, "--data", j.Data, "--yes", "counts", whale)
	j.Lacks(strings.ToLower(j.Succeeds("status", "--format", "json")), whale)
}

func TestReloadStartsAgain(t *testing.T) {
	t.Parallel()
	byShop := "CREATE MATERIALIZED VIEW shops AS SELECT shop, count(*) FROM orders GROUP BY shop;\n"
	loud := "CREATE MATERIALIZED VIEW loud AS SELECT upper(customer) AS who, max(id) FROM orders GROUP BY who;\n"
	table := strings.Replace(skewedOrdersInSQL, "orders.jsonl", "orders*.jsonl", 1)
	j := e2e.SQLJob(t, table+loud)
	hot := map[string]string{"view loud: GROUP BY": "who=" + strings.ToUpper(whale)}
	wantHotKeys(t, runOrders(j, 1), byPurpose, hot)

	j.Put("shop.sql", table+byShop+loud) // the new view takes the place of the old one among the exchanges
	j.Succeeds("reload")
	wantHotKeys(t, awaitRecords(j, 0), byPurpose, nil)
	j.Put("orders2.jsonl", e2e.Lines(orderLines()...))
	wantHotKeys(t, awaitRecords(j, orders), byPurpose, hot)
}

func TestMasterCountsTheRowsOfAllWorkers(t *testing.T) {
	t.Parallel()
	const partitions = 4
	b := e2e.FakeBrokers(t, kfake.GroupMinSessionTimeout(time.Second))
	b.Topic("t", partitions)
	j := e2e.SQLJob(t, fmt.Sprintf(`SET connections.kafka.brokers = '%s';
SET cluster.slots = 2;
CREATE TABLE orders (customer text) WITH (connector = 'kafka', topics = 't', format = 'json');
`, strings.Join(b.Addrs, ","))+countsInSQL)
	j.Start("--worker", "one")
	j.Await("a master", e2e.AllSlotsReady)
	worker := j.Replica()
	worker.Start("--worker", "two")
	j.Await("a slot on the worker", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) && slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" })
	})

	// One partition has all orders of the whale, so no worker alone sees the fraction 0.5.
	var records []*kgo.Record
	for n, line := range orderLines() {
		records = append(records, &kgo.Record{Topic: "t", Partition: int32(n % 2 * (1 + n%(partitions-1))), Value: []byte(line)})
	}
	b.Send(records...)
	wantHotKeys(t, awaitRecords(j, orders), byPurpose, hotInCounts)
	worker.Await("the worker answers", e2e.AllSlotsReady)
	worker.Lacks(worker.Succeeds("status"), "hot key")
}
