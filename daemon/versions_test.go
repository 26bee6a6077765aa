package daemon_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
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
func newVersions(t *testing.T, settings string) (*e2e.Job, *e2e.Brokers) {
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", `{"id":1,"n":1}`)
	dir := t.TempDir()
	j := &e2e.Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	j.Put("shop.sql", "SET connections.kafka.brokers = '"+strings.Join(b.Addrs, ",")+"';"+settings+`
		CREATE TABLE t (id int PRIMARY KEY, n int) WITH (connector = 'kafka', topics = 't', format = 'json');
		CREATE MATERIALIZED VIEW same AS SELECT id, n * 7 AS n FROM t;`+firstViews)
	return j, b
}

// showsValue checks the one value of a view.
func showsValue(j *e2e.Job, view, want string, flags ...string) {
	j.T.Helper()
	args := append([]string{"query", "--sql", "SELECT '<' || n || '>' FROM " + view}, flags...)
	j.Tells(j.Succeeds(args...), "<"+want+">")
}

func showsFirstVersion(j *e2e.Job, flags ...string) {
	j.T.Helper()
	showsValue(j, "base", "100", flags...)
	showsValue(j, "shown", "10", flags...)
	showsValue(j, "doubled", "2", flags...)
}

func TestAStandbyAnswersWithTheVersionOfItsStore(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, kafkaJournal+autoMigration)
	leader := j.Replica().Holding("--standby")
	leader.Job.AwaitNext(1)
	j.Replace(firstViews, secondViews)
	standby := j.Replica().Holding("--standby", e2e.AnyPostgresPort)
	standby.AwaitReady()

	showsFirstVersion(standby.Job)
	standby.Job.RefusesRead(notComputed, "query", "added")
	session := standby.Job.Session()
	j.Tells(e2e.ReadAfter(t, session, "now", "SELECT count(*) FROM added"), notComputed)
	j.Tells(e2e.ReadAfter(t, session, "now", "SELECT status FROM tridentd.views WHERE name = 'added'"), "loading")
	if status, body := standby.Get("/api/v1/states/added/rows"); status != http.StatusServiceUnavailable {
		t.Errorf("a page of the added view gives %d: %s", status, body)
	}

	leader.Terminate(0)
	standby.Job.AwaitAnswer(session, "SELECT '<' || n || '>' FROM added", "<3>")
	showsValue(standby.Job, "base", "1")
	showsValue(standby.Job, "shown", "10")
}

func TestAStoppedOrHeldPipelineAnswersWithTheVersionOfItsStore(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, "")
	j.Run(0)
	j.Replace(firstViews, secondViews)
	showsFirstVersion(j)
	j.RefusesRead("tridentd migrate", "query", "--sql", "TABLE added")

	held := j.Holding()
	held.AwaitStop(batch.CodePlanChanged)
	j.Eventually(func() bool {
		status, _ := held.Get("/api/v1/states/same")
		return status == http.StatusOK
	})
	for view, want := range map[string]string{"base": "100", "added": notComputed} {
		_, body := held.Get("/api/v1/states/" + view + "/rows")
		j.Tells(body, want)
	}
}

func TestAnEarlierTxidIsReadWithItsOwnVersion(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, "")
	j.Run(0)
	asOf := fmt.Sprint("--at-txid=", j.CommittedTxid())
	j.Replace(firstViews, secondViews)
	j.Does("migrate", "--rebuild", "all") // which takes a savepoint
	showsFirstVersion(j, asOf)
	j.RefusesRead("the history of view added begins at txid 2, where it was added", "query", "added", asOf)
	j.RefusesRead(notComputed, "query", "--sql", "TABLE added", asOf)
}

// A cluster does not store the statements of its version.
func TestAWorkerRefusesTheViewsThatDifferFromItsStore(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, twoSlots+autoMigration)
	old := []*e2e.Pod{startWorker(j, "a"), startWorker(j, "b")}
	awaitOwners(old[0], "a", "b")
	old[0].Job.AwaitState("same", "1,7")
	j.Replace(firstViews, secondViews)
	next := startWorker(j, "c")
	next.AwaitReady()
	next.Job.AwaitState("same", "1,7")
	for _, view := range []string{"base", "shown", "doubled", "added"} {
		next.Job.RefusesRead(notComputed, "query", "--sql", "TABLE "+view)
	}
}

func TestAViewThatIsNoLongerMaterializedIsComputed(t *testing.T) {
	t.Parallel()
	j, b := newVersions(t, "")
	j.Run(0)
	j.Replace("MATERIALIZED VIEW same", "VIEW same")
	b.Produce("t", `{"id":1,"n":2}`)
	j.Run(0) // which keeps the view's rows
	showsValue(j, "same", "14")
}

func TestWaitCaughtUpWaitsForTheOwnVersion(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{"alone": "", "journal": kafkaJournal, "cluster": twoSlots} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j, b := newVersions(t, settings+autoMigration)
			h, stop := j.Embed(engine.Options{})
			e2e.WantCaughtUp(t, h, "base", 100)
			stop()
			j.Replace(firstViews, secondViews)
			h, _ = j.Embed(engine.Options{})
			e2e.WantCaughtUp(t, h, "base", 1)
			if settings == "" {
				return
			}
			second, _ := j.Replica().Embed(engine.Options{Standby: true, Worker: "second"})
			b.Produce("t", `{"id":1,"n":2}`)
			e2e.WantCaughtUp(t, second, "added", 6)
		})
	}
}

func TestReadViewWaitsForAnAddedView(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, autoMigration)
	j.Run(0)
	j.Replace(firstViews, secondViews)
	h, _ := j.Embed(engine.Options{})
	e2e.WantView(t, h, "added", 3)
}

func TestAnEmbeddedStandbyReportsThatItsLeaderDiffers(t *testing.T) {
	t.Parallel()
	j, _ := newVersions(t, kafkaJournal+autoMigration)
	leader, _ := j.Embed(engine.Options{})
	e2e.WantCaughtUp(t, leader, "base", 100)
	j.Replace(firstViews, secondViews)
	standby, _ := j.Replica().Embed(engine.Options{Standby: true})
	j.Tells(fmt.Sprint(standby.WaitCaughtUp(t.Context())), "another version")
	e2e.WantView(t, standby, "shown", 10)
	_, _, err := engine.ReadView[struct{ N int }](t.Context(), standby, "added")
	j.Tells(fmt.Sprint(err), "another version")
	_, _, err = engine.ReadState[int, int](t.Context(), standby, "doubled")
	j.Tells(fmt.Sprint(err), notComputed)
}
