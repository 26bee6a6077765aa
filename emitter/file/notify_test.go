package file

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/fswatch"
)

// unpolled returns an emitter that never polls.
func unpolled(t *testing.T, dir string, s Source) *Emitter {
	t.Helper()
	em := openSource(t, dir, s, emitter.Lines)
	em.source.poll = 24 * time.Hour
	return em
}

// notified begins a run that learns of changes only from notifications.
func notified(t *testing.T, dir string, s Source) *run {
	t.Helper()
	r := mustBegin(t, unpolled(t, dir, s), nil)
	t.Cleanup(r.close)
	return r
}

// byHand begins a run in which the test polls, and makes the listings that notifications would cause.
func byHand(t *testing.T, dir string, s Source) *run {
	t.Helper()
	em := unpolled(t, dir, s)
	em.source.notify = false
	r := mustBegin(t, em, nil)
	t.Cleanup(r.close)
	return r
}

// follows appends lines to a file, and expects each. Only the first few can be found by the listings that follow a
// change of the watches.
func (r *run) follows(path string) {
	r.t.Helper()
	for i := range 6 {
		line := fmt.Sprint(filepath.Base(path), " ", i)
		appendFile(r.t, path, line+"\n")
		r.expect(line)
	}
}

func needDirectoryWatches(t *testing.T) {
	t.Helper()
	if !fswatch.Directories {
		t.Skip("this system finds new files only by polling")
	}
}

func TestNotifiedOfAppendedLines(t *testing.T) {
	for name, s := range map[string]Source{
		"named": Paths("app.log"), "matched": Paths("*.log"), "rotating": Paths("app.log").Rotate(true),
	} {
		for _, link := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " link=", link), func(t *testing.T) {
				d := logDir{t, filepath.Join(t.TempDir(), "[x]")}
				d.must(os.Mkdir(d.dir, 0o755))
				if link {
					d.must(os.Symlink(filepath.Join(t.TempDir(), "target"), d.path("app.log")))
				}
				d.log("first")
				r := notified(t, d.dir, s)
				r.expect("first")
				r.follows(d.path("app.log"))
			})
		}
	}
}

func TestNotifiedOfNewFiles(t *testing.T) {
	needDirectoryWatches(t)
	d := logDir{t, t.TempDir()}
	t.Chdir(d.dir)
	r := notified(t, "", Paths("in/*/day/*.log", "*.txt"))
	r.follows("top.txt")
	for _, dir := range []string{"in/a/day", "in/b/day"} {
		d.must(os.MkdirAll(dir, 0o755))
		r.follows(filepath.Join(dir, dir[3:4]+".log"))
	}
	d.must(os.RemoveAll("in"))
	d.must(os.MkdirAll("in/a/day", 0o755))
	r.follows("in/a/day/again.log")
}

func TestNotifiedOfRotation(t *testing.T) {
	needDirectoryWatches(t)
	d := logDir{t, t.TempDir()}
	d.log("a")
	r := notified(t, d.dir, Paths("app.log").Rotate(true))
	r.expect("a")
	d.log("b")
	d.rename("app.log", "app.log.1")
	r.expect("b")
	r.follows(d.path("app.log"))

	d.rename("app.log.1", "app.log.2")
	d.copy("app.log", "app.log.1")
	d.must(os.Truncate(d.path("app.log"), 0))
	d.log("c")
	r.expect("c")
}

func TestNotifiedOfAReplacedFile(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("a")
	r := notified(t, d.dir, Paths("app.log"))
	r.expect("a")
	put(t, d.path("next"), "a\nb\n")
	d.rename("next", "app.log")
	r.expect("b")
	r.follows(d.path("app.log"))
}

func TestNoNotifiedLineIsMissed(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("first")
	r := notified(t, d.dir, Paths("app.log"))
	r.expect("first")
	for round := range 20 {
		var lines []string
		for i := range 1 + round*round {
			lines = append(lines, fmt.Sprint(round, " ", i))
			d.log(lines[i])
		}
		r.expect(lines...)
	}
}

func TestNotificationsLeaveJudgementsToPolls(t *testing.T) {
	t.Run("unfinished files", func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		r := byHand(t, d.dir, Paths("*"))
		put(t, d.path("empty"), "")
		put(t, d.path("upload.tmp"), "x\n")
		put(t, d.path("whole.gz"), compress("gzip", "y\n"))
		put(t, d.path("begun"), compress("zstd", "z\n")[:3])
		r.em.listNotified()
		r.em.listNotified()
		if got := r.em.Discovered(); len(got) > 0 {
			t.Fatalf("discovered %v", got)
		}
		d.must(os.Remove(d.path("begun")))
		d.must(os.Remove(d.path("upload.tmp")))
		r.em.pollOnce()
		r.em.listNotified()
		r.em.pollOnce()
		r.expect("y")
	})
	t.Run("a growing compressed log", func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		r := byHand(t, d.dir, Paths("app.log*").Rotate(true))
		put(t, d.path("app.log.1.gz"), compress("gzip", "a\n"))
		r.em.pollOnce()
		r.em.listNotified()
		if got := r.em.Discovered(); len(got) > 0 {
			t.Fatalf("discovered %v", got)
		}
		r.em.pollOnce()
		r.expect("a")
	})
	t.Run("a file that is being rewritten", func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		d.log("a", "b")
		r := byHand(t, d.dir, Paths("app.log"))
		r.expect("a", "b")
		r.idle(part("app.log"))
		put(t, d.path("app.log"), "a\n")
		r.em.listNotified()
		r.idle(part("app.log"))
		d.log("b", "c")
		r.em.listNotified()
		r.expect("c")
	})
	t.Run("half a line after Ends", func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		d.log("a")
		r := byHand(t, d.dir, Paths("app.log"))
		_, err := r.em.Ends(context.Background())
		d.must(err)
		r.expect("a")
		for _, c := range [][2]string{{"b\nha", "b"}, {"lf\nlast", "half"}} {
			r.idle(part("app.log"))
			appendFile(t, d.path("app.log"), c[0])
			r.em.listNotified()
			r.expect(c[1])
		}
		r.idle(part("app.log"))
		r.em.pollOnce()
		r.em.pollOnce()
		r.expect("last")
	})
}

// The listings at the start of a bounded run must not make the last line of a file wait for polls.
func TestAnUnreadFileDoesNotCountAsGrowing(t *testing.T) {
	d := logDir{t, t.TempDir()}
	put(t, d.path("a"), "first\n")
	put(t, d.path("b"), "last")
	em := unpolled(t, d.dir, Paths("*"))
	em.source.notify, em.source.files, em.source.ahead = false, 1, 1 // b is not read before a is planned
	r := mustBegin(t, em, nil)
	t.Cleanup(r.close)
	_, err := em.Ends(context.Background())
	d.must(err)
	em.listNotified()
	r.expect("first", "last")
}

func TestOnlyTheSourcesPathsCauseListings(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("a")
	r := byHand(t, d.dir, Paths("*.log", "in/*/*"))
	r.expect("a")
	n := newNotifier(r.em)
	defer n.close()
	for name, want := range map[string]bool{
		"app.log": false, "other.txt": false, "in/a/b.tmp": false, "new.log": true, "in": true, "in/a": true, "in/a/b": true,
	} {
		if got := slices.ContainsFunc(r.em.wakeGrownAmong([]string{d.path(name)}, n.rest), n.concerns); got != want {
			t.Errorf("a listing after a change of %s: %t, want %t", name, got, want)
		}
	}
}

// TestSchedule simulates ten seconds in which a new file is written every 100 µs.
func TestSchedule(t *testing.T) {
	for _, c := range []struct {
		listingTakes    time.Duration
		atLeast, atMost int
	}{{0, 80, 104}, {50 * time.Millisecond, 9, 11}} {
		s, start := newSchedule(), time.Unix(1, 0)
		if _, _, ok := s.due(); ok {
			t.Fatal("something is due without a notification")
		}
		checks, listings := 0, 0
		for now := start; now.Sub(start) < 10*time.Second; now = now.Add(100 * time.Microsecond) {
			s.notified = true
			switch at, listing, _ := s.due(); {
			case at.After(now) && checks == 0:
				t.Fatal("the first notification waits")
			case at.After(now):
			case listing:
				s.listed(now, now.Add(c.listingTakes))
				listings++
			default:
				s.checked(now, now)
				s.wantListing(now)
				checks++
			}
		}
		if checks < 900 || checks > 1016 || listings < c.atLeast || listings > c.atMost {
			t.Errorf("%d checks, and %d listings of %s", checks, listings, c.listingTakes)
		}
	}
}

func TestSignalsWaitForTheEndOfGathering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &Emitter{ready: make(chan struct{}, 1)}
		for range 2 {
			start := time.Now()
			e.gather(func() {})
			e.signal()
			time.Sleep(gatherTime / 2)
			e.gather(func() {}) // a writer that continues does not extend the wait
			<-e.Ready()
			if waited := time.Since(start); waited != gatherTime {
				t.Fatalf("the signal came after %v", waited)
			}
		}
	})
}
