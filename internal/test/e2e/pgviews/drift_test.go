//go:build realsql && unix

package pgviews_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const (
	pastedLarge = "CREATE VIEW large AS SELECT id, amount FROM orders WHERE amount > 10;"
	pastedFee   = "CREATE FUNCTION fee(n int) RETURNS int LANGUAGE sql AS 'SELECT n * 2';"
	pastedViews = pastedLarge + pastedFee + `
		CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM large;
		CREATE VIEW fees AS SELECT id, fee(id) AS fee FROM orders;
		CREATE MATERIALIZED VIEW all_fees AS SELECT sum(fee) AS total FROM fees;`
	largeHasChanged = "view large has changed in the database"
)

// replacing returns a statement that replaces a definition with an edited one.
func replacing(create, old, with string) string {
	return strings.NewReplacer("CREATE", "CREATE OR REPLACE", old, with).Replace(create)
}

// awaitDrifted waits until exactly the views of a sorted list have drifted.
func awaitDrifted(r *e2e.Replicated, conn *pgx.Conn, list string) {
	r.T.Helper()
	r.AwaitAnswer(conn, "SELECT concat('[', string_agg(name, ' ' ORDER BY name), ']') FROM tridentd.views "+
		"WHERE status = 'drifted'", "["+list+"]")
}

// noticesOf returns the warnings of a new session like conn that runs a query twice.
func noticesOf(r *e2e.Replicated, conn *pgx.Conn, query string) (notices string) {
	r.T.Helper()
	config := conn.Config()
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Message + "\n" }
	own, err := pgx.ConnectConfig(r.T.Context(), config)
	if err != nil {
		r.T.Fatal(err)
	}
	defer own.Close(r.T.Context()) //nolint:errcheck // it only reads
	e2e.ReadAfter(r.T, own, "now", query+";"+query)
	return notices
}

func TestPostgresReportsDrift(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+";"+pastedViews)
	r.DeclareShop(checkSoon + "SET migration.auto = true;" + pastedViews)
	r.CatchesUp()

	t.Log("a view changes while the pipeline is stopped")
	r.Lacks(r.Examined(0), "earlier definition")
	r.SQL(replacing(pastedLarge, "10", "20"))
	r.Examined(0, largeHasChanged)
	r.Start(e2e.AnyPostgresPort)
	conn := r.Job.Session()
	r.Follows()
	awaitDrifted(r, conn, "counted large")
	r.AwaitAnswer(conn, "SELECT cause FROM tridentd.views WHERE name = 'counted'", largeHasChanged)
	r.AwaitStatus(largeHasChanged)
	r.Examined(0, largeHasChanged, "ignore_drift")
	for view, want := range map[string]int{"large": 1, "counted": 1, "revenue": 0} {
		if got := noticesOf(r, conn, "SELECT * FROM "+view); strings.Count(got, largeHasChanged) != want {
			t.Errorf("a reader of %s is told %q", view, got)
		}
		if _, _, got := r.Command("query", view); strings.Count(got, largeHasChanged) != want {
			t.Errorf("query %s prints %q", view, got)
		}
	}

	t.Log("the file follows, and a function changes")
	r.Replace("> 10", "> 20")
	r.Does("reload")
	r.SQL(replacing(pastedFee, "2", "3"))
	awaitDrifted(r, conn, "all_fees fees")
	r.AwaitStatus("function fee has changed")

	t.Log("the database follows the file, and drops a view")
	r.Replace("> 20", "> 25")
	r.Replace("n * 2", "n * 4")
	r.Does("reload")
	r.Follows()
	r.SQL(replacing(pastedLarge, "10", "25") + replacing(pastedFee, "2", "4") + "DROP MATERIALIZED VIEW counted")
	awaitDrifted(r, conn, "counted")
	r.AwaitStatus("view counted has been dropped")

	t.Log("that view returns, and another renames a column")
	r.SQL("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM large; ALTER VIEW fees RENAME id TO number")
	awaitDrifted(r, conn, "all_fees fees")

	t.Log("the option silences only its own view")
	r.Replace("VIEW all_fees AS", "VIEW all_fees WITH (ignore_drift = true) AS")
	r.Does("reload")
	awaitDrifted(r, conn, "all_fees fees")
	r.Replace("VIEW fees AS", "VIEW fees WITH (ignore_drift = true) AS")
	r.Does("reload")
	awaitDrifted(r, conn, "")
	r.Lacks(r.Does("status"), "earlier definition")
	r.SQL(replacing(pastedFee, "2", "5"))
	awaitDrifted(r, conn, "all_fees fees")
	r.Tells(noticesOf(r, conn, "TABLE all_fees"), "function fee has changed")

	t.Log("a function with another name is the file's own")
	r.Replace("FUNCTION fee(", "FUNCTION own_fee(")
	r.Replace("fee(id)", "own_fee(id)")
	r.Does("reload")
	awaitDrifted(r, conn, "")
}

func TestPostgresDriftOfSmallChanges(t *testing.T) {
	t.Parallel()
	const query = "SELECT id AS a, id + 1 AS b, 'x'::text AS c FROM orders ORDER BY id LIMIT 5"
	var views, migration string
	for name, edit := range map[string][2]string{
		"cased":   {"'x'", "'X'"},
		"limited": {"5", "6"},
		"ordered": {"BY id", "BY id DESC"},
		"same":    {"SELECT", "select "},
		"swapped": {"id AS a, id + 1 AS b", "id + 1 AS a, id AS b"},
	} {
		create := "CREATE MATERIALIZED VIEW " + name + " AS " + query + ";"
		views += create
		migration += "DROP MATERIALIZED VIEW " + name + ";" + strings.Replace(create, edit[0], edit[1], 1)
	}
	r := e2e.NewReplicated(t, e2e.CreateShop+";"+views)
	r.Initialize("--views")
	r.CatchesUp()
	r.SQL(migration)
	findings := r.Examined(0, "view cased has", "view limited has", "view ordered has", "view swapped has")
	r.Lacks(findings, "view same has")
}

func TestPostgresDriftDoesNotWaitForALock(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t, e2e.CreateShop+";"+pastedViews)
	r.DeclareShop(checkSoon + pastedViews)
	r.CatchesUp()
	r.SQL(replacing(pastedLarge, "10", "20") + replacing(pastedFee, "2", "3"))
	migration := r.ExecOn()
	migration("BEGIN; DROP VIEW large CASCADE")
	r.Start(e2e.AnyPostgresPort)
	conn := r.Job.Session()
	awaitDrifted(r, conn, "all_fees fees")
	r.Follows()
	migration("ROLLBACK")
	awaitDrifted(r, conn, "all_fees counted fees large")
}

func TestPostgresDriftOnAStandby(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+";"+pastedViews)
	r.DeclareShop(r.WithJournal("60s") + checkSoon + pastedViews)
	r.FollowsOn(r.StartReplica())
	standby := r.StartReplica()
	r.FollowsOn(standby)
	r.SQL(replacing(pastedLarge, "10", "20"))
	awaitDrifted(r, standby.Job.Session(), "counted large")
	r.Tells(strings.Join(standby.Status().Drift, "\n"), largeHasChanged)
	response, err := http.Get(standby.URL + "/api/v1/states/counted/rows")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close() //nolint:errcheck // it only reads
	r.Tells(strings.Join(response.Header.Values(server.WarningHeader), "\n"), largeHasChanged)
}
