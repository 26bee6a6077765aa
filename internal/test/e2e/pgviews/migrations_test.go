//go:build realsql

package pgviews_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file has changes to a database that must not stall or harm a pipeline.

func TestPostgresReloadAddsATableDuringAWrite(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it downloads PostgreSQL 16.8; set " + testenv.FullVar + "=1")
	}
	const added = "added (id int PRIMARY KEY)"
	r := e2e.ReplicatedOn(t, testenv.PostgresRelease(t, "16.8", testenv.Set("wal_level", "logical")), e2e.CreateShop+"; CREATE TABLE "+added)
	r.DeclareShop("")
	stop := r.Start()
	defer stop()
	r.Follows()
	writer := r.ExecOn()
	writer("BEGIN; INSERT INTO added VALUES (1)")
	r.Declare("", []string{e2e.OrdersTable, added}, "revenue", e2e.RevenueByCustomer, "listed", "SELECT id FROM added")
	reloaded := make(chan int, 1)
	go func() {
		code, _, _ := r.Command("reload")
		reloaded <- code
	}()
	r.UntilTrue("SELECT count(*) = 2 FROM pg_publication_tables")
	writer("COMMIT")
	if code := <-reloaded; code != 0 {
		t.Fatalf("reload exits with status %d", code)
	}
	r.Follows()
	r.SQL("INSERT INTO added VALUES (2)", "DELETE FROM added WHERE id = 1")
	r.Follows()
}

func TestPostgresLoginActsAsTheOwner(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	owner := r.AsUser("")
	login := r.AsUser("REPLICATION IN ROLE " + owner)
	r.SQL(fmt.Sprintf("ALTER TABLE orders OWNER TO %[1]s; GRANT CREATE ON DATABASE %[2]s TO %[1]s; ALTER ROLE %[3]s SET role = %[1]s",
		owner, r.SQL("SELECT current_database()"), login))
	r.DeclareShop("")
	r.CatchesUp()
	r.Does("resync")
	r.SQL("UPDATE orders SET amount = 1")
	r.CatchesUp()
	r.Does("detach")
	r.LeavesNothing()
}

// withGeneratedColumns returns a stopped pipeline with a view of generated columns, and one of another table.
func withGeneratedColumns(t *testing.T, pg *testenv.PostgresServer) *following {
	t.Helper()
	const (
		ticks = "ticks (id serial PRIMARY KEY)"
		lines = `lines (id int PRIMARY KEY, n bigint, note int, twice int GENERATED ALWAYS AS (n * 2) STORED,
			gross numeric(14,1) GENERATED ALWAYS AS (n * 1.19) STORED, tag varchar(3) GENERATED ALWAYS AS (n::text) STORED,
			unread int GENERATED ALWAYS AS (n + 1) STORED)`
	)
	f := &following{Replicated: e2e.ReplicatedOn(t, pg, "CREATE TABLE "+ticks+"; CREATE TABLE "+lines+"; INSERT INTO lines VALUES (1, 7)")}
	f.Declare(followSchema+checkSoon, []string{ticks, lines},
		"listed", "SELECT id, twice, gross::text, tag FROM lines", "ticked", "SELECT count(*) AS n FROM ticks")
	f.CatchesUp()
	return f
}

func TestPostgresLockedGeneratedColumnsHoldUpNoOtherTable(t *testing.T) {
	t.Parallel()
	f := withGeneratedColumns(t, e2e.OwnLogicalServer(t))
	migration := f.ExecOn()
	f.SQL("ALTER TABLE lines ADD more int, DROP note, ADD note int GENERATED ALWAYS AS (id) STORED")
	migration("BEGIN; LOCK lines")
	f.launch()
	f.SQL("INSERT INTO ticks DEFAULT VALUES")
	f.answers("SELECT '<' || n || '>' FROM ticked", false, "<1>")
	migration("UPDATE lines SET n = 8; COMMIT")
	f.awaitNo(f.Difference)
	f.kill()
	f.Lacks(f.process.Log.String(), "copied")

	t.Log("an expression that has changed is not trusted meanwhile")
	f.SQL("ALTER TABLE lines DROP twice, ADD twice int GENERATED ALWAYS AS (n * 3) STORED")
	migration("BEGIN; LOCK lines")
	f.launch()
	f.SQL("INSERT INTO ticks DEFAULT VALUES")
	f.answers("SELECT '<' || n || '>' FROM ticked", false, "<2>")
	f.Tells(f.Does("status"), "a generated column may have changed")
	migration("COMMIT")
	f.answers("TABLE listed", true, "GENERATED ALWAYS AS ((n * 3))")
}

func TestPostgresAdoptsWiderGeneratedColumns(t *testing.T) {
	t.Parallel()
	f := withGeneratedColumns(t, testenv.Postgres(t))
	f.launch()
	f.SQL("ALTER TABLE lines ALTER tag TYPE text; INSERT INTO lines VALUES (2, 12345)")
	f.awaitNo(f.Difference)
	f.SQL("ALTER TABLE lines ALTER unread TYPE bigint")
	f.answers("SELECT unread * 1000000 FROM lines", false, "12346000000")
	f.SQL("ALTER TABLE lines ALTER twice TYPE bigint, ALTER gross TYPE numeric(20,1); INSERT INTO lines VALUES (3, 1e15)")
	f.awaitNo(f.Difference)

	t.Log("the database keeps 8.3 for 7 * 1.19 until the row is computed again")
	const remedy = "UPDATE ONLY public.lines SET n = n"
	f.suspends("ALTER TABLE lines ALTER gross TYPE numeric(24,3)", remedy)
	f.SQL(remedy)
	f.awaitNo(f.Difference)
	f.Tells(f.Does("status"), "twice bigint GENERATED", "gross numeric(24,3) GENERATED")
	f.kill()
	f.CopiesNothing()
	f.Does("replay", "--verify")
}

// The database has 8.5 for 8.46, which becomes 9 as an integer. Computed again it is 8, which stays 8 as a text.
func TestPostgresChecksAGeneratedColumnOfAnyNewType(t *testing.T) {
	t.Parallel()
	const remedy = "UPDATE ONLY public.lines SET n = n"
	table := func(typ string) string {
		return "lines (id int PRIMARY KEY, n int, gross " + typ + " GENERATED ALWAYS AS (n * 4.23) STORED)"
	}
	f := &following{Replicated: e2e.NewReplicated(t, "CREATE TABLE "+table("numeric(8,1)")+"; INSERT INTO lines VALUES (1, 2)")}
	declare := func(typ string) {
		f.Declare(checkSoon, []string{table(typ)}, "listed", "SELECT id, gross::text FROM lines")
	}
	declare("numeric(8,1)")
	f.CatchesUp()
	for _, typ := range []string{"int", "text"} {
		f.SQL("ALTER TABLE lines ALTER gross TYPE " + typ)
		declare(typ)
		f.Does("migrate")
		f.answers("TABLE listed", true, "still loading")
		f.Tells(f.Run(2), remedy)
		f.SQL(remedy)
		f.CatchesUp()
	}
}

// The migration computes 8.460, which the database never has.
func TestPostgresHistoryHasOnlyCheckedGeneratedValues(t *testing.T) {
	t.Parallel()
	const table = "lines (id int PRIMARY KEY, n int, gross numeric(8,1) GENERATED ALWAYS AS (n * 4.23) STORED)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO lines VALUES (1, 2)")
	r.Declare("", []string{table}, "listed", "SELECT id, gross::text FROM lines")
	r.CatchesUp()
	r.SQL("ALTER TABLE lines ALTER gross TYPE numeric(10,3)")
	r.ReplaceInFile("(8,1)", "(10,3)")
	r.Tells(r.Does("migrate"), "txid 2")
	for range 3 {
		r.SQL("UPDATE lines SET n = n + 1")
		r.CatchesUp()
	}
	for _, args := range [][]string{{"query", "listed", "--at-txid", "2"}, {"diff", "listed", "2"}} {
		_, _, errs := r.Command(args...)
		r.Tells(errs, "at txid 2, table lines is still loading")
	}
	r.Tells(r.Does("query", "listed", "--at-txid", "3"), "12.690")
	r.Tells(r.Does("diff", "listed", "3", "4"), "12.690", "16.920")
	changes := r.Does("explain", "listed", "1")
	r.Tells(changes, "gross=12.690", "gross=21.150")
	r.Lacks(changes, "gross=8.460")
}

func TestPostgresChecksAGeneratedColumnThatTheFileWidens(t *testing.T) {
	t.Parallel()
	const remedy = "UPDATE ONLY public.lines SET n = n"
	table := func(scale int) string {
		return fmt.Sprintf("lines (id int PRIMARY KEY, n int, gross numeric(14,%d) GENERATED ALWAYS AS (n * 1.1913) STORED)", scale)
	}
	f := &following{Replicated: e2e.NewReplicated(t, "CREATE TABLE "+table(1)+"; INSERT INTO lines VALUES (1, 7)")}
	settings := checkSoon
	widen := func(scale int) {
		f.SQL(fmt.Sprintf("ALTER TABLE lines ALTER gross TYPE numeric(14,%d)", scale))
		f.Declare(settings, []string{table(scale)}, "listed", "SELECT id, gross::text FROM lines")
	}
	t.Log("before the first run")
	widen(2)
	f.Tells(f.Run(2), remedy)
	f.SQL(remedy)
	f.CatchesUp()

	t.Log("between two runs")
	widen(3)
	f.Does("migrate")
	for range 2 {
		f.answers("TABLE listed", true, "still loading")
		f.answers("SELECT gross FROM lines", true, "still loading")
		f.Tells(f.Run(2), remedy)
	}
	f.SQL(remedy)
	f.CatchesUp()

	t.Log("the type was narrower for a while")
	f.SQL("ALTER TABLE lines ALTER gross TYPE numeric(14,0)")
	widen(3)
	f.Tells(f.Run(2), remedy)
	f.SQL(remedy)
	f.CatchesUp()
	f.CopiesNothing()

	t.Log("under follow_schema the run continues, and the view fails until the resync has succeeded")
	settings += followSchema
	widen(4)
	f.Does("migrate")
	f.launch()
	f.answers("TABLE listed", true, remedy)
	f.answers("TABLE listed", true, "could not be read for a while")
	f.SQL(remedy)
	f.awaitNo(f.Difference)
}

func TestPostgresRenamedLabelInTheKeyOfASink(t *testing.T) {
	t.Parallel()
	const query = "SELECT m, who, count(*) AS n FROM orders WHERE m IS NOT NULL GROUP BY m, who"
	f := newFollowing(t, checkSoon+
		"CREATE TABLE by_mood WITH (connector = 'postgres', table = 'by_mood', create_table = true) AS "+query+";")
	sinkDifference := func() string {
		if got, want := f.Answer("TABLE by_mood"), f.Answer(query); !slices.Equal(got, want) {
			return fmt.Sprintf("sink:\n got %v\nwant %v", got, want)
		}
		return ""
	}
	f.launch()
	f.heals()
	f.Tells(f.SQL("SELECT pg_typeof(m) FROM by_mood"), "mood")
	f.heals("UPDATE orders SET who = 'c2' WHERE id = 2", "ALTER TYPE mood RENAME VALUE 'sad' TO 'low'; DELETE FROM orders WHERE id = 4")
	f.awaitNo(sinkDifference)
	f.kill()
	f.SQL("ALTER TYPE mood RENAME VALUE 'low' TO 'blue'; DELETE FROM orders WHERE id = 2")
	f.launch()
	f.awaitNo(sinkDifference)
}
