package pebblestate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
)

const (
	lockPatience = 3 * time.Second // for readers, which are usually soon done
	lockEvery    = 20 * time.Millisecond
)

// lockDir takes the exclusive lock on the data directory. It fails at once if a writer holds the lock, and waits if a
// reader does.
func lockDir(ctx context.Context, o *Options) (io.Closer, error) {
	if o.Lock != nil {
		return noLock{}, nil
	}
	path := lockPath(o)
	deadline := time.Now().Add(cmp.Or(o.patience, lockPatience))
	logged := false
	for {
		lock, err := o.FS.Lock(path)
		switch {
		case err == nil:
			return lock, nil
		case o.ReadOnly && (errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission)):
			return noLock{}, nil // the directory is read-only, or belongs to another user
		case !errors.Is(err, platform.ErrStoreLocked) && !strings.Contains(err.Error(), "held by current process"):
			return nil, openError(o.Dir, o.FS, err)
		}
		if w, ok := writerOf(o); ok {
			return nil, inUse(o, fmt.Sprintf("process %d on %s, since %s", w.PID, w.Host, w.Started.Format(time.RFC3339)))
		}
		if !logged && !time.Now().Before(deadline) {
			if !o.AwaitReaders {
				return nil, inUse(o, "another process, which reads it")
			}
			o.Logger.Warn("waiting for a command that is using the data directory", "dir", o.Dir)
			logged = true
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(lockEvery):
		}
	}
}

// lockPath returns the same path of the lock file for each spelling of a directory. POSIX grants a process its own lock
// again, and releases it when either file is closed. Pebble prevents that only by comparing paths.
func lockPath(o *Options) string {
	path := o.FS.PathJoin(o.Dir, lockName)
	if vfs.Root(o.FS) != vfs.Default {
		return path
	}
	dir, err := realPath(filepath.Dir(path))
	if err != nil { // locking reports the cause, if it matters
		return path
	}
	return filepath.Join(dir, lockName)
}

// realPath returns an absolute path without symbolic links. filepath.Abs would apply a leading ".." to $PWD, which may
// itself be a link.
func realPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		wd, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = wd + string(filepath.Separator) + path
	}
	return filepath.EvalSymlinks(path)
}

func inUse(o *Options, who string) error {
	return batch.NewError(batch.Permanent, batch.CodeStoreInUse, "open", fmt.Errorf("%s is in use by %s", o.Dir, who),
		"stop that process first")
}

// writerOf returns the process that has a locked directory open for writing. ok is false if a reader holds the lock.
// The owner file is then either missing, or left over from a writer that was killed.
func writerOf(o *Options) (w owner, ok bool) {
	b, err := readFile(o.FS, o.FS.PathJoin(o.Dir, ownerName))
	if err != nil || json.Unmarshal(b, &w) != nil {
		return owner{}, false
	}
	return w, !w.hasExited()
}

var processStarted = time.Now()

// hasExited reports whether the owner is known to have exited. Nothing is known of the processes of another host.
func (w owner) hasExited() bool {
	me := self()
	if w.Host != me.Host {
		return false
	}
	if w.PID == me.PID { // a container's process gets the same ID at each restart
		return w.Started.Before(processStarted)
	}
	p, err := os.FindProcess(w.PID)
	if err != nil { // only on Windows
		return !errors.Is(err, fs.ErrPermission)
	}
	defer p.Release() //nolint:errcheck // it only closes a handle
	return errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone)
}
