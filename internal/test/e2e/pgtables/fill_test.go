//go:build realsql && unix

package pgtables_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// beginsToAddPayments changes the file of DeclareShop. A lock keeps the new table from being copied until release.
func beginsToAddPayments(r *e2e.Replicated, settings string) (release func()) {
	r.SQL("CREATE TABLE " + e2e.PaymentsTable + "; INSERT INTO payments VALUES (1), (99)")
	locker := r.Session()
	r.ValueOn(locker, "BEGIN; LOCK payments IN SHARE UPDATE EXCLUSIVE MODE; SELECT 1")
	r.Declare(settings, []string{e2e.OrdersTable, e2e.PaymentsTable}, "revenue", "SELECT max(amount) AS n FROM orders", "orphans", e2e.OrphansView)
	return func() { r.ValueOn(locker, "COMMIT; SELECT 1") }
}

// advancesBeforeItIsReady checks that the view of DeclareShop follows the database while a process fills its own.
func advancesBeforeItIsReady(r *e2e.Replicated, p *e2e.Pod, customer string) {
	r.T.Helper()
	r.Until("the fill waits", func() bool {
		status, body := p.Get("/readyz")
		return status != http.StatusOK && strings.Contains(body, "automatic migration: waiting for the copy")
	})
	r.Until("the chart's probe succeeds", func() bool {
		status, _ := p.Get("/readyz?migrating=ok")
		return status == http.StatusOK
	})
	r.SQL("UPDATE orders SET customer = '" + customer + "'")
	r.Until("the old view advances", func() bool {
		_, body := p.Get("/api/v1/states/revenue")
		return strings.Contains(body, customer)
	})
}

func TestPostgresViewsAdvanceWhileATakeoverFills(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t, e2e.CreateShop)
	settings := r.WithJournal("60s")
	r.DeclareShop(settings)
	old := r.StartReplica()
	r.FollowsOn(old)
	release := beginsToAddPayments(r, settings)
	first := r.StartReplica()
	first.AwaitReady()
	old.Terminate(0)
	advancesBeforeItIsReady(r, first, "during-first")
	second := r.StartReplica()
	second.AwaitReady()
	first.Terminate(0)
	advancesBeforeItIsReady(r, second, "during-second")
	release()
	second.AwaitReady()
	r.FollowsOn(second)
	second.Job.Does("replay", "--verify")
}

func TestATakeoverWhoseFillFailsRunsThePreviousVersion(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop(r.WithJournal("60s") + "SET on_bad_record = 'stop';")
	r.CatchesUp()
	r.Add("CREATE MATERIALIZED VIEW shares AS SELECT 1 / (id - 1) AS n FROM orders;")
	p := r.StartReplica()
	r.Until("the fill fails", func() bool {
		status, body := p.Get("/readyz")
		return status != http.StatusOK && strings.Contains(body, "division by zero")
	})
	r.SQL("UPDATE orders SET amount = 7")
	r.FollowsOn(p)
	p.Terminate(0)
}

func TestPostgresViewsAdvanceWhileAStartFills(t *testing.T) {
	t.Parallel()
	const auto = "SET migration.auto = true;"
	r := e2e.OwnReplicated(t, e2e.CreateShop)
	r.DeclareShop(auto)
	r.CatchesUp()
	release := beginsToAddPayments(r, auto)
	p := r.Holding()
	advancesBeforeItIsReady(r, p, "during")

	t.Log("reloading the previous file cancels the fill")
	r.DeclareShop(auto)
	r.Does("reload")
	p.AwaitReady()
	release()
	r.Follows()
}

func TestAStartFillsAgainAfterARefusedReload(t *testing.T) {
	t.Parallel()
	const auto = "SET migration.auto = true;"
	r := e2e.OwnReplicated(t, e2e.CreateShop+"; CREATE TABLE sunk (id int PRIMARY KEY CHECK (id < 0))")
	r.DeclareShop(auto)
	r.CatchesUp()
	release := beginsToAddPayments(r, auto)
	p := r.Holding()
	advancesBeforeItIsReady(r, p, "before")
	r.DeclareShop(auto + sunkSink + "SELECT id FROM orders;")
	_, _, refusal := r.Command("reload")
	r.Tells(refusal, "refuses a row")
	advancesBeforeItIsReady(r, p, "after")
	release()
	p.AwaitReady()
	if status, body := p.Get("/api/v1/states/orphans"); status != http.StatusOK {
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
			j := e2e.SQLJob(t, `SET migration.auto = true; SET on_bad_record = 'skip';
				CREATE TABLE f (id int PRIMARY KEY, n int) WITH (connector = 'file', paths = 'f.jsonl', format = 'json');
				CREATE MATERIALIZED VIEW shares AS SELECT `+c.query+" AS share FROM f;")
			j.Put("f.jsonl", e2e.Lines(`{"id":1,"n":1}`))
			j.Run(0)
			j.Put("f.jsonl", e2e.Lines(`{"id":1,"n":1}`, `{"id":2,"n":`+c.value+`}`))
			j.Replace(c.was, c.is)
			j.Add("CREATE MATERIALIZED VIEW most AS SELECT max(n) FROM f;")
			stop := j.Start()
			j.Await("the new version runs", func(st *server.Status) bool { return st.Ready })
			j.AwaitState("most", c.value)
			_, log := stop()
			j.Tells(log, c.reason)
			if strings.Contains(log, "rejected 1 row") {
				t.Errorf("the row was rejected:\n%s", log)
			}
		})
	}
}

func TestAStartDoesWithoutAPreviousVersionThatFails(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	j.Add("SET migration.auto = true; CREATE MATERIALIZED VIEW shares AS SELECT 12 / amount AS n FROM orders;")
	j.Run(0)
	j.Put("orders.jsonl",
		e2e.Lines(`{"id":1,"shop":"a","amount":4}`, `{"id":2,"shop":"b","amount":6}`, `{"id":3,"amount":0}`))
	j.Replace("12 / amount", "12 / (amount - 4)")
	p := j.Holding()
	p.AwaitStop(batch.CodeBadRecord)
	j.Replace("(amount - 4)", "(amount + 2)")
	j.Does("reload")
	j.Await("the new version runs", func(st *server.Status) bool { return st.Ready })
	j.AwaitState("shares", "1", "2", "6")
}

// The fill reads the 30 rows of the table, and not the 900 results of the join's only key.
func TestAFillFollowsTheInputOfASharedJoinWithAWideKey(t *testing.T) {
	t.Parallel()
	const pairs = "(a.amount - b.amount) AS n FROM orders a JOIN orders b USING (customer)"
	r := e2e.NewReplicated(t, e2e.CreateShop+"; UPDATE orders SET customer = 'all'")
	r.Declare("", []string{e2e.OrdersTable}, "most", "SELECT max"+pairs)
	stop := r.Start("--log-level", "debug")
	r.Follows()
	r.AddView("fewest", "SELECT min"+pairs)
	r.Does("reload")
	r.SQL("DELETE FROM orders WHERE id % 10 = 0")
	r.Follows()
	_, log := stop()
	r.Tells(log, "filling fewest: 30 rows")
}

const sunkSink = "CREATE TABLE sunk (id int PRIMARY KEY) WITH (connector = 'postgres', table = 'sunk'); INSERT INTO sunk "

func TestViewsAdvanceWhileTheRowsOfAChangedSinkAreTried(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t,
		e2e.CreateShop+"; CREATE TABLE sunk (id int PRIMARY KEY); CREATE TABLE removed (id int PRIMARY KEY)")
	removed := strings.ReplaceAll(sunkSink, "sunk", "removed") + "SELECT id FROM orders;"
	r.DeclareShop(removed + sunkSink + "SELECT id FROM orders WHERE id < 3;")
	r.Start()
	r.Follows()
	locker := r.Session()
	r.ValueOn(locker, "BEGIN; LOCK sunk IN SHARE MODE; SELECT 1")
	r.Replace("id < 3", "id < 4")
	r.Replace(removed, "")
	failure := make(chan string, 1)
	go func() {
		defer close(failure)
		if code, _, errs := r.Command("reload"); code != 0 {
			failure <- errs
		}
	}()
	r.Await("the trial waits", func(st *server.Status) bool { return strings.Contains(st.File.Reloading, "trying the rows") })
	r.SQL("DELETE FROM orders WHERE id = 1")
	r.Follows()
	r.UntilTrue("SELECT min(id) = 2 FROM removed") // nothing could correct it after the switch
	r.ValueOn(locker, "COMMIT; SELECT 1")
	if text, failed := <-failure; failed {
		t.Fatal(text)
	}
	r.UntilTrue("SELECT array_agg(id ORDER BY id) = '{2,3}' FROM sunk")
}

// Each query divides by zero until its new table has been read.
func TestAnEditMayNeedTheRowsOfItsNewTable(t *testing.T) {
	t.Parallel()
	const files = `CREATE TABLE keyed (id int PRIMARY KEY) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
		CREATE TABLE stream (id int) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');`
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE sunk (id int PRIMARY KEY); CREATE TABLE "+e2e.PaymentsTable+
		"; INSERT INTO payments VALUES (1), (2), (3)")
	r.Put("in.jsonl", e2e.Lines(`{"id":4}`, `{"id":8}`))
	r.DeclareShop("")
	r.Start()
	r.Follows()
	r.DeclareShop(files + sunkSink + "SELECT (max(id) / (SELECT count(*) FROM keyed))::int FROM orders;")
	r.Does("reload")
	r.UntilTrue("SELECT array_agg(id) = '{15}' FROM sunk")
	r.Declare(files+sunkSink+"SELECT (sum(id) / (SELECT count(*) FROM payments))::int FROM stream;",
		[]string{e2e.OrdersTable, e2e.PaymentsTable}, "revenue", e2e.RevenueByCustomer)
	r.Does("reload")
	r.UntilTrue("SELECT array_agg(id) = '{4}' FROM sunk")
}

// Each copy is larger than the memory for a fill's buffers, so its batch spills, and reaches the journal as a stream.
func TestPostgresRolloutAddsTablesThatSpill(t *testing.T) {
	t.Parallel()
	const keyed, keyless = "items (id int PRIMARY KEY, n int, note text)", "visits (id int, n int, note text)"
	r := e2e.OwnReplicated(t, e2e.CreateShop+"; CREATE TABLE "+keyed+"; CREATE TABLE "+keyless+`;
		ALTER TABLE visits REPLICA IDENTITY FULL;
		INSERT INTO items SELECT i, i, repeat(md5(i::text), 20) FROM generate_series(1, 30000) i ORDER BY 3;
		INSERT INTO visits SELECT * FROM items UNION ALL SELECT * FROM items WHERE id < 1000`)
	settings := r.WithJournal("60s") + "SET memory_limit = '128MiB';"
	r.DeclareShop(settings)
	old := r.StartReplica()
	r.FollowsOn(old)

	const sums = "SELECT id % 7 AS part, count(*) AS n, sum(n) AS total, sum(length(note)) AS size FROM "
	r.Declare(settings, []string{e2e.OrdersTable, keyed, keyless},
		"revenue", e2e.RevenueByCustomer, "stocked", sums+"items GROUP BY 1", "visited", sums+"visits GROUP BY 1")
	ctx, stopWriter := context.WithCancel(t.Context())
	defer stopWriter()
	var writer sync.WaitGroup
	writer.Go(func() {
		r.Repeat(ctx, 50*time.Millisecond, func(c *pgx.Conn) error {
			_, err := c.Exec(t.Context(), `UPDATE visits SET n = n + 1 WHERE id = 1; UPDATE orders SET amount = amount + 1;
				DELETE FROM items WHERE id = (SELECT min(id) FROM items)`)
			return err
		})
	})
	leader := r.StartReplica()
	leader.AwaitReady()
	old.Terminate(0)
	r.Until("the migration begins", func() bool { return strings.Contains(leader.Log.String(), "the previous version runs meanwhile") })
	standby := r.StartReplica()
	r.Until("it ends", func() bool { return strings.Contains(leader.Log.String(), "the automatic migration is applied") })
	stopWriter()
	writer.Wait()
	r.FollowsOn(leader)
	inFill, afterSwitch, _ := strings.Cut(leader.Log.String(), "reading begins: pipeline=shop source=items")
	r.Tells(inFill, "table=items rows=", "table=visits rows=")
	r.Lacks(inFill, "small pieces")
	r.Lacks(afterSwitch, "a table is copied")

	r.FollowsOn(standby)
	leader.Terminate(0)
	r.SQL("DELETE FROM items WHERE id % 100 = 0; DELETE FROM visits WHERE id % 100 = 0")
	r.FollowsOn(standby)
}
