//go:build realsql

package pgtables_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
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
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+`; INSERT INTO t VALUES (1, 2, 3.5, 'a', '{"n": 1}', '2024-12-31')`)
	r.Declare("", []string{table}, "v", "SELECT to_jsonb(t)::text AS doc FROM t")
	r.CatchesUp()
}

func TestPostgresChangedGenerationExpression(t *testing.T) {
	t.Parallel()
	const follow = "SET connections.postgres.follow_schema = true;"
	generated := func(expression string) string { return "int GENERATED ALWAYS AS (" + expression + ") STORED" }
	table := func(read, unread string) string {
		return "t (unread " + generated(unread) + ", id int PRIMARY KEY, read " + generated(read) + ")"
	}
	r := e2e.NewReplicated(t, "CREATE TABLE "+table("id * 2", "id")+"; INSERT INTO t (id) VALUES (1)")
	declare := func(settings, read, unread string) {
		r.Declare(settings+e2e.CheckOften, []string{table(read, unread)}, "v", "SELECT id, read FROM t")
	}
	reports := func(text string, args ...string) {
		t.Helper()
		r.Until(args[0]+" reports "+text, func() bool {
			_, out, errs := r.Command(args...)
			return strings.Contains(out+errs, text)
		})
	}
	declare(follow, "id * 2", "id")
	stop := r.Start()
	r.Follows()

	t.Log("a column that no view reads fails only the queries that read it")
	r.SQL("ALTER TABLE t DROP unread, ADD unread "+generated("id + 70"), "INSERT INTO t (id) VALUES (2)")
	reports("cannot be read: it is integer GENERATED ALWAYS AS ((id + 70))", "query", "--sql", "SELECT unread FROM t")
	r.Follows()
	declare(follow, "id * 2", "id + 70")
	r.Does("reload")
	reports("143", "query", "--sql", "SELECT sum(unread) FROM t")

	t.Log("any other suspends its table until the file is edited")
	r.SQL("ALTER TABLE t DROP read, ADD read "+generated("id * 3"), "INSERT INTO t (id) VALUES (3)")
	reports("GENERATED ALWAYS AS ((id * 3))", "status")
	declare(follow, "id * 3", "id + 70")
	r.Does("reload")
	r.SQL("INSERT INTO t (id) VALUES (4)")
	r.Follows()
	stop()

	t.Log("without follow_schema, the run stops")
	declare("", "id * 3", "id + 70")
	r.SQL("ALTER TABLE t DROP read, ADD read " + generated("id * 4"))
	r.Tells(r.Run(2), "the generated column read of public.t differs")
}

// The values differ from the declared expression, so only replicating them gives the database's results.
const (
	ordinaryTotals = "CREATE TABLE t (id int PRIMARY KEY, total int); INSERT INTO t VALUES (1, 7), (2, 9)"
	generatedTotal = "total int GENERATED ALWAYS AS (id * 2) STORED"
)

func declareGeneratedTotal(r *e2e.Replicated, settings string) {
	r.Declare(settings+e2e.CheckOften, []string{"t (id int PRIMARY KEY, " + generatedTotal + ")"}, "v", "SELECT id, total FROM t")
}

func TestPostgresGeneratedColumnThatIsOrdinary(t *testing.T) {
	t.Parallel()
	for _, follows := range []bool{false, true} {
		t.Run(fmt.Sprint("follow_schema=", follows), func(t *testing.T) {
			t.Parallel()
			r := e2e.NewReplicated(t, ordinaryTotals)
			declareGeneratedTotal(r, fmt.Sprintf("SET connections.postgres.follow_schema = %t;", follows))
			r.Examined(0)
			r.CatchesUp()
			r.SQL("UPDATE t SET total = 11 WHERE id = 1")
			r.CopiesNothing()
			r.Does("replay", "--verify")

			t.Log("the database makes it generated, and then ordinary again")
			r.SQL("ALTER TABLE t DROP total, ADD "+generatedTotal, "INSERT INTO t VALUES (3)")
			r.CatchesUp()
			stop := r.Start()
			defer stop()
			r.Follows()
			r.SQL("ALTER TABLE t ALTER total DROP EXPRESSION", "UPDATE t SET total = 13 WHERE id = 2")
			r.Follows()
			r.Await("the source is open again", func(st *server.Status) bool { return len(st.Databases) > 0 })
			r.Tells(r.Does("status"), "without GENERATED")
		})
	}
}

func TestPostgresStandbyReadsAGeneratedColumnThatIsOrdinary(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, ordinaryTotals)
	declareGeneratedTotal(r, r.WithJournal("5s"))
	r.FollowsOn(r.StartReplica())
	standby := r.StartReplica()
	r.SQL("UPDATE t SET total = 11 WHERE id = 1")
	r.FollowsOn(standby)
}

func TestPostgresReloadAddsAGeneratedColumnThatIsOrdinary(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, ordinaryTotals)
	r.Declare(e2e.CheckOften, []string{"t (id int PRIMARY KEY)"}, "v", "SELECT id FROM t")
	stop := r.Start()
	defer stop()
	r.Follows()
	declareGeneratedTotal(r, "")
	r.Does("reload")
	r.Follows()
}
