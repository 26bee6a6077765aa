//go:build realsql

package pgtables_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// pg_surgery revives the row of an aborted transaction, which the log does not show.
func TestPostgresUpdatesARowThatATableWithoutAKeyLacks(t *testing.T) {
	t.Parallel()
	const table = "t (n int)"
	r := e2e.NewReplicated(t, "CREATE EXTENSION pg_surgery; CREATE TABLE "+table+"; ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)")
	r.Declare("", []string{table}, "v", "SELECT n FROM t")
	r.CatchesUp()
	r.SQL("BEGIN; INSERT INTO t VALUES (2); ROLLBACK", `SELECT heap_force_freeze('t', '{"(0,2)"}')`, "UPDATE t SET n = 3 WHERE n = 2")
	r.HaltsWith(batch.CodeBadRecord).Says("a row that the table does not have").Follow("resync")
	r.CatchesUp()
}
