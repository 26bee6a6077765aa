package daemon_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

// These tests read a store through a file that is not the version which has computed it.

// Both versions give 10 in shown, and a mixture gives 1000.
const (
	firstViews = `CREATE MATERIALIZED VIEW base AS SELECT id, n * 100 AS n FROM t;
		CREATE VIEW shown AS SELECT n / 10 AS n FROM base;
		CREATE VIEW doubled AS SELECT id, n * 2 AS n FROM t;`
	secondViews = `CREATE MATERIALIZED VIEW base AS SELECT id, n FROM t;
		CREATE VIEW shown AS SELECT n * 10 AS n FROM base;
		CREATE MATERIALIZED VIEW doubled AS SELECT id, n * 2 AS n FROM t;
		CREATE MATERIALIZED VIEW added AS SELECT id, n * 3 AS n FROM t;`

	autoMigration = "SET migration.auto = true;"
	kafkaJournal  = "SET ledger.kafka.lease = '30s';"
	twoSlots      = kafkaJournal + "SET cluster.slots = 2;"
	notComputed   = "has not been computed yet"
)

// newVersions returns a pipeline with firstViews, whose input is one row.
func newVersions(t *testing.T, settings string) (*job, *brokers) {
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", `{"id":1,"n":1}`)
	dir := t.TempDir()
	j := &job{t: t, name: "shop", dir: dir, file: filepath.Join(dir, "shop.sql"), data: filepath.Join(dir, "data")}
	j.put("shop.sql", "SET connections.kafka.brokers = '"+strings.Join(b.addrs, ",")+"';"+settings+`
		CREATE TABLE t (id int PRIMARY KEY, n int) WITH (connector = 'kafka', topics = 't', format = 'json');
		CREATE MATERIALIZED VIEW same AS SELECT id, n * 7 AS n FROM t;`+firstViews)
	return j, b
}

// shows checks the one value of a view.
func (j *job) shows(view, want string, flags ...string) {
	j.t.Helper()
	args := append([]string{"query", "--sql", "SELECT '<' || n || '>' FROM " + view}, flags...)
	j.tells(j.succeeds(args...), "<"+want+">")
}

// refusesRead checks that a command fails with a text.
func (j *job) refusesRead(text string, args ...string) {
	j.t.Helper()
	if code, out, errs := j.command(args...); code == 0 || !strings.Contains(errs, text) {
		j.t.Errorf("%q: want an error with %q, got status %d: %s%s", args, text, code, out, errs)
	}
}

func (j *job) showsFirstVersion(flags ...string) {
	j.t.Helper()
	j.shows("base", "100", flags...)
	j.shows("shown", "10", flags...)
	j.shows("doubled", "2", flags...)
}

func TestAStandbyAnswersWithTheVersionOfItsStore(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, kafkaJournal+autoMigration)
	leader := j.replica().holding("--standby")
	leader.j.awaitNext(1)
	j.replace(firstViews, secondViews)
	standby := j.replica().holding("--standby", anyPostgresPort)
	standby.awaitReady()

	standby.j.showsFirstVersion()
	standby.j.refusesRead(notComputed, "query", "added")
	session := standby.j.session()
	j.tells(readAfter(t, session, "now", "SELECT count(*) FROM added"), notComputed)
	j.tells(readAfter(t, session, "now", "SELECT status FROM tridentd.views WHERE name = 'added'"), "loading")
	if status, body := standby.get("/api/v1/states/added/rows"); status != http.StatusServiceUnavailable {
		t.Errorf("a page of the added view gives %d: %s", status, body)
	}

	leader.terminate(0)
	standby.j.awaitAnswer(session, "SELECT '<' || n || '>' FROM added", "<3>")
	standby.j.shows("base", "1")
	standby.j.shows("shown", "10")
}

func TestAStoppedOrHeldPipelineAnswersWithTheVersionOfItsStore(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, "")
	j.run(0)
	j.replace(firstViews, secondViews)
	j.showsFirstVersion()
	j.refusesRead("tridentd migrate", "query", "--sql", "TABLE added")

	held := j.holding()
	held.awaitStop(batch.CodePlanChanged)
	j.eventually(func() bool {
		status, _ := held.get("/api/v1/states/same")
		return status == http.StatusOK
	})
	for view, want := range map[string]string{"base": "100", "added": notComputed} {
		_, body := held.get("/api/v1/states/" + view + "/rows")
		j.tells(body, want)
	}
}

func TestAnEarlierTxidIsReadWithItsOwnVersion(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, "")
	j.run(0)
	asOf := fmt.Sprint("--at-txid=", j.committedTxid())
	j.replace(firstViews, secondViews)
	j.does("migrate", "--rebuild", "all") // which takes a savepoint
	j.showsFirstVersion(asOf)
	j.refusesRead(notComputed, "query", "added", asOf)
	j.refusesRead(notComputed, "query", "--sql", "TABLE added", asOf)
}

// A cluster does not store the statements of its version.
func TestAWorkerRefusesTheViewsThatDifferFromItsStore(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, twoSlots+autoMigration)
	old := []*pod{j.worker("a"), j.worker("b")}
	old[0].awaitOwners("a", "b")
	old[0].j.awaitState("same", "1,7")
	j.replace(firstViews, secondViews)
	next := j.worker("c")
	next.awaitReady()
	next.j.awaitState("same", "1,7")
	for _, view := range []string{"base", "shown", "doubled", "added"} {
		next.j.refusesRead(notComputed, "query", "--sql", "TABLE "+view)
	}
}

func TestAViewThatIsNoLongerMaterializedIsComputed(t *testing.T) {
	t.Parallel()
	j, b := newVersions(t, "")
	j.run(0)
	j.replace("MATERIALIZED VIEW same", "VIEW same")
	b.produce("t", `{"id":1,"n":2}`)
	j.run(0) // which keeps the view's rows
	j.shows("same", "14")
}

// embed starts the file as a Go program would.
func (j *job) embed(o engine.Options) (_ *engine.Handle, stop func()) {
	j.t.Helper()
	text, err := os.ReadFile(j.file)
	if err != nil {
		j.t.Fatal(err)
	}
	file, err := spec.Parse("shop.sql", text, spec.Options{})
	if err != nil {
		j.t.Fatal(err)
	}
	o.DataDir = j.data
	h, err := engine.Start(j.t.Context(), engine.FromSpec(file), o)
	if err != nil {
		j.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		h.Drain()
		if err := h.Wait(); err != nil {
			j.t.Error(err)
		}
	})
	j.t.Cleanup(stop)
	return h, stop
}

func wantView(t *testing.T, h *engine.Handle, view string, want int) {
	t.Helper()
	rows, _, err := engine.ReadView[struct{ N int }](t.Context(), h, view)
	if err != nil || len(rows) != 1 || rows[0].N != want {
		t.Fatalf("view %s has %v, %v; want %d", view, rows, err, want)
	}
}

func wantCaughtUp(t *testing.T, h *engine.Handle, view string, want int) {
	t.Helper()
	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantView(t, h, view, want)
}

func TestWaitCaughtUpWaitsForTheOwnVersion(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{"alone": "", "journal": kafkaJournal, "cluster": twoSlots} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j, b := newVersions(t, settings+autoMigration)
			h, stop := j.embed(engine.Options{})
			wantCaughtUp(t, h, "base", 100)
			stop()
			j.replace(firstViews, secondViews)
			h, _ = j.embed(engine.Options{})
			wantCaughtUp(t, h, "base", 1)
			if settings == "" {
				return
			}
			second, _ := j.replica().embed(engine.Options{Standby: true, Worker: "second"})
			b.produce("t", `{"id":1,"n":2}`)
			wantCaughtUp(t, second, "added", 6)
		})
	}
}

func TestReadViewWaitsForAnAddedView(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, autoMigration)
	j.run(0)
	j.replace(firstViews, secondViews)
	h, _ := j.embed(engine.Options{})
	wantView(t, h, "added", 3)
}

func TestAnEmbeddedStandbyReportsThatItsLeaderDiffers(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, kafkaJournal+autoMigration)
	leader, _ := j.embed(engine.Options{})
	wantCaughtUp(t, leader, "base", 100)
	j.replace(firstViews, secondViews)
	standby, _ := j.replica().embed(engine.Options{Standby: true})
	j.tells(fmt.Sprint(standby.WaitCaughtUp(t.Context())), "another version")
	wantView(t, standby, "shown", 10)
	_, _, err := engine.ReadView[struct{ N int }](t.Context(), standby, "added")
	j.tells(fmt.Sprint(err), "another version")
	_, _, err = engine.ReadState[int, int](t.Context(), standby, "doubled")
	j.tells(fmt.Sprint(err), notComputed)
}
