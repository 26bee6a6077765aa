package keys_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const distinctItems = "CREATE MATERIALIZED VIEW items AS SELECT customer, count(DISTINCT item) AS n FROM orders GROUP BY customer;\n"

func putDistinctOrders(j *e2e.Job, n, padding int) {
	var lines strings.Builder
	for i := range n {
		fmt.Fprintf(&lines, `{"customer":"annabel","item":"%0*d"}`+"\n", padding, i)
	}
	j.Put("orders.jsonl", lines.String())
}

func TestADeletionTakesItsPlaceInABacklog(t *testing.T) {
	t.Parallel()
	const orders = 3000
	j := e2e.SQLJob(t, "SET batch.max_records = 5;\n"+ordersInSQL+distinctItems)
	putDistinctOrders(j, orders, 1)
	stop := j.Start()
	j.Eventually(func() bool {
		st, _ := j.Status()
		return st.Committed > 0
	})
	stateDelete(j, 0, "items", "annabel")
	stateDelete(j, 0, "items", "annabel")
	appendOrders(j, order{Customer: "annabel", Item: "0", At: origin}) // it was counted before the deletions
	j.AwaitNext(orders + 1)
	stop()
	var since, deletions int64
	for _, e := range j.Ledger() {
		since += e.Records
		if e.DeletedKeys != nil {
			since = 0
			deletions++
		}
	}
	if deletions != 2 {
		t.Errorf("the ledger has %d deletions", deletions)
	}
	j.Holds("items", fmt.Sprint("annabel,", since))
	verify(j)
}

func TestTheValuesOfADeletedKeyCanSpill(t *testing.T) {
	t.Parallel()
	const orders = 30_000
	j := e2e.SQLJob(t, "SET memory_limit = '128MiB';\n"+ordersInSQL+distinctItems)
	putDistinctOrders(j, orders, 1000)
	pod := j.Holding("--log-level", "debug")
	j.AwaitNext(orders)
	stateDelete(j, 0, "items", "annabel")
	pod.Terminate(0)
	j.Tells(pod.Log.String(), fmt.Sprintf("the batch has spilled to disk: pipeline=shop txid=%d ", j.CommittedTxid()))
	wantNoTrace(j, "annabel")
}
