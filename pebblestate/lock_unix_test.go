//go:build unix

package pebblestate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

func TestAnotherSpellingOfADirectoryDoesNotGetItsLock(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	o := testOptions(vfs.Default)
	o.Dir = dir
	defer mustClose(t, mustOpen(t, o))
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	t.Chdir(link)
	for _, spelling := range []string{dir, link, ".", "../store"} {
		if _, err := LockDir(t.Context(), spelling); batch.CodeOf(err) != batch.CodeStoreInUse {
			t.Errorf("locking %s: got %v, want store_in_use", spelling, err)
		}
	}
}
