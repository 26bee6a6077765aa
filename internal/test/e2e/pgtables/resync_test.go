//go:build realsql

package pgtables_test

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func waitsForSnapshot(p *e2e.Process) {
	p.T.Helper()
	awaitDatabase(p, "the copy waits", func(d server.DatabaseStatus) bool { return strings.Contains(d.Loading, "waits for the end of") })
}

// The cases share a server of their own, and take turns because each blocks its snapshots.
func TestPostgresResyncInTheBackground(t *testing.T) {
	t.Parallel()
	own := e2e.OwnLogicalServer(t)
	// begin returns a running pipeline whose table orders is suspended. The query is that of a sink.
	begin := func(t *testing.T, query string) (_ *e2e.Replicated, _ *e2e.Process, release func()) {
		r := e2e.ReplicatedOn(t, own,
			e2e.CreateShop+"; CREATE TABLE "+e2e.PaymentsTable+"; CREATE TABLE sunk (id int PRIMARY KEY)")
		sink := "CREATE TABLE sunk (id int PRIMARY KEY) WITH (connector = 'postgres', table = 'sunk'); INSERT INTO sunk " + query + ";"
		r.Declare(e2e.CheckOften+e2e.ResyncOnGap+sink, []string{e2e.OrdersTable, e2e.PaymentsTable},
			"revenue", e2e.RevenueByCustomer, "paid", "SELECT count(*) AS n FROM payments", "orphans", e2e.OrphansView)
		p := r.Spawn("run", "--listen", "127.0.0.1:0", "--pg-listen", "127.0.0.1:0")
		r.Follows()
		release = r.BlockSnapshots()
		r.SQL("ALTER TABLE orders ALTER amount TYPE int USING greatest(amount, 3)")
		waitsForSnapshot(p)
		r.SQL(fmt.Sprintf(e2e.PaidOrder, 100))
		return r, p, release
	}

	t.Run("reads and sinks", func(t *testing.T) {
		r, p, release := begin(t, e2e.OrphansView+" UNION SELECT sum(amount)::int FROM orders")
		r.AwaitState("paid", "1")
		r.Tells(r.Does("status"), "table orders is suspended: its column amount was rewritten")
		if status, body := p.Get("/readyz"); status != http.StatusOK || p.Gauge("tridentd_database_table_suspended") != 1 {
			t.Errorf("/readyz gives %d %s, or the metric is missing", status, body)
		}
		r.Holds("orphans")
		for _, args := range [][]string{{"query", "orphans"}, {"query", "--sql", "TABLE orphans"}} {
			_, _, errs := r.Command(args...)
			r.Tells(errs, "table orders is being copied again")
		}
		_, body := p.Get(fmt.Sprintf("/api/v1/states/orphans?_at_least=%d", p.State().Committed))
		r.Tells(body, "the request needs txid")
		reader := r.Job.Session()
		for statements, want := range map[string]string{
			"SELECT n FROM paid": "1",
			"SELECT n + (SELECT count(*) FROM orphans) FROM paid":                      "0",
			"BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE orphans; SELECT n FROM paid": "0",
			"BEGIN; SET LOCAL tridentd.read_after = 'now'; SELECT n FROM paid":         "1",
		} {
			if got := r.ValueOn(reader, "ROLLBACK; "+statements); got != want {
				t.Errorf("%s: %s, want %s", statements, got, want)
			}
		}
		r.ValueOn(reader, "ROLLBACK; SELECT 1")
		fresh := make(chan string, 1)
		go func() { fresh <- e2e.ReadAfter(t, reader, "now", "SELECT sum(total) FROM revenue") }()
		job := r.Job.Session().PgConn().Exec(t.Context(), "REFRESH MATERIALIZED VIEW revenue; SELECT sum(total) FROM revenue")
		if got := r.SQL("SELECT array_agg(id) FROM sunk"); got != "{465}" {
			t.Errorf("during the suspension, the sink has %s", got)
		}
		release()
		if got := <-fresh; got != "469" {
			t.Errorf("a read of the latest writes gives %s", got)
		}
		if results, err := job.ReadAll(); err != nil || string(results[1].Rows[0][0]) != "469" {
			t.Errorf("a read after REFRESH gives %+v, %v", results, err)
		}
		r.Follows()
		r.UntilTrue("SELECT array_agg(id) = '{469}' FROM sunk")
		// The batch has the three rows that differ, and the end of the suspension.
		_, records := p.Get(fmt.Sprintf("/api/v1/batches/%d/records", p.State().Committed))
		if n := strings.Count(records, `\"op\"`); n != 4 {
			t.Errorf("the resync has %d records: %s", n, records)
		}
		r.Tells(r.Does("replay", "--verify"), "final state equal")
	})

	const failsOnOrphan = "SELECT (7 / (1 - count(*)))::int FROM (" + e2e.OrphansView + ") o"
	t.Run("an edited sink fails on the mixed rows", func(t *testing.T) {
		r, _, release := begin(t, "SELECT max(id) FROM payments HAVING count(*) > 0")
		r.AwaitState("paid", "1")
		r.Replace("max(id) FROM payments HAVING count(*) > 0", "(7 / (1 - count(*)))::int FROM ("+e2e.OrphansView+") o")
		r.Does("reload")
		release()
		r.UntilTrue("SELECT array_agg(id) = '{7}' FROM sunk")
	})

	t.Run("a sink fails on the mixed rows", func(t *testing.T) {
		r, _, release := begin(t, failsOnOrphan)
		r.AwaitState("paid", "1")
		release()
		r.Follows()
		r.SQL("INSERT INTO payments VALUES (200), (201)")
		r.UntilTrue("SELECT array_agg(id) = '{-7}' FROM sunk")
	})

	for _, policy := range []string{"stop", "skip"} {
		t.Run("a mixed row fails under "+policy, func(t *testing.T) {
			r, p, release := begin(t, failsOnOrphan+"; SET on_bad_record = '"+policy+"'")
			r.Until("the batches wait", func() bool {
				status, body := p.Get("/readyz")
				return status != http.StatusOK && strings.Contains(body, "division by zero")
			})
			release()
			r.Follows()
			p.Becomes("it is ready", func(st *server.Status) bool { return st.Ready })
			r.Holds("_rejected")
		})
	}

	t.Run("a stream of changes", func(t *testing.T) {
		r, p, release := begin(t, e2e.OrphansView)
		r.AwaitState("paid", "1")
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.URL()+"/api/v1/states/orphans/changes?initial=true", nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close() //nolint:errcheck // it only reads
		events := bufio.NewScanner(response.Body)
		next := func() string {
			for events.Scan() {
				if strings.HasPrefix(events.Text(), "data:") {
					break
				}
			}
			return events.Text()
		}
		r.Tells(next(), `"reset":true`, `"rows":[]`)
		r.SQL(fmt.Sprintf(e2e.PaidOrder, 101))
		r.AwaitState("paid", "2")
		release()
		r.Tells(next(), `"reset":true`, `"rows":[]`)
	})

	t.Run("a sink is added", func(t *testing.T) {
		r, _, release := begin(t, e2e.OrphansView)
		r.AwaitState("paid", "1")
		r.SQL("CREATE TABLE receipts (id int PRIMARY KEY, customer text NOT NULL)")
		r.Replace("CREATE TABLE sunk", `CREATE TABLE receipts (id int PRIMARY KEY, customer text) WITH (connector = 'postgres', table = 'receipts');
			INSERT INTO receipts SELECT id, customer FROM payments LEFT JOIN orders USING (id); CREATE TABLE sunk`)
		r.Does("reload")
		r.Holds("orphans")
		release()
		r.UntilTrue("SELECT count(*) = 1 FROM receipts WHERE customer = 'new'")
	})

	t.Run("kills", func(t *testing.T) {
		r, p, release := begin(t, e2e.OrphansView)
		r.AwaitState("paid", "1")
		p.Signal(os.Kill)
		p.Exit(e2e.Patience)
		r.Slot() // the temporary one is gone, although the transaction that it has waited for is open
		r.FailsWith(batch.CodeLoading, "query", "orphans").Says("column amount was rewritten")
		r.SQL(fmt.Sprintf(e2e.PaidOrder, 101))
		r.Start()
		r.AwaitState("paid", "2")
		release()
		r.Follows()
	})
}

func TestPostgresResyncDryRun(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, e2e.CheckNever)
	differs := func(texts ...string) {
		t.Helper()
		code, out, errs := r.Command("resync", "--dry-run")
		if code != 1 {
			t.Errorf("exit %d", code)
		}
		r.Tells(out+errs, texts...)
	}
	r.Tells(r.Does("resync", "--dry-run"), "30 equal, 0 missing, 0 extra, 0 changed")
	r.SQL("DELETE FROM orders WHERE id = 30")
	differs("key 30: not in the database", "the pipeline is stopped")

	r.Start()
	r.Follows()
	r.Tells(r.Does("resync", "--dry-run", "orders"), "29 equal")
	before := r.Rows("revenue")
	r.SQL("ALTER TABLE orders ALTER amount TYPE int USING nullif(amount, 7), ALTER id TYPE int USING id % 29")
	differs("27 equal, 1 missing, 1 extra, 1 changed", "key 0: only in the database", "key 29: not in the database",
		"key 7: amount is 7 here and null in the database", "3 rows differ")
	if st, _ := r.Status(); st.Databases[0].Suspended != nil || !slices.Equal(r.Rows("revenue"), before) {
		t.Errorf("the dry run has changed something: %+v", st.Databases)
	}
	r.Does("resync")
	r.Follows()
	r.Does("resync", "--dry-run")
}
