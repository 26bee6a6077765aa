//go:build realsql

package pgviews_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file checks that under follow_schema a change leaves no view wrong, and disturbs only those that it concerns.

const followSchema = "SET connections.postgres.follow_schema = true; SET migration.auto = true;"

func TestPostgresAdoptsTypesThatComputeDifferently(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, a bigint, b numeric(12,2), c float8, d numeric(12,4), e char(5), f text)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t VALUES (1, 7, 7, 0.1, 1.5, 'x', 'true')")
	r.Declare(followSchema, []string{table}, "v",
		"SELECT (a / 2)::text AS a, (b / 2)::text AS b, (c * 3)::text AS c, d::text, concat(e, '|') AS e, f = 'true' AS f FROM t")
	r.CatchesUp()
	r.SQL("ALTER TABLE t ALTER a TYPE numeric(12,0), ALTER b TYPE int, ALTER c TYPE real, ALTER d TYPE numeric(10,2), ALTER e TYPE char(2)")
	r.CatchesUp()
	r.SQL("ALTER TABLE t ALTER f TYPE boolean USING f::boolean")
	r.HaltsWith(batch.CodeSuspended).Says("column f", "another meaning")
	r.Replace("f text", "f boolean")
	r.CatchesUp()
	r.Does("replay", "--verify")
}

func TestPostgresColumnLeavesASharedEnum(t *testing.T) {
	t.Parallel()
	const enum = "CREATE TYPE m AS ENUM ('a', 'b');"
	r := e2e.NewReplicated(t, enum+`CREATE TABLE a (id int PRIMARY KEY, s m); INSERT INTO a VALUES (1, 'a');
		CREATE TABLE b (LIKE a INCLUDING ALL); CREATE TABLE z (LIKE a INCLUDING ALL); INSERT INTO b TABLE a; INSERT INTO z TABLE a`)
	r.Declare(followSchema, []string{"a (id int PRIMARY KEY, s m)", "b (id int PRIMARY KEY, s m)", "z (id int PRIMARY KEY, s m)"},
		"of_a", "SELECT s::text, s < 'b'::m AS low FROM a", "of_b", "SELECT s::text, s < 'b' AS low FROM b")
	r.Replace("CREATE TABLE", enum+"CREATE TABLE")
	r.CatchesUp()
	r.SQL(`CREATE TYPE other AS ENUM ('x', 'y'); ALTER TABLE z ALTER s TYPE other USING 'x';
		CREATE TYPE own AS ENUM ('c', 'b'); ALTER TABLE b ALTER s TYPE own USING 'c'`)
	r.Tells(r.CatchesUp(), "CREATE TYPE other AS ENUM ('x', 'y')")
	r.Tells(r.Succeeds("query", "--sql", "SELECT s::text || '!' FROM z"), "x!")
	r.SQL("ALTER TYPE m RENAME VALUE 'a' TO 'first'; ALTER TYPE own ADD VALUE 'd'", "UPDATE b SET s = 'd'")
	r.CatchesUp()
}

func TestPostgresWiderIntegersHoldOnlyTheSink(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.SQL("ALTER TABLE tridentd_out ALTER id TYPE int, ALTER n TYPE int")
	f.launch()
	f.heals()
	f.heals("ALTER TABLE orders ALTER id TYPE bigint, ALTER n TYPE bigint")
	f.SQL("UPDATE orders SET n = 1e12 WHERE id = 2")
	f.awaitNo(f.Difference)
	f.answers("SELECT status FROM tridentd.views WHERE kind = 'sink'", false, "held")

	t.Log("a type is adopted although a stored row does not fit the destination")
	f.SQL("ALTER TABLE orders ALTER price TYPE numeric(12,4)")
	f.awaitNo(f.Difference)
	f.heals("ALTER TABLE tridentd_out ALTER n TYPE bigint")

	t.Log("the file catches up, and the destination does not")
	f.write(checkSoon)
	f.Does("reload")
	f.heals()
	f.SQL("INSERT INTO orders (id, who) VALUES (1e12, 'c')")
	f.awaitNo(f.Difference)
	f.heals("ALTER TABLE tridentd_out ALTER id TYPE bigint")
}

func TestPostgresLockedTableHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	f := &following{Replicated: e2e.OwnReplicated(t, createApp)}
	f.write(checkSoon)
	f.CatchesUp()
	migration := f.Session()
	run := func(statements string) {
		t.Helper()
		if _, err := migration.Exec(t.Context(), statements); err != nil {
			t.Fatal(err)
		}
	}
	const isPublished = "EXISTS (SELECT FROM pg_publication_tables WHERE tablename = 'unread')"

	t.Log("it cannot be unpublished")
	f.SQL("ALTER TABLE unread DROP CONSTRAINT unread_pkey")
	run("BEGIN; LOCK unread IN SHARE MODE")
	f.launch()
	f.heals()
	run("COMMIT")
	f.UntilTrue("SELECT NOT " + isPublished)
	f.kill()

	t.Log("it cannot be published")
	f.SQL("ALTER TABLE unread ADD PRIMARY KEY (id); INSERT INTO unread VALUES (1, 77)")
	run("BEGIN; LOCK unread IN SHARE UPDATE EXCLUSIVE MODE")
	f.launch()
	f.heals()
	run("COMMIT")
	f.answers("SELECT n FROM unread", false, "77")
	f.SQL("UPDATE unread SET n = 88")
	f.answers("SELECT n FROM unread", false, "88")
}

func TestPostgresPublicationGetsAnotherOwner(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	user := r.AsUser("REPLICATION")
	r.SQL(fmt.Sprintf("ALTER TABLE orders OWNER TO %[1]s; GRANT CREATE ON DATABASE %[2]s TO %[1]s", user, r.SQL("SELECT current_database()")))
	r.DeclareShop(followSchema)
	r.CatchesUp()
	const write = "UPDATE orders SET amount = amount + 1"
	alter := "ALTER PUBLICATION " + r.Slot()
	for _, owner := range []string{"CURRENT_USER", user} {
		r.SQL(write, alter+" OWNER TO "+owner, write)
		r.CopiesNothing()
	}

	t.Log("a new owner does not hide other changes")
	r.SQL(alter+" SET (publish = 'insert')", write, alter+" SET (publish = 'insert, update, delete, truncate')", alter+" OWNER TO CURRENT_USER")
	r.CatchesUp()

	t.Log("only the new owner can publish a table again")
	r.SQL(alter+" DROP TABLE orders", write)
	r.HaltsWith(batch.CodeSuspended).Says("have an administrator run")
	r.SQL(alter + " ADD TABLE orders")
	r.CatchesUp()
}

func TestPostgresStandbyNeverReadsWithAnOldType(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two replicas with a journal, and is part of scripts/test --full")
	}
	leader := &following{Replicated: e2e.NewReplicated(t, e2e.CreateShop)}
	journal := fmt.Sprintf("SET ledger.postgres.url = '%s';", leader.Server.Database(t))
	leader.DeclareShop(followSchema + checkSoon + journal)
	leader.launch("--standby")
	leader.awaitNo(leader.Difference)
	standby := leader.Elsewhere()
	standby.Start("--standby", e2e.AnyPostgresPort)
	standby.AwaitRole("standby", 1)
	reader := standby.Session()
	const query = "SELECT (amount / 2)::numeric(9,2)::text FROM orders WHERE id = 7"
	standby.AwaitAnswer(reader, query, "3.00")
	leader.SQL("ALTER TABLE orders ALTER amount TYPE numeric(9,1) USING amount + 0.5")
	leader.Until("the standby has the new value", func() bool {
		got := e2e.ReadAfter(t, reader, "off", query)
		if !slices.Contains([]string{"3.00", "3.75"}, got) && !strings.Contains(got, "SQLSTATE 55000") {
			t.Fatalf("the standby answers %s", got)
		}
		return got == "3.75"
	})
}
