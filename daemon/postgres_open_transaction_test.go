//go:build realsql && unix

package daemon_test

import "testing"

// The leader has confirmed positions beyond the first changes of the transaction, and its successor still needs those.
func TestPostgresTakeoverDuringALargeTransaction(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, "CREATE TABLE items (id int PRIMARY KEY)")
	r.sql(spillSoon)
	r.declare(r.withJournal("60s"), []string{"items (id int PRIMARY KEY)"}, "total", "SELECT count(*) AS n, sum(id) AS s FROM items")
	old := r.startReplica()
	r.followsOn(old)
	next := r.startReplica()
	next.awaitReady()
	large := r.execOn()
	large("BEGIN; INSERT INTO items SELECT generate_series(1, 3000)")
	r.sql("INSERT INTO items VALUES (-1)")
	r.followsOn(old)

	old.terminate(0)
	next.j.awaitRole("leader", 1)
	r.sql("INSERT INTO items VALUES (-2)")
	r.followsOn(next)
	large("INSERT INTO items SELECT generate_series(3001, 4000); COMMIT")
	r.followsOn(next)
}
