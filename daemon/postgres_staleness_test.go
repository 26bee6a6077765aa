//go:build realsql

package daemon_test

import "testing"

func TestAnIdleDatabaseIsCurrentAndAnUnreachableOneIsNot(t *testing.T) {
	t.Parallel()
	const read = "SELECT 'it answers' FROM revenue LIMIT 1"
	r := newReplicated(t, createShop)
	user := r.asUser("SUPERUSER")
	r.declareShop(checkNever)
	r.start(anyPostgresPort)
	conn := r.job.session()
	r.acceptsStaleness(conn, "2s")
	r.awaitAnswer(conn, read, "it answers")
	idleSince := readAfter(t, conn, "off", "SELECT now()")
	r.awaitAnswer(conn, "SELECT (now() - staleness > '"+idleSince+"')::text FROM tridentd.sources", "true")

	r.sql("ALTER ROLE "+user+" NOSUPERUSER REPLICATION CONNECTION LIMIT 0",
		"SELECT count(pg_terminate_backend(pid))::text FROM pg_stat_activity WHERE usename = '"+user+"'")
	r.awaitAnswer(conn, read, "too many connections")
	r.awaitAnswer(conn, "SELECT status FROM tridentd.sources", "unavailable")
	r.sql("ALTER ROLE " + user + " SUPERUSER")
	r.awaitAnswer(conn, read, "it answers")
}
