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
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/state"
)

const shopTables = `SET pipeline = 'shop';
CREATE TABLE orders (id int PRIMARY KEY, shop text, amount int) WITH (connector = 'file', paths = 'orders*.jsonl', format = 'json');
CREATE TABLE clicks (page text) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');
`

const (
	revenueView = "CREATE MATERIALIZED VIEW revenue AS SELECT shop, sum(amount) AS total FROM orders GROUP BY shop;"
	pagesView   = "CREATE MATERIALIZED VIEW pages AS SELECT page, count(*) AS n FROM clicks GROUP BY page;"
	largeView   = "CREATE MATERIALIZED VIEW large AS SELECT id FROM orders WHERE amount > 5;"
)

// sqlJob writes the file of a pipeline in SQL with the name shop.
func sqlJob(t *testing.T, text string) *job {
	dir := t.TempDir()
	j := &job{t: t, name: "shop", dir: dir, file: filepath.Join(dir, "shop.sql"), data: filepath.Join(dir, "data")}
	j.put("shop.sql", text)
	return j
}

// shopJob has two orders and one click, and has not run.
func shopJob(t *testing.T) *job {
	j := sqlJob(t, shopTables+lines(revenueView, pagesView))
	j.put("orders.jsonl", lines(`{"id":1,"shop":"a","amount":4}`, `{"id":2,"shop":"b","amount":6}`))
	j.put("clicks.jsonl", lines(`{"page":"x"}`))
	return j
}

// runningShop is a shopJob that runs in this process, and has read its input.
func runningShop(t *testing.T, flags ...string) *job {
	j := shopJob(t)
	j.start(flags...)
	j.awaitNext(3)
	return j
}

// succeeds runs a command, and returns all that it has printed.
func (j *job) succeeds(args ...string) string {
	j.t.Helper()
	return j.exitsWith(0, args...)
}

func (j *job) exitsWith(want int, args ...string) string {
	j.t.Helper()
	code, out, errs := j.command(args...)
	if code != want {
		j.t.Fatalf("%s: exit %d, want %d\n%s%s", args, code, want, out, errs)
	}
	return out + errs
}

// awaitState waits until a state exists and has these rows.
func (j *job) awaitState(state string, want ...string) {
	j.t.Helper()
	j.eventually(func() bool {
		code, out, _ := j.command("query", state, "--format", "csv")
		_, rows, _ := strings.Cut(out, "\n")
		return code == 0 && rows == lines(want...)
	})
}

// savepointCount counts those in the default location.
func (j *job) savepointCount() int {
	j.t.Helper()
	all, err := filepath.Glob(filepath.Join(j.data, "savepoints", j.name, "*"))
	if err != nil {
		j.t.Fatal(err)
	}
	return len(all)
}

func TestReloadFollowsEditsOfViews(t *testing.T) {
	t.Parallel()
	j := runningShop(t)
	j.removes(filepath.Join(j.dir, "orders.jsonl")) // no edit needs the input
	edits := 0
	reload := func(says ...string) {
		t.Helper()
		j.tells(j.succeeds("reload"), says...)
		edits++
		if got := j.migrations(); len(got) != edits {
			t.Fatalf("%d edits have left the entries %q", edits, got)
		}
	}

	j.add(largeView)
	reload("view large: added")
	j.holds("large", "2")
	j.replace("amount > 5", "amount > 3")
	reload("view large: changed")
	j.holds("large", "1", "2")

	j.replace("GROUP BY page", "GROUP BY page HAVING count(*) < 2")
	j.replace("VIEW revenue", "VIEW turnover")
	reload("view pages: changed, and computed from stored rows", "view turnover: added", "view revenue: removed with its rows")
	j.holds("turnover", "a,4", "b,6")
	j.exitsWith(2, "query", "revenue")

	j.put("shops.jsonl", lines(`{"shop":"a","city":"Oslo"}`))
	j.add(`CREATE TABLE shops (shop text PRIMARY KEY, city text) WITH (connector = 'file', paths = 'shops.jsonl', format = 'json');
		CREATE TABLE visits (shop text) WITH (connector = 'file', paths = 'visits*.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW cities AS SELECT id, city FROM orders JOIN shops USING (shop);
		CREATE MATERIALIZED VIEW visited AS SELECT id, (SELECT count(*) FROM visits) AS n FROM orders;`)
	reload("table shops: added", "view cities: added")
	j.awaitState("cities", "1,Oslo")
	j.awaitState("visited", "1,0", "2,0")

	j.replace("CREATE MATERIALIZED VIEW pages", "CREATE VIEW pages")
	reload("view pages: removed; its rows are kept")
	j.holds("pages", "x,1")

	j.put("orders2.jsonl", lines(`{"id":1,"shop":"a","amount":1}`))
	j.awaitState("large", "2")
	j.holds("turnover", "a,1", "b,6")
	j.tells(j.succeeds("replay", "--verify", "--min-batches", "1"), "equal")
	j.tells(j.succeeds("reload"), "no stored result is affected")
	bases, err := os.ReadDir(filepath.Join(j.store(), pebblestate.BasesDir))
	if err != nil || len(bases) != 3 || j.savepointCount() != 0 || len(j.migrations()) != edits {
		t.Errorf("%d bases (%v), %d savepoints, the migrations %q", len(bases), err, j.savepointCount(), j.migrations())
	}
}

func TestARefusedReloadChangesNothing(t *testing.T) {
	t.Parallel()
	j := runningShop(t)
	client, err := server.Dial(j.store()) // the command would find some of the mistakes by itself
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	good := shopTables + lines(revenueView, pagesView)
	for says, text := range map[string]string{
		"nowhere":                 good + "CREATE MATERIALIZED VIEW v AS SELECT * FROM nowhere;",
		"division by zero":        good + "CREATE MATERIALIZED VIEW v AS SELECT 1 / (amount - 4) AS x FROM orders;",
		"typo.jsonl":              good + "CREATE TABLE t (k int PRIMARY KEY) WITH (connector = 'file', paths = 'typo.jsonl', format = 'json');",
		"memory_limit needs":      good + "SET memory_limit = '1GiB';",
		"appends its rows":        good + "CREATE TABLE log WITH (connector = 'file', dir = 'log') AS TABLE clicks;",
		"column shop are deleted": strings.NewReplacer("shop text, ", "", revenueView, "").Replace(good),
		"--rebuild pages":         strings.Replace(good, "page, count(*) AS n FROM clicks GROUP BY page", "id FROM orders", 1),
	} {
		j.put("shop.sql", text)
		if _, err := client.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("want an error with %q: %v", says, err)
		}
		if st, _ := j.status(); !st.File.Differs || st.File.Error == nil || !st.Ready {
			t.Errorf("%s: the status is %+v, with the file %+v", says, st, st.File)
		}
	}
	j.put("shop.sql", good+"SET savepoints.\"to\" = 'saved';")
	j.tells(j.exitsWith(2, "reload"), "the previous version keeps running", "savepoints.to needs a restart")

	j.put("shop.sql", good)
	j.put("orders2.jsonl", lines(`{"id":3,"shop":"a","amount":1}`))
	j.awaitState("revenue", "a,5", "b,6")
	if st, _ := j.status(); st.File.Differs || st.File.Error != nil || j.migrations() != nil {
		t.Errorf("the file is %+v, and the migrations are %q", st.File, j.migrations())
	}
}

func TestCommandsReachTheDaemonWhileItsFileHasAMistake(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	stop := j.start()
	j.awaitNext(3)
	j.add("CREATE MATERIALIZED VIEW v AS SELECT * FROM nowhere;")
	j.holds("revenue", "a,4", "b,6")
	j.tells(j.succeeds("query", "--sql", "TABLE revenue"), "differs from what runs")
	j.tells(j.exitsWith(2, "reload"), "nowhere", "1 error, the file was not reloaded", "the previous version keeps running")
	j.tells(j.succeeds("status"), "differs from what runs", "nowhere")
	stop()
	j.tells(j.exitsWith(2, "reload"), "1 error, the file was not reloaded")
}

func TestANewViewDoesNotReplaceKeptRows(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	j.run(0)
	const others = `SET pipeline = 'shop';
		CREATE TABLE sales (id int PRIMARY KEY, shop text, amount int) WITH (connector = 'file', paths = 'sales*', format = 'json');
		CREATE MATERIALIZED VIEW sold AS SELECT count(*) AS n FROM sales;`
	j.put("shop.sql", others)
	j.succeeds("migrate")
	for name, views := range map[string]string{
		"orders": "CREATE MATERIALIZED VIEW orders AS TABLE sales;",
		"pages": `CREATE MATERIALIZED VIEW pages AS SELECT shop, count(*) AS n FROM sales GROUP BY shop;
			CREATE MATERIALIZED VIEW most AS SELECT max(n) AS n FROM pages;
			CREATE INDEX ON pages (n);`,
	} {
		j.put("shop.sql", others+views)
		j.tells(j.exitsWith(2, "migrate"), "--rebuild "+name)
	}
	j.holds("orders", "1,a,4", "2,b,6")
	j.holds("pages", "x,1")

	j.put("shop.sql", shopTables+pagesView)
	j.replace("CREATE TABLE orders", "-- ")
	j.succeeds("migrate") // the same view returns
}

func TestAnotherQueryIsNotTheReturnOfARemovedView(t *testing.T) {
	t.Parallel()
	const taps = "CREATE TABLE taps (page text) WITH (connector = 'file', paths = 'taps*', format = 'json');"
	removals := map[string]func(*job){
		"by migrate": func(j *job) { j.succeeds("migrate") },
		"by a start": func(j *job) { j.run(0) },
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := shopJob(t)
			j.run(0)
			j.replace(pagesView, "")
			remove(j)
			j.add(largeView) // the store must remember the query across other changes
			j.succeeds("migrate")
			j.start()
			j.awaitNext(3)

			for _, other := range []string{
				"SELECT shop AS page, count(*) AS n FROM orders GROUP BY shop;",
				"SELECT page, count(*) AS n FROM clicks WHERE page <> 'x' GROUP BY page;",
				"SELECT page, count(*) AS n FROM taps GROUP BY page;",
			} {
				j.put("shop.sql", shopTables+taps+"CREATE MATERIALIZED VIEW pages AS "+other)
				j.tells(j.exitsWith(2, "reload"), "--rebuild pages")
				j.holds("pages", "x,1")
			}
			j.put("shop.sql", shopTables+pagesView)
			j.succeeds("reload")
			j.holds("pages", "x,1")
		})
	}
}

func TestReloadRemovesTheMetricsOfWhatItRemoves(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	p := j.holding()
	j.awaitState("pages", "x,1")
	j.replace(pagesView, "")
	j.replace("CREATE TABLE clicks", "-- ")
	j.succeeds("reload")
	_, metrics := p.get("/metrics")
	const writes, records = `tridentd_state_writes_total{pipeline="shop",state=`, `tridentd_records_total{pipeline="shop",source=`
	j.tells(metrics, writes+`"revenue"`, records+`"orders"`)
	j.lacks(metrics, writes+`"pages"`, records+`"clicks"`)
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
	j.start()
	file := "token"
	for i, token := range []string{"first", "second"} { // before and after the first commit
		if i > 0 {
			wanted.Store(&token)
			j.appendLine("c")
		}
		j.await("a failing sink", func(st *server.Status) bool { return st.Failing })
		j.replace("fields: [value]", "fields: [value, key]")
		j.tells(j.exitsWith(2, "reload"), "the running version has to commit it first")
		j.replace("fields: [value, key]", "fields: [value]")

		j.put(token, token)
		j.replace("token_file: "+file, "token_file: "+token)
		file = token
		j.succeeds("reload")
		j.awaitNext(int64(3 + i))
	}
}

func TestReadsSayThatTheFileDiffers(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	stop := j.start()
	j.awaitNext(3)
	reads := [][]string{{"status"}, {"query", "revenue"}, {"query", "--sql", "TABLE revenue"}}
	check := func(reads [][]string, differs bool) {
		t.Helper()
		for _, args := range reads {
			if out := j.succeeds(args...); strings.Contains(out, "differs from") != differs {
				t.Errorf("%s, while the file differs is %t:\n%s", args, differs, out)
			}
		}
	}
	check(reads, false)
	j.add(largeView)
	check(reads, true)
	j.tells(j.exitsWith(2, "query", "large"), "differs from what runs")
	j.succeeds("reload")
	check(reads, false)

	stop()
	check(reads[1:], false)
	j.replace(largeView, "")
	check(reads[1:], true)
}

func TestReloadOfYAML(t *testing.T) {
	t.Parallel()
	j := changingJob(t, changingYAML)
	j.start()
	j.awaitNext(5)
	j.add("  later: {from: in, steps: [{aggregate: {n: count()}}]}")
	j.replace("max_records: 2", "max_records: 3")
	j.tells(j.succeeds("reload"), "state later: added", "setting batch.max_records: changed")
	j.appendLine(`{"k":"b","v":32}`)
	j.awaitState("later", "1")

	j.replace("sum(v)", "max(v)")
	j.replace("counts:", "rows:")
	declaration := j.failsWith(batch.CodePlanChanged, "reload").declaration()
	j.holds("sums", "a,21", "b,34", "c,8")
	j.add(declaration)
	j.tells(j.succeeds("reload"), "state sums: changed", "state counts: renamed to rows")
	j.appendLine(`{"k":"c","v":64}`)
	j.awaitState("sums", "a,16", "b,32", "c,64")
	j.holds("rows", "a,3", "b,2", "c,2")
	j.succeeds("replay", "--verify", "--min-batches", "1")
	if got := j.migrations(); len(got) != 2 || j.savepointCount() != 1 {
		t.Errorf("the migrations %q have left %d savepoints", got, j.savepointCount())
	}

	j.replace("migration: {", "migration: {auto: true, ")
	j.tells(j.exitsWith(2, "validate"), "only for SQL")
}

func TestWatchReloadsOnEachSave(t *testing.T) {
	t.Parallel()
	j := runningShop(t, "--watch")
	j.add("CREATE MATERIALIZED VIEW large AS SELECT id FROM orders WHERE;")
	j.await("the failure", func(st *server.Status) bool { return st.File.Error != nil })
	j.replace("WHERE;", "WHERE amount > 5;")
	j.awaitState("large", "2")
	j.replace("amount > 5", "amount > 3")
	j.awaitState("large", "1", "2")
}

func TestReloadWhilePausedStaysPaused(t *testing.T) {
	t.Parallel()
	j := runningShop(t)
	j.succeeds("pause")
	j.add(largeView)
	j.succeeds("reload")
	j.holds("large", "2")
	if st, _ := j.status(); !st.Paused {
		t.Error("the reload has ended the pause")
	}
}

func TestOnlyAPipelineFromAFileReloads(t *testing.T) {
	t.Parallel()
	j := jobWithDialer(t, func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed })
	j.tells(j.exitsWith(2, j.runArgs("--watch")...), "needs a pipeline file")
	j.start()
	j.await("an answer", func(st *server.Status) bool { return st.File == nil })
	j.tells(j.exitsWith(2, "reload"), "not read from a regular file")

	other := *runningShop(t)
	other.file = filepath.Join(other.dir, "other.sql")
	other.put("other.sql", shopTables+largeView)
	other.tells(other.exitsWith(2, "reload"), "a reload reads only that")
}

func TestMigrateAndStartNeedNoDecisionInSQL(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	j.run(0)
	j.replace(revenueView, largeView)
	j.tells(j.exitsWith(3, "migrate", "--dry-run"), "backfill", "drop")
	j.haltsWith(batch.CodePlanChanged).says("SET migration.auto = true;").follow("migrate")
	j.holds("large", "2")
	j.exitsWith(2, "query", "revenue")
	j.succeeds("migrate", "--dry-run")

	j.add("SET migration.auto = true;")
	j.add("CREATE MATERIALIZED VIEW clicked AS SELECT page FROM clicks;")
	j.succeeds("migrate", "--dry-run")
	j.tells(j.run(0), "view clicked: added, and filled from the recorded batches")
	j.holds("clicked", "x")
	if got := j.migrations(); len(got) != 2 || j.savepointCount() != 0 {
		t.Errorf("the migrations %q have left %d savepoints", got, j.savepointCount())
	}

	j.replace("amount int)", "amount int, note text)")
	j.exitsWith(3, "migrate", "--dry-run")
	j.exitsWith(2, "migrate")
	j.haltsWith(batch.CodePlanChanged)
}

// The positions of a removed table are kept, so a view that comes with its return would miss the rows before them.
func TestAReturningTableFillsItsViews(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	j.run(0)
	withoutClicks, _, _ := strings.Cut(shopTables, "CREATE TABLE clicks")
	j.put("shop.sql", withoutClicks)
	j.succeeds("migrate")
	j.put("shop.sql", shopTables+"CREATE MATERIALIZED VIEW clicked AS SELECT page FROM clicks;")
	j.haltsWith(batch.CodePlanChanged).follow("migrate")
	j.holds("clicked", "x")
}

func TestColumnsOfATableChangeWithoutItsInput(t *testing.T) {
	t.Parallel()
	event := func(op string, lsn int, before, after string) string {
		return fmt.Sprintf(`{"op":%q,"before":%s,"after":%s,"source":{"connector":"postgresql","db":"d","schema":"s","table":"t","lsn":%d}}`,
			op, before, after, lsn)
	}
	j := sqlJob(t, `SET pipeline = 'shop';
		CREATE TABLE orders (id int PRIMARY KEY, old text, shop text, amount int) WITH (connector = 'file', paths = 'in*', format = 'debezium');
		CREATE MATERIALIZED VIEW shops AS SELECT shop, count(*) AS n FROM orders GROUP BY shop;`+revenueView)
	j.put("in1", lines(
		event("c", 1, "null", `{"id":1,"old":"o","shop":"a","amount":4}`), event("c", 2, "null", `{"id":2,"old":"o","shop":"b","amount":6}`),
		event("c", 3, "null", `{"id":3,"old":"o","shop":"c","amount":1}`), event("d", 4, `{"id":3}`, "null"),
	))
	j.run(0)
	j.removes(filepath.Join(j.dir, "in1"))

	j.replace("old text, shop text, amount int", "amount numeric, note date, shop text")
	j.haltsWith(batch.CodePlanChanged).says("--accept --rebuild revenue ", "null in the new column note").follow("migrate")
	j.holds("orders", "1,4,,a", "2,6,,b")
	j.put("in2", lines(
		event("c", 3, "null", `{"id":3,"shop":"c","amount":1}`), // a repeated event is still recognized
		event("u", 5, "null", `{"id":1,"shop":"b","amount":0.5,"note":null}`),
	))
	j.run(0)
	j.holds("orders", "1,0.5,,b", "2,6,,b")
	j.holds("revenue", "b,6.5")
	j.holds("shops", "b,2")
	j.succeeds("replay", "--verify", "--min-batches", "1")

	j.replace("shop text", "shop int")
	j.exitsWith(2, "migrate", "--accept", "--rebuild", "revenue", "--rebuild", "shops")
}

func TestStartOver(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	j.add("CREATE TABLE log WITH (connector = 'file', dir = 'log') AS TABLE clicks;")
	j.run(0)
	j.succeeds("migrate", "--rebuild", "revenue") // which leaves the replaced store next to the new one
	j.put("orders.jsonl", lines(`{"id":7,"shop":"z","amount":9}`))
	j.tells(j.haltsWith(batch.CodeFileChanged).follow("run"), "starting over")
	j.holds("revenue", "z,9")

	j.replace("id int PRIMARY KEY, shop text", "id int, shop text PRIMARY KEY")
	j.haltsWith(batch.CodePlanChanged).follow("run")
	j.holds("orders", "z,7,9")
	if kept, err := filepath.Glob(j.store() + ".discarded-*/shop"); len(kept) != 2 {
		t.Errorf("the earlier stores are %q (%v)", kept, err)
	}

	j.start()
	j.awaitNext(2)
	j.tells(j.exitsWith(2, j.runArgs("--start-over")...), "stop it first")
}

const ordersWithJournal = `SET pipeline = 'shop';
SET connections.kafka.brokers = 'BROKERS';
SET ledger.kafka.lease = '60s';
SET migration.auto = true;
CREATE TABLE orders (id int PRIMARY KEY, shop text, amount int) WITH (connector = 'kafka', topics = 't', format = 'json');
`

// kafkaShop has two orders and a journal in Kafka.
func kafkaShop(t *testing.T) (*job, *brokers) {
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", `{"id":1,"shop":"a","amount":4}`, `{"id":2,"shop":"b","amount":6}`)
	return sqlJob(t, strings.Replace(ordersWithJournal, "BROKERS", strings.Join(b.addrs, ","), 1)), b
}

func TestChangesInPlaceReachTheJournalWithoutAnImage(t *testing.T) {
	t.Parallel()
	j, b := kafkaShop(t)
	j.run(0)
	standby := j.replica()
	standby.file = filepath.Join(j.dir, "old.sql")
	standby.put("old.sql", strings.Replace(ordersWithJournal, "BROKERS", strings.Join(b.addrs, ","), 1))

	stop := j.start()
	j.awaitRole("leader", 1)
	stopStandby := standby.start("--standby")
	standby.awaitRole("standby", 1)
	standby.tells(standby.exitsWith(2, "reload"), "runs with standbys")
	j.add(largeView)
	j.succeeds("reload")
	// It would remove the view again if it took over.
	standby.eventually(func() bool { _, answers := standby.status(); return !answers })
	code, log := stopStandby()
	if code != 4 || !strings.Contains(log, "another version of the pipeline has changed the store") {
		t.Errorf("the standby has ended with %d:\n%s", code, log)
	}
	if _, log := stop(); strings.Contains(log, "copied to the journal") {
		t.Errorf("the reload has sent an image:\n%s", log)
	}

	j.add(revenueView)
	j.succeeds("migrate")
	b.produce("t", `{"id":3,"shop":"a","amount":8}`)
	fresh := j.replica()
	fresh.run(0)
	fresh.holds("large", "2", "3")
	fresh.holds("revenue", "a,12", "b,6")

	late := j.replica() // the journal has no base snapshot, so it needs one of its own
	late.run(0)
	b.produce("t", `{"id":4,"shop":"a","amount":1}`)
	late.run(0)
	late.succeeds("replay", "--verify", "--min-batches", "1")

	fresh.run(0, "--start-over")
	if other := j.replica(); other.migrations() != nil {
		t.Errorf("after starting over, the journal has the migrations %q", other.migrations())
	}
}

func TestAClusterRefusesAReloadAndMigratesAtItsStart(t *testing.T) {
	t.Parallel()
	j, _ := kafkaShop(t)
	j.add("SET cluster.slots = 2;")
	stop := j.start("--worker", "one")
	j.awaitState("orders", "1,a,4", "2,b,6")
	j.add(largeView)
	j.tells(j.exitsWith(2, "reload"), "rolling update")
	stop()
	j.start("--worker", "two")
	j.awaitState("large", "2")
}

// Every answer must be that of one version: the view has other columns in each.
func TestReadsAreAnsweredDuringReloads(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	versions := []string{
		"CREATE MATERIALIZED VIEW v AS SELECT id, amount AS x FROM orders WHERE id < 3;",
		"CREATE MATERIALIZED VIEW v AS SELECT shop, min(amount)::text AS x FROM orders WHERE id < 3 GROUP BY shop;",
	}
	j.put("shop.sql", shopTables+versions[0])
	j.start()
	j.awaitNext(3)
	client, err := server.Dial(j.store())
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
			return client.SQL(t.Context(), server.SQLQuery{Text: "SELECT * FROM v ORDER BY 1", Timeout: patience}, w)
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
		j.put(fmt.Sprintf("orders%d.jsonl", i), lines(fmt.Sprintf(`{"id":%d,"shop":"a","amount":1}`, i+3)))
		j.put("shop.sql", shopTables+versions[(i+1)%2])
		if _, err := client.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	j.awaitNext(3 + int64(reloads))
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
