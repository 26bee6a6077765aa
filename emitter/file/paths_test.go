package file

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/filetree"
)

// tree returns a directory with the named files. Each has its name as its only line.
func tree(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		appendFile(t, path, name+"\n")
	}
	return dir
}

func TestHiddenNamesAndMarkers(t *testing.T) {
	dir := tree(t, "t/_SUCCESS", "t/top", "t/d=1/a", "t/d=1/.a.crc", "t/d=1/_committed_71", "t/d=1/b._COPYING_", "t/_k=1/a",
		"t/_old/a", "t/.staging/a", "t/_temporary/a", "t/_temporary/0/a", "t/_manifest/out/1.json", "delta/_delta_log/0.json")
	if err := os.Symlink("..", filepath.Join(dir, "t/_k=1/loop")); err != nil {
		t.Fatal(err)
	}
	for glob, want := range map[string]string{
		"t/":             "t/_k=1/a t/d=1/a t/top",
		"t/*":            "t/top",
		"t/*/*":          "t/_k=1/a t/_old/a t/d=1/a",
		"t/*/[0o]*/*":    "",
		"t/.*/*":         "t/.staging/a",
		"t/_t*/*":        "t/_temporary/a",
		"t/_temporary/*": "t/_temporary/a",
		"t/_temporary":   "t/_temporary/0/a t/_temporary/a",
		"t/_SUCCESS":     "t/_SUCCESS",
	} {
		files, err := expand(filetree.Disk, dir, []string{glob}, nil)
		var names []string
		for _, f := range files {
			names = append(names, f.name)
		}
		if got := strings.Join(names, " "); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", glob, got, err, want)
		}
	}
	_, err := expand(filetree.Disk, dir, []string{"delta"}, nil)
	wantError(t, err, batch.CodeConfiguration, "Delta Lake")
}

func TestADirectoryIsReadOnceItIsCommitted(t *testing.T) {
	dir := tree(t, "t/_temporary/d=1/a")
	r := mustBegin(t, open(t, dir, emitter.Lines, "t"), nil)
	defer r.close()
	if got := r.em.Partitions(); len(got) > 0 {
		t.Fatalf("before the commit: %v", got)
	}
	if err := os.Rename(filepath.Join(dir, "t/_temporary/d=1"), filepath.Join(dir, "t/d=1")); err != nil {
		t.Fatal(err)
	}
	r.until("new file", func() bool {
		r.admit(r.em.Discovered())
		return len(r.at) > 0
	})
	r.want(part("t/d=1/a"), "t/_temporary/d=1/a")
}

func TestASkippedFileThatHasBeenReadResumesAndReplays(t *testing.T) {
	const name = "_temporary/a"
	dir := tree(t, name, "_temporary/b")
	earlier := mustBegin(t, open(t, dir, emitter.Lines, name), nil)
	earlier.want(part(name), name)
	earlier.close()
	appendFile(t, filepath.Join(dir, name), "more\n")

	var log strings.Builder
	em := open(t, dir, emitter.Lines, "*/*")
	em.log = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	resumed := mustBegin(t, em, earlier.at)
	defer resumed.close()
	if !strings.Contains(log.String(), "--start-over") {
		t.Errorf("the warnings are %q", log.String())
	}
	resumed.want(part(name), "more")
	if got := resumed.em.Partitions(); len(got) != 1 {
		t.Errorf("the partitions are %v", got)
	}

	replay := mustBegin(t, open(t, dir, emitter.Lines, "*/*"), nil)
	defer replay.close()
	recorded := batch.Range{Partition: part(name), End: 1, Identity: earlier.at[part(name)].Identity}
	if got, _ := replay.read(recorded); !slices.Equal(got, []string{name}) {
		t.Errorf("a replay reads %q", got)
	}
}

func TestOnlyCommittedFilesOfAStreamingSinkAreRead(t *testing.T) {
	dir := tree(t, "lake/plain", "lake/t/d=1/a", "lake/t/d=1/failed", "lake/t/d=2/b", "lake/t/_spark_metadata/.11.tmp",
		"lake/t/_spark_metadata/8")
	log := filepath.Join(dir, "lake/t/_spark_metadata")
	appendFile(t, filepath.Join(log, "9.compact"), "v1\n"+`{"path":"file:///moved/d=1/a","action":"add"}`)
	appendFile(t, filepath.Join(log, "10"), "v1\n"+`{"path":"file:///moved/d=2/b","action":"add"}`)
	files, err := expand(filetree.Disk, dir, []string{"lake"}, nil)
	var names []string
	for _, f := range files {
		names = append(names, f.name)
	}
	if got := strings.Join(names, " "); err != nil || got != "lake/plain lake/t/d=1/a lake/t/d=2/b" {
		t.Errorf("the files are %s, %v", got, err)
	}
	for glob, want := range map[string]string{"lake/t": "", "lake/*": "", "lake/t/*/*": log, "lake/t/d=1/": log} {
		if got := ignoredLog(filetree.Disk, dir, glob); got != want {
			t.Errorf("%s ignores the log %q, want %q", glob, got, want)
		}
	}
	appendFile(t, filepath.Join(log, "11"), "v2")
	_, err = expand(filetree.Disk, dir, []string{"lake"}, nil)
	wantError(t, err, batch.CodeConfiguration, "does not begin with v1")
}

func TestOnlyCommittedFilesOfJobsAreRead(t *testing.T) {
	dir := tree(t, "t/p-tid-1-vacuumed", "t/p-tid-1-replaced", "t/_started_2", "t/p-tid-2-a", "t/p-tid-2-failed",
		"t/_started_3", "t/p-tid-3-a")
	want := func(want string) {
		t.Helper()
		for _, glob := range []string{"t", "t/p*"} {
			files, err := expand(filetree.Disk, dir, []string{glob}, nil)
			var names []string
			for _, f := range files {
				names = append(names, strings.TrimPrefix(f.name, "t/p-tid-"))
			}
			if got := strings.Join(names, " "); err != nil || got != want {
				t.Errorf("%s: %s, %v; want %s", glob, got, err, want)
			}
		}
	}
	appendFile(t, filepath.Join(dir, "t/_committed_2"), `{"added":["p-tid-2-a"],`)
	want("1-replaced 1-vacuumed")
	appendFile(t, filepath.Join(dir, "t/_committed_2"), `"removed":["p-tid-1-replaced"]}`)
	want("1-vacuumed 2-a")
	appendFile(t, filepath.Join(dir, "t/_committed_3"), "v2")
	_, err := expand(filetree.Disk, dir, []string{"t"}, nil)
	wantError(t, err, batch.CodeConfiguration, "_committed_3")
}

func TestIcebergTablesAreDetected(t *testing.T) {
	dir := tree(t, "t/metadata/00001-ab.metadata.json", "t/data/d=1/a", "plain/metadata/a.json", "plain/data/a")
	_, err := expand(filetree.Disk, dir, []string{"t"}, nil)
	wantError(t, err, batch.CodeConfiguration, "Iceberg")
	for glob, want := range map[string]bool{"t/data": true, "t/data/*/*": true, "t/*/*/*": true, "plain/data/*": false} {
		if got := ignoredLog(filetree.Disk, dir, glob); (got != "") != want {
			t.Errorf("%s ignores the log %q", glob, got)
		}
	}
	if files, err := expand(filetree.Disk, dir, []string{"plain"}, nil); err != nil || len(files) != 2 {
		t.Errorf("an ordinary directory has %v, %v", files, err)
	}
}

func TestAnOverwriteIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		removed, added string
		stops          bool
	}{
		"a partition":          {"d=1/a d=1/b", "d=1/part-0", true},
		"the table":            {"d=1/a d=1/b d=2/a", "c _SUCCESS", true},
		"the oldest file":      {"d=1/a", "d=1/part-0 _SUCCESS", false},
		"the oldest partition": {"d=1/a d=1/b", "d=2/part-0 _SUCCESS", false},
		"files of no job":      {"d=1/a d=1/b d=2/a", "d=1/c", false},
	} {
		files := []string{"t/d=1/a", "t/d=1/b", "t/d=2/a"}
		dir := tree(t, files...)
		em := open(t, dir, emitter.Lines, "t")
		r := mustBegin(t, em, nil)
		for _, file := range files {
			r.want(part(file), file)
		}
		for file := range strings.FieldsSeq(c.removed) {
			if err := os.Remove(filepath.Join(dir, "t", file)); err != nil {
				t.Fatal(err)
			}
		}
		for file := range strings.FieldsSeq(c.added) {
			appendFile(t, filepath.Join(dir, "t", file), "row\n")
			em.pollOnce()
		}
		running := em.Err()
		r.close()
		r, resumed := begin(t, open(t, dir, emitter.Lines, "t"), r.at)
		if resumed == nil {
			r.close()
		}
		if !isOverwrite(running, c.stops) || !isOverwrite(resumed, c.stops) {
			t.Errorf("%s: %v in a run and %v between two, want a stop: %v", name, running, resumed, c.stops)
		}
	}
}

// isOverwrite reports whether err is the error for an overwritten directory if one is wanted, and otherwise nil.
func isOverwrite(err error, wanted bool) bool {
	return wanted && batch.CodeOf(err) == batch.CodeFileChanged || !wanted && err == nil
}
