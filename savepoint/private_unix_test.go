//go:build unix

package savepoint_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	_ "github.com/tridentd/tridentd/connect/blob/files"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

func wantMode(t *testing.T, dir string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(dir)
	succeeds(t, err)
	if got := info.Mode().Perm(); got != want {
		t.Errorf("%s has the mode %o, want %o", dir, got, want)
	}
}

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The umask belongs to the process, so this test is not parallel.
func TestNewDirectoriesAreClosedToOthers(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	for umask, want := range map[int]fs.FileMode{0o022: 0o700, 0o002: 0o700, 0o027: 0o750} {
		syscall.Umask(umask)
		for _, scheme := range []string{"", "file://"} {
			root := t.TempDir()
			place, err := savepoint.Open(t.Context(), scheme+root, pipeline)
			succeeds(t, err)
			create(t, place, store(t, 1), "first")
			wantMode(t, filepath.Join(root, pipeline), want)
			restored := filepath.Join(t.TempDir(), "restored")
			_, err = place.Restore(t.Context(), "first", restored)
			succeeds(t, err)
			wantMode(t, restored, want)
			succeeds(t, place.Close())
		}
	}
}

func TestExistingDirectoriesAreClosedToOthers(t *testing.T) {
	root := t.TempDir()
	dir, saved := filepath.Join(root, "store"), filepath.Join(root, pipeline)
	reopen := func() {
		db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: dir, Pipeline: pipeline, Shards: 4, CreateIfMissing: true})
		succeeds(t, err)
		succeeds(t, db.Close())
		_, err = savepoint.Open(t.Context(), root, pipeline)
		succeeds(t, err)
	}
	reopen()
	succeeds(t, os.Mkdir(saved, 0o700))
	for mode, want := range map[fs.FileMode]fs.FileMode{0o755: 0o700, 0o750: 0o750} {
		succeeds(t, os.Chmod(dir, mode))
		succeeds(t, os.Chmod(saved, mode))
		reopen()
		wantMode(t, dir, want)
		wantMode(t, saved, want)
	}
	if os.Geteuid() != 0 {
		return
	}
	t.Log("another user's directory keeps its mode")
	succeeds(t, os.Chmod(dir, 0o777))
	succeeds(t, os.Chmod(filepath.Join(dir, "db"), 0o755))
	succeeds(t, os.Chown(dir, 4321, -1))
	reopen()
	wantMode(t, dir, 0o777)
	wantMode(t, filepath.Join(dir, "db"), 0o700)
}
