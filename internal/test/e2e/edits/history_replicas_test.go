package edits

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// replicatedSales returns a job with a journal, and a function that has it commit an order of the shop a.
func replicatedSales(t *testing.T, settings string) (j *e2e.Job, sell func(amount int) (txid string)) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("orders", 1)
	j = e2e.SQLJob(t, fmt.Sprintf(`SET connections.kafka.brokers = '%s';
SET ledger.kafka.lease = '%s';
SET migration.auto = true;%s
CREATE TABLE orders (shop text, amount int) WITH (connector = 'kafka', topics = 'orders', format = 'json');
%s
`, b.Addrs[0], lease, settings, e2e.RevenueView))
	var sold int64
	return j, func(amount int) string {
		b.Produce("orders", fmt.Sprintf(`{"shop":"a","amount":%d}`, amount))
		sold++
		j.AwaitNext(sold)
		return fmt.Sprint(j.CommittedTxid())
	}
}

func TestAStandbyKeepsTheSnapshotsAtWhichAHistoryBegins(t *testing.T) {
	j, sell := replicatedSales(t, "")
	leader := j.Pod()
	sell(1)
	replica := j.Replica()
	standby := replica.Pod()
	replica.AwaitRole("standby", 1)
	standby.Terminate(0)

	restart := func() {
		leader.Terminate(0)
		j.Succeeds("migrate")
		leader = j.Pod()
		j.AwaitRole("leader", 1)
	}
	const trial = "CREATE MATERIALIZED VIEW trial%d AS SELECT count(*) AS n FROM revenue WHERE total > %[1]d;"
	j.Add(fmt.Sprintf(trial, 0))
	restart()
	j.Add(smallView)
	restart()
	first := sell(2)
	for n := range 4 {
		j.Replace(fmt.Sprintf(trial, n), fmt.Sprintf(trial, n+1))
		restart()
		sell(3)
	}

	replica.Pod()
	replica.AwaitRole("standby", j.CommittedTxid())
	replica.Eventually(func() bool { return countBases(replica) == 4 }) // the oldest, that of small, and the newest two
	leader.Terminate(0)
	replica.AwaitRole("leader", 1)
	j.Tells(replica.Succeeds("query", "small", "--at-txid", first, "--format", "csv"), "a,2")
}

func TestTheHistoryOfAClusterReachesAcrossAnEdit(t *testing.T) {
	j, sell := replicatedSales(t, fmt.Sprintf(`SET cluster.slots = 2; SET savepoints."to" = 'file://%s';`, t.TempDir()))
	stop := j.Start("--worker", "one")
	first := sell(1)
	second := sell(2)
	stop()
	j.Add(smallView)
	defer j.Start("--worker", "one")()
	sell(4)
	sell(5)
	j.Tells(j.Succeeds("query", "revenue", "--at-txid", second, "--format", "csv"), "a,3")
	j.Tells(j.Succeeds("diff", "revenue", first, "--format", "csv"), "changed,a,1,12")
	j.Tells(j.Succeeds("explain", "revenue", "a"), "4 changes")
	j.Tells(j.Succeeds("explain", "small", "a"), "it was added")
	j.Tells(j.ExitsWith(1, "query", "small", "--at-txid", first), "is too early")
}

func TestHistoryReachesAcrossAnEditToAnImport(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: shop
sources:
  orders: {file: {paths: [orders*.jsonl]}, decode: json, types: {shop: string, amount: int}}
streams:
  revenue:
    from: orders
    steps: [{group_by: [shop]}, {aggregate: {total: sum(amount)}}]
`)
	j.Put("orders0.jsonl", "")
	j.Put("rows.jsonl", `{"shop":"a","total":100}`+"\n")
	j.Does("state import", "revenue", filepath.Join(j.Dir, "rows.jsonl"), "--from", "start", "--yes")
	sell(j, 1)
	sell(j, 2)
	j.Add(`  sold:
    from: orders
    steps: [{group_by: [shop]}, {aggregate: {n: count()}}]`)
	j.Succeeds("migrate", "--backfill", "sold")
	sell(j, 4)
	j.Tells(j.Succeeds("query", "revenue", "--at-txid", "2", "--format", "csv"), "a,101")
	j.Tells(j.Succeeds("diff", "revenue", "1", "--format", "csv"), "changed,a,100,107")
	j.Tells(j.Succeeds("explain", "revenue", "a"), "4 changes")
}
