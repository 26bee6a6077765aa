// Package dirswap replaces a data directory with a store that is prepared next to it, for restores and migrations. A
// crash at any point leaves the old store, the new store, or directories that make pebblestate.CheckAside refuse a
// fresh start.
package dirswap

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/pebblestate"
)

// Swap is one replacement of a data directory.
type Swap struct {
	dir   string                           // the data directory, with symbolic links resolved
	lock  *pebblestate.Lock                // the lock on dir; nil if dir is empty or missing
	notef func(format string, args ...any) // reports where a replaced store is kept
}

// New returns a Swap for a data directory. It follows symbolic links, even dangling ones, because the new store must be
// on the disk that the link points to.
func New(dir string, notef func(format string, args ...any)) (*Swap, error) {
	if _, err := os.Stat(dir); err != nil && !errors.Is(err, os.ErrNotExist) { // for example, a cycle of links
		return nil, err
	}
	s := &Swap{dir: dir, notef: notef}
	for {
		info, err := os.Lstat(s.dir)
		if errors.Is(err, os.ErrNotExist) || err == nil && !platform.IsLink(info.Mode()) {
			return s, nil
		}
		to, err := os.Readlink(s.dir)
		if err != nil {
			return nil, err
		}
		if !filepath.IsAbs(to) {
			parent, err := filepath.EvalSymlinks(filepath.Dir(s.dir))
			if err != nil {
				return nil, err
			}
			to = filepath.Join(parent, to)
		}
		s.dir = filepath.Clean(to)
	}
}

// Dir returns the data directory, after following links.
func (s *Swap) Dir() string { return s.dir }

// Held returns the lock that Begin has taken, or nil.
func (s *Swap) Held() *pebblestate.Lock { return s.lock }

// Begin locks the data directory if it is occupied, and completes a replacement that was interrupted after its
// exchange. The caller must call Unlock, even if Begin fails.
func (s *Swap) Begin(ctx context.Context, occupied bool) (err error) {
	if occupied {
		if s.lock, err = pebblestate.LockDir(ctx, s.dir); err != nil {
			return err
		}
	}
	return s.keepReplaced("")
}

// Unlock releases the lock, if it is held.
func (s *Swap) Unlock() error {
	lock := s.lock
	if lock == nil {
		return nil
	}
	s.lock = nil
	return lock.Close()
}

// Staging returns the directory in which the new store is prepared.
func (s *Swap) Staging() string { return s.dir + pebblestate.SuffixRestoring }

// Stage calls build to create the staging directory, and removes that if build fails.
func (s *Swap) Stage(build func(dir string) error) error {
	if err := os.RemoveAll(s.Staging()); err != nil {
		return err
	}
	if err := build(s.Staging()); err != nil {
		return errors.Join(err, os.RemoveAll(s.Staging()))
	}
	return nil
}

// Install makes the staged store the data directory. The old one is kept under a name that ends in suffix.
func (s *Swap) Install(suffix string) error {
	if s.lock == nil {
		if err := os.Remove(s.dir); err != nil && !errors.Is(err, os.ErrNotExist) { // it is empty
			return err
		}
		return platform.RenameDurably(s.Staging(), s.dir)
	}
	// The exchange gives the old store the new store's name. So rename the new store first: Stage deletes whatever is
	// in the staging directory.
	ready := s.dir + pebblestate.SuffixRestored
	if err := platform.RenameDurably(s.Staging(), ready); err != nil {
		return err
	}
	switch err := platform.Exchange(ready, s.dir); {
	case errors.Is(err, errors.ErrUnsupported):
		return s.installByRenames(ready, suffix)
	case err != nil:
		return err
	}
	if err := platform.SyncDir(filepath.Dir(s.dir)); err != nil {
		return err
	}
	return s.keepReplaced(suffix)
}

// installByRenames replaces the data directory in two steps, where the file system cannot exchange directories.
func (s *Swap) installByRenames(ready, suffix string) error {
	if !platform.RenamesBusyDirs {
		// The lock file is open. A process that takes the lock after this makes the rename fail in the same way.
		if err := s.Unlock(); err != nil {
			return err
		}
	}
	aside := s.asideName(suffix)
	if err := os.Rename(s.dir, aside); err != nil {
		return err
	}
	if err := os.Rename(ready, s.dir); err != nil {
		return errors.Join(err, os.Rename(aside, s.dir))
	}
	s.notef("%s is kept as %s", s.dir, aside)
	return platform.SyncDir(filepath.Dir(s.dir))
}

// keepReplaced gives the store that an exchange replaced its final name, if there is such a store.
func (s *Swap) keepReplaced(suffix string) error {
	aside := s.asideName(suffix)
	switch err := os.Rename(s.dir+pebblestate.SuffixRestored, aside); {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	s.notef("%s is kept as %s", s.dir, aside)
	return platform.SyncDir(filepath.Dir(s.dir))
}

func (s *Swap) asideName(suffix string) string {
	now := time.Now() // clock: only the name depends on it
	return s.dir + pebblestate.SuffixReplaced + now.UTC().Format("20060102T150405.000") + suffix
}
