package file

import (
	"maps"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/batch"
)

// lostAtStart returns the error with which the engine refuses a start.
func lostAtStart(r *run, saved map[batch.Partition]batch.Position) error {
	listed := r.em.Partitions()
	unlisted := slices.DeleteFunc(slices.Collect(maps.Values(saved)), func(p batch.Position) bool {
		return slices.Contains(listed, p.Partition)
	})
	_, err := r.em.findLost(unlisted)
	return err
}

// Only on Linux does the source hold a log open, and so see what it had when it was deleted.
func TestARestartStopsForALogThatWasReplacedWithUnreadLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		source := Paths("app.log").Rotate(true)
		d.log("a")
		var notes noteStore
		r := notes.start(t, d, source, nil)
		r.expect("a")
		synctest.Wait()
		d.log("b")
		d.must(os.Remove(d.path("app.log")))
		d.log("c")
		r.em.pollOnce() // only a second search stops the run
		r.expect("c")
		r.close()
		saved := r.at

		for range 2 {
			r = notes.start(t, d, source, saved)
			wantError(t, lostAtStart(r, saved), batch.CodeFileMissing, "put the rotated file next to the log")
			r.close()
		}

		accepting := noteStore{files: notes.files}
		for _, s := range []Source{source.IgnoreLostLines(), source} {
			r = accepting.start(t, d, s, saved)
			d.must(lostAtStart(r, saved))
			r.close()
		}

		d.must(os.Mkdir(d.path("old"), 0o755))
		put(t, d.path("old/app.log.1"), "a\nb\n")
		r = notes.start(t, d, source, saved)
		defer r.close()
		d.must(lostAtStart(r, saved))
		r.expect("b")
	})
}
