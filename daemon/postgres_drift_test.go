//go:build realsql && unix

package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/server"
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
func (r *replicated) awaitDrifted(conn *pgx.Conn, list string) {
	r.t.Helper()
	r.awaitAnswer(conn, "SELECT concat('[', string_agg(name, ' ' ORDER BY name), ']') FROM tridentd.views "+
		"WHERE status = 'drifted'", "["+list+"]")
}

// noticesOf returns the warnings of a new session like conn that runs a query twice.
func (r *replicated) noticesOf(conn *pgx.Conn, query string) (notices string) {
	r.t.Helper()
	config := conn.Config()
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Message + "\n" }
	own, err := pgx.ConnectConfig(r.t.Context(), config)
	if err != nil {
		r.t.Fatal(err)
	}
	defer own.Close(r.t.Context()) //nolint:errcheck // it only reads
	readAfter(r.t, own, "now", query+";"+query)
	return notices
}

func TestPostgresReportsDrift(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+";"+pastedViews)
	r.declareShop(checkSoon + "SET migration.auto = true;" + pastedViews)
	r.catchesUp()

	t.Log("a view changes while the pipeline is stopped")
	r.lacks(r.examined(0), "earlier definition")
	r.sql(replacing(pastedLarge, "10", "20"))
	r.examined(0, largeHasChanged)
	r.start(anyPostgresPort)
	conn := r.job.session()
	r.follows()
	r.awaitDrifted(conn, "counted large")
	r.awaitAnswer(conn, "SELECT cause FROM tridentd.views WHERE name = 'counted'", largeHasChanged)
	r.awaitStatus(largeHasChanged)
	r.examined(0, largeHasChanged, "ignore_drift")
	for view, want := range map[string]int{"large": 1, "counted": 1, "revenue": 0} {
		if got := r.noticesOf(conn, "SELECT * FROM "+view); strings.Count(got, largeHasChanged) != want {
			t.Errorf("a reader of %s is told %q", view, got)
		}
		if _, _, got := r.command("query", view); strings.Count(got, largeHasChanged) != want {
			t.Errorf("query %s prints %q", view, got)
		}
	}

	t.Log("the file follows, and a function changes")
	r.replace("> 10", "> 20")
	r.does("reload")
	r.sql(replacing(pastedFee, "2", "3"))
	r.awaitDrifted(conn, "all_fees fees")
	r.awaitStatus("function fee has changed")

	t.Log("the database follows the file, and drops a view")
	r.replace("> 20", "> 25")
	r.replace("n * 2", "n * 4")
	r.does("reload")
	r.follows()
	r.sql(replacing(pastedLarge, "10", "25") + replacing(pastedFee, "2", "4") + "DROP MATERIALIZED VIEW counted")
	r.awaitDrifted(conn, "counted")
	r.awaitStatus("view counted has been dropped")

	t.Log("that view returns, and another renames a column")
	r.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM large; ALTER VIEW fees RENAME id TO number")
	r.awaitDrifted(conn, "all_fees fees")

	t.Log("the option silences only its own view")
	r.replace("VIEW all_fees AS", "VIEW all_fees WITH (ignore_drift = true) AS")
	r.does("reload")
	r.awaitDrifted(conn, "all_fees fees")
	r.replace("VIEW fees AS", "VIEW fees WITH (ignore_drift = true) AS")
	r.does("reload")
	r.awaitDrifted(conn, "")
	r.lacks(r.does("status"), "earlier definition")
	r.sql(replacing(pastedFee, "2", "5"))
	r.awaitDrifted(conn, "all_fees fees")
	r.tells(r.noticesOf(conn, "TABLE all_fees"), "function fee has changed")

	t.Log("a function with another name is the file's own")
	r.replace("FUNCTION fee(", "FUNCTION own_fee(")
	r.replace("fee(id)", "own_fee(id)")
	r.does("reload")
	r.awaitDrifted(conn, "")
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
	r := newReplicated(t, createShop+";"+views)
	r.initialize("--views")
	r.catchesUp()
	r.sql(migration)
	findings := r.examined(0, "view cased has", "view limited has", "view ordered has", "view swapped has")
	r.lacks(findings, "view same has")
}

func TestPostgresDriftDoesNotWaitForALock(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+";"+pastedViews)
	r.declareShop(checkSoon + pastedViews)
	r.catchesUp()
	r.sql(replacing(pastedLarge, "10", "20") + replacing(pastedFee, "2", "3"))
	migration := r.execOn()
	migration("BEGIN; DROP VIEW large CASCADE")
	r.start(anyPostgresPort)
	conn := r.job.session()
	r.awaitDrifted(conn, "all_fees fees")
	r.follows()
	migration("ROLLBACK")
	r.awaitDrifted(conn, "all_fees counted fees large")
}

func TestPostgresDriftOnAStandby(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+";"+pastedViews)
	r.declareShop(r.withJournal("60s") + checkSoon + pastedViews)
	r.followsOn(r.startReplica())
	standby := r.startReplica()
	r.followsOn(standby)
	r.sql(replacing(pastedLarge, "10", "20"))
	r.awaitDrifted(standby.j.session(), "counted large")
	r.tells(strings.Join(standby.status().Drift, "\n"), largeHasChanged)
	response, err := http.Get(standby.url + "/api/v1/states/counted/rows")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close() //nolint:errcheck // it only reads
	r.tells(strings.Join(response.Header.Values(server.WarningHeader), "\n"), largeHasChanged)
}
