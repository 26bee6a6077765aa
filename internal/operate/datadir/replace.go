package datadir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/pebblestate"
)

// replacement replaces a data directory with a store that is prepared next to it. Restore and Migrate use it. A crash
// at any point leaves the old store, the new store, or directories that make pebblestate.CheckAside refuse a fresh
// start.
type replacement struct {
	Target                   // Dir is not a link
	lock   *pebblestate.Lock // on Dir; nil if Dir is empty or missing
}

func (t *Target) refuseRunning() error {
	if running(t.Dir) {
		return usage.Errorf("a daemon is using %s: stop it first", t.Dir)
	}
	return nil
}

// newReplacement follows links from the data directory, even dangling ones: the new store must be on the disk that the
// link points to.
func newReplacement(t *Target) (*replacement, error) {
	if _, err := os.Stat(t.Dir); err != nil && !errors.Is(err, os.ErrNotExist) { // for example, a cycle of links
		return nil, err
	}
	r := &replacement{Target: *t}
	for {
		info, err := os.Lstat(r.Dir)
		if errors.Is(err, os.ErrNotExist) || err == nil && !platform.IsLink(info.Mode()) {
			return r, nil
		}
		to, err := os.Readlink(r.Dir)
		if err != nil {
			return nil, err
		}
		if !filepath.IsAbs(to) {
			parent, err := filepath.EvalSymlinks(filepath.Dir(r.Dir))
			if err != nil {
				return nil, err
			}
			to = filepath.Join(parent, to)
		}
		r.Dir = filepath.Clean(to)
	}
}

// begin locks the data directory if it is occupied, and completes a replacement that was interrupted after its
// exchange. The caller must call unlock, even if begin fails.
func (r *replacement) begin(ctx context.Context, occupied bool) (err error) {
	if occupied {
		if r.lock, err = pebblestate.LockDir(ctx, r.Dir); err != nil {
			return err
		}
	}
	return r.keepReplaced("")
}

// unlock releases the lock, if it is held.
func (r *replacement) unlock() error {
	lock := r.lock
	if lock == nil {
		return nil
	}
	r.lock = nil
	return lock.Close()
}

// staging is the directory in which the new store is prepared.
func (r *replacement) staging() string { return r.Dir + pebblestate.SuffixRestoring }

// stage calls build to create the staging directory, and removes that if build fails.
func (r *replacement) stage(build func(dir string) error) error {
	if err := os.RemoveAll(r.staging()); err != nil {
		return err
	}
	if err := build(r.staging()); err != nil {
		return errors.Join(err, os.RemoveAll(r.staging()))
	}
	return nil
}

// install makes the staged store the data directory. The old one is kept under a name that ends in suffix.
func (r *replacement) install(suffix string) error {
	if r.lock == nil {
		if err := os.Remove(r.Dir); err != nil && !errors.Is(err, os.ErrNotExist) { // it is empty
			return err
		}
		return renameDurably(r.staging(), r.Dir)
	}
	// After the exchange the old store has the new one's name, so that must not be the name that stage deletes.
	ready := r.Dir + pebblestate.SuffixRestored
	if err := renameDurably(r.staging(), ready); err != nil {
		return err
	}
	switch err := platform.Exchange(ready, r.Dir); {
	case errors.Is(err, errors.ErrUnsupported):
		return r.installByRenames(ready, suffix)
	case err != nil:
		return err
	}
	if err := platform.SyncDir(filepath.Dir(r.Dir)); err != nil {
		return err
	}
	return r.keepReplaced(suffix)
}

// installByRenames replaces the data directory in two steps, where the file system cannot exchange directories.
func (r *replacement) installByRenames(ready, suffix string) error {
	if !platform.RenamesBusyDirs {
		// The lock file is open. A process that takes the lock after this makes the rename fail in the same way.
		if err := r.unlock(); err != nil {
			return err
		}
	}
	aside := r.asideName(suffix)
	if err := os.Rename(r.Dir, aside); err != nil {
		return err
	}
	if err := os.Rename(ready, r.Dir); err != nil {
		return errors.Join(err, os.Rename(aside, r.Dir))
	}
	r.notef("%s is kept as %s", r.Dir, aside)
	return platform.SyncDir(filepath.Dir(r.Dir))
}

// keepReplaced gives the store that an exchange replaced its final name, if there is such a store.
func (r *replacement) keepReplaced(suffix string) error {
	aside := r.asideName(suffix)
	switch err := os.Rename(r.Dir+pebblestate.SuffixRestored, aside); {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	r.notef("%s is kept as %s", r.Dir, aside)
	return platform.SyncDir(filepath.Dir(r.Dir))
}

func (r *replacement) asideName(suffix string) string {
	return r.Dir + pebblestate.SuffixReplaced + time.Now().UTC().Format("20060102T150405.000") + suffix
}

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(to))
}
