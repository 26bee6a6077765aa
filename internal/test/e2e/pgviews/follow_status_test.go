//go:build realsql && unix

package pgviews_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

const (
	breakCounted  = "CREATE OR REPLACE VIEW reports.counted AS SELECT count(*) + pg_backend_pid() AS n FROM orders"
	repairCounted = "CREATE OR REPLACE VIEW reports.counted AS SELECT count(*) AS n FROM orders"
)

func (f *following) serveHTTP() {
	f.T.Helper()
	f.launch(e2e.AnyPostgresPort, "--listen", "127.0.0.1:0")
	f.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil && st.Committed > 0 })
}

func (f *following) awaitStatusMetric(view, status string) {
	f.T.Helper()
	want := `tridentd_view_status{pipeline="shop",status="` + status + `",view="` + view + `"} 1`
	f.awaitNo(func() string {
		if _, body := f.process.Get("/metrics"); !strings.Contains(body, want) {
			return "the metrics lack " + want
		}
		return ""
	})
}

func TestPostgresUnsupportedViewIsReported(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), checkSoon)
	f.serveHTTP()
	f.awaitStatusMetric("reports.counted", "current")

	f.SQL(breakCounted)
	f.awaitStatusMetric("reports.counted", "failed")
	f.awaitStatusMetric("reports.revenue", "current")
	f.Await("the status has the cause", func(st *server.Status) bool {
		return slices.ContainsFunc(st.ImpairedViews, func(v server.ViewStatus) bool {
			return v.Name == "reports.counted" && v.Status == "failed" && strings.Contains(v.Cause, "pg_backend_pid")
		})
	})
	f.Examined(0, "warn   reports.counted", "pg_backend_pid")
	f.deploys(tripleTax, "reports.revenue") // the store now has the refusal too
	f.kill()
	f.Examined(0, "warn   reports.counted", "pg_backend_pid")

	f.serveHTTP()
	f.SQL(repairCounted)
	f.awaitStatusMetric("reports.counted", "current")
	f.Lacks(f.Examined(0), "pg_backend_pid")
}

// The server has the default wal_level and no publication. The user owns nothing, and cannot write or replicate.
func TestPostgresValidateChecksATestDatabase(t *testing.T) {
	t.Parallel()
	r := e2e.ReplicatedOn(t, testenv.OwnPostgres(t), "SELECT 1")
	user := r.AsUser("IN ROLE pg_read_all_data")
	r.SQL("ALTER ROLE " + user + " SET default_transaction_read_only = on")
	r.Tells(r.SQL("SHOW wal_level"), "replica")
	r.Put("shop.sql", "SET connections.postgres.url = '"+r.PipelineURL+`';
		SET connections.postgres.publication = 'production';
		SET connections.postgres.views = 'reports.*';
		CREATE INDEX ON reports.revenue (total);
		CREATE TABLE copied WITH (connector = 'postgres', table = 'copied') AS SELECT customer FROM reports.revenue;`)
	for _, step := range []struct {
		migration string
		exit      int
		want      string
	}{
		{"SELECT 1", 1, "no view matches"},
		{createReports, 0, "reports.counted  can be followed"},
		{breakCounted, 1, "pg_backend_pid"},
		{repairCounted + "; ALTER VIEW reports.revenue RENAME total TO sum", 1, "no column total"},
		{"ALTER VIEW reports.revenue RENAME sum TO total; ALTER VIEW reports.revenue RENAME customer TO c", 1, "error  copied"},
		{"ALTER TABLE orders DROP CONSTRAINT orders_pkey", 1, "REPLICA IDENTITY"},
	} {
		r.SQL(step.migration)
		var out e2e.LockedBuffer
		exit := daemon.Execute(t.Context(), []string{"validate", r.File, "--database"}, &out, &out)
		if exit != step.exit || !strings.Contains(out.String(), step.want) {
			t.Errorf("after %s: want exit status %d and %q; got %d and\n%s", step.migration, step.exit, step.want, exit, &out)
		}
	}
	r.LeavesNothing()
}

// PostgreSQL refuses reports.inner to its owner, and yet answers reports.outer.
func TestPostgresFollowedViewReadsOneThatIsRefused(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE SCHEMA reports; CREATE TYPE level AS ENUM ('low');
		CREATE FUNCTION counted() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM orders';
		CREATE VIEW reports.inner AS SELECT counted() AS n; CREATE VIEW reports.outer AS TABLE reports.inner`)
	owner := r.AsUser("")
	r.PipelineURL = r.URL
	f := followReports(r, checkSoon+"CREATE MATERIALIZED VIEW mine AS SELECT n, 'low'::level FROM reports.outer;")
	f.serve()
	f.deploys("ALTER VIEW reports.inner OWNER TO "+owner, "reports.outer")
	f.withholds("reports.inner", "no permission for orders")
	f.deploys("DELETE FROM orders WHERE id = 1", "reports.outer")
	f.Tells(rowsAfter(f.Job, "now", "mine"), `{"n":29,"level":"low"}`)
	f.deploys("GRANT SELECT (id) ON orders TO "+owner, "reports.inner", "reports.outer")
	f.SQL("DROP SCHEMA reports CASCADE; CREATE TYPE color AS ENUM ('red')")
	f.answers("SELECT '<' || 'red'::color || '>'", false, "<red>")
}

func TestPostgresRejectedRowsOfHiddenTablesHaveOnlyALocation(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE SCHEMA reports; CREATE TABLE t (note text PRIMARY KEY)")
	f := followReports(r, checkSoon+"SET on_bad_record = 'skip';")
	f.launch(e2e.AnyPostgresPort, "--listen", "127.0.0.1:0")
	f.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil && st.Ready })
	_, body := f.process.Get("/api/v1/rejected")
	f.Tells(body, `"rows":[]`)
	f.deploys("CREATE VIEW reports.total AS SELECT sum(note::int) FROM t", "reports.total")
	f.SQL("INSERT INTO t VALUES ('secret'), ('7')")
	f.Tells(rowsAfter(f.Job, "now", "reports.total"), ":7}")
	_, body = f.process.Get("/api/v1/rejected")
	f.Tells(body, `"kind":"bad"`, "withheld")
	f.Lacks(body, "secret")
}
