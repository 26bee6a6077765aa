package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
)

// Checkpoint copies the states, ledger and positions as of the last committed txid to a separate database in dir, which
// must not exist. Immutable files are hard-linked if dir is on the same device, so commits wait only for milliseconds,
// whatever the size. Commits continue during the memtable flush that precedes this.
//
// The copy of a placed store is whole: it includes the rows of the slots, which takes time in proportion to their size.
//
// A failure of the copy, including the removal of dir meanwhile, does not affect the database. After an error, the copy
// is removed. After a crash, dir may hold a complete copy, or a partial one that is not recognized as a database.
func (db *DB) Checkpoint(ctx context.Context, dir string) (batch.Txid, error) {
	return db.checkpointTo(ctx, dir, checkpointOptions{})
}

// CheckpointPlaced is Checkpoint, except that it leaves out the rows of a cluster's slots. The copy keeps its placement,
// so reading those states from it fails.
func CheckpointPlaced(ctx context.Context, db *DB, dir string) (batch.Txid, error) {
	return db.checkpointTo(ctx, dir, checkpointOptions{staysPlaced: true})
}

type checkpointOptions struct {
	begun       func() // if not nil, it is called once later commits cannot change the copy
	staysPlaced bool   // see CheckpointPlaced
}

func (db *DB) checkpointTo(ctx context.Context, dir string, how checkpointOptions) (batch.Txid, error) {
	o := &db.opts
	if err := ctx.Err(); err != nil {
		return 0, context.Cause(ctx)
	}
	if _, err := db.Identity(ctx); err != nil { // assigns one if necessary, so that the copy shares it
		return 0, err
	}
	switch _, err := o.FS.Stat(dir); {
	case err == nil:
		return 0, batch.NewError(batch.Permanent, batch.CodeConfiguration, "checkpoint", fmt.Errorf("%s exists", dir), "name a directory that doesn't")
	case !errors.Is(err, fs.ErrNotExist):
		return 0, err
	}
	if err := makeDir(o.FS, dir); err != nil {
		return 0, err
	}
	txid, err := db.fillCheckpoint(ctx, dir, how)
	if err != nil {
		removeCopy(o.FS, dir)
	}
	return txid, err
}

// removeCopy removes a copy that has failed, if it can. A client that has left cannot do that, and the links would keep
// obsolete files on the disk.
func removeCopy(fsys vfs.FS, dir string) {
	// Without FORMAT, what remains after a crash is not taken for a database.
	if err := fsys.Remove(fsys.PathJoin(dir, formatName)); err == nil || errors.Is(err, fs.ErrNotExist) {
		_ = fsys.RemoveAll(dir) // the caller reports the error of the copy
	}
}

// fillCheckpoint makes a checkpoint in an empty directory.
func (db *DB) fillCheckpoint(ctx context.Context, dir string, how checkpointOptions) (batch.Txid, error) {
	o := &db.opts
	if err := writeFile(o.FS, dir, creatingName, nil); err != nil {
		return 0, err
	}
	// Commits wait while the write-ahead logs are copied. Flush first, so that those are short.
	if err := db.background(func() error { return pebbleOf(db).Flush() }); err != nil {
		return 0, err
	}
	v, err := db.checkpoint(ctx, o.FS.PathJoin(dir, dbName), how)
	if err != nil {
		return 0, err
	}
	mark := floorMark{txid: v.txid, phase: working} // the copied logs were not closed cleanly
	if err := writeFile(o.FS, dir, floorName, mark.encode()); err != nil {
		return 0, err
	}
	if err := writeFile(o.FS, dir, formatName, v.format.encode()); err != nil {
		return 0, err
	}
	if err := o.FS.Remove(o.FS.PathJoin(dir, creatingName)); err != nil {
		return 0, err
	}
	return v.txid, syncDir(o.FS, dir)
}

// pendingCopy is a checkpoint that has not been synced yet.
type pendingCopy struct {
	dir string
	// linked names the files that are hard links. Those are durable already, and their number grows with the store.
	linked map[string]bool
}

// checkpoint copies Pebble's files to dir. Commits wait only while SSTables are linked and the logs are copied. The
// copies are synced afterwards, before the caller marks the directory as a database.
func (db *DB) checkpoint(ctx context.Context, dir string, how checkpointOptions) (*version, error) {
	c := &pendingCopy{dir: dir, linked: map[string]bool{}}
	v, held, err := db.copyLocked(c)
	if err != nil {
		return nil, err
	}
	db.opts.Logger.Debug("checkpoint", "txid", uint64(v.txid), "commits_waited", held)
	if how.begun != nil {
		how.begun()
	}
	staysPlaced := how.staysPlaced && v.placement.Seeded
	if v.placement.Generation != 0 && !staysPlaced {
		if err := (&Snapshot{db: db, v: v}).completeCopy(ctx, dir); err != nil {
			return nil, err
		}
	}
	return v, db.orFailed(func() error { return syncCopy(db.opts.FS, c) })
}

// copyLocked makes the copy while commits wait, and returns how long they had to. The returned version has been
// released, so its rows cannot be read.
func (db *DB) copyLocked(c *pendingCopy) (v *version, held time.Duration, err error) {
	db.writing.Lock()
	defer db.writing.Unlock()
	began := time.Now()
	if err := db.Err(); err != nil {
		return nil, 0, err
	}
	if v, err = db.acquire(); err != nil {
		return nil, 0, err
	}
	defer db.release(v)
	fence := db.fence
	err = db.orFailed(func() error {
		if !db.manifested.Load() {
			if err := pebbleOf(db).Flush(); err != nil {
				return err
			}
		}
		fence.copying.Store(c)
		defer fence.copying.Store(nil)
		return copyPebble(pebbleOf(db), c.dir)
	})
	return v, time.Since(began), err
}

// syncCopy makes a copy durable. It syncs the files, then their directory, and then the parent directory.
func syncCopy(fsys vfs.FS, c *pendingCopy) error {
	dir := c.dir
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	open := fsys.Open
	if !platform.SyncsReadOnlyFiles {
		open = func(name string, _ ...vfs.OpenOption) (vfs.File, error) {
			return fsys.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
		}
	}
	for _, name := range names {
		if c.linked[name] {
			continue
		}
		f, err := open(fsys.PathJoin(dir, name))
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return errors.Join(syncDir(fsys, dir), syncDir(fsys, fsys.PathDir(dir)))
}

// copyPebble creates a Pebble checkpoint. It does not sync the log first, because every published write is already
// there.
func copyPebble(p *pebble.DB, dir string) (err error) {
	// Pebble panics if it cannot write the copy's marker files. Recovering is safe, because it releases everything in
	// deferred calls.
	defer func() {
		if r := recover(); r != nil {
			failed, ok := r.(error)
			if !ok || !isFileError(failed) {
				panic(r)
			}
			err = failed
		}
	}()
	return p.Checkpoint(dir)
}

// isFileError reports whether err comes from the file system.
func isFileError(err error) bool {
	_, isErrno := errors.AsType[syscall.Errno](err)
	return isErrno || platform.IsDiskFull(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist)
}
