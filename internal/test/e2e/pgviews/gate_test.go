//go:build realsql

package pgviews_test

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresRebuildAfterAColumnIsNoLongerStored(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop(e2e.StoreUsed)
	stop := r.Start()
	r.Follows()
	r.Declare(e2e.StoreUsed, []string{e2e.OrdersTable}, "revenue", "SELECT customer, count(*) AS n FROM orders GROUP BY customer")
	r.Does("reload")
	r.Follows()
	stop()
	r.Does("migrate", "--rebuild", "all")
	r.CatchesUp()
}

// Each transaction keeps the sum of both tables at 100, or raises it to 200.
func TestPostgresNoReaderSeesHalfATransaction(t *testing.T) {
	t.Parallel()
	for _, changes := range []string{"keep", "digests"} {
		t.Run("ledger.changes="+changes, func(t *testing.T) {
			t.Parallel()
			tables := []string{"a (id int PRIMARY KEY, n int)", "b (id int PRIMARY KEY, n int)"}
			r := e2e.NewReplicated(t, "CREATE TABLE "+tables[0]+"; CREATE TABLE "+tables[1]+
				"; INSERT INTO a VALUES (1, 100); INSERT INTO b VALUES (1, 0)")
			settings := e2e.CheckOften + "SET connections.postgres.follow_schema = true; SET on_bad_record = 'stop';"
			r.Declare(settings+"SET ledger.changes = "+changes+";", tables,
				"total", "SELECT id, max(a.n + b.n) AS n FROM a JOIN b USING (id) GROUP BY id")
			h, stop := r.Embed(engine.Options{})
			e2e.WantCaughtUp(t, h, "total", 100)
			before := fmt.Sprint(h.Status().Txid)

			r.SQL("ALTER TABLE a RENAME n TO m", "UPDATE a SET m = m - 7777; UPDATE b SET n = n + 7777")
			e2e.WantCaughtUp(t, h, "b", 7777)
			snap, err := h.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			during := fmt.Sprint(snap.Txid())
			_, ofSnapshot := engine.ReadSnapshot[int, int](t.Context(), snap, "total")
			_, _, ofState := engine.ReadState[int, int](t.Context(), h, "total")
			if batch.CodeOf(ofSnapshot) != batch.CodeSuspended || batch.CodeOf(ofState) != batch.CodeSuspended {
				t.Errorf("ReadSnapshot gives %v, and ReadState %v", ofSnapshot, ofState)
			}
			if err := snap.Close(); err != nil {
				t.Fatal(err)
			}
			stop()
			const suspended = "is suspended"
			r.RefusesRead(suspended, "diff", "total", before)
			r.RefusesRead(suspended, "explain", "total", "1")

			r.SQL("ALTER TABLE a RENAME m TO n; UPDATE b SET n = n + 100")
			r.Start()
			r.AwaitState("total", "1,200")
			r.RefusesRead("at txid "+during, "diff", "total", before, during)
			r.RefusesRead("at txid "+during, "diff", "total", during)
			r.RefusesRead("at txid "+during, "query", "total", "--at-txid", during)
			r.Tells(r.Succeeds("diff", "total", before), "100", "200")
			history := r.Succeeds("explain", "total", "1")
			r.Tells(history, "100", "200")
			r.Lacks(history, "7877", "7977")
		})
	}
}

func TestPostgresFirstTableOfAStoreIsLoadingUntilItIsCopied(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.Put("notes.csv", "id\n1\n")
	const notes = "CREATE TABLE notes (id int PRIMARY KEY) WITH (connector = 'file', paths = 'notes.csv', format = 'csv');"
	r.Declare(notes, nil, "noted", "TABLE notes")
	r.Run(0)
	r.Declare(notes, []string{e2e.OrdersTable}, "noted", "SELECT id FROM notes UNION SELECT id FROM orders")
	r.Does("migrate")
	r.RefusesRead("table orders is still loading", "query", "noted")
	r.RefusesRead("table orders is still loading", "query", "--sql", "TABLE orders")
}

func TestPostgresViewRemovedDuringASuspensionStaysUnreadable(t *testing.T) {
	t.Parallel()
	tables := []string{"a (id int PRIMARY KEY, n int)", "b (id int PRIMARY KEY, n int)"}
	r := e2e.NewReplicated(t, "CREATE TABLE "+tables[0]+"; CREATE TABLE "+tables[1]+
		"; INSERT INTO a VALUES (1, 100); INSERT INTO b VALUES (1, 0)")
	const (
		settings = e2e.CheckOften + "SET connections.postgres.follow_schema = true; SET on_bad_record = 'stop';"
		total    = "SELECT id, max(a.n + b.n) AS n FROM a JOIN b USING (id) GROUP BY id"
	)
	r.Declare(settings, tables, "total", total, "removed", total, "unaffected", "TABLE b")
	h, stop := r.Embed(engine.Options{})
	e2e.WantCaughtUp(t, h, "total", 100)
	r.SQL("ALTER TABLE a RENAME n TO m", "UPDATE a SET m = m - 7777; UPDATE b SET n = n + 7777")
	e2e.WantCaughtUp(t, h, "b", 7777)
	stop()

	r.Declare(settings, tables, "total", total)
	r.SQL("ALTER TABLE a RENAME m TO n; UPDATE b SET n = n + 100")
	stopAgain := r.Start()
	r.AwaitState("total", "1,200")
	r.RefusesRead("incomplete when it was removed", "query", "removed")
	r.AwaitState("unaffected", "1,7777")
	stopAgain()

	r.AddView("added", "TABLE a")
	r.Does("migrate")
	r.RefusesRead("incomplete when it was removed", "query", "removed")
	r.AddView("removed", total)
	r.Does("migrate")
	r.AwaitState("removed", "1,200")
}
