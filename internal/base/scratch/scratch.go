// Package scratch creates temporary directories that do not outlive their process for long. What a killed process
// leaves is removed by the next one that creates such a directory. A file lock marks a directory as in use, so this
// does not depend on process IDs or namespaces.
package scratch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tridentd/tridentd/internal/base/platform"
)

// LockSuffix is appended to a directory's name to form that of its lock file. The file is created before the directory
// and removed after it.
const LockSuffix = ".lock"

// Make creates an empty directory in parent, or in the system's temporary directory, whose name begins with prefix. It
// first calls Sweep. remove deletes the directory, and also succeeds if that has been renamed or removed meanwhile.
func Make(parent, prefix string) (dir string, remove func() error, err error) {
	parent, remedy := orTempDir(parent)
	failed := func(err error) error { return fmt.Errorf("cannot create a temporary directory: %w%s", err, remedy) }
	Sweep(parent, prefix)
	for {
		lock, err := os.CreateTemp(parent, prefix+"*"+LockSuffix)
		if err != nil {
			return "", nil, failed(err)
		}
		ok, err := acquire(lock)
		if err == nil && !ok { // another process is sweeping the new file
			lock.Close() //nolint:errcheck // nothing was written
			continue
		}
		dir = strings.TrimSuffix(lock.Name(), LockSuffix)
		if err == nil {
			err = os.Mkdir(dir, 0o700)
		}
		if err != nil {
			return "", nil, errors.Join(failed(err), discard(lock))
		}
		return dir, func() error { return errors.Join(os.RemoveAll(dir), discard(lock)) }, nil
	}
}

// CreateFile creates a file in parent, or in the system's temporary directory, whose name begins with prefix. The caller
// removes it.
func CreateFile(parent, prefix string) (*os.File, error) {
	parent, remedy := orTempDir(parent)
	f, err := os.CreateTemp(parent, prefix)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, remedy)
	}
	return f, nil
}

// orTempDir returns dir or, if that is empty, the system's temporary directory. remedy ends the message for a failure to
// write there.
func orTempDir(dir string) (_, remedy string) {
	if dir != "" {
		return dir, ""
	}
	return TempDir(), "; set TMPDIR to a directory that this user can write to"
}

// TempDir returns the system's temporary directory. It first creates it, because TMPDIR may name a directory on a new
// volume. If that fails, the first use of the directory reports it.
func TempDir() string {
	dir := os.TempDir()
	_ = os.Mkdir(dir, 0o700)
	return dir
}

// tryLock locks f until it is closed. It returns false if the file is already locked.
func tryLock(f *os.File) (bool, error) {
	err := platform.TryLock(f)
	if errors.Is(err, platform.ErrLocked) {
		return false, nil
	}
	return err == nil, err
}

// acquire takes the lock. It returns false if another process holds it or has removed the file.
func acquire(lock *os.File) (bool, error) {
	if ok, err := tryLock(lock); !ok {
		return false, err
	}
	here, err := lock.Stat()
	if err != nil {
		return false, err
	}
	there, err := os.Stat(lock.Name())
	return err == nil && os.SameFile(here, there), nil
}

// locks lists the lock files with a prefix, sorted by name.
func locks(parent, prefix string) ([]string, error) {
	names, err := os.ReadDir(parent)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, n := range names {
		if strings.HasPrefix(n.Name(), prefix) && strings.HasSuffix(n.Name(), LockSuffix) {
			paths = append(paths, filepath.Join(parent, n.Name()))
		}
	}
	return paths, nil
}

// InUse lists the directories with a prefix whose lock is held, sorted by name.
func InUse(parent, prefix string) ([]string, error) {
	paths, err := locks(parent, prefix)
	if err != nil {
		return nil, err
	}
	var dirs []string
	for _, path := range paths {
		lock, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) { // removed meanwhile
			continue
		}
		if err != nil {
			return nil, err
		}
		free, err := tryLock(lock)
		lock.Close() //nolint:errcheck // nothing was written
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if !free {
			dirs = append(dirs, strings.TrimSuffix(path, LockSuffix))
		}
	}
	return dirs, nil
}

// Sweep removes the directories with a prefix whose lock is not held. It leaves what it cannot remove to a later call.
func Sweep(parent, prefix string) {
	paths, err := locks(parent, prefix)
	if err != nil {
		return
	}
	for _, path := range paths {
		lock, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			continue
		}
		if ok, _ := acquire(lock); ok && os.RemoveAll(strings.TrimSuffix(path, LockSuffix)) == nil {
			discard(lock) //nolint:errcheck // a later call tries again
			continue
		}
		lock.Close() //nolint:errcheck // nothing was written
	}
}
