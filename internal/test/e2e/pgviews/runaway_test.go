//go:build realsql

package pgviews_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file checks view_timeout. No outcome depends on speed: a view either examines a few rows for each row of input, or
// has 100 million pairs to compare.

const (
	callersTable  = "callers (id int PRIMARY KEY, phone text)"
	createCallers = "; CREATE TABLE " + callersTable + `; INSERT INTO callers SELECT i, i / 2 FROM generate_series(1, 6) i;
		CREATE TABLE tridentd_twins (id int, other int, PRIMARY KEY (id, other))`
	twinRows  = "SELECT a.id, b.id AS other FROM callers a JOIN callers b ON a.phone = b.phone AND a.id + b.id < 20"
	twinsSink = `CREATE TABLE tridentd_twins (id int, other int, PRIMARY KEY (id, other))
		WITH (connector = 'postgres', table = 'tridentd_twins'); INSERT INTO tridentd_twins ` + twinRows + ";"
	addBlankPhones = "INSERT INTO callers SELECT i, 'none' FROM generate_series(101, 10100) i"
	// removeBlankPhones also changes other rows, so that the results from before the suspension are wrong.
	removeBlankPhones = "DELETE FROM callers WHERE id > 100; UPDATE callers SET phone = (phone::int + id) % 3"
	shortTimeout      = "SET view_timeout = '100ms'; SET migration.auto = true;"
)

// newCallers returns a pipeline with the view twins, which can run away, and two views that cannot.
func newCallers(t *testing.T, statements string) *following {
	t.Helper()
	return callersOn(t, testenv.Postgres(t), statements)
}

func callersOn(t *testing.T, pg *testenv.PostgresServer, statements string) *following {
	t.Helper()
	f := &following{Replicated: e2e.ReplicatedOn(t, pg, "CREATE TABLE ticks (id serial PRIMARY KEY)"+createCallers)}
	f.declareCallers(statements, "twins", twinRows)
	return f
}

func (f *following) declareCallers(statements string, views ...string) {
	f.T.Helper()
	views = append(views, "ticked", "SELECT count(*) AS n FROM ticks", "called", "SELECT count(phone) AS n FROM callers")
	f.Declare(statements, []string{callersTable, "ticks (id int PRIMARY KEY)"}, views...)
}

// suspendsOnly waits until some views are suspended, and all others equal the database after a further change.
func (f *following) suspendsOnly(views ...string) {
	f.T.Helper()
	f.SQL("INSERT INTO ticks DEFAULT VALUES")
	for _, view := range views {
		f.answers("TABLE "+view, true, "view "+view+" is suspended")
		query := f.Views[view]
		delete(f.Views, view)
		defer func() { f.Views[view] = query }()
	}
	f.awaitNo(f.Difference)
}

// correctPhones removes the cause of a suspension. It asks for a fill, because the pauses grow on a slow machine.
func (f *following) correctPhones() {
	f.T.Helper()
	f.SQL(removeBlankPhones)
	f.answers("SELECT '<' || count(*) || '>' FROM callers WHERE id > 100", false, "<0>")
	f.Does("reload")
}

func (f *following) twinsSinkDifference() string {
	if got, want := f.Answer("TABLE tridentd_twins"), f.Answer(twinRows); !slices.Equal(got, want) {
		return fmt.Sprintf("sink:\n got %v\nwant %v", got, want)
	}
	return ""
}

func TestPostgresSuspendsAndHealsARunawayView(t *testing.T) {
	t.Parallel()
	ledgers := []string{"keep"}
	if testenv.Full() {
		ledgers = append(ledgers, "digests")
	}
	for _, changes := range ledgers {
		t.Run("ledger.changes="+changes, func(t *testing.T) {
			t.Parallel()
			f := newCallers(t, shortTimeout+twinsSink+"SET ledger.changes = "+changes+";")
			f.AddView("counted", "SELECT id, count(other) AS n FROM ("+twinRows+") t GROUP BY id")
			f.AddView("past", "SELECT id FROM ("+twinRows+") t WHERE to_timestamp(id * other) < now()")
			f.AddView("shares_index", "SELECT c.id, t.id AS tick FROM callers c JOIN ticks t ON c.phone = (t.id % 3)::text")
			f.Replace("CREATE MATERIALIZED VIEW counted", "CREATE INDEX ON twins (other); CREATE MATERIALIZED VIEW counted")
			f.launch()
			f.suspendsOnly()
			before, written := fmt.Sprint(f.CommittedTxid()), f.Answer(twinRows)

			f.SQL(addBlankPhones + "; DELETE FROM callers WHERE id = 2")
			f.suspendsOnly("twins", "counted", "past")
			during := fmt.Sprint(f.CommittedTxid())
			f.Tells(f.Does("status"), "suspended: the join in", "shop.sql:", "none", "sink tridentd_twins is held")
			f.answers("SELECT status FROM tridentd.views WHERE name = 'counted'", false, "suspended")
			f.answers("SELECT * FROM twins WHERE other = 3", true, "is suspended")

			f.kill()
			f.FailsWith(batch.CodeSuspended, "query", "twins")
			f.RefusesRead("is suspended", "explain", "counted", "3")
			f.HaltsWith(batch.CodeSuspended)
			f.Does("replay", "--verify")
			f.launch()
			f.suspendsOnly("twins", "counted", "past")
			f.Lacks(f.process.Log.String(), "migration", "would hold up")
			if got := f.Answer("TABLE tridentd_twins"); !slices.Equal(got, written) {
				t.Errorf("the held sink has %v, and had %v", got, written)
			}

			f.correctPhones()
			f.suspendsOnly()
			f.awaitNo(f.twinsSinkDifference)
			const indexed = "SELECT '<' || sum(id) || '>' FROM %s t WHERE other = 3"
			f.answers(fmt.Sprintf(indexed, "twins"), false, f.SQL(fmt.Sprintf(indexed, "("+twinRows+")")))
			f.RefusesRead("at txid "+during, "query", "twins", "--at-txid", during)
			f.RefusesRead("at txid "+during, "diff", "counted", before, during)
			f.Succeeds("query", "twins", "--at-txid", before)
			f.SQL("UPDATE callers SET phone = 1")
			f.suspendsOnly()
			f.awaitNo(f.twinsSinkDifference)
			f.shutDown()
			f.Does("replay", "--verify")
		})
	}
}

func TestPostgresEditsWhileAViewIsSuspended(t *testing.T) {
	t.Parallel()
	const total = "SELECT count(*) AS n, sum(id + other) AS total FROM (" + twinRows + ") t"
	const settings = shortTimeout + followSoon
	f := newCallers(t, settings)
	f.SQL(addBlankPhones)
	f.launch()
	f.suspendsOnly("twins")
	if log := f.process.Log.String(); strings.Count(log, "table=callers") != 1 {
		t.Errorf("the first load has not copied the table exactly once:\n%s", log)
	}

	t.Log("a new name, a new reader and a new sink are suspended too, and an unrelated view is not")
	f.declareCallers(settings+twinsSink, "pairs", twinRows, "total", total, "latest", "SELECT max(id) AS id FROM callers")
	f.Tells(f.Does("reload"), "being filled again")
	f.suspendsOnly("pairs", "total")

	t.Log("a wider type is adopted")
	f.SQL("ALTER TABLE callers ALTER id TYPE bigint; INSERT INTO callers VALUES (1e10, 'far')")
	f.suspendsOnly("pairs", "total")

	t.Log("a corrected query is filled by the start that brings it")
	f.kill()
	f.declareCallers(settings+twinsSink, "pairs", twinRows+" WHERE a.id < 99 AND b.id < 99", "total", total)
	f.launch()
	f.suspendsOnly("total")

	f.correctPhones()
	f.suspendsOnly()
	f.awaitNo(f.twinsSinkDifference)

	t.Log("a relapse delays the fill, and removing the view ends the suspension")
	f.SQL(addBlankPhones)
	f.suspendsOnly("total")
	f.Eventually(func() bool { return strings.Contains(f.process.Log.String(), "shortens the history") })
	f.declareCallers(settings)
	f.Does("reload")
	f.suspendsOnly()
	f.Lacks(f.Does("status"), "suspended")
}

func TestPostgresHealingLeavesOutNoFailingRow(t *testing.T) {
	t.Parallel()
	const ratios = "SELECT id, other, 100 / (id + other - 18) AS ratio FROM (" + twinRows + ") t"
	begin := func(t *testing.T, policy string) *following {
		t.Helper()
		f := newCallers(t, "")
		f.declareCallers(shortTimeout+"SET on_bad_record = '"+policy+"';", "ratios", ratios)
		f.SQL(addBlankPhones)
		f.launch()
		f.suspendsOnly("ratios")
		f.SQL("INSERT INTO callers VALUES (9, '9')")
		f.correctPhones()
		return f
	}
	awaitRefusal := func(f *following) {
		f.Eventually(func() bool { return strings.Contains(f.process.Log.String(), "division by zero") })
		f.suspendsOnly("ratios")
	}
	t.Run("corrected", func(t *testing.T) {
		t.Parallel()
		f := begin(t, "skip")
		awaitRefusal(f)
		f.Tells(f.process.Log.String(), "key 9", "rebuild the view")
		f.SQL("DELETE FROM callers WHERE id = 9")
		f.correctPhones()
		f.suspendsOnly()
	})
	t.Run("rebuilt", func(t *testing.T) {
		t.Parallel()
		f := begin(t, "skip")
		awaitRefusal(f)
		f.shutDown()
		f.Tells(f.Does("migrate", "--rebuild", "ratios"), "has left out rows")
		f.Succeeds("query", "ratios")
	})
	t.Run("fail_view", func(t *testing.T) {
		t.Parallel()
		f := begin(t, "fail_view")
		f.answers("TABLE ratios", true, "division by zero")
		f.SQL("DELETE FROM callers WHERE id = 9")
		f.suspendsOnly()
	})
}

func TestPostgresKillBeforeASuspensionCommits(t *testing.T) {
	t.Parallel()
	f := callersOn(t, e2e.OwnLogicalServer(t), shortTimeout+twinsSink+`
		CREATE TABLE tridentd_ids (id int PRIMARY KEY) WITH (connector = 'postgres', table = 'tridentd_ids');
		INSERT INTO tridentd_ids SELECT id FROM callers WHERE id < 100;
		CREATE TABLE tridentd_last (id int PRIMARY KEY) WITH (connector = 'postgres', table = 'tridentd_last');
		INSERT INTO tridentd_last SELECT id FROM callers WHERE id = 10100;`)
	// The commit of an unrelated sink waits at a gate. By then its batch is recorded.
	f.SQL(`CREATE TABLE tridentd_ids (id int PRIMARY KEY);
		ALTER TABLE tridentd_twins ADD FOREIGN KEY (id) REFERENCES tridentd_ids DEFERRABLE INITIALLY DEFERRED;
		CREATE TABLE tridentd_last (id int PRIMARY KEY);
		CREATE SEQUENCE gate;
		CREATE FUNCTION await_gate() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
			WHILE NOT (SELECT is_called FROM gate) LOOP PERFORM pg_sleep(0.02); END LOOP;
			RETURN NULL;
		END $$;
		CREATE CONSTRAINT TRIGGER gated AFTER INSERT ON tridentd_last INITIALLY DEFERRED
			FOR EACH ROW EXECUTE FUNCTION await_gate()`)
	f.launch()
	f.suspendsOnly()
	f.awaitNo(f.twinsSinkDifference)
	f.SQL(addBlankPhones + "; DELETE FROM callers WHERE id = 2")
	f.Until("the sink waits at the gate", func() bool {
		return f.SQL("SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'") != "0"
	})
	f.kill()
	f.SQL("SELECT nextval('gate')::text")
	f.launch()
	f.suspendsOnly("twins")
	f.Lacks(f.process.Log.String(), "would hold up")
	f.Tells(f.Does("status"), "sink tridentd_twins is held", "sink tridentd_ids is held")

	f.correctPhones()
	f.suspendsOnly()
	f.awaitNo(f.twinsSinkDifference)
	f.shutDown()
	f.Does("replay", "--verify")
}

func TestPostgresSuspensionCoversIndexesPlainViewsAndSavepoints(t *testing.T) {
	t.Parallel()
	f := newCallers(t, shortTimeout)
	f.launch()
	f.suspendsOnly()
	f.SQL(addBlankPhones)
	f.suspendsOnly("twins")
	f.Replace("CREATE MATERIALIZED VIEW ticked", `CREATE INDEX ON twins (other);
		CREATE VIEW above AS SELECT id FROM twins; CREATE MATERIALIZED VIEW ticked`)
	f.Does("reload")
	for _, query := range []string{"SELECT other FROM twins WHERE other = 3", "SELECT count(*) FROM twins", "TABLE above"} {
		f.answers(query, true, "is suspended")
	}
	f.Does("savepoint create", "--name", "during")
	f.correctPhones()
	f.suspendsOnly()
	const indexed = "SELECT '<' || sum(id) || '>' FROM %s t WHERE other = 3"
	f.answers(fmt.Sprintf(indexed, "twins"), false, f.SQL(fmt.Sprintf(indexed, "("+twinRows+")")))
	f.shutDown()
	f.Does("savepoint restore", "during", "--replace")
	f.FailsWith(batch.CodeSuspended, "query", "twins")
}

func TestPostgresStreamsLoseNoRowsToASuspension(t *testing.T) {
	t.Parallel()
	const calls = "CREATE TABLE calls (id int) WITH (connector = 'file', paths = 'calls.csv', format = 'csv');"
	f := newCallers(t, shortTimeout+calls)
	f.Put("calls.csv", e2e.Lines("id", "1", "2"))
	f.SQL(addBlankPhones)
	f.launch()
	f.suspendsOnly("twins")

	t.Log("a fill from the recorded batches does not compute the join")
	f.AddView("summed", "SELECT sum(id) AS n FROM calls")
	f.Does("reload")
	f.AwaitState("summed", "3")

	f.AddView("mixed", "SELECT other FROM twins JOIN calls USING (id)")
	f.RefusesRead("those of a stream", "reload")
}

func TestPostgresStandbyOfASuspendedView(t *testing.T) {
	t.Parallel()
	// The standby also shows that a view heals without a command: its first try has no pause before it.
	leader := newCallers(t, "")
	leader.declareCallers(fmt.Sprintf("SET ledger.postgres.url = '%s';", leader.Server.Database(t)), "twins", twinRows)
	leader.Replace("twins AS", "twins WITH (timeout = '100ms') AS")
	leader.launch("--standby")
	leader.suspendsOnly()
	standby := leader.Elsewhere()
	standby.Start("--standby", e2e.AnyPostgresPort)
	standby.AwaitRole("standby", 1)
	leader.SQL(addBlankPhones)
	standby.AwaitAnswer(standby.Session(), "SELECT count(*)::text FROM twins", "view twins is suspended")

	leader.SQL("TRUNCATE callers; INSERT INTO callers VALUES (7, 'x')")
	leader.AwaitState("called", "1")
	leader.shutDown()
	standby.AwaitState("twins", "7,7")
}

func TestPostgresSubscriberLearnsOfASuspension(t *testing.T) {
	t.Parallel()
	f := newCallers(t, shortTimeout)
	f.AddView("counted", "SELECT id, count(other) AS n FROM ("+twinRows+") t GROUP BY id")
	h, stop := f.Embed(engine.Options{})
	defer stop()
	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	reader, err := engine.NewReader[int, int](h, "counted")
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range reader.Subscribe(t.Context()) {
		if err == nil {
			f.SQL(addBlankPhones)
		} else if batch.CodeOf(err) != batch.CodeSuspended {
			t.Error(err)
		}
	}
}

func TestPostgresSuspendsAViewBeyondTheMemoryLimit(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it exhausts the memory limit three times, and is part of scripts/test --full")
	}
	const (
		limit = "SET memory_limit = '64MiB';"
		long  = "SELECT phone, length(string_agg(repeat(id::text, 200), '')) AS n FROM callers GROUP BY phone"
	)
	f := newCallers(t, "")
	f.declareCallers(limit, "long", long)
	f.SQL(addBlankPhones)
	f.launch()
	f.process.Exit(e2e.Patience)
	f.Tells(f.process.Log.String(), "batch_too_large", "the GROUP BY in view long", "shop.sql", "SET view_timeout")

	f.declareCallers(limit+"SET view_timeout = '1h';", "long", long)
	f.launch()
	f.suspendsOnly("long")
	f.answers("TABLE long", true, "has exceeded memory_limit")
	f.correctPhones()
	f.suspendsOnly()
}

// shutDown stops the process gracefully, and waits for its end.
func (f *following) shutDown() {
	f.T.Helper()
	f.process.Signal(os.Interrupt)
	if code := f.process.Exit(e2e.Patience); code != 0 {
		f.T.Fatalf("exit %d\n%s", code, f.process.Log.String())
	}
	f.process.InOrder()
}
