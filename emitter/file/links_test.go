package file

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/filetree"
)

func TestALinkedFileIsReadOnce(t *testing.T) {
	dir := tree(t, "logs/monday", "other/tuesday")
	for link, target := range map[string]string{
		"logs/current": "monday", "latest": "logs", "logs/x": "../other/tuesday", "logs/y": "x",
		"logs/w": "x",
	} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ glob, stored, want string }{
		{"logs/*", "", "logs/monday logs/x"},
		{"*/*", "", "logs/monday other/tuesday"},
		{"logs/c*", "", "logs/current"},
		{"logs/*", "logs/current logs/y", "logs/current logs/y"},
	} {
		saved := map[batch.Partition]batch.Position{}
		for name := range strings.FieldsSeq(c.stored) {
			r := mustBegin(t, open(t, dir, emitter.Lines, name), nil)
			r.take(part(name), 1)
			r.close()
			saved[part(name)] = r.at[part(name)]
		}
		var log strings.Builder
		em := open(t, dir, emitter.Lines, c.glob)
		em.log = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
		r := mustBegin(t, em, saved)
		if _, err := em.LiveEnds(t.Context()); err != nil { // it looks for files again
			t.Fatal(err)
		}
		r.admit(em.Discovered())
		var got []string
		for _, p := range em.Partitions() {
			got = append(got, p.Topic)
		}
		r.close()
		if strings.Join(got, " ") != c.want || strings.Contains(log.String(), "count twice") {
			t.Errorf("%s with positions in %q: %q, want %q; the log has %q", c.glob, c.stored, got, c.want, log.String())
		}
	}
}

func TestAFileThatHasBeenReadThroughALinkTooStopsTheRun(t *testing.T) {
	d := logDir{t, tree(t, "monday")}
	d.must(os.Symlink("monday", d.path("current")))
	saved := map[batch.Partition]batch.Position{}
	for _, name := range []string{"current", "monday"} {
		r := mustBegin(t, open(t, d.dir, emitter.Lines, name), nil)
		r.take(part(name), 1)
		r.close()
		saved[part(name)] = r.at[part(name)]
	}
	r := mustBegin(t, open(t, d.dir, emitter.Lines, "*"), saved)
	wantError(t, r.em.Err(), batch.CodeConfiguration, "count twice", "remove the link")
	r.close()

	d.must(os.Remove(d.path("current")))
	r = mustBegin(t, open(t, d.dir, emitter.Lines, "*"), saved)
	defer r.close()
	appendFile(t, d.path("monday"), "more\n")
	r.expect("more")
}

func TestALinkThatMovesDuringAListingIsSkipped(t *testing.T) {
	dir := tree(t, "monday")
	link := filepath.Join(dir, "current")
	if err := os.Symlink("monday", link); err != nil {
		t.Fatal(err)
	}
	files, err := open(t, dir, emitter.Lines, "*").listWithoutLinks(func() ([]found, error) {
		files, err := expand(filetree.Disk, dir, []string{"*"}, nil)
		put(t, filepath.Join(dir, "tuesday"), "1\n")
		return files, errors.Join(err, os.Remove(link), os.Symlink("tuesday", link))
	})
	if err != nil || len(files) != 2 || files[0].name != "monday" || files[1].name != "tuesday" {
		t.Errorf("found %v, %v; want monday and tuesday", files, err)
	}
}

func hardLink(t *testing.T, dir, file, link string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("hard links count as separate files")
	}
	if err := os.Link(filepath.Join(dir, file), filepath.Join(dir, link)); err != nil {
		t.Fatal(err)
	}
}

// namesRead returns the partitions of a run after it has looked for files again, and closes the run.
func namesRead(t *testing.T, em *Emitter, r *run) string {
	t.Helper()
	defer r.close()
	if _, err := em.LiveEnds(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.admit(em.Discovered())
	var names []string
	for _, p := range em.Partitions() {
		names = append(names, p.Topic)
	}
	return strings.Join(names, " ")
}

func TestAFileWithHardLinksIsReadOnce(t *testing.T) {
	dir := tree(t, "logs/a.tmp", "logs/z")
	hardLink(t, dir, "logs/a.tmp", "logs/b")
	hardLink(t, dir, "logs/a.tmp", "logs/c")
	hardLink(t, dir, "logs/z", "backup")
	if err := os.Symlink("c", filepath.Join(dir, "logs/a")); err != nil {
		t.Fatal(err)
	}
	for stored, want := range map[string]string{
		"":              "logs/b logs/z",
		"logs/c":        "logs/c logs/z",
		"logs/b logs/c": "logs/b logs/c logs/z",
	} {
		saved := map[batch.Partition]batch.Position{}
		for name := range strings.FieldsSeq(stored) {
			r := mustBegin(t, open(t, dir, emitter.Lines, name), nil)
			r.take(part(name), 1)
			r.close()
			saved[part(name)] = r.at[part(name)]
		}
		em := open(t, dir, emitter.Lines, "logs/*")
		r := mustBegin(t, em, saved)
		if got := namesRead(t, em, r); got != want {
			t.Errorf("with positions in %q: %q, want %q", stored, got, want)
		}
	}
}

func TestAHardLinkThatIsAddedLaterIsSkipped(t *testing.T) {
	dir := tree(t, "monday")
	em := open(t, dir, emitter.Lines, "*")
	r := mustBegin(t, em, nil)
	r.take(part("monday"), 1)
	hardLink(t, dir, "monday", "latest")
	if got := namesRead(t, em, r); got != "monday" {
		t.Errorf("it reads %q", got)
	}

	// Without its first name, the file has been renamed.
	if err := os.Remove(filepath.Join(dir, "monday")); err != nil {
		t.Fatal(err)
	}
	_, err := open(t, dir, emitter.Lines, "*").Open(t.Context(), []batch.Position{r.at[part("monday")]}, false)
	if batch.CodeOf(err) != batch.CodeFileChanged {
		t.Errorf("got %v, want a refusal to count the records twice", err)
	}
}

func TestAFileThatIsPublishedDuringAListingHasItsFinalName(t *testing.T) {
	dir := tree(t, "draft")
	hardLink(t, dir, "draft", "final")
	files, err := open(t, dir, emitter.Lines, "*").listWithoutLinks(func() ([]found, error) {
		files, err := expand(filetree.Disk, dir, []string{"*"}, nil)
		return files, errors.Join(err, os.RemoveAll(filepath.Join(dir, "draft")))
	})
	if err != nil || len(files) != 1 || files[0].name != "final" {
		t.Errorf("found %v, %v; want final", files, err)
	}
}

func TestALinkedFileIsReadInEachPartitionDirectory(t *testing.T) {
	dir := tree(t, "day=1/hard", "day=1/soft", "day=2/other")
	hardLink(t, dir, "day=1/hard", "day=2/hard")
	hardLink(t, dir, "day=1/hard", "day=2/twice")
	if err := os.Symlink("../day=1/soft", filepath.Join(dir, "day=2/soft")); err != nil {
		t.Fatal(err)
	}
	em := open(t, dir, emitter.Lines, "*/*")
	const want = "day=1/hard day=1/soft day=2/hard day=2/other day=2/soft"
	if got := namesRead(t, em, mustBegin(t, em, nil)); got != want {
		t.Errorf("it reads %q, want %q", got, want)
	}
}

func TestASkippedHardLinkIsReportedOnce(t *testing.T) {
	dir := tree(t, "monday")
	hardLink(t, dir, "monday", "draft.tmp")
	hardLink(t, dir, "monday", "tuesday")
	hardLink(t, dir, "monday", "wednesday")
	if err := os.Symlink("monday", filepath.Join(dir, "current")); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	em := open(t, dir, emitter.Lines, "*")
	em.log = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	namesRead(t, em, mustBegin(t, em, nil))
	got := log.String()
	if strings.Count(got, "is skipped") != 1 || !strings.Contains(got, "tuesday is skipped, because it is a hard link to monday") {
		t.Errorf("the log has %q", got)
	}
}
