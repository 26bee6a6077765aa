//go:build realsql && unix

package daemon_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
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
func (r *replicated) declareNotes(settings string) {
	r.declare(storeUsed+settings, []string{notesTable}, "sizes", "SELECT id, author, length(body) AS n FROM notes")
}

// declareScores writes a file that reads all columns.
func (r *replicated) declareScores(settings string) {
	r.declareNotes(settings)
	r.addView("scores", "SELECT id, score FROM notes")
}

func TestPostgresReloadWithFewerColumnsCopiesNothing(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createNotes)
	r.declareScores("")
	r.catchesUp()
	stop := r.start()
	r.sql(changeNotes)
	r.follows()

	r.does("pause")
	r.sql(changeNotes)
	r.await("records with the old columns are pending", func(st *server.Status) bool {
		return len(st.Partitions) > 0 && st.Partitions[0].Lag > 0
	})
	r.declareNotes("")
	r.tells(r.does("reload"), "the values of column score are deleted")
	r.does("resume")
	r.sql(changeNotes)
	r.follows()
	r.failsWith(batch.CodeConfiguration, "query", "--sql", "SELECT score FROM notes").says("is not stored")
	r.does("replay", "--verify")

	r.declareScores("")
	r.does("reload")
	r.follows()
	r.declareNotes("")
	r.does("reload")
	r.sql(changeNotes)
	r.follows()
	if _, log := stop(); strings.Count(log, "a table is copied") != 1 {
		t.Errorf("only the column that has returned needs a copy:\n%s", log)
	}
}

func TestPostgresTakeoverWithFewerColumnsCopiesNothing(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createNotes)
	settings := r.withJournal("60s")
	r.declareScores(settings)
	old := r.startReplica()
	r.followsOn(old)
	r.declareNotes(settings)
	next := r.startReplica()
	next.awaitReady()
	old.terminate(0)
	r.sql(changeNotes)
	r.until("it has switched", func() bool { return next.status().Ready })
	r.followsOn(next)
	migrations := strings.Join(next.j.migrations(), "\n")
	r.tells(migrations, "alter notes")
	r.lacks(migrations, "fetch")
}

func TestPostgresColumnsLeaveAndReturnWhileStopped(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]func(*replicated){
		"without a run": func(*replicated) {},
		"with a run":    func(r *replicated) { r.copiesNothing() },
		"with a rebuild": func(r *replicated) {
			r.copiesNothing()
			r.does("migrate", "--rebuild", "all")
			r.copiesNothing()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplicated(t, createNotes)
			r.declareScores("")
			r.catchesUp()
			r.declareNotes("")
			r.does("migrate")
			r.sql(changeNotes + " WHERE id = 1")
			between(r)
			r.declareScores("")
			r.does("migrate")
			r.failsWith(batch.CodeLoading, "query", "scores")
			r.catchesUp()
		})
	}
}

func TestPostgresRemovingATroublesomeColumnHeals(t *testing.T) {
	t.Parallel()
	t.Run("rows were rejected for it", func(t *testing.T) {
		t.Parallel()
		const settings = "SET migration.auto = true; SET on_bad_record = 'skip';"
		r := newReplicated(t, createNotes+"; UPDATE notes SET score = 100000 WHERE id = 1")
		r.declareScores(settings)
		r.replace("score int", "score smallint")
		r.run(0)
		r.holds("scores", "2,2", "3,3")
		r.declareNotes(settings)
		r.catchesUp()
	})
	t.Run("it is lost", func(t *testing.T) {
		t.Parallel()
		const settings = "SET migration.auto = true; SET connections.postgres.follow_schema = true;"
		r := newReplicated(t, createNotes)
		r.declareNotes(settings + "CREATE VIEW scores AS SELECT score FROM notes;")
		r.catchesUp()
		r.sql(changeNotes, "ALTER TABLE notes DROP score")
		r.tells(r.catchesUp(), "cannot read column score")
		r.declareNotes(settings)
		r.lacks(r.copiesNothing(), "cannot read column score")
		r.sql("ALTER TABLE notes ADD score int DEFAULT 5")
		r.declareScores(settings)
		r.catchesUp()
	})
	t.Run("it has a gap", func(t *testing.T) {
		t.Parallel()
		const settings = "SET migration.auto = true;"
		r := newReplicated(t, createNotes)
		r.declareScores(settings)
		r.catchesUp()
		r.sql("ALTER TABLE notes DROP score; ALTER TABLE notes ADD score int", changeNotes)
		r.refused(4, "dropped and added again")
		r.declareNotes(settings)
		r.catchesUp()
	})
}
