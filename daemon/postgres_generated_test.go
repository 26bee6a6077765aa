//go:build realsql

package daemon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/server"
)

// PostgreSQL prints each of these differently from how it is written.
func TestPostgresGeneratedColumnsMatchAsWritten(t *testing.T) {
	t.Parallel()
	columns := []string{"id int PRIMARY KEY, n int, price numeric(8,2), s varchar(20), doc jsonb, at timestamp"}
	for i, c := range [][2]string{
		{"numeric(8,1)", "price * n * 1.19"},
		{"numeric", "round(price / 3, 1) + -1"},
		{"bigint", "coalesce(n, 0) + 1"},
		{"int", "n"},
		{"varchar(30)", "lower(trim(s)) || ' ' || coalesce(s, '')"},
		{"text", "CASE n WHEN 1 THEN 'one' WHEN 2 THEN s END"},
		{"bool", "n BETWEEN 1 AND 5 AND s LIKE 'a%'"},
		{"bool", "s IN ('a', 'b')"},
		{"bool", "n NOT IN (1, 2)"},
		{"int", "(doc ->> 'n')::int"},
		{"int", "extract(year FROM at + interval '1 day')"},
		{"float8", "n / 2::float8"},
	} {
		columns = append(columns, fmt.Sprintf("g%d %s GENERATED ALWAYS AS (%s) STORED", i, c[0], c[1]))
	}
	table := "t (" + strings.Join(columns, ", ") + ")"
	r := newReplicated(t, "CREATE TABLE "+table+`; INSERT INTO t VALUES (1, 2, 3.5, 'a', '{"n": 1}', '2024-12-31')`)
	r.declare("", []string{table}, "v", "SELECT to_jsonb(t)::text AS doc FROM t")
	r.catchesUp()
}

func TestPostgresChangedGenerationExpression(t *testing.T) {
	t.Parallel()
	const follow = "SET connections.postgres.follow_schema = true;"
	generated := func(expression string) string { return "int GENERATED ALWAYS AS (" + expression + ") STORED" }
	table := func(read, unread string) string {
		return "t (unread " + generated(unread) + ", id int PRIMARY KEY, read " + generated(read) + ")"
	}
	r := newReplicated(t, "CREATE TABLE "+table("id * 2", "id")+"; INSERT INTO t (id) VALUES (1)")
	declare := func(settings, read, unread string) {
		r.declare(settings+checkOften, []string{table(read, unread)}, "v", "SELECT id, read FROM t")
	}
	reports := func(text string, args ...string) {
		t.Helper()
		r.until(args[0]+" reports "+text, func() bool {
			_, out, errs := r.command(args...)
			return strings.Contains(out+errs, text)
		})
	}
	declare(follow, "id * 2", "id")
	stop := r.start()
	r.follows()

	t.Log("a column that no view reads fails only the queries that read it")
	r.sql("ALTER TABLE t DROP unread, ADD unread "+generated("id + 70"), "INSERT INTO t (id) VALUES (2)")
	reports("cannot be read: it is integer GENERATED ALWAYS AS ((id + 70))", "query", "--sql", "SELECT unread FROM t")
	r.follows()
	declare(follow, "id * 2", "id + 70")
	r.does("reload")
	reports("143", "query", "--sql", "SELECT sum(unread) FROM t")

	t.Log("any other suspends its table until the file is edited")
	r.sql("ALTER TABLE t DROP read, ADD read "+generated("id * 3"), "INSERT INTO t (id) VALUES (3)")
	reports("GENERATED ALWAYS AS ((id * 3))", "status")
	declare(follow, "id * 3", "id + 70")
	r.does("reload")
	r.sql("INSERT INTO t (id) VALUES (4)")
	r.follows()
	stop()

	t.Log("without follow_schema, the run stops")
	declare("", "id * 3", "id + 70")
	r.sql("ALTER TABLE t DROP read, ADD read " + generated("id * 4"))
	r.tells(r.run(2), "the generated column read of public.t differs")
}

// The values differ from the declared expression, so only replicating them gives the database's results.
const (
	ordinaryTotals = "CREATE TABLE t (id int PRIMARY KEY, total int); INSERT INTO t VALUES (1, 7), (2, 9)"
	generatedTotal = "total int GENERATED ALWAYS AS (id * 2) STORED"
)

func (r *replicated) declareGeneratedTotal(settings string) {
	r.declare(settings+checkOften, []string{"t (id int PRIMARY KEY, " + generatedTotal + ")"}, "v", "SELECT id, total FROM t")
}

func TestPostgresGeneratedColumnThatIsOrdinary(t *testing.T) {
	t.Parallel()
	for _, follows := range []bool{false, true} {
		t.Run(fmt.Sprint("follow_schema=", follows), func(t *testing.T) {
			t.Parallel()
			r := newReplicated(t, ordinaryTotals)
			r.declareGeneratedTotal(fmt.Sprintf("SET connections.postgres.follow_schema = %t;", follows))
			r.examined(0)
			r.catchesUp()
			r.sql("UPDATE t SET total = 11 WHERE id = 1")
			r.copiesNothing()
			r.does("replay", "--verify")

			t.Log("the database makes it generated, and then ordinary again")
			r.sql("ALTER TABLE t DROP total, ADD "+generatedTotal, "INSERT INTO t VALUES (3)")
			r.catchesUp()
			stop := r.start()
			defer stop()
			r.follows()
			r.sql("ALTER TABLE t ALTER total DROP EXPRESSION", "UPDATE t SET total = 13 WHERE id = 2")
			r.follows()
			r.await("the source is open again", func(st *server.Status) bool { return len(st.Databases) > 0 })
			r.tells(r.does("status"), "without GENERATED")
		})
	}
}

func TestPostgresStandbyReadsAGeneratedColumnThatIsOrdinary(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, ordinaryTotals)
	r.declareGeneratedTotal(r.withJournal("5s"))
	r.followsOn(r.startReplica())
	standby := r.startReplica()
	r.sql("UPDATE t SET total = 11 WHERE id = 1")
	r.followsOn(standby)
}

func TestPostgresReloadAddsAGeneratedColumnThatIsOrdinary(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, ordinaryTotals)
	r.declare(checkOften, []string{"t (id int PRIMARY KEY)"}, "v", "SELECT id FROM t")
	stop := r.start()
	defer stop()
	r.follows()
	r.declareGeneratedTotal("")
	r.does("reload")
	r.follows()
}
