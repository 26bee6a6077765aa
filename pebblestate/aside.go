package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Suffixes of the directories that exist next to a data directory during and after a restore. They are appended to its
// name.
const (
	// SuffixRestoring marks an incomplete copy, whatever follows it in the name. It is safe to delete.
	SuffixRestoring = ".restoring"
	// SuffixRestored marks a complete copy that is about to replace the data directory. Just after the two have been
	// swapped, it marks the old directory.
	SuffixRestored = ".restored"
	// SuffixReplaced marks a directory that was replaced. A timestamp follows it.
	SuffixReplaced = ".replaced-"
)

// Aside lists, by name, the directories that finished or interrupted restores have left next to dir.
func Aside(dir string) ([]string, error) {
	parent, base := filepath.Dir(dir), filepath.Base(dir)
	entries, err := os.ReadDir(parent)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var found []string
	for _, e := range entries {
		if rest, ok := strings.CutPrefix(e.Name(), base); ok && e.IsDir() &&
			(strings.HasPrefix(rest, SuffixRestoring) || rest == SuffixRestored || strings.HasPrefix(rest, SuffixReplaced)) {
			found = append(found, filepath.Join(parent, e.Name()))
		}
	}
	return found, err
}

// CheckAside returns batch.CodeStoreMissing if a directory holds no database but a restore has left directories next to
// it. A pipeline that started from scratch there would count everything in them twice.
func CheckAside(dir string) error {
	if Exists(dir) {
		return nil
	}
	found, err := Aside(dir)
	if err != nil || len(found) == 0 {
		return err
	}
	remedy := phrase.Of("restore the savepoint again %s", cmdline.RestoreSavepoint.With(cmdline.Replace).By())
	for _, f := range found {
		if !strings.HasPrefix(f, dir+SuffixRestoring) {
			remedy = phrase.Of("rename the directory to continue from to %s, or restore a savepoint again", dir)
		}
	}
	return phrase.NewError(batch.Permanent, batch.CodeStoreMissing, "open",
		fmt.Errorf("%s holds no data, but a restore has left %s: it was interrupted, or the directory was removed since", dir, strings.Join(found, ", ")),
		phrase.Of("%s; to start over, move those directories elsewhere", remedy))
}

// Lock is held on a data directory by one process at a time.
type Lock struct{ held io.Closer }

// LockDir takes the lock that Open takes, regardless of what dir contains. Like Open, it fails if dir is in use.
func LockDir(ctx context.Context, dir string) (*Lock, error) {
	held, err := lockDir(ctx, &Options{Dir: dir, FS: vfs.Default})
	if err != nil {
		return nil, err
	}
	return &Lock{held}, nil
}

// Close releases the lock.
func (l *Lock) Close() error { return l.held.Close() }
