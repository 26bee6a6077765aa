//go:build realsql

package pgtables_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestAnIdleDatabaseIsCurrentAndAnUnreachableOneIsNot(t *testing.T) {
	t.Parallel()
	const read = "SELECT 'it answers' FROM revenue LIMIT 1"
	r := e2e.NewReplicated(t, e2e.CreateShop)
	user := r.AsUser("SUPERUSER")
	r.DeclareShop(e2e.CheckNever)
	r.Start(e2e.AnyPostgresPort)
	conn := r.Job.Session()
	r.AcceptsStaleness(conn, "2s")
	r.AwaitAnswer(conn, read, "it answers")
	idleSince := e2e.ReadAfter(t, conn, "off", "SELECT now()")
	r.AwaitAnswer(conn, "SELECT (now() - staleness > '"+idleSince+"')::text FROM tridentd.sources", "true")

	r.SQL("ALTER ROLE "+user+" NOSUPERUSER REPLICATION CONNECTION LIMIT 0",
		"SELECT count(pg_terminate_backend(pid))::text FROM pg_stat_activity WHERE usename = '"+user+"'")
	r.AwaitAnswer(conn, read, "too many connections")
	r.AwaitAnswer(conn, "SELECT status FROM tridentd.sources", "unavailable")
	r.SQL("ALTER ROLE " + user + " SUPERUSER")
	r.AwaitAnswer(conn, read, "it answers")
}
