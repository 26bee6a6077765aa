package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

// saved is a job that has run and has a savepoint s, as of its first batches, and went on.
func saved(t *testing.T) *e2e.Job {
	t.Helper()
	j := e2e.NewJob(t, nil, `pipeline: saved
sources:
  lines:
    file: {paths: [a.txt]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`)
	j.Put("a.txt", "a\nb\n")
	j.Run(0)
	j.Must(0, "savepoint", "create", "--name", "s")
	j.Put("a.txt", "a\nb\na\n")
	j.Run(0)
	j.Holds("counts", "a,2", "b,1")
	return j
}

// besideStore lists what lies beside the job's data directory under its name.
func besideStore(j *e2e.Job) []string {
	j.T.Helper()
	found, err := filepath.Glob(j.Store() + ".*")
	if err != nil {
		j.T.Fatal(err)
	}
	return found
}

func epochOf(j *e2e.Job, dir string) batch.Epoch {
	j.T.Helper()
	db, err := pebblestate.Open(j.T.Context(), pebblestate.Options{Dir: dir, ReadOnly: true})
	if err != nil {
		j.T.Fatal(err)
	}
	defer db.Close() //nolint:errcheck // nothing was written
	snap, err := db.Store().Load(j.T.Context())
	if err != nil {
		j.T.Fatal(err)
	}
	return snap.Epoch
}

// TestRestoreInUse: a directory in which somebody works isn't moved, although nothing answers at its socket yet.
func TestRestoreInUse(t *testing.T) {
	t.Parallel()
	j := saved(t)
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: j.Store(), Pipeline: "saved"})
	if err != nil {
		t.Fatal(err)
	}
	j.Tells(j.Must(1, "savepoint", "restore", "s", "--replace"), "is in use by process")
	if found := besideStore(j); len(found) > 0 {
		t.Errorf("there is %v beside the directory", found)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	j.Holds("counts", "a,2", "b,1")
	was := epochOf(j, j.Store())
	j.Must(0, "savepoint", "restore", "s", "--replace")
	j.Holds("counts", "a,1", "b,1")
	if found := besideStore(j); len(found) != 1 || !strings.HasPrefix(found[0], j.Store()+".replaced-") || !pebblestate.Exists(found[0]) {
		t.Errorf("there is %v beside the directory", found)
	}
	if got := epochOf(j, j.Store()); got < was {
		t.Errorf("epoch %d, that of what was replaced is %d", got, was)
	}
	j.Run(0)
	j.Holds("counts", "a,2", "b,1")
}

// TestRestoreInterrupted: whatever moment a restore ends at, nothing begins anew in the directory's place and nothing is lost.
func TestRestoreInterrupted(t *testing.T) {
	t.Parallel()
	move := func(j *e2e.Job, from, to string) {
		j.T.Helper()
		if err := os.Rename(j.Store()+from, j.Store()+to); err != nil {
			j.T.Fatal(err)
		}
	}
	refused := func(j *e2e.Job, texts ...string) {
		j.T.Helper()
		j.Refused(4, append(texts, "holds no data")...)
		j.Put("positions.csv", "topic,partition,next\na.txt,0,1\n")
		errs := j.Must(1, "offsets", "import", "--from", "file", "--path", filepath.Join(j.Dir, "positions.csv"), "--yes")
		j.Tells(errs, append(texts, "holds no data")...)
		if pebblestate.Exists(j.Store()) {
			j.T.Error("a store was made")
		}
	}

	t.Run("before the copy is in place", func(t *testing.T) {
		t.Parallel()
		j := saved(t)
		was := epochOf(j, j.Store())
		j.Must(0, "savepoint", "restore", "s", "--replace")
		aside := strings.TrimPrefix(besideStore(j)[0], j.Store())
		move(j, "", ".restored")
		refused(j, j.Store()+".restored", j.Store()+aside, "rename the directory to continue from")
		// Going back.
		move(j, aside, "")
		j.Run(0)
		j.Holds("counts", "a,2", "b,1")
		// Going on: what was whole is kept.
		move(j, "", aside)
		j.Tells(j.Must(0, "savepoint", "restore", "s"), ".replaced-")
		j.Holds("counts", "a,1", "b,1")
		if found := besideStore(j); len(found) != 2 {
			t.Errorf("there is %v beside the directory", found)
		}
		if got := epochOf(j, j.Store()); got < was {
			t.Errorf("epoch %d, that of what lies aside is %d", got, was)
		}
	})
	t.Run("before the copy is whole", func(t *testing.T) {
		t.Parallel()
		j := saved(t)
		if err := os.RemoveAll(j.Store()); err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(j.Store()+".restoring.partial", 0o750); err != nil {
			t.Fatal(err)
		}
		refused(j, j.Store()+".restoring.partial", "restore the savepoint again")
		j.Must(0, "savepoint", "restore", "s")
		j.Holds("counts", "a,1", "b,1")
		if found := besideStore(j); len(found) > 0 {
			t.Errorf("there is %v beside the directory", found)
		}
	})
	t.Run("before the replaced has its name", func(t *testing.T) {
		t.Parallel()
		j := saved(t)
		j.Must(0, "savepoint", "restore", "s", "--replace")
		move(j, strings.TrimPrefix(besideStore(j)[0], j.Store()), ".restored")
		j.Run(0)
		j.Must(0, "savepoint", "restore", "s", "--replace")
		if found := besideStore(j); len(found) != 2 || !pebblestate.Exists(found[0]) || !pebblestate.Exists(found[1]) {
			t.Errorf("there is %v beside the directory", found)
		}
	})
}

// TestSavepointCommandsSweep: without a schedule, too, what a killed command has left goes once nobody has written to it for long.
func TestSavepointCommandsSweep(t *testing.T) {
	dir := t.TempDir()
	yaml, data, place := filepath.Join(dir, "made.yaml"), filepath.Join(dir, "data"), filepath.Join(dir, "place")
	writeFile(t, yaml, "pipeline: made\nsources:\n  words:\n    generate: {kind: words, count: 50}\nstreams:\n  total:\n    from: words\n    steps:\n      - aggregate: {n: count()}\n")
	command(t, 0, "run", yaml, "--data", data, "--until", "caught-up", "--listen", "off")
	left := func(name string, age time.Duration) string {
		t.Helper()
		path := filepath.Join(place, "made", name)
		file := filepath.Join(path, "store", "FORMAT")
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, file, "")
		for _, p := range []string{file, filepath.Dir(file), path} {
			if err := os.Chtimes(p, time.Time{}, time.Now().Add(-age)); err != nil {
				t.Fatal(err)
			}
		}
		return path
	}
	archive := filepath.Join(dir, "a.tar.zst")
	for i, args := range [][]string{
		{"savepoint", "create", yaml, "--data", data, "--place", place, "--name", "first"},
		{"savepoint", "import", yaml, archive, "--data", data, "--place", place, "--name", "second"},
	} {
		old, fresh := left(fmt.Sprintf("old.%d.partial", i), 2*savepoint.LeftBehind), left(fmt.Sprintf("fresh.%d.partial", i), time.Hour)
		command(t, 0, args...)
		if _, err := os.Stat(old); err == nil {
			t.Errorf("%v: %s is still there", args, old)
		}
		if _, err := os.Stat(fresh); err != nil {
			t.Errorf("%v: what somebody may be writing is gone: %v", args, err)
		}
		if i == 0 {
			command(t, 0, "savepoint", "export", yaml, "first", archive, "--data", data, "--place", place)
		}
	}
}
