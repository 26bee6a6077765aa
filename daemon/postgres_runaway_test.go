//go:build realsql

package daemon_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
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
	f := &following{replicated: newReplicated(t, "CREATE TABLE ticks (id serial PRIMARY KEY)"+createCallers)}
	f.declareCallers(statements, "twins", twinRows)
	return f
}

func (f *following) declareCallers(statements string, views ...string) {
	f.t.Helper()
	views = append(views, "ticked", "SELECT count(*) AS n FROM ticks", "called", "SELECT count(phone) AS n FROM callers")
	f.declare(statements, []string{callersTable, "ticks (id int PRIMARY KEY)"}, views...)
}

// suspendsOnly waits until some views are suspended, and all others equal the database after a further change.
func (f *following) suspendsOnly(views ...string) {
	f.t.Helper()
	f.sql("INSERT INTO ticks DEFAULT VALUES")
	for _, view := range views {
		f.answers("TABLE "+view, true, "view "+view+" is suspended")
		query := f.views[view]
		delete(f.views, view)
		defer func() { f.views[view] = query }()
	}
	f.awaitNo(f.difference)
}

// correctPhones removes the cause of a suspension. It asks for a fill, because the pauses grow on a slow machine.
func (f *following) correctPhones() {
	f.t.Helper()
	f.sql(removeBlankPhones)
	f.answers("SELECT '<' || count(*) || '>' FROM callers WHERE id > 100", false, "<0>")
	f.does("reload")
}

func (f *following) twinsSinkDifference() string {
	if got, want := f.answer("TABLE tridentd_twins"), f.answer(twinRows); !slices.Equal(got, want) {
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
			f.addView("counted", "SELECT id, count(other) AS n FROM ("+twinRows+") t GROUP BY id")
			f.addView("past", "SELECT id FROM ("+twinRows+") t WHERE to_timestamp(id * other) < now()")
			f.addView("shares_index", "SELECT c.id, t.id AS tick FROM callers c JOIN ticks t ON c.phone = (t.id % 3)::text")
			f.replace("CREATE MATERIALIZED VIEW counted", "CREATE INDEX ON twins (other); CREATE MATERIALIZED VIEW counted")
			f.launch()
			f.suspendsOnly()
			before, written := fmt.Sprint(f.committedTxid()), f.answer(twinRows)

			f.sql(addBlankPhones + "; DELETE FROM callers WHERE id = 2")
			f.suspendsOnly("twins", "counted", "past")
			during := fmt.Sprint(f.committedTxid())
			f.tells(f.does("status"), "suspended: the join in", "shop.sql:", "none", "sink tridentd_twins is held")
			f.answers("SELECT status FROM tridentd.views WHERE name = 'counted'", false, "suspended")
			f.answers("SELECT * FROM twins WHERE other = 3", true, "is suspended")

			f.kill()
			f.failsWith(batch.CodeSuspended, "query", "twins")
			f.refusesRead("is suspended", "explain", "counted", "3")
			f.haltsWith(batch.CodeSuspended)
			f.does("replay", "--verify")
			f.launch()
			f.suspendsOnly("twins", "counted", "past")
			f.lacks(f.process.errs.String(), "migration", "would hold up")
			if got := f.answer("TABLE tridentd_twins"); !slices.Equal(got, written) {
				t.Errorf("the held sink has %v, and had %v", got, written)
			}

			f.correctPhones()
			f.suspendsOnly()
			f.awaitNo(f.twinsSinkDifference)
			const indexed = "SELECT '<' || sum(id) || '>' FROM %s t WHERE other = 3"
			f.answers(fmt.Sprintf(indexed, "twins"), false, f.sql(fmt.Sprintf(indexed, "("+twinRows+")")))
			f.refusesRead("at txid "+during, "query", "twins", "--at-txid", during)
			f.refusesRead("at txid "+during, "diff", "counted", before, during)
			f.succeeds("query", "twins", "--at-txid", before)
			f.sql("UPDATE callers SET phone = 1")
			f.suspendsOnly()
			f.awaitNo(f.twinsSinkDifference)
			f.process.inOrder()
			f.does("replay", "--verify")
		})
	}
}

func TestPostgresEditsWhileAViewIsSuspended(t *testing.T) {
	t.Parallel()
	const total = "SELECT count(*) AS n, sum(id + other) AS total FROM (" + twinRows + ") t"
	const settings = shortTimeout + followSoon
	f := newCallers(t, settings)
	f.sql(addBlankPhones)
	f.launch()
	f.suspendsOnly("twins")
	if log := f.process.errs.String(); strings.Count(log, "table=callers") != 1 {
		t.Errorf("the first load has not copied the table exactly once:\n%s", log)
	}

	t.Log("a new name, a new reader and a new sink are suspended too, and an unrelated view is not")
	f.declareCallers(settings+twinsSink, "pairs", twinRows, "total", total, "latest", "SELECT max(id) AS id FROM callers")
	f.tells(f.does("reload"), "being filled again")
	f.suspendsOnly("pairs", "total")

	t.Log("a wider type is adopted")
	f.sql("ALTER TABLE callers ALTER id TYPE bigint; INSERT INTO callers VALUES (1e10, 'far')")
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
	f.sql(addBlankPhones)
	f.suspendsOnly("total")
	f.eventually(func() bool { return strings.Contains(f.process.errs.String(), "shortens the history") })
	f.declareCallers(settings)
	f.does("reload")
	f.suspendsOnly()
	f.lacks(f.does("status"), "suspended")
}

func TestPostgresStreamsLoseNoRowsToASuspension(t *testing.T) {
	t.Parallel()
	const calls = "CREATE TABLE calls (id int) WITH (connector = 'file', paths = 'calls.csv', format = 'csv');"
	f := newCallers(t, shortTimeout+calls)
	f.put("calls.csv", lines("id", "1", "2"))
	f.sql(addBlankPhones)
	f.launch()
	f.suspendsOnly("twins")

	t.Log("a fill from the recorded batches does not compute the join")
	f.addView("summed", "SELECT sum(id) AS n FROM calls")
	f.does("reload")
	f.awaitState("summed", "3")

	f.addView("mixed", "SELECT other FROM twins JOIN calls USING (id)")
	f.refusesRead("those of a stream", "reload")
}

func TestPostgresStandbyOfASuspendedView(t *testing.T) {
	t.Parallel()
	// The standby also shows that a view heals without a command: its first try has no pause before it.
	leader := newCallers(t, "")
	leader.declareCallers(fmt.Sprintf("SET ledger.postgres.url = '%s';", leader.server.Database(t)), "twins", twinRows)
	leader.replace("twins AS", "twins WITH (timeout = '100ms') AS")
	leader.launch("--standby")
	leader.suspendsOnly()
	standby := leader.elsewhere()
	standby.start("--standby", anyPostgresPort)
	standby.awaitRole("standby", 1)
	leader.sql(addBlankPhones)
	standby.awaitAnswer(standby.session(), "SELECT count(*)::text FROM twins", "view twins is suspended")

	leader.sql("TRUNCATE callers; INSERT INTO callers VALUES (7, 'x')")
	leader.awaitState("called", "1")
	leader.process.inOrder()
	standby.awaitState("twins", "7,7")
}

func TestPostgresSubscriberLearnsOfASuspension(t *testing.T) {
	t.Parallel()
	f := newCallers(t, shortTimeout)
	f.addView("counted", "SELECT id, count(other) AS n FROM ("+twinRows+") t GROUP BY id")
	h, stop := f.embed(engine.Options{})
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
			f.sql(addBlankPhones)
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
	f.sql(addBlankPhones)
	f.launch()
	f.process.exit(patience)
	f.tells(f.process.errs.String(), "batch_too_large", "the GROUP BY in view long", "shop.sql", "SET view_timeout")

	f.declareCallers(limit+"SET view_timeout = '1h';", "long", long)
	f.launch()
	f.suspendsOnly("long")
	f.answers("TABLE long", true, "has exceeded memory_limit")
	f.correctPhones()
	f.suspendsOnly()
}
