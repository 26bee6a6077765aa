//go:build realsql

package pgtables_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// This file checks that the source does no harm to its database, and refuses the tables that it could not read
// correctly.

// One run names all faults, and publishes nothing.
func TestPostgresRefusesTables(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "")
	cases := []struct {
		create, declared, says string
		since                  int
	}{
		{"CREATE TABLE a (n int)", "a (n int)", "public.a has no replica identity, so publishing it would make", 0},
		{"CREATE TABLE b (n int PRIMARY KEY DEFERRABLE)", "b (n int PRIMARY KEY)", "public.b has no replica identity, because its primary key is deferrable", 0},
		{
			"CREATE TABLE c (n int PRIMARY KEY DEFERRABLE); ALTER TABLE c REPLICA IDENTITY FULL", "c (n int PRIMARY KEY)",
			"public.c has no unique constraint on it that is not deferrable", 0,
		},
		{
			"CREATE TABLE d (n int PRIMARY KEY, k int NOT NULL UNIQUE); ALTER TABLE d REPLICA IDENTITY USING INDEX d_k_key",
			"d (n int PRIMARY KEY, k int)", "the replica identity of public.d is (k), and the declared key is (n)", 0,
		},
		{"CREATE TABLE e (n int PRIMARY KEY)", "e (n int)", "public.e is (n), and the table is declared without a key", 0},
		{"CREATE TABLE f (n int PRIMARY KEY); ALTER TABLE f REPLICA IDENTITY NOTHING", "f (n int PRIMARY KEY)", "public.f has no replica identity", 0},
		{"CREATE TABLE g (n int PRIMARY KEY, k int GENERATED ALWAYS AS (n * 2) STORED)", "g (n int PRIMARY KEY, k int)", "GENERATED ALWAYS AS ((n * 2)) STORED", 0},
		{"CREATE UNLOGGED TABLE h (n int PRIMARY KEY)", "h (n int PRIMARY KEY)", "public.h is unlogged", 0},
		{"CREATE VIEW i AS SELECT 1 AS n", "i (n int PRIMARY KEY)", "public.i is not a table", 0},
		{"", "j (n int PRIMARY KEY)", "the database has no table public.j", 0},
		{
			"CREATE TABLE k (n int) PARTITION BY LIST (n); ALTER TABLE k REPLICA IDENTITY FULL; CREATE TABLE k1 PARTITION OF k DEFAULT",
			"k (n int)", "ALTER TABLE public.k1 REPLICA IDENTITY FULL", 0,
		},
		{
			"CREATE TABLE l (n int, k int GENERATED ALWAYS AS (n * 2) STORED); ALTER TABLE l REPLICA IDENTITY FULL", "l (n int)",
			"public.l has REPLICA IDENTITY FULL and a generated column", 18,
		},
	}
	var tables, texts []string
	version := r.Version()
	for _, c := range cases {
		r.SQL(c.create)
		tables = append(tables, c.declared)
		if version >= c.since {
			texts = append(texts, c.says)
		}
	}
	r.Declare("", tables)
	r.Tells(r.Run(2), append(texts, fmt.Sprintf("%d things must be changed", len(texts)))...)
	r.LeavesNothing()
}

// With a deferrable key, a swap arrives as two updates that collide. A table without a key adds them up.
func TestPostgresDeferrableKeyAsATableWithoutOne(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, s text); INSERT INTO t VALUES (1, 'a'), (2, 'b')`)
	r.Declare("", []string{"t (id int, s text)"}, "v", "TABLE t")
	advice := r.HaltsWith(batch.CodeConfiguration)
	r.SQL(regexp.MustCompile(`ALTER TABLE \S+ REPLICA IDENTITY FULL`).FindString(advice.Line))
	r.CatchesUp()
	r.SQL("UPDATE t SET id = 3 - id")
	r.CatchesUp()
}

// An inheritance child has no replica identity of its own, so it must not be published with its parent.
func TestPostgresLeavesInheritanceChildrenAlone(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t,
		e2e.CreateShop+"; CREATE TABLE old () INHERITS (orders); INSERT INTO old VALUES (1, 'old', 1)")
	r.Declare("", []string{e2e.OrdersTable}, "revenue", strings.Replace(e2e.RevenueByCustomer, "FROM orders", "FROM ONLY orders", 1))
	r.Tells(r.CatchesUp(), "inheritance children")
	r.SQL("UPDATE orders SET amount = 2")
	r.CatchesUp()
}

// A user without the rights gets the statements for an administrator, and they work.
func TestPostgresWithFewRights(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	user := r.AsUser("")
	r.DeclareShop("")
	r.HaltsWith(batch.CodeUnauthorized).Says("REPLICATION")
	r.SQL("ALTER ROLE " + user + " REPLICATION")
	r.HaltsWith(batch.CodeUnauthorized).Says("SELECT on public.orders")
	r.SQL("GRANT SELECT ON orders TO " + user + "; ALTER TABLE orders ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON orders USING (id < 3)")
	r.HaltsWith(batch.CodeUnauthorized).Says("row-level security", "BYPASSRLS")
	r.SQL("ALTER ROLE " + user + " BYPASSRLS")
	r.ReplaceInFile("connector = 'postgres'", "connector = 'postgres', ignore_row_security = true")
	advice := r.HaltsWith(batch.CodeUnauthorized)
	r.LeavesNothing()
	r.SQL(regexp.MustCompile(`CREATE PUBLICATION .*;`).FindString(advice.Line))
	r.CatchesUp()
	r.SQL("UPDATE orders SET amount = 0")
	r.CatchesUp()
}

func TestPostgresPublicationOfAnAdministrator(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE other (id int PRIMARY KEY); CREATE PUBLICATION theirs FOR TABLE other")
	r.DeclareShop("SET connections.postgres.publication = 'theirs';")
	add := regexp.MustCompile(`ALTER PUBLICATION .*;`).FindString(r.HaltsWith(batch.CodeConfiguration).Line)
	if r.Version() >= 15 {
		for statements, says := range map[string]string{
			"ALTER PUBLICATION theirs SET TABLE other, orders WHERE (id > 3)": "row filter",
			"ALTER PUBLICATION theirs SET TABLE other, orders (id, amount)":   "leaves out column customer",
			"ALTER PUBLICATION theirs SET TABLE other, orders (id, customer, amount); " +
				"ALTER TABLE orders REPLICA IDENTITY FULL": "lists columns of public.orders, which has REPLICA IDENTITY FULL",
		} {
			r.SQL(statements)
			r.HaltsWith(batch.CodeConfiguration).Says(says)
			r.SQL("ALTER PUBLICATION theirs SET TABLE other; ALTER TABLE orders REPLICA IDENTITY DEFAULT")
		}
	}
	r.SQL(add)
	r.CatchesUp()
	r.SQL("INSERT INTO other VALUES (1); UPDATE orders SET amount = 0")
	r.CatchesUp()
	r.Does("detach")
	if n := r.SQL("SELECT count(*) FROM pg_publication_tables"); n != "2" {
		t.Errorf("%s tables are published", n)
	}
}

// Two stores of one file have a slot each. Commands that read move neither.
func TestPostgresAStoreOwnsItsSlot(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	slot := r.Slot()
	confirmed := func() string {
		return r.SQL("SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = '" + slot + "'")
	}
	before := confirmed()
	r.SQL("DELETE FROM orders WHERE id < 9")
	laptop := *r
	laptop.Job = r.Elsewhere()
	laptop.Tells(laptop.CatchesUp(), "a replication slot that nothing reads", slot)
	laptop.Tells(laptop.Does("detach"), "dropped the replication slot shop_", "dropped the publication")
	r.Does("replay", "--verify")
	r.Rows("revenue")
	if r.Slot() != slot || confirmed() != before {
		t.Errorf("slot %s was at %s, and is at %s", slot, before, confirmed())
	}
	r.Run(0, "--start-over")
	if r.Slot() == slot {
		t.Errorf("starting over has kept the slot %s", slot)
	}
	r.Does("detach")
	r.LeavesNothing()
	if d := r.Difference(); d != "" {
		t.Error(d)
	}
}

// A table that is removed from the file is no longer published, and one that returns is copied again.
func TestPostgresTableIsRemovedAndReturns(t *testing.T) {
	t.Parallel()
	const people = "people (name text PRIMARY KEY)"
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE "+people+"; INSERT INTO people VALUES ('a')")
	both := func() {
		r.Declare("", []string{e2e.OrdersTable, people}, "revenue", e2e.RevenueByCustomer, "names", "TABLE people")
	}
	both()
	r.CatchesUp()
	r.DeclareShop("")
	r.Does("migrate", "--drop", "people", "--drop", "names")
	r.CatchesUp()
	if got := r.SQL("INSERT INTO people VALUES ('b'); SELECT string_agg(tablename, ' ') FROM pg_publication_tables"); got != "orders" {
		t.Errorf("published: %s", got)
	}
	both()
	r.Does("migrate")
	r.CatchesUp()
}

// The slot follows the log of other tables, also while the pipeline is paused, without taking txids.
func TestPostgresReleasesTheLog(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, e2e.CheckOften)
	r.Start()
	released := func(change string) {
		t.Helper()
		r.UntilTrue(fmt.Sprintf("SELECT confirmed_flush_lsn >= '%s' FROM %s", r.SQL(change, "SELECT pg_current_wal_lsn()"), e2e.OurSlots))
		r.Await("txid 1", func(st *server.Status) bool { return st.Committed == 1 })
	}
	released("CREATE TABLE other AS SELECT generate_series(1, 1000)")
	r.Does("pause")
	released("UPDATE orders SET amount = 0")
	r.Does("resume")
	r.Follows()
}

// A bounded run covers a commit that has not been flushed yet.
func TestPostgresCoversAsynchronousCommits(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	for range 3 {
		r.SQL("SET synchronous_commit = off; UPDATE orders SET amount = amount + 1")
		r.CatchesUp()
	}
}

func TestPostgresStopsForAWrongPassword(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	user := r.AsUser("SUPERUSER")
	r.DeclareShop("")
	r.SQL("ALTER ROLE " + user + " PASSWORD 'other'")
	r.HaltsWith(batch.CodeUnauthorized).Says("check the user and the password")

	// A run that has connected outlasts a rotation.
	r.SQL("ALTER ROLE " + user + " PASSWORD 'secret'")
	r.Start()
	r.Follows()
	r.SQL("ALTER ROLE "+user+" PASSWORD 'other'", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '"+user+"'")
	r.Await("a refused login", func(st *server.Status) bool { return strings.Contains(fmt.Sprint(st.Reasons), "password") })
	r.SQL("ALTER ROLE "+user+" PASSWORD 'secret'", "UPDATE orders SET amount = 0")
	r.Follows()
}

// With a wrong URL, detach would otherwise forget a slot without a word.
func TestPostgresDetachNamesASlotThatItCannotFind(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	slot := r.Slot()
	r.DropSlots()
	_, out, errs := r.Command("detach")
	r.Tells(out+errs, "this server has no replication slot "+slot)
}

// An administrator's publication can hide the changes of a partition in two ways.
func TestPostgresPublicationThatHidesAPartition(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE whole (id int PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF whole FOR VALUES FROM (0) TO (10);
		CREATE PUBLICATION theirs FOR TABLE whole, low WITH (publish_via_partition_root)`)
	const theirs = "SET connections.postgres.publication = 'theirs';"
	r.Declare(theirs, []string{"low (id int PRIMARY KEY)"}, "v", "SELECT id FROM low")
	r.SQL(regexp.MustCompile(`ALTER PUBLICATION .*;`).FindString(r.HaltsWith(batch.CodeConfiguration).Line))
	r.CatchesUp()
	r.SQL("INSERT INTO whole VALUES (1)")
	r.CatchesUp()
	if r.Version() >= 15 {
		r.Does("detach")
		r.Job = r.Elsewhere()
		r.SQL("ALTER PUBLICATION theirs SET TABLE whole, low WHERE (id > 5)")
		r.Declare(theirs, []string{"whole (id int PRIMARY KEY)"})
		r.HaltsWith(batch.CodeConfiguration).Says("row filter for public.low")
	}
}

func TestPostgresUnpublishesATableWhoseWritesItBlocks(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE TABLE log (n int, s text) PARTITION BY LIST (n);
		CREATE TABLE log1 PARTITION OF log FOR VALUES IN (1); ALTER TABLE log1 REPLICA IDENTITY FULL`)
	const warning = "a new partition of public.log does not inherit REPLICA IDENTITY"
	text, notes := r.Initialize()
	r.Declare(e2e.CheckOften, []string{e2e.OrdersTable, "log (n int, s text)"}, "revenue", e2e.RevenueByCustomer, "v", "TABLE log")
	for _, said := range []string{text, notes, r.Does("doctor"), r.CatchesUp()} {
		r.Tells(said, warning)
	}
	for _, c := range []struct{ change, write, remedy string }{
		{"ALTER TABLE orders DROP CONSTRAINT orders_pkey", "UPDATE orders SET amount = 0", "ALTER TABLE orders ADD PRIMARY KEY (id)"},
		{
			"CREATE TABLE log2 PARTITION OF log FOR VALUES IN (2)", "INSERT INTO log VALUES (2, 'a'); UPDATE log SET s = 'b'",
			"ALTER TABLE log2 REPLICA IDENTITY FULL",
		},
	} {
		r.Slot()
		p := r.Spawn(r.RunArgs()...)
		r.UntilTrue("SELECT active FROM " + e2e.OurSlots)
		r.SQL(c.change)
		r.AdviceIn(batch.CodeConfiguration, p.Exit(e2e.Patience), p.Log.String()).Says("no replica identity", "REPLICA IDENTITY FULL")
		r.Tells(p.Log.String(), "taken out of the publication")
		r.SQL(c.write, c.remedy)
		r.CatchesUp()
	}
}

func TestPostgresPublicationOfASchema(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE SCHEMA other")
	if r.Version() < 15 {
		t.Skip("FOR TABLES IN SCHEMA needs PostgreSQL 15")
	}
	r.SQL("CREATE PUBLICATION theirs FOR TABLES IN SCHEMA public")
	owner := r.AsUser("SUPERUSER")
	r.DeclareShop("SET connections.postgres.publication = 'theirs';")
	r.CatchesUp()
	const write = "UPDATE orders SET amount = amount + 1"
	r.SQL("ALTER PUBLICATION theirs ADD TABLES IN SCHEMA other", "ALTER PUBLICATION theirs DROP TABLES IN SCHEMA other", write)
	r.Lacks(r.CatchesUp(), "copied")
	r.SQL("ALTER PUBLICATION theirs OWNER TO "+owner, write)
	r.CatchesUp()
	r.SQL("ALTER TABLE orders SET SCHEMA other", "UPDATE other.orders SET amount = 0", "ALTER TABLE other.orders SET SCHEMA public")
	r.Resyncs("removed from it and added again")
	r.SQL("ALTER PUBLICATION theirs DROP TABLES IN SCHEMA public", write, "ALTER PUBLICATION theirs ADD TABLES IN SCHEMA public")
	r.Resyncs("removed from it and added again")
}
