//go:build realsql && unix

package pgviews_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// This file checks rollouts of a file that follows the database's views.

// leadReports starts the first replica of a file that follows the schema reports.
func leadReports(t *testing.T, pg *testenv.PostgresServer, statements string) (*following, *e2e.Pod) {
	t.Helper()
	r := e2e.ReplicatedOn(t, pg, createReports)
	f := followReports(r, checkSoon+"SET ledger.postgres.url = '"+r.Server.Database(t)+"';"+statements)
	leader := f.StartReplica()
	leader.Job.Await("the load", func(st *server.Status) bool { return st.Committed > 0 })
	f.advancesOn(leader, "first")
	return f, leader
}

// advancesOn checks that a replica's followed view shows a new write.
func (f *following) advancesOn(p *e2e.Pod, customer string) {
	f.T.Helper()
	f.SQL("UPDATE orders SET customer = '" + customer + "'")
	f.Tells(rowsAfter(p.Job, "now", "reports.revenue"), customer)
}

// takesOverUntil replaces the leader with the file as it is now, and waits until that is unready for the given reason.
func (f *following) takesOverUntil(old *e2e.Pod, reason string) *e2e.Pod {
	f.T.Helper()
	next := f.StartReplica()
	next.AwaitReady()
	old.Terminate(0)
	f.Until(reason, func() bool {
		status, body := next.Get("/readyz")
		return status != http.StatusOK && strings.Contains(body, reason)
	})
	return next
}

func TestPostgresFollowedViewsAdvanceWhileARolloutFills(t *testing.T) {
	t.Parallel()
	f, old := leadReports(t, e2e.OwnLogicalServer(t), "")
	f.SQL("CREATE TABLE " + e2e.PaymentsTable + "; INSERT INTO payments VALUES (1), (99)")
	locker := f.Session()
	f.ValueOn(locker, "BEGIN; LOCK payments IN SHARE UPDATE EXCLUSIVE MODE; SELECT 1")
	f.Add("CREATE TABLE " + e2e.PaymentsTable + ` WITH (connector = 'postgres', table = 'payments');
		CREATE MATERIALIZED VIEW mine AS SELECT count(*) AS n FROM payments;`)
	next := f.takesOverUntil(old, "waiting for the copy")
	f.advancesOn(next, "during")

	f.ValueOn(locker, "COMMIT; SELECT 1")
	next.Job.Await("its own version runs", func(st *server.Status) bool { return st.Ready })
	f.advancesOn(next, "after")
	f.Tells(strings.ReplaceAll(rowsAfter(next.Job, "now", "mine"), " ", ""), `{"n":2}`)
	next.Job.Does("replay", "--verify")
}

func TestPostgresFollowedViewsOutliveARolloutWhoseFillFails(t *testing.T) {
	t.Parallel()
	f, old := leadReports(t, testenv.Postgres(t), "SET on_bad_record = 'stop';")
	f.Add("CREATE MATERIALIZED VIEW shares AS SELECT 1 / (id - 1) AS n FROM orders;")
	next := f.takesOverUntil(old, "division by zero")
	f.advancesOn(next, "after")

	t.Log("the database's migrations are still followed")
	f.SQL("CREATE VIEW reports.later AS SELECT max(customer) FROM orders")
	f.Tells(rowsAfter(next.Job, "now", "reports.later"), "after")
	next.Terminate(0)
}
