//go:build realsql

package daemon_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file checks that under follow_schema a change leaves no view wrong, and disturbs only those that it concerns.

const followSchema = "SET connections.postgres.follow_schema = true; SET migration.auto = true;"

func TestPostgresAdoptsTypesThatComputeDifferently(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, a bigint, b numeric(12,2), c float8, d numeric(12,4), e char(5), f text)"
	r := newReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t VALUES (1, 7, 7, 0.1, 1.5, 'x', 'true')")
	r.declare(followSchema, []string{table}, "v",
		"SELECT (a / 2)::text AS a, (b / 2)::text AS b, (c * 3)::text AS c, d::text, concat(e, '|') AS e, f = 'true' AS f FROM t")
	r.catchesUp()
	r.sql("ALTER TABLE t ALTER a TYPE numeric(12,0), ALTER b TYPE int, ALTER c TYPE real, ALTER d TYPE numeric(10,2), ALTER e TYPE char(2)")
	r.catchesUp()
	r.sql("ALTER TABLE t ALTER f TYPE boolean USING f::boolean")
	r.haltsWith(batch.CodeSuspended).says("column f", "another meaning")
	r.replace("f text", "f boolean")
	r.catchesUp()
	r.does("replay", "--verify")
}

func TestPostgresColumnLeavesASharedEnum(t *testing.T) {
	t.Parallel()
	const enum = "CREATE TYPE m AS ENUM ('a', 'b');"
	r := newReplicated(t, enum+`CREATE TABLE a (id int PRIMARY KEY, s m); INSERT INTO a VALUES (1, 'a');
		CREATE TABLE b (LIKE a INCLUDING ALL); CREATE TABLE z (LIKE a INCLUDING ALL); INSERT INTO b TABLE a; INSERT INTO z TABLE a`)
	r.declare(followSchema, []string{"a (id int PRIMARY KEY, s m)", "b (id int PRIMARY KEY, s m)", "z (id int PRIMARY KEY, s m)"},
		"of_a", "SELECT s::text, s < 'b'::m AS low FROM a", "of_b", "SELECT s::text, s < 'b' AS low FROM b")
	r.replace("CREATE TABLE", enum+"CREATE TABLE")
	r.catchesUp()
	r.sql(`CREATE TYPE other AS ENUM ('x', 'y'); ALTER TABLE z ALTER s TYPE other USING 'x';
		CREATE TYPE own AS ENUM ('c', 'b'); ALTER TABLE b ALTER s TYPE own USING 'c'`)
	r.tells(r.catchesUp(), "CREATE TYPE other AS ENUM ('x', 'y')")
	r.tells(r.succeeds("query", "--sql", "SELECT s::text || '!' FROM z"), "x!")
	r.sql("ALTER TYPE m RENAME VALUE 'a' TO 'first'; ALTER TYPE own ADD VALUE 'd'", "UPDATE b SET s = 'd'")
	r.catchesUp()
}

func TestPostgresWiderIntegersHoldOnlyTheSink(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.sql("ALTER TABLE tridentd_out ALTER id TYPE int, ALTER n TYPE int")
	f.launch()
	f.heals()
	f.heals("ALTER TABLE orders ALTER id TYPE bigint, ALTER n TYPE bigint")
	f.sql("UPDATE orders SET n = 1e12 WHERE id = 2")
	f.awaitNo(f.difference)
	f.answers("SELECT status FROM tridentd.views WHERE kind = 'sink'", false, "held")

	t.Log("a type is adopted although a stored row does not fit the destination")
	f.sql("ALTER TABLE orders ALTER price TYPE numeric(12,4)")
	f.awaitNo(f.difference)
	f.heals("ALTER TABLE tridentd_out ALTER n TYPE bigint")

	t.Log("the file catches up, and the destination does not")
	f.write(checkSoon)
	f.does("reload")
	f.heals()
	f.sql("INSERT INTO orders (id, who) VALUES (1e12, 'c')")
	f.awaitNo(f.difference)
	f.heals("ALTER TABLE tridentd_out ALTER id TYPE bigint")
}

func TestPostgresLockedTableHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.catchesUp()
	migration := f.session()
	run := func(statements string) {
		t.Helper()
		if _, err := migration.Exec(t.Context(), statements); err != nil {
			t.Fatal(err)
		}
	}
	const isPublished = "EXISTS (SELECT FROM pg_publication_tables WHERE tablename = 'unread')"

	t.Log("it cannot be unpublished")
	f.sql("ALTER TABLE unread DROP CONSTRAINT unread_pkey")
	run("BEGIN; LOCK unread IN SHARE MODE")
	f.launch()
	f.heals()
	run("COMMIT")
	f.untilTrue("SELECT NOT " + isPublished)
	f.kill()

	t.Log("it cannot be published")
	f.sql("ALTER TABLE unread ADD PRIMARY KEY (id); INSERT INTO unread VALUES (1, 77)")
	run("BEGIN; LOCK unread IN SHARE UPDATE EXCLUSIVE MODE")
	f.launch()
	f.heals()
	run("COMMIT")
	f.answers("SELECT n FROM unread", false, "77")
	f.sql("UPDATE unread SET n = 88")
	f.answers("SELECT n FROM unread", false, "88")
}

func TestPostgresPublicationGetsAnotherOwner(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	user := r.asUser("REPLICATION")
	r.sql(fmt.Sprintf("ALTER TABLE orders OWNER TO %[1]s; GRANT CREATE ON DATABASE %[2]s TO %[1]s", user, r.sql("SELECT current_database()")))
	r.declareShop(followSchema)
	r.catchesUp()
	const write = "UPDATE orders SET amount = amount + 1"
	alter := "ALTER PUBLICATION " + r.slot()
	for _, owner := range []string{"CURRENT_USER", user} {
		r.sql(write, alter+" OWNER TO "+owner, write)
		r.copiesNothing()
	}

	t.Log("a new owner does not hide other changes")
	r.sql(alter+" SET (publish = 'insert')", write, alter+" SET (publish = 'insert, update, delete, truncate')", alter+" OWNER TO CURRENT_USER")
	r.catchesUp()

	t.Log("only the new owner can publish a table again")
	r.sql(alter+" DROP TABLE orders", write)
	r.haltsWith(batch.CodeSuspended).says("have an administrator run")
	r.sql(alter + " ADD TABLE orders")
	r.catchesUp()
}

func TestPostgresStandbyNeverReadsWithAnOldType(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two replicas with a journal, and is part of scripts/test --full")
	}
	leader := &following{replicated: newReplicated(t, createShop)}
	journal := fmt.Sprintf("SET ledger.postgres.url = '%s';", leader.server.Database(t))
	leader.declareShop(followSchema + checkSoon + journal)
	leader.launch("--standby")
	leader.awaitNo(leader.difference)
	standby := leader.elsewhere()
	standby.start("--standby", anyPostgresPort)
	standby.awaitRole("standby", 1)
	reader := standby.session()
	const query = "SELECT (amount / 2)::numeric(9,2)::text FROM orders WHERE id = 7"
	standby.awaitAnswer(reader, query, "3.00")
	leader.sql("ALTER TABLE orders ALTER amount TYPE numeric(9,1) USING amount + 0.5")
	leader.until("the standby has the new value", func() bool {
		got := readAfter(t, reader, "off", query)
		if !slices.Contains([]string{"3.00", "3.75"}, got) && !strings.Contains(got, "SQLSTATE 55000") {
			t.Fatalf("the standby answers %s", got)
		}
		return got == "3.75"
	})
}
