//go:build realsql

package daemon_test

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

// blockSnapshots opens a transaction that every new slot of the server waits for.
func (r *replicated) blockSnapshots() (release func()) {
	r.t.Helper()
	c := r.session()
	r.valueOn(c, "BEGIN; SELECT txid_current()")
	return func() { r.valueOn(c, "COMMIT; SELECT 1") }
}

// valueOn returns the first value of the last of some statements.
func (r *replicated) valueOn(c *pgx.Conn, statements string) string {
	r.t.Helper()
	results, err := c.PgConn().Exec(r.t.Context(), statements).ReadAll()
	if err != nil {
		r.t.Fatalf("%s: %v", statements, err)
	}
	return string(results[len(results)-1].Rows[0][0])
}

func (p *process) waitsForSnapshot() {
	p.t.Helper()
	p.database("the copy waits", func(d server.DatabaseStatus) bool { return strings.Contains(d.Loading, "waits for the end of") })
}

const (
	paymentsTable = "payments (id int PRIMARY KEY)"
	// orphans is empty in each state of the database, but not if payments is newer than orders.
	orphansView = "SELECT id FROM payments WHERE id NOT IN (SELECT id FROM orders)"
	paidOrder   = "INSERT INTO orders VALUES (%[1]d, 'new', 1); INSERT INTO payments VALUES (%[1]d)"
)

// The cases share a server of their own, and take turns because each blocks its snapshots.
func TestPostgresResyncInTheBackground(t *testing.T) {
	t.Parallel()
	own := ownLogicalServer(t)
	// begin returns a running pipeline whose table orders is suspended. The query is that of a sink.
	begin := func(t *testing.T, query string) (_ *replicated, _ *process, release func()) {
		r := replicatedOn(t, own, createShop+"; CREATE TABLE "+paymentsTable+"; CREATE TABLE sunk (id int PRIMARY KEY)")
		sink := "CREATE TABLE sunk (id int PRIMARY KEY) WITH (connector = 'postgres', table = 'sunk'); INSERT INTO sunk " + query + ";"
		r.declare(checkOften+resyncOnGap+sink, []string{ordersTable, paymentsTable},
			"revenue", revenueByCustomer, "paid", "SELECT count(*) AS n FROM payments", "orphans", orphansView)
		p := r.spawn("run", "--listen", "127.0.0.1:0", "--pg-listen", "127.0.0.1:0")
		r.follows()
		release = r.blockSnapshots()
		r.sql("ALTER TABLE orders ALTER amount TYPE int USING greatest(amount, 3)")
		p.waitsForSnapshot()
		r.sql(fmt.Sprintf(paidOrder, 100))
		return r, p, release
	}

	t.Run("reads and sinks", func(t *testing.T) {
		r, p, release := begin(t, orphansView+" UNION SELECT sum(amount)::int FROM orders")
		r.awaitState("paid", "1")
		r.tells(r.does("status"), "table orders is suspended: its column amount was rewritten")
		if status, body := p.get("/readyz"); status != http.StatusOK || p.gauge("tridentd_database_table_suspended") != 1 {
			t.Errorf("/readyz gives %d %s, or the metric is missing", status, body)
		}
		r.holds("orphans")
		for _, args := range [][]string{{"query", "orphans"}, {"query", "--sql", "TABLE orphans"}} {
			_, _, errs := r.command(args...)
			r.tells(errs, "table orders is being copied again")
		}
		_, body := p.get(fmt.Sprintf("/api/v1/states/orphans?_at_least=%d", p.state().Committed))
		r.tells(body, "the request needs txid")
		reader := r.job.session()
		for statements, want := range map[string]string{
			"SELECT n FROM paid": "1",
			"SELECT n + (SELECT count(*) FROM orphans) FROM paid":                      "0",
			"BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE orphans; SELECT n FROM paid": "0",
			"BEGIN; SET LOCAL tridentd.read_after = 'now'; SELECT n FROM paid":         "1",
		} {
			if got := r.valueOn(reader, "ROLLBACK; "+statements); got != want {
				t.Errorf("%s: %s, want %s", statements, got, want)
			}
		}
		r.valueOn(reader, "ROLLBACK; SELECT 1")
		fresh := make(chan string, 1)
		go func() { fresh <- readAfter(t, reader, "now", "SELECT sum(total) FROM revenue") }()
		job := r.job.session().PgConn().Exec(t.Context(), "REFRESH MATERIALIZED VIEW revenue; SELECT sum(total) FROM revenue")
		if got := r.sql("SELECT array_agg(id) FROM sunk"); got != "{465}" {
			t.Errorf("during the suspension, the sink has %s", got)
		}
		release()
		if got := <-fresh; got != "469" {
			t.Errorf("a read of the latest writes gives %s", got)
		}
		if results, err := job.ReadAll(); err != nil || string(results[1].Rows[0][0]) != "469" {
			t.Errorf("a read after REFRESH gives %+v, %v", results, err)
		}
		r.follows()
		r.untilTrue("SELECT array_agg(id) = '{469}' FROM sunk")
		// The batch has the three rows that differ, and the end of the suspension.
		_, records := p.get(fmt.Sprintf("/api/v1/batches/%d/records", p.state().Committed))
		if n := strings.Count(records, `\"op\"`); n != 4 {
			t.Errorf("the resync has %d records: %s", n, records)
		}
		r.tells(r.does("replay", "--verify"), "final state equal")
	})

	const failsOnOrphan = "SELECT (7 / (1 - count(*)))::int FROM (" + orphansView + ") o"
	t.Run("an edited sink fails on the mixed rows", func(t *testing.T) {
		r, _, release := begin(t, "SELECT max(id) FROM payments HAVING count(*) > 0")
		r.awaitState("paid", "1")
		r.replace("max(id) FROM payments HAVING count(*) > 0", "(7 / (1 - count(*)))::int FROM ("+orphansView+") o")
		r.does("reload")
		release()
		r.untilTrue("SELECT array_agg(id) = '{7}' FROM sunk")
	})

	t.Run("a sink fails on the mixed rows", func(t *testing.T) {
		r, _, release := begin(t, failsOnOrphan)
		r.awaitState("paid", "1")
		release()
		r.follows()
		r.sql("INSERT INTO payments VALUES (200), (201)")
		r.untilTrue("SELECT array_agg(id) = '{-7}' FROM sunk")
	})

	for _, policy := range []string{"stop", "skip"} {
		t.Run("a mixed row fails under "+policy, func(t *testing.T) {
			r, p, release := begin(t, failsOnOrphan+"; SET on_bad_record = '"+policy+"'")
			r.until("the batches wait", func() bool {
				status, body := p.get("/readyz")
				return status != http.StatusOK && strings.Contains(body, "division by zero")
			})
			release()
			r.follows()
			p.becomes("it is ready", func(st *server.Status) bool { return st.Ready })
			r.holds("_rejected")
		})
	}

	t.Run("a stream of changes", func(t *testing.T) {
		r, p, release := begin(t, orphansView)
		r.awaitState("paid", "1")
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.url()+"/api/v1/states/orphans/changes?initial=true", nil)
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
		r.tells(next(), `"reset":true`, `"rows":[]`)
		r.sql(fmt.Sprintf(paidOrder, 101))
		r.awaitState("paid", "2")
		release()
		r.tells(next(), `"reset":true`, `"rows":[]`)
	})

	t.Run("a sink is added", func(t *testing.T) {
		r, _, release := begin(t, orphansView)
		r.awaitState("paid", "1")
		r.sql("CREATE TABLE receipts (id int PRIMARY KEY, customer text NOT NULL)")
		r.replace("CREATE TABLE sunk", `CREATE TABLE receipts (id int PRIMARY KEY, customer text) WITH (connector = 'postgres', table = 'receipts');
			INSERT INTO receipts SELECT id, customer FROM payments LEFT JOIN orders USING (id); CREATE TABLE sunk`)
		r.does("reload")
		r.holds("orphans")
		release()
		r.untilTrue("SELECT count(*) = 1 FROM receipts WHERE customer = 'new'")
	})

	t.Run("kills", func(t *testing.T) {
		r, p, release := begin(t, orphansView)
		r.awaitState("paid", "1")
		p.signal(os.Kill)
		p.exit(patience)
		r.slot() // the temporary one is gone, although the transaction that it has waited for is open
		r.failsWith(batch.CodeLoading, "query", "orphans").says("column amount was rewritten")
		r.sql(fmt.Sprintf(paidOrder, 101))
		r.start()
		r.awaitState("paid", "2")
		release()
		r.follows()
	})
}

func TestPostgresResyncDryRun(t *testing.T) {
	t.Parallel()
	r := loadedShop(t, checkNever)
	differs := func(texts ...string) {
		t.Helper()
		code, out, errs := r.command("resync", "--dry-run")
		if code != 1 {
			t.Errorf("exit %d", code)
		}
		r.tells(out+errs, texts...)
	}
	r.tells(r.does("resync", "--dry-run"), "30 equal, 0 missing, 0 extra, 0 changed")
	r.sql("DELETE FROM orders WHERE id = 30")
	differs("key 30: not in the database", "the pipeline is stopped")

	r.start()
	r.follows()
	r.tells(r.does("resync", "--dry-run", "orders"), "29 equal")
	before := r.rows("revenue")
	r.sql("ALTER TABLE orders ALTER amount TYPE int USING nullif(amount, 7), ALTER id TYPE int USING id % 29")
	differs("27 equal, 1 missing, 1 extra, 1 changed", "key 0: only in the database", "key 29: not in the database",
		"key 7: amount is 7 here and null in the database", "3 rows differ")
	if st, _ := r.status(); st.Databases[0].Suspended != nil || !slices.Equal(r.rows("revenue"), before) {
		t.Errorf("the dry run has changed something: %+v", st.Databases)
	}
	r.does("resync")
	r.follows()
	r.does("resync", "--dry-run")
}
