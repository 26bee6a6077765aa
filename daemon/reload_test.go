package daemon_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/state"
)

// runningShop is a e2e.ShopJob that runs in this process, and has read its input.
func runningShop(t *testing.T, flags ...string) *e2e.Job {
	j := e2e.ShopJob(t)
	j.Start(flags...)
	j.AwaitNext(3)
	return j
}

// savepointCount counts those in the default location.
func savepointCount(j *e2e.Job) int {
	j.T.Helper()
	all, err := filepath.Glob(filepath.Join(j.Data, "savepoints", j.Name, "*"))
	if err != nil {
		j.T.Fatal(err)
	}
	return len(all)
}

func TestReloadFollowsEditsOfViews(t *testing.T) {
	t.Parallel()
	j := runningShop(t)
	j.Removes(filepath.Join(j.Dir, "orders.jsonl")) // no edit needs the input
	edits := 0
	reload := func(says ...string) {
		t.Helper()
		j.Tells(j.Succeeds("reload"), says...)
		edits++
		if got := j.Migrations(); len(got) != edits {
			t.Fatalf("%d edits have left the entries %q", edits, got)
		}
	}

	j.Add(e2e.LargeView)
	reload("view large: added")
	j.Holds("large", "2")
	j.Replace("amount > 5", "amount > 3")
	reload("view large: changed")
	j.Holds("large", "1", "2")

	j.Replace("GROUP BY page", "GROUP BY page HAVING count(*) < 2")
	j.Replace("VIEW revenue", "VIEW turnover")
	reload("view pages: changed, and computed from stored rows", "view turnover: added", "view revenue: removed with its rows")
	j.Holds("turnover", "a,4", "b,6")
	j.ExitsWith(2, "query", "revenue")

	j.Put("shops.jsonl", e2e.Lines(`{"shop":"a","city":"Oslo"}`))
	j.Add(`CREATE TABLE shops (shop text PRIMARY KEY, city text) WITH (connector = 'file', paths = 'shops.jsonl', format = 'json');
		CREATE TABLE visits (shop text) WITH (connector = 'file', paths = 'visits*.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW cities AS SELECT id, city FROM orders JOIN shops USING (shop);
		CREATE MATERIALIZED VIEW visited AS SELECT id, (SELECT count(*) FROM visits) AS n FROM orders;`)
	reload("table shops: added", "view cities: added")
	j.AwaitState("cities", "1,Oslo")
	j.AwaitState("visited", "1,0", "2,0")

	j.Replace("CREATE MATERIALIZED VIEW pages", "CREATE VIEW pages")
	reload("view pages: removed; its rows are kept")
	j.Holds("pages", "x,1")

	j.Put("orders2.jsonl", e2e.Lines(`{"id":1,"shop":"a","amount":1}`))
	j.AwaitState("large", "2")
	j.Holds("turnover", "a,1", "b,6")
	j.Tells(j.Succeeds("replay", "--verify", "--min-batches", "1"), "equal")
	j.Tells(j.Succeeds("reload"), "no stored result is affected")
	bases, err := os.ReadDir(filepath.Join(j.Store(), pebblestate.BasesDir))
	if err != nil || len(bases) != edits || savepointCount(j) != 0 || len(j.Migrations()) != edits {
		t.Errorf("%d bases (%v), %d savepoints, the migrations %q", len(bases), err, savepointCount(j), j.Migrations())
	}
}

func TestARefusedReloadChangesNothing(t *testing.T) {
	t.Parallel()
	j := runningShop(t)
	client, err := server.Dial(j.Store()) // the command would find some of the mistakes by itself
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	good := e2e.ShopTables + e2e.Lines(e2e.RevenueView, e2e.PagesView)
	for says, text := range map[string]string{
		"nowhere":                 good + "CREATE MATERIALIZED VIEW v AS SELECT * FROM nowhere;",
		"division by zero":        good + "CREATE MATERIALIZED VIEW v AS SELECT 1 / (amount - 4) AS x FROM orders;",
		"typo.jsonl":              good + "CREATE TABLE t (k int PRIMARY KEY) WITH (connector = 'file', paths = 'typo.jsonl', format = 'json');",
		"memory_limit needs":      good + "SET memory_limit = '1GiB';",
		"appends its rows":        good + "CREATE TABLE log WITH (connector = 'file', dir = 'log') AS TABLE clicks;",
		"column shop are deleted": strings.NewReplacer("shop text, ", "", e2e.RevenueView, "").Replace(good),
		"--rebuild pages":         strings.Replace(good, "page, count(*) AS n FROM clicks GROUP BY page", "id FROM orders", 1),
	} {
		j.Put("shop.sql", text)
		if _, err := client.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("want an error with %q: %v", says, err)
		}
		if st, _ := j.Status(); !st.File.Differs || st.File.Error == nil || !st.Ready {
			t.Errorf("%s: the status is %+v, with the file %+v", says, st, st.File)
		}
	}
	j.Put("shop.sql", good)
	j.Tells(j.ExitsWith(2, "migrate"), "stop it first", "`tridentd reload ")
	j.Put("shop.sql", good+"SET savepoints.\"to\" = 'saved';")
	j.Tells(j.ExitsWith(2, "reload"), "the previous version keeps running", "savepoints.to needs a restart")

	j.Put("shop.sql", good)
	j.Put("orders2.jsonl", e2e.Lines(`{"id":3,"shop":"a","amount":1}`))
	j.AwaitState("revenue", "a,5", "b,6")
	if st, _ := j.Status(); st.File.Differs || st.File.Error != nil || j.Migrations() != nil {
		t.Errorf("the file is %+v, and the migrations are %q", st.File, j.Migrations())
	}
}

func TestCommandsReachTheDaemonWhileItsFileHasAMistake(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	stop := j.Start()
	j.AwaitNext(3)
	j.Add("CREATE MATERIALIZED VIEW v AS SELECT * FROM nowhere;")
	j.Holds("revenue", "a,4", "b,6")
	j.Tells(j.Succeeds("query", "--sql", "TABLE revenue"), "differs from what runs")
	j.Tells(j.ExitsWith(2, "reload"), "nowhere", "1 error, the file was not reloaded", "the previous version keeps running")
	j.Tells(j.Succeeds("status"), "differs from what runs", "nowhere")
	stop()
	j.Tells(j.ExitsWith(2, "reload"), "1 error, the file was not reloaded")
}

func TestANewViewDoesNotReplaceKeptRows(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	j.Run(0)
	const others = `SET pipeline = 'shop';
		CREATE TABLE sales (id int PRIMARY KEY, shop text, amount int) WITH (connector = 'file', paths = 'sales*', format = 'json');
		CREATE MATERIALIZED VIEW sold AS SELECT count(*) AS n FROM sales;`
	j.Put("shop.sql", others)
	j.Succeeds("migrate")
	for name, views := range map[string]string{
		"orders": "CREATE MATERIALIZED VIEW orders AS TABLE sales;",
		"pages": `CREATE MATERIALIZED VIEW pages AS SELECT shop, count(*) AS n FROM sales GROUP BY shop;
			CREATE MATERIALIZED VIEW most AS SELECT max(n) AS n FROM pages;
			CREATE INDEX ON pages (n);`,
	} {
		j.Put("shop.sql", others+views)
		j.Tells(j.ExitsWith(2, "migrate"), "--rebuild "+name)
	}
	j.Holds("orders", "1,a,4", "2,b,6")
	j.Holds("pages", "x,1")

	j.Put("shop.sql", e2e.ShopTables+e2e.PagesView)
	j.Replace("CREATE TABLE orders", "-- ")
	j.Succeeds("migrate") // the same view returns
}

func TestAnotherQueryIsNotTheReturnOfARemovedView(t *testing.T) {
	t.Parallel()
	const taps = "CREATE TABLE taps (page text) WITH (connector = 'file', paths = 'taps*', format = 'json');"
	removals := map[string]func(*e2e.Job){
		"by migrate": func(j *e2e.Job) { j.Succeeds("migrate") },
		"by a start": func(j *e2e.Job) { j.Run(0) },
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := e2e.ShopJob(t)
			j.Run(0)
			j.Replace(e2e.PagesView, "")
			remove(j)
			j.Add(e2e.LargeView) // the store must remember the query across other changes
			j.Succeeds("migrate")
			j.Start()
			j.AwaitNext(3)

			const replaces = "view pages loses the rows that were kept under its name"
			for _, other := range []struct{ query, plan string }{
				{"SELECT shop AS page, count(*) AS n FROM orders GROUP BY shop;", replaces},
				{"SELECT page, count(*) AS n FROM clicks WHERE page <> 'x' GROUP BY page;", "nothing is lost"}, // it only hides a group
				{"SELECT page, count(*) AS n FROM taps GROUP BY page;", replaces},
			} {
				j.Put("shop.sql", e2e.ShopTables+taps+"CREATE MATERIALIZED VIEW pages AS "+other.query)
				j.Tells(j.ExitsWith(2, "reload"), "view pages: back again", other.plan)
				j.Holds("pages", "x,1")
			}
			j.Put("shop.sql", e2e.ShopTables+e2e.PagesView)
			j.Succeeds("reload")
			j.Holds("pages", "x,1")
		})
	}
}

func TestReloadRemovesTheMetricsOfWhatItRemoves(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	p := j.Holding()
	j.AwaitState("pages", "x,1")
	j.Replace(e2e.PagesView, "")
	j.Replace("CREATE TABLE clicks", "-- ")
	j.Succeeds("reload")
	_, metrics := p.Get("/metrics")
	const writes, records = `tridentd_state_writes_total{pipeline="shop",state=`, `tridentd_records_total{pipeline="shop",source=`
	j.Tells(metrics, writes+`"revenue"`, records+`"orders"`)
	j.Lacks(metrics, writes+`"pages"`, records+`"clicks"`)
}

func TestReloadRepairsTheSettingsOfAFailingSink(t *testing.T) {
	t.Parallel()
	var wanted atomic.Pointer[string]
	wanted.Store(new("first"))
	j, _ := receiving(t, "", func(r *http.Request, _ int) int {
		if r.Header.Get("Authorization") != "Bearer "+*wanted.Load() {
			return http.StatusServiceUnavailable
		}
		return http.StatusOK
	})
	j.Start()
	file := "token"
	for i, token := range []string{"first", "second"} { // before and after the first commit
		if i > 0 {
			wanted.Store(&token)
			j.AppendLine("c")
		}
		j.Await("a failing sink", func(st *server.Status) bool { return st.Failing })
		j.Replace("fields: [value]", "fields: [value, key]")
		j.Tells(j.ExitsWith(2, "reload"), "the running version has to commit it first")
		j.Replace("fields: [value, key]", "fields: [value]")

		j.Put(token, token)
		j.Replace("token_file: "+file, "token_file: "+token)
		file = token
		j.Succeeds("reload")
		j.AwaitNext(int64(3 + i))
	}
}

func TestReadsSayThatTheFileDiffers(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	stop := j.Start()
	j.AwaitNext(3)
	reads := [][]string{{"status"}, {"query", "revenue"}, {"query", "--sql", "TABLE revenue"}}
	check := func(reads [][]string, differs bool) {
		t.Helper()
		for _, args := range reads {
			if out := j.Succeeds(args...); strings.Contains(out, "differs from") != differs {
				t.Errorf("%s, while the file differs is %t:\n%s", args, differs, out)
			}
		}
	}
	check(reads, false)
	j.Add(e2e.LargeView)
	check(reads, true)
	j.Tells(j.ExitsWith(2, "query", "large"), "differs from what runs")
	j.Succeeds("reload")
	check(reads, false)

	stop()
	check(reads[1:], false)
	j.Replace(e2e.LargeView, "")
	check(reads[1:], true)
}

func TestReloadOfYAML(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML)
	j.Start()
	j.AwaitNext(5)
	j.Add("  later: {from: in, steps: [{aggregate: {n: count()}}]}")
	j.Replace("max_records: 2", "max_records: 3")
	j.FailsWith(batch.CodePlanChanged, "reload")
	const startEmpty = "migration: {name: later, start_empty: later}"
	j.Add(startEmpty)
	j.Tells(j.Succeeds("reload"), "state later: added", "setting batch.max_records: changed")
	j.AppendLine(`{"k":"b","v":32}`)
	j.AwaitState("later", "1")

	j.Replace(startEmpty, "")
	j.Replace("sum(v)", "max(v)")
	j.Replace("counts:", "rows:")
	declaration := j.FailsWith(batch.CodePlanChanged, "reload").Declaration()
	j.Holds("sums", "a,21", "b,34", "c,8")
	j.Add(declaration)
	j.Tells(j.Succeeds("reload"), "state sums: changed", "state counts: renamed to rows")
	j.AppendLine(`{"k":"c","v":64}`)
	j.AwaitState("sums", "a,16", "b,32", "c,64")
	j.Holds("rows", "a,3", "b,2", "c,2")
	j.Succeeds("replay", "--verify", "--min-batches", "1")
	if got := j.Migrations(); len(got) != 2 || savepointCount(j) != 2 {
		t.Errorf("the migrations %q have left %d savepoints", got, savepointCount(j))
	}

	j.Replace("migration: {", "migration: {auto: true, ")
	j.Tells(j.ExitsWith(2, "validate"), "only for SQL")
}

func TestWatchReloadsOnEachSave(t *testing.T) {
	t.Parallel()
	j := runningShop(t, "--watch")
	j.Add("CREATE MATERIALIZED VIEW large AS SELECT id FROM orders WHERE;")
	j.Await("the failure", func(st *server.Status) bool { return st.File.Error != nil })
	j.Replace("WHERE;", "WHERE amount > 5;")
	j.AwaitState("large", "2")
	j.Replace("amount > 5", "amount > 3")
	j.AwaitState("large", "1", "2")
}

func TestReloadWhilePausedStaysPaused(t *testing.T) {
	t.Parallel()
	j := runningShop(t)
	j.Succeeds("pause")
	j.Add(e2e.LargeView)
	j.Succeeds("reload")
	j.Holds("large", "2")
	if st, _ := j.Status(); !st.Paused {
		t.Error("the reload has ended the pause")
	}
}

func TestOnlyAPipelineFromAFileReloads(t *testing.T) {
	t.Parallel()
	j := e2e.JobWithDialer(t, func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed })
	j.Tells(j.ExitsWith(2, j.RunArgs("--watch")...), "needs a pipeline file")
	j.Start()
	j.Await("an answer", func(st *server.Status) bool { return st.File == nil })
	j.Tells(j.ExitsWith(2, "reload"), "not read from a regular file")

	other := *runningShop(t)
	other.File = filepath.Join(other.Dir, "other.sql")
	other.Put("other.sql", e2e.ShopTables+e2e.LargeView)
	other.Tells(other.ExitsWith(2, "reload"), "a reload reads only that")
}

func TestMigrateAndStartNeedNoDecisionInSQL(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	j.Run(0)
	j.Replace(e2e.RevenueView, e2e.LargeView)
	j.Tells(j.ExitsWith(3, "migrate", "--dry-run"), "filled   view large", "removed  view revenue")
	j.HaltsWith(batch.CodePlanChanged).Says("SET migration.auto = true;").Follow("migrate")
	j.Holds("large", "2")
	j.ExitsWith(2, "query", "revenue")
	j.Succeeds("migrate", "--dry-run")

	j.Add("SET migration.auto = true;")
	j.Add("CREATE MATERIALIZED VIEW clicked AS SELECT page FROM clicks;")
	j.Succeeds("migrate", "--dry-run")
	j.Tells(j.Run(0), "view clicked: added, and filled from the recorded batches")
	j.Holds("clicked", "x")
	if got := j.Migrations(); len(got) != 2 || savepointCount(j) != 0 {
		t.Errorf("the migrations %q have left %d savepoints", got, savepointCount(j))
	}

	j.Replace("amount int)", "amount int, note text)")
	j.ExitsWith(3, "migrate", "--dry-run")
	j.ExitsWith(2, "migrate")
	j.HaltsWith(batch.CodePlanChanged)
}

// The positions of a removed table are kept, so a view that comes with its return would miss the rows before them.
func TestAReturningTableFillsItsViews(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	j.Run(0)
	withoutClicks, _, _ := strings.Cut(e2e.ShopTables, "CREATE TABLE clicks")
	j.Put("shop.sql", withoutClicks)
	j.Succeeds("migrate")
	j.Put("shop.sql", e2e.ShopTables+"CREATE MATERIALIZED VIEW clicked AS SELECT page FROM clicks;")
	j.HaltsWith(batch.CodePlanChanged).Follow("migrate")
	j.Holds("clicked", "x")
}

func TestColumnsOfATableChangeWithoutItsInput(t *testing.T) {
	t.Parallel()
	event := func(op string, lsn int, before, after string) string {
		return fmt.Sprintf(`{"op":%q,"before":%s,"after":%s,"source":{"connector":"postgresql","db":"d","schema":"s","table":"t","lsn":%d}}`,
			op, before, after, lsn)
	}
	j := e2e.SQLJob(t, `SET pipeline = 'shop';
		CREATE TABLE orders (id int PRIMARY KEY, old text, shop text, amount int) WITH (connector = 'file', paths = 'in*', format = 'debezium');
		CREATE MATERIALIZED VIEW shops AS SELECT shop, count(*) AS n FROM orders GROUP BY shop;`+e2e.RevenueView)
	j.Put("in1", e2e.Lines(
		event("c", 1, "null", `{"id":1,"old":"o","shop":"a","amount":4}`), event("c", 2, "null", `{"id":2,"old":"o","shop":"b","amount":6}`),
		event("c", 3, "null", `{"id":3,"old":"o","shop":"c","amount":1}`), event("d", 4, `{"id":3}`, "null"),
	))
	j.Run(0)
	j.Removes(filepath.Join(j.Dir, "in1"))

	j.Replace("old text, shop text, amount int", "amount numeric, note date, shop text")
	j.HaltsWith(batch.CodePlanChanged).Says("--accept --rebuild revenue ", "null in the new column note").Follow("migrate")
	j.Holds("orders", "1,4,,a", "2,6,,b")
	j.Put("in2", e2e.Lines(
		event("c", 3, "null", `{"id":3,"shop":"c","amount":1}`), // a repeated event is still recognized
		event("u", 5, "null", `{"id":1,"shop":"b","amount":0.5,"note":null}`),
	))
	j.Run(0)
	j.Holds("orders", "1,0.5,,b", "2,6,,b")
	j.Holds("revenue", "b,6.5")
	j.Holds("shops", "b,2")
	j.Succeeds("replay", "--verify", "--min-batches", "1")

	j.Replace("shop text", "shop int")
	j.ExitsWith(2, "migrate", "--accept", "--rebuild", "revenue", "--rebuild", "shops")
}

func TestStartOver(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	j.Add("CREATE TABLE log WITH (connector = 'file', dir = 'log') AS TABLE clicks;")
	j.Run(0)
	j.Succeeds("migrate", "--rebuild", "revenue") // which leaves the replaced store next to the new one
	j.Put("orders.jsonl", e2e.Lines(`{"id":7,"shop":"z","amount":9}`))
	j.Tells(j.HaltsWith(batch.CodeFileChanged).Follow("run"), "starting over")
	j.Holds("revenue", "z,9")

	j.Replace("id int PRIMARY KEY, shop text", "id int, shop text PRIMARY KEY")
	j.HaltsWith(batch.CodePlanChanged).Follow("run")
	j.Holds("orders", "z,7,9")
	if kept, err := filepath.Glob(j.Store() + ".discarded-*/shop"); len(kept) != 2 {
		t.Errorf("the earlier stores are %q (%v)", kept, err)
	}

	j.Start()
	j.AwaitNext(2)
	j.Tells(j.ExitsWith(2, j.RunArgs("--start-over")...), "stop it first")
}

func TestChangesInPlaceReachTheJournalWithoutAnImage(t *testing.T) {
	t.Parallel()
	j, b := e2e.KafkaShop(t)
	j.Run(0)
	standby := j.Replica()
	standby.File = filepath.Join(j.Dir, "old.sql")
	standby.Put("old.sql", strings.Replace(e2e.OrdersWithJournal, "BROKERS", strings.Join(b.Addrs, ","), 1))

	stop := j.Start()
	j.AwaitRole("leader", 1)
	stopStandby := standby.Start("--standby")
	standby.AwaitRole("standby", 1)
	standby.Tells(standby.ExitsWith(2, "reload"), "runs with standbys")
	j.Add(e2e.LargeView)
	j.Succeeds("reload")
	// It would remove the view again if it took over.
	standby.Eventually(func() bool { _, answers := standby.Status(); return !answers })
	code, log := stopStandby()
	if code != 4 || !strings.Contains(log, "another version of the pipeline has changed the store") {
		t.Errorf("the standby has ended with %d:\n%s", code, log)
	}
	if _, log := stop(); strings.Contains(log, "copied to the journal") {
		t.Errorf("the reload has sent an image:\n%s", log)
	}

	j.Add(e2e.RevenueView)
	j.Succeeds("migrate")
	b.Produce("t", `{"id":3,"shop":"a","amount":8}`)
	fresh := j.Replica()
	fresh.Run(0)
	fresh.Holds("large", "2", "3")
	fresh.Holds("revenue", "a,12", "b,6")

	late := j.Replica() // the journal has no base snapshot, so it needs one of its own
	late.Run(0)
	b.Produce("t", `{"id":4,"shop":"a","amount":1}`)
	late.Run(0)
	late.Succeeds("replay", "--verify", "--min-batches", "1")

	fresh.Run(0, "--start-over")
	if other := j.Replica(); other.Migrations() != nil {
		t.Errorf("after starting over, the journal has the migrations %q", other.Migrations())
	}
}

func TestAClusterRefusesAReloadAndMigratesAtItsStart(t *testing.T) {
	t.Parallel()
	j, _ := e2e.KafkaShop(t)
	j.Add("SET cluster.slots = 2;")
	stop := j.Start("--worker", "one")
	j.AwaitState("orders", "1,a,4", "2,b,6")
	j.Add(e2e.LargeView)
	j.Tells(j.ExitsWith(2, "reload"), "rolling update")
	stop()
	j.Start("--worker", "two")
	j.AwaitState("large", "2")
}

// Every answer must be that of one version: the view has other columns in each.
func TestReadsAreAnsweredDuringReloads(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	versions := []string{
		"CREATE MATERIALIZED VIEW v AS SELECT id, amount AS x FROM orders WHERE id < 3;",
		"CREATE MATERIALIZED VIEW v AS SELECT shop, min(amount)::text AS x FROM orders WHERE id < 3 GROUP BY shop;",
	}
	j.Put("shop.sql", e2e.ShopTables+versions[0])
	j.Start()
	j.AwaitNext(3)
	client, err := server.Dial(j.Store())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	var reads atomic.Int64
	for _, read := range []func(server.RowWriter) error{
		func(w server.RowWriter) error { return client.Query(t.Context(), "v", nil, w) },
		func(w server.RowWriter) error {
			return client.SQL(t.Context(), server.SQLQuery{Text: "SELECT * FROM v ORDER BY 1", Timeout: e2e.Patience}, w)
		},
	} {
		load.Go(func() {
			for ctx.Err() == nil {
				var got joinedValues
				if err := read(&got); err != nil || got.text != "1 4 2 6 " && got.text != `"a" "4" "b" "6" ` {
					t.Errorf("a read has given %s, %v", got.text, err)
					return
				}
				if st, err := client.Status(t.Context()); err != nil || !st.Ready {
					t.Errorf("the pipeline is not ready: %q, %v", st.Reasons, err)
					return
				}
				reads.Add(1)
			}
		})
	}
	reloads := 10
	if testenv.Full() {
		reloads = 100
	}
	for i := range reloads {
		j.Put(fmt.Sprintf("orders%d.jsonl", i), e2e.Lines(fmt.Sprintf(`{"id":%d,"shop":"a","amount":1}`, i+3)))
		j.Put("shop.sql", e2e.ShopTables+versions[(i+1)%2])
		if _, err := client.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	j.AwaitNext(3 + int64(reloads))
	if reads.Load() == 0 {
		t.Error("nothing has been read")
	}
}

// joinedValues is a server.RowWriter that writes all values in one line.
type joinedValues struct{ text string }

func (*joinedValues) Begin(batch.Txid, []state.Column) error { return nil }

func (w *joinedValues) Row(values []value.Value) error {
	for _, v := range values {
		w.text += string(value.AppendJSON(nil, v)) + " "
	}
	return nil
}
