//go:build realsql && unix

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// This file checks that one change of a running pipeline stops no other.

const createTwins = "CREATE VIEW reports.twins AS " + twinRows

func (f *following) hasStatus(view, status string) {
	f.T.Helper()
	f.answers("SELECT status FROM tridentd.views WHERE name = '"+view+"'", false, status)
}

// blockCopies keeps a table from being published, and so from being copied, until release is called.
func (f *following) blockCopies(table string) (release func()) {
	locker := f.Session()
	f.ValueOn(locker, "BEGIN; LOCK "+table+" IN SHARE UPDATE EXCLUSIVE MODE; SELECT 1")
	return func() { f.ValueOn(locker, "COMMIT; SELECT 1") }
}

func TestPostgresChangesOvertakeABlockedCopy(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.OwnReplicated(t, createReports+"CREATE TABLE more (id int PRIMARY KEY)"), checkSoon)
	f.serve()
	f.equalOn(f.Job, "reports.counted")
	writer := f.ExecOn()
	writer("BEGIN; INSERT INTO more VALUES (1)") // a copy waits for it
	f.SQL(`ALTER TABLE orders ADD note text; CREATE VIEW reports.more AS TABLE more;
		CREATE OR REPLACE VIEW reports.counted AS SELECT count(*) AS n FROM more`)
	f.hasStatus("reports.more", "loading")
	f.deploys("UPDATE orders SET amount = amount + 1", "reports.revenue")
	f.deploys("CREATE VIEW reports.above AS TABLE reports.more; CREATE VIEW reports.top AS SELECT max(amount) FROM orders", "reports.top")
	f.hasStatus("reports.more", "loading")
	f.answers("TABLE reports.counted", false, "has its previous definition")
	f.SQL("DROP VIEW reports.top")
	f.withholds("reports.top", "reports.top")

	t.Log("a reload and a kill leave the blocked views pending")
	f.AddView("lowest", "SELECT min(total) AS low FROM reports.revenue")
	f.Does("reload")
	f.kill()
	f.serve()
	f.deploys("UPDATE orders SET amount = amount + 1", "reports.revenue")
	writer("COMMIT")
	f.equalOn(f.Job, "reports.more", "reports.above", "reports.counted")
	f.Does("replay", "--verify")
}

func TestPostgresReloadExcludesAViewThatIsBeingFilled(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.OwnReplicated(t, createReports+"CREATE TABLE more (id int PRIMARY KEY)"), checkSoon)
	f.serve()
	defer f.blockCopies("more")()
	f.SQL("CREATE VIEW reports.more AS TABLE more")
	f.hasStatus("reports.more", "loading")
	f.SQL("DROP VIEW reports.counted")
	f.withholds("reports.counted", "dropped")
	f.ReplaceInFile("'reports.*'", "'reports.revenue'")
	f.Does("reload")
	f.answers("SELECT '<' || string_agg(name, ',') || '>' FROM tridentd.views", false, "<reports.revenue>")
}

func TestPostgresImportedViewRunsAwayAlone(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, "SELECT"+createCallers+";"+addBlankPhones), checkSoon)
	f.ReplaceInFile("'30s'", "'100ms'")
	f.launch(e2e.AnyPostgresPort) // before any view exists
	f.Until("it runs", func() bool { return strings.Contains(f.process.Log.String(), "running") })
	f.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil })
	f.deploys(createReports, "reports.revenue")
	f.deploys(tripleTax+";"+createTwins+"; CREATE VIEW reports.pairs AS SELECT count(*) FROM reports.twins", "reports.revenue")
	f.withholds("reports.twins", "is suspended")
	f.withholds("reports.pairs", "is suspended")
	f.deploys(removeBlankPhones, "reports.revenue")
	f.Does("reload") // the pauses grow on a slow machine
	f.answers("TABLE reports.pairs", false, "count")
	f.equalOn(f.Job, "reports.twins", "reports.pairs")
}

func TestPostgresImportedViewExceedsTheMemoryAlone(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it exhausts the memory limit several times, and is part of scripts/test --full")
	}
	const crowd = "; INSERT INTO callers SELECT i, 'none' FROM generate_series(101, 300) i"
	for name, timeout := range map[string]string{"with a timeout": "SET view_timeout = '1h';", "without one": ""} {
		t.Run(name, func(t *testing.T) {
			f := followReports(e2e.NewReplicated(t, createReports+createCallers+crowd), checkSoon+"SET memory_limit = '64MiB';")
			f.ReplaceInFile("SET view_timeout = '30s';", timeout)
			f.serve()
			f.deploys(tripleTax+`; CREATE VIEW reports.long AS
				SELECT phone, length(string_agg(repeat(id::text, 30000), '')) AS n FROM callers GROUP BY phone`, "reports.revenue")
			f.withholds("reports.long", "memory")
			f.deploys("CREATE OR REPLACE VIEW paid AS TABLE orders;"+removeBlankPhones, "reports.revenue")
			f.answers("TABLE reports.long", false, "phone")
			f.equalOn(f.Job, "reports.long")
		})
	}
}

func TestPostgresAdoptsATypeDuringAnUnrelatedFill(t *testing.T) {
	t.Parallel()
	f := &following{Replicated: e2e.OwnReplicated(t, createApp)}
	f.write(checkSoon)
	f.launch()
	f.heals()
	f.SQL("CREATE TABLE " + e2e.PaymentsTable)
	release := f.blockCopies("payments")
	f.Add("CREATE TABLE " + e2e.PaymentsTable + ` WITH (connector = 'postgres', table = 'payments');
		CREATE MATERIALIZED VIEW late AS SELECT count(*) AS found FROM payments;`)
	reloaded := make(chan string, 1)
	go func() {
		_, out, errs := f.Command("reload")
		reloaded <- out + errs
	}()
	f.Await("the fill waits", func(st *server.Status) bool { return strings.Contains(st.File.Warning(), "waiting for the copy") })
	f.heals("ALTER TABLE orders ALTER n TYPE bigint", "UPDATE orders SET n = 5000000000 WHERE id = 2")
	release()
	f.Tells(<-reloaded, "view late")
	f.answers("TABLE late", false, "found")
	f.heals()
}

func TestPostgresFileAndDatabaseChangeWhileStopped(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), checkSoon)
	f.Run(0)
	for _, c := range []struct {
		was, is, read string
		migrates      bool
	}{
		{was: "amount", is: "price", read: "price"},
		{was: "price", is: "cost", read: "id"},
		{was: "cost", is: "charge", read: "charge", migrates: true},
	} {
		query := "SELECT '<' || sum(" + c.read + ") || '>' AS n FROM orders"
		f.SQL("ALTER TABLE orders RENAME "+c.was+" TO "+c.is, "UPDATE orders SET "+c.is+" = id + "+c.is)
		f.Add("CREATE MATERIALIZED VIEW with_" + c.is + " AS " + query + ";")
		if c.migrates {
			f.Does("migrate")
		}
		f.serve()
		f.answers("TABLE with_"+c.is, false, f.SQL(query))
		f.equalOn(f.Job, "reports.revenue", "reports.counted")
		f.shutDown()
	}
}

func TestPostgresUnknownNameLooksForNewViews(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), e2e.CheckNever)
	f.serve()
	f.equalOn(f.Job, "reports.counted")
	f.SQL("CREATE VIEW reports.top AS SELECT max(customer) FROM orders")
	c := f.Job.Session()
	f.Until("a plain read finds the view", func() bool { // nothing else checks the database
		var top string
		return c.QueryRow(t.Context(), "TABLE reports.top").Scan(&top) == nil && top == "c2"
	})
}

func TestPostgresReadAfterCoversViewsThatAStatementDoesNotName(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), e2e.CheckNever)
	f.serve()
	c := f.Job.Session()
	f.ValueOn(c, "SET tridentd.read_after = 'now'; TABLE reports.counted")
	const replace = "CREATE OR REPLACE VIEW reports.counted AS SELECT count(*) * 0 + %d AS n FROM orders"

	f.SQL(fmt.Sprintf(replace, 1001))
	f.ValueOn(c, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE reports.revenue")
	f.Tells(f.ValueOn(c, "TABLE reports.counted"), "1001")
	f.ValueOn(c, "COMMIT; SELECT 1")

	f.SQL(fmt.Sprintf(replace, 1002))
	f.Tells(rowsAfter(f.Job, f.ValueOn(c, "SHOW tridentd.txid"), "reports.counted"), "1002")

	f.SQL("CREATE VIEW reports.top AS SELECT max(customer) FROM orders")
	f.Tells(f.ValueOn(c, "SELECT to_regclass('reports.top')::text"), "top")
}

func TestPostgresReadAfterCoversTypes(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports+`CREATE TYPE mood AS ENUM ('calm');
		CREATE VIEW reports.moods AS SELECT id, 'calm'::mood AS mood FROM orders`), e2e.CheckNever)
	f.serve()
	c := f.Job.Session()
	f.ValueOn(c, "SET tridentd.read_after = 'now'; TABLE reports.counted")

	f.SQL("ALTER TYPE mood ADD VALUE 'glad'")
	f.Tells(f.ValueOn(c, "SELECT enum_range(NULL::mood)::text"), "glad")

	f.SQL("ALTER TYPE mood ADD VALUE 'tired'")
	f.Tells(f.ValueOn(c, "SELECT max(enumlabel::text) FROM pg_enum"), "tired")
}
