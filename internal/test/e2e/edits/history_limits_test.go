package edits

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	fileemitter "github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/pebblestate"
)

// sales has run three batches. Each has read one order of the shop a, from a file of its own.
func sales(t *testing.T, settings string) *e2e.Job {
	t.Parallel()
	j := e2e.SQLJob(t, "SET migration.auto = true;"+settings+`
CREATE TABLE orders (shop text, amount int) WITH (connector = 'file', paths = 'orders*.jsonl', format = 'json');
`+e2e.RevenueView+"\n")
	for n := range 3 {
		sell(j, n+1)
	}
	return j
}

func sell(j *e2e.Job, amount int) {
	j.Put(fmt.Sprintf("orders%d.jsonl", amount), fmt.Sprintf(`{"shop":"a","amount":%d}`+"\n", amount))
	j.Run(0)
}

const smallView = "CREATE MATERIALIZED VIEW small AS SELECT shop, count(*) AS n FROM orders WHERE amount < 9 GROUP BY shop;"

func addSmall(j *e2e.Job) {
	j.Add(smallView)
	j.Run(0)
}

func TestAnEditedViewSaysWhereItsHistoryBegins(t *testing.T) {
	j := sales(t, "")
	addSmall(j)
	j.Tells(j.Succeeds("explain", "small", "a"), "the history of view small begins at txid 4, where it was added",
		"no batch has committed since txid 4")
	sell(j, 4)
	j.Add("CREATE MATERIALIZED VIEW shops AS SELECT count(*) AS n FROM small;")
	j.Run(0)
	j.Tells(j.ExitsWith(2, "explain", "shops", "a"), "view shops has only one row, so pass no key")
	j.Replace("amount < 9", "amount < 8")
	j.Run(0)
	j.Tells(j.Succeeds("explain", "small", "a"), "begins at txid 7, where it was edited")
	j.Tells(j.ExitsWith(1, "query", "--sql", "SELECT * FROM revenue, small", "--at-txid", "2"),
		"txid 2 is too early: the history of view small begins at txid 7", "choose txid 7 or a later one")
	j.Succeeds("migrate", "--rebuild", "revenue")
	j.Tells(j.Succeeds("explain", "revenue", "a"), "begins at txid 8, where it was computed again")
	j.Tells(j.Succeeds("query", "revenue", "--at-txid", "2", "--format", "csv"), "a,3\n")

	j.Replace("CREATE TABLE orders", "CREATE TABLE sold")
	j.Replace("FROM orders GROUP", "FROM sold GROUP")
	j.Replace("FROM orders WHERE", "FROM sold WHERE")
	j.Succeeds("migrate", "--rename", "source:orders=sold")
	j.Tells(j.Succeeds("explain", "revenue", "a"), "begins at txid 9, where its source was renamed")

	daemon := j.Spawn("run", "--listen", "127.0.0.1:0")
	daemon.Becomes("ready", func(st *server.Status) bool { return st.Ready })
	status, body := daemon.Get("/api/v1/states/small/diff?from=1")
	if status != http.StatusGone {
		t.Errorf("a comparison from before the view was added has the status %d: %s", status, body)
	}
	j.Tells(body, "the history of view small begins at txid 9")
}

func TestManyEditsDoNotShortenTheHistoryOfATrimmedLedger(t *testing.T) {
	const limit = "SET ledger.retention.batches = 2;"
	j := sales(t, limit)
	j.Run(0)
	j.Replace(limit, "")
	sell(j, 4)
	before := explanationOf(j, "revenue", "a")
	j.Tells(before.Begins, "because the ledger has been trimmed")
	for n := range 4 {
		j.Add(fmt.Sprintf("CREATE MATERIALIZED VIEW above%d AS SELECT count(*) AS n FROM revenue WHERE total > %[1]d;", n))
		j.Run(0)
	}
	if after := explanationOf(j, "revenue", "a"); after.Begins != before.Begins || after.Total != before.Total || after.Total == 0 {
		t.Errorf("before the edits: %+v\nafter them: %+v", before, after)
	}
}

func TestAnAddedViewKeepsItsHistoryThroughLaterEdits(t *testing.T) {
	j := sales(t, "")
	j.Does("savepoint create")
	for n := range 5 {
		j.Add(fmt.Sprintf("CREATE MATERIALIZED VIEW above%d AS SELECT sum(total) AS n FROM revenue WHERE total > %[1]d;", n))
		j.Tells(j.Succeeds("explain", "revenue", "a"), "in txids 1 to ") // the edit has not been applied yet
		sell(j, 10+n)
	}
	j.Tells(j.Succeeds("explain", "above1"), "begins at txid 6, where it was added", "4 changes")
	j.Tells(j.ExitsWith(1, "diff", "above1", "3"), "txid 3 is too early")
	j.Tells(j.ExitsWith(1, "query", "above1", "--at-txid", "3"), "txid 3 is too early")
}

func TestChangesThatAreKeptFromNowOnNeedNoEarlierInput(t *testing.T) {
	j := sales(t, "")
	j.Add("SET ledger.changes = 'keep';")
	sell(j, 4)
	sell(j, 5)
	j.Removes(filepath.Join(j.Dir, "orders1.jsonl"))
	j.Tells(j.Succeeds("diff", "revenue", "4", "5", "--format", "csv"), "changed,a,10,15")
	j.Tells(j.Succeeds("explain", "revenue", "a", "--from", "4"), "2 changes in txids 4 to 5 (kept changes)")
}

// replaceViews adds views of which each replaces the one before.
func replaceViews(j *e2e.Job) {
	const view = "CREATE MATERIALIZED VIEW trial%d AS SELECT count(*) AS n FROM revenue WHERE total > %[1]d;"
	j.Add(fmt.Sprintf(view, 0))
	for n := range 8 {
		j.Replace(fmt.Sprintf(view, n), fmt.Sprintf(view, n+1))
		sell(j, 10+n)
	}
}

func countBases(j *e2e.Job) int {
	found, err := os.ReadDir(filepath.Join(j.Store(), pebblestate.BasesDir))
	if err != nil {
		j.T.Fatal(err)
	}
	return len(found)
}

func TestOnlySnapshotsAtWhichAHistoryBeginsAreKept(t *testing.T) {
	j := sales(t, "")
	j.Add("CREATE MATERIALIZED VIEW oldest AS SELECT count(*) AS n FROM revenue;")
	sell(j, 4)
	addSmall(j)
	sell(j, 5)
	j.Add("SET ledger.changes = 'keep';")
	sell(j, 6)
	replaceViews(j)
	// These are the oldest, those of small and of the kept changes, and the newest two.
	if bases := countBases(j); bases != 5 {
		t.Errorf("%d base snapshots are left", bases)
	}
	j.Tells(j.Succeeds("explain", "small", "a"), "begins at txid 6, where it was added", "2 changes")
	j.Removes(filepath.Join(j.Dir, "orders5.jsonl"), filepath.Join(j.Dir, "orders6.jsonl"))
	j.Tells(j.Succeeds("diff", "revenue", "7", "8", "--format", "csv"), "changed,a,15,21")
}

func TestEditsKeepTheSnapshotOfAReset(t *testing.T) {
	j := sales(t, "")
	addSmall(j)
	sell(j, 4)
	j.Put("orders4.jsonl", `{"shop":"a","amount":100}`+"\n")
	j.Offsets(0, "reset", "--to", "earliest", "--topic", "orders4.jsonl", "--yes")
	j.Run(0)
	txid := fmt.Sprint(j.CommittedTxid())
	for n := range 3 {
		j.Add(fmt.Sprintf("CREATE MATERIALIZED VIEW above%d AS SELECT count(*) AS n FROM revenue WHERE total > %[1]d;", n))
		sell(j, 10+n)
	}
	j.Tells(j.Succeeds("query", "revenue", "--at-txid", txid, "--format", "csv"), "a,110")
}

func TestEditsKeepTheSnapshotAtWhichKeptChangesResume(t *testing.T) {
	const keep = "SET ledger.changes = 'keep';"
	j := sales(t, keep)
	addSmall(j)
	sell(j, 4)
	j.Replace(keep, "-- off\n")
	sell(j, 5)
	j.Replace("-- off\n", keep)
	sell(j, 6)
	txid := fmt.Sprint(j.CommittedTxid())
	replaceViews(j)
	j.Removes(filepath.Join(j.Dir, "orders5.jsonl"))
	j.Tells(j.Succeeds("query", "revenue", "--at-txid", txid, "--format", "csv"), "a,21")
}

func TestStartsWithAnotherPlanLeaveFewSnapshots(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: shop
sources: {orders: {file: {paths: [orders*.jsonl]}, decode: json, types: {shop: string, amount: int}}}
streams:
  revenue: {from: orders, steps: [{group_by: [shop]}, {aggregate: {total: sum(amount)}}]}
  large: {from: orders, steps: [{filter: amount > 0}]}
sinks: {published: {from: large, file: {dir: out}}}
`)
	for n := range 7 {
		j.Replace(fmt.Sprint("amount > ", n), fmt.Sprint("amount > ", n+1))
		sell(j, n+1)
	}
	if bases := countBases(j); bases != 3 {
		t.Errorf("%d base snapshots are left", bases)
	}
	j.Tells(j.Succeeds("explain", "revenue", "a"), "7 changes")
}

func TestEditsLeaveASnapshotInEachHalfOfTheRetention(t *testing.T) {
	j := sales(t, "SET ledger.retention.batches = 12;")
	replaceViews(j)
	if x := explanationOf(j, "revenue", "a"); x.To != 19 || x.To-x.From+1 < 6 {
		t.Errorf("the history has txids %d to %d", x.From, x.To)
	}
}

func TestAViewThatHasFailedDoesNotBecomeReadableInThePast(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, `SET migration.auto = true; SET ledger.changes = 'keep';
CREATE TABLE orders (id int PRIMARY KEY, shop text, amount int)
  WITH (connector = 'file', paths = 'orders*.jsonl', format = 'json', on_bad_record = 'fail_view');
CREATE MATERIALIZED VIEW shares AS SELECT id, 10 / amount AS share FROM orders;`)
	for i, amount := range []int{1, 0, 2} {
		j.Put(fmt.Sprintf("orders%d.jsonl", i), fmt.Sprintf(`{"id":1,"shop":"a","amount":%d}`+"\n", amount))
		j.Command(j.RunArgs("--until", "caught-up")...) // the exit code says whether a view fails
	}
	j.Tells(j.ExitsWith(1, "query", "shares", "--at-txid", "2"), "division by zero")
	j.Replace("fail_view", "stop")
	j.Run(0)
	j.Tells(j.ExitsWith(1, "query", "shares", "--at-txid", "2"), "where fail_view ceased to apply to it")
}

func TestHistoryBeginsAfterInputThatIsGone(t *testing.T) {
	j := sales(t, "")
	first := filepath.Join(j.Dir, "orders1.jsonl")
	addSmall(j)
	sell(j, 4)
	j.Removes(first)
	j.Tells(j.Succeeds("explain", "revenue", "a"), "begins at txid 4, because the input of txid 1 is gone", "1 change in txids 5 to 5")
	refusal := j.ExitsWith(1, "diff", "revenue", "2")
	j.Tells(refusal, "restore the input as it was", "ledger.changes = 'keep'")
	j.Lacks(refusal, "abandon")
}

func TestStatusSaysHowFarBackTheInputReaches(t *testing.T) {
	reaches := func(from int) func(*server.Status) bool {
		return func(st *server.Status) bool { return st.Ledger != nil && int(st.Ledger.ReplayFrom) == from }
	}
	t.Run("files", func(t *testing.T) {
		j := sales(t, "")
		j.Start()
		j.Await("a replay from txid 1", reaches(1))
		j.Removes(filepath.Join(j.Dir, "orders2.jsonl"))
		j.Await("no replay", reaches(0))
	})
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t)
		b.Topic("t", 1)
		b.Produce("t", "a", "b")
		j := e2e.NewJob(t, b, e2e.CountingTopic(""))
		j.Start()
		j.Await("a replay from txid 1", reaches(1))
		b.DeleteBelow("t", 1)
		b.Produce("t", "c")
		j.Await("no replay", reaches(0))
		j.Lacks(j.Succeeds("status"), "a replay reaches back")
	})
}

// The definition does not show that a function has changed, so only the digests can.
func TestHistoryIsNotComputedByAChangedFunction(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program := func(factor int, states ...string) *engine.Pipeline {
		p := engine.New("shop")
		lines := engine.From(p, "lines", fileemitter.Paths(filepath.Join(dir, "in.txt")), codec.String())
		for _, name := range states {
			engine.Aggregate(engine.GroupBy(lines, e2e.Unchanged[string], "line"), name, agg.SumOf("n", func(string) int { return factor }))
		}
		return p
	}
	j := e2e.GoJob(t, program(1, "counts"))
	j.Dir = dir
	j.Put("in.txt", "a\n")
	j.Run(0)
	j.AppendLine("a")
	j.Run(0)
	j.Pipelines[0] = program(10, "counts", "more")
	j.Succeeds("migrate", "--backfill", "more")
	j.AppendLine("a")
	j.Run(0)
	j.Tells(j.ExitsWith(1, "query", "counts", "--at-txid", "1"), "today's version does not reproduce this batch",
		"other rows for state counts")
	j.Tells(j.Succeeds("explain", "counts", "a"), "begins at txid 2, because the pipeline has changed", "1 change in txids 3 to 4")
}
