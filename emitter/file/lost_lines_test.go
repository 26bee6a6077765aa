package file

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

func TestAStartIsRefusedIfTheOldFileOfALogIsGone(t *testing.T) {
	l := newMovedLog(t, "../../far/away")
	l.log("a")
	r := mustBegin(t, l.open(), nil)
	r.expect("a")
	r.close()
	l.log("b")
	l.rotate("create")
	l.log("c")
	_, err := begin(t, l.open(), r.at)
	wantError(t, err, batch.CodeFileMissing, "after 1 records", "add it to paths", "ignore_lost_lines: true")

	source := Paths("app.log").Rotate(true)
	saved := emitter.SurveyQuery{Saved: []batch.Position{r.at[part("app.log")]}}
	_, err = source.Survey(t.Context(), "src", emitter.Lines, emitter.Env{Dir: l.dir, Logger: r.em.log}, saved)
	l.must(err)

	whole := mustBegin(t, l.open(l.old+"/app.log*"), r.at)
	whole.expect("b", "c")
	whole.close()

	r = mustBegin(t, openSource(t, l.dir, source.IgnoreLostLines(), emitter.Lines), r.at)
	r.expect("c")
	r.close()
	mustBegin(t, l.open(), r.at).close() // the setting is needed only once
}

// deleting reads the line a from a log with some text, appends more, deletes the log, and returns the source's error.
func deleting(t *testing.T, source Source, text, more string) (err error) {
	synctest.Test(t, func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		put(t, d.path("app.log"), text)
		r := byHand(t, d.dir, source)
		r.expect("a")
		synctest.Wait()
		appendFile(t, d.path("app.log"), more)
		d.must(os.Remove(d.path("app.log")))
		for range 2 {
			r.em.pollOnce()
			synctest.Wait()
		}
		err = r.em.Err()
	})
	return err
}

func TestALogThatIsDeletedWithUnreadLinesStopsTheRun(t *testing.T) {
	source := Paths("app.log").Rotate(true)
	if tracksOpenFiles {
		wantError(t, deleting(t, source, "a\n", "b\n"), batch.CodeFileMissing, "further lines after 1 records")
	}
	if err := deleting(t, source, "a\n", ""); err != nil {
		t.Errorf("all lines have been read: %v", err)
	}
	if err := deleting(t, source.IgnoreLostLines(), "a\n", "b\n"); err != nil {
		t.Errorf("with the setting: %v", err)
	}
}

func TestAFileThatIsDeletedWithoutItsLastLineEndStopsTheRun(t *testing.T) {
	wantError(t, deleting(t, Paths("*"), "a\nb", ""), batch.CodeFileMissing, "end its last line", "ignore_lost_lines: true")
	if err := deleting(t, Paths("*").IgnoreLostLines(), "a\nb", ""); err != nil {
		t.Errorf("with the setting: %v", err)
	}
}
