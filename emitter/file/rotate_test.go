package file

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// logDir is a directory with a log named app.log, and the operations of log rotation.
type logDir struct {
	t   fataler
	dir string
}

func (d logDir) path(name string) string { return filepath.Join(d.dir, name) }

func (d logDir) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("%v", err)
	}
}

func (d logDir) log(lines ...string) {
	appendFile(d.t, d.path("app.log"), strings.Join(lines, "\n")+"\n")
}

func (d logDir) rename(from, to string) { d.must(os.Rename(d.path(from), d.path(to))) }

func (d logDir) copy(from, to string) {
	data, err := os.ReadFile(d.path(from))
	d.must(err)
	if strings.HasSuffix(to, ".gz") {
		data = []byte(compress("gzip", string(data)))
	}
	d.must(os.WriteFile(d.path(".copy"), data, 0o644)) // a poll must not find it empty
	d.rename(".copy", to)
}

func (d logDir) gzip(name string) {
	d.copy(name, name+".gz")
	d.must(os.Remove(d.path(name)))
}

// refill overwrites the log in place, which is how a truncation looks if it is refilled between two polls.
func (d logDir) refill(text string) {
	f, err := os.OpenFile(d.path("app.log"), os.O_WRONLY, 0)
	d.must(err)
	defer f.Close()
	_, err = f.WriteString(text)
	d.must(err)
}

func TestRefilledFileStopsTheRun(t *testing.T) {
	for _, c := range []struct {
		name           string
		lines, refills int
	}{{"longer", 3, 5}, {"large", 3000, 3001}} {
		t.Run(c.name, func(t *testing.T) {
			d := logDir{t, t.TempDir()}
			put(t, d.path("app.log"), strings.Repeat(strings.Repeat("a", 99)+"\n", c.lines))
			em := open(t, d.dir, emitter.Lines, "app.log")
			em.source.block = 1 << 20
			r := mustBegin(t, em, nil)
			defer r.close()
			r.take(part("app.log"), c.lines)
			r.idle(part("app.log"))
			d.refill(strings.Repeat(strings.Repeat("b", 99)+"\n", c.refills))
			r.until("error", func() bool { return r.em.Err() != nil })
			wantError(t, r.em.Err(), batch.CodeFileChanged, "rotate: true")
		})
	}
}

func TestFileRefilledWhileItIsOpenStopsTheRun(t *testing.T) {
	d := logDir{t, t.TempDir()}
	put(t, d.path("app.log"), strings.Repeat("aaaaaaa\n", 2000))
	r := mustBegin(t, open(t, d.dir, emitter.Lines, "app.log"), nil)
	defer r.close()
	r.take(part("app.log"), 10)
	d.refill(strings.Repeat("bbbbbbb\n", 2000))
	r.until("error", func() bool { r.step(); return r.em.Err() != nil })
	wantError(t, r.em.Err(), batch.CodeFileChanged)
}

func TestRotatedFileIsNotCountedTwice(t *testing.T) {
	for name, rotate := range map[string]func(logDir){
		"compressed":          func(d logDir) { d.gzip("app.log") },
		"compressed and kept": func(d logDir) { d.copy("app.log", "app.log.gz") },
		"copied":              func(d logDir) { d.copy("app.log", "app.log-20260131") },
		"same stem":           func(d logDir) { d.copy("app.log", "app.gz") },
		"date in the name":    func(d logDir) { d.copy("app.log", "app-20260131.log") },
		"renamed":             func(d logDir) { d.rename("app.log", "app-old.log") },
	} {
		t.Run(name, func(t *testing.T) {
			d := logDir{t, t.TempDir()}
			d.log("a", "b")
			r := mustBegin(t, open(t, d.dir, emitter.Lines, "app*"), nil)
			r.expect("a", "b")
			r.idle(part("app.log"))
			rotate(d)
			r.until("error", func() bool { return r.em.Err() != nil || len(r.em.Discovered()) > 0 && name != "copied" })
			wantError(t, r.em.Err(), batch.CodeFileChanged, "counted twice", "rotate: true")
			r.close()

			_, err := begin(t, open(t, d.dir, emitter.Lines, "app*"), r.at)
			wantError(t, err, batch.CodeFileChanged, "counted twice")

			r = mustBegin(t, openSource(t, d.dir, Paths("app*").Rotate(true), emitter.Lines), r.at)
			if _, got := r.drain(); len(got) > 0 {
				t.Errorf("following the rotation reads %q again", values(got))
			}
			r.close()

			r = mustBegin(t, openSource(t, d.dir, Paths("app*").Rotate(false), emitter.Lines), r.at)
			r.expect("a", "b")
			r.close()
		})
	}
}

func TestCopyAtTheFirstStartIsNotCountedTwice(t *testing.T) {
	for _, name := range []string{"app.log.gz", "app.gz", "app-20260131.log", "app.log.1"} {
		d := logDir{t, t.TempDir()}
		d.log("a")
		d.copy("app.log", name)
		d.log("b")
		_, err := begin(t, open(t, d.dir, emitter.Lines, "app*"), nil)
		wantError(t, err, batch.CodeFileChanged, name, "counted twice")

		replay := open(t, d.dir, emitter.Lines, "app*")
		if starts, err := replay.Open(t.Context(), nil, false); err != nil || len(starts) > 0 || replay.Err() != nil {
			t.Errorf("opening for a replay gives %v, %v", starts, err)
		}
		replay.Discovered() // only a run asks
		wantError(t, replay.Err(), batch.CodeFileChanged, name)
		d.must(replay.Close(t.Context()))
	}
}

func TestRelatedFileWithoutRecordsIsNoCopy(t *testing.T) {
	d := logDir{t, t.TempDir()}
	put(t, d.path("a.csv"), "n\n1\n")
	put(t, d.path("a-1.csv"), "n\n")
	r := mustBegin(t, open(t, d.dir, emitter.CSV, "a*"), nil)
	defer r.close()
	r.expect("1")
}

func TestRotatedFileInAnUnknownCompressionStopsTheRun(t *testing.T) {
	for _, source := range []Source{Paths("app*"), Paths("app*").Rotate(true), Paths("app.log").Rotate(true)} {
		d := logDir{t, t.TempDir()}
		d.log("a")
		r := mustBegin(t, openSource(t, d.dir, source, emitter.Lines), nil)
		r.expect("a")
		r.close()
		d.must(os.Remove(d.path("app.log")))
		put(t, d.path("app.log.1.xz"), "\xfd7zXZ\x00\n")
		_, err := begin(t, openSource(t, d.dir, source, emitter.Lines), r.at)
		wantError(t, err, batch.CodeConfiguration, "app.log.1.xz", "gzip")
	}
}

func TestGenerationUnderASimilarNameIsNotSkipped(t *testing.T) {
	d := logDir{t, t.TempDir()}
	put(t, d.path("app-2025-12-31.log"), "history\n")
	d.log("a")
	source := Paths("app.log").Rotate(true)
	r := mustBegin(t, openSource(t, d.dir, source, emitter.Lines), nil)
	r.expect("a")
	r.close()
	d.rename("app.log", "app-2026-01-01.log")
	d.log("b")
	d.rename("app.log", "app-2026-01-02.log")
	d.log("c")
	_, err := begin(t, openSource(t, d.dir, source, emitter.Lines), r.at)
	wantError(t, err, batch.CodeFileChanged, "app-2026-01-02.log", "add the file to paths")

	r = mustBegin(t, openSource(t, d.dir, Paths("app.log", "app-2026*").Rotate(true), emitter.Lines), r.at)
	defer r.close()
	if _, got := r.drain(); !slices.Equal(slices.Sorted(slices.Values(values(got))), []string{"b", "c"}) {
		t.Errorf("records %q", values(got))
	}
}

func TestFileTakenOffThePathsIsNotAnOriginal(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("a")
	r := mustBegin(t, open(t, d.dir, emitter.Lines, "app.log"), nil)
	r.expect("a")
	r.close()
	d.rename("app.log", "copy.log")
	r = mustBegin(t, open(t, d.dir, emitter.Lines, "copy.log"), r.at)
	defer r.close()
	r.expect("a")
}

func TestEqualFilesAreBothRead(t *testing.T) {
	d := logDir{t, t.TempDir()}
	put(t, d.path("jan"), "a\n")
	r := mustBegin(t, open(t, d.dir, emitter.Lines, "*"), nil)
	defer r.close()
	r.expect("a")
	put(t, d.path("feb"), "a\n")
	r.expect("a")
}

// TestEachLineOfARotatedLogIsReadOnce rotates a log in random ways, while it is followed and while it is not.
func TestEachLineOfARotatedLogIsReadOnce(outer *testing.T) {
	rapid.Check(outer, func(t *rapid.T) {
		d := logDir{t, outer.TempDir()}
		source := Paths(rapid.SampledFrom([]string{"app.log", "app.log*"}).Draw(t, "paths")).Rotate(true)
		banner := rapid.Bool().Draw(t, "banner")
		var written, unread []string
		var ranges []batch.Range
		log := func(fresh bool) {
			lines := []string{fmt.Sprint("line ", strings.Repeat("x", len(written)))} // files differ in size
			if fresh && banner {
				lines = append([]string{"started"}, lines...)
			}
			d.log(lines...)
			written, unread = append(written, lines...), append(unread, lines...)
		}
		start := func(saved map[batch.Partition]batch.Position) *run {
			return mustBegin(t, openSource(outer, d.dir, source, emitter.Lines), saved)
		}
		log(true)
		r := start(nil)
		defer func() { r.close() }()
		var rotated []string // extensions, newest first
		for range rapid.IntRange(1, 3).Draw(t, "rounds") {
			stopped := rapid.Bool().Draw(t, "stopped")
			if stopped {
				r.close()
			}
			for range rapid.IntRange(1, 2).Draw(t, "rotations") {
				log(false)
				for i, ext := range slices.Backward(rotated) {
					d.rename(fmt.Sprintf("app.log.%d%s", i+1, ext), fmt.Sprintf("app.log.%d%s", i+2, ext))
				}
				if rapid.Bool().Draw(t, "copytruncate") {
					d.copy("app.log", "app.log.1")
					d.must(os.Truncate(d.path("app.log"), 0))
				} else {
					d.rename("app.log", "app.log.1")
				}
				log(true)
				rotated = append([]string{""}, rotated...)
				if rapid.Bool().Draw(t, "compress") {
					d.gzip("app.log.1")
					rotated[0] = ".gz"
				}
			}
			if stopped {
				r = start(r.at)
			}
			ranges, unread = append(ranges, r.expect(unread...)...), nil
		}
		r.close()
		r = start(r.at)
		if _, more := r.drain(); len(more) > 0 {
			t.Fatalf("a restart reads %q again", values(more))
		}
		var replayed []string
		for _, rg := range ranges {
			replayed = append(replayed, values(r.records(rg))...)
		}
		if !slices.Equal(replayed, written) {
			t.Fatalf("a replay reads %q, want %q", replayed, written)
		}
	})
}

func TestFilesRotatedBeforeTheFirstStartAreLeftAlone(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("old")
	d.rename("app.log", "app.log.1")
	put(t, d.path("app-1.log"), "another log\n")
	d.log("a")
	source := Paths("app.log").Rotate(true)
	r := mustBegin(t, openSource(t, d.dir, source, emitter.Lines), nil)
	r.expect("a")
	r.close()
	d.log("b")
	d.rename("app.log", "app-2026-01-31.log")
	d.log("c")
	r = mustBegin(t, openSource(t, d.dir, source, emitter.Lines), r.at)
	defer r.close()
	if _, got := r.drain(); !slices.Equal(values(got), []string{"b", "c"}) {
		t.Errorf("records %q", values(got))
	}
}

func TestCopyThatLacksTheLastLinesIsNotReadAgain(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("a")
	source := Paths("app.log*").Rotate(true)
	r := mustBegin(t, openSource(t, d.dir, source, emitter.Lines), nil)
	r.expect("a")
	d.copy("app.log", "app.log.1")
	d.log("b")
	r.expect("b")
	r.idle(part("app.log")) // a log that is truncated before the reader has seen its end stops the run
	put(t, d.path("app.log"), "c\n")
	r.expect("c")
	r.close()
	r = mustBegin(t, openSource(t, d.dir, source, emitter.Lines), r.at)
	defer r.close()
	if _, got := r.drain(); len(got) > 0 {
		t.Errorf("records %q", values(got))
	}
}

func TestOrderByNameReadsOneSequence(t *testing.T) {
	dir := t.TempDir()
	var want []string
	for i, n := range []int{900, 0, 1, 700, 800, 2, 0} { // more than may be read ahead
		var text strings.Builder
		for j := range n {
			want = append(want, fmt.Sprint(i, " ", j))
			text.WriteString(want[len(want)-1] + "\n")
		}
		put(t, filepath.Join(dir, fmt.Sprint(i)), text.String())
	}
	appendFile(t, filepath.Join(dir, "2"), "no line end")
	want = slices.Insert(want, 901, "no line end")
	r := mustBegin(t, openSource(t, dir, Paths("*").OrderByName(), emitter.Lines), nil)
	defer r.close()
	r.expect(want...)
	for _, st := range r.em.Status() {
		if st.Dormant == (st.Partition == part("5")) {
			t.Errorf("%v: dormant is %v; only the last file with records holds the watermark", st.Partition, st.Dormant)
		}
	}
}
