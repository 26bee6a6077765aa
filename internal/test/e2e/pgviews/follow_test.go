//go:build realsql && unix

package pgviews_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// This file checks connections.postgres.views, with the file that init --follow writes.

const (
	createRevenue = "CREATE VIEW reports.revenue AS SELECT customer, sum(taxed(amount::bigint)) AS total FROM paid GROUP BY customer;"
	createReports = e2e.CreateShop + `; CREATE SCHEMA reports;
		CREATE FUNCTION taxed(n bigint) RETURNS bigint LANGUAGE sql IMMUTABLE AS 'SELECT n * 2';
		CREATE VIEW paid AS SELECT * FROM orders WHERE amount > 3;
		CREATE VIEW reports.counted AS SELECT count(*) AS n FROM orders;` + createRevenue
	tripleTax = "CREATE OR REPLACE FUNCTION taxed(n bigint) RETURNS bigint LANGUAGE sql IMMUTABLE AS 'SELECT n * 3'"
)

// followReports writes a file that follows the schema reports, and has some more statements.
func followReports(r *e2e.Replicated, statements string) *following {
	r.T.Helper()
	text, _ := r.Initialize("--views=reports.*", "--follow")
	r.Put("shop.sql", strings.Replace(text, "${DATABASE_URL}", r.PipelineURL, 1)+statements)
	return &following{Replicated: r}
}

// serve starts the pipeline, and waits until it has loaded its tables.
func (f *following) serve() {
	f.T.Helper()
	f.launch(e2e.AnyPostgresPort)
	f.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil && st.Committed > 0 })
}

// rowsAfter returns the rows of a view as JSON, or the error.
func rowsAfter(j *e2e.Job, after, view string) string {
	c := j.Session()
	defer c.Close(j.T.Context()) //nolint:errcheck // the statements have reported
	return e2e.ReadAfter(j.T, c, after, "SELECT coalesce(json_agg(whole), '[]') FROM "+view+" whole")
}

// equalOn checks that a process's first answer for each view is the database's.
func (f *following) equalOn(j *e2e.Job, views ...string) {
	f.T.Helper()
	for _, view := range views {
		got, want := rowsAfter(j, "now", view), f.Answer("TABLE "+view)
		if !strings.HasPrefix(got, "[") || !slices.Equal(e2e.SortedRows(f.T, got), want) {
			f.T.Fatalf("view %s:\n got %s\nwant %v\n%s", view, got, want, f.process.Log.String())
		}
	}
}

func (f *following) deploys(migration string, views ...string) {
	f.T.Helper()
	f.T.Log(migration)
	f.SQL(migration)
	f.equalOn(f.Job, views...)
}

func (f *following) withholds(view, cause string) {
	f.T.Helper()
	f.Tells(rowsAfter(f.Job, "now", view), cause)
}

func TestPostgresFollowsViews(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), checkSoon)
	f.serve()
	f.equalOn(f.Job, "reports.revenue", "reports.counted")
	f.withholds("orders", "imported only for")
	f.withholds("paid", "imported only for")
	_, _, errs := f.Command("query", "orders")
	f.Tells(errs, "imported only for")
	f.Tells(f.Succeeds("query"), "reports.revenue")

	f.deploys(tripleTax, "reports.revenue")
	f.deploys("CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE amount > 9", "reports.revenue")
	const createNotes = `CREATE TABLE notes (id int PRIMARY KEY, note text); INSERT INTO notes VALUES (1, 'a');
		CREATE VIEW reports.noted AS SELECT customer, note FROM orders JOIN notes USING (id)`
	f.deploys(createNotes, "reports.noted")
	f.deploys("ALTER TABLE notes RENAME note TO remark; INSERT INTO notes VALUES (2, 'b')", "reports.noted")
	f.deploys("ALTER TABLE notes RENAME TO remarks; INSERT INTO remarks VALUES (3, 'c')", "reports.noted")
	f.deploys("DROP TABLE remarks CASCADE; DELETE FROM orders WHERE id = 30", "reports.counted")
	f.deploys(createNotes, "reports.noted")

	f.deploys(`CREATE TABLE keyless (n bigint); CREATE OR REPLACE VIEW reports.counted AS TABLE keyless;
		CREATE VIEW reports.above AS TABLE reports.counted; CREATE VIEW reports.one AS SELECT min(id) FROM orders`, "reports.one")
	f.withholds("reports.counted", "REPLICA IDENTITY")
	f.withholds("reports.above", "REPLICA IDENTITY")
	f.answers("SELECT status FROM tridentd.views WHERE name = 'reports.counted'", false, "failed")
	f.SQL("INSERT INTO keyless VALUES (1); UPDATE keyless SET n = 2") // a publication would block it
	f.SQL("ALTER TABLE keyless REPLICA IDENTITY FULL")
	f.answers("SELECT '<' || n || '>' FROM reports.above", false, "<2>") // no reader asks for it

	f.SQL("DROP SCHEMA reports CASCADE")
	f.answers("SELECT '<' || count(*) || '>' FROM tridentd.views", false, "<0>")
	f.UntilTrue("SELECT count(*) = 0 FROM pg_publication_tables")
	end := f.SQL("ALTER TABLE orders DROP CONSTRAINT orders_pkey; DELETE FROM orders WHERE id = 29; ALTER TABLE orders ADD PRIMARY KEY (id)",
		"SELECT pg_current_wal_flush_lsn()")
	f.UntilTrue("SELECT confirmed_flush_lsn >= '" + end + "' FROM " + e2e.OurSlots)
	f.SQL("CREATE SCHEMA reports; CREATE VIEW reports.refused AS SELECT pg_backend_pid() FROM paid")
	f.withholds("reports.refused", "pg_backend_pid")
	f.answers("SELECT '<' || count(*) || '>' FROM tridentd.sources", false, "<0>")
	f.deploys(createRevenue+"CREATE VIEW reports.one AS SELECT max(customer) FROM orders", "reports.revenue", "reports.one")
	f.deploys("UPDATE orders SET amount = amount + 1", "reports.revenue")
	f.kill()
	f.Does("replay", "--verify")
	f.Does("doctor")
	f.Does("resync", "orders")
	f.Slot()
	f.Does("detach")
	f.LeavesNothing()
}

func TestPostgresFollowsViewsOfAnEmptyDatabase(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, "CREATE SCHEMA copies; CREATE TABLE copies.totals (customer text PRIMARY KEY)"),
		checkSoon+`
		CREATE TABLE totals (customer text PRIMARY KEY, total numeric) WITH (connector = 'postgres', table = 'copies.totals');
		INSERT INTO totals SELECT customer, total FROM reports.revenue;`)
	f.launch(e2e.AnyPostgresPort)
	f.awaitNo(func() string {
		if !strings.Contains(f.process.Log.String(), "running") {
			return "it does not run"
		}
		return ""
	})
	f.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil })
	f.deploys(createReports, "reports.revenue")
	f.Tells(f.Does("status"), "sink totals is held", "no column total")
	f.SQL("ALTER TABLE copies.totals ADD total numeric")
	f.UntilTrue("SELECT count(*) = 3 FROM copies.totals")
	f.SQL("DROP SCHEMA reports, public CASCADE; CREATE SCHEMA public")
	f.answers("SELECT '<' || count(*) || '>' FROM tridentd.sources", false, "<0>")
	f.deploys(createReports+"DELETE FROM orders WHERE id > 20", "reports.revenue")
	f.UntilTrue("SELECT sum(total) = (SELECT sum(total) FROM reports.revenue) FROM copies.totals")
}

func TestPostgresFollowedViewIsNotFilledAgain(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), e2e.CheckNever)
	f.serve()
	f.deploys("DROP VIEW reports.revenue", "reports.counted")
	f.withholds("reports.revenue", "dropped")
	f.deploys(createRevenue, "reports.revenue")
	f.Lacks(f.process.Log.String(), "computed from")
	f.deploys(tripleTax, "reports.revenue")
	f.process.InOrder()
	f.Tells(f.process.Log.String(), "computed from")
}

func TestPostgresFollowedViewsAreAwaitedBeforeBinding(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), e2e.CheckNever)
	f.serve()
	c := f.Job.Session()
	e2e.ReadAfter(t, c, "now", "SELECT 1")
	columns := "id"
	for i, mode := range []pgx.QueryExecMode{pgx.QueryExecModeDescribeExec, pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeDescribeExec} {
		f.SQL("CREATE OR REPLACE VIEW reports.wide AS SELECT " + columns + " FROM orders")
		rows, _ := c.Query(t.Context(), "SELECT * FROM reports.wide", mode) // CollectOneRow returns the error
		if row, err := pgx.CollectOneRow(rows, pgx.RowToMap); err != nil || len(row) != i+1 {
			t.Fatalf("with the columns %s: %v, %v", columns, row, err)
		}
		columns += fmt.Sprintf(", id AS c%d", i)
	}
}

func TestPostgresFileLosesWhatIsBeneathAFollowedView(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), e2e.CheckNever+"CREATE MATERIALIZED VIEW mine AS TABLE paid;")
	f.serve()
	f.Tells(rowsAfter(f.Job, "now", "mine"), "c1")
	f.SQL("DROP VIEW paid CASCADE")
	f.withholds("mine", "it reads paid")
}

func TestPostgresFileOverFollowedViews(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports+"CREATE TABLE copied (customer text PRIMARY KEY, total numeric)"), checkSoon+`
		CREATE INDEX ON reports.revenue (total);
		CREATE MATERIALIZED VIEW best AS SELECT max(total) AS top FROM reports.revenue;
		CREATE MATERIALIZED VIEW reports.counted AS SELECT -count(*) AS n FROM orders;
		CREATE TABLE copied (customer text PRIMARY KEY, total numeric) WITH (connector = 'postgres', table = 'copied');
		INSERT INTO copied SELECT customer, total FROM reports.revenue;`)
	delivers := func() {
		t.Helper()
		f.awaitNo(func() string {
			if got := f.Answer("TABLE copied"); !slices.Equal(got, f.Answer("TABLE reports.revenue")) {
				return fmt.Sprint("the sink has ", got)
			}
			return ""
		})
	}
	f.serve()
	delivers()
	f.answers("TABLE reports.counted", false, "-30")
	f.SQL("CREATE VIEW reports.circle AS TABLE copied", tripleTax)
	f.withholds("reports.circle", "the pipeline writes to it")
	delivers()

	f.deploys("ALTER VIEW reports.revenue RENAME total TO sum", "reports.revenue")
	f.withholds("best", "total")
	f.SQL("DROP VIEW reports.revenue")
	f.withholds("best", "reports.revenue")
	f.Tells(f.Does("status"), "sink copied is held, because it reads reports.revenue")
	f.AwaitStatus("(held)") // status lists sinks only once the new version runs batches
	f.answers("SELECT name || ' ' || status FROM tridentd.views WHERE kind = 'sink'", false, "copied held")
	f.SQL("DELETE FROM orders WHERE customer = 'c1'")
	f.answers("TABLE reports.counted", false, "-20")
	f.Tells(f.SQL("SELECT count(*) FROM copied"), "3")
	f.deploys(createRevenue, "reports.revenue")
	delivers()

	f.AddView("lowest", "SELECT min(total) AS low FROM reports.revenue")
	f.Does("reload")
	f.answers("TABLE lowest", false, f.SQL("SELECT min(total) FROM reports.revenue"))
	f.kill()
	f.ReplaceInFile("min(total)", "sum(total)")
	f.serve()
	f.answers("TABLE lowest", false, f.SQL("SELECT sum(total) FROM reports.revenue"))
}

func TestPostgresFollowedViewsNeedTheirOwnersRights(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createReports)
	owner := r.AsUser("")
	r.PipelineURL = r.URL
	f := followReports(r, checkSoon)
	f.serve()
	f.SQL("CREATE VIEW reports.own AS SELECT amount FROM orders; ALTER VIEW reports.own OWNER TO " + owner)
	f.withholds("reports.own", "no permission for orders")
	f.deploys("GRANT SELECT (amount) ON orders TO "+owner, "reports.own")
	f.deploys("ALTER TABLE orders ENABLE ROW LEVEL SECURITY", "reports.counted")
	f.withholds("reports.own", "row-level security")
	f.deploys("ALTER TABLE orders DISABLE ROW LEVEL SECURITY", "reports.own")
	f.SQL("REVOKE ALL ON orders FROM " + owner)
	f.answers("TABLE reports.own", true, "no permission for orders")
}

func TestPostgresFollowedViewsWithoutTheirDatabase(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.OwnReplicated(t, createReports), checkSoon)
	f.Run(0)
	f.SQL(tripleTax)
	f.Run(0)
	const query = "SELECT sum(total) FROM reports.revenue"
	want := f.SQL(query)
	f.Server.Stop(t)
	_, report, notes := f.Command("validate")
	f.Tells(report+notes, "validate with --database")
	f.launch(e2e.AnyPostgresPort)
	f.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil })
	f.answers(query, false, want)
	f.Server.Start(t)
	f.SQL("CREATE VIEW reports.later AS SELECT max(customer) FROM orders")
	f.answers("TABLE reports.later", false, "c2")
	f.kill()

	t.Log("a wrong URL removes no view")
	f.ReplaceInFile(f.URL, f.Server.Database(t, testenv.CollationC))
	_, _, errs := f.Command("run", "--until", "caught-up")
	f.Tells(errs, "the URL leads to")
	f.Tells(f.Succeeds("query", "--sql", query), want)
}

func TestPostgresPastedViewsBeginToFollow(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createReports)
	r.Initialize("--views=reports.*")
	r.Run(0)
	r.SQL(tripleTax)
	f := followReports(r, "")
	f.serve()
	f.equalOn(f.Job, "reports.revenue", "reports.counted")
}

func TestPostgresStandbyHasFollowedViews(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createReports)
	owner := r.AsUser("") // unlike a superuser, it is subject to policies
	r.PipelineURL = r.URL
	f := followReports(r, checkSoon+r.WithJournal("60s"))
	hasLoaded := func(st *server.Status) bool { return st.Postgres != nil && st.Committed > 0 }
	leader := f.StartReplica()
	f.process = leader.Process
	leader.Job.Await("the load", hasLoaded)
	standby := f.StartReplica()
	standby.Job.Await("the copy", hasLoaded)
	f.SQL(tripleTax, "CREATE TABLE more (id int PRIMARY KEY); INSERT INTO more VALUES (1); CREATE VIEW reports.more AS TABLE more")
	f.equalOn(standby.Job, "reports.revenue", "reports.more")
	f.SQL("ALTER TABLE more ENABLE ROW LEVEL SECURITY; GRANT SELECT ON more TO " + owner + "; ALTER VIEW reports.more OWNER TO " + owner)
	f.Tells(rowsAfter(standby.Job, "now", "reports.more"), "row-level security")
	leader.Terminate(0)
	f.process = standby.Process
	standby.Job.Await("the takeover", func(st *server.Status) bool { return st.Role == "leader" })
	f.SQL("CREATE OR REPLACE VIEW paid AS TABLE orders")
	f.equalOn(standby.Job, "reports.revenue", "reports.counted")
}

func TestPostgresFollowedViewsWhileTheyAreFilled(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.OwnReplicated(t, createReports+"CREATE TABLE more (id int PRIMARY KEY)"), checkSoon)
	f.serve()
	writer := f.ExecOn()
	writer("BEGIN; SELECT pg_current_xact_id()") // a copy waits for it
	f.SQL(tripleTax + "; CREATE VIEW reports.more AS TABLE more")
	f.answers("SELECT status FROM tridentd.views WHERE name = 'reports.more'", false, "loading")
	f.answers("TABLE reports.revenue", false, "has its previous definition")
	f.answers("SELECT status FROM tridentd.views WHERE name = 'reports.revenue'", false, "stale")
	writer("COMMIT")
	f.equalOn(f.Job, "reports.revenue", "reports.more")
	_, _, errs := f.Command("query", "--sql", "TABLE reports.revenue")
	f.Lacks(errs, "previous definition")
}

func TestPostgresSinkHoldsUpNoFollowedView(t *testing.T) {
	t.Parallel()
	const createIDs = "CREATE VIEW reports.ids AS SELECT id FROM orders; CREATE TABLE ids (id int PRIMARY KEY)"
	f := followReports(e2e.NewReplicated(t, createReports+createIDs), checkSoon+
		"CREATE TABLE ids WITH (connector = 'postgres', table = 'ids') AS TABLE reports.ids;")
	f.serve()
	f.deploys(tripleTax+"; CREATE OR REPLACE VIEW reports.ids AS SELECT id, amount FROM orders", "reports.ids", "reports.revenue")
	f.Tells(f.Does("status"), "sink ids is held", "amount")
	f.deploys("DELETE FROM orders WHERE id > 20", "reports.ids")
	f.SQL("ALTER TABLE ids ADD amount int")
	f.UntilTrue("SELECT count(*) = 20 AND sum(amount) = 210 FROM ids")
}

func TestPostgresUnpublishedTableHoldsUpNoFollowedView(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports+"CREATE PUBLICATION given FOR TABLE orders"),
		checkSoon+"SET connections.postgres.publication = 'given';")
	f.serve()
	f.deploys(tripleTax+"; CREATE TABLE more (id int PRIMARY KEY); CREATE VIEW reports.more AS TABLE more", "reports.revenue")
	f.withholds("reports.more", "ALTER PUBLICATION")
	f.deploys("ALTER PUBLICATION given ADD TABLE more", "reports.more")
}

func TestPostgresEveryReaderLearnsOfAReplacedView(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t, createReports+"CREATE TABLE more (id int PRIMARY KEY)")
	f := followReports(r, checkSoon+r.WithJournal("60s")+"CREATE MATERIALIZED VIEW best AS SELECT max(total) FROM reports.revenue;")
	hasLoaded := func(st *server.Status) bool { return st.Postgres != nil && st.Committed > 0 }
	leader := f.StartReplica()
	f.process = leader.Process
	leader.Job.Await("the load", hasLoaded)
	standby := f.StartReplica()
	standby.Job.Await("the copy", hasLoaded)
	f.equalOn(standby.Job, "reports.revenue")
	writer := f.ExecOn()
	writer("BEGIN; SELECT pg_current_xact_id()") // a copy waits for it
	f.SQL(tripleTax + "; CREATE VIEW reports.more AS TABLE more")
	warningsOf := func(p *e2e.Pod, view string) string {
		_, _, errs := p.Job.Command("query", "--sql", "TABLE "+view)
		return errs
	}
	const warning = "has its previous definition"
	for _, p := range []*e2e.Pod{standby, leader} { // a standby knows only what was recorded before the changes settled
		f.Until("readers are warned", func() bool { return strings.Contains(warningsOf(p, "reports.revenue"), warning) })
		f.Tells(warningsOf(p, "best"), warning)
		f.Lacks(warningsOf(p, "reports.counted"), warning)
		f.Tells(p.Job.Succeeds("query", "--sql", "SELECT status FROM tridentd.views WHERE name = 'best'"), "stale")
	}
	writer("COMMIT")
	f.equalOn(standby.Job, "reports.revenue")
	f.Lacks(warningsOf(standby, "best"), warning)
}

func TestPostgresSinkIsHeldWhenItsViewLosesAColumn(t *testing.T) {
	t.Parallel()
	const (
		wide   = "DROP VIEW IF EXISTS reports.s; CREATE VIEW reports.s AS SELECT id, customer, amount FROM orders;"
		narrow = "DROP VIEW IF EXISTS reports.s; CREATE VIEW reports.s AS SELECT id, customer FROM orders;"
		held   = "sink copied is held, because its query has lost the column amount"
	)
	f := followReports(e2e.NewReplicated(t, createReports+wide+"CREATE TABLE copied (id int PRIMARY KEY, customer text, amount int)"),
		checkSoon+"CREATE TABLE copied WITH (connector = 'postgres', table = 'copied') AS SELECT * FROM reports.s;")
	f.serve()
	f.UntilTrue("SELECT count(*) = 30 FROM copied")
	f.deploys(narrow, "reports.s")
	f.Tells(f.Does("status"), held)
	f.deploys("DELETE FROM orders WHERE id > 20; UPDATE orders SET amount = 1", "reports.s")
	f.kill()
	f.serve()
	f.deploys(tripleTax, "reports.revenue")
	f.Tells(f.Does("status"), held)
	f.Tells(f.SQL("SELECT count(*) FROM copied"), "30")
	f.SQL(wide)
	f.UntilTrue("SELECT count(*) = 20 AND sum(amount) = 20 FROM copied")

	f.deploys("DROP VIEW reports.s", "reports.counted")
	f.deploys(narrow+"DELETE FROM orders WHERE id > 10", "reports.s")
	f.Tells(f.Does("status"), held)
	f.ReplaceInFile("AS SELECT * FROM", "AS SELECT id, customer FROM")
	f.Does("reload")
	f.UntilTrue("SELECT count(*) = 10 FROM copied")
}

func TestPostgresReloadKeepsAViewWithAMisspelledSource(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports+"CREATE TABLE more (id int PRIMARY KEY); INSERT INTO more VALUES (77)"),
		e2e.CheckNever+"CREATE MATERIALIZED VIEW mine AS SELECT max(id) FROM paid;")
	f.serve()
	f.equalOn(f.Job, "reports.counted")
	f.ReplaceInFile("FROM paid", "FROM piad")
	code, _, errs := f.Command("reload")
	if code == 0 {
		t.Fatal("the reload has succeeded")
	}
	f.Tells(errs, "mine", "it reads piad")
	f.Tells(rowsAfter(f.Job, "now", "mine"), ":30}")
	f.ReplaceInFile("FROM piad", "FROM more") // no import has needed it so far
	f.Lacks(f.Does("reload"), "not available")
	f.Tells(rowsAfter(f.Job, "now", "mine"), ":77}")
}

func TestPostgresLockHoldsUpNoFollowedView(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t,
		createReports+"CREATE TABLE more (id int PRIMARY KEY); CREATE VIEW reports.more AS TABLE more")
	owner := r.AsUser("")
	r.PipelineURL = r.URL
	// From PostgreSQL 18, revoking a permission on a table waits for its lock. Revoking a role does not.
	grant := "GRANT pg_read_all_data TO " + owner
	r.SQL(grant + "; ALTER VIEW reports.more OWNER TO " + owner)
	f := followReports(r, checkSoon)
	f.serve()
	f.equalOn(f.Job, "reports.more", "reports.counted")
	migration := f.ExecOn()
	migration("BEGIN; LOCK more")
	f.SQL("DROP VIEW reports.counted")
	f.answers("TABLE reports.counted", true, "counted")
	f.deploys(tripleTax, "reports.revenue")
	f.SQL("REVOKE pg_read_all_data FROM " + owner)
	f.answers("TABLE reports.more", true, "no permission for more")
	migration("COMMIT")
	f.deploys(grant, "reports.more")
}

func TestPostgresRecordsOfHiddenTablesAreWithheld(t *testing.T) {
	t.Parallel()
	const createMore = "CREATE TABLE more (id int PRIMARY KEY, note text)"
	f := followReports(e2e.NewReplicated(t, createReports+createMore),
		e2e.CheckNever+createMore+" WITH (connector = 'postgres'); CREATE MATERIALIZED VIEW mine AS TABLE more;")
	f.launch(e2e.AnyPostgresPort, "--listen", "127.0.0.1:0")
	f.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil && st.Committed > 0 })
	f.deploys("INSERT INTO orders VALUES (31, 'secret', 1); INSERT INTO more VALUES (1, 'declared')", "reports.counted")
	var records strings.Builder
	for txid := range f.process.State().Committed {
		_, body := f.process.Get(fmt.Sprintf("/api/v1/batches/%d/records", txid+1))
		records.WriteString(body)
	}
	f.Tells(records.String(), "declared")
	f.Lacks(records.String(), "secret")

	const refusal = "_rejected cannot be read"
	_, _, errs := f.Command("query", "_rejected")
	f.Tells(errs, refusal)
	f.withholds("_rejected", "_rejected")
	f.Lacks(f.Succeeds("query"), "_rejected")
}

func TestPostgresDetachAfterTheLastFollowedTable(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), checkSoon)
	f.serve()
	f.SQL("DROP TABLE orders CASCADE")
	f.answers("SELECT '<' || count(*) || '>' FROM tridentd.sources", false, "<0>")
	f.kill()
	// The source replaces its slot when its last table goes. The import can interrupt that, and then leaves none.
	f.UntilTrue("SELECT count(*) = 0 FROM " + e2e.OurSlots + " AND active")
	f.Tells(f.Does("detach"), "dropped the publication")
	f.LeavesNothing()
}

func retypeAmount(to string) string {
	return `DROP SCHEMA reports CASCADE; DROP VIEW paid; ALTER TABLE orders ALTER amount TYPE ` + to + `;
		CREATE SCHEMA reports; CREATE VIEW paid AS SELECT id, customer, amount FROM orders;
		CREATE VIEW reports.counted AS SELECT sum(amount)::text FROM orders;` + createRevenue
}

// viewMigrations can follow one another in any order. # stands for the number of the step.
var viewMigrations = []string{
	strings.Replace(tripleTax, "3", "#", 1),
	"CREATE OR REPLACE VIEW paid AS SELECT id, customer, amount FROM orders WHERE id % 7 <> # % 7",
	"DROP VIEW IF EXISTS reports.revenue",
	"DROP VIEW IF EXISTS reports.revenue;" + createRevenue,
	"DROP VIEW reports.counted; CREATE VIEW reports.counted AS SELECT id % # AS k#, count(*) FROM paid GROUP BY 1",
	"ALTER TABLE orders ADD c# int DEFAULT #; DROP VIEW reports.counted; CREATE VIEW reports.counted AS SELECT sum(c#) FROM orders",
	"DROP TABLE IF EXISTS tags CASCADE",
	retypeAmount("bigint USING amount + #"), retypeAmount("numeric(12,2)"), retypeAmount("int"),
	"ALTER TABLE orders DROP CONSTRAINT orders_pkey, ADD PRIMARY KEY (id, customer)",
	"ALTER TABLE orders DROP CONSTRAINT orders_pkey, ADD PRIMARY KEY (id)",
	`DROP TYPE IF EXISTS size CASCADE; DROP VIEW IF EXISTS reports.tagged; CREATE TYPE size AS ENUM ('s#', 'l');
		ALTER TABLE orders ADD size size DEFAULT 's#'; CREATE VIEW reports.tagged AS SELECT id, size FROM orders`,
	`DROP TABLE IF EXISTS tags CASCADE; CREATE TABLE tags (id int PRIMARY KEY, t# text); INSERT INTO tags VALUES (# % 30, 't');
		DROP VIEW IF EXISTS reports.tagged; CREATE VIEW reports.tagged AS SELECT amount, t# FROM orders JOIN tags USING (id)`,
}

func TestPostgresRandomViewChanges(t *testing.T) {
	t.Parallel()
	for _, seed := range testenv.Seeds(t, 1) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { changeViewsAtRandom(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func changeViewsAtRandom(t *testing.T, rnd *rand.Rand) {
	steps := max(8, *schemaRounds)
	if testenv.Full() {
		steps = max(steps, 100)
	}
	f := followReports(e2e.NewReplicated(t, createReports), e2e.CheckOften)
	f.serve()
	for step := 1; step <= steps; step++ {
		migration := viewMigrations[rnd.IntN(len(viewMigrations))]
		f.deploys(strings.ReplaceAll(migration+"; UPDATE orders SET amount = amount + # WHERE id % 3 = # % 3", "#", fmt.Sprint(step)))
		if rnd.IntN(6) == 0 {
			t.Log("the process is killed")
			f.kill()
			f.serve()
		}
		if step == steps || rnd.IntN(2) == 0 {
			f.checkReports()
		}
	}
	f.process.InOrder()
	f.Does("replay", "--verify")
}

// checkReports checks that the first rows of each view are right, and that a dropped view has none.
func (f *following) checkReports() {
	for _, view := range []string{"reports.counted", "reports.revenue", "reports.tagged"} {
		exists := f.SQL("SELECT to_regclass('"+view+"')") != ""
		f.awaitNo(func() string {
			got := rowsAfter(f.Job, "now", view)
			switch hasRows := strings.HasPrefix(got, "["); {
			case exists && !hasRows: // a table that was replaced is copied again
				f.T.Log(got)
				return got
			case hasRows && (!exists || !slices.Equal(e2e.SortedRows(f.T, got), f.Answer("TABLE "+view))):
				f.T.Fatalf("view %s is wrong: %s\n%s", view, got, f.process.Log.String())
			}
			return ""
		})
	}
}
