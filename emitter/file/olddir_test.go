package file

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/logging"
)

// movedLog is a log whose rotated files are moved to another directory.
type movedLog struct {
	logDir
	t   *testing.T
	old string // relative to the log's directory

	mu       sync.Mutex
	warnings []string
}

func newMovedLog(t *testing.T, old string) *movedLog {
	l := &movedLog{logDir: logDir{t, filepath.Join(t.TempDir(), "var", "logs")}, t: t, old: old}
	l.must(os.MkdirAll(l.dir, 0o755))
	l.must(os.MkdirAll(l.path(old), 0o755))
	return l
}

func (l *movedLog) open(paths ...string) *Emitter {
	em := openSource(l.t, l.dir, Paths(append(paths, "app.log")...).Rotate(true), emitter.Lines)
	em.log = logging.Attach(hclog.NewNullLogger(), func(w logging.Warning) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.warnings = append(l.warnings, w.Text)
	})
	return em
}

func (l *movedLog) hasWarned(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.warnings, func(w string) bool { return strings.Contains(w, text) })
}

// rotate does what logrotate does. how is create, compress or copytruncate.
func (l *movedLog) rotate(how string) {
	name := func(n int, ext string) string { return fmt.Sprintf("%s/app.log.%d%s", l.old, n, ext) }
	for n := 5; n > 0; n-- {
		for _, ext := range []string{"", ".gz"} {
			if _, err := os.Stat(l.path(name(n, ext))); err == nil {
				l.rename(name(n, ext), name(n+1, ext))
			}
		}
	}
	if how == "copytruncate" {
		l.copy("app.log", name(1, ""))
		l.must(os.Truncate(l.path("app.log"), 0))
		return
	}
	l.rename("app.log", name(1, ""))
	if how == "compress" {
		l.gzip(name(1, ""))
	}
}

// between runs f between two listings, and while no worker reads.
func between(r *run, f func()) {
	r.until("end of all files", func() bool {
		return !slices.ContainsFunc(r.em.Status(), func(s emitter.Status) bool { return !s.AtEnd })
	})
	r.em.looking.Lock()
	defer r.em.looking.Unlock()
	r.em.mu.Lock()
	defer r.em.mu.Unlock()
	f()
}

func TestNoLineIsLostInAnOldDir(t *testing.T) {
	for _, old := range []string{"old", "../archive"} {
		for _, how := range []string{"create", "compress", "copytruncate"} {
			t.Run(old+" "+how, func(t *testing.T) {
				l := newMovedLog(t, old)
				l.log("history")
				l.rotate(how)
				l.log("a")
				r := mustBegin(t, l.open(), nil)
				ranges := r.expect("a")
				between(r, func() {
					l.log("b")
					l.rotate(how)
					l.log("c")
				})
				ranges = append(ranges, r.expect("b", "c")...)
				r.close()

				l.log("d")
				l.rotate(how)
				l.log("e")
				l.rotate(how)
				l.log("f")
				r = mustBegin(t, l.open(), r.at)
				ranges = append(ranges, r.expect("d", "e", "f")...)
				r.close()

				replay := &run{t: t, em: l.open()}
				defer replay.close()
				_, err := replay.em.Open(t.Context(), nil, false)
				l.must(err)
				var again []batch.Record
				for _, g := range ranges {
					again = append(again, replay.records(g)...)
				}
				if got := strings.Join(values(again), ""); got != "abcdef" || l.hasWarned("") {
					t.Errorf("a replay reads %q; warnings %q", got, l.warnings)
				}
			})
		}
	}
}

func TestRunFollowsALogToADistantDirectory(t *testing.T) {
	l := newMovedLog(t, "../../far/away")
	l.log("a")
	r := mustBegin(t, l.open(), nil)
	defer r.close()
	r.expect("a")
	between(r, func() {
		l.log("b")
		l.rotate("compress")
		l.log("c")
	})
	if tracksOpenFiles {
		r.expect("b", "c")
		r.until("advice", func() bool { return l.hasWarned("a restart and a replay do not find them") })
	} else {
		r.until("warning", func() bool { return l.hasWarned("lines may have been lost") })
	}
}

func TestLostLinesAreReportedAndTheRemedyReadsThem(t *testing.T) {
	for _, isStopped := range []bool{true, false} {
		l := newMovedLog(t, "../../far/away")
		l.log("a")
		r := mustBegin(t, l.open(), nil)
		r.expect("a")
		rotate := func() {
			l.log("b")
			l.rotate("copytruncate")
			l.log("c")
		}
		if isStopped {
			r.close()
			rotate()
			em := l.open()
			em.source.ignoresLostLines = true
			r = mustBegin(t, em, r.at)
		} else {
			between(r, rotate)
		}
		r.expect("c")
		r.until("warning", func() bool { return l.hasWarned("lines may have been lost: the log was rotated or deleted after 1 ") })
		r.close()

		r = mustBegin(t, l.open(l.old+"/app.log*"), r.at)
		r.expect("b")
		r.close()
	}
}

func TestRotatedFilesOfAnotherLogAreNotTaken(t *testing.T) {
	l := newMovedLog(t, "../other")
	l.log("started")
	r := mustBegin(t, l.open(), nil)
	r.expect("started")
	r.close()
	put(t, l.path("../other/app.log.1"), "started\nforeign\n")
	put(t, l.path("../other/app.log"), "foreign too\n")
	put(t, l.path("app.log"), "new\n")
	em := l.open()
	em.source.ignoresLostLines = true
	r = mustBegin(t, em, r.at)
	defer r.close()
	if _, got := r.drain(); !slices.Equal(values(got), []string{"new"}) {
		t.Errorf("records %q", values(got))
	}
}

func TestLogThatIsRotatedBeforeItsFirstRecordGetsAWarning(t *testing.T) {
	for _, isStopped := range []bool{true, false} {
		l := newMovedLog(t, "old")
		put(t, l.path("app.log"), "")
		r := mustBegin(t, l.open(), nil)
		rotate := func() {
			l.log("a")
			l.rotate("create")
			l.log("b")
		}
		if isStopped {
			r.close()
			rotate()
			r = &run{t: t, em: l.open(), at: r.at}
			starts, err := r.em.Open(t.Context(), nil, false)
			l.must(err)
			r.admit(starts)
		} else {
			between(r, rotate)
		}
		r.expect("b")
		if !l.hasWarned("lines may have been lost: old/app.log.1 ") {
			t.Errorf("stopped: %t; warnings %q", isStopped, l.warnings)
		}
		r.close()

		r = mustBegin(t, l.open("old/app.log*"), r.at)
		r.expect("a")
		r.close()
	}
}

func TestHistoryOfAnEmptyLogGetsNoWarning(t *testing.T) {
	l := newMovedLog(t, "old")
	l.log("history")
	l.rotate("copytruncate")
	r := mustBegin(t, l.open(), nil)
	defer r.close()
	l.log("a")
	r.expect("a")
	if l.hasWarned("") {
		t.Errorf("warnings %q", l.warnings)
	}
}
