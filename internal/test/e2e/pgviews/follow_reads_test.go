//go:build realsql && unix

package pgviews_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file checks that a deployment does not interrupt the readers of followed views.

const (
	createItems    = "CREATE VIEW reports.items AS SELECT max(quantity) AS most FROM orders;"
	createDeployed = `CREATE SCHEMA reports;
		CREATE TABLE orders (id serial PRIMARY KEY, shop int NOT NULL DEFAULT 1, amount int DEFAULT 5,
			quantity int DEFAULT 1, status text NOT NULL DEFAULT 'new', coupon text);
		CREATE TABLE ticks (id serial PRIMARY KEY); CREATE TABLE copied (shop int PRIMARY KEY, total bigint);
		INSERT INTO orders (shop) VALUES (1), (2);
		CREATE VIEW reports.totals AS SELECT shop, sum(amount) AS total FROM orders GROUP BY shop;
		CREATE VIEW reports.statuses AS SELECT count(status) AS known, count(*) AS n FROM orders;
		CREATE VIEW reports.coupons AS SELECT max(coupon) FROM orders;
		CREATE VIEW reports.ticked AS SELECT count(*) FROM ticks;` + createItems
	copyTotals = "CREATE TABLE copied WITH (connector = 'postgres', table = 'copied') AS TABLE reports.totals;"
	rewound    = "the rows are those of txid"
)

// keepReading reads some views with prepared statements until stop is called. A failed read fails the test.
func (f *following) keepReading(views ...string) (stop func()) {
	c := f.Job.Session()
	stopped := make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() {
		for {
			for _, view := range views {
				var rows int
				if err := c.QueryRow(f.T.Context(), "SELECT count(*) FROM "+view).Scan(&rows); err != nil || rows == 0 {
					f.T.Errorf("a plain read of %s has got %d rows: %v\n%s", view, rows, err, f.process.Log.String())
					return
				}
			}
			select {
			case <-stopped:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	return sync.OnceFunc(func() {
		close(stopped)
		reading.Wait()
	})
}

func (f *following) copiesTotals() {
	f.T.Helper()
	f.awaitNo(func() string {
		if got, want := f.Answer("TABLE copied"), f.Answer("TABLE reports.totals"); !slices.Equal(got, want) {
			return fmt.Sprintf("sink:\n got %v\nwant %v", got, want)
		}
		return ""
	})
}

func TestPostgresMigrationsFailNoPlainRead(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.OwnReplicated(t, createDeployed), checkSoon+copyTotals)
	f.serve()
	views := []string{"reports.totals", "reports.statuses", "reports.items", "reports.ticked"}
	stop := f.keepReading(views...)
	defer stop()
	writer := f.ExecOn()
	const order = "; INSERT INTO orders DEFAULT VALUES"
	// dbt replaces a table in this way. The edited view is filled while the table, which has no key, is suspended.
	const rebuild = `CREATE TABLE built AS TABLE orders; ALTER TABLE built REPLICA IDENTITY FULL;
		DROP TABLE orders CASCADE; ALTER TABLE built RENAME TO orders; INSERT INTO orders TABLE orders;
		CREATE VIEW reports.totals AS SELECT shop, sum(price) AS total FROM orders GROUP BY shop;
		CREATE VIEW reports.statuses AS SELECT count(status) + %d AS known FROM orders;` + createItems
	for _, step := range []struct {
		migration string
		waits     bool // it certainly suspends the table until that is copied
	}{
		{"ALTER TABLE orders RENAME amount TO price" + order, true},
		{"ALTER TABLE orders RENAME TO sales; INSERT INTO sales DEFAULT VALUES", true},
		{"ALTER TABLE sales RENAME TO orders" + order, false},
		{"DROP VIEW reports.items; ALTER TABLE orders ALTER quantity TYPE bigint USING 1e10;" + createItems + order, true},
		{"ALTER TABLE orders ALTER status DROP NOT NULL, ALTER status DROP DEFAULT" + order, false},
		{"ALTER TABLE orders DROP CONSTRAINT orders_pkey, ADD PRIMARY KEY (shop, id)" + order, true},
		{"ALTER TABLE orders DROP coupon CASCADE" + order, false},
		{fmt.Sprintf(rebuild, 1), true},
		{fmt.Sprintf(rebuild, 2), true},
	} {
		t.Log(step.migration)
		if step.waits {
			writer("BEGIN; SELECT pg_current_xact_id()") // a copy waits for it
		}
		f.SQL(step.migration)
		if step.waits {
			f.answers("TABLE reports.totals", false, rewound)
			f.answers("SELECT status FROM tridentd.views WHERE name = 'reports.totals'", false, "stale")
			writer("COMMIT")
		}
		f.equalOn(f.Job, views...)
		f.copiesTotals()
	}
	f.deploys("DELETE FROM orders WHERE shop = 2", views...)
	f.copiesTotals()
	stop()
	f.process.InOrder()
	f.Does("replay", "--verify")
}

// With its only table suspended, the pipeline replaces its slot, which waits for the open transaction.
func TestPostgresRenameOfTheOnlyTableFailsNoPlainRead(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.OwnReplicated(t, createDeployed+"DROP TABLE ticks CASCADE"), checkSoon+copyTotals)
	f.serve()
	f.equalOn(f.Job, "reports.totals")
	defer f.keepReading("reports.totals")()
	renames := []string{"amount TO price"}
	if testenv.Full() {
		renames = append(renames, "TO sales")
	}
	for _, rename := range renames {
		release := f.BlockSnapshots()
		f.SQL("UPDATE orders SET shop = shop + 1; ALTER TABLE orders RENAME " + rename)
		f.answers("TABLE reports.totals", false, rewound)
		// This is longer than a failing copy is retried.
		f.UntilTrue("SELECT bool_or(NOT granted AND waitstart < now() - interval '8s') FROM pg_locks")
		release()
		f.equalOn(f.Job, "reports.totals")
		f.copiesTotals()
	}
}

func TestPostgresPendingChangeKeepsTheLimitsOfReads(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t, createDeployed)
	owner := r.AsUser("")
	r.PipelineURL = r.URL
	r.SQL("GRANT SELECT ON orders TO " + owner + "; ALTER VIEW reports.items OWNER TO " + owner)
	f := followReports(r, checkSoon+copyTotals)
	f.serve()
	f.equalOn(f.Job, "reports.items")
	writer := f.ExecOn()
	writer("BEGIN; SELECT pg_current_xact_id()") // a copy waits for it
	f.SQL("ALTER TABLE orders RENAME amount TO price; UPDATE orders SET price = 9")
	f.answers("TABLE reports.totals", false, "table orders has changed in the database")
	_, err := f.Job.Session().Exec(t.Context(), "SET tridentd.max_staleness = '1ms'; TABLE reports.totals")
	f.Tells(fmt.Sprint(err), "max_staleness is 1ms")
	waiting := f.Job.Session()
	const requireLatest = "SELECT set_config('tridentd.read_after', current_setting('tridentd.txid'), false)"
	if _, err := waiting.Exec(t.Context(), "TABLE reports.totals;"+requireLatest); err != nil {
		t.Fatal(err)
	}
	_, err = waiting.Exec(t.Context(), "SET statement_timeout = '3s'; TABLE reports.totals")
	f.Tells(fmt.Sprintf("%#v", err), "was waiting because table orders has changed in the database")

	f.SQL("DROP VIEW reports.coupons; REVOKE ALL ON orders FROM " + owner)
	f.answers("TABLE reports.coupons", true, "coupons")
	f.answers("TABLE reports.items", true, "no permission for orders")
	f.answers("TABLE reports.totals", false, rewound)

	f.kill()
	writer("COMMIT")
	f.serve()
	f.equalOn(f.Job, "reports.totals", "reports.statuses")
	f.copiesTotals()
}

func TestPostgresDroppedViewsAreMaintained(t *testing.T) {
	t.Parallel()
	const (
		createPaid  = "CREATE VIEW paid AS SELECT * FROM orders WHERE amount > 3;"
		createNoted = "CREATE VIEW reports.noted AS SELECT sum(10 / id) FROM notes;"
		isPublished = "EXISTS (SELECT FROM pg_publication_tables WHERE tablename = 'notes')"
	)
	f := followReports(e2e.NewReplicated(t, createReports+"CREATE TABLE notes (id int PRIMARY KEY);"+createNoted),
		e2e.CheckNever+"CREATE MATERIALIZED VIEW best AS SELECT max(total) FROM reports.revenue;")
	f.serve()
	f.deploys("DROP VIEW paid, reports.noted CASCADE; CREATE VIEW reports.other AS SELECT min(id) FROM orders", "reports.other")
	for _, view := range []string{"reports.revenue", "reports.noted", "best"} {
		f.withholds(view, "dropped")
	}
	_, _, errs := f.Command("query", "reports.revenue")
	f.Tells(errs, "dropped")
	f.Lacks(f.Succeeds("query", "--sql", "SELECT name FROM tridentd.views"), "reports.revenue")
	f.deploys("UPDATE orders SET amount = amount + 1; INSERT INTO notes VALUES (1)", "reports.other")
	f.deploys(createPaid+createRevenue, "reports.revenue")
	f.deploys(createNoted, "reports.noted")
	f.Tells(rowsAfter(f.Job, "now", "best"), f.SQL("SELECT max(total) FROM reports.revenue"))

	for i, trouble := range []string{"INSERT INTO notes VALUES (0)", "ALTER TABLE notes DROP CONSTRAINT notes_pkey"} {
		f.deploys(fmt.Sprintf("DROP VIEW reports.noted; CREATE OR REPLACE VIEW reports.other AS SELECT min(id + %d) FROM orders", i),
			"reports.other")
		f.UntilTrue("SELECT " + isPublished)
		f.deploys(trouble, "reports.other")
		f.answers("SELECT '<' || count(*) || '>' FROM tridentd.sources", false, "<1>")
		f.UntilTrue("SELECT NOT " + isPublished)
		if i == 0 {
			f.Lacks(f.process.Log.String(), "view reports.revenue:")
			f.Lacks(f.process.Log.String(), "view reports.noted: added")
			f.deploys("DELETE FROM notes WHERE id = 0;"+createNoted, "reports.noted")
		}
	}
	f.process.InOrder()
	f.Tells(f.process.Log.String(), "view reports.noted: added")
	f.Does("replay", "--verify")
}
