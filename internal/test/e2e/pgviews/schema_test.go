//go:build realsql

package pgviews_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file checks follow_schema, with the file that init writes.

const (
	createApp = `CREATE TYPE mood AS ENUM ('sad', 'glad');
		CREATE TABLE orders (id int PRIMARY KEY, who varchar(3) NOT NULL, m mood, n int, price numeric(5,2), note int, memo text);
		INSERT INTO orders SELECT i, 'c' || i % 2, 'sad', i, i, i, 'x' FROM generate_series(1, 4) i;
		CREATE TABLE ticks (id serial PRIMARY KEY); CREATE TABLE unread (id int PRIMARY KEY, n int);
		CREATE TABLE tridentd_out (id bigint PRIMARY KEY, who text, m text, n bigint, price text)`
	orderRows = "SELECT id, who, m::text, n + n AS n, price::text FROM orders"
)

// following is a pipeline with a view and a sink of orders, and a view of ticks.
type following struct {
	*e2e.Replicated
	process *e2e.Process
}

func newFollowing(t *testing.T, settings string) *following {
	t.Helper()
	f := &following{Replicated: e2e.NewReplicated(t, createApp)}
	f.write(settings)
	return f
}

func (f *following) write(settings string) {
	f.T.Helper()
	text, _ := f.Initialize()
	text, _, _ = strings.Cut(strings.Replace(text, "${DATABASE_URL}", f.PipelineURL, 1), "CREATE MATERIALIZED VIEW")
	f.Put("shop.sql", text+settings+"CREATE TABLE tridentd_out WITH (connector = 'postgres', table = 'tridentd_out') AS "+orderRows+";")
	f.AddView("listed", orderRows)
	f.AddView("moods", "SELECT count(*) FILTER (WHERE m < 'glad') AS low, count(who) AS named FROM orders")
	f.AddView("ticked", "SELECT count(*) AS n FROM ticks")
}

func (f *following) launch(flags ...string) { f.process = f.Spawn(f.RunArgs(flags...)...) }

func (f *following) kill() {
	f.process.Signal(os.Kill)
	f.process.Exit(e2e.Patience)
}

// awaitNo waits until a function describes no problem. The process must live meanwhile.
func (f *following) awaitNo(problem func() string) {
	f.T.Helper()
	deadline := time.After(e2e.Patience)
	for text := problem(); text != ""; text = problem() {
		select {
		case <-f.process.Done:
			f.T.Fatalf("the process has ended:\n%s", f.process.Log.String())
		case <-deadline:
			f.T.Fatalf("%s\n%s", text, f.process.Log.String())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func (f *following) sinkDifference() string {
	if got, want := f.Answer("TABLE tridentd_out"), f.Answer(f.Views["listed"]); !slices.Equal(got, want) {
		return fmt.Sprintf("sink:\n got %v\nwant %v", got, want)
	}
	return ""
}

// heals runs some transactions, and waits until the views and the sink are right.
func (f *following) heals(transactions ...string) {
	f.T.Helper()
	f.T.Log(transactions)
	f.SQL(transactions...)
	f.SQL("INSERT INTO ticks DEFAULT VALUES; UPDATE orders SET n = n + 1 WHERE id = 1")
	f.awaitNo(f.sinkDifference)
	f.awaitNo(f.Difference)
}

// answers waits until an ad hoc query has an exit code, and a text in its rows or its error.
func (f *following) answers(query string, fails bool, text string) {
	f.T.Helper()
	f.awaitNo(func() string {
		if code, out, errs := f.Command("query", "--sql", query); (code != 0) != fails || !strings.Contains(out+errs, text) {
			return fmt.Sprintf("%s: want %q, got exit %d: %s%s", query, text, code, out, errs)
		}
		return ""
	})
}

// suspends checks that a change makes the views of orders fail, while another view advances.
func (f *following) suspends(change, cause string) {
	f.T.Helper()
	f.T.Log(change)
	f.SQL(change)
	f.answers("TABLE listed", true, cause)
	f.SQL("INSERT INTO ticks DEFAULT VALUES")
	f.answers("SELECT '<' || n || '>' FROM ticked", false, f.SQL("SELECT '<' || count(*) || '>' FROM ticks"))
}

const checkSoon = "SET connections.postgres.check_every = '200ms';"

func TestPostgresUnreadThingsMayChange(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.launch()
	f.heals()
	f.heals("DROP TABLE unread", "ALTER TABLE orders DROP memo", "ALTER TABLE orders ALTER note TYPE int USING note * 100")
	f.answers("TABLE unread", true, "no table public.unread")
	f.answers("TABLE orders", true, "column memo")
	f.answers("SELECT sum(note) FROM orders", true, "column note")
	f.answers("SELECT max(who) FROM orders", false, "c1")
	f.FailsWith(batch.CodeColumnMissing, "query", "orders")
	if log := f.process.Log.String(); strings.Count(log, "table=orders") != 1 {
		t.Errorf("more than the first copy has happened to orders:\n%s", log)
	}

	f.AddView("notes", "SELECT sum(note) AS n FROM orders")
	f.Does("reload")
	f.Holds("notes", "1000")
	f.answers("SELECT memo FROM orders", true, "column memo")
	f.kill()
	f.CatchesUp()
	f.Does("replay", "--verify")
	f.Tells(f.Does("doctor"), "store = 'used'", "column memo")

	f.SQL("CREATE TABLE unread (id int PRIMARY KEY); INSERT INTO unread VALUES (7); ALTER TABLE orders ADD memo text DEFAULT 'back'")
	f.Does("resync", "orders")
	f.CatchesUp()
	f.Tells(f.Succeeds("query", "--sql", "SELECT memo || u.id FROM orders, unread u"), "back7")
}

// Each of these needs no copy, and its row would fail the sink under the old type.
var widenings = [][]string{
	{"ALTER TYPE mood ADD VALUE 'ok' BEFORE 'glad'", "UPDATE orders SET m = 'ok' WHERE id = 2"},
	{"ALTER TABLE orders ALTER who DROP NOT NULL; UPDATE orders SET who = NULL WHERE id = 3"},
	{"ALTER TABLE orders ALTER who TYPE varchar(9), ALTER price TYPE numeric(9,2); UPDATE orders SET who = 'longer', price = 1e6 WHERE id = 2"},
}

func TestPostgresAdoptsWiderTypes(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, e2e.CheckNever)
	f.CatchesUp()
	f.SQL(widenings[0]...)
	f.CopiesNothing()
	f.launch()
	f.heals()
	for _, changes := range widenings[1:] {
		f.heals(changes...)
	}
	f.Lacks(f.process.Log.String(), "copied")
	f.heals("ALTER TABLE orders ALTER id TYPE bigint, ALTER n TYPE bigint USING n * 1e10; INSERT INTO orders VALUES (1e12)")
	f.heals("ALTER TABLE orders ALTER price TYPE numeric(12,4); UPDATE orders SET price = price + 0.0004")
	f.Tells(f.Does("status"), "table orders: price numeric(12,4)", "ENUM ('sad', 'ok', 'glad')")

	t.Log("a reload, a restart, a replay and a reader of the stopped store use the recorded types")
	f.AddView("total", "SELECT sum(price)::text AS total FROM orders")
	f.Does("reload")
	f.heals()
	f.kill()
	f.Lacks(f.CopiesNothing(), "adopted", "migration")
	f.Does("replay", "--verify")
	f.Does("doctor")
	f.Tells(f.Succeeds("query", "--sql", "TABLE orders"), "longer", "1000000.0004")

	f.write(e2e.CheckNever)
	f.launch()
	f.heals()
	f.Lacks(f.Does("status"), "adopted")
}

func TestPostgresHoldsASinkThatIsTooNarrow(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.Replace("tridentd_out WITH", "tridentd_out (id int PRIMARY KEY, who varchar(3), m text, n int, price text) WITH")
	f.Replace("'tridentd_out') AS", "'tridentd_out'); INSERT INTO tridentd_out")
	f.SQL("ALTER TABLE tridentd_out ALTER who TYPE varchar(3); ALTER TABLE orders ALTER who TYPE text")
	f.CatchesUp()
	f.launch()
	f.heals()
	f.SQL("UPDATE orders SET who = 'longer'")
	f.awaitNo(f.Difference)
	f.heals("ALTER TABLE tridentd_out ALTER who TYPE text")
}

func TestPostgresHoldsASinkWhoseCastOverflows(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.Replace("n + n AS n", "(n + n)::int AS n") // in the sink
	f.launch()
	f.heals()
	f.SQL("ALTER TABLE orders ALTER n TYPE bigint; UPDATE orders SET n = 5000000000 WHERE id = 2")
	f.awaitNo(f.Difference)
	f.AwaitWarning("out of range")
	f.heals("UPDATE orders SET n = 5 WHERE id = 2")
}

func TestPostgresStandbyTakesAdoptedTypes(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two processes with a journal, and is part of scripts/test --full")
	}
	journal := fmt.Sprintf("SET ledger.postgres.url = '%s';", testenv.Postgres(t).Database(t))
	leader := newFollowing(t, checkSoon+journal)
	leader.SQL(widenings[0]...) // before the first run
	leader.launch("--standby")
	leader.heals()
	standby := &following{Replicated: new(*leader.Replicated)}
	standby.Job = leader.Elsewhere()
	standby.launch("--standby")
	standby.AwaitRole("standby", 1)
	standby.heals(widenings[2]...)
	standby.answers("SELECT who FROM orders", false, "longer")
	leader.shutDown()
	standby.heals(widenings[1]...)
}

func TestRemedyForSuspended(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.AddView("cut", "SELECT left(who, note) AS s FROM orders")
	f.launch()
	f.heals()
	f.suspends("ALTER TABLE orders RENAME who TO whom; UPDATE orders SET whom = 'new'", "no column who")
	f.heals("ALTER TABLE orders RENAME whom TO who")
	f.suspends("ALTER TABLE orders ALTER note TYPE bigint", "cannot adopt")
	f.heals("ALTER TABLE orders ALTER note TYPE int")
	f.suspends("ALTER TABLE orders RENAME TO old", "no table public.orders")
	f.kill()
	f.HaltsWith(batch.CodeSuspended).Says("no table public.orders")
	f.launch()
	f.heals("CREATE TABLE orders (LIKE old INCLUDING ALL); INSERT INTO orders SELECT * FROM old WHERE id < 4; DROP TABLE old")

	f.suspends("ALTER TABLE orders ALTER note TYPE uuid USING md5(note::text)::uuid", "another meaning")
	f.write(checkSoon)
	f.AddView("cut", "SELECT note::text AS s FROM orders")
	f.Does("reload")
	f.heals()
	f.suspends("ALTER TABLE orders DROP note", "no column note")
	f.kill()
	f.write(checkSoon)
	f.launch()
	f.heals()
}

func TestPostgresGapsHealOnlyOnTheSameServer(t *testing.T) {
	t.Parallel()
	const follow = "SET connections.postgres.follow_schema = true;"
	r := e2e.LoadedShop(t, follow)
	loseSlot := func() {
		r.DropSlots()
		r.SQL("UPDATE orders SET amount = amount + 1")
	}
	loseSlot()
	r.CatchesUp()

	loseSlot()
	r.DeclareShop(follow + "SET connections.postgres.on_gap = 'stop';")
	r.Resyncs("no longer exists")

	t.Log("another address, while the only table is suspended")
	r.SQL("ALTER TABLE orders RENAME TO old")
	r.HaltsWith(batch.CodeSuspended)
	r.SQL("ALTER TABLE old RENAME TO orders")
	loseSlot()
	r.PipelineURL = testenv.Through(t, r.URL, testenv.NewProxy(t, r.Server.Addr(t)))
	r.DeclareShop(follow)
	r.Resyncs("no longer exists")
}

func TestPostgresResyncsOnlyThePartition(t *testing.T) {
	t.Parallel()
	tables := []string{"p (id int, day date, n int, PRIMARY KEY (id, day))", "l (n int, s text)"}
	r := e2e.NewReplicated(t, "CREATE TABLE "+tables[0]+" PARTITION BY RANGE (day); CREATE TABLE "+tables[1]+` PARTITION BY LIST (s);
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (MINVALUE) TO ('2026-01-11');
		CREATE TABLE p2 PARTITION OF p FOR VALUES FROM ('2026-01-11') TO ('2026-01-21') PARTITION BY LIST (id);
		CREATE TABLE p2a PARTITION OF p2 DEFAULT; CREATE TABLE rest PARTITION OF p DEFAULT;
		INSERT INTO p SELECT i, date '2026-01-01' + i, 0 FROM generate_series(0, 29) i;
		CREATE TABLE l1 PARTITION OF l FOR VALUES IN ('it''s', 'a, b'); CREATE TABLE l2 PARTITION OF l DEFAULT;
		ALTER TABLE l1 REPLICA IDENTITY FULL; ALTER TABLE l2 REPLICA IDENTITY FULL;
		INSERT INTO l VALUES (1, 'it''s'), (1, 'it''s'), (2, 'a, b'), (3, 'a'), (4, NULL)`)
	r.Declare("SET connections.postgres.follow_schema = true;", tables, "v", "SELECT id, day::text, n FROM p", "w", "TABLE l")
	r.CatchesUp()
	const writes = "UPDATE p SET n = n + 1; UPDATE l SET n = n + 1"
	for _, c := range []struct{ change, copied string }{
		{"DROP TABLE p1; INSERT INTO p VALUES (99, '2025-01-01', 0)", "table=p rows=1 "},
		{"ALTER TABLE p DETACH PARTITION p2", "table=p rows=0 "},
		{"ALTER TABLE p ATTACH PARTITION p2 FOR VALUES FROM ('2026-01-05') TO ('2026-01-21')", "table=p rows=10 "},
		{"DROP TABLE l1", "table=l rows=0 "},
		// These need the whole table.
		{"ALTER TABLE p DETACH PARTITION p2; UPDATE p SET day = '2026-01-12' WHERE id = 99", "table=p rows=11 "},
		{"ALTER TABLE p DETACH PARTITION rest; CREATE TABLE p3 PARTITION OF p DEFAULT; INSERT INTO p TABLE p2", "table=p rows=10 "},
	} {
		t.Log(c.change)
		r.SQL(writes, c.change, writes)
		r.Tells(r.CatchesUp(), c.copied)
	}
	r.Does("replay", "--verify")
}
