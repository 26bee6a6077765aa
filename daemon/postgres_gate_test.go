//go:build realsql

package daemon_test

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
)

func TestPostgresRebuildAfterAColumnIsNoLongerStored(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	r.declareShop(storeUsed)
	stop := r.start()
	r.follows()
	r.declare(storeUsed, []string{ordersTable}, "revenue", "SELECT customer, count(*) AS n FROM orders GROUP BY customer")
	r.does("reload")
	r.follows()
	stop()
	r.does("migrate", "--rebuild", "all")
	r.catchesUp()
}

// Each transaction keeps the sum of both tables at 100, or raises it to 200.
func TestPostgresNoReaderSeesHalfATransaction(t *testing.T) {
	t.Parallel()
	for _, changes := range []string{"keep", "digests"} {
		t.Run("ledger.changes="+changes, func(t *testing.T) {
			t.Parallel()
			tables := []string{"a (id int PRIMARY KEY, n int)", "b (id int PRIMARY KEY, n int)"}
			r := newReplicated(t, "CREATE TABLE "+tables[0]+"; CREATE TABLE "+tables[1]+
				"; INSERT INTO a VALUES (1, 100); INSERT INTO b VALUES (1, 0)")
			settings := checkOften + "SET connections.postgres.follow_schema = true; SET on_bad_record = 'stop';"
			r.declare(settings+"SET ledger.changes = "+changes+";", tables,
				"total", "SELECT id, max(a.n + b.n) AS n FROM a JOIN b USING (id) GROUP BY id")
			h, stop := r.embed(engine.Options{})
			wantCaughtUp(t, h, "total", 100)
			before := fmt.Sprint(h.Status().Txid)

			r.sql("ALTER TABLE a RENAME n TO m", "UPDATE a SET m = m - 7777; UPDATE b SET n = n + 7777")
			wantCaughtUp(t, h, "b", 7777)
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
			r.refusesRead(suspended, "diff", "total", before)
			r.refusesRead(suspended, "explain", "total", "1")

			r.sql("ALTER TABLE a RENAME m TO n; UPDATE b SET n = n + 100")
			r.start()
			r.awaitState("total", "1,200")
			r.refusesRead("at txid "+during, "diff", "total", before, during)
			r.refusesRead("at txid "+during, "diff", "total", during)
			r.refusesRead("at txid "+during, "query", "total", "--at-txid", during)
			r.tells(r.succeeds("diff", "total", before), "100", "200")
			history := r.succeeds("explain", "total", "1")
			r.tells(history, "100", "200")
			r.lacks(history, "7877", "7977")
		})
	}
}

func TestPostgresFirstTableOfAStoreIsLoadingUntilItIsCopied(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	r.put("notes.csv", "id\n1\n")
	const notes = "CREATE TABLE notes (id int PRIMARY KEY) WITH (connector = 'file', paths = 'notes.csv', format = 'csv');"
	r.declare(notes, nil, "noted", "TABLE notes")
	r.run(0)
	r.declare(notes, []string{ordersTable}, "noted", "SELECT id FROM notes UNION SELECT id FROM orders")
	r.does("migrate")
	r.refusesRead("table orders is still loading", "query", "noted")
	r.refusesRead("table orders is still loading", "query", "--sql", "TABLE orders")
}

func TestPostgresViewRemovedDuringASuspensionStaysUnreadable(t *testing.T) {
	t.Parallel()
	tables := []string{"a (id int PRIMARY KEY, n int)", "b (id int PRIMARY KEY, n int)"}
	r := newReplicated(t, "CREATE TABLE "+tables[0]+"; CREATE TABLE "+tables[1]+
		"; INSERT INTO a VALUES (1, 100); INSERT INTO b VALUES (1, 0)")
	const (
		settings = checkOften + "SET connections.postgres.follow_schema = true; SET on_bad_record = 'stop';"
		total    = "SELECT id, max(a.n + b.n) AS n FROM a JOIN b USING (id) GROUP BY id"
	)
	r.declare(settings, tables, "total", total, "removed", total, "unaffected", "TABLE b")
	h, stop := r.embed(engine.Options{})
	wantCaughtUp(t, h, "total", 100)
	r.sql("ALTER TABLE a RENAME n TO m", "UPDATE a SET m = m - 7777; UPDATE b SET n = n + 7777")
	wantCaughtUp(t, h, "b", 7777)
	stop()

	r.declare(settings, tables, "total", total)
	r.sql("ALTER TABLE a RENAME m TO n; UPDATE b SET n = n + 100")
	stopAgain := r.start()
	r.awaitState("total", "1,200")
	r.refusesRead("incomplete when it was removed", "query", "removed")
	r.awaitState("unaffected", "1,7777")
	stopAgain()

	r.addView("added", "TABLE a")
	r.does("migrate")
	r.refusesRead("incomplete when it was removed", "query", "removed")
	r.addView("removed", total)
	r.does("migrate")
	r.awaitState("removed", "1,200")
}
