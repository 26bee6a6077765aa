//go:build realsql

package pgtables_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// This file checks the ways to lose rows without an error, as far as the shared server allows.

// definitionCase changes the tables of a stopped pipeline.
type definitionCase struct {
	name    string
	changes []string // each a transaction; OURS stands for the publication
	says    string
}

// Each case starts from the tables that the one before has left.
func TestRemedyForChangesMissedByDefinitions(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, n int, s text, m text)"
	const create = "CREATE TABLE t (id int PRIMARY KEY, n int, s text, m mood); INSERT INTO t VALUES (1, 1, 'a', 'ok'), (2, 2, 'b', 'sad')"
	groups := map[string][]definitionCase{
		"columns": {
			{"rewritten", []string{"ALTER TABLE t ALTER s TYPE text USING upper(s)"}, "column s was rewritten"},
			{"rewritten without TOAST", []string{"ALTER TABLE plain ALTER n TYPE int USING n + 1"}, "column n was rewritten"},
			{"added again", []string{"ALTER TABLE t DROP n; ALTER TABLE t ADD n int DEFAULT 7"}, "column n was dropped and added again"},
			{"label", []string{"ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'"}, "'ok' of its column m was renamed to 'fine'"},
			{"renamed for a while", []string{"ALTER TABLE t RENAME n TO k", "UPDATE t SET k = 9", "ALTER TABLE t RENAME k TO n"}, "had no column n"},
			{"another identity for a while", []string{
				"ALTER TABLE t ALTER s SET NOT NULL; CREATE UNIQUE INDEX by_s ON t (s); ALTER TABLE t REPLICA IDENTITY USING INDEX by_s",
				"UPDATE t SET id = id + 10", "ALTER TABLE t REPLICA IDENTITY DEFAULT",
			}, "another replica identity"},
		},
		"publication": {
			{"recreated", []string{"DROP TABLE t; " + create}, "dropped and recreated"},
			{"removed", []string{"ALTER PUBLICATION OURS DROP TABLE t", "DELETE FROM t WHERE id = 1"}, "no longer published"},
			{"returned", []string{"ALTER PUBLICATION OURS DROP TABLE t", "UPDATE t SET n = 5", "ALTER PUBLICATION OURS ADD TABLE t"}, "added again"},
			{"options", []string{"ALTER PUBLICATION OURS SET (publish = 'insert')", "UPDATE t SET n = 6"}, "publication was changed"},
			{"dropped", []string{"DROP PUBLICATION OURS", "UPDATE t SET n = 7"}, "no longer published"},
		},
		"partitions": {
			{"truncated", []string{"TRUNCATE p1"}, "some of its partitions were truncated"},
			{"detached", []string{"ALTER TABLE p DETACH PARTITION p2"}, "public.p2 was detached or dropped"},
			{"attached", []string{"ALTER TABLE p ATTACH PARTITION p2 FOR VALUES IN (2)"}, "public.p2 was attached with rows"},
			{"filled and attached at once", []string{
				"CREATE TABLE p3 (LIKE p); INSERT INTO p3 VALUES (3); ALTER TABLE p ATTACH PARTITION p3 FOR VALUES IN (3)",
			}, "public.p3 was attached with rows"},
			{"away for a while", []string{"ALTER TABLE p DETACH PARTITION p3", "DELETE FROM p3", "ALTER TABLE p ATTACH PARTITION p3 FOR VALUES IN (3)"}, "p3"},
			{"dropped", []string{"DROP TABLE p2"}, "public.p2 was detached or dropped"},
		},
	}
	for name, cases := range groups {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := e2e.NewReplicated(t, "CREATE TYPE mood AS ENUM ('sad', 'ok'); "+create+`;
				CREATE TABLE plain (id int PRIMARY KEY, n int); INSERT INTO plain VALUES (1, 1);
				CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id);
				CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1); CREATE TABLE p2 PARTITION OF p FOR VALUES IN (2); INSERT INTO p VALUES (1), (2)`)
			r.Declare("", []string{table, "plain (id int PRIMARY KEY, n int)", "p (id int PRIMARY KEY)"},
				"v", "SELECT id, n, s, m::text FROM t UNION ALL SELECT id, n, '', '' FROM plain UNION ALL SELECT id, 0, 'p', '' FROM p")
			r.CatchesUp()
			for _, c := range cases {
				t.Log(c.name)
				publication := r.Slot()
				for _, change := range c.changes {
					r.SQL(strings.ReplaceAll(change, "OURS", publication))
				}
				r.Resyncs(c.says)
			}
		})
	}
}

// Routine work neither stops a run nor makes it copy a table.
func TestPostgresRoutineWorkIsNoGap(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE TYPE mood AS ENUM ('ok'); ALTER TABLE orders ADD m mood DEFAULT 'ok', ADD other int;
		CREATE TABLE p (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10)`)
	r.Declare("", []string{"orders (id int PRIMARY KEY, customer text, amount int, m text)", "p (id int PRIMARY KEY)"},
		"revenue", e2e.RevenueByCustomer, "moods", "SELECT id, m::text FROM orders", "parts", "TABLE p")
	r.CatchesUp()
	for _, changes := range [][]string{
		{"VACUUM FULL", "GRANT SELECT (amount) ON orders TO PUBLIC", "ALTER TABLE orders ALTER amount SET DEFAULT 1, ALTER customer SET NOT NULL"},
		{"ALTER TABLE orders ADD CHECK (amount > 0), ALTER customer TYPE varchar", "CLUSTER orders USING orders_pkey", "ALTER TYPE mood ADD VALUE 'new'"},
		{"ALTER TABLE orders ALTER other TYPE bigint", "ALTER TABLE orders DROP other, ADD note text DEFAULT 'x'", "UPDATE orders SET m = 'new' WHERE id = 1"},
		{
			"CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (20); INSERT INTO p VALUES (1), (11)",
			"CREATE TABLE p3 (LIKE p); ALTER TABLE p ATTACH PARTITION p3 FOR VALUES FROM (20) TO (30)",
		},
		{"INSERT INTO p VALUES (21)", "TRUNCATE p, orders; INSERT INTO p VALUES (2); INSERT INTO orders VALUES (1, 'a', 1)"},
	} {
		r.SQL(append(changes, "UPDATE orders SET amount = amount + 1")...)
		if log := r.CatchesUp(); strings.Contains(log, "copied") {
			t.Errorf("after %q:\n%s", changes, log)
		}
	}
}

// What may be routine work, and may have changed rows, is copied again without stopping.
func TestPostgresDoubtsAreResolvedByACopy(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, n int)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t VALUES (1, 1)")
	r.Declare("", []string{table}, "v", "TABLE t")
	r.CatchesUp()
	for _, changes := range [][]string{
		{"ALTER TABLE t ALTER n SET DEFAULT 0", "VACUUM FULL t"},
		{"ALTER TABLE t ALTER n TYPE int USING n + 1", "GRANT SELECT ON t TO PUBLIC"},
	} {
		r.SQL(changes...)
		r.Tells(r.CatchesUp(), "is copied again")
	}
}

func TestRemedyForChangesMissedByTheSlot(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	slot := r.Slot()
	r.DropSlots()
	r.SQL("DELETE FROM orders WHERE id < 5")
	r.Resyncs(slot, "no longer exists")

	// Whoever has moved the slot may still use it, so it is left alone.
	for _, move := range []string{
		"SELECT pg_replication_slot_advance('SLOT', pg_current_wal_lsn())",
		"SELECT pg_drop_replication_slot('SLOT'), pg_create_logical_replication_slot('SLOT', 'pgoutput')",
	} {
		slot = r.Slot()
		r.SQL("UPDATE orders SET amount = amount + 1", strings.ReplaceAll(move, "SLOT", slot))
		r.Resyncs(slot, "advanced or recreated")
		r.SQL("SELECT pg_drop_replication_slot('" + slot + "')")
	}
}

// A running pipeline finds a gap by itself. It stops, or copies the table and stays readable.
func TestPostgresGapWhileRunning(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, e2e.CheckOften+e2e.ResyncOnGap)
	stop := r.Start()
	r.SQL("DELETE FROM orders WHERE id = 1")
	r.Follows()
	r.SQL("ALTER TABLE orders ALTER customer TYPE text USING upper(customer)")
	r.Until("the resync", func() bool { return strings.HasPrefix(r.Rows("revenue")[0], "C") })
	r.Follows()
	_, log := stop()
	r.Tells(log, "column customer was rewritten")

	r.DeclareShop(e2e.CheckOften)
	p := r.Spawn(r.RunArgs()...)
	r.SQL("DELETE FROM orders WHERE id = 2")
	r.Follows()
	r.SQL("ALTER TABLE orders ALTER customer TYPE text USING lower(customer)")
	r.AdviceIn(batch.CodeChangesMissed, p.Exit(e2e.Patience), p.Log.String()).Says("shop.sql orders")
}

// A restored savepoint must not read or move the slot of its original, even if that has not moved since.
func TestRemedyForChangesMissedByASavepoint(t *testing.T) {
	t.Parallel()
	original := e2e.LoadedShop(t, "")
	place, slot := t.TempDir(), original.Slot()
	original.Does("savepoint create", "--place", place, "--name", "first")
	restored := *original
	restored.Job = original.Elsewhere()
	restored.Does("savepoint restore", "first", "--place", place)
	original.SQL("DELETE FROM orders WHERE id < 9")
	restored.HaltsWith(batch.CodeChangesMissed).Says("restored from a savepoint", slot).Follow("resync")
	restored.Tells(restored.CatchesUp(), "leaves the old one", slot)
	restored.Does("detach")
	if log := original.CatchesUp(); strings.Contains(log, "copied") || original.Slot() != slot {
		t.Errorf("the original has not continued:\n%s", log)
	}
}

// The batches that a restore replays keep their input, so the restored ledger verifies.
func TestPostgresRestoreToALaterTxid(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	r.Does("savepoint create", "--name", "first")
	for range 2 {
		r.SQL("UPDATE orders SET amount = amount + 1")
		r.CatchesUp()
	}
	r.Does("savepoint restore", "first", "--replace", "--to-txid", "2")
	r.Resyncs("restored from a savepoint")
	r.Tells(r.Does("replay", "--verify", "--from", "1"), "final state equal")
}

// The command repairs what no check can see, without stopping the pipeline.
func TestPostgresResyncWhileRunning(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, e2e.CheckNever)
	r.Start()
	r.SQL("DELETE FROM orders WHERE id = 1")
	r.Follows()
	r.SQL("ALTER TABLE orders ALTER customer TYPE text USING upper(customer)")
	r.FailsWith(batch.CodeConfiguration, "resync", "absent").Says("it reads orders")
	r.Tells(r.Does("resync", "public.orders"), "is copying these tables again: orders")
	r.Follows()
}

// A renamed column stops the run before any of the later changes apply, and the run continues once it is back.
func TestPostgresColumnIsRenamed(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	r.SQL("ALTER TABLE orders RENAME amount TO gross")
	r.HaltsWith(batch.CodeColumnMissing).Says("public.orders has no column amount")
	r.SQL("ALTER TABLE orders RENAME gross TO amount", "UPDATE orders SET amount = 0")
	r.CatchesUp()
}
