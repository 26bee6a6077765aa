//go:build realsql && unix

package pgtables_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// The leader has confirmed positions beyond the first changes of the transaction, and its successor still needs those.
func TestPostgresTakeoverDuringALargeTransaction(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t, "CREATE TABLE items (id int PRIMARY KEY)")
	r.SQL(e2e.SpillSoon)
	r.Declare(r.WithJournal("60s"), []string{"items (id int PRIMARY KEY)"}, "total", "SELECT count(*) AS n, sum(id) AS s FROM items")
	old := r.StartReplica()
	r.FollowsOn(old)
	next := r.StartReplica()
	next.AwaitReady()
	large := r.ExecOn()
	large("BEGIN; INSERT INTO items SELECT generate_series(1, 3000)")
	r.SQL("INSERT INTO items VALUES (-1)")
	r.FollowsOn(old)

	old.Terminate(0)
	next.Job.AwaitRole("leader", 1)
	r.SQL("INSERT INTO items VALUES (-2)")
	r.FollowsOn(next)
	large("INSERT INTO items SELECT generate_series(3001, 4000); COMMIT")
	r.FollowsOn(next)
}
