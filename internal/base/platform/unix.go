//go:build unix

package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// RenamesBusyDirs reports whether a directory can be renamed while a file in it is open.
const RenamesBusyDirs = true

// SyncDir makes the creation, renaming and removal of a directory's entries durable.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// CheckWritable returns the reason why the process cannot create files in dir, or nil if it can.
func CheckWritable(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }

// IsMountPoint reports whether a file system is mounted at dir, which is an absolute path.
func IsMountPoint(dir string) (bool, error) {
	var dev [2]unix.Stat_t
	for i, path := range []string{dir, filepath.Dir(dir)} {
		if err := unix.Stat(path, &dev[i]); err != nil {
			return false, &os.PathError{Op: "stat", Path: path, Err: err}
		}
	}
	return dev[0].Dev != dev[1].Dev, nil
}

// IsLink reports whether a mode from os.Lstat is that of a link that os.Readlink resolves.
func IsLink(mode fs.FileMode) bool { return mode&fs.ModeSymlink != 0 }

// TryLock takes an exclusive lock on f without waiting. Closing f or ending the process releases it.
func TryLock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

// OpenFileLimit returns how many files the process may have open, or 0 if that is unknown.
func OpenFileLimit() uint64 {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return uint64(max(limit.Cur, 0)) // it is signed on some systems
}

// HardLinked identifies the file of a result of os.Stat. ok is false unless the file has several hard links.
func HardLinked(info fs.FileInfo) (_ FileID, ok bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || stat.Nlink < 2 {
		return FileID{}, false
	}
	return FileID{device: uint64(stat.Dev), inode: stat.Ino}, true //nolint:unconvert // the type of Dev depends on the system
}
