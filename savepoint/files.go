package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/private"
)

// copyFiles copies the store files that info lists to a new directory and verifies them, so that a store that is
// removed meanwhile does not become a savepoint.
func copyFiles(ctx context.Context, info Info, from, to string) error {
	for _, f := range info.Files {
		if err := copyFile(ctx, f, filepath.Join(from, filepath.FromSlash(f.Path)), filepath.Join(to, filepath.FromSlash(f.Path))); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(ctx context.Context, f File, from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // it was only read
	if err := extract(&reader{ctx, in}, to, f); err != nil {
		return fmt.Errorf("copying %s: %w", from, err)
	}
	return nil
}

// writeFrom creates or truncates a file, calls fill to write its content, and syncs it.
func writeFrom(path string, fill func(w io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if err = fill(f); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func writeSynced(path string, b []byte) error {
	return writeFrom(path, func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	})
}

// syncTree makes the entries of all directories below dir durable.
func syncTree(dir string) error {
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		return platform.SyncDir(path)
	})
}

// makeDir creates a directory and its missing parents, and syncs their directory entries. It closes the directory to
// other users.
func makeDir(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	var made []string // the directories that get an entry
	for d := dir; ; d = filepath.Dir(d) {
		if _, err := os.Stat(d); err == nil || filepath.Dir(d) == d {
			break
		}
		made = append(made, filepath.Dir(d))
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	private.Close(dir)
	for _, parent := range slices.Backward(made) {
		if err := platform.SyncDir(parent); err != nil {
			return err
		}
	}
	return nil
}
