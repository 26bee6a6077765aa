//go:build realsql

package daemon_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

// This file checks that the source does no harm to its database, and refuses the tables that it could not read
// correctly.

func (r *replicated) version() int {
	r.t.Helper()
	n, err := strconv.Atoi(r.sql("SHOW server_version_num"))
	if err != nil {
		r.t.Fatal(err)
	}
	return n / 10000
}

// leavesNothing checks that the database has no slot and no publication.
func (r *replicated) leavesNothing() {
	r.t.Helper()
	if n := r.sql("SELECT (SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM " + ourSlots + ")"); n != "0" {
		r.t.Errorf("the database has %s slots and publications", n)
	}
}

// One run names all faults, and publishes nothing.
func TestPostgresRefusesTables(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, "")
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
	version := r.version()
	for _, c := range cases {
		r.sql(c.create)
		tables = append(tables, c.declared)
		if version >= c.since {
			texts = append(texts, c.says)
		}
	}
	r.declare("", tables)
	r.tells(r.run(2), append(texts, fmt.Sprintf("%d things must be changed", len(texts)))...)
	r.leavesNothing()
}

// With a deferrable key, a swap arrives as two updates that collide. A table without a key adds them up.
func TestPostgresDeferrableKeyAsATableWithoutOne(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, `CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, s text); INSERT INTO t VALUES (1, 'a'), (2, 'b')`)
	r.declare("", []string{"t (id int, s text)"}, "v", "TABLE t")
	advice := r.haltsWith(batch.CodeConfiguration)
	r.sql(regexp.MustCompile(`ALTER TABLE \S+ REPLICA IDENTITY FULL`).FindString(advice.line))
	r.catchesUp()
	r.sql("UPDATE t SET id = 3 - id")
	r.catchesUp()
}

// An inheritance child has no replica identity of its own, so it must not be published with its parent.
func TestPostgresLeavesInheritanceChildrenAlone(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+"; CREATE TABLE old () INHERITS (orders); INSERT INTO old VALUES (1, 'old', 1)")
	r.declareShop("")
	r.views["revenue"] = strings.Replace(revenueByCustomer, "FROM orders", "FROM ONLY orders", 1)
	r.tells(r.catchesUp(), "inheritance children")
	r.sql("UPDATE orders SET amount = 2")
	r.catchesUp()
}

// A user without the rights gets the statements for an administrator, and they work.
func TestPostgresWithFewRights(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	user := r.asUser("")
	r.declareShop("")
	r.haltsWith(batch.CodeUnauthorized).says("REPLICATION")
	r.sql("ALTER ROLE " + user + " REPLICATION")
	r.haltsWith(batch.CodeUnauthorized).says("SELECT on public.orders")
	r.sql("GRANT SELECT ON orders TO " + user + "; ALTER TABLE orders ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON orders USING (id < 3)")
	r.haltsWith(batch.CodeUnauthorized).says("row-level security", "BYPASSRLS")
	r.sql("ALTER ROLE " + user + " BYPASSRLS")
	advice := r.haltsWith(batch.CodeUnauthorized)
	r.leavesNothing()
	r.sql(regexp.MustCompile(`CREATE PUBLICATION .*;`).FindString(advice.line))
	r.catchesUp()
	r.sql("UPDATE orders SET amount = 0")
	r.catchesUp()
}

func TestPostgresPublicationOfAnAdministrator(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+"; CREATE TABLE other (id int PRIMARY KEY); CREATE PUBLICATION theirs FOR TABLE other")
	r.declareShop("SET connections.postgres.publication = 'theirs';")
	add := regexp.MustCompile(`ALTER PUBLICATION .*;`).FindString(r.haltsWith(batch.CodeConfiguration).line)
	if r.version() >= 15 {
		for statements, says := range map[string]string{
			"ALTER PUBLICATION theirs SET TABLE other, orders WHERE (id > 3)": "row filter",
			"ALTER PUBLICATION theirs SET TABLE other, orders (id, amount)":   "leaves out column customer",
			"ALTER PUBLICATION theirs SET TABLE other, orders (id, customer, amount); " +
				"ALTER TABLE orders REPLICA IDENTITY FULL": "lists columns of public.orders, which has REPLICA IDENTITY FULL",
		} {
			r.sql(statements)
			r.haltsWith(batch.CodeConfiguration).says(says)
			r.sql("ALTER PUBLICATION theirs SET TABLE other; ALTER TABLE orders REPLICA IDENTITY DEFAULT")
		}
	}
	r.sql(add)
	r.catchesUp()
	r.sql("INSERT INTO other VALUES (1); UPDATE orders SET amount = 0")
	r.catchesUp()
	r.does("detach")
	if n := r.sql("SELECT count(*) FROM pg_publication_tables"); n != "2" {
		t.Errorf("%s tables are published", n)
	}
}

// Two stores of one file have a slot each. Commands that read move neither.
func TestPostgresAStoreOwnsItsSlot(t *testing.T) {
	t.Parallel()
	r := loadedShop(t, "")
	slot := r.slot()
	confirmed := func() string {
		return r.sql("SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = '" + slot + "'")
	}
	before := confirmed()
	r.sql("DELETE FROM orders WHERE id < 9")
	laptop := *r
	laptop.job = r.elsewhere()
	laptop.tells(laptop.catchesUp(), "a replication slot that nothing reads", slot)
	laptop.tells(laptop.does("detach"), "dropped the replication slot shop_", "dropped the publication")
	r.does("replay", "--verify")
	r.rows("revenue")
	if r.slot() != slot || confirmed() != before {
		t.Errorf("slot %s was at %s, and is at %s", slot, before, confirmed())
	}
	r.run(0, "--start-over")
	if r.slot() == slot {
		t.Errorf("starting over has kept the slot %s", slot)
	}
	r.does("detach")
	r.leavesNothing()
	if d := r.difference(); d != "" {
		t.Error(d)
	}
}

// A table that is removed from the file is no longer published, and one that returns is copied again.
func TestPostgresTableIsRemovedAndReturns(t *testing.T) {
	t.Parallel()
	const people = "people (name text PRIMARY KEY)"
	r := newReplicated(t, createShop+"; CREATE TABLE "+people+"; INSERT INTO people VALUES ('a')")
	both := func() {
		r.declare("", []string{ordersTable, people}, "revenue", revenueByCustomer, "names", "TABLE people")
	}
	both()
	r.catchesUp()
	r.declareShop("")
	r.does("migrate", "--drop", "people", "--drop", "names")
	r.catchesUp()
	if got := r.sql("INSERT INTO people VALUES ('b'); SELECT string_agg(tablename, ' ') FROM pg_publication_tables"); got != "orders" {
		t.Errorf("published: %s", got)
	}
	both()
	r.does("migrate")
	r.catchesUp()
}

// The slot follows the log of other tables, also while the pipeline is paused, without taking txids.
func TestPostgresReleasesTheLog(t *testing.T) {
	t.Parallel()
	r := loadedShop(t, checkOften)
	r.start()
	released := func(change string) {
		t.Helper()
		r.untilTrue(fmt.Sprintf("SELECT confirmed_flush_lsn >= '%s' FROM %s", r.sql(change, "SELECT pg_current_wal_lsn()"), ourSlots))
		r.await("txid 1", func(st *server.Status) bool { return st.Committed == 1 })
	}
	released("CREATE TABLE other AS SELECT generate_series(1, 1000)")
	r.does("pause")
	released("UPDATE orders SET amount = 0")
	r.does("resume")
	r.follows()
}

// A bounded run covers a commit that has not been flushed yet.
func TestPostgresCoversAsynchronousCommits(t *testing.T) {
	t.Parallel()
	r := loadedShop(t, "")
	for range 3 {
		r.sql("SET synchronous_commit = off; UPDATE orders SET amount = amount + 1")
		r.catchesUp()
	}
}

func TestPostgresStopsForAWrongPassword(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	user := r.asUser("SUPERUSER")
	r.declareShop("")
	r.sql("ALTER ROLE " + user + " PASSWORD 'other'")
	r.haltsWith(batch.CodeUnauthorized).says("check the user and the password")

	// A run that has connected outlasts a rotation.
	r.sql("ALTER ROLE " + user + " PASSWORD 'secret'")
	r.start()
	r.follows()
	r.sql("ALTER ROLE "+user+" PASSWORD 'other'", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '"+user+"'")
	r.await("a refused login", func(st *server.Status) bool { return strings.Contains(fmt.Sprint(st.Reasons), "password") })
	r.sql("ALTER ROLE "+user+" PASSWORD 'secret'", "UPDATE orders SET amount = 0")
	r.follows()
}

// With a wrong URL, detach would otherwise forget a slot without a word.
func TestPostgresDetachNamesASlotThatItCannotFind(t *testing.T) {
	t.Parallel()
	r := loadedShop(t, "")
	slot := r.slot()
	r.dropSlots()
	_, out, errs := r.command("detach")
	r.tells(out+errs, "this server has no replication slot "+slot)
}

// An administrator's publication can hide the changes of a partition in two ways.
func TestPostgresPublicationThatHidesAPartition(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, `CREATE TABLE whole (id int PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF whole FOR VALUES FROM (0) TO (10);
		CREATE PUBLICATION theirs FOR TABLE whole, low WITH (publish_via_partition_root)`)
	const theirs = "SET connections.postgres.publication = 'theirs';"
	r.declare(theirs, []string{"low (id int PRIMARY KEY)"}, "v", "SELECT id FROM low")
	r.sql(regexp.MustCompile(`ALTER PUBLICATION .*;`).FindString(r.haltsWith(batch.CodeConfiguration).line))
	r.catchesUp()
	r.sql("INSERT INTO whole VALUES (1)")
	r.catchesUp()
	if r.version() >= 15 {
		r.does("detach")
		r.job = r.elsewhere()
		r.sql("ALTER PUBLICATION theirs SET TABLE whole, low WHERE (id > 5)")
		r.declare(theirs, []string{"whole (id int PRIMARY KEY)"})
		r.haltsWith(batch.CodeConfiguration).says("row filter for public.low")
	}
}

func TestPostgresUnpublishesATableWhoseWritesItBlocks(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+`; CREATE TABLE log (n int, s text) PARTITION BY LIST (n);
		CREATE TABLE log1 PARTITION OF log FOR VALUES IN (1); ALTER TABLE log1 REPLICA IDENTITY FULL`)
	const warning = "a new partition of public.log does not inherit REPLICA IDENTITY"
	text, notes := r.initialize()
	r.declare(checkOften, []string{ordersTable, "log (n int, s text)"}, "revenue", revenueByCustomer, "v", "TABLE log")
	for _, said := range []string{text, notes, r.does("doctor"), r.catchesUp()} {
		r.tells(said, warning)
	}
	for _, c := range []struct{ change, write, remedy string }{
		{"ALTER TABLE orders DROP CONSTRAINT orders_pkey", "UPDATE orders SET amount = 0", "ALTER TABLE orders ADD PRIMARY KEY (id)"},
		{
			"CREATE TABLE log2 PARTITION OF log FOR VALUES IN (2)", "INSERT INTO log VALUES (2, 'a'); UPDATE log SET s = 'b'",
			"ALTER TABLE log2 REPLICA IDENTITY FULL",
		},
	} {
		r.slot()
		p := r.spawn(r.runArgs()...)
		r.untilTrue("SELECT active FROM " + ourSlots)
		r.sql(c.change)
		r.adviceIn(batch.CodeConfiguration, p.exit(patience), p.errs.String()).says("no replica identity", "REPLICA IDENTITY FULL")
		r.tells(p.errs.String(), "taken out of the publication")
		r.sql(c.write, c.remedy)
		r.catchesUp()
	}
}

func TestPostgresPublicationOfASchema(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+"; CREATE SCHEMA other")
	if r.version() < 15 {
		t.Skip("FOR TABLES IN SCHEMA needs PostgreSQL 15")
	}
	r.sql("CREATE PUBLICATION theirs FOR TABLES IN SCHEMA public")
	owner := r.asUser("SUPERUSER")
	r.declareShop("SET connections.postgres.publication = 'theirs';")
	r.catchesUp()
	const write = "UPDATE orders SET amount = amount + 1"
	r.sql("ALTER PUBLICATION theirs ADD TABLES IN SCHEMA other", "ALTER PUBLICATION theirs DROP TABLES IN SCHEMA other", write)
	r.lacks(r.catchesUp(), "copied")
	r.sql("ALTER PUBLICATION theirs OWNER TO "+owner, write)
	r.catchesUp()
	r.sql("ALTER TABLE orders SET SCHEMA other", "UPDATE other.orders SET amount = 0", "ALTER TABLE other.orders SET SCHEMA public")
	r.resyncs("removed from it and added again")
	r.sql("ALTER PUBLICATION theirs DROP TABLES IN SCHEMA public", write, "ALTER PUBLICATION theirs ADD TABLES IN SCHEMA public")
	r.resyncs("removed from it and added again")
}
