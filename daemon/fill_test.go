//go:build realsql && unix

package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

// beginsToAddPayments changes the file of declareShop. A lock keeps the new table from being copied until release.
func (r *replicated) beginsToAddPayments(settings string) (release func()) {
	r.sql("CREATE TABLE " + paymentsTable + "; INSERT INTO payments VALUES (1), (99)")
	locker := r.session()
	r.valueOn(locker, "BEGIN; LOCK payments IN SHARE UPDATE EXCLUSIVE MODE; SELECT 1")
	r.declare(settings, []string{ordersTable, paymentsTable}, "revenue", "SELECT max(amount) AS n FROM orders", "orphans", orphansView)
	return func() { r.valueOn(locker, "COMMIT; SELECT 1") }
}

// advancesBeforeItIsReady checks that the view of declareShop follows the database while a process fills its own.
func (r *replicated) advancesBeforeItIsReady(p *pod, customer string) {
	r.t.Helper()
	r.until("the fill waits", func() bool {
		status, body := p.get("/readyz")
		return status != http.StatusOK && strings.Contains(body, "automatic migration: waiting for the copy")
	})
	r.until("the chart's probe succeeds", func() bool {
		status, _ := p.get("/readyz?migrating=ok")
		return status == http.StatusOK
	})
	r.sql("UPDATE orders SET customer = '" + customer + "'")
	r.until("the old view advances", func() bool {
		_, body := p.get("/api/v1/states/revenue")
		return strings.Contains(body, customer)
	})
}

func TestPostgresViewsAdvanceWhileATakeoverFills(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	settings := r.withJournal("60s")
	r.declareShop(settings)
	old := r.startReplica()
	r.followsOn(old)
	release := r.beginsToAddPayments(settings)
	first := r.startReplica()
	first.awaitReady()
	old.terminate(0)
	r.advancesBeforeItIsReady(first, "during-first")
	second := r.startReplica()
	second.awaitReady()
	first.terminate(0)
	r.advancesBeforeItIsReady(second, "during-second")
	release()
	second.awaitReady()
	r.followsOn(second)
	second.j.does("replay", "--verify")
}

func TestATakeoverWhoseFillFailsRunsThePreviousVersion(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	r.declareShop(r.withJournal("60s") + "SET on_bad_record = 'stop';")
	r.catchesUp()
	r.add("CREATE MATERIALIZED VIEW shares AS SELECT 1 / (id - 1) AS n FROM orders;")
	p := r.startReplica()
	r.until("the fill fails", func() bool {
		status, body := p.get("/readyz")
		return status != http.StatusOK && strings.Contains(body, "division by zero")
	})
	r.sql("UPDATE orders SET amount = 7")
	r.followsOn(p)
	p.terminate(0)
}

func TestPostgresViewsAdvanceWhileAStartFills(t *testing.T) {
	t.Parallel()
	const auto = "SET migration.auto = true;"
	r := newReplicated(t, createShop)
	r.declareShop(auto)
	r.catchesUp()
	release := r.beginsToAddPayments(auto)
	p := r.holding()
	r.advancesBeforeItIsReady(p, "during")

	t.Log("reloading the previous file cancels the fill")
	r.declareShop(auto)
	r.does("reload")
	p.awaitReady()
	release()
	r.follows()
}

func TestAStartFillsAgainAfterARefusedReload(t *testing.T) {
	t.Parallel()
	const auto = "SET migration.auto = true;"
	r := newReplicated(t, createShop+"; CREATE TABLE sunk (id int PRIMARY KEY CHECK (id < 0))")
	r.declareShop(auto)
	r.catchesUp()
	release := r.beginsToAddPayments(auto)
	p := r.holding()
	r.advancesBeforeItIsReady(p, "before")
	r.declareShop(auto + sunkSink + "SELECT id FROM orders;")
	_, _, refusal := r.command("reload")
	r.tells(refusal, "refuses a row")
	r.advancesBeforeItIsReady(p, "after")
	release()
	p.awaitReady()
	if status, body := p.get("/api/v1/states/orphans"); status != http.StatusOK {
		t.Errorf("the view that the start has added: %d %s", status, body)
	}
}

func TestAStartKeepsItsInputFromAVersionThatWouldLoseSome(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ query, was, is, value, reason string }{
		"a wider integer":   {"count(*)", "n int", "n bigint", "5000000000", "the declaration of table f has changed"},
		"a corrected query": {"12 / (n - 7)", "n - 7", "n", "7", "could reject rows"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := sqlJob(t, `SET migration.auto = true; SET on_bad_record = 'skip';
				CREATE TABLE f (id int PRIMARY KEY, n int) WITH (connector = 'file', paths = 'f.jsonl', format = 'json');
				CREATE MATERIALIZED VIEW shares AS SELECT `+c.query+" AS share FROM f;")
			j.put("f.jsonl", lines(`{"id":1,"n":1}`))
			j.run(0)
			j.put("f.jsonl", lines(`{"id":1,"n":1}`, `{"id":2,"n":`+c.value+`}`))
			j.replace(c.was, c.is)
			j.add("CREATE MATERIALIZED VIEW most AS SELECT max(n) FROM f;")
			stop := j.start()
			j.await("the new version runs", func(st *server.Status) bool { return st.Ready })
			j.awaitState("most", c.value)
			_, log := stop()
			j.tells(log, c.reason)
			if strings.Contains(log, "rejected 1 row") {
				t.Errorf("the row was rejected:\n%s", log)
			}
		})
	}
}

func TestAStartDoesWithoutAPreviousVersionThatFails(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	j.add("SET migration.auto = true; CREATE MATERIALIZED VIEW shares AS SELECT 12 / amount AS n FROM orders;")
	j.run(0)
	j.put("orders.jsonl", lines(`{"id":1,"shop":"a","amount":4}`, `{"id":2,"shop":"b","amount":6}`, `{"id":3,"amount":0}`))
	j.replace("12 / amount", "12 / (amount - 4)")
	p := j.holding()
	p.awaitStop(batch.CodeBadRecord)
	j.replace("(amount - 4)", "(amount + 2)")
	j.does("reload")
	j.await("the new version runs", func(st *server.Status) bool { return st.Ready })
	j.awaitState("shares", "1", "2", "6")
}

// The fill reads the 30 rows of the table, and not the 900 results of the join's only key.
func TestAFillFollowsTheInputOfASharedJoinWithAWideKey(t *testing.T) {
	t.Parallel()
	const pairs = "(a.amount - b.amount) AS n FROM orders a JOIN orders b USING (customer)"
	r := newReplicated(t, createShop+"; UPDATE orders SET customer = 'all'")
	r.declare("", []string{ordersTable}, "most", "SELECT max"+pairs)
	stop := r.start("--log-level", "debug")
	r.follows()
	r.addView("fewest", "SELECT min"+pairs)
	r.does("reload")
	r.sql("DELETE FROM orders WHERE id % 10 = 0")
	r.follows()
	_, log := stop()
	r.tells(log, "filling fewest: 30 rows")
}

const sunkSink = "CREATE TABLE sunk (id int PRIMARY KEY) WITH (connector = 'postgres', table = 'sunk'); INSERT INTO sunk "

func TestViewsAdvanceWhileTheRowsOfAChangedSinkAreTried(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+"; CREATE TABLE sunk (id int PRIMARY KEY); CREATE TABLE removed (id int PRIMARY KEY)")
	removed := strings.ReplaceAll(sunkSink, "sunk", "removed") + "SELECT id FROM orders;"
	r.declareShop(removed + sunkSink + "SELECT id FROM orders WHERE id < 3;")
	r.start()
	r.follows()
	locker := r.session()
	r.valueOn(locker, "BEGIN; LOCK sunk IN SHARE MODE; SELECT 1")
	r.replace("id < 3", "id < 4")
	r.replace(removed, "")
	failure := make(chan string, 1)
	go func() {
		defer close(failure)
		if code, _, errs := r.command("reload"); code != 0 {
			failure <- errs
		}
	}()
	r.await("the trial waits", func(st *server.Status) bool { return strings.Contains(st.File.Reloading, "trying the rows") })
	r.sql("DELETE FROM orders WHERE id = 1")
	r.follows()
	r.untilTrue("SELECT min(id) = 2 FROM removed") // nothing could correct it after the switch
	r.valueOn(locker, "COMMIT; SELECT 1")
	if text, failed := <-failure; failed {
		t.Fatal(text)
	}
	r.untilTrue("SELECT array_agg(id ORDER BY id) = '{2,3}' FROM sunk")
}

// Each query divides by zero until its new table has been read.
func TestAnEditMayNeedTheRowsOfItsNewTable(t *testing.T) {
	t.Parallel()
	const files = `CREATE TABLE keyed (id int PRIMARY KEY) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
		CREATE TABLE stream (id int) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');`
	r := newReplicated(t, createShop+"; CREATE TABLE sunk (id int PRIMARY KEY); CREATE TABLE "+paymentsTable+
		"; INSERT INTO payments VALUES (1), (2), (3)")
	r.put("in.jsonl", lines(`{"id":4}`, `{"id":8}`))
	r.declareShop("")
	r.start()
	r.follows()
	r.declareShop(files + sunkSink + "SELECT (max(id) / (SELECT count(*) FROM keyed))::int FROM orders;")
	r.does("reload")
	r.untilTrue("SELECT array_agg(id) = '{15}' FROM sunk")
	r.declare(files+sunkSink+"SELECT (sum(id) / (SELECT count(*) FROM payments))::int FROM stream;",
		[]string{ordersTable, paymentsTable}, "revenue", revenueByCustomer)
	r.does("reload")
	r.untilTrue("SELECT array_agg(id) = '{4}' FROM sunk")
}
