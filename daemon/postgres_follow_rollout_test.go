//go:build realsql && unix

package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/server"
)

// This file checks rollouts of a file that follows the database's views.

// leadReports starts the first replica of a file that follows the schema reports.
func leadReports(t *testing.T, statements string) (*following, *pod) {
	t.Helper()
	r := newReplicated(t, createReports)
	f := followReports(r, checkSoon+"SET ledger.postgres.url = '"+r.server.Database(t)+"';"+statements)
	leader := f.startReplica()
	leader.j.await("the load", func(st *server.Status) bool { return st.Committed > 0 })
	f.advancesOn(leader, "first")
	return f, leader
}

// advancesOn checks that a replica's followed view shows a new write.
func (f *following) advancesOn(p *pod, customer string) {
	f.t.Helper()
	f.sql("UPDATE orders SET customer = '" + customer + "'")
	f.tells(rowsAfter(p.j, "now", "reports.revenue"), customer)
}

// takesOverUntil replaces the leader with the file as it is now, and waits until that is unready for the given reason.
func (f *following) takesOverUntil(old *pod, reason string) *pod {
	f.t.Helper()
	next := f.startReplica()
	next.awaitReady()
	old.terminate(0)
	f.until(reason, func() bool {
		status, body := next.get("/readyz")
		return status != http.StatusOK && strings.Contains(body, reason)
	})
	return next
}

func TestPostgresFollowedViewsAdvanceWhileARolloutFills(t *testing.T) {
	t.Parallel()
	f, old := leadReports(t, "")
	f.sql("CREATE TABLE " + paymentsTable + "; INSERT INTO payments VALUES (1), (99)")
	locker := f.session()
	f.valueOn(locker, "BEGIN; LOCK payments IN SHARE UPDATE EXCLUSIVE MODE; SELECT 1")
	f.add("CREATE TABLE " + paymentsTable + ` WITH (connector = 'postgres', table = 'payments');
		CREATE MATERIALIZED VIEW mine AS SELECT count(*) AS n FROM payments;`)
	next := f.takesOverUntil(old, "waiting for the copy")
	f.advancesOn(next, "during")

	f.valueOn(locker, "COMMIT; SELECT 1")
	next.j.await("its own version runs", func(st *server.Status) bool { return st.Ready })
	f.advancesOn(next, "after")
	f.tells(strings.ReplaceAll(rowsAfter(next.j, "now", "mine"), " ", ""), `{"n":2}`)
	next.j.does("replay", "--verify")
}

func TestPostgresFollowedViewsOutliveARolloutWhoseFillFails(t *testing.T) {
	t.Parallel()
	f, old := leadReports(t, "SET on_bad_record = 'stop';")
	f.add("CREATE MATERIALIZED VIEW shares AS SELECT 1 / (id - 1) AS n FROM orders;")
	next := f.takesOverUntil(old, "division by zero")
	f.advancesOn(next, "after")

	t.Log("the database's migrations are still followed")
	f.sql("CREATE VIEW reports.later AS SELECT max(customer) FROM orders")
	f.tells(rowsAfter(next.j, "now", "reports.later"), "after")
	next.terminate(0)
}
