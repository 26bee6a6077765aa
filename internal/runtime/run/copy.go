package run

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/pebblestate"
)

// storeCopy is a temporary copy of the store, which serves reads while the data directory must stay closed. It is next
// to that directory, so that it needs only hard links and survives the directory's replacement.
type storeCopy struct {
	options   pebblestate.Options // without a journal
	db        *pebblestate.DB     // nil while it is closed
	removeDir func() error
}

// placeOfCopies returns the directory that holds the copies, and the beginning of their names.
func (s *Store) placeOfCopies() (parent, prefix string) {
	dir, err := filepath.EvalSymlinks(s.Dir())
	if err != nil {
		dir = s.Dir() // it does not exist, and a journal may fill the copy
	}
	return filepath.Dir(dir), filepath.Base(dir) + ".reads-"
}

// newCopy reserves the directory of a copy.
func (s *Store) newCopy() (*storeCopy, error) {
	tmp, remove, err := scratch.Make(s.placeOfCopies())
	if err != nil {
		return nil, err
	}
	c := &storeCopy{options: s.options, removeDir: remove}
	o := &c.options
	o.Dir = filepath.Join(tmp, "store")
	o.Journal = nil
	o.Remote = nil
	o.CreateIfMissing = false
	return c, nil
}

// copyOpen returns an open copy of a database that is open for writing.
func (s *Store) copyOpen(ctx context.Context, db *pebblestate.DB) (*storeCopy, error) {
	c, err := s.newCopy()
	if err != nil {
		return nil, err
	}
	if _, err = db.Checkpoint(ctx, c.options.Dir); err == nil {
		c.db, err = pebblestate.Open(ctx, c.options)
	}
	if err != nil {
		c.remove()
		return nil, err
	}
	return c, nil
}

// link fills the copy from a data directory that no process has open.
func (c *storeCopy) link(ctx context.Context, dir string) error {
	o := c.options
	o.Dir, o.ReadOnly = dir, true
	db, err := pebblestate.Open(ctx, o)
	if err != nil {
		return err
	}
	return errors.Join(pebblestate.LinkStore(ctx, db, c.options.Dir), db.Close())
}

// openLinks opens a read-only copy of a data directory in o.Dir. The copy takes no space, because all its files are
// hard links. A later writer of dir may modify some of these files. Those are read only during this call, which holds
// the directory's lock.
func openLinks(ctx context.Context, dir string, o pebblestate.Options) (*pebblestate.DB, error) {
	lock, err := pebblestate.LockDir(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close() //nolint:errcheck // nothing was written
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == pebblestate.BasesDir:
			return fs.SkipDir
		case entry.IsDir():
			return os.Mkdir(filepath.Join(o.Dir, name), 0o700)
		case !entry.Type().IsRegular() || entry.Name() == "LOCK": // the copy has locks of its own
			return nil
		}
		return os.Link(filepath.Join(dir, name), filepath.Join(o.Dir, name))
	})
	if err != nil {
		return nil, err
	}
	o.ReadOnly = true
	return pebblestate.Open(ctx, o)
}

// close closes the database, if it is open. It does not wait for compactions.
func (c *storeCopy) close() {
	if c.db == nil {
		return
	}
	now := make(chan struct{})
	close(now)
	if err := c.db.CloseBy(now); err != nil {
		c.options.Logger.Warn("closing a copy of the store", "error", err)
	}
	c.db = nil
}

// remove closes and deletes the copy. What it cannot delete is removed by the next term.
func (c *storeCopy) remove() {
	c.close()
	if err := c.removeDir(); err != nil {
		c.options.Logger.Warn("removing a copy of the store", "error", err)
	}
}
