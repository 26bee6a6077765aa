//go:build realsql && unix

package pgtables_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const (
	notesTable = "notes (id int PRIMARY KEY, score int, body text, author text)"
	// The body is stored out of line, so an update of another column does not send it.
	createNotes = "CREATE TABLE " + notesTable + `; ALTER TABLE notes ALTER body SET STORAGE EXTERNAL;
		INSERT INTO notes SELECT i, i, repeat('x', 3000 * i), 'ann' FROM generate_series(1, 3) i`
	changeNotes = "UPDATE notes SET id = id + 10, score = score * 2, author = author || '+'"
)

// declareNotes writes a file that reads all columns but score.
func declareNotes(r *e2e.Replicated, settings string) {
	r.Declare(e2e.StoreUsed+settings, []string{notesTable}, "sizes", "SELECT id, author, length(body) AS n FROM notes")
}

// declareScores writes a file that reads all columns.
func declareScores(r *e2e.Replicated, settings string) {
	declareNotes(r, settings)
	r.AddView("scores", "SELECT id, score FROM notes")
}

func TestPostgresReloadWithFewerColumnsCopiesNothing(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createNotes)
	declareScores(r, "")
	r.CatchesUp()
	stop := r.Start()
	r.SQL(changeNotes)
	r.Follows()

	r.Does("pause")
	r.SQL(changeNotes)
	r.Await("records with the old columns are pending", func(st *server.Status) bool {
		return len(st.Partitions) > 0 && st.Partitions[0].Lag > 0
	})
	declareNotes(r, "")
	r.Tells(r.Does("reload"), "the values of column score are deleted")
	r.Does("resume")
	r.SQL(changeNotes)
	r.Follows()
	r.FailsWith(batch.CodeConfiguration, "query", "--sql", "SELECT score FROM notes").Says("is not stored")
	r.Does("replay", "--verify")

	declareScores(r, "")
	r.Does("reload")
	r.Follows()
	declareNotes(r, "")
	r.Does("reload")
	r.SQL(changeNotes)
	r.Follows()
	if _, log := stop(); strings.Count(log, "a table is copied") != 1 {
		t.Errorf("only the column that has returned needs a copy:\n%s", log)
	}
}

func TestPostgresTakeoverWithFewerColumnsCopiesNothing(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createNotes)
	settings := r.WithJournal("60s")
	declareScores(r, settings)
	old := r.StartReplica()
	r.FollowsOn(old)
	declareNotes(r, settings)
	next := r.StartReplica()
	next.AwaitReady()
	old.Terminate(0)
	r.SQL(changeNotes)
	r.Until("it has switched", func() bool { return next.Status().Ready })
	r.FollowsOn(next)
	migrations := strings.Join(next.Job.Migrations(), "\n")
	r.Tells(migrations, "alter notes")
	r.Lacks(migrations, "fetch")
}

func TestPostgresColumnsLeaveAndReturnWhileStopped(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]func(*e2e.Replicated){
		"without a run": func(*e2e.Replicated) {},
		"with a run":    func(r *e2e.Replicated) { r.CopiesNothing() },
		"with a rebuild": func(r *e2e.Replicated) {
			r.CopiesNothing()
			r.Does("migrate", "--rebuild", "all")
			r.CopiesNothing()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := e2e.NewReplicated(t, createNotes)
			declareScores(r, "")
			r.CatchesUp()
			declareNotes(r, "")
			r.Does("migrate")
			r.SQL(changeNotes + " WHERE id = 1")
			between(r)
			declareScores(r, "")
			r.Does("migrate")
			r.FailsWith(batch.CodeLoading, "query", "scores")
			r.CatchesUp()
		})
	}
}

func TestPostgresRemovingATroublesomeColumnHeals(t *testing.T) {
	t.Parallel()
	t.Run("rows were rejected for it", func(t *testing.T) {
		t.Parallel()
		const settings = "SET migration.auto = true; SET on_bad_record = 'skip';"
		r := e2e.NewReplicated(t, createNotes+"; UPDATE notes SET score = 100000 WHERE id = 1")
		declareScores(r, settings)
		r.Replace("score int", "score smallint")
		r.Run(0)
		r.Holds("scores", "2,2", "3,3")
		declareNotes(r, settings)
		r.CatchesUp()
	})
	t.Run("it is lost", func(t *testing.T) {
		t.Parallel()
		const settings = "SET migration.auto = true; SET connections.postgres.follow_schema = true;"
		r := e2e.NewReplicated(t, createNotes)
		declareNotes(r, settings+"CREATE VIEW scores AS SELECT score FROM notes;")
		r.CatchesUp()
		r.SQL(changeNotes, "ALTER TABLE notes DROP score")
		r.Tells(r.CatchesUp(), "cannot read column score")
		declareNotes(r, settings)
		r.Lacks(r.CopiesNothing(), "cannot read column score")
		r.SQL("ALTER TABLE notes ADD score int DEFAULT 5")
		declareScores(r, settings)
		r.CatchesUp()
	})
	t.Run("it has a gap", func(t *testing.T) {
		t.Parallel()
		const settings = "SET migration.auto = true;"
		r := e2e.NewReplicated(t, createNotes)
		declareScores(r, settings)
		r.CatchesUp()
		r.SQL("ALTER TABLE notes DROP score; ALTER TABLE notes ADD score int", changeNotes)
		r.Refused(4, "dropped and added again")
		declareNotes(r, settings)
		r.CatchesUp()
	})
}
